"""The source for SQLite. Triggers write each change into a table, in the writer's transaction."""
