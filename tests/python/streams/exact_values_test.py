"""Decimals, dates and times reach Python and Arrow unchanged, or fail."""

import json
from dataclasses import make_dataclass
from datetime import date, datetime, time
from decimal import Decimal
from typing import Any
from uuid import UUID
from zoneinfo import ZoneInfo

import pandas
import polars
import pyarrow as pa
import pytest

from pabal import _core
from pabal._rows.column_types import Field, Type, type_named
from pabal._rows.row_types import row_type, typed, untyped

SEOUL = Type("timestamp", zone="Asia/Seoul")


def frame_of(column: str | Type, *values: object) -> _core.Frame:
    schema = (Field("x", type_named(column) if isinstance(column, str) else column),)
    return _core.Frame.decode("json", schema, [json.dumps({"x": x}).encode() for x in values])


@pytest.mark.parametrize(
    ("column", "text", "value", "arrow_type"),
    [
        ("decimal(8,2)", "-9.50", Decimal("-9.50"), pa.decimal128(8, 2)),
        ("decimal", "0.125", Decimal("0.125"), pa.decimal128(38, 3)),
        ("decimal(76,0)", "-" + "9" * 76, Decimal("-" + "9" * 76), pa.decimal256(76, 0)),
        ("date", "1969-12-31", date(1969, 12, 31), pa.date32()),
        ("date", "9999-12-31", date.max, pa.date32()),
        ("time", "23:59:59.999999", time.max, pa.time64("us")),
        ("timestamp", "2026-01-01T09:00:00", datetime(2026, 1, 1, 9), pa.timestamp("us")),
        (
            SEOUL,
            "2026-01-01T00:00:00Z",
            datetime(2026, 1, 1, 9, tzinfo=ZoneInfo("Asia/Seoul")),
            pa.timestamp("us", "Asia/Seoul"),
        ),
    ],
)
def test_a_value_goes_both_ways(column: Any, text: str, value: object, arrow_type: Any) -> None:
    frame = frame_of(column, text, None)
    rows, table = untyped(frame.schema), pa.table(frame)
    assert repr(frame.column("x")) == repr([value, None])
    assert (table["x"].type, table["x"].to_pylist()) == (arrow_type, [value, None])
    for given in (frame.to_pylist(), table, table.to_pandas(), pa.table({"x": [text, None]})):
        assert rows.frame(given).encode("json") == frame.encode("json")


def test_uuids_and_documents_are_objects() -> None:
    assert frame_of("uuid", str(UUID(int=1))).column("x") == [UUID(int=1)]
    assert frame_of("json", '{"a": 1}').column("x") == [{"a": 1}]


@pytest.mark.parametrize("column", ["date", "timestamp", "timestamptz", SEOUL])
def test_infinity_passes_through(column: Any) -> None:
    frame = frame_of(column, "-infinity", "infinity")
    for given in (frame.to_pylist(), pa.table(frame), polars.DataFrame(frame)):
        assert untyped(frame.schema).frame(given).encode("json") == frame.encode("json")


@pytest.mark.parametrize(("column", "text"), [("date", "+010000-01-01"), ("time", "24:00:00")])
def test_python_cannot_hold_everything(column: str, text: str) -> None:
    with pytest.raises(TypeError, match=f"Python's {column} cannot hold"):
        frame_of(column, text).to_pylist()


def test_the_rows_that_arrow_cannot_hold_are_named() -> None:
    frame = frame_of("decimal[]", ["1.5"], [], ["1", "NaN", "Infinity"], None, ["9" * 39])
    assert [row[:2] for row in frame.rows_unfit_for_arrow()] == [(2, "x"), (4, "x")]
    with pytest.raises(ValueError, match=r"column x: Arrow's decimal\(38,1\) cannot hold NaN"):
        pa.table(frame)
    assert len(pa.table(frame.take([0, 1, 3]))) == 3
    assert len(frame_of("time", "24:00").rows_unfit_for_arrow()) == 1


@pytest.mark.parametrize(
    ("column", "value"),
    [
        ("decimal", 0.1),
        ("decimal", True),
        ("decimal(8,2)", Decimal("0.125")),
        ("float64", 2**53 + 1),
        ("int16", 2**15),
        ("uuid", "tin"),
        ("timestamptz", pandas.Timestamp(1)),
        ("duration", pandas.Timedelta(1)),
        ("timestamp", datetime(2026, 1, 1, tzinfo=ZoneInfo("Asia/Seoul"))),
    ],
)
def test_nothing_is_rounded(column: str, value: object) -> None:
    rows = untyped((Field("x", type_named(column)),))
    for given in ([{"x": value}], pandas.DataFrame({"x": [value]})):
        with pytest.raises((TypeError, ValueError), match=r"(field|column) '?x"):
            rows.frame(given)


def test_texts_and_decimals_stand_for_each_other() -> None:
    for column, annotation, value in (("decimal", str, "1.50"), ("text", Decimal, Decimal("1.5"))):
        frame = frame_of(column, "1.50")
        rows = typed(make_dataclass("Row", [("x", annotation)]), frame.schema, "prices")
        assert rows.objects(frame)[0].x == value


@pytest.mark.parametrize("number", ["1.234567890123456789", str(2**70), '"NaN"'])
def test_json_data_keeps_its_numbers(number: str) -> None:
    rows, record = row_type(dict), f'{{"x":{number}}}'.encode()
    assert rows.encode(rows.decode([record])) == [record]
