"""What `read` shows, every reader finds: by a filter on each field of a row, and by its key.

The oracle is the list of all rows, compared in Python.
"""

import json
import pickle
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from enum import Enum
from functools import cache
from typing import Any
from uuid import UUID

import numpy as np
import pyarrow as pa
import pytest
from google.protobuf import (
    any_pb2,
    descriptor_pb2,
    descriptor_pool,
    duration_pb2,
    field_mask_pb2,
    message_factory,
    struct_pb2,
    timestamp_pb2,
    wrappers_pb2,
)

from pabal import Cluster, Topic
from pabal.registry_client import RegistryClient
from pabal.schemas import (
    AvroDeserializer,
    AvroSerializer,
    JsonSchemaSerializer,
    ProtobufDeserializer,
    ProtobufSerializer,
)

Options = dict[str, Any]
NOON = datetime(2026, 1, 1, 12)
PAIR = 1, 2  # Each writer makes two rows of these numbers, which differ in every field.


def offsets(records: Any) -> list[int]:
    return sorted(record.offset for record in records)


READERS: dict[str, Callable[..., list[int]]] = {
    "read": lambda topic, **given: offsets(topic.read(**given)),
    "tail": lambda topic, **given: offsets(topic.tail(**given)),
    "latest": lambda topic, **given: offsets(topic.read(latest=True, **given)),
    "wait_for": lambda topic, **given: offsets(topic.wait_for(**given)),
    "search": lambda topic, **given: offsets(topic.search(**given)),
    "to_arrow": lambda topic, **given: topic.to_arrow(**given)["offset"].to_pylist(),
    "to_polars": lambda topic, **given: topic.to_polars(**given)["offset"].to_list(),
    "scan_polars": lambda topic, **given: list(topic.scan_polars(**given).collect()["offset"]),
    "to_pandas": lambda topic, **given: topic.to_pandas(**given)["offset"].to_list(),
}


def assert_found(topic: Topic, wanted: list[int], **options: Any) -> None:
    has_deserializer = any(name.endswith("deserializer") for name in options)
    for name, read in READERS.items():
        if name != "search" or not has_deserializer:  # A search takes none.
            assert read(topic, **options) == wanted, (name, options)
    assert topic.count(**options) == len(wanted)


def plain_row(n: int) -> dict[str, Any]:
    return {"n": n, "heat": n / 10, "city": f'"서울" {n}', "paid": n == 1, "lines": [{"cups": n}]}


def typed_row(n: int) -> dict[str, Any]:
    times = {"day": date(2026, 1, n), "at": NOON.replace(microsecond=n, tzinfo=UTC)}
    return {**plain_row(n), **times, "price": Decimal(f"{n}.50"), "photo": bytes([255, n])}


def record(name: str, **types: Any) -> dict[str, Any]:
    fields = [{"name": field, "type": kind} for field, kind in types.items()]
    return {"type": "record", "name": name, "fields": fields}


def with_defaults(schema: dict[str, Any], **added: tuple[Any, Any]) -> dict[str, Any]:
    fields = [{"name": name, "type": kind, "default": v} for name, (kind, v) in added.items()]
    return {**schema, "fields": [*schema["fields"], *fields]}


DATE = {"type": "int", "logicalType": "date"}
MONEY = {"type": "bytes", "logicalType": "decimal", "precision": 4, "scale": 2}
INSTANT = {"type": "long", "logicalType": "timestamp-micros"}
SALE = record(
    "Sale",
    n="int",
    heat="float",
    city=["null", "string"],
    paid="boolean",
    lines={"type": "array", "items": record("Line", cups="long")},
    day=DATE,
    at=INSTANT,
    price=MONEY,
    photo="bytes",
)


@cache
def order_class() -> Any:
    pool = descriptor_pool.DescriptorPool()
    file = descriptor_pb2.FileDescriptorProto(name="order.proto", syntax="proto3")
    fields = file.message_type.add(name="Order").field
    for name, kind in {"n": "INT64", "heat": "FLOAT", "photo": "BYTES"}.items():
        fields.add(name=name, number=len(fields) + 1, type=f"TYPE_{kind}")
    for name, known in {
        "tip": wrappers_pb2.Int32Value,
        "wait": duration_pb2.Duration,
        "at": timestamp_pb2.Timestamp,
        "mask": field_mask_pb2.FieldMask,
        "more": struct_pb2.Struct,
        "cause": any_pb2.Any,
    }.items():
        pool.AddSerializedFile(known.DESCRIPTOR.file.serialized_pb)
        file.dependency.append(known.DESCRIPTOR.file.name)
        kind = f".{known.DESCRIPTOR.full_name}"
        fields.add(name=name, number=len(fields) + 1, type="TYPE_MESSAGE", type_name=kind)
    pool.Add(file)
    return message_factory.GetMessageClass(pool.FindMessageTypeByName("Order"))


def order(n: int) -> Any:
    message = order_class()(n=2**60 + n, heat=n / 10, photo=bytes([255, n]))
    message.tip.value = message.wait.seconds = message.at.seconds = n
    message.mask.paths.append(f"cups{n}")
    message.more.fields["size"].number_value = n
    if n == 2:
        message.cause.type_url = "example.com/Unknown"
    return message


