"""Samples of ``_pabal_offsets`` with and without the column ``sent_columns``."""

import sqlite3
from contextlib import closing

import pytest

import pabal
from pabal.connect import ConnectorFailed, SqliteSink

TABLES = """
create table _pabal_offsets (
    connector text, topic text, topic_partition integer, next_offset integer, topic_id text,
    target_table text, key_types text, key_timestamp integer, least_rows integer,
    primary key (connector, topic, topic_partition));
insert into _pabal_offsets (connector, topic, topic_partition, next_offset)
values ('copy', 'users', 0, 0), ('copy', 'visits', 0, 0);
create table users (id integer, phone text, primary key (id) /* Created by a pabal sink */);
create table visits (id integer /* Created by a pabal sink */);
insert into users values (1, '555');
"""
SENT = """
alter table _pabal_offsets add column sent_columns text;
update _pabal_offsets set sent_columns = '["id","phone"]';
"""
MERGED = SENT.replace('["id","phone"]', '{"merged":["id","phone"]}')


@pytest.mark.parametrize(
    ("script", "merges", "phones"),
    [("", True, ["555", "556"]), (SENT, None, [None, None]), (MERGED, False, [None, None])],
)
def test_a_stored_sink_keeps_its_mode(tmp_path, script, merges, phones):
    with closing(sqlite3.connect(tmp_path / "copy.db")) as database, pabal.Cluster() as cluster:
        database.executescript(TABLES + script)
        rows = [{"id": 2, "phone": "556"}, {"id": 1}, {"id": 2}]
        cluster.create_topic("users", 1).write(rows, keys=[{"id": row["id"]} for row in rows])
        cluster.create_topic("visits", 1, compact=True).write([{"id": 1}] * 2, key="id")
        with cluster.worker() as worker:
            sink = SqliteSink(tmp_path / "copy.db", partial_updates=merges)
            worker.create("copy", sink, topics=["users", "visits"])
            worker.wait_until_caught_up()
        assert [one for (one,) in database.execute("select phone from users order by id")] == phones
        assert database.execute("select id from visits").fetchall() == [(1,), (1,)]


def test_a_stored_sink_stops_before_keys_find_rows_in_a_users_table(tmp_path):
    users_table = "create table logins (id integer primary key, name text);"
    with closing(sqlite3.connect(tmp_path / "copy.db")) as database, pabal.Cluster() as cluster:
        database.executescript(TABLES.replace("'visits'", "'logins'") + users_table)
        database.executescript("insert into logins values (1, 'ann')")
        cluster.create_topic("logins", 1, compact=True).write([{"name": "bob"}], keys=["1"])
        with cluster.worker() as worker:
            worker.create("copy", SqliteSink(tmp_path / "copy.db"), topics=["logins"])
            with pytest.raises(ConnectorFailed, match="key_from='none'"):
                worker.wait_until_caught_up(retries=0)
            appending = SqliteSink(tmp_path / "copy.db", key_from="none")
            worker.create("copy", appending, topics=["logins"])
            worker.wait_until_caught_up()
        assert database.execute("select * from logins").fetchall() == [(1, "ann"), (2, "bob")]
