"""Debezium's configurations and its format. ``PABAL_DEBEZIUM=1`` compares with Debezium itself."""

from __future__ import annotations

import json
import os
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from psycopg.conninfo import conninfo_to_dict

import pabal
from pabal.connect import ConfigError
from pabal.connect._config.definition import configured
from pabal.connect._config.kafka_config import KafkaConnectConfig
from pabal.connect._sources.debezium.options import Options
from python.connect.databases import PASSWORD, Mariadb, Postgres
from python.connect.reading import ODD_NAME, Reader, Sent
from system.ecosystem import kafka_connect

JSON = "org.apache.kafka.connect.json.JsonConverter"
STRING = "org.apache.kafka.connect.storage.StringConverter"
SCHEMA_FLAGS = ("key.converter.schemas.enable", "value.converter.schemas.enable")
WITH_SCHEMAS = {"key.converter": JSON, "value.converter": JSON} | dict.fromkeys(SCHEMA_FLAGS, True)
UNWRAP = {"transforms": "u", "transforms.u.type": "io.debezium.transforms.ExtractNewRecordState"}
OTHER_MODES = {
    "decimal.handling.mode": "double",
    "time.precision.mode": "connect",
    "binary.handling.mode": "hex",
    "interval.handling.mode": "string",
}
# A type, a value, and what Debezium makes of it by default and with OTHER_MODES.
VALUES = [
    ("numeric(8,2)", "0.5", "Mg==", 0.5),
    ("numeric", "-12.8", {"scale": 1, "value": "gA=="}, -12.8),
    ("date", "1969-12-31", -1, -1),
    ("time", "00:00:01.5", 1_500_000, 1500),
    ("time(3)", "00:00:01.5", 1500, 1500),
    ("timestamp", "1970-01-02 00:00:00.000007", 86_400_000_007, 86_400_000),
    ("timestamp(0)", "1970-01-02", 86_400_000, 86_400_000),
    ("timestamptz", "2026-01-31 12:30:00.5+09", *["2026-01-31T03:30:00.500000Z"] * 2),
    ("timestamptz(0)", "2026-01-31 12:30+09", *["2026-01-31T03:30:00Z"] * 2),
    ("interval", "1 month 2.5 seconds", 2_629_802_500_000, "P0Y1M0DT0H0M2.5S"),
    ("bytea", "\\x00ff", "AP8=", "00ff"),
    ("jsonb", '{"a":1}', *['{"a": 1}'] * 2),
    ("hstore", "a=>1", *['{"a":"1"}'] * 2),
    ("int2[]", "{1,NULL}", *[[1, None]] * 2),
    ("float4", "1.5", 1.5, 1.5),
    ("bool", "t", True, True),
]
TYPED_COLUMNS = ", ".join(f"c{i} {each[0]}" for i, each in enumerate(VALUES))
TYPED = f"create extension hstore; create table typed (id int primary key, {TYPED_COLUMNS})"
TYPED_VALUES = ", ".join(f"'{each[1]}'" for each in VALUES)
CHANGES = "insert into orders values (2, 'milk'); update orders set item = 'soup' where id = 2;"
CHANGES += "delete from orders where id = 1"


@pytest.fixture
def database(postgres: Postgres) -> Iterator[Any]:
    with postgres.connect(postgres.create_database()) as connection:
        connection.execute("create table orders (id int primary key, item text not null)")
        connection.execute("insert into orders values (1, 'tea')")
        yield connection


@pytest.fixture
def config(postgres: Postgres, database: Any) -> dict[str, Any]:
    name = database.info.dbname
    settings = {"topic.prefix": "shop"} | dict.fromkeys(SCHEMA_FLAGS, False)
    return kafka_connect.debezium_config(postgres.dsn(name), name) | settings


def captured(database: Any, config: dict[str, Any], statements: str = CHANGES) -> list[Sent]:
    reader = Reader(configured(config))
    snapshot = reader.read()
    database.execute(statements)
    return snapshot + reader.read()


