"""The table in which SQL sinks keep their offsets, in the same database as their rows."""

import logging
from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

from pabal._protocol.records import TopicPartition
from pabal._rows.json_values import from_json, to_json
from pabal.connect._sinks.database import Database, Rows

_NAME = "_pabal_offsets"
_KEY = {"connector": "text", "topic": "text", "topic_partition": "int32"}
_VALUES = {
    "next_offset": "int64",
    "topic_id": "text",
    "target_table": "text",
    "key_types": "text",
    "key_timestamp": "int64",
    "least_rows": "int32",
    "sent_columns": "text",
}


class Stored(NamedTuple):
    """What is stored for a partition. Earlier versions of pabal stored only the offset."""

    next_offset: int
    topic_id: str | None = None
    target_table: str | None = None
    # The key and the timestamp of the newest row of a source or a program; see `with_key`.
    key_types: str | None = None
    key_timestamp: int | None = None
    # 1 if the table is known to have a row, else 0. None before the partition's first row.
    least_rows: int | None = None
    # A JSON array of the columns that the topic's rows have had; see `with_sent`.
    sent_columns: str | None = None

    def with_key(self, key: Mapping[str, str], timestamp: int, *, is_of_source: bool) -> Stored:
        """Return a copy that knows of a further row, whose key has these columns and types.

        A source's key is stored as a JSON object and a program's as a list of pairs. A column for
        the writer would be missing in tables that the sink may not alter.
        """
        return self._replace(
            key_types=to_json(key if is_of_source else [*key.items()]),
            key_timestamp=max(timestamp, self.key_timestamp or 0),
        )

    def with_sent(self, columns: Iterable[str], *, has_merged: bool) -> Stored:
        """Return a copy with these `sent_columns`, in an object if the sink `has_merged`."""
        names = sorted(columns)
        return self._replace(sent_columns=to_json({"merged": names} if has_merged else names))

    @property
    def sent(self) -> list[str]:
        """The columns that the topic's rows have had, since the sink began to note them."""
        found = from_json(self.sent_columns or "[]")
        return list(found["merged"] if isinstance(found, dict) else found)

    @property
    def has_merged(self) -> bool:
        """Whether the sink began before format 9, when it merged rows and kept marked ones."""
        return not (self.sent_columns or "").startswith("[")

    @property
    def key(self) -> dict[str, str] | None:
        """The columns and types of the newest row's key, if they are known."""
        return dict(from_json(self.key_types, "key_types")) if self.key_types else None

    @property
    def is_of_source(self) -> bool:
        """Whether a source sent the newest row."""
        return (self.key_types or "").startswith("{")


class OffsetTable:
    """The offsets of all connectors. The table is created, or gets the columns that it lacks."""

    def __init__(self, database: Database, log: logging.Logger) -> None:
        self._database = database
        self._columns = list(_VALUES)
        if (table := database.describe((_NAME,))) is None:
            database.create((_NAME,), _KEY | _VALUES, list(_KEY))
            return
        for column in [column for column in _VALUES if column not in table.types]:
            try:
                database.add_column(table, column, _VALUES[column])
            except Exception as error:
                if database.cause(error) != "table":
                    raise
                lacking = self._columns[self._columns.index(column) :]
                has_details = column in ("least_rows", "sent_columns")
                del self._columns[-len(lacking) if has_details else 1 :]
                log.warning(
                    "cannot add columns to %s (%s), so a new topic, a changed key, an emptied "
                    "table or a removed field may go unnoticed; its owner should give it these: %s",
                    *(_NAME, error),
                    ", ".join(f"{one} {database.sql_type(_VALUES[one])}" for one in lacking),
                )
                return

    @property
    def has_details(self) -> bool:
        """Whether more than the offsets can be stored."""
        return len(self._columns) > 1

    def has(self, column: str) -> bool:
        """Return whether a field of `Stored` can be stored."""
        return column in self._columns

    def of_connector(self, connector: str) -> dict[TopicPartition, Stored]:
        """Return all offsets of a connector."""
        rows = self._select("connector", connector)
        return {TopicPartition(*row[1:3]): Stored(*row[3:]) for row in rows}

    def of_table(self, table: str) -> list[tuple[str, str, Stored]]:
        """Return the offsets of all that write a table, each after its connector and topic."""
        return [(row[0], row[1], Stored(*row[3:])) for row in self._select("target_table", table)]

    def swap(self, connector: str, at: TopicPartition, old: Stored | None, new: Stored) -> bool:
        """Store ``new`` if the stored offset is that of ``old``, and return whether it was."""
        values, key = new[: len(self._columns)], list(_KEY)
        if old is None:
            columns = [*key, *self._columns]
            sql = f"INSERT INTO {_NAME} ({', '.join(columns)}) VALUES (?{', ?' * len(columns[1:])})"
            self._execute(f"{sql} {self._database.on_conflict(key, key)}", connector, *at, *values)
        else:
            equal = dict(zip([*key, "next_offset"], (connector, *at, old.next_offset), strict=True))
            if self.has_details:
                equal["coalesce(topic_id, '')"] = old.topic_id or ""
            changes = ", ".join(f"{column} = ?" for column in self._columns)
            where = " AND ".join(f"{column} = ?" for column in equal)
            self._execute(f"UPDATE {_NAME} SET {changes} WHERE {where}", *values, *equal.values())
        return self._database.changed_count() == 1

    def _select(self, column: str, value: str) -> Rows:
        sql = f"SELECT {', '.join([*_KEY, *self._columns])} FROM {_NAME} WHERE {column} = ?"
        return list(self._execute(sql, value).fetchall())

    def _execute(self, sql: str, *parameters: object) -> Any:
        return self._database.execute(sql.replace("?", self._database.PARAMETER), *parameters)
