"""The worker gets PostgreSQL's changes in groups, which must equal the single records."""

import random
from collections.abc import Iterator
from contextlib import closing
from typing import Any

import pytest

from pabal._base.real_time import monotonic
from pabal.connect import PostgresSource, SourceRecord
from pabal.connect._source_items import Gathered
from python.connect.databases import Postgres
from python.connect.reading import TIMEOUT, Reader

TABLES = """
    create table orders (id int primary key, item text);
    create table visits (id int, item text); alter table visits replica identity full
"""
STATEMENTS = [
    "insert into orders values ({n}, 'é')",
    "insert into orders select {n} + n, 'tea' from generate_series(1, 120) n",
    "update orders set item = '{n}' where id = (select max(id) from orders)",
    "update orders set id = -id - 1 where id = (select max(id) from orders)",
    "delete from orders where id = (select min(id) from orders)",
    "insert into visits values ({n}, 'a'); update visits set item = 'b' where id = {n}",
    "select pg_logical_emit_message(true, 'outbox', '{n}')",
]


def started(postgres: Postgres, name: str, kind: type[PostgresSource] = PostgresSource) -> Reader:
    with postgres.connect(name) as database:
        database.execute(TABLES)
    reader = Reader(kind(postgres.dsn(name), outbox_pattern="outbox"), name)
    reader.read()
    return reader


def items_of(reader: Reader, method: str) -> Iterator[Any]:
    """Yields the items with records after the reader's offset, which stays where it is."""
    deadline = monotonic() + TIMEOUT
    with closing(reader.instance()) as source:
        source.open()
        end = source.end()
        with closing(getattr(source, method)(dict(reader.offset))) as items:
            while not source.has_reached(end):
                assert monotonic() < deadline
                if isinstance(item := next(items), SourceRecord | Gathered):
                    yield item


def flattened(item: Any) -> list[tuple[Any, ...]]:
    if isinstance(item, SourceRecord):
        return [(item.topic, item.key, item.value, item.headers)]
    return [(topic, *record) for topic, records in item.rows for record in records]


def test_a_group_has_the_same_records_and_the_offset_of_its_last_one(postgres: Postgres) -> None:
    reader = started(postgres, postgres.create_database())
    with postgres.connect(reader.name) as database:
        database.execute("insert into orders values (0, 'a'); update orders set id = 1")
        for n, statement in enumerate(random.Random(1).choices(STATEMENTS, k=60), 1):
            database.execute(statement.format(n=n * 1000))
    reader.read(2)  # Stops between the two records of the changed key.
    assert reader.offset["record"] == 1
    singles, groups = (list(items_of(reader, method)) for method in ("read", "_read_gathered"))
    assert len(groups) < len(singles)
    records: list[tuple[Any, ...]] = []
    for group in groups:
        records += flattened(group)
        assert group.offset == singles[len(records) - 1].offset
    assert records == [record for one in singles for record in flattened(one)]


def test_the_changes_before_an_unreadable_one_are_sent(postgres: Postgres) -> None:
    name = f"{postgres.create_database()}_ascii"
    with postgres.connect() as server:
        server.execute(f"create database {name} encoding sql_ascii locale 'C' template template0")
    reader = started(postgres, name)
    with postgres.connect(name) as database:
        database.execute(r"insert into orders values (1, 'a'), (2, 'b'), (3, E'\xff')")
    keys: list[str] = []
    with pytest.raises(Exception, match=r"(?i)utf-?8"):
        for item in items_of(reader, "_read_gathered"):
            keys += [key for _, key, _, _ in flattened(item)]
    assert keys == ['{"id":1}', '{"id":2}']


def test_a_subclass_that_overrides_read_sees_single_records(postgres: Postgres) -> None:
    class WithoutSecrets(PostgresSource):
        def read(self, offset: Any) -> Any:
            for item in super().read(offset):
                if not (isinstance(item, SourceRecord) and "secret" in str(item.value)):
                    yield item

    reader = started(postgres, postgres.create_database(), WithoutSecrets)
    with postgres.connect(reader.name) as database:
        database.execute("insert into orders values (1, 'secret'), (2, 'tea')")
    assert [item.key for item in items_of(reader, "_read_gathered")] == ['{"id":2}']
