"""The SQL that table sinks send. Each database overrides what it does differently."""

from __future__ import annotations

import re
from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, ClassVar, Literal, NamedTuple

from pabal.connect._drivers import quoted
from pabal.connect._sinks.targets import COMMENT
from pabal.connect._sinks.values import (
    WIDE_DECIMAL,
    Convert,
    array_converter,
    checked,
    converter,
    to_decimal,
)
from pabal._rows.type_names import precision_and_scale

Name = tuple[str, ...]  # The name of a table, after that of its schema if there is one.
Rows = Sequence[Sequence[Any]]
# Returns the SQL for a column's value in the row at hand. Call it in the order of the statement.
Value = Callable[[str], str]
Statement = Callable[[Value, str], str]  # See `Database.run`.
# "table" is a fault that only one table has, such as a missing privilege.
Cause = Literal["table", "lock", "duplicate", "foreign key"]

LOCK_SECONDS = 3  # How long a statement waits for a lock, before the other tables get their turn.
STAGED = "_pabal_rows"
NULLABLE_KEY = "_pabal_key"  # The unique constraint that takes the place of a primary key.
# The types of SQL that would round or cut a value without an error.
_FIXED_POINT = re.compile(r"(?:numeric|decimal|float|double)\((\d+),(-?\d+)\)")
_SECONDS = re.compile(r"(?:time|interval)[a-z ]*\((\d)\)")
_VARCHAR = re.compile(r"(?:varchar|character varying)\((\d+)\)")
_BEYOND_A_DAY = re.compile(r"(?!24:00:00\.?0*$)(-\d+|2[4-9]|[3-9]\d|\d{3}):\d\d:\d\d(\.\d+)?")
_MIN_ROWS_TO_MATCH = 100  # Fewer deletes are not worth a temporary table.
_MATCHED = "_pabal_deleted"


@dataclass
class Table:
    """A table as the database describes it."""

    name: Name
    types: dict[str, str]  # By column, with the names of change records.
    sql_types: dict[str, str]  # By column, with the names of the database.
    key: Sequence[str]
    is_ours: bool = False  # A sink created it, and so may widen its columns.
    generated: Sequence[str] = ()  # Columns that the database computes.
    required: Sequence[str] = ()  # Columns that take no null.
    loose: Sequence[str] = ()  # Columns in which different texts may be equal, as "a" and "A".
    has_nullable_key: bool = False  # The key is a unique constraint that a sink has made.
    null_key_columns: Sequence[str] = ()  # Statements find only the rows with null in these.

    def __str__(self) -> str:
        return ".".join(self.name)

    def has_key(self, columns: Iterable[str]) -> bool:
        """Return whether these columns are the key, in any order and case."""
        return set(map(str.lower, columns)) == set(map(str.lower, self.key))

    def loose_among(self, columns: Iterable[str]) -> list[str]:
        """Return those of the columns in which different texts may be equal."""
        return [column for column in columns if column in self.loose]


class ForeignKey(NamedTuple):
    """A foreign key between a table and another one, or itself."""

    other: Name  # With its schema.
    is_in_default_schema: bool
    is_incoming: bool  # The other table refers to this one.
    cascades_deletes: bool  # A delete deletes or changes the rows that refer to its row.
    cascading_columns: Sequence[str]  # Those of the parent whose updates do the same.


