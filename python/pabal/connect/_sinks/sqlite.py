"""Writes topics into tables of SQLite."""

from __future__ import annotations

import hashlib
import math
import re
import sqlite3
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, ClassVar

from pabal.connect._api import ConfigError
from pabal.connect._drivers.paths import refuse_url
from pabal.connect._drivers.sqlite import affinity
from pabal.connect._sinks.database import Cause, Database, Name, Table
from pabal.connect._sinks.embedded_databases import EmbeddedDatabase
from pabal.connect._sinks.sql import SqlSink
from pabal.connect._sinks.targets import COMMENT
from pabal.connect._sinks.values import Convert, converter, fits
from pabal._rows.json_values import to_text

_EXACT_IN_REAL = 2**53
_BUSY_TIMEOUT = 10.0  # Seconds to wait for another writer.
_MARK = f"/* {COMMENT} */"
# The texts that a column for numbers turns into one.
_NUMERIC = re.compile(r"\s*[-+]?(\d+\.?\d*|\.\d+)([eE][-+]?\d+)?\s*", re.ASCII)
_OF_TABLE = re.compile("no such|has no column|view|drop column|reserved|too many col|not match")
_UNIQUE = """
SELECT info.name FROM pragma_index_list(?) AS list, pragma_index_info(list.name) AS info
WHERE origin = 'u'
"""
_to_integer, _to_real, _to_bytes = map(converter, ("int64", "float64", "bytes"))


@dataclass
class SqliteSink(SqlSink):
    """Keeps tables of SQLite equal to topics, exactly once.

    docs/reference/connector-settings.md lists all its settings.

    Parameters
    ----------
    path : str or Path
        The database. A missing one is created in WAL mode, in which readers do not block the sink.

    Examples
    --------
    >>> SqliteSink("reports.db", table="orders", key=["id"]).is_local()
    True
    """

    path: str | Path

    def __post_init__(self) -> None:
        super().__post_init__()
        refuse_url(self.path)

    def is_local(self) -> bool:
        return True

    def connect(self, *, read_only: bool = False) -> Database:
        path = Path(self.path)
        if not read_only:
            path.parent.mkdir(parents=True, exist_ok=True)
        target = ":memory:" if read_only and not path.exists() else path
        try:
            return _Sqlite(target, read_only)
        except sqlite3.OperationalError as error:
            raise OSError(f"cannot open {path}: {error}") from None
        except sqlite3.DatabaseError as error:
            raise ConfigError(f"cannot open {path}: {error}") from None


