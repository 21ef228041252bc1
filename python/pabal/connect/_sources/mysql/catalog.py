"""What the information schema of MySQL and MariaDB says about tables."""

from __future__ import annotations

from dataclasses import replace
from typing import NamedTuple

from pabal.connect._drivers import quoted
from pabal.connect._drivers.mysql import pymysql
from pabal.connect._sources.mysql.connection import Connection, error_code
from pabal.connect._sources.rows import Column, Table, in_key_order
from pabal._rows.announced_columns import Collation

Name = tuple[str, str]  # Of a database and a table.

MISSING = {1049, 1146}  # The errors for a database and a table that do not exist.
_BINARY = """
    binary varbinary tinyblob blob mediumblob longblob vector geometry point linestring polygon
    multipoint multilinestring multipolygon geometrycollection geomcollection bit
""".split()  # noqa: SIM905
_TYPES = {
    **dict.fromkeys(("tinyint", "tinyint unsigned", "smallint", "year"), "int16"),
    **dict.fromkeys(("smallint unsigned", "mediumint", "mediumint unsigned", "int"), "int32"),
    **dict.fromkeys(("int unsigned", "bigint"), "int64"),
    **dict.fromkeys(_BINARY, "bytes"),
    **{name: name for name in ("date", "time", "json", "uuid")},
    "bigint unsigned": "decimal(20,0)",
    "float": "float32",
    "double": "float64",
    "datetime": "timestamp",
    "timestamp": "timestamptz",
}
_SYSTEM_DATABASES = ("mysql", "sys", "information_schema", "performance_schema")
_WITH_TRANSACTIONS = {"innodb", "rocksdb"}
# The rows of other engines are elsewhere, and change without the server's log.
_WITHOUT_TRANSACTIONS = {"myisam", "aria", "memory", "archive", "csv", "s3"}


class Storage(NamedTuple):
    """How a table is stored."""

    kind: str
    engine: str

    @property
    def is_table(self) -> bool:
        """Whether it counts among "all tables"."""
        return self.kind not in ("VIEW", "SEQUENCE", "TEMPORARY")

    @property
    def has_transactions(self) -> bool:
        """Whether a snapshot sees the table as it was at the snapshot's position."""
        return self.engine.lower() in _WITH_TRANSACTIONS

    def obstacle(self, table: Table) -> str:
        """Return why the log cannot keep a copy equal, and what to do; or nothing."""
        alter = f"ALTER TABLE {backquoted(table.schema, table.name)}"
        if not self.is_table:
            return f"it is a {self.kind.lower()}, whose rows the log lacks: leave it out"
        if self.kind == "SYSTEM VERSIONED":
            return (
                "it has system versioning, so the log mixes its rows with their history: leave it "
                f"out, or give up the history with {alter} DROP SYSTEM VERSIONING"
            )
        if self.has_transactions:
            return ""
        convert = f"{alter} ENGINE=InnoDB"
        if self.engine.lower() not in _WITHOUT_TRANSACTIONS:
            return f"the log lacks changes in engine {self.engine}: leave it out, or {convert}"
        if not table.key:  # With a key, it does no harm if the log repeats what the snapshot has.
            return f"it has neither transactions nor a key: add a primary key, or {convert}"
        return ""


def backquoted(schema: str, table: str) -> str:
    """Return the name of a table for a statement that the user is to run."""
    return ".".join(f"`{part.replace('`', '``')}`" for part in (schema, table))


def column(
    name: str, declared: str, *, unsigned: bool, precision: int, scale: int, nullable: bool
) -> Column:
    """Return a column, in the same way for the information schema and for the log."""
    if unsigned and declared.endswith("int"):
        declared += " unsigned"
    kind = _TYPES.get(declared, "text")
    if declared == "decimal":
        kind = f"decimal({precision},{scale})"
    elif declared == "bit" and precision == 1:
        kind = "boolean"
    return Column(name, kind, declared, precision, nullable)


def storages(connection: Connection, database: str = "") -> dict[Name, Storage]:
    """Return all tables and views that the user can see, or those of one database."""
    where = f"= {connection.literal(database)}" if database else f"not in {_SYSTEM_DATABASES}"
    rows = connection.query(
        "select table_schema, table_name, table_type, coalesce(engine, '') "
        f"from information_schema.tables where table_schema {where}"
    )
    return {(schema, name): Storage(kind, engine) for schema, name, kind, engine in rows}


def definition(connection: Connection, schema: str, table: str) -> str:
    """Return the statement that creates a table, or nothing if it does not exist.

    It raises `Denied` if the user has privileges on some of its columns only.
    """
    try:
        return str(connection.query(f"show create table {quoted(schema, table)}")[0][1])
    except pymysql().MySQLError as error:
        if error_code(error) in MISSING:
            return ""
        raise


def describe(connection: Connection, schema: str, table: str) -> Table:
    """Return a table as it is now; without columns if it does not exist."""
    where = (
        f"table_schema = {connection.literal(schema)} and table_name = {connection.literal(table)}"
    )
    places = dict(
        connection.query(
            "select column_name, seq_in_index from information_schema.statistics "
            f"where {where} and index_name = 'PRIMARY'"
        )
    )
    columns, key = [], {}
    for name, declared, full, precision, scale, nullable, index, collation in connection.query(
        "select column_name, data_type, column_type, "
        "coalesce(datetime_precision, numeric_precision, 0), coalesce(numeric_scale, 0), "
        "is_nullable, column_key, coalesce(collation_name, '') "
        f"from information_schema.columns where {where} order by ordinal_position"
    ):
        found = column(
            name,
            declared,
            unsigned="unsigned" in full,
            precision=int(precision),
            scale=int(scale),
            nullable=nullable == "YES",
        )
        kind = None if declared in ("enum", "set") else _kind_of_collation(collation)
        columns.append(replace(found, collation=kind))
        if index == "PRI":  # Without a primary key, a unique one takes its place.
            key[int(places.get(name, len(columns)))] = name
    return Table(schema, table, tuple(columns), in_key_order(key))


def _kind_of_collation(name: str) -> Collation | None:
    if not name or name.endswith("_bin"):
        return None
    return "loose" if name.endswith(("_ci", "_ai_cs")) else "sorting"
