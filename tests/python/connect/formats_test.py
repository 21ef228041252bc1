"""Every type through every format, and what a program learns about a topic."""

import json
import struct
from collections.abc import Iterator
from contextlib import closing
from typing import Any

import pytest

from pabal import Cluster
from pabal._rows.decoding import decode
from pabal._rows.json_values import from_json
from pabal._rows.topic_types import describe
from pabal._rows.translation import Translator
from pabal.admin._internal_topics.clients import Clients
from pabal.connect import ConnectRecord, Rejected
from pabal.connect._converters import Encoder
from pabal.registry_client import RegistryClient
from pabal.schemas import AvroDeserializer, AvroSerializer

# For each type, an ordinary value and then awkward ones.
VALUES: dict[str, list[Any]] = {
    "boolean": [True, False],
    "int16": [1, -(2**15)],
    "int64": [1, 2**63 - 1],
    "float32": [0.1, "NaN", 3.4028235e38],
    "float64": [0.1, "-Infinity", 5e-324],
    "decimal(8,2)": ["9.50", "NaN", "-0.01", "999999.99"],
    "decimal(2,2)": ["0.50", "-0.99"],
    "decimal": ["1.5", "Infinity", "1" * 80 + ".10"],
    "text": ["00501", ""],
    "bytes": ["/w==", ""],
    "date": ["2026-01-31", "infinity", "-000043-03-15", "0001-01-01"],
    "time": ["12:30:00.250000", "24:00:00", "-838:59:59"],
    "timestamp": ["1969-12-31T23:59:59.999999", "-infinity", "+294276-01-01T00:00:00"],
    "timestamptz": ["2026-01-31T12:30:00Z", "infinity"],
    "duration": [1.5, -0.000001],
    "uuid": ["00000000-0000-0000-0000-000000000001"],
    "json": ['{"a": 1.10}', "null"],
    "variant": [{"@a": [1, "b", None]}, "text", 2**70],
    "any": ["a", 1, 2.5],
    "date[]": [["2026-01-31", None], [], ["infinity", "2026-01-31"]],
    "int32[]": [[1], [[1, 2], [3, None]]],
}
COLUMNS = {f"c{index}": kind for index, kind in enumerate(VALUES)}
ROWS = [
    *(
        {name: VALUES[kind][index % len(VALUES[kind])] for name, kind in COLUMNS.items()}
        for index in range(5)
    ),
    dict.fromkeys(COLUMNS),
]


@pytest.fixture
def registry(cluster: Cluster) -> RegistryClient:
    return RegistryClient(cluster.registry().url)


@pytest.fixture
def clients(cluster: Cluster) -> Iterator[Clients]:
    with closing(Clients(cluster.bootstrap_servers, {}, 30)) as made:
        yield made


def change(row: object, columns: dict[str, str], **headers: str) -> ConnectRecord:
    headers = {"op": "update", "columns": json.dumps(columns), **headers}
    return ConnectRecord("orders", None).replace(value=row, headers=headers)


def record_of(fields: dict[str, object], name: str = "Order") -> dict[str, Any]:
    listed = [{"name": field, "type": kind} for field, kind in fields.items()]
    return {"type": "record", "name": name, "fields": listed}


def logical(kind: str, name: str, **more: object) -> dict[str, object]:
    return {"type": kind, "logicalType": name, **more}


@pytest.mark.parametrize("converter", ["avro", "json_with_schema"])
def test_every_value_arrives_whole(registry: RegistryClient, converter: str) -> None:
    translate = Translator(registry)
    for _ in range(2):  # After a restart, the registry accepts the schema again.
        encode = Encoder("value", converter, registry, is_text=False)
        for row in ROWS:
            written = encode(change(row, COLUMNS))
            read = decode(*translate(None, written.value, written.headers))
            assert (read.row, read.types) == (row, COLUMNS)
        written = encode(change({"c0": True}, {"c0": "boolean", "b": "text"}, unchanged='["b"]'))
        read = decode(*translate(None, written.value, written.headers))
        assert (read.row, read.unchanged) == ({"c0": True}, ["b"])


@pytest.mark.parametrize("converter", ["avro", "json_with_schema"])
def test_a_schema_has_the_types_of_the_columns(registry: RegistryClient, converter: str) -> None:
    written = Encoder("value", converter, registry, is_text=False)(change(ROWS[0], COLUMNS))
    types = decode(*Translator(registry)(None, written.value, [])).types
    lost = {kind for name, kind in COLUMNS.items() if types[name] != kind}
    assert lost <= {"decimal", "duration", "json", "variant", "any"}


def test_a_subject_that_has_strings_keeps_them(registry: RegistryClient) -> None:
    old = record_of({"id": ["null", "long"], "price": ["null", "string"]}, "value.Record")
    old["fields"] = [field | {"default": None} for field in old["fields"]]
    row = {"id": 1, "price": "9.50"}
    record = change(row, {"id": "int32", "price": "decimal(8,2)"})
    earlier = AvroSerializer(old, registry=registry, subject="orders-value")(row)
    assert Encoder("value", "avro", registry, is_text=False)(record).value == earlier


def test_a_column_may_change_its_type(registry: RegistryClient) -> None:
    encode = Encoder("value", "avro", registry, is_text=False)
    steps = {"int32": 1, "int64": 2**40, "decimal(4,2)": "1.50", "decimal(9,2)": "12345.00"}
    for kind, value in (steps | {"decimal(9,3)": "0.001", "text": "a"}).items():
        written = encode(change({"a": value}, {"a": kind}))
        assert decode(*Translator(registry)(None, written.value, [])).row == {"a": value}


