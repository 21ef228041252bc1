"""The table that every writer writes: a column for each type, with two values and a null.

Where they can, the two values are in the opposite order as text.
"""

from collections.abc import Iterable
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from typing import Any, NamedTuple
from zoneinfo import ZoneInfo

import pyarrow as pa

Row = dict[str, Any]

KEYS = {"no_key": [], "one_field": ["id"], "two_fields": ["id", "shop"]}
LOW, HIGH, NULL = 1, 2, 3  # The ids of the rows.


class Sample(NamedTuple):
    """The type and the values of a column. A decimal without declared digits has no type."""

    type: pa.DataType | None
    low: Any
    high: Any


def _times(zone: Any) -> tuple[datetime, datetime]:
    return datetime(2024, 1, 1, 8, tzinfo=zone), datetime(2024, 1, 1, 8, 0, 0, 500001, tzinfo=zone)


_PRICES = Decimal("9.50"), Decimal("10.25")
_DAYS = date(1969, 12, 31), date(2024, 2, 29)
SAMPLES = {
    "boolean": Sample(pa.bool_(), False, True),
    "int8": Sample(pa.int8(), 9, 127),
    "int32": Sample(pa.int32(), 9, 2**31 - 1),
    "int64": Sample(pa.int64(), 2**53, 2**53 + 1),
    "uint64": Sample(pa.uint64(), 9, 2**64 - 1),
    "float32": Sample(pa.float32(), 9.5, 10.25),
    "float64": Sample(pa.float64(), 9.0, 10.000000000000002),
    "money": Sample(pa.decimal128(8, 2), *_PRICES),
    "numeric": Sample(None, Decimal("9.5"), Decimal("10.00000000000000000001")),
    "text": Sample(pa.string(), '"tea", \\', "서울"),
    "digits": Sample(pa.string(), "010", "9"),
    "category": Sample(pa.dictionary(pa.int32(), pa.string()), "jam", "tea"),
    "bytes": Sample(pa.binary(), b"\0a", b"\xff"),
    "date": Sample(pa.date32(), *_DAYS),
    "clock": Sample(pa.time64("us"), time(9), time(9, 0, 0, 1)),
    "naive": Sample(pa.timestamp("us"), *_times(None)),
    "nanos": Sample(pa.timestamp("ns"), *_times(None)),
    "utc": Sample(pa.timestamp("us", "UTC"), *_times(UTC)),
    "seoul": Sample(pa.timestamp("us", "Asia/Seoul"), *_times(ZoneInfo("Asia/Seoul"))),
    "duration": Sample(pa.duration("us"), timedelta(seconds=9), timedelta(seconds=10.000001)),
    "integers": Sample(pa.list_(pa.int64()), [9, 1], [10]),
    "dates": Sample(pa.list_(pa.date32()), [_DAYS[0]], [_DAYS[1]]),
    "structure": Sample(pa.struct({"at": pa.timestamp("us")}), *({"at": t} for t in _times(None))),
}


def rows_with(names: Iterable[str]) -> list[Row]:
    """Returns the three rows, with these columns after those of the keys."""
    return [
        {"id": LOW, "shop": "a", **{name: SAMPLES[name].low for name in names}},
        {"id": HIGH, "shop": "a", **{name: SAMPLES[name].high for name in names}},
        {"id": NULL, "shop": "b", **dict.fromkeys(names)},
    ]


def table_with(names: Iterable[str]) -> pa.Table:
    """Returns the same rows as a table."""
    types = {"id": pa.int64(), "shop": pa.string(), **{name: SAMPLES[name].type for name in names}}
    return pa.Table.from_pylist(rows_with(names), pa.schema(types))


def is_same(got: Any, wanted: Any) -> bool:
    """Whether two values are equal and of one class, unlike 1, 1.0 and True."""
    if not isinstance(got, type(wanted)) or got != wanted:
        return False
    if isinstance(wanted, dict):
        return all(is_same(got[name], wanted[name]) for name in wanted)
    return not isinstance(wanted, list) or all(map(is_same, got, wanted, strict=False))
