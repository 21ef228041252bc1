"""The columns for the records of any producer, in frames and in DuckDB."""

import io
import json
import random
from datetime import UTC, date, datetime, timedelta
from functools import partial
from typing import Any

import duckdb
import polars as pl
import pyarrow as pa
import pytest
from google.protobuf.descriptor_pb2 import UninterpretedOption
from polars.testing import assert_frame_equal

from pabal import Cluster, Topic
from pabal.schemas import AvroSerializer, ProtobufSerializer
from pabal.serializers import SerializationError
from support.seed import SEED


@pytest.fixture(autouse=True)
def small_batches(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("pabal.tables._reading.scan._BATCH_RECORDS", 7)


def test_inference_agrees_with_polars(topic: Topic) -> None:
    draw = random.Random(SEED)
    choices: dict[str, list[Any]] = {
        "n": [1, None],
        "x": [1, 2, 3],
        "user": [None, {"id": 1}],
        "tags": [[], None],
    }
    rows = [
        {n: draw.choice(v) for n, v in choices.items() if draw.random() < 0.8} for _ in range(60)
    ]
    rows.append({"x": 2.5, "user": {"name": "ann"}, "tags": ["a"], "late": True, "never": None})
    lines = list(map(json.dumps, rows))
    topic.write(lines)
    expected = pl.read_ndjson(io.StringIO("\n".join(lines)), infer_schema_length=None)
    assert_frame_equal(topic.to_polars(metadata=False), expected, check_column_order=False)
    assert_frame_equal(pl.DataFrame(topic), topic.to_polars())


def test_a_frame_has_the_records_of_read(wide: Topic) -> None:
    wide.write([{"k": n % 9, "at": n * 7 % 20 * 1000} for n in range(80)], key="k", time="at")
    wide.write([None], keys=[3])
    since, until = (datetime.fromtimestamp(one, UTC) for one in (5, 15))
    options: Any
    for options in (
        {},
        {"since": 3, "until": 8, "partitions": [1, 3]},
        {"since": since, "until": until},
        {"latest": True},
        {"where": lambda row: row.offset % 2},
        {"where": "k > 4", "limit": 10},
    ):
        rows = [(r.partition, r.offset, r.key, r.value and r["k"]) for r in wide.read(**options)]
        frame = wide.to_polars(columns=["partition", "offset", "key", "k"], **options)
        assert frame.rows() == sorted(rows), options


@pytest.mark.parametrize(
    "bad", ['{"x": "n/a"}', '{"x": 9007199254740993}', '{"x": 1', "tea", "[1]", b"\xff", ""]
)
def test_a_record_that_does_not_fit_is_named_or_counted(topic: Topic, bad: object) -> None:
    topic.write([{"x": 1}, bad, *[{"x": 1}] * 9, {"x": 0.5}])
    with pytest.raises(SerializationError, match=f"{topic.name}-0 at offset 1 does not fit"):
        topic.to_arrow()
    with pytest.warns(RuntimeWarning, match="skipped 1 record;"):
        frame = topic.to_polars(on_error="skip")
    assert frame["offset"].to_list() == [0, *range(2, 12)]


@pytest.mark.parametrize(
    "bad",
    ['{"a": NaN}', '{"a": "\\ud800"}', '{"b":' * 99 + "1" + "}" * 99],
    ids=lambda one: one[:9],
)
def test_json_that_arrow_cannot_hold_is_shown_but_does_not_fit(topic: Topic, bad: str) -> None:
    topic.write([{"a": "tea"}, bad])
    assert b"tea" in topic.tail()._repr_html_().encode()
    with pytest.raises(SerializationError, match="at offset 1"):
        topic.to_arrow()


def test_the_caller_chooses_types_and_columns(topic: Topic) -> None:
    topic.write(['{"a": 1, "n": 1, "x": 0.10000000000000001, "day": "2026-01-31"}'])
    topic.write(['{"a": {"b": 1}, "n": 300, "pi": 3.14159265358979323846}'], headers={"h": "1"})
    assert topic.to_polars(metadata=False, schema={"a": str, "day": date, "pi": float}).rows() == [
        ("1", 1, 0.1, date(2026, 1, 31), None),
        ('{"b":1}', 300, None, None, 3.141592653589793),
    ]
    assert topic.to_polars(columns=["n", "headers"]).row(1) == (300, [{"key": "h", "value": b"1"}])
    with pytest.raises(SerializationError, match=r"offset 1 .* 'n'"):
        topic.to_polars(columns=["n"], schema={"n": pl.Int8})
    with pytest.raises(ValueError, match="no column 'm'"):
        topic.to_polars(columns=["m"])


@pytest.mark.parametrize("count", [1, 9])
@pytest.mark.parametrize(
    "values",
    [("abcd", b"x"), (timedelta(1), 5), ({"b": b"x"}, {"b": "abcd"}), ([5], [None, timedelta(1)])],
)
def test_types_that_look_alike_in_json_are_not_mixed(topic: Topic, values: Any, count: int) -> None:
    topic.write([{"a": values[0]}] * count + [{"a": values[1]}])
    read: Any
    for read in (
        topic.to_arrow,
        topic.read().to_arrow,
        partial(topic.to_arrow, value_deserializer="json"),
    ):
        with pytest.raises(SerializationError, match="only some records declare field 'a"):
            read()
        assert len(read(schema={"a": str})) == count + 1


def test_decoded_bytes_are_not_mixed_with_text(topic: Topic) -> None:
    topic.write([0, 1, 2])
    cells = [{"b": [b"x"]}, {"b": [None]}, {"b": ["abcd"]}]
    with pytest.raises(SerializationError, match=r"offset 2 .* field 'a\.b' as binary"):
        topic.to_arrow(value_deserializer=lambda data: {"a": cells[int(data)]})


def test_a_registry_leaves_binary_numbers_alone(cluster: Cluster, topic: Topic) -> None:
    data = [b"\0\0\0\7", b"ABCD", b"\0\0\0\0\0\0\0\7", b"\1"]
    topic.write(data, keys=data[::-1])
    frame = topic.to_polars(registry=cluster.registry().url)
    assert (frame["value"].to_list(), frame["key"].to_list()) == (data, data[::-1])


def test_a_time_without_a_zone_is_not_moved_into_the_chosen_one(topic: Topic) -> None:
    topic.write([{"at": one} for one in ("2026-01-31T09:00:00+09:00", None, "2026-01-31 09:00:00")])
    schema = {"at": pl.Datetime("us", "Asia/Seoul")}
    assert topic.to_polars(schema=schema, until=2)["at"].dt.hour().to_list() == [9, None]
    with pytest.raises(SerializationError, match=r"offset 2 .* 'at' has no time zone"):
        topic.to_polars(schema=schema)


def test_a_topic_takes_its_own_schema(topic: Topic) -> None:
    topic.write({"n": 1, "offset": "late"}, key="n")
    assert_frame_equal(topic.to_polars(schema=topic.schema), topic.to_polars())
    with pytest.warns(RuntimeWarning, match="key_deserializer="):
        topic.to_polars(schema={"key": int})


def test_types_that_polars_lacks(topic: Topic) -> None:
    times = pa.array([[0]], pa.list_(pa.timestamp("us", "+05:30")))
    topic.write(pa.table({"at": times, "wei": pa.array([2**130], pa.decimal256(76, 0))}))
    with pytest.raises(ValueError, match=r"column 'wei' .* schema="):
        topic.to_polars(columns=["wei"])
    with pytest.warns(RuntimeWarning, match=r"column 'at' is in UTC"):
        frame = topic.to_polars(metadata=False, schema={"wei": str})
    assert frame.rows() == [([datetime.fromtimestamp(0, UTC)], str(2**130))]


def test_the_limit_on_fields_allows_wide_records(
    topic: Topic, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("pabal.tables._reading.json_columns.MAX_COLUMNS", 5)
    topic.write(frame := pl.DataFrame({name: [1] for name in "abcdefgh"}))
    assert_frame_equal(topic.to_polars(metadata=False), frame)
    topic.write([{f"user{n}": 1} for n in range(3)])
    with pytest.raises(SerializationError, match="more than 5 different fields"):
        topic.to_polars()


def test_declared_types_widen(topic: Topic) -> None:
    schema = pl.Schema({"n": pl.Int8(), "kept": pl.Int8(), "size": pl.Enum(["S"])})
    topic.write(pl.DataFrame([(1, 1, "S")] * 9, schema, orient="row"))
    topic.write({"n": 300, "kept": 2, "size": "L"})
    frame = topic.to_polars(metadata=False)
    assert (frame.dtypes, frame.row(9)) == ([pl.Int64, pl.Int8, pl.Categorical], (300, 2, "L"))


@pytest.mark.parametrize(
    "header", ["{", '{"n": "tea"}', '{"n": []}', '{"n": 1}', '{"n": ["map", {}]}']
)
def test_an_invalid_declaration_is_a_warning(topic: Topic, header: str) -> None:
    topic.write({"n": 1}, headers={"pabal.types": header})
    with pytest.warns(RuntimeWarning, match="invalid header"):
        assert topic.to_polars(metadata=False).rows() == [(1,)]


@pytest.mark.parametrize(
    "values", [[1, 2], [1.0, 2.5], ["1", "2"], ["007", "null"], [b"a", b"\xff"], [None, True]]
)
def test_plain_values_are_one_column(topic: Topic, values: list[Any]) -> None:
    values = values[:1] * 9 + values[1:]
    topic.write(pl.Series(values))
    assert_frame_equal(topic.to_polars(metadata=False), pl.DataFrame({"value": values}))


def test_binary_keys(topic: Topic) -> None:
    topic.write({"n": 7}, key="n", key_serializer="integer")
    assert topic.to_polars()["key"].to_list() == topic.read(key=7).keys == [b"\0\0\0\7"]
    assert topic.to_polars(key_deserializer="integer")["key"].to_list() == [7]


def test_avro_and_protobuf_are_read_by_the_registry(
    cluster: Cluster, topic: Topic, wide: Topic
) -> None:
    url = cluster.registry().url
    day = {"name": "day", "type": {"type": "int", "logicalType": "date"}}
    schema = {"type": "record", "name": "Visit", "fields": [day, {"name": "raw", "type": "bytes"}]}
    frame = pl.DataFrame({"day": [date(2026, 1, 31)], "raw": [b"\xff"]})
    topic.write(frame, value_serializer=AvroSerializer(schema, registry=url))
    assert_frame_equal(topic.to_polars(metadata=False), frame)
    connected = Cluster.connect(cluster, registry=url)
    assert connected.topic(topic.name).tail().values == frame.to_dicts()
    with pytest.warns(RuntimeWarning, match="registry="):
        assert topic.to_polars(registry=None)["value"].dtype == pl.Binary
    part = {"name_part": "a", "is_extension": True}
    message = UninterpretedOption(negative_int_value=-(2**62), name=[part])
    wide.write([message], value_serializer=ProtobufSerializer(UninterpretedOption, registry=url))
    assert wide.to_polars(columns=["negative_int_value", "name"]).rows() == [(-(2**62), [part])]


def test_duckdb_follows_the_topic(wide: Topic) -> None:
    assert duckdb.sql("select count(*) from wide").fetchall() == [(0,)]
    wide.write([{"n": n} for n in range(50)], key="n")
    counts = duckdb.sql("select partition, count(*) from wide group by 1 order by 1").fetchall()
    assert counts == [(at, end) for at, (_, end) in enumerate(wide.offsets())]
    assert len(duckdb.sql("from wide limit 1").fetchall()) == 1
    wide.write({"n": 0.5, "late": "yes"})
    assert duckdb.sql("select sum(n), max(late) from wide").fetchall() == [(1225.5, "yes")]
    assert duckdb.sql("select count(*) from wide a join wide b using (n)").fetchall() == [(51,)]
    wide.write({"n": "many"}, partition=2)
    with pytest.raises(Exception, match="another type"):
        duckdb.sql("select sum(n) from wide").fetchall()
    assert duckdb.sql("select max(late) from wide").fetchall() == [("yes",)]
    wide.clear()
    wide.write({"n": "few"})
    assert duckdb.sql("select n from wide where n like 'f%'").fetchall() == [("few",)]


def test_a_type_that_changes_between_planning_and_reading_is_an_error(topic: Topic) -> None:
    topic.write({"n": 1})
    pa.RecordBatchReader.from_stream(topic)
    topic.write({"n": 0.5})
    with pytest.raises(ValueError, match="run the query again"):
        pa.table(topic)
    assert pa.table(topic)["n"].to_pylist() == [1, 0.5]