def test_the_envelope(database: Any, config: dict[str, Any]) -> None:
    emit = "select pg_logical_emit_message(true, 'mail', 'hi')"
    *records, tombstone, message = captured(database, config, f"{CHANGES}; {emit}")
    assert [(r.value["op"], r.value["before"], r.value["after"]) for r in records] == [
        ("r", None, {"id": 1, "item": "tea"}),
        ("c", None, {"id": 2, "item": "milk"}),
        ("u", None, {"id": 2, "item": "soup"}),
        ("d", {"id": 1, "item": ""}, None),
    ]
    assert records[1].value["source"].items() > {"name": "shop", "table": "orders"}.items()
    assert tombstone == Sent("shop.public.orders", '{"id":1}', None, {})
    assert message.value["message"] == {"prefix": "mail", "content": "aGk="}


@pytest.mark.parametrize(("modes", "column"), [({}, 2), (OTHER_MODES, 3)])
def test_values(database: Any, config: dict[str, Any], modes: Any, column: int) -> None:
    database.execute(TYPED)
    config |= modes | UNWRAP | {"table.exclude.list": "PUBLIC.orders"}
    (record,) = captured(database, config, f"insert into typed values (1, {TYPED_VALUES})")
    assert list(record.value.values())[1:] == [each[column] for each in VALUES]


REWRITTEN = {"id": 1, "item": "", "__deleted": "true"}


@pytest.mark.parametrize(
    ("settings", "values"),
    [
        ({}, [None]),
        ({"drop.tombstones": "true"}, []),
        ({"drop.tombstones": "false"}, [None]),
        ({"delete.tombstone.handling.mode": "rewrite-with-tombstone"}, [REWRITTEN, None]),
        (
            {"delete.handling.mode": "rewrite", "add.fields": "op,source.table,schema:s"},
            [REWRITTEN | {"__op": "d", "__source_table": "orders", "__s": "public"}],
        ),
    ],
)
def test_unwrapped_deletes(database: Any, config: Any, settings: Any, values: list[Any]) -> None:
    config |= UNWRAP | {f"transforms.u.{name}": value for name, value in settings.items()}
    assert [record.value for record in captured(database, config)[3:]] == values


def test_without_a_converter_a_sink_gets_the_types(
    database: Any, config: Any, worker: pabal.connect.Worker, postgres: Postgres
) -> None:
    database.execute("alter table orders add price numeric(8, 2) default 12.5")
    worker.create("shop", {name: one for name, one in config.items() if "converter" not in name})
    copy = postgres.create_database()
    sink = pabal.connect.PostgresSink(postgres.dsn(copy), table="orders")
    worker.create("copy", sink, topics=["shop.public.orders"])
    worker.wait_until_caught_up()
    with postgres.connect(copy) as target:
        assert target.execute("select price from orders").fetchall() == [(12.5,)]


def test_a_worker_sends_schemas_and_follows_the_transforms(
    database: Any, config: Any, cluster: pabal.Cluster
) -> None:
    database.execute("alter table orders add price numeric(8, 2) default 0.5")
    config |= WITH_SCHEMAS | UNWRAP | {
        "column.exclude.list": r"public\.orders\.item",
        "transforms": "u, key, route",
        "transforms.u.add.headers": "op",
        "transforms.key.type": "org.apache.kafka.connect.transforms.ExtractField$Key",
        "transforms.key.field": "id",
        "transforms.route.type": "org.apache.kafka.connect.transforms.RegexRouter",
        "transforms.route.regex": r"(\w+)\.\w+\.(?<table>.*)",
        "transforms.route.replacement": "${table}-of-$1",
    }  # fmt: skip
    with cluster.worker() as worker:
        worker.create("shop", config)
        worker.wait_until_caught_up()
        with cluster.consumer("orders-of-shop", auto_offset_reset="earliest") as consumer:
            (record,) = consumer.poll(60)
    assert json.loads(record.key) == {"schema": {"type": "int32", "optional": False}, "payload": 1}
    assert json.loads(record.value)["payload"] == {"id": 1, "price": "Mg=="}
    assert json.loads(record.value)["schema"]["fields"][1]["parameters"]["scale"] == "2"
    assert record.headers == [("__op", b"r")]


