"""From a database through a program into a database. ``seeded`` does the same at random."""

import sqlite3
from collections import Counter
from contextlib import closing

import pytest

import pabal
from pabal.connect import PostgresSource, SqliteSink, SqliteSource
from pabal.streams import StreamsError, col, tumbling
from python.streams.live import BROKERS, PATIENCE, START


@pytest.fixture
def worker():
    with pabal.Cluster(config=BROKERS) as cluster, cluster.worker() as started:
        yield cluster, started


@pytest.fixture
def database(tmp_path):
    with closing(sqlite3.connect(tmp_path / "shop.db", isolation_level=None, timeout=60)) as opened:
        opened.executescript("""
            pragma journal_mode = wal;
            create table people (person integer primary key, city text not null);
            create table sales (id integer primary key, person integer, cents integer not null);
            insert into people values (1, 'bonn'), (2, 'Bonn');
            insert into sales values (1, 1, 5), (2, 2, 70);
        """)
        yield opened


def test_a_sink_follows_the_key_of_an_edited_report(worker, database, tmp_path):
    cluster, worker = worker
    database.execute("insert into sales values (3, 1, 70), (4, 2, 5), (5, 2, 2), (6, 5, 1)")
    worker.create("db", SqliteSource(tmp_path / "shop.db", tables=["sales"]))
    cluster.create_topic("report", partitions=3, compact=True)
    worker.create("out", SqliteSink(tmp_path / "shop.db"), topics=["report"])
    # The keys of the last two have the same bytes in part.
    for groups in (["person"], ["person", "cents"], ["cents", "person"], ["cents"], ["id"]):
        worker.wait_until_caught_up(timeout=PATIENCE)
        program = cluster.streams("report")
        program.table("db.sales").group_by(groups).agg(n=col("id").len()).to("report")
        program.run(until="end")
        worker.wait_until_caught_up(timeout=PATIENCE)
        listed = ", ".join(groups)
        expected = Counter(
            database.execute(f"select {listed}, count(*) from sales group by {listed}")
        )
        assert Counter(database.execute(f"select {listed}, n from report")) == expected
    # A new sink meets all these keys, and in another order in each partition.
    worker.create("late", SqliteSink(tmp_path / "shop.db", table="late"), topics=["report"])
    worker.wait_until_caught_up(timeout=PATIENCE)
    assert Counter(database.execute("select id, n from late")) == expected


def test_a_null_group_arrives_although_its_column_is_not_selected(worker, database, tmp_path):
    cluster, worker = worker
    database.execute("update sales set person = null where id = 1")
    worker.create("db", SqliteSource(tmp_path / "shop.db", tables=["sales"]))
    worker.wait_until_caught_up(timeout=PATIENCE)
    program = cluster.streams("report")
    sums = program.table("db.sales").group_by("person").agg(col("cents").sum())
    sums.select("cents").to("report")
    program.run(until="end")
    worker.create("out", SqliteSink(tmp_path / "shop.db"), topics=["report"])
    worker.wait_until_caught_up(timeout=PATIENCE)
    assert sorted(database.execute("select cents from report")) == [(5,), (70,)]


@pytest.mark.parametrize(
    ("change", "cause"),
    [("drop column cents", "is gone"), ("alter cents type text", "is now text instead of int32")],
)
def test_a_program_stops_for_a_changed_column_in_debeziums_format(worker, postgres, change, cause):
    (cluster, worker), name = worker, postgres.create_database()
    source = PostgresSource(postgres.dsn(name), format="debezium")
    with postgres.connect(name) as shop:
        shop.execute("create table sales (id int primary key, cents int)")
        shop.execute("insert into sales values (1, 5)")
        worker.create(name, source, value_converter="json_with_schema")
        worker.wait_until_caught_up(timeout=PATIENCE)
        program = cluster.streams("report")
        program.table(f"{name}.public.sales").select(col("cents").sum()).to("report")
        shop.execute(f"alter table sales {change}")
        worker.wait_until_caught_up(timeout=PATIENCE)
    with pytest.raises(StreamsError, match=f"the column 'cents' of .* {cause}"):
        program.run(until="end")


@pytest.mark.parametrize("key", ["id, shop", "cents"])
def test_a_program_stops_for_a_new_key_in_debeziums_format(worker, postgres, key):
    (cluster, worker), name = worker, postgres.create_database()

    def report(read):
        program = cluster.streams(read, on_error="stop")
        sales = getattr(program, read)(f"{name}.public.sales")
        sales.group_by("shop").agg(col("cents").sum()).to(f"{read}_sums")
        return program

    def sums(read):
        rows = cluster.topic(f"{read}_sums").read(latest=True).values
        return {row["shop"]: row["cents"] for row in rows if row}

    with postgres.connect(name) as shop:
        shop.execute("create table sales (id int primary key, shop text, cents int)")
        shop.execute("insert into sales values (1, 'a', 5), (2, 'a', 10)")
        both = dict.fromkeys(("key_converter", "value_converter"), "json_with_schema")
        worker.create(name, PostgresSource(postgres.dsn(name), format="debezium"), **both)
        worker.wait_until_caught_up(timeout=PATIENCE)
        program = report("table")
        program.run(until="end")
        shop.execute(f"alter table sales drop constraint sales_pkey, add primary key ({key})")
        worker.wait_until_caught_up(timeout=PATIENCE)
        shop.execute("insert into sales values (1, 'b', 1)")
        worker.wait_until_caught_up(timeout=PATIENCE)
    with pytest.raises(StreamsError, match=rf"is now \({key}\) instead of \(id\)"):
        program.run(until="end")
    assert sums("table") == {"a": 15}
    for read in ("table", "stream"):
        report(read).run(until="end")
        assert sums(read) == {"a": 15, "b": 1}


def test_rows_of_streams_neither_repeat_nor_replace_each_other(worker, database, tmp_path):
    cluster, worker = worker
    worker.create("db", SqliteSource(tmp_path / "shop.db", tables=["people"]))
    worker.wait_until_caught_up(timeout=PATIENCE)
    clicks = cluster.create_topic("clicks")
    program = cluster.streams("streams")
    people = program.stream("db.people").filter(col("person") == 1)
    people.select(part=col("city").str.split("o")).explode("part").to("parts")
    pages = program.stream("clicks", str).group_by("value")
    windows = pages.window(tumbling(60), grace=0, emit="updates")
    windows.agg(n=col("value").len()).to("minutes")
    with program.start() as running, cluster.producer() as producer:
        worker.create("out", SqliteSink(tmp_path / "shop.db"), topics=["parts", "minutes"])
        database.execute("alter table people add note text default 'new'")
        for second in (1, 2, 61):
            producer.send(clicks, "home", timestamp=START + second * 1000).result(PATIENCE)
            worker.wait_until_caught_up(timeout=PATIENCE)
            running.wait_until_caught_up(PATIENCE)
        worker.wait_until_caught_up(timeout=PATIENCE)
    assert len(cluster.topic("db.people")) == 4
    assert database.execute("select part from parts").fetchall() == [("b",), ("nn",)]
    assert database.execute("select n from minutes order by window_start").fetchall() == [
        (2,),
        (1,),
    ]
