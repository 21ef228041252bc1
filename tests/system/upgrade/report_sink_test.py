"""Checks that a report's keys, headers and sink offsets in the applications' format 6 can be read.

``python tests/system/upgrade/report_sink_test.py`` writes the archive if it is missing, with
``PYTHONPATH=tests``.
"""

import sqlite3
import tempfile
from contextlib import closing
from pathlib import Path
from unittest import mock

import pytest

import pabal
from pabal.connect import SqliteSink, SqliteSource
from pabal.streams import col, session
from support.archives import unpack
from system.upgrade.links_test import FOLDER, SMALL
from system.upgrade.listing import KEPT
from system.upgrade.write import pack

NAME = "report_sink"
SALES = "create table {} (id integer, shop text, cents integer, primary key ({}))"


def sql(path, statement):
    with closing(sqlite3.connect(path, isolation_level=None, timeout=60)) as database:
        return sorted(database.execute(statement))


def report(cluster, read, group, name="sums"):
    program = cluster.streams(name, application_server="off")
    sales = getattr(program, read)("db.sales")
    sales.group_by(group).agg(total=col("cents").sum()).to(name)
    program.run(until="end")


def copy(cluster, folder, topic, **settings):
    with cluster.worker() as worker:
        worker.create(topic, SqliteSink(folder / "target.db", **settings), topics=[topic])
        worker.wait_until_caught_up()
        worker.delete(topic)  # Its path changes, and its offsets stay in the database.


def write_sales(cluster, path):
    """The table's key changes, so the topic has deletes and rows with the header ``resent``."""
    with closing(sqlite3.connect(path)) as database, cluster.worker() as worker:
        database.executescript(f"""
            pragma journal_mode = wal; {SALES.format("sales", "id")};
            insert into sales values (1, 'a', 10), (2, 'a', 20), (3, 'b', 5)""")
        worker.create("db", SqliteSource(path))
        worker.wait_until_caught_up()
        database.executescript(f"""
            begin; {SALES.format("next", "id, shop")}; insert into next select * from sales;
            drop table sales; alter table next rename to sales; commit""")
        worker.wait_until_caught_up()
        worker.delete("db")


def write_sessions(cluster):
    """The second click moves the session's start, so a tombstone has the header ``before``."""
    clicks, program = cluster.create_topic("clicks"), cluster.streams("visits")
    visits = program.stream("clicks", str).group_by(user="value")
    visits.window(session(10), grace=60, emit="updates").agg(n=col("value").len()).to("visits")
    for at in (1_700_000_005_000, 1_700_000_000_000):
        with cluster.producer() as producer:
            producer.send(clicks.name, "ann", timestamp=at)
        program.run(until="end", close_windows=False, application_server="off")


def write(directory):
    config = {**SMALL, "transaction.state.log.num.partitions": 1}
    with (
        pabal.Cluster(data_dir=directory / "cluster", config=config) as cluster,
        mock.patch("socket.gethostname", return_value="example"),
        tempfile.TemporaryDirectory() as source,
    ):
        write_sales(cluster, Path(source, "shop.db"))
        write_sessions(cluster)
        report(cluster, "table", "shop")
        copy(cluster, directory, "sums")
    for reserve in directory.rglob(".reserve"):  # Large, and made anew at a start.
        reserve.unlink()
    pack(directory, FOLDER, NAME)


@pytest.fixture
def stored(tmp_path):
    unpack(FOLDER / f"{NAME}.tar.xz", tmp_path)
    with pabal.Cluster(data_dir=tmp_path / NAME / "cluster", config=KEPT) as cluster:
        yield cluster, tmp_path / NAME


def test_a_sink_notices_that_its_table_was_emptied_and_follows_a_new_key(stored):
    cluster, folder = stored
    sql(folder / "target.db", "delete from sums")
    with cluster.producer() as producer:
        producer.send("db.sales", '{"id":4,"shop":"b","cents":1}', key='{"id":4,"shop":"b"}')
    report(cluster, "table", "shop")
    copy(cluster, folder, "sums")
    assert sql(folder / "target.db", "select shop, total from sums") == [("a", 30), ("b", 6)]
    report(cluster, "table", "id")
    copy(cluster, folder, "sums")
    by_id = sql(folder / "target.db", "select id, total from sums")
    assert by_id == [(1, 10), (2, 20), (3, 5), (4, 1)]


def test_the_headers_of_repairs_and_sessions_are_understood(stored):
    cluster, folder = stored
    report(cluster, "stream", "shop", "events")
    rows = cluster.topic("events").read(latest=True).values
    assert {row["shop"]: row["total"] for row in rows} == {"a": 30, "b": 5}
    copy(cluster, folder, "visits")
    assert sql(folder / "target.db", "select user, n from visits") == [("ann", 2)]


if __name__ == "__main__" and not (FOLDER / f"{NAME}.tar.xz").exists():
    with tempfile.TemporaryDirectory() as temporary:
        write(Path(temporary))