@pytest.mark.parametrize(
    ("settings", "value"),
    [
        ({}, rb'"{\"cups\": 2}"'),
        ({"value.converter": STRING}, b'{"cups": 2}'),
        ({"transforms.o.table.expand.json.payload": True}, b'{"cups":2}'),
    ],
)
def test_an_outbox_table(
    database: Any, config: Any, settings: Any, value: bytes, cluster: pabal.Cluster
) -> None:
    database.execute(
        "create table outbox (id int primary key, aggregatetype text, aggregateid text, "
        "type text, payload jsonb)"
    )
    config |= settings | {
        "table.include.list": "public.outbox",
        "key.converter": STRING,
        "transforms": "o",
        "transforms.o.type": "io.debezium.transforms.outbox.EventRouter",
        "transforms.o.route.topic.replacement": "${routedByValue}-events",
        "transforms.o.table.fields.additional.placement": "type:header:kind",
    }
    with cluster.worker() as worker:
        worker.create("shop", config)
        worker.wait_until_caught_up()
        database.execute("""insert into outbox values (1, 'order', 'o-7', 'paid', '{"cups": 2}')""")
        database.execute("delete from outbox")
        worker.wait_until_caught_up()
        assert worker.status("shop").records == 1
    with cluster.consumer("order-events", auto_offset_reset="earliest") as consumer:
        (record,) = consumer.poll(60)
    assert (record.key, record.value) == (b"o-7", value)
    assert record.headers == [("id", b"1"), ("kind", b"paid")]


def test_an_offset_of_debezium_is_taken_over(database: Any, config: dict[str, Any]) -> None:
    database.execute("create publication dbz_publication for all tables")
    database.execute("select pg_create_logical_replication_slot(current_database(), 'pgoutput')")
    database.execute("insert into orders values (7, 'sent')")
    (lsn,) = database.execute("select (pg_current_wal_flush_lsn() - '0/0')::int8").fetchone()
    database.execute("insert into orders values (8, 'new')")
    reader = Reader(configured(config))
    reader.offset = {"lsn": lsn, "lsn_commit": lsn, "txId": 750, "ts_usec": 1}
    assert reader.source.partitions() == [{"server": "shop"}]
    assert [record.key for record in reader.read()] == [{"id": 8}]


def test_a_configuration_of_debezium_1_for_mysql(mariadb: Mariadb) -> None:
    name = mariadb.create_database()
    config = {
        "connector.class": "io.debezium.connector.mysql.MySqlConnector",
        "tasks.max": 1,
        "database.hostname": "127.0.0.1",
        "database.port": mariadb.port,
        "database.user": "admin",
        "database.password": PASSWORD,
        "database.server.id": 4711,
        "database.server.name": "shop",
        "database.whitelist": name,
        "database.history.kafka.topic": "history",
        "snapshot.mode": "schema_only",
        "key.converter": STRING,
        "value.converter.schemas.enable": False,
    }
    with mariadb.connect(name) as connection, connection.cursor() as cursor:
        cursor.execute("create table t (id serial primary key, at datetime, span time)")
        cursor.execute("insert into t values (1, '1970-01-02', null)")
        (record,) = captured(cursor, config, "update t set span = '-00:00:01'")
    assert (record.topic, record.raw_key) == (f"shop.{name}.t", "Struct{id=1}")
    assert record.value["before"] == {"id": 1, "at": 86_400_000, "span": None}
    assert record.value["after"]["span"] == -1_000_000
    assert record.value["source"]["file"].startswith("binlog.")


UNCONNECTED = kafka_connect.debezium_config("postgresql://reader:hunter2@db.invalid:1/shop", "shop")


