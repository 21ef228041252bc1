"""Avro is read exactly as fastavro reads it, also where it is damaged or unusual."""

import io
import pickle
from collections.abc import Callable
from random import Random
from typing import Any
from uuid import UUID

import fastavro
import pytest

from pabal.registry._schemas.avro_objects import ParsedAvro
from pabal.schemas import AvroDeserializer
from python.rows.avro_plan_test import logical, random_value
from support.seed import SEED

CHAIN = {"type": "record", "name": "a.Link", "fields": [{"name": "next", "type": ["null", "Link"]}]}
FIXED_ID = logical("fixed", "uuid", name="Id", size=16)


def encoded(schema: Any, value: object) -> bytes:
    fastavro.schemaless_writer(out := io.BytesIO(), schema, value)
    return out.getvalue()


def by_fastavro(schema: Any, data: bytes) -> object:
    value = fastavro.schemaless_reader(source := io.BytesIO(data), schema)
    if source.read():
        raise ValueError("the value is followed by more")
    return value


def outcome(read: Callable[..., object], *arguments: object) -> object:
    """Returns the ``repr``, which tells 1 from 1.0 and is equal for NaN, or the kind of error."""
    try:
        return repr(read(*arguments))
    except Exception as error:
        return type(error)


def check_with_damaged_copies(schema: Any, data: bytes, random: Random) -> None:
    parsed, read = fastavro.parse_schema(schema), AvroDeserializer(schema)
    assert repr(ParsedAvro(parsed).objects.of_value(data)) == repr(by_fastavro(parsed, data))
    for at in random.choices(range(len(data) + 1), k=8):
        for damaged in (data[:at], data[:at] + random.randbytes(1) + data[at + 1 :]):
            assert outcome(read, damaged) == outcome(by_fastavro, parsed, damaged), damaged


@pytest.mark.parametrize("count", [400, pytest.param(20_000, marks=pytest.mark.exhaustive)])
def test_random_values(count: int) -> None:
    for seed in range(SEED, SEED + count):
        schema, value = random_value(random := Random(seed))
        # The core leaves an array to fastavro if its items have no bytes.
        if "'fields': []" not in repr(schema):
            check_with_damaged_copies(schema, encoded(schema, value), random)


@pytest.mark.parametrize(
    ("schema", "data"),
    [
        ("null", b""),
        ({"type": "record", "name": "Empty", "fields": []}, b""),
        ({"type": "error", "name": "Oops", "fields": [{"name": "code", "type": "int"}]}, b"\2"),
        ("int", encoded("long", -(2**63))),
        (CHAIN, b"\2\2\0"),
        (["null", "string", FIXED_ID, {"type": "array", "items": "Id"}], b"\6\2" + bytes(17)),
        (logical("string", "uuid"), encoded("string", str(UUID(int=7)))),
        (logical("fixed", "duration", name="Period", size=12), bytes([1, 0, 0, 0] * 3)),
        (logical("fixed", "decimal", name="Price", size=2, precision=3, scale=1), b"\x7f\xff"),
        (logical("long", "timestamp-nanos"), b"\2"),
        (logical("string", "date"), b"\2a"),
        ({"type": "array", "items": "int"}, bytes([3, 4, 2, 4, 2, 6, 0])),  # Blocks with sizes.
        ({"type": "map", "values": "null"}, b"\6\2b\2a\2b\0"),
    ],
)
def test_rare_types_and_encodings(schema: Any, data: bytes) -> None:
    check_with_damaged_copies(schema, data, Random(SEED))


@pytest.mark.parametrize(
    ("schema", "data"),
    [
        (CHAIN, b"\2" * 70 + b"\0"),
        ({"type": "array", "items": "null"}, b"\6\0"),
        ({"type": "array", "items": "null"}, b"\xfe" * 8 + b"\1\0"),
        (logical("int", "date"), encoded("int", 2**30)),
        ("string", b"\2\xff"),
    ],
)
def test_fastavro_decides_what_the_core_refuses(schema: Any, data: bytes) -> None:
    with pytest.raises(ValueError, match="invalid or unusual"):
        ParsedAvro(schema).objects.of_value(data)
    assert outcome(AvroDeserializer(schema), data) == outcome(by_fastavro, schema, data)


def test_a_program_can_add_a_logical_type_at_any_time(monkeypatch: pytest.MonkeyPatch) -> None:
    read = AvroDeserializer(logical("int", "weight", unit="g"))
    assert read(b"\x0e") == 7
    readers = fastavro.read.LOGICAL_READERS
    monkeypatch.setitem(readers, "int-weight", lambda data, schema, _: f"{data} {schema['unit']}")
    assert read(b"\x0e") == "7 g"


def test_a_used_schema_can_be_pickled() -> None:
    parsed = ParsedAvro(fastavro.parse_schema(CHAIN))
    assert parsed.read(b"\0") == pickle.loads(pickle.dumps(parsed)).read(b"\0") == {"next": None}


@pytest.mark.parametrize("name", ["map", "array", "record", "fixed"])
def test_a_type_may_have_the_name_of_a_kind(name):
    schema = {"type": "record", "name": name, "fields": [{"name": "next", "type": ["null", name]}]}
    assert ParsedAvro(schema).read(b"\2\2\0") == {"next": {"next": {"next": None}}}
