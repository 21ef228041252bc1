"""Writes topics into tables of MySQL or MariaDB."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cached_property, partial
from itertools import chain
from typing import Any, ClassVar

from pabal.connect._api import ConfigError
from pabal.connect._drivers.mysql import connect, parse_dsn, pymysql
from pabal.connect._sinks.database import (
    LOCK_SECONDS,
    NULLABLE_KEY,
    STAGED,
    Cause,
    Database,
    ForeignKey,
    Name,
    Rows,
    Table,
)
from pabal.connect._sinks.sql import SqlSink
from pabal.connect._sinks.targets import COMMENT
from pabal.connect._sinks.values import NOT_FINITE, Convert, checked

_TIMEOUT = 600  # Seconds after which a silent server counts as gone.
# Errors that a row causes, besides those that PyMySQL knows as such: an invalid column name, a
# wrong value, no default, an invalid geometry, a trigger's signal, invalid JSON, and a check in
# MySQL and in MariaDB.
_REFUSALS = (1166, 1300, 1292, 1364, 1416, 1644, 3140, 3819, 4025)
_CAUSES: dict[int, Cause] = {
    1205: "lock",
    1062: "duplicate",
    **dict.fromkeys((1216, 1217, 1451, 1452), "foreign key"),
    # Privileges, missing objects, limits and views.
    **dict.fromkeys((1044, 1142, 1143, 1049, 1054, 1146, 1059, 1103, 1070, 1071), "table"),
    **dict.fromkeys((1117, 1118, 1170, 1288, 1347, 1356, 1442, 1471, 1832, 1833, 3750), "table"),
}
_LACKED_MOMENT = re.compile(r"-?infinity|([+-]\d+|\d{5,})-\d\d-\d\d.*|[\d-]{10}.* BC")
_TEXT = re.compile(r"(var)?char|\w*text")
_ACCESS_DENIED = 1044
_KEYS_PER_STATEMENT = 100
_KEY_BYTES = 3072  # InnoDB's limit.
_OTHER_KEY_BYTES = 144  # The most of a column that is no text: a UUID.
_OF_TABLE = "WHERE table_schema = coalesce(%s, database()) AND table_name = %s"
_COLUMNS = f"""
SELECT column_name, column_type, column_key = 'PRI', generation_expression <> '',
       is_nullable = 'NO', collation_name
FROM information_schema.columns {_OF_TABLE} ORDER BY ordinal_position
"""
_COMMENT = f"SELECT table_comment FROM information_schema.tables {_OF_TABLE}"
_UNIQUE_INDEXES = f"""
SELECT DISTINCT index_name FROM information_schema.statistics {_OF_TABLE} AND NOT non_unique
"""
_NULLABLE_KEY = f"""
SELECT column_name FROM information_schema.statistics {_OF_TABLE} AND index_name = '{NULLABLE_KEY}'
"""
# Only those of one database: a search in all of them opens every table of a MariaDB server.
_FOREIGN_KEYS = """
SELECT database(), constraint_schema, table_name, unique_constraint_schema, referenced_table_name,
       delete_rule IN ('CASCADE', 'SET NULL'),
       IF(update_rule IN ('CASCADE', 'SET NULL'), unique_constraint_name, NULL)