class _Sqlite(EmbeddedDatabase):
    SQL_TYPES: ClassVar[Mapping[str, str]] = {
        **dict.fromkeys(("int16", "int32", "int64"), "integer"),
        **dict.fromkeys(("float32", "float64", "duration"), "real"),
        # A column of type decimal would round its values to floats.
        **dict.fromkeys(("decimal", "text", "uuid", "json"), "text"),
        **dict.fromkeys(("date", "time", "timestamp", "timestamptz"), "text"),
        "boolean": "boolean",
        "bytes": "blob",
        "any": "",
    }
    BEGIN = "BEGIN IMMEDIATE"
    ROW_ID = "_rowid_"
    MAX_DECIMAL = (0, 0)
    MAX_ARRAY_DEPTH = 0

    def __init__(self, path: str | Path, read_only: bool) -> None:
        super().__init__(
            sqlite3.connect(
                path, timeout=_BUSY_TIMEOUT, isolation_level=None, check_same_thread=False
            )
        )
        self.connection.create_function("_pabal_digest", 1, _digest, deterministic=True)
        try:
            if self.execute("PRAGMA page_count").fetchone() == (0,) and not read_only:
                self.execute("PRAGMA journal_mode = WAL").fetchall()
        except sqlite3.Error:
            self.close()
            raise

    def describe(self, name: Name) -> Table | None:
        if len(name) > 1:
            raise ConfigError(f"invalid table name {'.'.join(name)}: SQLite has no schemas")
        sql = 'SELECT name, type, pk, hidden, "notnull" FROM pragma_table_xinfo(?)'
        columns = self.execute(sql, *name).fetchall()
        if not columns:
            return None
        sql = "SELECT sql FROM sqlite_master WHERE name = ? COLLATE NOCASE"
        definition = "".join(text for (text,) in self.execute(sql, *name).fetchall())
        is_ours = _MARK in definition
        unique = [column for (column,) in self.execute(_UNIQUE, *name)] if is_ours else []
        return Table(
            name,
            types={column: self.kind_of(sql_type) for column, sql_type, *_ in columns},
            sql_types={column: sql_type for column, sql_type, *_ in columns},
            key=[column for column, _, in_key, *_ in columns if in_key] or unique,
            is_ours=is_ours,
            generated=[column for column, *_, is_hidden, _ in columns if is_hidden],
            required=[column for column, *_, is_required in columns if is_required],
            # No pragma tells the collation of a column.
            loose=[column for column, *_ in columns] if "COLLATE" in definition.upper() else [],
            has_nullable_key=bool(unique),
        )

    def kind_of(self, sql_type: str) -> str:
        # Columns take values of all types, as long as their affinity does not change them.
        return "bytes" if affinity(sql_type) == "bytes" else "any"

    def converter(self, kind: str, sql_type: str) -> Convert:
        preferred = affinity(sql_type)
        if preferred == "text":
            return lambda value: value if isinstance(value, str | bytes) else to_text(value)
        if preferred == "bytes":
            return lambda value: _to_bytes(value) if type(value) is str else _stored(value)
        if not sql_type:
            return _stored

        def to_number(value: Any) -> object:
            if type(value) is int and abs(value) <= _EXACT_IN_REAL:  # The usual case, for speed.
                return value
            stored = _stored(value)
            if not (_NUMERIC.fullmatch(stored) if isinstance(stored, str) else type(stored) is int):
                return stored
            is_whole = preferred != "float64" and fits(stored, _to_integer)
            return _to_integer(stored) if is_whole else _to_real(stored)

        return to_number

    def type_that_holds(
        self, table: Table, column: str, values: Iterable[object], declared: str | None
    ) -> str | None:
        # A single integer as the key is the rowid, which takes nothing else.
        is_rowid = table.key == [column] and table.sql_types[column].lower() == "integer"
        if not (is_rowid and declared) or self.sql_type(declared) == "integer":
            return None
        is_whole = all(fits(value, _to_integer) for value in values if value is not None)
        return None if is_whole else self.sql_type(declared)

    def refusal(self, error: Exception) -> str | None:
        return str(error) if isinstance(error, sqlite3.IntegrityError | sqlite3.DataError) else None

    def cause(self, error: Exception) -> Cause | None:
        text = str(error)
        if isinstance(error, sqlite3.IntegrityError):
            return "duplicate" if text.startswith("UNIQUE") else None
        is_of_table = isinstance(error, sqlite3.OperationalError) and _OF_TABLE.search(text)
        return "table" if is_of_table else None

    def create_marked(
        self, name: Name, sql_types: Mapping[str, str], key: Sequence[str], constraint: str
    ) -> None:
        definition = self.definition(name, sql_types, key, constraint)
        self.execute(f"{definition.removesuffix(')')} {_MARK})")

    def attachments(self, table: Table) -> list[str]:
        sql = "SELECT sql FROM sqlite_master WHERE tbl_name = ? COLLATE NOCASE AND type <> 'table'"
        return [text for (text,) in self.execute(sql, *table.name).fetchall() if text]

    def widen_column(self, table: Table, column: str, sql_type: str) -> None:
        name, old = self.quote(*table.name), self.quote(column)
        # SQLite's own conversion keeps only 15 digits of a real.
        value = f"CASE typeof({old}) WHEN 'real' THEN quote({old}) ELSE {old} END"
        if column in table.key:
            self.widen_key(table, column, sql_type, value)
            return
        with self.transaction():
            self.execute(f"ALTER TABLE {name} ADD COLUMN _pabal_wider {sql_type}")
            self.execute(f"UPDATE {name} SET _pabal_wider = {value}")
            self.execute(f"ALTER TABLE {name} DROP COLUMN {old}")
            self.execute(f"ALTER TABLE {name} RENAME COLUMN _pabal_wider TO {old}")

    def digest(self, table: Table, columns: Sequence[str]) -> str:
        # The function quote ends a text at a NUL, and hex rounds a real.
        parts = [f"(quote({one}) || hex({one}) || ',')" for one in map(self.quote, columns)]
        while len(parts) > 1:  # An expression may be only 1000 levels deep.
            parts = [f"({' || '.join(parts[at : at + 30])})" for at in range(0, len(parts), 30)]
        return f"_pabal_digest(CAST({parts[0]} AS blob))"

    def is_equal(self, table: Table, column: str) -> str:
        return f"{self.quote(column)} IS ? COLLATE BINARY"

    def is_same_text(self, left: str, right: str, sql_type: str) -> str:
        return f"{left} = {right} COLLATE BINARY"


def _digest(data: bytes) -> str:
    return hashlib.blake2b(data, digest_size=16).hexdigest()


def _stored(value: object) -> object:
    """Return a value in the storage class that holds it; text if no other does."""
    if isinstance(value, bytes) or isinstance(value, int) and fits(value, _to_integer):
        return value
    if isinstance(value, float) and not math.isnan(value) and fits(value, _to_real):
        return float(value)
    return str(value) if isinstance(value, str) else to_text(value)
