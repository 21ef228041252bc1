"""Configurations of the JDBC sink and of FileStreamSink, in the forms that tutorials use."""

from __future__ import annotations

from collections.abc import Callable
from datetime import datetime
from decimal import Decimal
from pathlib import Path
from urllib.parse import urlsplit

import pytest

import pabal
from pabal.connect import ConfigError
from pabal.connect._config.definition import configured
from pabal.connect._transforms import ConnectRecord
from python.connect.samples import QUICK_BROKERS
from python.connect.sinks.targets import Row, SqlTarget, debezium, record

KAFKA = "org.apache.kafka.connect"
TOPIC = "db.inventory.orders"
JDBC = {"connector.class": "io.confluent.connect.jdbc.JdbcSinkConnector", "topics": TOPIC}
DEBEZIUM_JDBC = {"connector.class": "io.debezium.connector.jdbc.JdbcSinkConnector"}
UNWRAP = {"type": "io.debezium.transforms.ExtractNewRecordState"}
UPSERT = {"insert.mode": "upsert", "pk.mode": "record_key", "auto.create": "true"}

Run = Callable[..., None]


@pytest.fixture
def run() -> Run:
    def run(config: Row, *records: ConnectRecord) -> None:
        with pabal.Cluster(config=QUICK_BROKERS) as cluster, cluster.worker() as worker:
            with cluster.producer() as producer:
                for one in records:
                    producer.send(TOPIC, one.value, key=one.key)
            worker.create("copy", config)
            worker.wait_until_caught_up()

    return run


def jdbc(target: SqlTarget) -> Row:
    if target.kind == "sqlite":
        return JDBC | {"connection.url": f"jdbc:sqlite:{target.config['path']}"}
    dsn = urlsplit(target.config["dsn"])
    url = f"jdbc:{dsn.scheme}://127.0.0.1:{dsn.port}{dsn.path}?user={dsn.username}"
    return JDBC | {"connection.url": url, "connection.password": dsn.password}


def transforms(**chain: Row) -> Row:
    settings = {
        f"transforms.{one}.{name}": chain[one][name] for one in chain for name in chain[one]
    }
    return {"transforms": ", ".join(chain), **settings}


def kafkas(name: str, **settings: object) -> Row:
    dotted = {key.replace("_", "."): value for key, value in settings.items()}
    return {"type": f"{KAFKA}.transforms.{name}", **dotted}


CHANGES = [
    record(debezium("c", None, {"id": 1, "cups": 1}), {"id": 1}),
    record(debezium("c", None, {"id": 2, "cups": 1}), {"id": 2}),
    record(debezium("u", None, {"id": 1, "cups": 5}), {"id": 1}),
    record(debezium("d", {"id": 2}, None), {"id": 2}),
    record(None, {"id": 2}),
]


@pytest.mark.parametrize("kind", ["postgres", "mysql", "sqlite"])
def test_debezium_is_mirrored(target: SqlTarget, run: Run) -> None:
    chain = transforms(
        unwrap=UNWRAP | {"drop.tombstones": "false"},
        route=kafkas("RegexRouter", regex=r"([^.]+)\.([^.]+)\.([^.]+)", replacement="$3"),
    )
    rest = {"delete.enabled": True, "pk.fields": "id", "tasks.max": 1, "max.retries": "10"}
    run(jdbc(target) | UPSERT | chain | rest | {"table.name.format": "copy_${topic}"}, *CHANGES)
    assert target.rows("copy_orders") == [{"id": 1, "cups": 5}]


@pytest.mark.parametrize("kind", ["postgres"])
def test_debeziums_own_sink_has_other_names_and_defaults(target: SqlTarget, run: Run) -> None:
    settings = {
        "connection.username": "postgres",
        "collection.name.format": "Copy_${topic}",
        "schema.evolution": "basic",
        "primary.key.mode": "record_key",
        "insert.mode": "upsert",
        "delete.enabled": True,
    }
    run(jdbc(target) | DEBEZIUM_JDBC | settings, *CHANGES)
    assert target.rows("copy_db_inventory_orders") == [{"id": 1, "cups": 5}]


@pytest.mark.parametrize("kind", ["sqlite"])
def test_rewritten_deletes_stay_as_marked_rows(target: SqlTarget, run: Run) -> None:
    unwrap = UNWRAP | {"delete.handling.mode": "rewrite", "add.fields": "op,source.table:from"}
    chain = transforms(unwrap=unwrap, key=kafkas("ExtractField$Key", field="id"))
    run(
        jdbc(target) | UPSERT | chain | {"table.name.format": "orders", "pk.fields": "id"}, *CHANGES
    )
    assert target.rows() == [
        {"id": 1, "cups": 5, "__deleted": "false", "__op": "u", "__from": "orders"},
        {"id": 2, "cups": 1, "__deleted": "true", "__op": "d", "__from": "orders"},
    ]