FROM information_schema.referential_constraints
WHERE constraint_schema = coalesce(%s, database()) AND %s IN (table_name, referenced_table_name)
"""
_INDEX = """
SELECT column_name FROM information_schema.statistics
WHERE table_schema = %s AND table_name = %s AND index_name = %s
"""
_BETWEEN_DATABASES = """
SELECT database(), constraint_schema, table_name, unique_constraint_schema, referenced_table_name
FROM information_schema.referential_constraints WHERE constraint_schema <> unique_constraint_schema
"""
_INDEXABLE = {"longtext": "varchar", "longblob": "varbinary"}
_KINDS = {
    r"boolean|bit\(\d+\)": "int64",
    r"geom.*|(multi)?(point|linestring|polygon)|vector.*": "bytes",
    r"(tiny|small|medium|)int\b.*|bigint(\(\d+\))?": "int64",
    r".*blob|.*binary\(\d+\)": "bytes",
    r"(datetime|timestamp).*": "timestamp",
    r"time\b.*": "duration",
    r"year.*": "int64",
    r"bigint.*": "decimal(20,0)",
    r"float.*": "float32",
    r"double.*": "float64",
}


@dataclass
class MysqlSink(SqlSink):
    """Keeps InnoDB tables equal to topics, exactly once.

    docs/reference/connector-settings.md lists all its settings.

    Parameters
    ----------
    dsn : str
        ``mysql://user:password@host:port/database``, with the parameters that `MysqlSource` takes.

    Examples
    --------
    >>> MysqlSink("mysql://writer@localhost/reports", table="{table}").mode
    'upsert'
    """

    dsn: str = field(repr=False)

    def connect(self, *, read_only: bool = False) -> Database:
        return _Mysql(self.dsn)


class _Mysql(Database):
    SQL_TYPES: ClassVar[Mapping[str, str]] = {
        "boolean": "boolean",
        **dict.fromkeys(("int16", "int32", "int64"), "bigint"),
        **dict.fromkeys(("float32", "float64"), "double"),
        **dict.fromkeys(("text", "decimal", "any"), "longtext"),
        **dict.fromkeys(("timestamp", "timestamptz"), "datetime(6)"),
        "bytes": "longblob",
        "date": "date",
        "time": "time(6)",
        "duration": "decimal(19,6)",  # Seconds. A time ends at 838 hours.
        "uuid": "char(36)",
        "json": "longtext",  # In MariaDB, json is another name for it.
    }
    PARAMETER = "%s"
    MAX_NAME_BYTES = 64
    MAX_DECIMAL = (65, 30)
    INTEGER_OR_FRACTION = "decimal(65,30)"
    MAX_ARRAY_DEPTH = 0
    DROP_TEMPORARY = "DROP TEMPORARY TABLE"
    TIME_STEPS: ClassVar[Mapping[str, int]] = dict.fromkeys(("time", "timestamp"), 10**6)

    def __init__(self, dsn: str) -> None:
        self._pymysql = pymysql()
        super().__init__(connect(**parse_dsn(dsn), read_timeout=_TIMEOUT))
        self.execute("SET sql_mode = 'STRICT_ALL_TABLES,NO_AUTO_VALUE_ON_ZERO,ANSI_QUOTES'")
        self.execute("SET time_zone = '+00:00'")
        self.execute(f"SET lock_wait_timeout = {LOCK_SECONDS}")
        self.execute(f"SET innodb_lock_wait_timeout = {LOCK_SECONDS}")
        # Its strict mode refuses a table whose rows would be too long if every text had 40 bytes.
        with suppress(self._pymysql.OperationalError):  # MySQL asks for a privilege.
            self.execute("SET innodb_strict_mode = OFF")

    @cached_property
    def has_temporary_tables(self) -> bool:  # type: ignore[override]
        try:
            self.execute(f"CREATE TEMPORARY TABLE {STAGED} (n int)")
        except self._pymysql.OperationalError as error:
            if error.args[0] != _ACCESS_DENIED:
                raise
            return False
        self.execute(f"DROP TEMPORARY TABLE {STAGED}")
        return True

    def describe(self, name: Name) -> Table | None:
        columns = self._look_up(_COLUMNS, name)
        if not columns:
            return None
        key = [column for column, _, in_key, *_ in columns if in_key]
        unique = [] if key else [column for (column,) in self._look_up(_NULLABLE_KEY, name)]
        return Table(
            name,
            types={column: self.kind_of(sql_type) for column, sql_type, *_ in columns},
            sql_types={column: sql_type for column, sql_type, *_ in columns},
            key=key or unique,
            is_ours=self._look_up(_COMMENT, name) == [(COMMENT,)],
            generated=[column for column, _, _, is_generated, *_ in columns if is_generated],
            required=[column for column, *_, is_required, _ in columns if is_required],
            loose=[
                column
                for column, sql_type, *_, collation in columns
                if _TEXT.match(sql_type) and not collation.endswith(("nopad_bin", "0900_bin"))
            ],
            has_nullable_key=bool(unique),
        )

    def foreign_keys(self, table: Table) -> list[ForeignKey]:
        own, keys = table.name[-1].lower(), []
        for default, *names, on_delete, index in self._look_up(_FOREIGN_KEYS, table.name):
            child, parent = tuple(names[:2]), tuple(names[2:])
            is_incoming = (parent[0].lower(), parent[1].lower()) == (child[0].lower(), own)
            if is_incoming or child[1].lower() == own:
                other = child if is_incoming else parent
                columns = [one for (one,) in self.execute(_INDEX, *parent, index)] if index else []
                keys.append(ForeignKey(other, other[0] == default, is_incoming, on_delete, columns))
        return keys

    def obstacle_to_suspension(self, table: Table) -> str | None:
        for default, schema, child, *parent in self._keys_between_databases:
            if ".".join(parent).lower() == ".".join([str(default), *table.name][-2:]).lower():
                return f"drop the foreign key of table {schema}.{child} and restart the sink"
        return None

    @cached_property
    def _keys_between_databases(self) -> Rows:
        return list(self.execute(_BETWEEN_DATABASES))

    def enforce_foreign_keys(self, *, is_on: bool) -> None:
        if self.connection.open:  # Otherwise this would hide the error that has closed it.
            self.execute(f"SET foreign_key_checks = {'DEFAULT' if is_on else 0}")

    def _look_up(self, sql: str, name: Name) -> Rows:
        if len(name) > 2:
            raise ConfigError(f"invalid table name {'.'.join(name)}: expected database.table")
        database, table = [None, *name][-2:]
        return list(self.execute(sql, database, table))

    def key_types(self, key: Mapping[str, str]) -> dict[str, str]:
        """Texts share the bytes of the index, four for each character."""
        types = super().key_types(key)
        texts = [column for column in types if types[column] in _INDEXABLE]
        room = _KEY_BYTES - _OTHER_KEY_BYTES * (len(types) - len(texts))
        length = room // max(len(texts), 1) // 4
        return types | {column: f"{_INDEXABLE[types[column]]}({length})" for column in texts}

    def kind_of(self, sql_type: str) -> str:
        kinds = (kind for pattern, kind in _KINDS.items() if re.fullmatch(pattern, sql_type))
        return next(kinds, None) or super().kind_of(sql_type)

    def converter(self, kind: str, sql_type: str) -> Convert:
        convert = super().converter(kind, sql_type)
        name, _, arguments = sql_type.removesuffix(")").partition("(")
        if name == "bit":  # `read_as_declared` has decoded the bits that a source sends as bytes.
            return lambda value: value if isinstance(value, bytes) else convert(value)
        if name == "year":  # 5 would become 2005.
            return lambda value: checked(year := convert(value), not 0 < year < 100)
        if name == "binary":  # It would be filled with zeros.
            return lambda value: checked(data := convert(value), len(data) == int(arguments))
        if name == "enum":  # A number would choose the label at its place.
            labels = re.findall(r"'((?:[^']|'')*)'", arguments.replace("\\\\", "\\"))
            return lambda value: checked(text := convert(value), text.replace("'", "''") in labels)
        return convert

    def type_that_holds(
        self, table: Table, column: str, values: Iterable[object], declared: str | None
    ) -> str | None:
        is_boolean = table.sql_types[column] == "tinyint(1)"
        if is_boolean and any(type(value) is int and abs(value) > 1 for value in values):
            return "bigint"
        return super().type_that_holds(table, column, values, declared)

    def test_for_lacked_values(self, kind: str) -> Callable[[Any], object] | None:
        if kind in ("date", "timestamp"):
            return lambda value: type(value) is str and _LACKED_MOMENT.fullmatch(value)
        return NOT_FINITE.__contains__ if kind.startswith(("float", "decimal")) else None

    def spelled_moment(self, text: str) -> str:
        # The session's time zone is UTC, and years have four digits.
        return str(checked(text, text[0].isdigit() and not text.startswith("0000")))

    def refusal(self, error: Exception) -> str | None:
        if not isinstance(error, self._pymysql.DatabaseError):
            return None
        is_refusal = (
            isinstance(error, self._pymysql.DataError | self._pymysql.IntegrityError)
            or error.args[0] in _REFUSALS
            or str(error).endswith("can not be used with MySQL")  # NaN and infinity.
        )
        return str(error.args[-1]) if is_refusal else None

    def cause(self, error: Exception) -> Cause | None:
        is_known = isinstance(error, self._pymysql.DatabaseError) and error.args
        return _CAUSES.get(error.args[0]) if is_known else None

    def change_key(self, table: Table, key: Mapping[str, str]) -> bool:
        name = self.quote(*table.name)
        constraint = f"INDEX {NULLABLE_KEY}" if table.has_nullable_key else "PRIMARY KEY"
        changes = [f"DROP {constraint}"] if table.key else []
        for column in [column for column in table.key if column not in key]:
            changes.append(f"MODIFY {self.quote(column)} {self.sql_type(table.types[column])} NULL")
        for column, sql_type in self.key_types(key).items():
            change = "MODIFY" if column in table.types else "ADD"
            changes.append(f"{change} {self.quote(column)} {sql_type}")
        if key:
            changes.append(f"ADD PRIMARY KEY ({self.listed(key)})")
        self.execute(f"LOCK TABLES {name} WRITE")
        try:
            if is_empty := self.is_empty(table):
                self.execute(f"ALTER TABLE {name} {', '.join(changes)}")
        finally:
            self.execute("UNLOCK TABLES")
        return is_empty

    def make_key_nullable(self, table: Table) -> None:
        changes = [f"MODIFY {self.quote(one)} {table.sql_types[one]} NULL" for one in table.key]
        changes.append(f"ADD UNIQUE {NULLABLE_KEY} ({self.listed(table.key)})")
        name = self.quote(*table.name)
        self.execute(f"ALTER TABLE {name} DROP PRIMARY KEY, {', '.join(changes)}")

    def create_marked(
        self, name: Name, sql_types: Mapping[str, str], key: Sequence[str], constraint: str
    ) -> None:
        # With other collations, keys that differ in case or in trailing spaces are equal.
        is_mariadb = "MariaDB" in self.connection.get_server_info()
        collation = "utf8mb4_nopad_bin" if is_mariadb else "utf8mb4_0900_bin"
        options = f"ENGINE InnoDB COLLATE {collation} COMMENT '{COMMENT}'"
        self.execute(f"{self.definition(name, sql_types, key, constraint)} {options}")

    def widen_column(self, table: Table, column: str, sql_type: str) -> None:
        changed = {column: sql_type}
        if column in table.key and sql_type in _INDEXABLE:  # The key's other texts make room.
            key = {one: table.types[one] for one in table.key} | {column: self.kind_of(sql_type)}
            changed = {
                one: share
                for one, share in self.key_types(key).items()
                if one == column or 0 < _length(share) < _length(table.sql_types[one])
            }
        changes = ", ".join(f"MODIFY {self.quote(one)} {changed[one]}" for one in changed)
        self.execute(f"ALTER TABLE {self.quote(*table.name)} {changes}")

    def on_conflict(self, columns: Sequence[str], key: Sequence[str]) -> str:
        others = [self.quote(column) for column in columns if column not in key]
        updates = ", ".join(f"{column} = VALUES({column})" for column in others)
        nothing = f"{self.quote(key[0])} = {self.quote(key[0])}"
        return f"ON DUPLICATE KEY UPDATE {updates or nothing}"

    def upsert(self, table: Table, columns: Sequence[str], rows: Rows, key: Sequence[str]) -> None:
        # With a second unique index, ON DUPLICATE KEY could overwrite the row of another key.
        # PyMySQL does not unescape a percent sign in that clause.
        is_unsafe = len(self._look_up(_UNIQUE_INDEXES, table.name)) > 1 or "%" in "".join(columns)
        if is_unsafe or not self.conflicts_find_rows(table, columns, key):
            self.update_or_insert(table, columns, rows, key)
            return
        self.insert(table, columns, rows, self.on_conflict(columns, key))
        if table.loose_among(key):  # Counting afterwards is much faster than `update_or_insert`.
            parts = self._with_keys(table, columns, rows, key)
            counts = (self.execute(f"SELECT count(*) {sql}", *values) for sql, values in parts)
            if sum(cursor.fetchone()[0] for cursor in counts) < len(rows):
                self.insert(table, columns, rows)  # Has the server refuse the duplicate key.

    def update_or_insert(
        self, table: Table, columns: Sequence[str], rows: Rows, key: Sequence[str]
    ) -> None:
        # An INSERT that leaves out a required column fails even if it selects no row.
        old: list[Sequence[object]] = []
        new: list[Sequence[object]] = []
        for row in rows:
            found = self.has(table, key, [row[columns.index(name)] for name in key])
            (old if found else new).append(row)
        self.update(table, columns, old, key)
        self.insert(table, columns, new)

    def delete(self, table: Table, key: Sequence[str], rows: Rows) -> None:
        # PyMySQL joins only inserts, and would send a statement for each row.
        for sql, values in self._with_keys(table, key, rows, key):
            self.execute(f"DELETE {sql}", *values)

    def _with_keys(
        self, table: Table, columns: Sequence[str], rows: Rows, key: Sequence[str]
    ) -> Iterator[tuple[str, Iterable[object]]]:
        """Yield the clauses FROM and WHERE that find some rows at a time, with their parameters."""
        where, keys = self.bound(partial(self.where, table, key), columns, rows)
        for start in range(0, len(keys), _KEYS_PER_STATEMENT):
            some = keys[start : start + _KEYS_PER_STATEMENT]
            condition = " OR ".join([where.removeprefix("WHERE ")] * len(some))
            yield f"FROM {self.quote(*table.name)} WHERE {condition}", chain(*some)

    def delete_one(self, table: str, condition: str) -> str:
        return f"DELETE FROM {table} WHERE {condition} LIMIT 1"

    def digest(self, table: Table, columns: Sequence[str]) -> str:
        # As text, a float has only six digits.
        values = (
            self.quote(one) + (" + 0e0" if table.types[one] == "float32" else "") for one in columns
        )
        parts = ", ".join(f"coalesce(sha2({value}, 224), '')" for value in values)
        return f"sha2(concat_ws(',', {parts}), 224)"

    def is_equal(self, table: Table, column: str) -> str:
        name, sql_type = self.quote(column), table.sql_types[column]
        if sql_type == "json":
            return f"{name} <=> CAST(%s AS json)"
        if sql_type.startswith("float"):
            return f"CAST({name} AS float) <=> CAST(%s AS float)"
        if _TEXT.match(sql_type):  # A collation may ignore case and spaces.
            return self.is_same_text(name, self.PARAMETER, sql_type)
        return f"{name} <=> %s"

    def is_same_text(self, left: str, right: str, sql_type: str) -> str:
        value = f"RTRIM({right})" if sql_type.startswith("char") else right  # As it is stored.
        return f"CAST(CONVERT({left} USING utf8mb4) AS binary) <=> CAST({value} AS binary)"


def _length(sql_type: str) -> int:
    """Return the length of a ``varchar`` or ``varbinary``, and 0 for other types."""
    match = re.match(r"var(?:char|binary)\((\d+)\)", sql_type)
    return int(match[1]) if match else 0
