"""Serializers write the values of data frames so that any client reads them, or refuse them."""

import enum
import math
import re
from decimal import Decimal
from typing import Any

import numpy as np
import pandas as pd
import pyarrow as pa
import pytest

from pabal import serializers
from pabal.schemas import AvroDeserializer, AvroSerializer, JsonSchemaSerializer
from pabal.serializers import json_serializer

MISSING = [math.nan, np.float32("nan"), pd.NA, pd.NaT, np.datetime64("NaT", "ns"), np.ma.masked]


@pytest.mark.parametrize("missing", MISSING, ids=repr)
def test_missing_values_are_null_but_no_tombstone(missing: object) -> None:
    assert json_serializer({"a": [missing, "NaN"]}) == b'{"a":[null,"NaN"]}'
    assert json_serializer(missing) == b"null"
    assert JsonSchemaSerializer({"type": ["number", "null"]})(missing) == b"null"
    with pytest.raises(ValueError, match="None is not of type 'number'"):
        JsonSchemaSerializer({"type": "number"})(missing)


@pytest.mark.parametrize(
    ("value", "text"),
    [
        (np.uint64(2**64 - 1), "18446744073709551615"),
        ([np.bool_(True), np.float32(0.5), pa.scalar(7)], "[true,0.5,7]"),
        (np.array([[1.5, math.nan]]), "[[1.5,null]]"),
        ({np.int64(1): 2, math.nan: 3}, '{"1":2,"NaN":3}'),
        (pd.Timestamp(1, tz="UTC"), '"1970-01-01T00:00:00.000000001+00:00"'),
        (np.array([1, "NaT"], "datetime64[ns]"), '["1970-01-01T00:00:00.000000001",null]'),
    ],
)
def test_values_of_frames_as_json(value: object, text: str) -> None:
    assert json_serializer(value) == text.encode()


@pytest.mark.parametrize(
    "value", [math.inf, np.float32("-inf"), b"", np.timedelta64(1, "ns"), pd.Timedelta(1), 1j]
)
def test_what_json_cannot_express_is_refused_with_its_path(value: object) -> None:
    for serializer in (json_serializer, JsonSchemaSerializer({})):
        with pytest.raises((TypeError, ValueError), match=re.escape("$.a[1] ")):
            serializer({"a": [0, value]})


def test_a_circle_is_refused() -> None:
    circle: list[object] = []
    circle.append(circle)
    with pytest.raises(ValueError, match="contains itself"):
        json_serializer(circle)


def test_scalars_are_written_exactly_or_refused() -> None:
    color = enum.Enum("color", {"RED": "red"}, type=str)
    assert serializers.string_serializer(color.RED) == b"red"
    assert serializers.short_serializer(np.int64(258)) == b"\1\2"
    assert serializers.double_serializer(np.float32(2)) == serializers.double_serializer(2)
    with pytest.raises(ValueError, match="40000 does not fit in a 16-bit integer"):
        serializers.short_serializer(40_000)
    with pytest.raises(ValueError, match="would be rounded"):
        serializers.double_serializer(2**53 + 1)
    for wrong in (np.bool_(True), np.datetime64(1, "ns"), pd.NA, 1.0):
        with pytest.raises(TypeError, match="expected int"):
            serializers.long_serializer(wrong)


def record(name: str, **fields: object) -> dict[str, Any]:
    listed = [{"name": field, "type": kind} for field, kind in fields.items()]
    return {"type": "record", "name": name, "fields": listed}


def test_rows_of_a_frame_as_avro() -> None:
    time = {"type": "long", "logicalType": "timestamp-millis"}
    kinds = {"who": "string", "cups": "long", "at": time, "paid": "boolean"}
    schema = record("Order", **{name: ["null", kind] for name, kind in kinds.items()})
    full = {"who": "ann", "cups": 3, "at": pd.Timestamp(0, tz="UTC"), "paid": True}
    rows = [full, dict.fromkeys(full)]
    frame = pd.DataFrame(rows).astype({"paid": "boolean"})
    written = [AvroSerializer(schema)(row) or b"" for row in frame.to_dict("records")]
    assert list(map(AvroDeserializer(schema), written)) == rows


@pytest.mark.parametrize(
    ("kind", "value"),
    [
        ("long", 3.5),
        ("long", Decimal("3.5")),
        ("int", 2**31),
        ("double", 2**53 + 1),
        ("null", 5),
        ("float", 1e300),
        ("boolean", math.nan),
        ("boolean", pd.NaT),
        ("boolean", "false"),
    ],
)
def test_avro_alters_no_value(kind: str, value: object) -> None:
    schema = record("Outer", first=["null", record("Inner", a=kind)], second="Inner")
    with pytest.raises(ValueError, match=rf"\$\.second\.a: .* does not fit the Avro type {kind}"):
        AvroSerializer(schema)({"first": None, "second": {"a": value}})


@pytest.mark.parametrize(
    ("schema", "value"),
    [
        (["null", "float"], 1e300),
        (["null", "double"], 2**53 + 1),
        ({"type": "array", "items": "long"}, {3.5}),
        ({"type": "array", "items": "long"}, pd.Series([3.5])),
        ({"type": "array", "items": "string"}, "tea"),
        ({"type": "array", "items": "string"}, {"tea": 2}),
    ],
)
def test_avro_alters_no_value_in_a_union_or_array(schema: Any, value: object) -> None:
    with pytest.raises(ValueError, match="does not fit the Avro type"):
        AvroSerializer(schema)(value)
