"""Records with schemas: Avro with a registry, and the JSON of Kafka's JsonConverter."""

from __future__ import annotations

import json
import math
from decimal import Decimal
from urllib.parse import unquote, urlsplit

import pytest

from pabal import Cluster
from pabal.connect import ConnectorFailed, PostgresSink, Worker
from pabal.connect._config.definition import configured
from pabal.schemas import AvroDeserializer
from python.connect.databases import Postgres
from python.connect.samples import Collect, Values, records_of, send, values_of


@pytest.fixture
def avro(cluster: Cluster) -> dict:
    return {"value_converter": "avro", "registry": cluster.registry().url}


def copied(worker: Worker, source: Values, options: dict) -> list:
    worker.create("in", source, **options)
    worker.create("out", sink := Collect(), topics=["orders"], **options)
    worker.wait_until_caught_up(retries=0, on_error="skip")
    return [value and json.loads(value) for value in sink.values]


def test_a_schema_grows_with_the_values(cluster: Cluster, worker: Worker, avro: dict) -> None:
    full = {"id": 2.5, "note": "hot", "items": [{"long": True}, None]}
    source = Values([{"id": 1, "note": None}, full, {"id": 3}, None])
    last = {"id": 3, "note": None, "items": None}
    assert copied(worker, source, avro) == [{"id": 1}, full, last, None]
    assert AvroDeserializer(registry=avro["registry"])(values_of(cluster)[1]) == full


def test_a_change_keeps_its_nulls_and_its_unchanged_columns(worker: Worker, avro: dict) -> None:
    columns = json.dumps({"cups": "int32", "heat": "float64", "photo": "bytes"})
    rows = [{"cups": None, "heat": "NaN", "photo": "AA=="}, {"cups": 2, "heat": 1}]

    def mark(record):
        unchanged = [] if "photo" in record.json() else [("unchanged", '["photo"]')]
        return record.replace(headers=[("columns", columns), *unchanged])

    assert copied(worker, Values(rows), {**avro, "transforms": [mark]}) == rows


def test_a_new_key_of_a_table_has_only_its_own_fields(
    cluster: Cluster, worker: Worker, avro: dict
) -> None:
    def as_key(record):
        return record.replace(key=record.value, headers=[("columns", '{"a":"text","b":"text"}')])

    keys = [{"a": "x", "b": "y"}, {"a": "x"}]
    worker.create("in", Values(keys), **avro, key_converter="avro", transforms=[as_key])
    worker.wait_until_caught_up(retries=0)
    read = AvroDeserializer(registry=avro["registry"])
    assert [read(record.key) for record in records_of(cluster, "orders")] == keys


def test_debeziums_types_survive(cluster: Cluster, worker: Worker, avro: dict) -> None:
    price = {"type": "bytes", "name": "org.apache.kafka.connect.data.Decimal", "field": "price"}
    day = {"type": "int32", "name": "io.debezium.time.Date", "field": "day"}
    fields = [{**price, "parameters": {"scale": "2"}}, day]
    row = {"type": "struct", "name": "my-shop.Value", "fields": fields, "optional": True}
    schema = {"type": "struct", "fields": [{**row, "field": name} for name in ("before", "after")]}
    change = {"schema": schema, "payload": {"before": None, "after": {"price": "Mg==", "day": 7}}}
    assert copied(worker, Values([change]), avro) == [change]
    read = AvroDeserializer(registry=avro["registry"])
    assert read(values_of(cluster)[0])["after"]["price"] == Decimal("0.50")


@pytest.mark.parametrize("is_given", [False, True])
def test_any_name_arrives_in_a_sink(worker: Worker, avro: dict, is_given: bool) -> None:
    row: dict = {"unit price": 1, "unit_price": 2, "1st": 3, "주문": 4, "a.b": 5, "🍵": 6}
    if is_given:
        fields = [{"type": "int32", "name": "io.debezium.time.Date", "field": one} for one in row]
        row = {"schema": {"type": "struct", "fields": fields}, "payload": row}
    else:
        row["in side"] = {"out side": 7}
    assert copied(worker, Values([row]), avro) == [row]


def test_a_given_schema_may_change_its_types(worker: Worker, avro: dict) -> None:
    def change(**values: object) -> dict:
        kinds = {int: "int32", str: "string"}
        fields = [{"type": kinds[type(one)], "field": name} for name, one in values.items()]
        schema = {"type": "struct", "name": "io.debezium.Value", "fields": fields}
        return {"schema": schema, "payload": values}

    changes = [change(price=1), change(price="1.50"), change(price=2, cups=3), change(cups="4")]
    read = copied(worker, Values(changes), avro)
    assert [one["payload"] for one in read] == [one["payload"] for one in changes]
    types = [one["schema"]["fields"][0]["type"] for one in read]
    assert types == ["int32", "string", "int32", "string"]


