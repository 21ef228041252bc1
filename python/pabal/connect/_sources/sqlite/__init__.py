"""The source for SQLite. Triggers write each change into a table, in the writer's transaction."""

from pabal.connect._sources.sqlite.source import SqliteSource

__all__ = ["SqliteSource"]