def test_names_and_passwords_may_have_any_character() -> None:
    odd = dict.fromkeys(("user", "password", "dbname"), f"@:#{ODD_NAME}")
    source = configured(UNCONNECTED | {f"database.{name}": value for name, value in odd.items()})
    assert conninfo_to_dict(source.dsn) == odd | {"host": "db.invalid", "port": "1"}


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"table.inclde.list": "a"}, "table.inclde.list .did you mean table.include.list"),
        ({"table.include.list": "*.a"}, "table.include.list is not a valid regular expression"),
        ({"column.mask.with.8.chars": "a.b.c"}, "unsupported .* column.mask.with.8.chars"),
        ({"snapshot.mode": "always"}, "snapshot.mode=always is not supported: use initial"),
        ({"provide.transaction.metadata": True}, "provide.transaction.metadata=true"),
        ({"database.port": "db"}, "database.port must be a number"),
        ({"topic.prefix": ""}, "needs the setting topic.prefix"),
        (UNWRAP | {"transforms.u.type": "com.example.Own"}, "com.example.Own is not supported"),
        (UNWRAP | {"transforms.u.add.fields": "colour"}, "cannot add colour"),
        (UNWRAP | {"transforms.u.predicate": "p"}, "unsupported .* transforms.u.predicate"),
    ],
)
def test_what_cannot_be_honoured_is_refused_by_name(settings: Any, message: str) -> None:
    with pytest.raises(ConfigError, match=message):
        configured(UNCONNECTED | settings)


def comparable(data: bytes | str | None) -> Any:
    """Returns a key or a value without comments and the fields that differ from run to run."""
    varying = {"doc", "source", "ts_ms", "ts_us", "ts_ns"}

    def stable(fields: dict[str, Any]) -> object:
        kept = {name: value for name, value in fields.items() if name not in varying}
        return None if fields.get("field") in varying else kept

    document = data and json.loads(data, object_hook=stable)
    return document if document and document["payload"] is not None else None


@pytest.mark.skipif("PABAL_DEBEZIUM" not in os.environ, reason="set PABAL_DEBEZIUM=1 to run it")
def test_debezium_writes_the_same_records(database: Any, config: Any, tmp_path: Path) -> None:
    rewrite = {
        "transforms.u.delete.tombstone.handling.mode": "rewrite-with-tombstone",
        "transforms.u.add.fields": "op,source.table",
    }
    variants = {"envelope": {}, "flat": UNWRAP | OTHER_MODES, "rewritten": UNWRAP | rewrite}
    database.execute(f"{TYPED}; insert into typed values (1, {TYPED_VALUES})")
    database.execute("create publication dbz_publication for all tables")
    with (
        pabal.Cluster() as cluster,
        kafka_connect.started(cluster.bootstrap_servers, tmp_path) as java,
    ):
        readers, ours = [], []
        for name, variant in variants.items():
            settings = config | WITH_SCHEMAS | variant | {"topic.prefix": name}
            java.create(name, settings | {"slot.name": f"java_{name}"})
            readers.append(Reader(configured(settings | {"slot.name": name})))
            ours += readers[-1].read()
        java.wait_until(lambda: all(map(java.offsets, variants)))
        database.execute(f"{CHANGES}; update orders set id = 3; update typed set id = id")
        ours += [record for reader in readers for record in reader.read()]
        for topic in sorted({record.topic for record in ours}):
            with cluster.consumer(topic, auto_offset_reset="earliest") as consumer:
                for record in (record for record in ours if record.topic == topic):
                    (theirs,) = consumer.poll(120, 1)
                    assert comparable(record.raw_key) == comparable(theirs.key)
                    assert comparable(record.raw_value) == comparable(theirs.value)


@pytest.mark.parametrize(
    ("mode", "field", "schema"),
    [
        ("none", "1st_unit price", "my-shop.orders"),
        ("avro", "_1st_unit_price", "my_shop.orders"),
        ("avro_unicode", "_u0031st_u005funit_u0020price", "my_u002dshop.orders"),
    ],
)
def test_names_are_adjusted(mode: str, field: str, schema: str) -> None:
    settings = {f"{kind}.name.adjustment.mode": mode for kind in ("field", "schema")}
    options = Options(KafkaConnectConfig(settings))
    assert options.field_name("1st_unit price") == field
    assert options.schema_name("my-shop.orders") == schema
