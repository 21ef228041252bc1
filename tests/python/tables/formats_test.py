"""Frames follow the schemas of Avro and Protobuf, and copied rows keep their format."""

import copy
import math
import pickle
from collections.abc import Callable
from dataclasses import replace
from datetime import date
from decimal import Decimal
from typing import Any

import pyarrow as pa
import pytest
from google.protobuf.struct_pb2 import Struct

from pabal import Cluster, Topic
from pabal.registry_client import RegistryClient
from pabal.schemas import AvroSerializer, ProtobufSerializer
from pabal.serializers import SerializationError

Avro = Callable[[Any], AvroSerializer]
DATE = {"type": "int", "logicalType": "date"}


@pytest.fixture(scope="module")
def url(cluster: Cluster) -> str:
    return cluster.registry().url


@pytest.fixture
def avro(url: str) -> Avro:
    return lambda schema: AvroSerializer(schema, registry=url)


def record(name: str, **types: Any) -> dict[str, Any]:
    """Returns a schema. A pair is the type and the default of a field."""
    fields = [
        {
            "name": field,
            **({"type": of[0], "default": of[1]} if type(of) is tuple else {"type": of}),
        }
        for field, of in types.items()
    ]
    return {"type": "record", "name": name, "fields": fields}


def stored(topic: Topic) -> list[object]:
    rows = topic.read(key_deserializer="bytes", value_deserializer="bytes")
    return [(row.key, row.value, row.timestamp, row.headers) for row in rows]


def test_old_records_get_the_defaults_of_new_fields(topic: Topic, avro: Avro) -> None:
    money = {"type": "bytes", "logicalType": "decimal", "precision": 4, "scale": 2}
    old = record("Sale", shop=record("Shop"))
    shop = record("Shop", since=(DATE, 1))
    new = record("Sale", shop=shop, unit=(["string", "null"], "USD"), tip=(money, "\xff"))
    row = {"shop": {"since": date(2026, 1, 1)}, "unit": None, "tip": Decimal(1)}
    topic.write([{"shop": {}}, None], value_serializer=avro(old))
    topic.write(row, value_serializer=avro(new))
    defaults = {"shop": {"since": date(1970, 1, 2)}, "unit": "USD", "tip": Decimal("-0.01")}
    for source in (topic, topic.read()):
        assert source.to_arrow(metadata=False).to_pylist() == [defaults, dict.fromkeys(row), row]


def test_types_do_not_depend_on_values(topic: Topic, wide: Topic, avro: Avro) -> None:
    days, event = {"type": "map", "values": DATE}, [record("A", a="int"), record("B", b=DATE)]
    serializer = avro(record("Sale", note=["null", "string"], days=days, event=event))
    row = {"note": None, "days": {"paid": date(2026, 1, 1)}, "event": {"a": 1}}
    topic.write([row], keys=[7], key_serializer=avro("int"), value_serializer=serializer)
    assert topic.to_arrow(columns=["key", *row]).schema.types == [
        pa.int64(),
        pa.string(),
        pa.map_(pa.string(), pa.date32()),
        pa.struct({"a": pa.int64(), "b": pa.date32()}),
    ]
    assert topic.to_pandas()["days"][0] == row["days"]
    wide.write(topic.to_arrow(columns=["days"]), value_serializer=avro(record("Sale", days=days)))
    assert wide.read().values == [{"days": row["days"]}]


def test_a_map_of_protobuf(topic: Topic, url: str) -> None:
    (message := Struct()).update({"cups": 2, "shop": {"name": "a"}})
    topic.write(
        [message],
        value_serializer=lambda _: ProtobufSerializer(Struct, registry=url).for_topic(
            message, topic.name
        ),
    )
    fields = dict(topic.to_arrow()["fields"][0].as_py())
    assert fields["cups"]["number_value"] == 2
    assert fields["shop"]["struct_value"]["fields"][0]["value"]["string_value"] == "a"


