"""Fits a table to the rows that are about to be written: new tables, new and wider columns."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from itertools import chain

from pabal.connect._sinks.database import Database, Table
from pabal.connect._sinks.edits import Edit
from pabal.connect._sinks.values import (
    NOT_FINITE,
    are_kept,
    check_column_count,
    check_column_name,
    converter,
    fits,
)
from pabal._rows.type_names import declared_types, inferred_type, is_real, widened

# Up to format 7, sinks inferred these types of SQL for the bytes and durations of `Topic.write`.
_INFERRED = {
    "bytes": re.compile("text|varchar", re.IGNORECASE),
    "duration": re.compile("bigint|integer|double|real|numeric|decimal", re.IGNORECASE),
}


def fold(name: str) -> bytes:
    """Return what is equal in names that differ only in the case of ASCII letters."""
    return name.encode().lower()


def match_case(columns: Iterable[str], edits: Sequence[Edit]) -> None:
    """Spell the fields of ``edits`` like the columns, for a database that ignores case."""
    spellings = {fold(column): column for column in columns}
    names = {field: spellings.setdefault(fold(field), field) for field in _fields(edits)}
    if all(field == column for field, column in names.items()):
        return
    for edit in edits:
        row = {names[field]: value for field, value in edit.row.items()}
        if len(row) < len(edit.row):
            raise ValueError("the names of two fields differ only in case")
        edit.row = row
        edit.key = tuple(names[field] for field in edit.key)
        edit.types = {names.get(field, field): kind for field, kind in edit.types.items()}


def without_inferred(table: Table, types: Mapping[str, str]) -> Mapping[str, str]:
    """Return the types of a frame, except those that would respell the values of a column."""
    inferred = [
        name
        for name, kind in types.items()
        if kind in _INFERRED and _INFERRED[kind].search(table.sql_types.get(name, ""))
    ]
    return {name: types[name] for name in types if name not in inferred} if inferred else types


def missing_columns(
    database: Database, table: Table | None, edits: Sequence[Edit], types: Mapping[str, str]
) -> dict[str, str]:
    """Return the columns that the edits need, with their types.

    A field that is always null gets no column until its type is known.
    """
    existing = table.types if table else {}
    fields = [field for field in _fields(edits) if field not in existing]
    if not fields:
        return {}
    check_column_count(len(existing) + len(fields))
    declared = {**declared_types(edit.types for edit in edits), **types}
    missing = {}
    for field in fields:
        if kind := declared.get(field) or inferred_type(_column(edits, field)):
            check_column_name(field, database.MAX_NAME_BYTES)
            is_unsized = kind == "decimal" and field not in types
            missing[field] = _sized_decimal(database, edits, field) if is_unsized else kind
    return missing


def narrow_columns(database: Database, table: Table, edits: Sequence[Edit]) -> dict[str, str]:
    """Return the columns that need a wider type for the edits, with that type of SQL."""
    # Without a key, a delete finds its row by the values, which a wider type may spell otherwise.
    declared = declared_types(edit.types for edit in edits if edit.key or not edit.is_delete)
    narrow = {}
    for column, old in table.types.items():
        new = old
        if column in declared and old != "bytes":  # Bytes hold text, but text does not hold bytes.
            if declared[column] == "decimal" and old != "text":
                # As text, a key would be spelled otherwise than its deletes.
                is_kept = old == database.INTEGER_OR_FRACTION and column in table.key
                declared[column] = old if is_kept else _sized_decimal(database, edits, column)
            new = widened(old, database.kind_of(database.sql_type(declared[column])))
            if (old, new) == ("int64", "float64") and database.has_long_integers(table, column):
                new = "decimal"
        elif old in ("int64", "float64") and column not in table.key:
            new = _for_numbers(database, table, column, [edit.row.get(column) for edit in edits])
        if database.sql_type(new) != database.sql_type(old):
            narrow[column] = database.sql_type(new)
        else:
            values = _column(edits, column)
            found = database.type_that_holds(table, column, values, declared.get(column))
            narrow |= {} if found is None else {column: found}
        if column in declared and _is_retyped(database, table, column, declared[column]):
            sql_type = narrow.get(column, table.sql_types[column])
            convert = database.converter(database.kind_of(sql_type), sql_type)
            values = (value for value in _column(edits, column) if value is not None)
            if not all(fits(value, convert) for value in values):
                narrow[column] = database.sql_type("text")
    return narrow


def _sized_decimal(database: Database, edits: Sequence[Edit], column: str) -> str:
    """Return the type for decimals that declare no digits, which some databases store as text."""
    # If a later value needed text, a source's deletes would not find the earlier ones.
    is_sought = any(not edit.is_plain and column in (edit.key or edit.row) for edit in edits)
    convert = converter(wide := database.INTEGER_OR_FRACTION)
    values = (value for value in _column(edits, column) if value is not None)
    if is_sought or not all(one not in NOT_FINITE and fits(one, convert) for one in values):
        return "decimal"
    return wide


def _is_retyped(database: Database, table: Table, column: str, declared: str) -> bool:
    """Return whether a column was made for another type, whose wider one may not suffice."""
    old, sql_type = table.types[column], database.sql_type(declared)
    if old == "any":
        return sql_type != table.sql_types[column].lower() and declared not in ("any", "bytes")
    return old not in ("bytes", "text", database.kind_of(sql_type))


def _column(edits: Sequence[Edit], name: str) -> Iterable[object]:
    return (edit.row.get(name) for edit in edits)


def _for_numbers(database: Database, table: Table, column: str, values: Sequence[object]) -> str:
    """Return the type that a column of integers or reals needs for values that declare none."""
    old, wider = table.types[column], database.INTEGER_OR_FRACTION
    narrow, wide = converter(old), converter(wider)
    if are_kept(values, narrow) or (old == "float64" and wider != "decimal"):
        return old  # Only a decimal without a fixed scale holds all reals.
    numbers = [value for value in values if isinstance(value, int | float)]
    # A fixed scale cannot hold all fractions. Reals do, as if the first batch had one.
    may_be_real = old == "int64" and wider != "decimal" and any(one % 1 for one in numbers)
    if may_be_real and all(map(is_real, numbers)) and not database.has_long_integers(table, column):
        return "float64"
    return wider if any(not fits(one, narrow) and fits(one, wide) for one in numbers) else old


def _fields(edits: Sequence[Edit]) -> Iterable[str]:
    written = (edit.row for edit in edits if not edit.is_delete)
    deleted = (edit.row for edit in edits if edit.is_delete)
    return dict.fromkeys(chain(*written, *deleted))  # Whole rows first: they give the order.