def test_a_column_may_take_each_type_in_turn(worker: Worker, avro: dict) -> None:
    values = [
        *[("int32", 1), ("decimal(8,2)", "2.50"), ("decimal(9,3)", "2.505"), ("int64", 2**40)],
        *[("date", "2026-01-02"), ("timestamp", "2026-01-02T03:04:05"), ("int32", 7)],
        *[("bytes", "AP8="), ("float32", 1.5), ("float64", 0.1), ("boolean", True)],
        *[("text", "tea"), ("int32[]", [1]), ("text[]", ["a"]), ("decimal(8,2)", "1.00")],
        *[("variant", "tea"), ("variant", {"a": [1]})],
    ]

    def declare(record):
        kind = values[record.json()["id"]][0]
        return record.replace(headers=[("columns", json.dumps({"id": "int32", "a b": kind}))])

    rows = [{"id": number, "a b": value} for number, (_, value) in enumerate(values)]
    worker.create("in", Values(rows), **avro, transforms=[declare])
    worker.create("out", sink := Collect(), topics=["orders"], **avro)
    worker.wait_until_caught_up(retries=0)
    assert list(map(json.loads, sink.values)) == rows


def test_long_numbers_keep_their_digits(worker: Worker, avro: dict) -> None:
    def declare(record):
        columns = '{"sum":"decimal","real":"float64"}'
        value = b'{"sum":12345678901234567.89,"real":9007199254740993}'
        return record.replace(value=value, headers=[("columns", columns)])

    worker.create("in", Values([{}]), **avro, transforms=[declare])
    worker.create("out", sink := Collect(), topics=["orders"], **avro)
    worker.wait_until_caught_up(retries=0)
    assert json.loads(sink.values[0]) == {"sum": "12345678901234567.89", "real": 2**53 + 1}


def test_an_incompatible_schema_names_its_field(worker: Worker, avro: dict) -> None:
    copied(worker, Values([{"cups": 1}]), avro)
    with pytest.raises(ConnectorFailed, match="cups"):
        copied(worker, Values([{"cups": 1}, {"cups": "two"}]), avro)


def test_bad_avro_is_a_dead_letter_but_an_outage_is_not(cluster: Cluster, worker: Worker) -> None:
    with cluster.registry() as registry:
        avro = {"value_converter": "avro", "registry": registry.url}
        send(cluster, ["no avro"])
        assert copied(worker, Values([{"cups": 1}]), avro) == [{"cups": 1}]
    worker.create("late", Collect(), topics=["orders"], **avro)
    with pytest.raises(ConnectorFailed, match="cannot use the schema registry"):
        worker.wait_until_caught_up(retries=0)
    assert set(values_of(cluster, "connect-late-dead-letters")) == {b"no avro"}


def test_json_with_a_schema(worker: Worker) -> None:
    cups = {"type": "int64", "optional": True, "field": "cups"}
    schema = {"type": "struct", "optional": True, "fields": [cups]}
    wrapped = {"schema": schema, "payload": {"cups": 2}}
    source = Values([{"cups": 2}, wrapped])
    assert copied(worker, source, {"value_converter": "json_with_schema"}) == [wrapped] * 2


@pytest.mark.parametrize("style", ["pabal", "debezium"])
def test_a_table_is_copied_through_avro(
    postgres: Postgres, worker: Worker, avro: dict, style: str
) -> None:
    name = postgres.create_database()
    options = {**avro, "key_converter": "avro"}
    source = {"class": "postgres", "dsn": postgres.dsn(name), "tables": ["orders"], **options}
    if style == "debezium":
        address = urlsplit(postgres.dsn(name))
        source = {"connector.class": "PostgresConnector", "topic.prefix": name, "slot.name": name}
        source |= {"database.dbname": name, "table.include.list": "public.orders"}
        source |= {"database.hostname": address.hostname, "database.port": address.port}
        source |= {
            "database.user": address.username,
            "database.password": unquote(address.password),
        }
        for side in ("key", "value"):
            source[f"{side}.converter"] = "io.confluent.connect.avro.AvroConverter"
            source[f"{side}.converter.schema.registry.url"] = avro["registry"]
    with postgres.connect(name) as db:
        db.execute(
            "create table orders (id int primary key, price numeric(6,2), day date, b bytea)"
        )
        db.execute("insert into orders values (1, null, null, null), (2, 0.5, '2026-01-31', 'x')")
        worker.create(name, source)
        sink = PostgresSink(postgres.dsn(name), table="copied")
        worker.create("out", sink, topics=[f"{name}.public.orders"], **options)
        worker.wait_until_caught_up()
        db.execute("alter table orders add heat float8")
        db.execute("update orders set heat = 70; delete from orders where id = 1")
        worker.wait_until_caught_up()
        assert db.execute("table copied").fetchall() == db.execute("table orders").fetchall()
    worker.delete(name, release=True)


def test_a_source_writes_valid_json_for_numbers_that_json_lacks(worker: Worker) -> None:
    source = Values([{"heat": math.nan, "range": (0, math.inf)}])
    assert copied(worker, source, {}) == [{"heat": "NaN", "range": [0, "Infinity"]}]


def test_debeziums_format_gives_its_types_to_a_converter(avro: dict) -> None:
    source = {"class": "mysql", "dsn": "mysql://reader@db.invalid/shop", "format": "debezium"}
    assert configured(source | avro).debezium == {"value.converter.schemas.enable": "true"}
