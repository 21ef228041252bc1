"""A frame that is written and read back is equal, and its records are plain JSON."""

import json
import math
import random
from collections.abc import Callable
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from typing import Any

import duckdb
import pandas as pd
import polars as pl
import pyarrow as pa
import pytest
from polars.testing import assert_frame_equal

from pabal import Cluster, Topic
from support.seed import SEED, seeds

INSTANTS = [0, -1, 1_700_000_000_123, 10**13 + 1]
SCALARS: list[tuple[Any, list[Any]]] = [
    (pl.Null, [None]),
    (pl.Boolean, [True, False]),
    (pl.Int8, [-128, 127]),
    (pl.UInt32, [0, 2**32 - 1]),
    (pl.Int64, [-(2**63), 2**63 - 1]),
    (pl.UInt64, [0, 2**64 - 1]),
    (pl.Float32, [0.1, 3e38, math.nan]),
    (pl.Float64, [1.0, 2.0]),
    (pl.Float64, [math.nan, math.inf, -math.inf, -0.0, 5e-324, 1e300, 0.1 + 0.2]),
    (pl.Decimal(38, 9), [Decimal("-0.000000001"), Decimal("9" * 29)]),
    (pl.String, ["", "NaN", "7", "2026-01-31", '서울\0"\\ud800\n🍵']),
    (pl.Binary, [b"", b"\xff\0"]),
    (pl.Date, [date.min, date.max]),
    (pl.Time, [time.min, time.max]),
    (pl.Datetime("ms"), INSTANTS),
    (pl.Datetime("us", "America/New_York"), INSTANTS),
    (pl.Datetime("ns"), [*INSTANTS, 2**63 - 1]),
    (pl.Datetime("ns", "Asia/Seoul"), INSTANTS),
    (pl.Duration("ms"), INSTANTS),
    (pl.Duration("ns"), [*INSTANTS, 2**63 - 1]),
    (pl.Categorical, ["tea", "차"]),
]
NAMES = ["key", "offset", "timestamp", "value", "partition", "headers", "_key", "Key", 'a."b', "값"]


def drawn_column(draw: random.Random, count: int, depth: int) -> pl.Series:
    if depth == 0:
        dtype, values = draw.choice(SCALARS)
        column = pl.Series(draw.choices(values, k=8), dtype=dtype)
    elif (shape := draw.choice(["struct", "list", "array"])) == "struct":
        column = pl.DataFrame({name: drawn_column(draw, 8, depth - 1) for name in "ab"}).to_struct()
    else:
        items = drawn_column(draw, 16, depth - 1)
        sizes = [2 if shape == "array" else draw.randrange(4) for _ in range(8)]
        column = pl.concat([items.slice(at, size).implode() for at, size in enumerate(sizes)])
        column = column.list.to_array(2) if shape == "array" else column
    return column.gather(pl.Series(draw.choices([*range(8), None, None], k=count), dtype=pl.UInt32))


@pytest.mark.parametrize("seed", seeds(4, of=12, first=SEED))
def test_random_frames(cluster: Cluster, topic: Topic, wide: Topic, seed: int) -> None:
    draw = random.Random(seed)
    count = draw.choice([1, 3, 40])
    columns = {name: drawn_column(draw, count, draw.choice([0, 0, 1, 2])) for name in NAMES}
    frame = pl.DataFrame(columns).with_row_index("n")
    assert wide.write(frame, key="n") == count
    other = cluster.topic(wide.name)
    assert_frame_equal(other.to_polars(metadata=False).sort("n"), frame, check_exact=True)
    assert_frame_equal(pl.DataFrame(other).select(frame.columns).sort("n"), frame, check_exact=True)
    topic.write(wide.read())
    assert_frame_equal(topic.to_polars(metadata=False).sort("n"), frame, check_exact=True)
    for row in wide.read(value_deserializer="bytes"):
        assert list(json.loads(row.value, parse_constant=pytest.fail)) == frame.columns


@pytest.mark.parametrize("count", [0, 9])
def test_every_scalar(topic: Topic, wide: Topic, count: int) -> None:
    kinds = [*SCALARS, (pl.Enum(["low", "mid", "high"]), ["high", "low"])]
    frame = pl.DataFrame(
        pl.Series(f"c{at}", [None, *values * 8][:count], dtype)
        for at, (dtype, values) in enumerate(kinds)
    )
    topic.write(frame.lazy())
    assert_frame_equal(topic.to_polars(metadata=False), frame, check_exact=True)
    assert_frame_equal(topic.to_polars(metadata=False, since="latest"), frame.clear())
    if wide.write(topic.read(), partition=0):
        assert_frame_equal(wide.to_polars(metadata=False), frame, check_exact=True)


def test_a_column_without_a_name(topic: Topic) -> None:
    topic.write(pl.DataFrame({"": [1], "*": [2]}))
    assert topic.to_polars(metadata=False).to_dicts() == [{"": 1, "*": 2}]