@pytest.mark.parametrize("kind", ["postgres"])
def test_a_chain_of_transforms_keeps_the_types_of_the_schema(target: SqlTarget, run: Run) -> None:
    money = {"type": "bytes", "name": f"{KAFKA}.data.Decimal", "parameters": {"scale": "2"}}
    schema = {"type": "struct", "fields": [money | {"field": "amount"}]}
    payload = {"No": 1, "amount": "Mg==", "card": "1234", "at": 86_400_000, "to": {"city": "Seoul"}}
    chain = transforms(
        flat=kafkas("Flatten$Value", delimiter="_"),
        names=kafkas("ReplaceField$Value", blacklist="card", renames="amount:price,No:ID"),
        key=kafkas("ValueToKey", fields="ID"),
        time=kafkas("TimestampConverter$Value", field="at", target_type="Timestamp"),
        add=kafkas("InsertField$Value", offset_field="n!", static_field="by", static_value="me"),
    )
    rest = {"table.name.format": "public.ORDERS", "quote.sql.identifiers": "NEVER"}
    rest |= {"value.converter": f"{KAFKA}.json.JsonConverter"}
    run(jdbc(target) | UPSERT | chain | rest, *[record({"schema": schema, "payload": payload})] * 2)
    at = datetime.fromisoformat("1970-01-02")
    assert target.rows() == [
        {"id": 1, "price": Decimal("0.50"), "at": at, "to_city": "Seoul", "n": 1, "by": "me"}
    ]


@pytest.mark.parametrize("kind", ["sqlite"])
@pytest.mark.parametrize(
    ("settings", "last_row", "count"),
    [
        ({}, {"id": 1, "cups": 2}, 2),
        (UPSERT | {"pk.mode": "record_value", "pk.fields": "id"}, {"id": 1, "cups": 2}, 1),
        (UPSERT | {"pk.fields": "who", "fields.whitelist": "cups"}, {"cups": 2, "who": "ann"}, 1),
        (
            {"pk.mode": "kafka", "fields.whitelist": "id", "insert.mode": "INSERT"},
            {"id": 1, "__connect_topic": TOPIC, "__connect_partition": 0, "__connect_offset": 1},
            2,
        ),
    ],
)
def test_modes_of_the_key(
    target: SqlTarget, run: Run, settings: Row, last_row: Row, count: int
) -> None:
    config = jdbc(target) | {"auto.create": True, "table.name.format": "orders"} | settings
    run(config, record({"id": 1, "cups": 1}, "ann"), record({"id": 1, "cups": 2}, "ann"))
    assert (target.rows()[-1], len(target.rows())) == (last_row, count)


@pytest.mark.parametrize(
    ("url", "dsn"),
    [
        (
            "postgresql://127.0.0.1/a?ssl=true&currentSchema=b&stringtype=unspecified",
            "postgres://me:p%40%2F@127.0.0.1/a?sslmode=verify-full&options=-csearch_path%3Db",
        ),
        ("mariadb://127.0.0.1/a?useSSL=false", "mysql://me:p%40%2F@127.0.0.1/a?ssl-mode=disabled"),
    ],
)
def test_urls_are_translated(url: str, dsn: str) -> None:
    login = {"connection.user": "me", "connection.password": "p@/"}
    assert configured(JDBC | login | {"connection.url": f"jdbc:{url}"}).dsn == dsn


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"auto.evolved": "true"}, r"auto.evolved \(did you mean auto.evolve\?\)"),
        ({"connection.url": "jdbc:oracle:thin:x"}, "must start with jdbc:postgresql://"),
        ({"connection.url": "jdbc:mysql://127.0.0.1/a?socksProxyPort=1"}, "url: socksProxyPort"),
        ({"delete.enabled": "true"}, "needs pk.mode=record_key"),
        (DEBEZIUM_JDBC | {"delete.enabled": "true"}, "needs primary.key.mode=record_key"),
        (DEBEZIUM_JDBC | {"table.name.format": "${source.table}"}, "the only placeholder"),
        ({"db.timezone": "Asia/Seoul"}, "db.timezone=Asia/Seoul is not supported"),
        (transforms(mask=kafkas("MaskField$Value")), r"MaskField\$Value is not supported"),
        (transforms(unwrap=UNWRAP | {"predicate": "some"}), "transforms.unwrap.predicate"),
    ],
)
def test_what_cannot_be_honoured_is_refused(settings: Row, message: str) -> None:
    with pytest.raises(ConfigError, match=message):
        configured(JDBC | {"connection.url": "jdbc:sqlite:shop.db"} | settings)


def test_the_file_sink_of_kafkas_quickstart(run: Run, tmp_path: Path) -> None:
    file = tmp_path / "sink.txt"
    config = {"connector.class": "FileStreamSink", "tasks.max": "1", "topics": TOPIC}
    enveloped = {"schema": {"type": "string", "optional": False}, "payload": "tea"}
    run(config | {"file": str(file)}, record(enveloped), record("coffee"))
    assert file.read_text() == "tea\ncoffee\n"
