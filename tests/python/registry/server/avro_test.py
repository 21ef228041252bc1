"""Which Avro schemas are valid, equal and compatible."""

from __future__ import annotations

import itertools
import json
from typing import Any

import avro.schema
import pytest
from avro.compatibility import ReaderWriterCompatibilityChecker

from pabal.registry._server.avro import AvroSchema
from python.registry.server.samples import record, verdict

SIZE = {"type": "enum", "name": "Size", "symbols": ["S", "L"]}
HASH = {"type": "fixed", "name": "Hash", "size": 4}
PRICE = {"type": "bytes", "logicalType": "decimal", "precision": 6, "scale": 2}


def parsed(schema: Any) -> AvroSchema:
    return AvroSchema(json.dumps(schema), {})


def test_verdicts_are_those_of_apache_avro() -> None:
    simple = ["boolean", "int", "long", "float", "double", "string", "bytes", SIZE, HASH]
    simple += [SIZE | {"symbols": ["S"]}, SIZE | {"symbols": ["S"], "default": "S"}]
    simple += [HASH | {"size": 8}, HASH | {"name": "Digest"}]
    schemas = [record(), record(a=("int", 0)), record("Bill"), record("shop.Order")]
    schemas.append(record("Bill") | {"aliases": ["Order"]})
    schemas.append(record() | {"fields": [{"name": "b", "type": "int", "aliases": ["a"]}]})
    for one in simple:
        schemas += [one, ["null", one], record(a=one), ["null", record(a=one)]]
        schemas += [{"type": "array", "items": one}, {"type": "map", "values": one}]
        schemas.append(record(next=(["null", "Order"], None), a=one))
    both = [(parsed(one), avro.schema.parse(json.dumps(one))) for one in schemas]
    for (reader, their_reader), (writer, their_writer) in itertools.product(both, repeat=2):
        theirs = ReaderWriterCompatibilityChecker().get_compatibility(their_reader, their_writer)
        expected = theirs.compatibility.name == "compatible"
        assert (verdict(reader, writer) == "compatible") == expected, (reader.text, writer.text)
        names = [one.name.upper() for one in theirs.incompatibilities]
        # Avro compares a missing field with the whole record if its enum has a default.
        if not expected and not ('"default":"S"' in reader.text and "TYPE_MISMATCH" in names):
            assert any(name in verdict(reader, writer) for name in names), names


@pytest.mark.parametrize(
    ("reader", "writer", "reason"),
    [
        (record("Item", cups="int"), record("Item"), "item.cups: the writer lacks this field"),
        (record("Item", cups=("int", None)), record("Item"), "item.cups: the default does not"),
        ("int", "long", "item: long cannot be read as null or int"),
        (SIZE | {"symbols": ["S"]}, SIZE, "item: the reader lacks L"),
        (PRICE | {"scale": 3}, PRICE, "item: a decimal of scale 2"),
    ],
)
def test_a_refusal_names_the_field_within_a_union(reader: Any, writer: Any, reason: str) -> None:
    pair = (parsed(record(item=["null", one])) for one in (reader, writer))
    assert verdict(*pair).startswith(f"Order.{reason}")


@pytest.mark.parametrize(
    ("schema", "message"),
    [
        (record(cups="integer"), "field cups: unknown type 'integer'"),
        (record("an order"), "invalid name"),
        (record(a=SIZE, b=SIZE), "Size is defined twice"),
        (record() | {"fields": None}, "needs a list of fields"),
        (record() | {"fields": ["cups"]}, "a field must be an object"),
        (["int", "int"], "contains int twice"),
        (["int", ["long"]], "directly contain a union"),
        (SIZE | {"default": "M"}, "none of its symbols"),
        (HASH | {"size": -1}, "size of Hash"),
        ({"type": "array"}, "needs items"),
        (None, "a type must be a str"),
    ],
)
def test_an_invalid_schema_is_explained(schema: Any, message: str) -> None:
    with pytest.raises((TypeError, ValueError), match=message):
        parsed(schema)
