"""`PostgresSource` does no harm to its database, and accepts only what it can follow."""

import os
import signal

import pytest

from pabal.connect import ConfigError, PostgresSource
from pabal.connect._drivers.postgres import connect
from python.connect.databases import PASSWORD
from python.connect.reading import Reader
from python.connect.waiting import wait_for

PARTS = "create table u (id int, day int) partition by list (day);"


def check(shop, **settings):
    reader = Reader(PostgresSource(shop.source["dsn"], **settings), shop.name)
    return [*reader.instance().check(), *reader.warnings]


@pytest.mark.parametrize(
    ("definition", "advice"),
    [
        ("create table u (id int)", 'ALTER TABLE "public"."u" REPLICA IDENTITY FULL'),
        ("create unlogged table u (id int primary key)", 'ALTER TABLE "public"."u" SET LOGGED'),
        (
            PARTS + "create table u1 partition of u (primary key (id)) default",
            'another key than its partition u1.*"u1" REPLICA IDENTITY FULL',
        ),
        (PARTS + "create table u1 partition of u default", '"u1" REPLICA IDENTITY FULL'),
    ],
)
def test_a_table_that_cannot_be_followed_is_refused_with_a_remedy(shop, definition, advice):
    shop.run(definition)
    with pytest.raises(ConfigError, match=f"table public.u .*{advice}"):
        check(shop, tables=["u"])


def test_a_view_is_refused_for_what_it_is(shop):
    shop.run("create materialized view u as table t")
    with pytest.raises(ConfigError, match="u has no changes of its own in the log"):
        check(shop, tables=["u"])


def test_row_level_security_is_refused(shop):
    shop.run(f"create role {shop.name} login replication password '{PASSWORD}'")
    shop.run(f"grant select on t to {shop.name}; alter table t enable row level security")
    dsn = shop.source["dsn"].replace("postgres:", f"{shop.name}:")
    with pytest.raises(ConfigError, match="BYPASSRLS"):
        Reader(PostgresSource(dsn)).instance().check()


def test_a_publication_that_leaves_out_changes_is_refused(shop):
    shop.run("create publication few for table t with (publish = 'insert')")
    with pytest.raises(ConfigError, match="leaves out each update and delete: run ALTER"):
        check(shop, publication="few")
    assert check(shop, publication="few", repair=False)


def test_a_generated_column_in_the_key_is_sent_or_refused(shop):
    shop.run(
        "create table u (shop int, name text, folded text generated always as (lower(name)) "
        "stored, primary key (shop, folded)); insert into u values (1, 'A'), (1, 'B')"
    )
    if shop.database.info.server_version < 18_0000:
        with pytest.raises(ConfigError, match="column folded in its key"):
            check(shop)
    else:
        shop.start()
        shop.run("update u set name = 'C' where name = 'A'")
        shop.assert_equal("select * from u")


def test_a_generated_column_does_not_block_updates(shop):
    shop.run("alter table t replica identity full, add m int generated always as (n * 2) stored")
    shop.start()
    shop.run("update t set n = 5")
    shop.assert_equal("select id, n from t")


def test_a_table_that_loses_its_key_stays_writable_and_stops_only_itself(shop):
    shop.run("create table u (id int primary key)")
    shop.start()
    shop.run("alter table t drop constraint t_pkey; insert into u values (1)")
    assert 'ALTER TABLE "public"."t" REPLICA IDENTITY FULL' in shop.problem()
    assert shop.copied("select * from u") == [(1,)]
    shop.run("delete from t where id = 1; alter table t add primary key (id)")
    shop.assert_equal()


def test_an_unlogged_table_is_a_problem_only_if_it_has_a_copy(shop):
    shop.run("create unlogged table cache (id int)")
    shop.start()
    assert "public.cache is left out" in shop.warning()
    shop.run("alter publication pabal_shop drop table t; alter table t set unlogged")
    assert '"t" SET LOGGED' in shop.problem()
    shop.worker.restart("shop")
    assert '"t" SET LOGGED' in shop.problem()


