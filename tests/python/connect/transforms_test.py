"""Kafka's transforms and Python's, for any connector."""

import json
from contextlib import closing
from decimal import Decimal
from urllib.parse import unquote, urlsplit

import pytest

from pabal import Cluster
from pabal._rows.changes import Change
from pabal._rows.decoding import decode
from pabal._rows.topic_types import describe
from pabal.admin._internal_topics.clients import Clients
from pabal.connect import ConfigError, ConnectRecord, Rejected, Worker
from pabal.connect._config.definition import configured
from pabal.connect._config.kafka_transforms import from_table
from python.connect.databases import Postgres
from python.connect.samples import Collect, Values, send, values_of

TYPES = {"id": "int32", "price": "decimal(4,2)", "photo": "bytes"}
HEADERS = [("op", b"update"), ("columns", json.dumps(TYPES).encode()), ("trace", b"1")]
UPDATE = ConnectRecord(
    "orders",
    b'{"id":7,"price":"9.50","at":{"x":1.234567890123456789}}',
    b'{"id":7}',
    [*HEADERS, ("unchanged", b'["photo"]')],
)
TOMBSTONE = ConnectRecord("orders", None, b'{"id":7}')


def change_in(record: ConnectRecord | None) -> Change:
    assert record is not None
    return decode(record.key, record.value, record.headers)


def test_nothing_is_lost_on_the_way() -> None:
    rename = from_table({"type": "ReplaceField$Value", "renames": ["price:cost", "photo:picture"]})
    result = from_table({"type": "Flatten$Value"})(rename(UPDATE) or UPDATE)
    assert result and result.value == b'{"id":7,"cost":"9.50","at.x":1.234567890123456789}'
    assert ("trace", b"1") in result.headers
    change = change_in(result)
    assert change.types == {"id": "int32", "cost": "decimal(4,2)", "picture": "bytes"}
    assert (change.operation, change.unchanged) == ("update", ["picture"])
    keyless = ConnectRecord("orders", None, None, [*HEADERS, ("before", b'{"price":"9.50"}')])
    assert change_in(rename(keyless)).before == {"cost": "9.50"}


@pytest.mark.parametrize(
    "settings",
    [
        {"type": "ReplaceField$Value", "exclude": "id"},
        {"type": "InsertField$Value", "static": {"field": "shop", "value": "a"}},
        {"type": "ExtractField$Value", "field": "price"},
        {"type": "ValueToKey", "fields": "id"},
    ],
)
def test_a_tombstone_stays_one(settings: dict[str, object]) -> None:
    result = from_table(settings)(TOMBSTONE)
    assert result and (result.key, result.value) == (TOMBSTONE.key, None)


def test_a_key_is_not_made_of_what_is_missing() -> None:
    for record in (UPDATE, TOMBSTONE):
        with pytest.raises(Rejected, match=r"left out|lacks"):
            from_table({"type": "ValueToKey", "fields": "photo"})(record)


def test_the_header_columns_follows_a_new_value() -> None:
    assert UPDATE.replace(value=UPDATE.json()).value == UPDATE.value
    cases = [
        ({"id": 8, "price": Decimal("19.00")}, TYPES),
        ({"id": 2**40, "price": "950.0"}, TYPES | {"id": "int64", "price": "decimal"}),
        ({"id": "hidden"}, {"id": "text", "photo": "bytes"}),
    ]
    for value, types in cases:
        assert change_in(UPDATE.replace(value=value)).types == types


def test_any_connector_takes_kafkas_transforms(cluster: Cluster, worker: Worker) -> None:
    route = {"type": "RegexRouter", "regex": "(.*)", "replacement": "all-$1"}
    worker.create("in", Values([{"cups": 2, "note": "hot"}]), transforms=[route])
    extract = {"type": "ExtractField$Value", "field": "note"}
    worker.create("out", sink := Collect(), topics=["all-orders"], transforms=[extract])
    worker.wait_until_caught_up()
    assert sink.values == [b"hot"]


@pytest.mark.parametrize("class_name", ["FileStreamSinkConnector", "lines"])
def test_kafkas_form_of_the_settings(
    cluster: Cluster, worker: Worker, tmp_path_factory: pytest.TempPathFactory, class_name: str
) -> None:
    path = tmp_path_factory.mktemp("lines") / "orders.txt"
    config = {"connector.class": class_name, "topics": "orders", "transforms": "u"}
    config |= {"path" if class_name == "lines" else "file": str(path)}
    config |= {"transforms.u.type": "io.debezium.transforms.ExtractNewRecordState"}
    send(cluster, ['{"op":"c","source":{},"after":{"price":9.50}}'])
    worker.create("out", config)
    worker.wait_until_caught_up()
    assert path.read_text() == '{"price":9.50}\n'
    with pytest.raises(ConfigError, match=r"transforms\.u\.colour"):
        configured(config | {"transforms.u.colour": "red"})


def test_debeziums_source_takes_the_other_transforms_too(
    cluster: Cluster, postgres: Postgres, worker: Worker
) -> None:
    name = postgres.create_database()
    address = urlsplit(postgres.dsn(name))
    config = {"connector.class": "PostgresConnector", "topic.prefix": name, "slot.name": name}
    config |= {"database.dbname": name, "database.user": str(address.username)}
    config |= {"database.hostname": str(address.hostname), "database.port": str(address.port)}
    config |= {"database.password": unquote(address.password or "")}
    config |= {"transforms.u.type": "ExtractNewRecordState"}
    config |= {"transforms.r.type": "ReplaceField$Value", "transforms.r.renames": "price:cost"}
    with pytest.raises(ConfigError, match="put ExtractNewRecordState before it"):
        configured(config | {"transforms": "r, u"})
    with postgres.connect(name) as db:
        db.execute("create table orders (id int primary key, price numeric(6,2))")
        db.execute("insert into orders values (1, 0.5)")
    worker.create(name, config | {"transforms": "u, r"})
    worker.wait_until_caught_up()
    assert values_of(cluster, f"{name}.public.orders") == [b'{"id":1,"cost":"0.50"}']
    worker.delete(name, release=True)


@pytest.mark.parametrize("style", ["row", "debezium"])
def test_the_columns_of_an_empty_table_are_known(
    cluster: Cluster, postgres: Postgres, worker: Worker, style: str
) -> None:
    name = postgres.create_database()
    with postgres.connect(name) as db:
        db.execute("create table orders (id int primary key, price numeric(6,2))")
    source: dict[str, object] = {"class": "postgres", "dsn": postgres.dsn(name), "format": style}
    if style == "debezium":
        source["debezium"] = {"value.converter.schemas.enable": "true"}
    worker.create(name, source)
    worker.wait_until_caught_up()
    with closing(Clients(cluster.bootstrap_servers, {}, 30)) as clients:
        types = describe(clients, f"{name}.public.orders")
        assert clients.has_topic(f"{name}.public.orders")
    assert [column.name for column in (types.columns or {}).values()] == ["int32", "decimal(6,2)"]
    assert (list(types.key or ()), types.needs_translation) == (["id"], style == "debezium")
    worker.delete(name, release=True)
