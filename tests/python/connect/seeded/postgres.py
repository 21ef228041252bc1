"""What is special about PostgreSQL: its catalog, and its statements."""

from types import MappingProxyType

from pabal._base import real_time
from python.connect.seeded.application import (
    DATE,
    DECIMAL,
    INTEGER,
    OBSERVER,
    TEXT,
    Application,
    Table,
)
from python.connect.seeded.generator import INTEGERS, Author, Statements, action
from python.connect.seeded.script import CATCH_UP, Step

_PUBLICATION = "pabal_source"
# The tables, each with the index that is its replica identity.
_IDENTITIES = """
    from pg_class c left join pg_index i on i.indrelid = c.oid
        and (relreplident = 'd' and indisprimary or relreplident = 'i' and indisreplident)
    where relnamespace = 'public'::regnamespace and relkind in ('r', 'p')
"""
_RANGES = ["from (minvalue) to (20)", "from (20) to (40)", "from (40) to (maxvalue)"]


class PostgresApplication(Application):
    kinds = MappingProxyType(
        dict.fromkeys(INTEGERS, INTEGER)
        | dict.fromkeys(["character varying", "text", "mood"], TEXT)
        | {"numeric": DECIMAL, "date": DATE}
    )
    sends_generated_columns = False
    _noticed: frozenset[str] = frozenset()
    columns_query = """
        select relname, attname, format_type(atttypid, null),
            exists (select from pg_index
                where indrelid = c.oid and indisprimary and attnum = any(indkey)),
            attgenerated <> ''
        from pg_class c join pg_attribute on attrelid = c.oid
        where relnamespace = 'public'::regnamespace and relkind in ('r', 'p')
            and not relispartition and attnum > 0 and not attisdropped
        order by relname, attnum
    """

    def connector_settings(self, database: str) -> dict[str, object]:
        return {"class": "postgres", "dsn": self.server.dsn(database)}

    def topic_of(self, table: str) -> str:
        return f"source.public.{table}"

    def exact_text(self, column: str) -> str:
        return f"{column}::text"

    def session_settings(self, lock_timeout: int) -> list[str]:
        return [f"set lock_timeout = {lock_timeout * 1000 + 1}"]

    def drop_database(self, name: str) -> None:
        in_use = "select from pg_replication_slots where active and database = %s"
        with self.server.connect() as connection:
            real_time.is_true_by(
                real_time.monotonic() + 60,
                lambda: not connection.execute(in_use, [name]).rowcount,
            )
            connection.execute(f"drop database {name} with (force)")

    def rehearse(self, step: Step) -> bool:
        # PostgreSQL refuses to update a published table that has lost its replica identity. No
        # source can prevent that until it has noticed the loss.
        if step == CATCH_UP and not self.in_transaction:
            self._noticed = self._without_identity(OBSERVER)
        if step.text.startswith(("update", "delete")):
            self._noticed &= (unfit := self._without_identity(step.actor))
            if unfit != self._noticed:
                return False
        if step.actor not in self.in_transaction:
            return super().rehearse(step)
        self.query("savepoint attempt", step.actor)  # An error would end the transaction.
        if not (is_possible := super().rehearse(step)):
            self.query("rollback to attempt", step.actor)
        return is_possible

    def _without_identity(self, session: str) -> frozenset[str]:
        query = f"select relname {_IDENTITIES} and relreplident <> 'f' and i.indrelid is null"
        return frozenset(name for (name,) in self.query(query, session))

    def excuses(self) -> dict[str, str]:
        reasons = self.query(f"""
            select coalesce(pg_partition_root(c.oid), c.oid)::regclass::text, case
                when relpersistence = 'u' then 'it is unlogged'
                when relreplident <> 'f' and i.indrelid is null then 'it has no replica identity'
                when exists (select from pg_attribute, pg_index k
                    where attrelid = c.oid and k.indrelid = c.oid and attgenerated <> ''
                        and attnum = any(k.indkey) and (k.indisprimary or k.indisreplident))
                    then 'its key has a generated column'
                when exists (select from pg_index k where k.indrelid = c.oid and k.indisprimary
                    and not k.indkey::int2[] <@ i.indkey::int2[])
                    then 'its replica identity lacks a column of its key'
                when relreplident = 'f' and exists (select from pg_attribute
                    where attrelid = c.oid and attgenerated = 'v')
                    then 'its replica identity has a virtual column'
                end
            {_IDENTITIES}
        """)
        return {table: reason for table, reason in reasons if reason}