def write_dicts(topic: Topic, url: str) -> Options:
    topic.write([typed_row(n) for n in PAIR], key=["n", "city"])
    return {}


def write_frame(topic: Topic, url: str) -> Options:
    table = pa.Table.from_pylist([typed_row(n) for n in PAIR])
    topic.write(table.append_column("small", table["heat"].cast("float32")), key="at")
    return {}


def write_escaped_json(topic: Topic, url: str) -> Options:
    topic.write([json.dumps(plain_row(n)) for n in PAIR], keys=[json.dumps(f"é{n}") for n in PAIR])
    return {}


def write_json_schema(topic: Topic, url: str) -> Options:
    serializer = JsonSchemaSerializer({"type": "object"}, registry=url)
    rows = [plain_row(n) for n in PAIR]
    topic.write(rows, key=["n", "paid"], key_serializer=serializer, value_serializer=serializer)
    return {}


def write_avro(topic: Topic, url: str) -> Options:
    topic.write(
        [typed_row(n) for n in PAIR],
        key=["price", "at"],
        key_serializer=AvroSerializer(record("Key", price=MONEY, at=INSTANT), registry=url),
        value_serializer=AvroSerializer(SALE, registry=url),
    )
    return {}


def write_avro_for_another_schema(topic: Topic, url: str) -> Options:
    write_avro(topic, url)
    schema = {**SALE, "fields": [{"name": "count", "type": "int", "aliases": ["n"]}]}
    return {"value_deserializer": AvroDeserializer(schema, registry=url)}


def write_rare_avro(topic: Topic, url: str) -> Options:
    uuid = {"type": "fixed", "name": "Id", "size": 16, "logicalType": "uuid"}
    schema = record("Rare", at=["null", {**INSTANT, "logicalType": "timestamp-nanos"}], id=uuid)
    rows = [{"at": 10**18 + n, "id": UUID(int=n).bytes} for n in PAIR]
    topic.write(rows, key="at", value_serializer=AvroSerializer(schema, registry=url))
    return {}


def write_renamed_avro(topic: Topic, url: str) -> Options:
    schema = record("Renamed", unit_price="int")
    schema["fields"][0]["pabal.name"] = "unit price"
    rows = [{"unit_price": n} for n in PAIR]
    topic.write(rows, keys=PAIR, value_serializer=AvroSerializer(schema, registry=url))
    return {}


def write_protobuf(topic: Topic, url: str) -> Options:
    topic.write(
        [order(n) for n in PAIR],
        keys=[wrappers_pb2.Int64Value(value=n) for n in PAIR],
        key_serializer=ProtobufSerializer(wrappers_pb2.Int64Value, registry=url),
        value_serializer=ProtobufSerializer(order_class(), registry=url),
    )
    return {}


def write_plain_protobuf(topic: Topic, url: str) -> Options:
    values = [order(n).SerializeToString() for n in PAIR]
    topic.write(values, keys=[2**40 + n for n in PAIR], key_serializer="long")
    return {"key_deserializer": "long", "value_deserializer": ProtobufDeserializer(order_class())}


def write_pickles(topic: Topic, url: str) -> Options:
    topic.write([pickle.dumps(typed_row(n)) for n in PAIR], keys=[b"\xff\1", b"\xff\2"])
    return {"value_deserializer": pickle.loads}


def write_envelopes(topic: Topic, url: str) -> Options:
    topic.write([{"data": plain_row(n)} for n in PAIR], keys=[{"id": n} for n in PAIR])
    return {"value_deserializer": lambda data: json.loads(data)["data"]}


def comparisons(path: str, value: object) -> Iterator[str]:
    """Yields a filter for each scalar within a value, spelled as Python prints it."""
    match value:
        case dict() | list():
            for step, item in value.items() if isinstance(value, dict) else enumerate(value):
                yield from comparisons(f"{path}[{step!r}]", item)
        case date() | Decimal() | UUID():
            yield f"{path} == '{value}'"
        case _:
            yield f"{path} == {value!r}"


@pytest.mark.parametrize(
    "write",
    [
        write_dicts,
        write_frame,
        write_escaped_json,
        write_json_schema,
        write_avro,
        write_avro_for_another_schema,
        write_rare_avro,
        write_renamed_avro,
        write_protobuf,
        write_plain_protobuf,
        write_pickles,
        write_envelopes,
    ],
)
def test_what_read_shows_every_reader_finds(
    cluster: Cluster, topic: Topic, write: Callable[[Topic, str], Options]
) -> None:
    options = write(topic, cluster.registry().url)
    rows = topic.read(**options)
    true = [{*comparisons("value", row.value), *comparisons("_key", row.key)} for row in rows]
    for row, own, other in zip(rows, true, reversed(true), strict=True):
        assert_found(topic, [row.offset], key=row.key, **options)
        # Each comparison holds for its row, and none of those that tell it apart for the other.
        assert_found(topic, [row.offset], where=" and ".join(sorted(own)), **options)
        assert offsets(topic.read(" or ".join(sorted(own - other)), **options)) == [row.offset]