class Database(ABC):
    """A connection that commits each statement, except within `transaction`."""

    SQL_TYPES: ClassVar[Mapping[str, str]]
    PARAMETER = "?"
    BEGIN = "BEGIN"
    ROW_ID = "rowid"
    INSERT_OPTIONS = ""
    MAX_NAME_BYTES = 255
    MAX_DECIMAL = (38, 38)  # Precision and scale. Larger decimals get SQL_TYPES["decimal"].
    INTEGER_OR_FRACTION = WIDE_DECIMAL
    MAX_ARRAY_DEPTH = 64  # Deeper arrays are JSON.
    # Microseconds that a type of time counts, by the end of its name, unless it names a precision.
    TIME_STEPS: ClassVar[Mapping[str, int]] = {}
    IGNORES_CASE = True
    DROP_TEMPORARY = "DROP TABLE"
    has_temporary_tables = True

    def __init__(self, connection: Any) -> None:
        self.connection = connection
        self.cursor = connection.cursor()

    @abstractmethod
    def describe(self, name: Name) -> Table | None:
        """Return a table; None if there is none."""

    @abstractmethod
    def refusal(self, error: Exception) -> str | None:
        """Return the reason if a row has caused ``error``; None if the database has."""

    @abstractmethod
    def cause(self, error: Exception) -> Cause | None:
        """Return the cause of an error, if it is one that a sink treats in its own way."""

    def lock_holders(self, name: Name) -> str:
        """Return the sessions that hold a lock on a table, as far as the database tells."""
        return "another session"

    def foreign_keys(self, table: Table) -> list[ForeignKey]:
        """Return the foreign keys from and to a table, if any of this database's can cascade."""
        return []

    def obstacle_to_suspension(self, table: Table) -> str | None:
        """Return what the user has to do before `enforce_foreign_keys` may turn them off."""
        return None

    def enforce_foreign_keys(self, *, is_on: bool) -> None:
        """Turn the checks and the actions of `foreign_keys` on or off for this connection."""
        raise NotImplementedError

    def close(self) -> None:
        """Close the connection."""
        self.connection.close()

    def execute(self, sql: str, *parameters: object) -> Any:
        """Run a statement, and return the cursor."""
        self.cursor.execute(sql, parameters)
        return self.cursor

    def execute_many(self, sql: str, rows: Rows) -> None:
        """Run a statement with each row as its parameters."""
        self.cursor.executemany(sql, rows)

    def changed_count(self) -> int:
        """Return how many rows the last statement has changed."""
        return int(self.cursor.rowcount)

    @contextmanager
    def transaction(self) -> Iterator[None]:
        """Commit the statements of the block together, or none of them."""
        self.execute(self.BEGIN)
        try:
            yield
            self.execute("COMMIT")
        except BaseException:
            self.roll_back()
            raise

    def roll_back(self) -> None:
        """End the transaction, unless an error has done so."""
        with suppress(Exception):
            self.execute("ROLLBACK")

    def quote(self, *name: str) -> str:
        """Return a name as `execute` takes it."""
        # Drivers that take %s need every other percent sign doubled.
        return quoted(*name).replace("%", "%%") if self.PARAMETER == "%s" else quoted(*name)

    def listed(self, columns: Iterable[str]) -> str:
        """Return names of columns, separated by commas."""
        return ", ".join(map(self.quote, columns))

    # Tables

    def sql_type(self, kind: str) -> str:
        """Return the database's type for a type of change records."""
        if kind.endswith("[]"):
            is_json = kind.count("[]") > self.MAX_ARRAY_DEPTH or kind.startswith("variant")
            return self.SQL_TYPES["json"] if is_json else self.sql_type(kind[:-2]) + "[]"
        if digits := precision_and_scale(kind):
            fits = digits[0] <= self.MAX_DECIMAL[0] and digits[1] <= self.MAX_DECIMAL[1]
            return kind if fits else self.SQL_TYPES["decimal"]
        return self.SQL_TYPES["json" if kind == "variant" else kind]

    def key_types(self, key: Mapping[str, str]) -> dict[str, str]:
        """Return the database's types for the columns of a key."""
        return {column: self.sql_type(kind) for column, kind in key.items()}

    def kind_of(self, sql_type: str) -> str:
        """Return the type of change records for a type of the database; text if there is none."""
        if sql_type.endswith("]"):
            return self.kind_of(sql_type.rpartition("[")[0]) + "[]"
        decimal = sql_type.lower().replace("numeric", "decimal")
        if precision_and_scale(decimal):
            return decimal
        kinds = [kind for kind, name in self.SQL_TYPES.items() if name == sql_type.lower()]
        return kinds[0] if len(kinds) == 1 else "text"

    def converter(self, kind: str, sql_type: str) -> Convert:
        """Return the function that gives the parameter for a value of a column, if it fits."""
        if kind.endswith("[]"):
            return array_converter(self.converter(kind[:-2], sql_type.rpartition("[")[0]))
        sql_type = sql_type.lower()
        if match := _FIXED_POINT.match(sql_type):
            return partial(to_decimal, int(match[1]), int(match[2]))
        steps = [step for name, step in self.TIME_STEPS.items() if sql_type.endswith(name)]
        if match := _SECONDS.search(sql_type):
            steps = [10 ** (6 - int(match[1]))]
        is_zoned_time = kind == "text" and sql_type.endswith("with time zone")
        convert = converter("duration" if is_zoned_time else kind, *steps)  # It checks the digits.
        if match := _VARCHAR.match(sql_type):  # Spaces at the end would be cut off.
            length = int(match[1])
            return lambda value: checked(text := convert(value), len(text) <= length)
        if kind in ("date", "timestamp", "timestamptz"):
            return lambda value: self.spelled_moment(convert(value))
        return convert

    def spelled_moment(self, text: str) -> str:
        """Return a date or a timestamp of ISO 8601 as the database reads it."""
        return text.removeprefix("+")

    def type_that_holds(
        self, table: Table, column: str, values: Iterable[object], declared: str | None
    ) -> str | None:
        """Return a wider type of SQL if some values of a column's own kind need it."""
        # Text would spell the old values otherwise than the deletes that have to find them.
        may_be_text = declared and table.key and column not in table.key
        if may_be_text and (is_lacked := self.test_for_lacked_values(table.types[column])):
            kind = "json" if table.types[column].endswith("[]") else "text"
            return self.sql_type(kind) if any(map(is_lacked, values)) else None
        if table.types[column] != "time":
            return None
        # MySQL's times may be negative, or longer than a day.
        is_needed = any(isinstance(one, str) and _BEYOND_A_DAY.fullmatch(one) for one in values)
        return self.sql_type("duration") if is_needed else None

    def test_for_lacked_values(self, kind: str) -> Callable[[Any], object] | None:
        """Return the test for the values that other databases have in a type, and this one not."""
        return None

    def has_long_integers(self, table: Table, column: str) -> bool:
        """Return whether a column has an integer that a real may not hold."""
        where = f"WHERE {self.quote(column)} NOT BETWEEN {-(2**53)} AND {2**53}"
        sql = f"SELECT 1 FROM {self.quote(*table.name)} {where} LIMIT 1"
        return bool(self.execute(sql).fetchall())

    def definition(
        self, name: Name, sql_types: Mapping[str, str], key: Sequence[str], constraint: str
    ) -> str:
        """Return the statement that creates a table."""
        parts = [f"{self.quote(column)} {sql_type}" for column, sql_type in sql_types.items()]
        if key:
            parts.append(f"{constraint} ({self.listed(key)})")
        return f"CREATE TABLE {self.quote(*name)} ({', '.join(parts)})"

    def create(self, name: Name, types: Mapping[str, str], key: Sequence[str]) -> None:
        """Create a table with these types of change records."""
        sql_types = {column: self.sql_type(kind) for column, kind in types.items()}
        sql_types |= self.key_types({column: types[column] for column in key})
        with self.transaction():
            self.create_marked(name, sql_types, key, "PRIMARY KEY")

    def create_marked(
        self, name: Name, sql_types: Mapping[str, str], key: Sequence[str], constraint: str
    ) -> None:
        """Create a table with a constraint on its key, and mark it as a sink's."""
        self.execute(self.definition(name, sql_types, key, constraint))
        self.execute(f"COMMENT ON TABLE {self.quote(*name)} IS '{COMMENT}'")

    def add_column(self, table: Table, column: str, kind: str) -> None:
        """Add a column, which is null in all rows."""
        definition = f"{self.quote(column)} {self.sql_type(kind)}"
        self.execute(f"ALTER TABLE {self.quote(*table.name)} ADD COLUMN {definition}")

    def widen_column(self, table: Table, column: str, sql_type: str) -> None:
        """Change a column to a type that holds all its values."""
        name = self.quote(column)
        # A direct cast of a real would drop some digits, or invent some.
        is_array = table.types[column].endswith("[]") and not sql_type.endswith("[]")
        value = f"to_json({name})" if is_array else name
        change = f"{name} TYPE {sql_type} USING {value}::text::{sql_type}"
        self.execute(f"ALTER TABLE {self.quote(*table.name)} ALTER COLUMN {change}")

    def is_empty(self, table: Table) -> bool:
        """Return whether a table has no rows."""
        return not self.execute(f"SELECT 1 FROM {self.quote(*table.name)} LIMIT 1").fetchall()

    @abstractmethod
    def change_key(self, table: Table, key: Mapping[str, str]) -> bool:
        """Give a table a key with these types if it is empty, and return whether it was."""

    @abstractmethod
    def make_key_nullable(self, table: Table) -> None:
        """Replace the primary key by a unique constraint, which `describe` takes for the key."""

    # Rows

    def run(self, statement: Statement, table: Table, columns: Sequence[str], rows: Rows) -> None:
        """Apply a statement to all rows.

        A database that can load rows in bulk overrides this. It passes the name of their temporary
        table as the second argument of ``statement``.
        """
        self.execute_many(*self.bound(lambda value: statement(value, ""), columns, rows))

    def bound(
        self, sql: Callable[[Value], str], columns: Sequence[str], rows: Rows
    ) -> tuple[str, Rows]:
        """Return SQL with a parameter for each value, and the parameters for each row."""
        indexes: list[int] = []

        def parameter(column: str) -> str:
            indexes.append(columns.index(column))
            return self.PARAMETER

        return sql(parameter), [[row[index] for index in indexes] for row in rows]

    def on_conflict(self, columns: Sequence[str], key: Sequence[str]) -> str:
        """Return the clause that makes an insert an upsert."""
        others = [self.quote(column) for column in columns if column not in key]
        updates = ", ".join(f"{column} = excluded.{column}" for column in others)
        action = f"UPDATE SET {updates}" if updates else "NOTHING"
        return f"ON CONFLICT ({self.listed(key)}) DO {action}"

    def insert(self, table: Table, columns: Sequence[str], rows: Rows, clause: str = "") -> None:
        """Add rows."""

        def statement(value: Value, staged: str) -> str:
            values = ", ".join(map(value, columns))
            source = f"SELECT {values} FROM {staged}" if staged else f"VALUES ({values})"
            return f"{self._insert_into(table, columns)} {source} {clause}"

        self.run(statement, table, columns, rows)

    def upsert(self, table: Table, columns: Sequence[str], rows: Rows, key: Sequence[str]) -> None:
        """Update the rows that exist, and add the others. No two rows have the same key."""
        if self.conflicts_find_rows(table, columns, key) and not table.loose_among(key):
            self.insert(table, columns, rows, self.on_conflict(columns, key))
        else:
            self.update_or_insert(table, columns, rows, key)

    def conflicts_find_rows(self, table: Table, columns: Sequence[str], key: Sequence[str]) -> bool:
        """Return whether `on_conflict` updates the rows that exist."""
        # It needs a unique index, in which nulls differ. It checks NOT NULL even if the row exists.
        is_whole = len(columns) + len(table.generated) == len(table.types)
        return is_whole and set(key) == set(table.key) and not table.null_key_columns

    def update_or_insert(
        self, table: Table, columns: Sequence[str], rows: Rows, key: Sequence[str]
    ) -> None:
        """Like `upsert`, with two statements."""

        def insert_missing(value: Value, staged: str) -> str:
            return (
                f"{self._insert_into(table, columns)} SELECT {', '.join(map(value, columns))} "
                f"FROM {staged or '(SELECT 1) AS one'} WHERE NOT EXISTS "
                f"(SELECT 1 FROM {self.quote(*table.name)} {self.where(table, key, value)})"
            )

        self.update(table, columns, rows, key)
        self.run(insert_missing, table, columns, rows)

    def update(self, table: Table, columns: Sequence[str], rows: Rows, key: Sequence[str]) -> None:
        """Update the rows that exist."""
        others = [column for column in columns if column not in key]

        def statement(value: Value, staged: str) -> str:
            updates = ", ".join(f"{self.quote(column)} = {value(column)}" for column in others)
            source = f"FROM {staged}" if staged else ""
            where = self.where(table, key, value)
            return f"UPDATE {self.quote(*table.name)} SET {updates} {source} {where}"

        if others:
            self.run(statement, table, columns, rows)

    def has(self, table: Table, key: Sequence[str], values: Sequence[object]) -> bool:
        """Return whether there is a row with this key."""
        where, (parameters,) = self.bound(partial(self.where, table, key), key, [values])
        sql = f"SELECT 1 FROM {self.quote(*table.name)} {where} LIMIT 1"
        return bool(self.execute(sql, *parameters).fetchall())

    def delete(self, table: Table, key: Sequence[str], rows: Rows) -> None:
        """Delete the rows with these keys."""

        def statement(value: Value, staged: str) -> str:
            source = f"USING {staged}" if staged else ""
            return f"DELETE FROM {self.quote(*table.name)} {source} {self.where(table, key, value)}"

        self.run(statement, table, key, rows)

    def delete_equal(self, table: Table, columns: Sequence[str], rows: Rows) -> None:
        """Delete one equal row for each of ``rows``, from a table without a key."""
        if len(rows) >= _MIN_ROWS_TO_MATCH and self.has_temporary_tables:
            rows = self._delete_all_equal(table, columns, rows)
        if rows:
            equal = " AND ".join(self.is_equal(table, column) for column in columns)
            self.execute_many(self.delete_one(self.quote(*table.name), equal), rows)

    def _delete_all_equal(self, table: Table, columns: Sequence[str], rows: Rows) -> Rows:
        """Delete in two scans, instead of one for each row.

        Returns the rows of which the table has more copies than are to be deleted.
        """
        name, digest = self.quote(*table.name), self.digest(table, columns)
        like = f"SELECT {self.listed(columns)}, 0 AS {_MATCHED} FROM {name} LIMIT 0"
        self.execute(f"{self.DROP_TEMPORARY} IF EXISTS {_MATCHED}")
        self.execute(f"CREATE TEMPORARY TABLE {_MATCHED} AS {like}")
        staged = replace(table, name=(_MATCHED,), sql_types=table.sql_types | {_MATCHED: "integer"})
        self.insert(staged, [*columns, _MATCHED], [(*row, at) for at, row in enumerate(rows)])
        found = self.execute(f"SELECT {digest} FROM {_MATCHED} ORDER BY {_MATCHED}").fetchall()
        self.execute(f"{self.DROP_TEMPORARY} {_MATCHED}")
        wanted = Counter(one for (one,) in found)

        def having(digests: Iterable[str]) -> str:
            listed = "', '".join(digests)
            return f"FROM {name} WHERE {digest} IN ('{listed}')"

        counts = self.execute(f"SELECT {digest}, count(*) {having(wanted)} GROUP BY 1").fetchall()
        surplus = {one for one, count in counts if count > wanted[one]}
        self.execute(f"DELETE {having(wanted.keys() - surplus)}")
        return [row for row, (one,) in zip(rows, found, strict=True) if one in surplus]

    @abstractmethod
    def digest(self, table: Table, columns: Sequence[str]) -> str:
        """Return the SQL for hexadecimal digits that are equal only in rows with equal values."""

    def delete_one(self, table: str, condition: str) -> str:
        """Return the statement that deletes one of the rows that meet a condition."""
        one = f"SELECT {self.ROW_ID} FROM {table} WHERE {condition} LIMIT 1"
        return f"DELETE FROM {table} WHERE ({self.ROW_ID}) = ({one})"

    @abstractmethod
    def is_equal(self, table: Table, column: str) -> str:
        """Return the condition that a column equals a parameter, or that both are null."""

    @abstractmethod
    def is_same_text(self, left: str, right: str, sql_type: str) -> str:
        """Return the condition that two values are equal, whatever their column's collation."""

    def _insert_into(self, table: Table, columns: Sequence[str]) -> str:
        return (
            f"INSERT INTO {self.quote(*table.name)} ({self.listed(columns)}){self.INSERT_OPTIONS}"
        )

    def where(self, table: Table, key: Sequence[str], value: Value) -> str:
        """Return the clause that finds a row by its key."""
        conditions = []
        for column in key:
            name = self.quote(table.name[-1], column)
            is_null = column in table.null_key_columns
            conditions.append(f"{name} IS NULL" if is_null else f"{name} = {value(column)}")
            if column in table.loose and not is_null:  # Only the first condition can use an index.
                conditions.append(self.is_same_text(name, value(column), table.sql_types[column]))
        return f"WHERE {' AND '.join(conditions)}"
