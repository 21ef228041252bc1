"""`AvroSerializer` writes the same bytes as fastavro, and names the place of a misfit."""

import io
from array import array
from random import Random

import fastavro
import numpy as np
import pytest

from pabal.schemas import AvroSerializer
from python.registry.schemas.frame_serializers_test import record
from python.rows.avro_plan_test import random_value
from support.seed import SEED


def name_of(schema):
    return schema if isinstance(schema, str) else schema.get("name", schema["type"])


def test_random_values_alone_and_in_unions():
    for seed in range(SEED, SEED + 500):
        random = Random(seed)
        pairs = [random_value(random) for _ in range(4)]
        branches = {name_of(one[0]): one for one in pairs if not isinstance(one[0], list)}
        union = ["null", *(schema for schema, _ in branches.values())]
        random.shuffle(union)
        cases = [*pairs, *((union, value) for _, value in branches.values())]
        cases += [(union, (name, value)) for name, (_, value) in branches.items()]
        schema, value = random.choice(cases)
        schema, row = record("Row", field=schema), {"field": value}
        fastavro.schemaless_writer(out := io.BytesIO(), schema, row, strict=True)
        assert AvroSerializer(schema)(row) == out.getvalue(), f"seed {seed}"


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ({}, "$.lines[0].tea is missing"),
        ({"tea": "green", "cups": 2}, "$.lines[0] has no field 'cups'; it has tea"),
        ({"tea": 2}, "$.lines[0].tea: 2 does not fit the Avro type null or string"),
        ("green", "$.lines[0]: 'green' does not fit the Avro type record"),
    ],
)
def test_a_misfit_is_named(line, message):
    lines = {"type": "array", "items": record("Line", tea=["null", "string"])}
    with pytest.raises(ValueError, match="lines") as raised:
        AvroSerializer(record("Order", lines=lines))({"lines": [line]})
    assert str(raised.value) == message


@pytest.mark.parametrize("data", [np.array([1, 2], "u1"), array("B", [1, 2]), memoryview(b"\1\2")])
def test_a_buffer_of_bytes_is_bytes(data):
    assert AvroSerializer(record("Row", data="bytes"))({"data": data}) == b"\4\1\2"


@pytest.mark.parametrize("value", [np.array([1, 2]), np.datetime64(1, "s"), np.uint8(1), [1], 2])
def test_other_values_are_not_bytes(value):
    with pytest.raises(ValueError, match="does not fit the Avro type bytes"):
        AvroSerializer(record("Row", data="bytes"))({"data": value})


@pytest.mark.parametrize("name", ["timestamp-nanos", "local-timestamp-nanos"])
def test_the_nanoseconds_of_numpy(name):
    serializer = AvroSerializer({"type": "long", "logicalType": name})
    assert serializer(np.datetime64(7, "ns")) == serializer(7)
    with pytest.raises(ValueError, match="does not fit"):
        serializer(np.datetime64("NaT", "ns"))


def test_a_record_that_names_another_type_is_refused():
    serializer = AvroSerializer(["null", record("shop.Order", id="long")])
    assert serializer({"-type": "shop.Order", "id": 1}) == serializer({"id": 1})
    with pytest.raises(ValueError, match=r"does not fit the Avro type shop\.Order"):
        serializer({"-type": "shop.Refund", "id": 1})