class PostgresAuthor(Author):
    """As the manual asks, a table without a key gets a full replica identity."""

    types = (*Author.types, "mood")
    preamble = ("create type mood as enum ('calm', 'glad', 'sad')",)
    insert_form = "insert into {} {} on conflict do nothing"

    def large_text(self) -> str:
        last = self.random.randint(300, 400)
        return f"(select string_agg(md5(n::text), '') from generate_series(1, {last}) n)"

    def label(self) -> str:
        return f"(enum_range(null::mood))[{self.random.randint(1, 3)}]"

    def create(self, name: str) -> Statements:
        key = self.either("id", "id", "id", "id, a", "")
        create = f"create table {name} ({self.definition()}{key and f', primary key ({key})'})"
        if key and self.random.random() < 0.3:
            parts = [
                f"create table {self._partition_name()} partition of {name} for values {bounds}"
                for bounds in _RANGES
            ]
            yield "; ".join([f"{create} partition by range (id)", *parts])
        elif not key or self.random.random() < 0.2:
            yield f"{create}; alter table {name} replica identity full"
        else:
            yield create

    def _partition_name(self) -> str:
        return f"part{self.random.randrange(10_000)}"

    def _values(self, query: str) -> list[str]:
        return sorted(value for (value,) in self.application.query(query, self.session))

    def _partitions(self, table: Table) -> list[str]:
        children = "select inhrelid::regclass::text from pg_inherits"
        return self._values(f"{children} where inhparent = to_regclass('{table.name}')")

    def _with_full_identity(self, table: Table, *changes: str) -> str:
        """Returns a transaction that changes a table, which may be left without a key."""
        names = [table.name, *self._partitions(table)]
        identities = [f"alter table {name} replica identity full" for name in names]
        return "; ".join([*identities, f"alter table {table.name} {', '.join(changes)}"])

    def _drop_key(self, table: Table) -> list[str]:
        keys = "select conname from pg_constraint where contype = 'p'"
        names = self._values(f"{keys} and conrelid = to_regclass('{table.name}')")
        return [f"drop constraint {name}" for name in names]

    @staticmethod
    def _if_published(statement: str) -> str:
        """Returns a statement about the publication that also succeeds where there is none."""
        ignored = "undefined_object or duplicate_object"
        return f"do $$ begin {statement}; exception when {ignored} then null; end $$"

    @action(5)
    def transaction(self, _: Table) -> Statements:
        yield "begin"
        yield from self.transaction_body(
            *(self.add_column, self.add_column_anew, self.rename_column, self.cast, self.truncate),
            *(self.create_table_anew, self.swap_tables, self.change_key, self.temporary_table),
        )
        yield self.either("commit", "commit", "rollback")

    @action(0.3)
    def temporary_table(self, table: Table) -> Statements:
        yield f"create temporary table scratch as select * from {table.name}"
        yield "drop table scratch"

    @action(2)
    def cast(self, table: Table) -> Statements:
        column = self.column(table)
        name = column.name
        casts = [f"text using {name}::text || 'x'", f"bigint using length({name}::text)"]
        if column.type in (*INTEGERS, "numeric"):
            casts += ["bigint", "numeric(14, 3)", f"{column.type} using {name} * 2"]
        yield f"alter table {table.name} alter {name} type {self.either(*casts)}"

    @action(2)
    def change_key(self, table: Table) -> Statements:
        changes = [*self._drop_key(table), f"add primary key ({self.new_key(table)})"]
        yield f"alter table {table.name} {', '.join(changes)}"

    @action(0.7)
    def drop_key(self, table: Table) -> Statements:
        drop_column = f"drop column {table.columns[0].name}"
        if len(table.columns) > 1:
            yield self._with_full_identity(table, self.either(drop_column, *self._drop_key(table)))

    @action(0.7)
    def add_generated_column(self, table: Table) -> Statements:
        expression = f"generated always as ({self.column(table, *INTEGERS).name} * 2) stored"
        yield f"alter table {table.name} add {self.new_column_name(table)} bigint {expression}"

    @action(0.4)
    def drop_expression(self, table: Table) -> Statements:
        for column in table.columns:
            if column.is_generated:
                yield f"alter table {table.name} alter {column.name} drop expression"

    @action(0.5)
    def add_numbered_column(self, table: Table) -> Statements:
        yield f"alter table {table.name} add {self.new_column_name(table)} serial"

    @action(0.7)
    def rename_label(self, _: Table) -> Statements:
        old = self.either(*self._values("select enumlabel from pg_enum"))
        yield f"alter type mood rename value '{old}' to 'mood{self.random.randrange(100)}'"

    @action(1)
    def change_identity(self, table: Table) -> Statements:
        alter = f"alter table {table.name} replica identity"
        index = f"index{self.random.randrange(1000)}"
        unique = f"create unique index {index} on {table.name} ({self.new_key(table)})"
        has_key = any(column.is_key for column in table.columns)
        yield self.either(
            f"{alter} full",
            f"{alter} {'default' if has_key else 'full'}",
            f"{unique}; {alter} using index {index}",
        )

    @action(0.5)
    def lose_identity(self, table: Table) -> Statements:
        """Once the source has noticed the loss, the application can update the table again."""
        yield f"alter table {table.name} replica identity nothing"
        yield CATCH_UP.text
        yield from self.change_rows(table)
        yield self._with_full_identity(table, "replica identity full")

    @action(0.7)
    def create_table_without_identity(self, _: Table) -> Statements:
        name = self.new_table_name()
        yield f"create table {name} ({self.definition()})"
        yield from self.fill(name)
        yield CATCH_UP.text
        yield f"delete from {name} where id < 20"
        remedy = self.either("add primary key (id, a)", "replica identity full")
        yield f"alter table {name} {remedy}"

    @action(0.7)
    def unlog(self, table: Table) -> Statements:
        leave = self._if_published(f"alter publication {_PUBLICATION} drop table {table.name}")
        yield f"{leave}; alter table {table.name} set unlogged"
        yield from self.change_rows(table)
        if self.random.random() < 0.8:
            yield f"alter table {table.name} set logged"

    @action(0.7)
    def leave_publication(self, table: Table) -> Statements:
        yield self._if_published(f"alter publication {_PUBLICATION} drop table {table.name}")
        yield from self.change_rows(table)
        if self.random.random() < 0.5 and table.name not in self.application.excuses():
            yield self._if_published(f"alter publication {_PUBLICATION} add table {table.name}")

    @action(0.3)
    def publish_less(self, table: Table) -> Statements:
        alter = f"alter publication {_PUBLICATION} set"
        yield self._if_published(f"{alter} (publish = 'insert')")
        yield from self.change_rows(table)
        yield self._if_published(f"{alter} (publish = 'insert, update, delete, truncate')")

    @action(0.5)
    def rewrite(self, table: Table) -> Statements:
        yield f"vacuum full {table.name}"

    @action(0.7)
    def replace_by_copy(self, table: Table) -> Statements:
        rows = f"select * from {table.name} where {self.condition(table)}"
        yield f"create table spare as {rows}; alter table spare replica identity full"
        yield f"drop table {table.name}; alter table spare rename to {table.name}"

    @action(4)
    def change_partition(self, table: Table) -> Statements:
        for name in self.random.sample(partitions := self._partitions(table), bool(partitions)):
            detach = f"alter table {table.name} detach partition {name}"
            statement = self.either(f"truncate {name}", f"drop table {name}", detach, detach)
            yield statement
            if statement == detach and self.random.random() < 0.7:
                yield from self.change_rows(Table(name, table.columns))
                for bounds in _RANGES:  # At most one of them is free and fits.
                    yield f"alter table {table.name} attach partition {name} for values {bounds}"
