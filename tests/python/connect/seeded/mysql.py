"""What is special about MySQL and MariaDB: their catalog, and their statements."""

from contextlib import suppress
from types import MappingProxyType

import pymysql

from python.connect.databases import Mysql
from python.connect.seeded.application import DECIMAL, INTEGER, TEXT, Application, Table
from python.connect.seeded.generator import INTEGERS, LABELS, Author, Statements, action

_PARTITIONS = (
    "partition by range ({}) (partition p0 values less than (20), "
    "partition p1 values less than (40), partition p2 values less than maxvalue)"
)
_LOGGING = [
    ("binlog_format", "statement"),
    ("binlog_format", "mixed"),
    ("binlog_row_image", "minimal"),
    ("binlog_row_image", "noblob"),
    ("binlog_transaction_compression", "on"),
]


class MysqlApplication(Application):
    kinds = MappingProxyType(
        dict.fromkeys(INTEGERS, INTEGER)
        | dict.fromkeys(["varchar", "text", "mediumtext", "enum"], TEXT)
        | {"decimal": DECIMAL}
    )
    sends_generated_columns = True
    columns_query = """
        select table_name, column_name, cast(data_type as char), column_key = 'PRI',
            extra like '% GENERATED%'
        from information_schema.columns where table_schema = database()
        order by table_name, ordinal_position
    """

    def connector_settings(self, database: str) -> dict[str, object]:
        return {"class": "mysql", "dsn": f"{self.server.dsn(database)}?ssl-mode=disabled"}

    def topic_of(self, table: str) -> str:
        return f"source.{self.database}.{table}"

    def exact_text(self, column: str) -> str:
        collation = "0900_bin" if isinstance(self.server, Mysql) else "nopad_bin"
        return f"(convert({column} using utf8mb4) collate utf8mb4_{collation})"

    def session_settings(self, lock_timeout: int) -> list[str]:
        return [f"set {kind}lock_wait_timeout = {lock_timeout}" for kind in ("", "innodb_")]

    def drop_database(self, name: str) -> None:
        with self.server.connect() as connection, connection.cursor() as cursor:
            cursor.execute("xa recover")
            for *_, transaction in cursor.fetchall():
                with suppress(pymysql.Error):  # The server reports an empty one as an error.
                    cursor.execute("xa rollback %s", [transaction])
            cursor.execute(f"drop database {name}")

    def excuses(self) -> dict[str, str]:
        keyless = {t.name for t in self.tables() if not any(c.is_key for c in t.columns)}
        storages = self.query("""
            select table_name, cast(table_type as char), engine from information_schema.tables
            where table_schema = database()
        """)
        return {
            name: "it has system versioning, or neither transactions nor a key"
            for name, kind, engine in storages
            if kind == "SYSTEM VERSIONED" or (engine == "MyISAM" and name in keyless)
        }


