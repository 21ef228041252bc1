"""Writes topics into tables of PostgreSQL."""

from __future__ import annotations

import re
import uuid
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from itertools import compress
from typing import Any, ClassVar

from pabal.connect._api import ConfigError, require
from pabal.connect._drivers import quoted
from pabal.connect._drivers.postgres import connect
from pabal.connect._sinks.database import (
    LOCK_SECONDS,
    NULLABLE_KEY,
    STAGED,
    Cause,
    Database,
    ForeignKey,
    Name,
    Rows,
    Statement,
    Table,
)
from pabal.connect._sinks.sql import SqlSink
from pabal.connect._sinks.targets import COMMENT
from pabal.connect._sinks.values import Convert, array_converter, checked
from pabal._rows.json_values import to_text

_MIN_ROWS_TO_COPY = 100  # Fewer rows are not worth a temporary table.
# The SQLSTATEs that a row causes: two equal keys, a wrong value, a constraint, a view's check
# option, and an exception that a trigger raises.
_REFUSALS = ("21", "22", "23", "44", "P0001")
_PROGRAM_LIMIT_EXCEEDED = "54000"
# By the start of the SQLSTATE; the first that fits counts.
_CAUSES: dict[tuple[str, ...], Cause | None] = {
    ("55P03",): "lock",
    ("23505",): "duplicate",
    ("23503",): "foreign key",
    ("42P06", "42P07", "42701", "42710"): None,  # Another task has just created it.
    ("0A", "2B", "3F", "42", "54", "55"): "table",
}
_LOCK_HOLDERS = """
SELECT DISTINCT pid FROM pg_locks
WHERE relation = to_regclass(%s) AND granted AND pid <> pg_backend_pid()
  AND database = (SELECT oid FROM pg_database WHERE datname = current_database())
ORDER BY pid
"""
_KEY = f"""
SELECT conname, conkey, contype FROM pg_constraint
WHERE conrelid = to_regclass(%s) AND (contype = 'p' OR starts_with(conname, '{NULLABLE_KEY}'))
ORDER BY contype LIMIT 1
"""
_FOREIGN_KEYS = """
SELECT nspname, relname, pg_table_is_visible(other.oid), confrelid = own,
       confdeltype NOT IN ('a', 'r'),
       ARRAY(SELECT attname::text FROM pg_attribute
             WHERE confupdtype NOT IN ('a', 'r') AND attrelid = confrelid AND attnum = ANY(confkey))
FROM to_regclass(%s) AS own
JOIN pg_constraint ON own IN (conrelid, confrelid) AND contype = 'f' AND conparentid = 0
JOIN pg_class AS other ON other.oid = CASE confrelid WHEN own THEN conrelid ELSE confrelid END
JOIN pg_namespace ON pg_namespace.oid = relnamespace
"""
# The triggers that session_replication_role turns off or on, besides those of foreign keys.
_OTHER_TRIGGERS = """
SELECT tgname FROM to_regclass(%s) AS own
JOIN pg_trigger ON tgrelid = own OR tgrelid IN (SELECT relid FROM pg_partition_tree(own))
LEFT JOIN pg_constraint ON pg_constraint.oid = tgconstraint
WHERE tgenabled IN ('O', 'R') AND contype IS DISTINCT FROM 'f'
"""
_BEFORE_CHRIST = re.compile(r"-\d+|0000")
_BEYOND_CENTS = re.compile(r"\.\d\d+[1-9]0*$")
_DESCRIBE = f"""
SELECT attname,
       format_type(coalesce(nullif(typbasetype, 0), atttypid), greatest(atttypmod, typtypmod)),
       attnum = ANY (conkey), attgenerated <> '', obj_description(attrelid, 'pg_class'),
       NOT collisdeterministic OR typoutput::text ~ 'citextout$', contype, attnotnull
FROM pg_attribute
JOIN pg_type ON pg_type.oid = atttypid
LEFT JOIN pg_collation ON pg_collation.oid = attcollation
LEFT JOIN ({_KEY}) AS key ON true
WHERE attrelid = to_regclass(%s) AND attnum > 0 AND NOT attisdropped
ORDER BY attnum
"""


@dataclass
class PostgresSink(SqlSink):
    """Keeps tables of PostgreSQL equal to topics, exactly once.

    docs/reference/connector-settings.md lists all its settings.

    Parameters
    ----------
    dsn : str
        A URL or connection string of libpq.

    Examples
    --------
    >>> PostgresSink("postgresql:///reports", table="shop.{table}").mode
    'upsert'
    """

    dsn: str = field(repr=False)

    def connect(self, *, read_only: bool = False) -> Database:
        return _Postgres(self.dsn)


