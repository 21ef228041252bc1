"""From a database through a program into a database, a report equals its query.

The program is edited at random, while rows change and columns come and go.
"""

import os
import random
import sqlite3
from collections import Counter
from contextlib import closing

import pytest

import pabal
from pabal.connect import SqliteSink, SqliteSource
from pabal.streams import col, tumbling
from streams.live import BROKERS, PATIENCE, START
from support.seed import SEED

ROUNDS = int(os.environ.get("PABAL_ROUNDS", "8"))
GROUPS = {"city": col("city"), "upper(city)": col("city").str.to_uppercase()}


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


def change_rows(database, chance):
    for _ in range(chance.randrange(1, 12)):
        person, city = chance.randrange(5), chance.choice(["bonn", "Bonn", "Lyon", "Oslo"])
        sale = chance.randrange(12), person, chance.randrange(100)
        database.execute(
            chance.choice([
                *[f"replace into sales (id, person, cents) values {sale}"] * 3,
                f"replace into people (person, city) values {person, city}",
                f"delete from sales where id = {sale[0]}",
                f"delete from people where person = {person} and city = '{city}'",
            ])
        )  # fmt: skip


def change_columns(database, chance, extras):
    if extras and chance.random() < 0.5:
        database.execute(f"alter table sales drop column {extras.pop()}")
    else:
        extras.append(f"extra_{chance.randrange(10**6)}")
        default = chance.randrange(1, 9)
        database.execute(f"alter table sales add {extras[-1]} integer not null default {default}")


def random_report(cluster, chance, extras):
    """Return a program and its query."""
    least, group = chance.choice([0, 30, 60]), chance.choice(list(GROUPS))
    summed = chance.choice(["cents", *extras])
    program = cluster.streams("report", on_error="stop")
    people, sales = program.table("db.people"), program.table("db.sales")
    sales = sales.filter(col("cents") >= least)
    left, right = chance.sample([people, sales], 2)
    groups = left.join(right, on="person").group_by(city=GROUPS[group])
    groups.agg(total=col(summed).sum()).to("report")
    joined = f"people join sales using (person) where cents >= {least}"
    return program, f"select {group}, sum({summed}) from {joined} group by 1"


def test_a_report_equals_its_query_after_edits_and_migrations(worker, database, tmp_path):
    (cluster, worker), chance, extras = worker, random.Random(SEED), []
    worker.create("db", SqliteSource(tmp_path / "shop.db", tables=["people", "sales"]))
    cluster.create_topic("report", partitions=2, compact=True)
    worker.create("out", SqliteSink(tmp_path / "shop.db"), topics=["report"])
    for _ in range(ROUNDS):
        if chance.random() < 0.5:
            change_columns(database, chance, extras)
        database.execute("replace into sales (id, person, cents) values (99, 1, 99)")
        database.execute("replace into people values (1, 'bonn')")
        worker.wait_until_caught_up(timeout=PATIENCE)
        program, query = random_report(cluster, chance, extras)
        with program.start() as running:
            for _ in range(2):
                worker.wait_until_caught_up(timeout=PATIENCE)
                running.wait_until_caught_up(PATIENCE)
                worker.wait_until_caught_up(timeout=PATIENCE)
                copied = Counter(database.execute("select city, total from report"))
                assert copied == Counter(database.execute(query)), query
                change_rows(database, chance)


def test_rows_of_streams_neither_repeat_nor_replace_each_other(worker, database, tmp_path):
    cluster, worker = worker
    worker.create("db", SqliteSource(tmp_path / "shop.db", tables=["people"]))
    worker.wait_until_caught_up(timeout=PATIENCE)
    clicks = cluster.create_topic("clicks")
    program = cluster.streams("streams")
    people = program.stream("db.people").filter(col("person") == 1)
    people.select(part=col("city").str.split("o")).explode("part").to("parts")
    windows = program.stream("clicks", str).group_by("value").window(tumbling(60), emit="updates")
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
