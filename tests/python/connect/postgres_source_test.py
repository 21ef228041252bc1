"""What is particular to `PostgresSource`: types, slots, publications, backups and standbys."""

from __future__ import annotations

import dataclasses
import json
from collections.abc import Iterator
from typing import Any

import pytest

import pabal
from pabal._base.real_time import is_true_by, monotonic
from pabal.connect import ConfigError, ConnectorFailed, PostgresSource
from pabal.connect._config.definition import define
from pabal.connect._config.secrets import Secrets
from pabal.connect._hosting import Hosting
from pabal.connect._sources.postgres import snapshot
from pabal.schemas import AvroDeserializer
from python.connect.databases import PASSWORD, Postgres
from python.connect.reading import TIMEOUT, Reader, summary
from python.connect.samples import values_of
from python.connect.waiting import wait_for

ORDERS = "create table orders (id int primary key, item text); insert into orders values (1, 'tea')"
# The type in PostgreSQL, a value, the type in the header, and the value in JSON.
VALUES = [
    ("bool", "true", "boolean", True),
    ("int8", "-9223372036854775808", "int64", -(2**63)),
    ("float4", "NaN", "float32", "NaN"),
    ("float8", "1.0000000000000002e300", "float64", 1.0000000000000002e300),
    ("price", "0.5", "decimal(8,2)", "0.50"),
    ("numeric", "1e-30", "decimal", f"0.{1:030}"),
    ("bytea", "\\x00ff", "bytes", "AP8="),
    ("date", "0044-03-15 BC", "date", "0044-03-15 BC"),
    ("time", "12:30:00.25", "time", "12:30:00.25"),
    ("timestamp", "infinity", "timestamp", "infinity"),
    ("timestamptz", "2026-01-31 12:30+09", "timestamptz", "2026-01-31T03:30:00Z"),
    ("interval", "1 day 2 hours", "text", "P1DT2H"),
    ("jsonb", "null", "json", "null"),
    ("mood", "calm", "text", "calm"),
    ("point", "(1,2)", "text", "(1,2)"),
    ("int4[]", "[0:1][1:1]={{1},{NULL}}", "int32[]", [[1], [None]]),
    ("text[]", r'{"","NULL","a\"{,\\"}', "text[]", ["", "NULL", 'a"{,\\']),
    ("bytea[]", r'{"\\x00"}', "bytes[]", ["AA=="]),
]


@pytest.fixture
def database(postgres: Postgres) -> Iterator[Any]:
    with postgres.connect(postgres.create_database()) as connection:
        connection.execute(ORDERS)
        yield connection


@pytest.fixture
def reader(postgres: Postgres, database: Any) -> Reader:
    return Reader(PostgresSource(postgres.dsn(database.info.dbname)), database.info.dbname)


def leftovers(database: Any) -> list[Any]:
    return database.execute(
        "select slot_name from pg_replication_slots where database = current_database() "
        "union all select pubname from pg_publication"
    ).fetchall()


def test_snapshot_and_log_agree_on_every_type(database: Any, reader: Reader) -> None:
    for setting in ("timezone = 'Asia/Seoul'", "datestyle = german", "bytea_output = escape"):
        database.execute(f"alter database {reader.name} set {setting}")
    columns = ", ".join(f"c{i} {each[0]}" for i, each in enumerate(VALUES))
    database.execute(
        "drop table orders; create domain price numeric(8, 2); create type mood as enum ('calm');"
        f"create table t ({columns}); alter table t replica identity full"
    )
    if database.info.server_version < 18_0000:  # Later versions send it.
        database.execute("alter table t add g int generated always as (1) stored")
    for _ in ("snapshot", "log"):
        insert = f"insert into t values ({', '.join(['%s'] * len(VALUES))})"
        database.execute(insert, [each[1] for each in VALUES])
        database.execute("insert into t default values")
        full, empty = reader.read()
        assert list(json.loads(full.headers["columns"]).values()) == [each[2] for each in VALUES]
        assert list(full.value.values()) == [each[3] for each in VALUES]
        assert set(empty.value.values()) == {None}


