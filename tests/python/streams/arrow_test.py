"""Frames to and from the tables of pyarrow, polars and pandas."""

from __future__ import annotations

import re
from dataclasses import asdict, dataclass, make_dataclass
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal
from typing import Any

import numpy
import pandas
import polars
import pyarrow as pa
import pytest

from pabal._rows.row_types import row_type

NOON = datetime(2026, 1, 1, 12, tzinfo=timezone.utc)
INTEGERS = [getattr(pa, f"{sign}int{bits}")() for sign in ("", "u") for bits in (8, 16, 32, 64)]
LONG = "a text that does not fit in a view"


@dataclass
class Point:
    x: int
    label: str | None = "none"


@dataclass
class Everything:
    flag: bool | None
    count: int | None
    share: float | None
    text: str | None
    data: bytes | None
    at: datetime | None
    took: timedelta | None
    points: list[Point] | None
    point: Point | None


ROWS = [
    Everything(True, 1, 0.5, LONG, b"\0", NOON, timedelta(1), [Point(1), Point(2)], Point(3, None)),
    Everything(*[None] * 9),
    Everything(False, -1, 2.0, "", b"", NOON, timedelta(0), [], Point(4)),
] * 4


def read(annotation: object, array: Any) -> list[object]:
    rows = row_type(make_dataclass("Row", [("x", annotation)]))
    return [row.x for row in rows.objects(rows.frame(pa.table({"x": array})))]


@pytest.mark.parametrize("count", [0, len(ROWS)])
def test_libraries_read_a_frame_and_give_it_back(count: int) -> None:
    rows, given = row_type(Everything), ROWS[:count]
    table = pa.table(rows.frame(given))
    table.validate(full=True)
    assert table.to_pylist() == [asdict(row) for row in given]
    for other in (table, polars.DataFrame(rows.frame(given)), table.to_pandas()):
        assert rows.objects(rows.frame(other)) == given


def test_slices_and_chunks_are_read() -> None:
    rows = row_type(Everything)
    table = pa.table(rows.frame(ROWS))
    chunks = pa.concat_tables([table.slice(9), table.slice(1, 4)])
    assert rows.objects(rows.frame(chunks)) == ROWS[9:] + ROWS[1:5]


@pytest.mark.parametrize(
    ("annotation", "arrow_type", "value"),
    [
        *[(int, each, 100) for each in INTEGERS],
        (int, pa.int8(), -100),
        (int, pa.float64(), 3),
        (float, pa.uint64(), 2**63),
        (float, pa.float32(), -1.5),
        *[(str, each, LONG) for each in (pa.string(), pa.large_string(), pa.string_view())],
        (str, pa.string_view(), "short"),
        (str, pa.dictionary(pa.uint8(), pa.string()), "tea"),
        *[(bytes, each, b"ab") for each in (pa.binary(), pa.binary(2), pa.binary_view())],
        *[(datetime, pa.timestamp(unit, "Asia/Tokyo"), NOON) for unit in ("s", "ms", "us", "ns")],
        *[(timedelta, pa.duration(unit), timedelta(-1)) for unit in ("s", "ms", "us", "ns")],
        *[(date, each, date(1969, 12, 31)) for each in (pa.date32(), pa.date64())],
        *[(Decimal, pa.decimal128(30, 2), Decimal(each)) for each in ("-0.05", "0.00", "120.50")],
        (float, pa.decimal128(5, 1), Decimal("1.5")),
        *[(list[int], each, [1, 2]) for each in (pa.list_(pa.int8()), pa.list_(pa.int64(), 2))],
        (dict, pa.struct({"a": pa.list_(pa.int32())}), {"a": [1]}),
        (int, pa.null(), None),
    ],
)
def test_arrow_types_are_converted(annotation: Any, arrow_type: Any, value: object) -> None:
    array = pa.array([value, None, value], arrow_type).slice(1)
    assert read(annotation | None, array) == [None, value]


def test_half_floats_and_json_texts_are_converted() -> None:
    values = [1.5, -(2**-24), float("inf")]
    assert read(float, pa.array(numpy.array(values, numpy.float16))) == values
    assert read(Any, pa.array(['{"a": 1}', None])) == [{"a": 1}, None]


def test_columns_are_found_by_name() -> None:
    rows = row_type(Point)
    table = pandas.DataFrame({"other": [object.__name__], "x": [1]}, index=[7])
    assert rows.objects(rows.frame(table)) == [Point(1, "none")]
    with pytest.raises(TypeError, match="column x is missing"):
        rows.frame(polars.DataFrame({"label": ["a"]}))
    with pytest.raises(TypeError, match="expected a table with named columns"):
        rows.frame(pa.chunked_array([[1]]))


@pytest.mark.parametrize(
    ("annotation", "array", "message"),
    [
        (int, pa.array(["1"]), "column x has the type str; expected int"),
        (int, pa.array([1.5]), "column x has the value 1.5, which is not an int"),
        (int, pa.array([2**63], pa.uint64()), "column x has an integer that does not fit"),
        (int, pa.array([None, 1]), "column x has a null, but its field is not optional"),
        (Point, pa.array([{"x": "1"}]), "column x.x has the type str"),
        (datetime, pa.array([2**62], pa.timestamp("s")), "column x has a time that is out of"),
        (datetime, pa.array([2**62], pa.timestamp("us")), "cannot hold +148108"),
        (dict, pa.array(["{"]), "column x has a text that is not JSON"),
        (int, pa.array([1], pa.time32("s")), "column x has the type time; expected int"),
    ],
)
def test_a_wrong_column_is_named(annotation: object, array: Any, message: str) -> None:
    with pytest.raises((TypeError, ValueError), match=re.escape(message)):
        read(annotation, array)