class Size(Enum):
    LARGE = "large"


@dataclass
class Seat:
    line: str
    number: int


KEYS = [
    *("", "null", "a,b", 7, -(2**70), 0.1, True, b"\xff", Decimal("9.50"), UUID(int=7)),
    *(date(2026, 1, 2), time(9, 30), timedelta(seconds=1.5), NOON, NOON.astimezone(UTC)),
    *(np.datetime64("2026-03-01T10:00:00.5", "ns"), np.datetime64(1, "ns"), np.int64(8)),
    *(Size.LARGE, Seat("b", 3), ("é", 4), {"at": NOON, "id": None}, {"id": {"a": [1]}}),
]


def test_every_reader_finds_each_key_that_write_takes(topic: Topic) -> None:
    topic.write(range(len(KEYS)), keys=KEYS)
    for offset, key in enumerate(KEYS):
        assert_found(topic, [offset], key=key)
    assert topic.count(key=float("nan")) == 0


def test_a_program_finds_each_key_that_write_takes(cluster: Cluster, topic: Topic) -> None:
    topic.write(rows := [{"n": n} for n in range(len(KEYS))], keys=KEYS)
    program = cluster.streams(topic.name)
    program.table(topic.name, name="rows", key=bytes)
    with program.start() as running:
        running.wait_until_caught_up()
        assert [running.table("rows").get(key) for key in KEYS] == rows


@pytest.mark.parametrize("key", [7, "7", {"id": 7}, '{"id":7}', b'{"id":7}'], ids=repr)
def test_the_key_of_change_data_needs_no_name(topic: Topic, key: object) -> None:
    topic.write([{"id": 7}, {"id": 77}], keys=[{"id": 7}, {"id": 77}])
    assert_found(topic, [0], key=key)
    topic.write([None], keys=[{"id": 7}])
    assert (topic.count(key=key), topic.count(key=key, latest=True)) == (2, 0)


@pytest.mark.parametrize(("key", "stored"), [("é7", "é7"), ('{"city":"é"}', {"city": "é"})])
def test_a_text_is_found_with_the_quotes_and_escapes_of_json(
    topic: Topic, key: str, stored: object
) -> None:
    topic.write([0], keys=[json.dumps(stored)])
    assert_found(topic, [0], key=key)


def test_protobuf_is_also_found_by_its_own_json(cluster: Cluster, topic: Topic) -> None:
    write_protobuf(topic, cluster.registry().url)
    where = "tip == 1 and wait == '1s' and more.size == 1 and mask == 'cups1' and heat == 0.1"
    assert_found(topic, [0], where=where, key=1, partition=0)


def test_the_field_of_a_deserializer_comes_before_the_stored_one(topic: Topic) -> None:
    topic.write([{"card": "1234"}, {"card": "5678"}], key="card")
    assert_found(topic, [0, 1], where="card == '*'", value_deserializer=lambda _: {"card": "*"})
    topic.write({"cash": 1})
    assert topic.read("card == '0'", value_deserializer=json.loads) == []
    with pytest.raises(ValueError, match="did you mean 'card'"):
        topic.read("crad == '0'", value_deserializer=json.loads)


@pytest.mark.parametrize(
    ("kind", "default", "shown"),
    [
        ("boolean", False, False),
        (["string", "null"], "USD", "USD"),
        ({"type": "string", "logicalType": "uuid"}, "", ""),
        ("bytes", "\xff", b"\xff"),
        (MONEY, "\1", Decimal("0.01")),
        (INSTANT, 0, datetime.fromtimestamp(0, UTC)),
        ({"type": "array", "items": DATE}, [0], [date(1970, 1, 1)]),
        ({"type": "map", "values": "int"}, {"a": 1}, {"a": 1}),
    ],
    ids=["boolean", "union", "invalid", "bytes", "decimal", "timestamp", "array", "map"],
)
def test_a_field_that_is_asked_for_has_its_default(
    cluster: Cluster, topic: Topic, kind: Any, default: Any, shown: Any
) -> None:
    def schema(**added: Any) -> dict[str, Any]:
        lines = {"type": "array", "items": ["null", with_defaults(record("Line"), **added)]}
        return with_defaults(record("Order", lines=lines), **added)

    registry, written = RegistryClient(cluster.registry().url), {"lines": [{}]}
    topic.write(written, keys=["a"], value_serializer=AvroSerializer(schema(), registry=registry))
    registry.register(f"{topic.name}-value", schema(new=(kind, default)))
    wanted = {"lines": [{"new": shown}], "new": shown}
    where = " and ".join(comparisons("value", wanted))
    assert_found(topic, [0], where=where)
    assert topic.read(where).values == topic.wait_for(where=where).values == [wanted]
    for table in (
        topic.to_arrow(where, metadata=False),
        topic.to_arrow(columns=list(wanted)),
        topic.read(where).to_arrow(metadata=False),
    ):
        assert table.to_pylist(maps_as_pydicts="strict") == [wanted]
    assert topic.read().values == [written]