def test_damaged_avro_among_other_formats(topic: Topic, avro: Avro) -> None:
    serializer = avro(record("Sale", cups="int"))
    data = serializer.for_topic({"cups": 1}, topic.name)
    topic.write([data, data, data[:-1], b"\0\0\1\0\0\2", b'{"cups":2}'], value_serializer="bytes")
    topic.write([data[5:]], headers={"__value_schema_id": data[:5]}, value_serializer="bytes")
    with pytest.raises(SerializationError, match=r"offset 2 .*truncated"):
        topic.to_polars()
    with pytest.warns(RuntimeWarning, match="skipped 3 records"):
        assert topic.to_polars(on_error="skip")["cups"].to_list() == [1, 1, 1]


@pytest.fixture
def sales(topic: Topic, avro: Avro) -> Topic:
    serializer = avro(record("Sale", cups="int", heat="double"))
    rows = [{"cups": 1, "heat": math.nan}, {"cups": 2, "heat": 0.5}]
    topic.write(rows, key="cups", key_serializer=avro("int"), value_serializer=serializer)
    return topic


@pytest.mark.parametrize(
    "rows_of",
    [
        Topic.head,
        Topic.wait_for,
        iter,
        lambda topic: copy.deepcopy(topic.read("cups > 0")),
        lambda topic: pickle.loads(pickle.dumps(topic.read())),
        lambda topic: [replace(row, topic="other") for row in topic],
    ],
)
def test_copied_rows_keep_their_bytes(sales: Topic, wide: Topic, rows_of: Any) -> None:
    wide.write(rows_of(sales), partition=0)
    assert stored(wide) == stored(sales)


def test_a_new_key_leaves_the_value_as_it_is(sales: Topic, wide: Topic) -> None:
    wide.write(sales, key="cups", partition=0)
    assert wide.read().keys == ["1", "2"]
    assert [row[1] for row in stored(wide)] == [row[1] for row in stored(sales)]


def test_a_changed_row_is_written_as_it_is_now(sales: Topic, wide: Topic) -> None:
    rows = sales.tail(1)
    rows[0].value["cups"] = 9
    assert rows.to_polars()["cups"].to_list() == [9]
    assert pickle.loads(pickle.dumps(rows)) == rows
    wide.write(rows)
    assert wide.read().values == [{"cups": 9, "heat": 0.5}]
    assert stored(wide)[0][1][:5] == stored(sales)[0][1][:5]
    rows[0].value["milk"] = True
    with pytest.raises(ValueError, match=r"no field 'milk'.*value_serializer="):
        wide.write(rows)


@pytest.mark.parametrize(
    "copied", [lambda row: row, replace, copy.deepcopy, lambda row: pickle.loads(pickle.dumps(row))]
)
def test_a_pickle_lacks_what_was_removed(topic: Topic, wide: Topic, avro: Avro, copied) -> None:
    serializer = avro(record("Guest", who="string", card=["null", "string"]))
    guest, headers = {"who": "ann", "card": "4111-1111"}, {"token": b"hunter2"}
    topic.write([guest], keys=["ann@example.org"], value_serializer=serializer, headers=headers)
    row = copied(topic.read()[0])
    row.key, row.value["card"] = "guest", None
    row.headers.clear()
    pickled = pickle.dumps(row)
    assert [text for text in (b"4111", b"hunter2", b"example.org") if text in pickled] == []
    wide.write([pickle.loads(pickled)])
    assert wide.read().values == [{"who": "ann", "card": None}]
    assert stored(wide)[0][1][:5] == stored(topic)[0][1][:5]  # It keeps its schema.


def test_an_equal_value_of_another_type_is_a_change(sales: Topic) -> None:
    rows = pickle.loads(pickle.dumps(sales.tail(1)))
    rows[0].value["cups"] = 2.0
    assert rows.to_arrow()["cups"].type == pa.float64()


