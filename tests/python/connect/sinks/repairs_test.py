"""Sinks behind a real source end up equal after its repairs, with several partitions."""

from collections.abc import Callable
from contextlib import closing

import pytest

from pabal.connect import PostgresSource, Worker
from python.connect.databases import Postgres
from python.connect.sinks.targets import SqlTarget

# The tables, each with the type and the values of its key, and what happens to it.
CHANGES = {
    "wider": ("int", "n", "drop constraint wider_pkey, add primary key (id, n)"),
    "moved": ("int", "n + 1", "drop constraint moved_pkey, add primary key (n)"),
    "respelled": ("timestamp", "date '2026-01-01' + n", "alter id type text"),
    "scaled": ("numeric(6,2)", "n / 4.0", "alter id type numeric using trim_scale(id)"),
    "longer": ("int", "n", "alter id type bigint"),
}
# With a schema in it, a key moves to another partition when only its type changes.
SINKS = {"json": ["postgres", "duckdb"], "json_with_schema": ["mysql", "sqlite"]}


@pytest.mark.parametrize("converter", SINKS)
def test_sinks_that_are_behind_follow_changes_of_keys(
    postgres: Postgres, worker: Worker, make_target: Callable[[str], SqlTarget], converter: str
) -> None:
    database = postgres.create_database()
    targets = {kind: make_target(kind) for kind in SINKS[converter]}
    with closing(postgres.connect(database)) as source:
        for table, (kind, values, _) in CHANGES.items():
            source.execute(f"create table {table} (id {kind} primary key, n int)")
            source.execute(f"insert into {table} select {values}, n from generate_series(1, 9) n")
        capture = PostgresSource(postgres.dsn(database), slot=database)
        worker.create("shop", capture, topic_partitions=3, key_converter=converter)
        worker.wait_until_caught_up()
        for table, (_, _, change) in CHANGES.items():
            source.execute(f"alter table {table} {change}")
            source.execute(f"update {table} set n = n + 10; delete from {table} where n = 15")
        worker.wait_until_caught_up()
    worker.delete("shop", release=True)
    for kind, target in targets.items():
        worker.create(kind, {**target.config, "table": "{table}", "topics_pattern": r"shop\..*"})
    worker.wait_until_caught_up(retries=0)
    for kind, target in targets.items():
        details = dict(worker.status(kind).tasks[0].details)
        if kind in ("duckdb", "mysql"):  # They have no decimals without a fixed scale.
            assert details.pop("warning").startswith("table scaled: column id holds decimals")
        assert details == {}
        worker.delete(kind)
        for table in CHANGES:
            numbers = sorted(row["n"] for row in target.read(table))
            assert numbers == [11, 12, 13, 14, 16, 17, 18, 19], (kind, table)