class MysqlAuthor(Author):
    types = (*Author.types, f"enum({', '.join(LABELS)})")
    insert_form = "insert ignore into {} {}"

    def large_text(self) -> str:
        return f"repeat('large', {self.random.randint(2000, 4000)})"

    def create(self, name: str) -> Statements:
        key = self.either("id", "id", "id", "id, a", "")
        # A first start refuses MyISAM without a key. Later, a table may lose its key.
        kind = self.either("", "", "", key and " engine = MyISAM", " " + _PARTITIONS.format("id"))
        yield f"create table {name} ({self.definition()}{key and f', primary key ({key})'}){kind}"

    @action(5)
    def transaction(self, _: Table) -> Statements:
        yield "begin"
        yield from self.transaction_body(self.temporary_table)
        yield self.either("commit", "commit", "rollback")

    @action(2)
    def xa_transaction(self, _: Table) -> Statements:
        name = f"'x{self.random.randrange(10**6)}'"
        yield f"xa start {name}"
        yield from self.transaction_body()
        yield f"xa end {name}"
        if self.random.random() < 0.2:
            yield f"xa commit {name} one phase"
        else:
            yield f"xa prepare {name}"
            yield f"xa {self.either('commit', 'rollback')} {name}"

    @action(2)
    def temporary_table(self, table: Table) -> Statements:
        """A temporary table may hide a table of the same name."""
        name = self.either("scratch", table.name)
        yield f"create temporary table {name} (id integer)"
        yield f"insert into {name} values (1)"
        yield f"drop temporary table {name}"

    @action(1)
    def replace_rows(self, table: Table) -> Statements:
        for insert in self.insert(table):
            yield insert.replace("insert ignore", "replace", 1)

    @action(2)
    def cast(self, table: Table) -> Statements:
        """``ignore`` and an empty ``sql_mode`` let the server cut values that do not fit."""
        type_ = self.either("bigint", "integer", "decimal(14, 1)", "varchar(2)", "varchar(50)")
        place = self.either("", "", " first")
        yield "set sql_mode = ''"
        yield f"alter table {table.name} modify {self.column(table).name} {type_}{place}"
        yield "set sql_mode = default"

    @action(0.7)
    def change_labels(self, table: Table) -> Statements:
        column = self.column(table, "enum")
        if column.type == "enum":
            labels = self.either("'sad', 'glad', 'calm'", "'CALM', 'GLAD', 'SAD', 'mad'")
            yield f"alter table {table.name} modify {column.name} enum({labels})"

    @action(2)
    def change_key(self, table: Table) -> Statements:
        drop = "drop primary key, " if any(column.is_key for column in table.columns) else ""
        yield f"alter table {table.name} {drop}add primary key ({self.new_key(table)})"

    @action(0.7)
    def drop_key(self, table: Table) -> Statements:
        change = self.either("primary key", f"column {table.columns[0].name}")
        yield f"alter table {table.name} drop {change}"

    @action(0.7)
    def add_generated_column(self, table: Table) -> Statements:
        base, kind = self.column(table, *INTEGERS).name, self.either("stored", "virtual")
        name = self.new_column_name(table)
        yield f"alter table {table.name} add {name} bigint as ({base} * 2) {kind}"

    @action(0.5)
    def add_numbered_column(self, table: Table) -> Statements:
        name = self.new_column_name(table)
        yield f"alter table {table.name} add {name} integer not null auto_increment unique"

    @action(0.7)
    def rewrite(self, table: Table) -> Statements:
        partitions = _PARTITIONS.format(self.column(table, *INTEGERS).name)
        change = self.either("engine = InnoDB", "engine = MyISAM", partitions, "force")
        yield self.either(f"alter table {table.name} {change}", f"optimize table {table.name}")

    @action(1)
    def replace_by_copy(self, table: Table) -> Statements:
        rows = f"select * from {table.name} where {self.condition(table)}"
        if self.random.random() < 0.5:
            yield f"create table spare as {rows}"
        else:
            yield f"create table spare like {table.name}"
            yield f"insert into spare {rows}"
        yield f"rename table {table.name} to old, spare to {table.name}"
        yield "drop table old"

    def _partition(self, table: Table) -> Statements:
        if self.random.random() < 0.6:
            yield f"alter table {table.name} {_PARTITIONS.format(table.columns[0].name)}"
            yield from self.insert(table)

    @action(3)
    def change_partition(self, table: Table) -> Statements:
        alter, partition = f"alter table {table.name}", self.either("p0", "p1", "p2")
        yield from self._partition(table)
        if self.random.random() < 0.6:
            yield f"{alter} {self.either('truncate', 'drop')} partition {partition}"
        else:
            other = self.new_table_name()
            yield f"create table {other} like {table.name}"
            yield f"alter table {other} remove partitioning"
            yield f"{alter} exchange partition {partition} with table {other}"

    @action(1)
    def repartition(self, table: Table) -> Statements:
        change = self.either(
            "reorganize partition p1, p2 into (partition p2 values less than maxvalue)",
            f"partition by hash ({table.columns[0].name}) partitions 3",
            "remove partitioning",
            f"convert partition p0 to table {self.new_table_name()}",
        )
        yield from self._partition(table)
        yield f"alter table {table.name} {change}"
        yield f"alter table {table.name} coalesce partition 1"

    @action(1)
    def change_online(self, table: Table) -> Statements:
        """As gh-ost and pt-online-schema-change do, with tables that the source also selects."""
        name, columns = table.name, [c.name for c in table.columns if not c.is_generated]
        names, values = ", ".join(columns), ", ".join(f"new.{column}" for column in columns)
        yield f"create table _{name}_new like {name}"
        yield from self.add_column(Table(f"_{name}_new", table.columns))
        mirror = f"replace into _{name}_new ({names}) values ({values})"
        yield f"create trigger {name}_mirror after insert on {name} for each row {mirror}"
        yield from self.insert(table)
        yield f"insert ignore into _{name}_new ({names}) select {names} from {name}"
        yield f"rename /* online */ table {name} to _{name}_old, _{name}_new to {name}"
        yield from self.change_rows(table)
        yield f"drop table _{name}_old"

    @action(0.5)
    def create_or_replace(self, table: Table) -> Statements:
        yield f"create or replace table {table.name} (primary key (id)) select 1 id, 'tea' a"

    @action(1.5)
    def log_differently(self, table: Table) -> Statements:
        setting, value = self.random.choice(_LOGGING)
        yield f"set {setting} = {value}"
        yield from self.change_rows(table)
        yield f"set {setting} = default"

    @action(0.5)
    def rotate_log(self, _: Table) -> Statements:
        yield "flush binary logs"

    @action(0.7)
    def convert_text(self, table: Table) -> Statements:
        charset = self.either("latin1", "euckr", "utf16", "utf8mb4 collate utf8mb4_bin")
        yield "set sql_mode = ''"
        yield f"alter table {table.name} convert to character set {charset}"
        yield "set sql_mode = default"

    @action(0.5)
    def drop_duplicates(self, table: Table) -> Statements:
        yield f"alter ignore table {table.name} add unique ({self.new_key(table)})"

    @action(0.7)
    def stand_in_for_key(self, table: Table) -> Statements:
        """A unique index is the key of a table that has no primary one."""
        yield f"create unique index stand_in on {table.name} ({table.columns[0].name})"
        yield from self.change_rows(table)
        yield f"drop index stand_in on {table.name}"

    @action(0.5)
    def keep_history(self, table: Table) -> Statements:
        yield f"alter table {table.name} add system versioning"
        yield from self.change_rows(table)
        if self.random.random() < 0.7:
            yield f"alter table {table.name} drop system versioning"
