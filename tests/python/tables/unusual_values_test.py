"""Unusual values and keys of tables."""

import json
import pickle
from datetime import datetime
from decimal import Decimal
from pathlib import Path
from typing import Any

import numpy as np
import pyarrow as pa
import pytest
from google.protobuf.duration_pb2 import Duration
from google.protobuf.wrappers_pb2 import Int32Value, Int64Value, UInt32Value

from pabal import Cluster, Topic
from pabal.schemas import AvroDeserializer, AvroSerializer, ProtobufDeserializer

Log = pytest.LogCaptureFixture
ORDER = {"item": "tea", "card": "1234"}
ITEM, CARD = ({"name": name, "type": "string"} for name in ORDER)


def record(*fields: object) -> dict[str, Any]:
    return {"type": "record", "name": "Order", "fields": list(fields)}


def stored(topic: Topic) -> list[object]:
    return [(found.key, found.value) for found in topic.search(order="oldest")]


@pytest.fixture
def url(cluster: Cluster) -> str:
    return cluster.registry().url


def test_sums_of_avro_integers_do_not_overflow(topic: Topic, url: str) -> None:
    tips = {"name": "tips", "type": {"type": "array", "items": "int"}}
    avro = AvroSerializer(record({"name": "won", "type": "int"}, tips), registry=url)
    topic.write([{"won": 2**30, "tips": [2**30] * 4}] * 4, value_serializer=avro)
    for frame in (topic.to_polars(), topic.read().to_polars(), topic.scan_polars().collect()):
        assert frame["won"].sum() == frame["tips"].list.sum()[0] == 2**32
    assert topic.to_arrow(schema={"won": pa.int32()})["won"].type == pa.int32()


@pytest.mark.parametrize("kind", [Int32Value, UInt32Value])
def test_sums_of_protobuf_integers_do_not_overflow(topic: Topic, kind: Any) -> None:
    topic.write([kind(value=2**30).SerializeToString()] * 4)
    assert topic.to_polars(value_deserializer=kind.FromString)["value"].sum() == 2**32


def test_floats_and_maps_of_a_schema(topic: Topic, url: str) -> None:
    tags = {"name": "tags", "type": {"type": "map", "values": "int"}}
    avro = AvroSerializer(record({"name": "heat", "type": "float"}, tags), registry=url)
    topic.write(row := {"heat": 0.5, "tags": {"a": 1}}, value_serializer=avro)
    old = pa.schema({"heat": pa.float64(), "tags": pa.struct({"a": pa.int64()})})
    new = pa.schema({"heat": pa.float32(), "tags": pa.map_(pa.string(), pa.int64())})
    assert topic.to_arrow(metadata=False, schema=old) == pa.Table.from_pylist([row], old)
    assert topic.to_arrow(metadata=False, schema=new) == pa.Table.from_pylist([row], new)
    assert topic.to_arrow(metadata=False).schema == new


def test_a_copy_has_what_its_deserializers_return(topic: Topic, wide: Topic) -> None:
    topic.write(ORDER, key="card")
    rows = topic.read(
        key_deserializer=lambda data: data[-2:],
        value_deserializer=lambda data: {"item": json.loads(data)["item"]},
    )
    pickled = pickle.dumps(rows)
    assert b"1234" not in pickled
    wide.write([*rows, *pickle.loads(pickled)])
    assert stored(wide) == [(b"34", b'{"item":"tea"}')] * 2


def test_a_copy_lacks_what_a_readers_schema_leaves_out(topic: Topic, wide: Topic, url: str) -> None:
    key = Duration(seconds=1, nanos=1234).SerializeToString()
    topic.write(
        ORDER, keys=[key], value_serializer=AvroSerializer(record(ITEM, CARD), registry=url)
    )
    avro, protobuf = AvroDeserializer(record(ITEM), registry=url), ProtobufDeserializer(Int64Value)
    wide.write(topic.read(key_deserializer=protobuf, value_deserializer=avro))
    assert stored(wide) == [(b'{"value":1}', b'{"item":"tea"}')]


def test_a_copy_keeps_the_bytes_if_nothing_is_left_out(topic: Topic, wide: Topic, url: str) -> None:
    avro = AvroSerializer(schema := record(ITEM, CARD), registry=url)
    topic.write(ORDER, keys=[7], key_serializer="long", value_serializer=avro)
    wide.write(topic.read(value_deserializer="bytes"))
    for reader in (None, AvroDeserializer(schema, registry=url), lambda _: ORDER):
        wide.write(topic.read(key_deserializer="long", value_deserializer=reader))
    assert stored(wide) == stored(topic) * 4


def test_a_text_is_not_the_id_of_something_else(topic: Topic, caplog: Log) -> None:
    topic.write(["mine", {"name": "ann"}, "an order"], keys=["1", {"user": 1}, {"order": 1}])
    assert topic.read(key=b"1").values == ["mine"]
    assert topic.read(key={"order": 1}).values == ["an order"]
    assert "ambiguous" not in caplog.text
    assert topic.count(key=1) == len(topic.search(key=1)) == 3
    assert caplog.text.count("ambiguous") == 1
    assert topic.count(key="1") == len(topic.search(key="1")) == 1


def test_a_text_with_and_without_quotes(topic: Topic, caplog: Log) -> None:
    topic.write([1, 2], keys=["a", '"a"'])
    assert (topic.read(key=b"a").values, topic.read(key='"a"').values) == ([1], [2])
    assert "ambiguous" not in caplog.text
    assert topic.read(key="a").values == [1, 2]
    assert "ambiguous" in caplog.text


def test_times_of_numpy_as_keys(topic: Topic) -> None:
    time = np.datetime64("2026-01-01T12:00", "ns")
    topic.write([1, 2], keys=[str(time), datetime(2026, 1, 1, 12)])
    topic.write([3, 4], keys=np.array([time] * 2))
    assert topic.read(key=time).keys == [str(time), *["2026-01-01T12:00:00"] * 3]


def test_times_of_a_file_as_keys(topic: Topic, tmp_path: Path) -> None:
    (path := tmp_path / "a.csv").write_text("n,at\n1,2026-01-01 12:00:00.5\n")
    topic.write(path, key=lambda row: row["at"])
    topic.write(path, key="at")
    old, new = topic.read()
    assert old["at"] == old.key != new.key


def test_maps_in_pandas(topic: Topic) -> None:
    topic.write(pa.table({"tags": pa.array([{"a": 1}], pa.map_(pa.string(), pa.int64()))}))
    assert topic.to_arrow().to_pandas()["tags"][0] == [("a", 1)]
    assert topic.to_pandas()["tags"][0] == {"a": 1}


@pytest.mark.parametrize(
    "odd", ["NaN", "-Infinity", "1" * 50, "0." + "1" * 90], ids=lambda t: t[:9]
)
def test_numbers_that_no_decimal_holds_are_text(
    topic: Topic, monkeypatch: pytest.MonkeyPatch, odd: str
) -> None:
    monkeypatch.setattr("pabal.tables._reading.scan._BATCH_RECORDS", 1)
    rows = [{"total": text, "parts": [text]} for text in ("9.5", odd, "1.25")]
    topic.write(rows, headers={"columns": '{"total":"decimal","parts":"decimal[]"}'})
    assert topic.to_polars(limit=1)["total"].to_list() == [Decimal("9.5")]
    assert topic.to_polars(metadata=False).to_dicts() == rows
