"""Compares tables and queries with what a sink has written, without any code of pabal."""

import re
import sqlite3
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from decimal import Decimal
from typing import Any

import duckdb
import psycopg
import pymysql

from python.connect.seeded.application import Application, Table
from python.connect.seeded.script import Fault

Rows = Counter[tuple[str | None, ...]]

_NO_SUCH_TABLE = (
    psycopg.errors.UndefinedTable,
    pymysql.ProgrammingError,
    sqlite3.OperationalError,
    duckdb.CatalogException,
)


def compare(application: Application, target: Any, problems: Mapping[str, str]) -> None:
    """Raises a `Fault` unless each table is copied, or is reported for a reason that is true."""
    excuses = application.excuses()
    for table in application.tables():
        if table.name not in problems:
            _compare_rows(application, target, table)
        elif table.name not in excuses:
            raise Fault("a sound table is not copied", f"{table.name}: {problems[table.name]}")


def _compare_rows(application: Application, target: Any, table: Table) -> None:
    names = [column.name for column in application.sent_columns(table)]
    rows = application.query(f"select {', '.join(names)} from {table.name}")
    if found := difference(rows, target, table.name, names):
        raise Fault("a copy differs", found)


def difference(
    rows: Iterable[Iterable[object]], target: Any, table: str, names: Sequence[str]
) -> str | None:
    """Returns how some columns of a target's table differ from the rows, if they do."""
    original, copy = _counted(rows), _counted(_read_copy(target, table, names))
    if original == copy:
        return None
    missing, extra = _sample(original - copy), _sample(copy - original)
    return f"{table} ({', '.join(names)}) lacks {missing}, and has too many: {extra}"


def _read_copy(target: Any, table: str, names: Sequence[str]) -> list[list[object]]:
    cursor = target.cursor()
    try:
        cursor.execute(f"select * from {table}")
    except _NO_SUCH_TABLE:  # A sink creates a table for its first row.
        return []
    columns = [description[0] for description in cursor.description]
    rows = [dict(zip(columns, row, strict=True)) for row in cursor.fetchall()]
    return [[row.get(name, "no such column") for name in names] for row in rows]


def _counted(rows: Iterable[Iterable[object]]) -> Rows:
    return Counter(tuple(map(_spelled, row)) for row in rows)


def _spelled(value: object) -> str | None:
    """Returns one spelling of a value, because the copy's column may have a wider type."""
    text = str(value)
    if value is None or text in ("0000-00-00", "1970-01-01"):  # What becomes of MySQL's zero dates.
        return None
    text = {"true": "1", "false": "0"}.get(text.lower(), text)
    return f"{Decimal(text).normalize():f}" if re.fullmatch(r"-?\d+\.\d+", text) else text


def _sample(rows: Rows) -> str:
    shown = [tuple(value and value[:20] for value in row) for row in list(rows)[:3]]
    return f"{rows.total()} rows {shown}"
