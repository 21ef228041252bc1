"""The source for PostgreSQL."""

from pabal.connect.api import require

require("psycopg", "psycopg[binary]")

from pabal.connect.sources.postgres.source import PostgresSource

__all__ = ["PostgresSource"]