class _Postgres(Database):
    SQL_TYPES: ClassVar[Mapping[str, str]] = {
        "boolean": "boolean",
        "int16": "smallint",
        "int32": "integer",
        "int64": "bigint",
        "float32": "real",
        "float64": "double precision",
        "decimal": "numeric",
        "text": "text",
        "bytes": "bytea",
        "date": "date",
        "time": "time without time zone",
        "timestamp": "timestamp without time zone",
        "timestamptz": "timestamp with time zone",
        "duration": "interval",
        "uuid": "uuid",
        "json": "jsonb",
        "any": "text",
    }
    PARAMETER = "%s"
    ROW_ID = "tableoid, ctid"
    INSERT_OPTIONS = " OVERRIDING SYSTEM VALUE"
    MAX_NAME_BYTES = 63
    MAX_DECIMAL = (1000, 1000)
    INTEGER_OR_FRACTION = "decimal"
    MAX_ARRAY_DEPTH = 1  # The lists within an array must be of one length.
    TIME_STEPS: ClassVar[Mapping[str, int]] = {
        "minute": 60 * 10**6,
        "hour": 3600 * 10**6,
        **dict.fromkeys(("day", "month", "year"), 2**64),  # These intervals drop all hours.
    }
    IGNORES_CASE = False

    def __init__(self, dsn: str) -> None:
        self._psycopg = require("psycopg", "psycopg[binary]")
        super().__init__(connect(dsn))
        self.execute("RESET row_security")
        # A worker that hangs in a transaction must not lock out the next owner of its partitions.
        self.execute("SET idle_in_transaction_session_timeout = '60s'")
        self.execute(f"SET lock_timeout = '{LOCK_SECONDS}s'")
        may_create = "SELECT has_database_privilege(current_database(), 'TEMPORARY')"
        (self.has_temporary_tables,) = self.execute(may_create).fetchone()

    def describe(self, name: Name) -> Table | None:
        try:
            columns = self.execute(_DESCRIBE, quoted(*name), quoted(*name)).fetchall()
        except (self._psycopg.NotSupportedError, self._psycopg.errors.SyntaxError) as error:
            raise ConfigError(f"{error}; name the table as schema.table") from None
        if not columns:
            return None
        names, sql_types, in_key, generated, comments, loose, kinds, required = zip(*columns)
        return Table(
            name,
            types=dict(zip(names, map(self.kind_of, sql_types), strict=True)),
            sql_types=dict(zip(names, sql_types, strict=True)),
            key=list(compress(names, in_key)),
            is_ours=comments[0] == COMMENT,
            generated=list(compress(names, generated)),
            required=list(compress(names, required)),
            loose=list(compress(names, loose)),
            has_nullable_key=kinds[0] == "u",
        )

    def kind_of(self, sql_type: str) -> str:
        if sql_type.startswith(("time", "interval")):
            sql_type = re.sub(r"\(\d\)|(?<=interval)[^[]+", "", sql_type)
        return "json" if sql_type == "json" else super().kind_of(sql_type)

    def converter(self, kind: str, sql_type: str) -> Convert:
        if sql_type == "money":
            return lambda value: checked(text := to_text(value), not _BEYOND_CENTS.search(text))
        if not kind.endswith("[]"):
            return super().converter(kind, sql_type)
        convert = self.converter(kind[:-2], sql_type[:-2])

        def of_item(item: object) -> object:
            # An array may have more dimensions than its type says, but not an empty one.
            return of_array(checked(item, item)) if isinstance(item, list) else convert(item)

        of_array = array_converter(of_item)
        return of_array

    def spelled_moment(self, text: str) -> str:
        if match := _BEFORE_CHRIST.match(text):
            return f"{1 - int(match[0]):04}{text[match.end() :]} BC"
        return text.removeprefix("+")

    def type_that_holds(
        self, table: Table, column: str, values: Iterable[object], declared: str | None
    ) -> str | None:
        if (sql_type := table.sql_types[column]) in ("jsonb", "jsonb[]"):
            items = (item for one in values for item in (one if type(one) is list else [one]))
            texts = (to_text(item) for item in items)
            has_nul = any("\0" in one or "\\u0000" in one.replace("\\\\", "") for one in texts)
            return sql_type.replace("jsonb", "json") if has_nul else None
        return super().type_that_holds(table, column, values, declared)

    def refusal(self, error: Any) -> str | None:
        if not isinstance(error, self._psycopg.Error):
            return None
        state = error.sqlstate or ""
        if error.diag.schema_name == "pg_catalog":  # Two tasks have created the same table.
            return None
        is_too_large = state == _PROGRAM_LIMIT_EXCEEDED and "row" in str(error)
        if (
            is_too_large
            or state.startswith(_REFUSALS)
            or isinstance(error, self._psycopg.DataError)
        ):
            return str(error.diag.message_primary or error)
        return None

    def cause(self, error: Any) -> Cause | None:
        if not isinstance(error, self._psycopg.Error) or error.diag.schema_name == "pg_catalog":
            return None
        state = error.sqlstate or ""
        return next((cause for starts, cause in _CAUSES.items() if state.startswith(starts)), None)

    def lock_holders(self, name: Name) -> str:
        pids = [str(pid) for (pid,) in self.execute(_LOCK_HOLDERS, quoted(*name))]
        return f"process {' or '.join(pids)}" if pids else super().lock_holders(name)

    def foreign_keys(self, table: Table) -> list[ForeignKey]:
        rows = self.execute(_FOREIGN_KEYS, quoted(*table.name)).fetchall()
        return [ForeignKey((schema, name), *facts) for schema, name, *facts in rows]

    def obstacle_to_suspension(self, table: Table) -> str | None:
        if trigger := self.execute(_OTHER_TRIGGERS, quoted(*table.name)).fetchone():
            return f"run ALTER TABLE {table} ENABLE ALWAYS TRIGGER {quoted(*trigger)}"
        if not self._may_set_replication_role:
            role = quoted(self.connection.info.user)
            grant = f"GRANT SET ON PARAMETER session_replication_role TO {role}"
            return f"run {grant} and restart the sink"
        return None

    @cached_property
    def _may_set_replication_role(self) -> bool:
        try:  # Hosted servers grant this in ways that the catalog does not show.
            self.enforce_foreign_keys(is_on=True)
        except self._psycopg.errors.InsufficientPrivilege:
            return False
        return True

    def enforce_foreign_keys(self, *, is_on: bool) -> None:
        # A rollback restores the setting, and a failed transaction takes no statement.
        if self.connection.info.transaction_status != self._psycopg.pq.TransactionStatus.INERROR:
            self.execute(f"SET session_replication_role = {'DEFAULT' if is_on else 'replica'}")

    def execute_many(self, sql: str, rows: Rows) -> None:
        # After a refused row, the end of the pipeline may fail too. psycopg logs that second error
        # as a warning, unless the first one is caught within the pipeline.
        errors: list[Exception] = []
        try:
            with self.connection.pipeline():
                try:
                    super().execute_many(sql, rows)
                except self._psycopg.Error as error:
                    errors.append(error)
        except self._psycopg.Error as error:
            errors.append(error)
        if errors:
            raise errors[0]

    def _without_key(self, table: Table) -> list[str]:
        """Return the actions of ALTER TABLE that drop the key."""
        constraints = self.execute(_KEY, quoted(*table.name)).fetchall()
        changes = [f"DROP CONSTRAINT {self.quote(one)}" for one, _, _ in constraints]
        return changes + [f"ALTER {self.quote(column)} DROP NOT NULL" for column in table.key]

    def make_key_nullable(self, table: Table) -> None:
        name = self.quote(*table.name)
        unique = f"ADD CONSTRAINT {NULLABLE_KEY}_{uuid.uuid4().hex} UNIQUE"
        with self.transaction():
            self.execute(f"LOCK TABLE {name}")
            # A published table with neither a primary key nor this identity cannot be updated.
            changes = [*self._without_key(table), "REPLICA IDENTITY FULL"]
            for change in [*changes, f"{unique} ({self.listed(table.key)})"]:
                self.execute(f"ALTER TABLE {name} {change}")

    def change_key(self, table: Table, key: Mapping[str, str]) -> bool:
        name = self.quote(*table.name)
        with self.transaction():
            self.execute(f"LOCK TABLE {name}")
            if not self.is_empty(table):
                return False
            changes = self._without_key(table)
            for column, kind in key.items():
                change = "ALTER {} TYPE {} USING NULL" if column in table.types else "ADD {} {}"
                changes.append(change.format(self.quote(column), self.sql_type(kind)))
            for change in [*changes, f"ADD PRIMARY KEY ({self.listed(key)})"] if key else changes:
                self.execute(f"ALTER TABLE {name} {change}")
        return True

    def create(self, name: Name, types: Mapping[str, str], key: Sequence[str]) -> None:
        exists = "SELECT 1 FROM pg_namespace WHERE nspname = %s"
        if len(name) > 1 and not self.execute(exists, name[-2]).fetchone():
            self.execute(f"CREATE SCHEMA {self.quote(name[-2])}")
        super().create(name, types, key)

    def run(self, statement: Statement, table: Table, columns: Sequence[str], rows: Rows) -> None:
        if len(rows) < _MIN_ROWS_TO_COPY or not self.has_temporary_tables:
            super().run(statement, table, columns, rows)
            return
        like = f"SELECT {self.listed(columns)} FROM {self.quote(*table.name)}"
        self.execute(f"CREATE TEMPORARY TABLE {STAGED} AS {like} WITH NO DATA")
        with self.cursor.copy(f"COPY {STAGED} FROM STDIN") as copy:
            for row in rows:
                copy.write_row(row)
        self.execute(statement(lambda column: self.quote(STAGED, column), STAGED))
        self.execute(f"DROP TABLE {STAGED}")

    def digest(self, table: Table, columns: Sequence[str]) -> str:
        return f"md5(ROW({self.listed(columns)})::text)"

    def is_equal(self, table: Table, column: str) -> str:
        # As text, because json, xml and point have no equality.
        sql_type = table.sql_types[column].replace("%", "%%")
        return self.is_same_text(self.quote(column), f"%s::{sql_type}", sql_type)

    def is_same_text(self, left: str, right: str, sql_type: str) -> str:
        value = f"{right}::bpchar" if sql_type.startswith("character(") else right
        return f'{left}::text COLLATE "C" IS NOT DISTINCT FROM {value}::text'
