"""Writes topics into tables of DuckDB."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, ClassVar

from pabal.connect._api import require
from pabal.connect._drivers.paths import refuse_url
from pabal.connect._sinks.database import STAGED, Cause, Database, Name, Rows, Statement, Table
from pabal.connect._sinks.embedded_databases import EmbeddedDatabase
from pabal.connect._sinks.sql import SqlSink
from pabal.connect._sinks.targets import COMMENT
from pabal.connect._sinks.values import NOT_FINITE, Convert, checked

_KINDS = {
    **dict.fromkeys(("tinyint", "smallint", "integer", "bigint"), "int64"),
    **dict.fromkeys(("utinyint", "usmallint", "uinteger"), "int64"),
    **dict.fromkeys(("ubigint", "hugeint", "uhugeint"), "decimal(39,0)"),
    **dict.fromkeys(("timestamp_s", "timestamp_ms", "timestamp_ns"), "timestamp"),
}
_IN_NANOSECONDS = re.compile(r"[\d-]{10}[T ][\d:]{8}\.\d{7,9}Z?")
_OF_TABLE = """
WHERE database_name = current_database()
  AND lower(schema_name) = lower(coalesce(?, current_schema())) AND lower(table_name) = lower(?)
"""


@dataclass
class DuckdbSink(SqlSink):
    """Keeps tables of DuckDB equal to topics, exactly once.

    docs/reference/connector-settings.md lists all its settings.

    Parameters
    ----------
    path : str or Path
        The database. DuckDB lets no other process open it while the sink runs.

    Examples
    --------
    >>> DuckdbSink("reports.duckdb", table="{table}").max_tasks
    1
    """

    path: str | Path

    max_tasks: ClassVar[int | None] = 1

    def __post_init__(self) -> None:
        super().__post_init__()
        refuse_url(self.path)

    def is_local(self) -> bool:
        return True

    def connect(self, *, read_only: bool = False) -> Database:
        path = Path(self.path).absolute()  # DuckDB takes a prefix such as md: for a service.
        if not read_only:
            path.parent.mkdir(parents=True, exist_ok=True)
        return _Duckdb(":memory:" if read_only and not path.exists() else str(path))


class _Duckdb(EmbeddedDatabase):
    SQL_TYPES: ClassVar[Mapping[str, str]] = {
        "boolean": "boolean",
        # DuckDB compresses small numbers, and a wider key needs a new table.
        **dict.fromkeys(("int16", "int32", "int64"), "bigint"),
        "float32": "float",
        "float64": "double",
        **dict.fromkeys(("text", "decimal", "any"), "varchar"),
        "bytes": "blob",
        "date": "date",
        "time": "time",
        "timestamp": "timestamp",
        "timestamptz": "timestamp with time zone",
        "duration": "interval",
        "uuid": "uuid",
        "json": "json",
    }
    TIME_STEPS: ClassVar[Mapping[str, int]] = {"timestamp_s": 10**6, "timestamp_ms": 1000}

    def __init__(self, path: str) -> None:
        self._duckdb = require("duckdb", "duckdb")
        self._arrow = require("pyarrow", "pyarrow")
        super().__init__(self._duckdb.connect(path))
        self.execute("SET autoinstall_known_extensions = false")
        self.execute("SET TimeZone = 'UTC'")

    def changed_count(self) -> int:
        return int(self.cursor.fetchall()[0][0])

    def describe(self, name: Name) -> Table | None:
        found = self._look_up("SELECT comment, sql FROM duckdb_tables()", name)
        if not found:
            return None
        comment, definition = found[0]
        columns = self.execute(f"DESCRIBE {self.quote(*name)}").fetchall()
        is_ours = comment == COMMENT
        unique = [column for column, _, _, key, *_ in columns if key == "UNI" and is_ours]
        texts = [column for column, sql_type, *_ in columns if sql_type == "VARCHAR"]
        return Table(
            name,
            types={column: self.kind_of(sql_type) for column, sql_type, *_ in columns},
            sql_types={column: sql_type for column, sql_type, *_ in columns},
            key=[column for column, _, _, key, *_ in columns if key == "PRI"] or unique,
            is_ours=is_ours,
            required=[column for column, _, nullable, *_ in columns if nullable == "NO"],
            loose=texts if "COLLATE" in definition else [],
            has_nullable_key=bool(unique),
        )

    def _look_up(self, query: str, name: Name) -> Rows:
        return list(self.execute(query + _OF_TABLE, *[None, *name][-2:]).fetchall())

    def attachments(self, table: Table) -> list[str]:
        return [sql for (sql,) in self._look_up("SELECT sql FROM duckdb_indexes()", table.name)]

    def widen_column(self, table: Table, column: str, sql_type: str) -> None:
        if column in table.key:
            self.widen_key(table, column, sql_type, f"{self.quote(column)}::text::{sql_type}")
        else:
            super().widen_column(table, column, sql_type)

    def kind_of(self, sql_type: str) -> str:
        return _KINDS.get(sql_type.lower()) or super().kind_of(sql_type)

    def converter(self, kind: str, sql_type: str) -> Convert:
        if sql_type.startswith("STRUCT(") and sql_type.endswith(")"):
            return self._struct_converter(sql_type)
        convert = super().converter(kind, sql_type)
        if sql_type == "TIMESTAMP_NS":
            return lambda value: value if _IN_NANOSECONDS.fullmatch(value) else convert(value)
        return convert

    def test_for_lacked_values(self, kind: str) -> Callable[[Any], object] | None:
        if kind.count("[]") == 1 and not kind.startswith("json"):
            return lambda items: type(items) is list and list in map(type, items)
        return NOT_FINITE.__contains__ if kind.startswith("decimal") else None

    def _struct_converter(self, sql_type: str) -> Convert:
        types = {name: str(child) for name, child in self.cursor.sqltype(sql_type).children}
        fields = {name: self.converter(self.kind_of(one), one) for name, one in types.items()}

        def to_struct(value: Any) -> object:
            checked(value, isinstance(value, dict) and value.keys() <= fields.keys())
            return {
                name: None if value.get(name) is None else convert(value[name])
                for name, convert in fields.items()
            }

        return to_struct

    def refusal(self, error: Exception) -> str | None:
        refusals = (self._duckdb.DataError, self._duckdb.IntegrityError, self._arrow.ArrowTypeError)
        return str(error).partition("\n")[0] if isinstance(error, refusals) else None

    def cause(self, error: Exception) -> Cause | None:
        duckdb, text = self._duckdb, str(error).lower()
        if isinstance(error, duckdb.ConstraintException):
            if "foreign key" in text:
                return "foreign key"
            return "duplicate" if "duplicate key" in text else None
        of_table = (duckdb.BinderException, duckdb.CatalogException, duckdb.DependencyException)
        return "table" if isinstance(error, (*of_table, duckdb.NotSupportedError)) else None

    def create(self, name: Name, types: Mapping[str, str], key: Sequence[str]) -> None:
        if len(name) > 1:
            self.execute(f"CREATE SCHEMA IF NOT EXISTS {self.quote(*name[:-1])}")
        super().create(name, types, key)

    def run(self, statement: Statement, table: Table, columns: Sequence[str], rows: Rows) -> None:
        def value(column: str) -> str:
            return _cast(f"{STAGED}.c{columns.index(column)}", table, column)

        by_column = enumerate(zip(*rows, strict=True))
        staged = self._arrow.table({f"c{index}": list(values) for index, values in by_column})
        self.cursor.register(STAGED, staged)
        self.execute(statement(value, STAGED)).fetchall()
        self.cursor.unregister(STAGED)

    def digest(self, table: Table, columns: Sequence[str]) -> str:
        texts = ", ".join(f"md5(CAST({self.quote(column)} AS varchar))" for column in columns)
        return f"md5(CAST([{texts}] AS varchar))"

    def is_equal(self, table: Table, column: str) -> str:
        name, value = self.quote(column), _cast("?", table, column)
        if column in table.loose:
            return self.is_same_text(name, value, table.sql_types[column])
        return f"{name} IS NOT DISTINCT FROM {value}"

    def is_same_text(self, left: str, right: str, sql_type: str) -> str:
        return f"encode({left}) IS NOT DISTINCT FROM encode({right})"


def _cast(value: str, table: Table, column: str) -> str:
    return f"CAST({value} AS {table.sql_types[column]})"