def test_the_json_has_the_usual_spellings(topic: Topic) -> None:
    at = pl.Series([1], dtype=pl.Datetime("ns", "Asia/Seoul"))
    topic.write(pl.DataFrame({"n": pl.Series([2**63], dtype=pl.UInt64), "at": at}))
    topic.write(pl.DataFrame({"n": [1], "price": [2.0], "city": ["서울"]}))
    typed, plain = topic.read(value_deserializer="string")
    assert typed.value == '{"n":9223372036854775808,"at":"1970-01-01T00:00:00.000000001Z"}'
    assert plain.value == '{"n":1,"price":2.0,"city":"서울"}'
    assert plain.headers == [("pabal.frame", b"")]


@pytest.mark.parametrize("index", [None, "at", ["city", "n"]])
def test_pandas(topic: Topic, index: Any) -> None:
    frame = pd.DataFrame(
        {
            "n": [1, 2, 3],
            "city": ["서울", None, ""],
            "price": [0.5, math.nan, math.inf],
            "large": pd.array([2**62 + 1, None, 0], "Int64"),
            "small": pd.array([1, 2, 3], "UInt8"),
            "flag": pd.array([True, None, False], "boolean"),
            "at": pd.to_datetime([1, None, 10**9], utc=True).tz_convert("Asia/Seoul"),
            "kind": pd.Categorical(["b", "a", None]),
            "size": pd.Categorical(["S", "L", "S"], ["S", "M", "L"], ordered=True),
            "unused": pd.Categorical(["b", "b", None], ["z", "b"]),
            "object": pd.Series(["x", None, "y"], dtype=object),
            "arrow": pd.array([1, None, 3], "int32[pyarrow]"),
            "tags": [[1, None], [], None],
        }
    )
    frame = frame.set_index(index) if index else frame
    topic.write(frame, key="n")
    pd.testing.assert_frame_equal(topic.to_pandas(metadata=False), frame, check_exact=True)


def test_an_index_with_the_name_of_a_column(topic: Topic) -> None:
    frame = pd.DataFrame({"id": [7, 5], "n": [1, 2]}).set_index("id", drop=False)
    topic.write(frame)
    pd.testing.assert_frame_equal(topic.to_pandas(metadata=False), frame)
    assert list(topic.to_pandas().index) == [0, 1]
    with pytest.raises(ValueError, match=r"index .* rename_axis"):
        topic.write(frame.assign(id=0))


def test_arrow(topic: Topic) -> None:
    pairs = [[("z", 0)], [("a", 1), ("b", None)], None, []]
    table = pa.table(
        {
            "map": pa.array(pairs, pa.map_(pa.string(), pa.uint64())),
            "long": pa.array([0, 10**60, -1, None], pa.decimal256(70, 2)),
            "time": pa.array([0, 1, 86_399, None], pa.time32("s")),
            "fine": pa.array([0, 1, 2, None], pa.time64("ns")),
            "half": pa.array([0, 0.5, 2, None]).cast(pa.float16()),
            "nothing": [{}, {}, None, {}],
        }
    )[1:]
    topic.write(table)
    assert topic.to_arrow(metadata=False) == table


def test_dicts_keep_the_types_that_json_lacks(topic: Topic) -> None:
    row = {"at": datetime.now(UTC), "wait": timedelta(1.5), "raw": [b"\0"], "n": 2**70}
    rows = [row | {"price": Decimal(price)} for price in ("1.5", "2.25")]
    topic.write(rows)
    assert topic.to_arrow(metadata=False).to_pylist() == rows


@pytest.mark.parametrize(
    "convert",
    [pl.DataFrame.to_pandas, pl.DataFrame.to_dicts, lambda one: duckdb.from_arrow(one.to_arrow())],
)
def test_all_sources_give_the_same_keys_and_times(
    topic: Topic, convert: Callable[..., Any]
) -> None:
    frame = pl.DataFrame({"n": [7, None], "s": ["", None], "at": [datetime(2026, 1, 31, 9)] * 2})
    for data in (frame, convert(frame)):
        for key in ("n", "s", "at", ["n", "s"]):
            topic.write(data, key=key, time="at")
    records = [(row.key, row.timestamp) for row in topic]
    assert records[:8] == records[8:]
    assert [key for key, _ in records[:4]] == ["7", None, "", None]


@pytest.mark.parametrize(
    "cells",
    [
        [date(2026, 1, 31), datetime(2026, 1, 31, 9)],
        [datetime(2026, 1, 31), datetime(2026, 1, 31, tzinfo=UTC)],
        [{"at": [date(2026, 1, 31)]}, {"at": [datetime(2026, 1, 31, 9)]}],
        [date(2026, 1, 31), 7],
        [time(9, tzinfo=UTC)],
        ["tea", b"mate"],
        [1, "many"],
        [2**70],
    ],
)
def test_objects_of_pandas_are_not_forced_into_one_type(topic: Topic, cells: list[Any]) -> None:
    with pytest.raises(TypeError, match=r"column mixed: .*astype"):
        topic.write(pd.DataFrame({"mixed": pd.Series(cells, dtype=object)}))


def test_a_missing_time_names_its_column(topic: Topic) -> None:
    with pytest.raises(ValueError, match="column at: "):
        topic.write(pl.DataFrame({"at": [datetime(2026, 1, 31), None]}), time="at")


def test_a_missing_text_in_a_series_is_a_tombstone(topic: Topic) -> None:
    topic.write(pd.Series(["tea", math.nan]))
    assert topic.read().values == ["tea", None]
