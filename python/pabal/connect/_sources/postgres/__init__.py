"""The source for PostgreSQL."""

from pabal.connect._sources.postgres.source import PostgresSource

__all__ = ["PostgresSource"]