def test_a_number_that_a_schema_would_round_is_rejected(registry: RegistryClient) -> None:
    encode = Encoder("value", "avro", registry, is_text=False)
    for number in (b"1.234567890123456789", b"%d" % 2**70, b"1E400"):
        with pytest.raises(Rejected, match=r"value\.a"):
            encode(ConnectRecord("orders", b'{"a":%s}' % number))
    written = encode(ConnectRecord("orders", b'{"a":9.50}')).value
    assert AvroDeserializer(registry=registry)(written or b"") == {"a": 9.5}


def test_avro_of_other_producers_keeps_its_types(
    cluster: Cluster, clients: Clients, registry: RegistryClient
) -> None:
    cases = [
        (logical("long", "timestamp-millis"), -1, "timestamptz", "1969-12-31T23:59:59.999000Z"),
        (logical("long", "local-timestamp-nanos"), 1, "timestamp", "1970-01-01T00:00:00.000000001"),
        (logical("int", "date"), 3_000_000, "date", "+010183-09-21"),
        (logical("int", "time-millis"), 1000, "time", "00:00:01"),
        (logical("bytes", "decimal", precision=4, scale=2), b"\xff", "decimal(4,2)", "-0.01"),
        (logical("bytes", "big-decimal"), b"\x02\x0f\x02", "decimal", "1.5"),
        (logical("fixed", "duration", size=12) | {"name": "D"}, bytes(12), "text", "P0M0DT0.000S"),
        ({"type": "enum", "name": "E", "symbols": ["A"]}, "A", "text", "A"),
        ({"type": "map", "values": "bytes"}, {"a": b"1"}, "variant", {"a": "MQ=="}),
        ([logical("int", "date"), "long"], ("long", 5), "variant", 5),
        (["null", "Order"], None, "variant", None),
        (record_of({"e": "E"}, "Inner"), {"e": "A"}, "variant", {"e": "A"}),
    ]
    schema, datum, names, row = (
        {f"c{index}": case[part] for index, case in enumerate(cases)} for part in range(4)
    )
    value = AvroSerializer(record_of(schema), registry=registry, subject="orders-value")(datum)
    key = AvroSerializer("long", registry=registry, subject="orders-key")(7)
    read = decode(*Translator(registry)(key, value, []))
    assert (read.key, read.row, read.types) == ("7", row, names)
    before = describe(clients, "orders", registry)
    with cluster.producer() as producer:
        producer.send("orders", value, key=key)
    for types in (before, describe(clients, "orders", registry)):
        assert types.columns and types.key and types.needs_translation
        assert {name: column.name for name, column in types.columns.items()} == names
        assert (types.columns["c11"].kind, types.key[""].name) == ("structure", "int64")


def test_types_are_found_behind_tombstones(cluster: Cluster, clients: Clients) -> None:
    headers = {"columns": '{"n":"int64","day":"date"}', "key_columns": '["day"]'}
    with cluster.producer() as producer:
        producer.send("orders", b'{"n":1,"day":"2026-01-31"}', key="2026-01-31", headers=headers)
        for _ in range(50):
            producer.send("orders", None, key="2026-01-31")
    types = describe(clients, "orders")
    assert (list(types.columns or ()), list(types.key or ())) == (["n", "day"], ["day"])
    assert not types.needs_translation and len(types.sample) == 1
    assert describe(clients, "missing").columns is None


@pytest.mark.parametrize(
    ("key", "columns", "expected"),
    [
        (b"007", {"a": "text"}, ["007"]),
        (b'"a"', {"a": "text"}, ['"a"']),
        (b"7", {"a": "int64"}, [7]),
        (b"9.50", {"a": "decimal(8,2)"}, ["9.50"]),
        (b'"2026-01-31T00:00:00Z"', {"a": "timestamptz"}, ["2026-01-31T00:00:00Z"]),
        (b'["DE",7]', {"a": "text", "b": "int32"}, ["DE", 7]),
        (b'{"b":7,"a":"DE"}', {"a": "text", "b": "int32"}, ["DE", 7]),
    ],
)
def test_a_key_has_its_named_columns(key: bytes, columns: dict[str, str], expected: Any) -> None:
    headers = {"columns": json.dumps(columns), "key_columns": json.dumps(list(columns))}
    read = decode(key, None, [(name, text.encode()) for name, text in headers.items()])
    assert read.has_named_key
    assert (list(read.key), list(read.key.values())) == (list(columns), expected)


def test_debeziums_records_become_change_records() -> None:
    translate = Translator(key_deserializer=lambda data: struct.unpack(">q", data)[0])
    after = b'{"id":7,"price":9.50,"photo":"__debezium_unavailable_value"}'
    update = b'{"op":"u","source":{},"after":%s}' % after
    key, value, headers = translate(struct.pack(">q", 7), update, [("trace", b"1")])
    assert (key, value) == (b"7", b'{"id":7,"price":9.50}')
    assert dict(headers) == {"trace": b"1", "op": b"update", "unchanged": b'["photo"]'}
    _, value, headers = translate(None, b'{"op":"d","source":{},"before":{"id":7}}', [])
    assert (value, from_json(dict(headers)["before"] or b"")) == (None, {"id": 7})
    with pytest.raises(ValueError, match="key cannot be deserialized"):
        translate(b"7", update, [])