@pytest.mark.usefixtures("quick_status")
def test_an_open_transaction_is_named_and_holds_up_only_new_tables(shop):
    shop.start()
    with shop.server.connect() as other, other.transaction():
        other.execute("select txid_current()")
        shop.run("create table u as table t; alter table u add primary key (id)")
        process = f"process {other.info.backend_pid} in database postgres"
        wait_for(lambda: process in (shop.worker.status("shop").waiting_for or ""))
        assert 'waiting{connector="shop"' in shop.worker.metrics()
        shop.run("delete from t")
        wait_for(lambda: shop.copied() == [])
    shop.assert_equal("select * from u")
    assert shop.worker.status("shop").waiting_for is None


@pytest.mark.parametrize(
    ("backend", "awaited"),
    [("walsender", "PostgreSQL to send the log"), ("client backend", "an answer of the database")],
)
@pytest.mark.usefixtures("quick_status")
def test_a_server_that_does_not_answer_is_named(shop, monkeypatch, backend, awaited):
    monkeypatch.setattr("pabal.connect._tasks.task._STALL_SECONDS", 1)
    monkeypatch.setattr("pabal.connect._sources.postgres.source._QUIET_WAIT", 0.2)
    shop.start()
    (pid,) = shop.run(
        f"select pid from pg_stat_activity where datname = '{shop.name}' "
        f"and backend_type = '{backend}' and pid <> pg_backend_pid() order by backend_start"
    ).fetchone()
    os.kill(pid, signal.SIGSTOP)
    try:
        wait_for(lambda: awaited in (shop.worker.status("shop").waiting_for or ""))
    finally:
        os.kill(pid, signal.SIGCONT)
    wait_for(lambda: shop.worker.status("shop").waiting_for is None)


def test_a_snapshot_that_is_not_being_read_gives_way_to_ddl(shop):
    shop.run("insert into t select n, n from generate_series(4, 30000) n")
    reader = Reader(PostgresSource(shop.source["dsn"]), shop.name)
    items = reader.items()
    assert next(items)
    shop.run("set lock_timeout = '60s'; alter table t add m int default 5")
    rows = [record.value for records in items for record in records]
    assert sum(row.get("m") == 5 for row in rows) == 30000


def test_the_time_limits_of_a_database_do_not_apply_to_a_snapshot(shop):
    limits = "from pg_settings where name ~ '^(statement|transaction|idle_.*session)_timeout'"
    for (name,) in shop.run(f"select name {limits}").fetchall():
        shop.run(f"alter database {shop.name} set {name} = '1h'")
    with connect(shop.source["dsn"]) as connection:
        assert connection.execute(f"select distinct setting {limits}").fetchall() == [("0",)]


def test_the_tables_that_inherit_from_a_named_one_are_sent_or_reported(shop):
    shop.run("create table u (primary key (id)) inherits (t); insert into u values (4, 4)")
    assert "which are left out: public.u" in str(check(shop, table_pattern="public.t"))
    lines = shop.worker.check("shop", PostgresSource(shop.source["dsn"], table_pattern="public.t"))
    assert lines[-1].startswith("warning: the topic of table public.t lacks the rows")
    shop.start(tables=["t"])
    assert "sent to topics of their own: public.u" in shop.warning()
    shop.run("create table v (primary key (id)) inherits (u); insert into v values (5, 5)")
    shop.run("update t set n = 0")
    shop.worker.wait_until_caught_up()
    copies = " union all ".join(f"select * from {table}" for table in "tuv")
    assert sorted(shop.copied(copies)) == sorted(shop.run("table t").fetchall())
    shop.run("create table w () inherits (t)")
    assert "public.w inherits from a named one, but has no primary key" in shop.problem()


def test_collations_are_described(shop):
    shop.run(
        "create collation any_case (provider = icu, locale = 'und', deterministic = false);"
        'alter table t add a text collate any_case, add b text collate "und-x-icu", add c text,'
        'add d text collate "C", add e char(5);'
        "create type level as enum ('low', 'high'); alter table t add f level"
    )
    reader = Reader(PostgresSource(shop.source["dsn"]), shop.name)
    assert reader.collations() == [{"a": "loose", "b": "sorting", "e": "padded", "f": "sorting"}]