@pytest.mark.parametrize("new", [1000, 0.1 + 0.2, "next week", [True], Decimal("1.234")], ids=str)
def test_an_edited_field_has_the_type_of_its_value(topic: Topic, wide: Topic, new: Any) -> None:
    day, small = [date(2026, 1, 1)], pa.array([1], pa.int8())
    size = pa.DictionaryArray.from_arrays([0], ["S"], ordered=True)
    edited = {"day": day, "small": small, "size": size, "photo": [b"1"], "days": [day]}
    topic.write(pa.table({**edited, "kept": day}))
    (row,) = topic.read()
    row.value |= dict.fromkeys(edited, new)
    wide.write([row])
    expected = {**dict.fromkeys(edited, new), "kept": day[0]}
    assert wide.to_arrow(metadata=False).to_pylist() == [expected]


def test_an_edit_keeps_as_much_of_a_type_as_holds(topic: Topic, wide: Topic) -> None:
    price, took = Decimal("9.50"), pa.array([10**16 + 1], pa.duration("ns"))
    columns = {"lines": [[{"price": price, "n": 1}]], "price": [price], "took": took}
    topic.write(pa.table({**columns, "state": took, "at": pa.array([0], pa.timestamp("ms"))}))
    (row,) = topic.read()
    del row["lines"][0]["n"]
    row.value |= {"price": "1.555", "state": "Pending", "at": "2020-01-01T00:00:00.000123"}
    wide.write([row])
    table = wide.to_arrow(metadata=False)
    assert table["took"].combine_chunks() == took
    *values, at = table.drop_columns("took").to_pylist()[0].values()
    assert (*values, at.microsecond) == ([{"price": price}], Decimal("1.555"), "Pending", 123)


def test_a_copy_lists_the_columns_that_it_has(topic: Topic, wide: Topic) -> None:
    topic.write({"a": 1, "b": 2}, headers={"columns": '{"a":"int16","b":"int16"}'})
    topic.write(["7"])
    listed, text = topic.read()
    wide.write([replace(listed, value={"a": 1, "c": "x"}), replace(text, value=7)], partition=0)
    listed, number = wide.read()
    assert (listed.headers["columns"], number.value) == (b'{"a":"int16","c":"text"}', 7)


def test_a_filter_reads_avro_behind_the_fields_that_it_skips(topic: Topic, avro: Avro) -> None:
    fixed, tags = {"type": "fixed", "name": "Two", "size": 2}, {"type": "array", "items": "string"}
    types = [
        "boolean",
        "float",
        "double",
        DATE,
        "string",
        fixed,
        ["null", tags],
        record("In", n="int"),
    ]
    values = [True, 0.5, 0.5, date(2026, 1, 1), "tea", b"ab", ["x"], {"n": 1}]
    rows = [dict(zip("abcdefgh", values, strict=True), n=n) for n in range(3)]
    schema = record("Wide", **dict(zip("abcdefgh", types, strict=True)), n="int")
    topic.write(rows, value_serializer=avro(schema))
    for where in ("n == 1", "n == h.n", "a and n == 1", 'n == 1 and "2026" in value'):
        assert [row["n"] for row in topic.read(where)] == [1]


def test_latest_compares_keys_across_their_schemas(topic: Topic, avro: Avro) -> None:
    for kind in ("int", "long"):
        topic.write([kind], keys=[{"id": 1}], key_serializer=avro(record("Key", id=kind)))
    assert topic.read(latest=True).values == ["long"]


def test_a_copy_needs_a_registry(cluster: Cluster, sales: Topic, wide: Topic) -> None:
    with pytest.raises(ValueError, match="no schema registry is known"):
        Cluster.connect(cluster.bootstrap_servers).topic(wide.name).write(sales.head())


@pytest.mark.filterwarnings("error")
def test_a_client_and_its_url_are_one_registry(cluster: Cluster, sales: Topic, wide: Topic) -> None:
    client = RegistryClient(cluster.registry().url.replace("//", "//ann:secret@"))
    pickled = pickle.dumps(sales.read(registry=client))
    assert b"secret" not in pickled
    assert wide.write(pickle.loads(pickled)) == 2