def test_rows_that_share_an_lsn_survive_restarts(database: Any, reader: Reader) -> None:
    reader.read()
    with database.cursor().copy("copy orders (id) from stdin") as copy:
        copy.write("2\n3\n4\n")
    assert [record.key["id"] for record in reader.read_singly()] == [2, 3, 4]


def test_several_connections_copy_each_row_once(
    database: Any, reader: Reader, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(snapshot, "PAGES_PER_CONNECTION", 10)
    database.execute(
        "insert into orders select n, repeat('x', 300) from generate_series(2, 3000) n"
    )
    ids = [record.key["id"] for record in reader.read()]
    assert ids != sorted(ids) == list(range(1, 3001))


def test_large_values_are_left_out_only_where_a_sink_has_them(
    database: Any, reader: Reader
) -> None:
    reader.source = dataclasses.replace(reader.source, repair=False)
    database.execute("alter table orders add cups int, alter item set storage external")
    database.execute("update orders set item = repeat('x', 9000)")
    reader.read()
    database.execute("update orders set cups = 1; update orders set id = 2")
    database.execute("alter table orders replica identity full; update orders set cups = 2")
    update, _, moved, full = reader.read()
    assert (update.value, update.headers["unchanged"]) == ({"id": 1, "cups": 1}, '["item"]')
    assert summary([moved, full]) == [("insert", 2, "x" * 9000, 1), ("update", 2, "x" * 9000, 2)]


@pytest.mark.parametrize("columns", ["id int", "id int primary key deferrable"])
def test_a_table_without_identity_stays_writable(
    database: Any, reader: Reader, columns: str
) -> None:
    database.execute(f"create table visits ({columns}); insert into visits values (1)")
    for start in (reader.instance().check, reader.read):
        with pytest.raises(ConfigError, match='"visits" REPLICA IDENTITY FULL'):
            start()
    assert database.execute("update visits set id = 2").rowcount == 1


def test_partitions_share_the_topic_of_their_table(database: Any, reader: Reader) -> None:
    reader.source = dataclasses.replace(reader.source, repair=False)
    database.execute(
        "drop table orders; create table t (id int primary key) partition by list (id);"
        "create table t1 partition of t for values in (1); insert into t values (1)"
    )
    records = reader.read()
    database.execute("create table t2 partition of t for values in (2); update t set id = 2")
    records += reader.read()
    assert summary(records) == [("snapshot", 1), ("delete", 1), ("insert", 2)]
    assert {record.topic for record in records} == {f"{reader.name}.public.t"}


def test_a_source_has_no_outbox_unless_one_is_named(database: Any, reader: Reader) -> None:
    reader.read()
    database.execute("select pg_logical_emit_message(true, 'payouts', 'forged')")
    database.execute("delete from orders")
    assert summary(reader.read()) == [("delete", 1)]
    assert not reader.status["problems"]


@pytest.mark.parametrize(("pattern", "sent"), [("mail", ["mail"]), (None, [])])
def test_a_source_of_format_9_waits_at_a_message(
    database: Any, reader: Reader, pattern: str | None, sent: list[str]
) -> None:
    reader.read()
    del reader.offset["had_outbox"]
    with database.transaction():
        database.execute("insert into orders values (2, 'jam')")
        database.execute("select pg_logical_emit_message(true, 'mail', 'hello')")
        database.execute("insert into orders values (3, 'oil')")
    with pabal.Cluster() as cluster, cluster.worker() as worker:
        config = {"class": "postgres", "dsn": reader.source.dsn}
        Hosting(worker).store(define(reader.name, config, {}, Secrets()), target="STOPPED")
        worker.set_offsets(reader.name, [{"partition": {}, "offset": reader.offset}])
        worker.resume(reader.name)
        with pytest.raises(ConnectorFailed, match=r"message for 'mail'.*set outbox_pattern"):
            worker.wait_until_caught_up()
        worker.create(reader.name, config | {"outbox_pattern": pattern})
        worker.wait_until_caught_up()
        assert [topic for topic in cluster.topics() if topic == "mail"] == sent
        rows = cluster.topic(f"{reader.name}.public.orders").read().values
        assert [row["id"] for row in rows] == [2, 3]


def test_committed_messages_are_an_outbox(database: Any, reader: Reader) -> None:
    reader.source.outbox_pattern = "mail"
    reader.read()
    emit = "select pg_logical_emit_message(%s, %s, %s::text)"
    with database.transaction(force_rollback=True):
        database.execute(emit, [True, "mail", "rolled back"])
        database.execute(emit, [False, "mail", "outside of the transaction"])
    database.execute(emit, [True, "_schemas", "internal"])
    database.execute(emit, [True, "mail", "hello"])
    assert [(r.topic, r.raw_value) for r in reader.read_singly()] == [("mail", b"hello")]


def test_a_role_that_only_reads_uses_a_prepared_publication(database: Any, reader: Reader) -> None:
    role = reader.name
    database.execute(f"create role {role} login replication password '{PASSWORD}'")
    reader.source = PostgresSource(
        reader.source.dsn.replace("postgres:", f"{role}:"), publication="O'P"
    )
    with pytest.raises(ConfigError, match="GRANT SELECT"):
        reader.read()
    database.execute(f"grant select on orders to {role}")
    with pytest.raises(ConfigError, match="as its owner, run CREATE PUBLICATION") as raised:
        reader.read()
    database.execute(str(raised.value).partition(" run ")[2])
    reader.read()
    database.execute("delete from orders")
    assert summary(reader.read()) == [("delete", 1)]


def test_the_snapshot_obeys_the_filters_of_a_publication(database: Any, reader: Reader) -> None:
    if database.info.server_version < 15_0000:
        pytest.skip("publications have filters since PostgreSQL 15")
    database.execute(f"create publication pabal_{reader.name} for table orders (id) where (id > 1)")
    database.execute("insert into orders values (2, 'secret')")
    assert summary(reader.read()) == [("snapshot", 2)]


def test_a_table_that_left_the_publication_is_copied_again(database: Any, reader: Reader) -> None:
    reader.read()
    database.execute(f"alter publication pabal_{reader.name} drop table orders")
    database.execute("update orders set item = 'milk'")
    assert summary(reader.read()) == [("snapshot", 1, "milk")]


@pytest.mark.usefixtures("quick_status")
def test_writes_to_other_tables_do_not_hold_the_log(
    database: Any, reader: Reader, cluster: pabal.Cluster
) -> None:
    assert "set max_slot_wal_keep_size" in reader.instance().check()[-1]
    assert leftovers(database) == []
    with cluster.worker() as worker:
        worker.create(reader.name, dataclasses.replace(reader.source, tables=["orders"]))
        worker.wait_until_caught_up()
        database.execute("create table other as select generate_series(1, 1000)")
        end = database.execute("select pg_current_wal_flush_lsn()").fetchone()
        level = (
            "select confirmed_flush_lsn >= %s from pg_replication_slots "
            "where database = current_database()"
        )
        wait_for(lambda: database.execute(level, end).fetchone()[0])
        assert "held_log_bytes" in worker.status(reader.name).tasks[0].details
        worker.pause(reader.name)
        wait_for(lambda: worker.status(reader.name).state == "PAUSED")
        database.execute("insert into other select generate_series(1, 30000)")
        wait_for(lambda: "MiB of log" in str(worker.status(reader.name).tasks[0].details))
        worker.delete(reader.name, release=True)
    assert leftovers(database) == []


def test_a_registry_takes_a_new_column_and_a_changed_type(
    database: Any, reader: Reader, cluster: pabal.Cluster
) -> None:
    with cluster.registry() as registry, cluster.worker() as worker:
        worker.create(reader.name, reader.source, value_converter="avro", registry=registry.url)
        worker.wait_until_caught_up()
        database.execute("alter table orders add cups int; update orders set cups = 2")
        worker.wait_until_caught_up()
        database.execute("alter table orders alter cups type text; update orders set cups = 'two'")
        worker.wait_until_caught_up(retries=0)
        topic = f"{reader.name}.public.orders"
        last = AvroDeserializer(registry=registry.url)(values_of(cluster, topic)[-1])
        assert last["cups"] == "two"


def test_a_dropped_or_recreated_slot_is_noticed(database: Any, reader: Reader) -> None:
    reader.source = dataclasses.replace(reader.source, publication="kept")
    reader.read()
    reader.instance().release()
    database.execute("delete from orders")
    with pytest.raises(ConfigError, match="does not exist any more.*--resnapshot"):
        reader.read()
    database.execute(
        f"select pg_create_logical_replication_slot('pabal_{reader.name}', 'pgoutput')"
    )
    with pytest.raises(ConfigError, match=r"is at \w+/\w+, after the offset \w+/\w+"):
        reader.read()
    reader.offset = None
    with pytest.raises(ConfigError, match="was not created by this connector"):
        reader.read()


def test_the_slot_of_another_database_is_left_alone(postgres: Postgres, reader: Reader) -> None:
    reader.read()
    with pytest.raises(ConfigError, match="belongs to another database"):
        Reader(PostgresSource(postgres.dsn("postgres")), reader.name).read()
    assert reader.read() == []


def test_restores_fail_overs_and_a_lost_log_are_noticed(postgres: Postgres) -> None:
    def run(server: Postgres, *statements: str) -> None:
        with server.connect() as connection:
            for statement in statements:
                connection.execute(statement)

    def refuses(server: Postgres, reason: str) -> None:
        reader.source = PostgresSource(server.dsn("postgres"))
        with pytest.raises(ConfigError, match=f"{reason}.*--resnapshot"):
            reader.read()

    with Postgres(max_slot_wal_keep_size="16MB", autovacuum="off") as primary:
        run(primary, ORDERS)
        reader = Reader(PostgresSource(primary.dsn("postgres")))
        reader.read()
        with primary.copy() as restored:
            run(primary, "insert into orders select generate_series(2, 500)")
            assert len(reader.read()) == 499
            refuses(restored, "restored from a backup")
            run(restored, "insert into orders select generate_series(1000, 3000)")
            refuses(restored, "restored from a backup")  # Although its log is longer now.
        with primary.standby() as standby:
            run(standby, "select pg_promote()")
            refuses(standby, "failed over")
        refuses(postgres, "belongs to database system")
        run(primary, *["select txid_current()", "select pg_switch_wal()"] * 2, "checkpoint")
        refuses(primary, "max_slot_wal_keep_size")
        reader.offset = None
        assert len(reader.read()) == 500


def test_a_slot_that_is_taken_over_fails_over_too(database: Any, reader: Reader) -> None:
    if database.info.server_version < 17_0000:
        pytest.skip("slots fail over since PostgreSQL 17")
    slot = f"taken_{database.info.dbname}"
    database.execute("create publication shop for table orders")
    database.execute("select pg_create_logical_replication_slot(%s, 'pgoutput')", [slot])
    reader.source = PostgresSource(reader.source.dsn, slot=slot, publication="shop", snapshot=False)
    reader.read()
    query = "select failover from pg_replication_slots where slot_name = %s"
    assert database.execute(query, [slot]).fetchone() == (True,)


def test_a_slot_that_was_idle_for_too_long_says_so(database: Any) -> None:
    if database.info.server_version < 18_0000:
        pytest.skip("idle slots expire since PostgreSQL 18")
    with Postgres() as server, server.connect() as own:
        own.execute(ORDERS)
        reader = Reader(PostgresSource(server.dsn("postgres")))
        reader.read()
        own.execute("alter system set idle_replication_slot_timeout = '1s'")
        own.execute("select pg_reload_conf()")

        def has_expired() -> bool:
            own.execute("checkpoint")
            reason = own.execute("select invalidation_reason from pg_replication_slots")
            return any(reason.fetchone())

        assert is_true_by(monotonic() + TIMEOUT, has_expired)
        with pytest.raises(ConfigError, match="longer than idle_replication_slot_timeout"):
            reader.read()


def test_the_slot_follows_a_fail_over(database: Any) -> None:
    if database.info.server_version < 17_0000:
        pytest.skip("slots fail over since PostgreSQL 17")
    settings = {"primary_slot_name": "standby", "hot_standby_feedback": "on", "autovacuum": "off"}
    with Postgres(**settings) as primary, primary.connect() as old:
        old.execute(f"{ORDERS}; select pg_create_physical_replication_slot('standby', true)")
        with primary.standby() as standby, standby.connect() as new:

            def replicate() -> None:
                end = old.execute("select pg_current_wal_flush_lsn()").fetchone()
                query, deadline = "select pg_last_wal_replay_lsn() >= %s", monotonic() + TIMEOUT
                assert is_true_by(deadline, lambda: new.execute(query, end).fetchone()[0])

            both = primary.dsn("postgres").replace("@", f"@127.0.0.1:{standby.port},")
            reader = Reader(PostgresSource(both))
            while not new.execute("select from pg_replication_slots where not temporary").rowcount:
                old.execute("select pg_log_standby_snapshot()")  # Lets the slot advance.
                reader.read()
                replicate()
                new.execute("select pg_sync_replication_slots()")
            old.execute("insert into orders values (2, 'milk'), (3, 'soup')")
            assert summary(reader.read(1)) == [("insert", 2, "milk")]
            replicate()
            primary.kill()
            new.execute("select pg_promote()")
            new.execute("delete from orders where id = 1")
            assert summary(reader.read()) == [("insert", 3, "soup"), ("delete", 1)]


def test_the_slot_of_another_program_is_left_alone(database: Any, reader: Reader) -> None:
    reader.source = dataclasses.replace(reader.source, slot=reader.name)
    database.execute("select pg_create_logical_replication_slot(current_database(), 'pgoutput')")
    with pytest.raises(ConfigError, match="was not created by this connector") as raised:
        reader.read()
    reader.instance().release()
    assert leftovers(database) == [(reader.name,)]
    database.execute(str(raised.value).partition(" run ")[2])
    assert summary(reader.read()) == [("snapshot", 1, "tea")]


def test_a_crash_before_the_first_offset_keeps_the_slot_usable(reader: Reader) -> None:
    reader.read(1, acknowledge=False)
    reader.offset = None
    assert summary(reader.read()) == [("snapshot", 1, "tea")]


def test_only_the_connector_that_created_a_slot_replaces_it(
    database: Any, reader: Reader, cluster: pabal.Cluster
) -> None:
    source = dataclasses.replace(reader.source, slot=reader.name)
    with cluster.worker() as worker:
        worker.create("shop", source)
        worker.wait_until_caught_up()
    with cluster.worker() as worker:
        worker.create("other", source)
        wait_for(lambda: "was not created" in (worker.status("other").error or ""))
        worker.delete("other", release=True)
        worker.create("shop", source)
        worker.wait_until_caught_up()
        worker.stop("shop")
        worker.reset_offsets("shop")
        worker.resume("shop")
        worker.wait_until_caught_up()
        assert worker.status("shop").records == 1
        worker.delete("shop", release=True)
    assert leftovers(database) == []


@pytest.mark.parametrize("calls_libpq", [True, False])
def test_a_copy_that_is_cut_short_fails_and_is_repeated(
    database: Any, reader: Reader, monkeypatch: pytest.MonkeyPatch, calls_libpq: bool
) -> None:
    if not calls_libpq:
        monkeypatch.setattr(
            "pabal.connect._sources.postgres.connection._libpq_functions", lambda: None
        )
    # More than the buffers of a socket hold.
    database.execute("insert into orders select generate_series(2, 300), repeat('x', 200000)")
    items = reader.items()
    assert next(items)
    database.execute(
        "select pg_terminate_backend(pid) from pg_stat_activity "
        "where datname = current_database() and query like 'copy%'"
    )
    with pytest.raises(database.OperationalError):
        list(items)
    assert len(reader.read()) == 300
