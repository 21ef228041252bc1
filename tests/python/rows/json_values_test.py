"""The JSON reader and writer of `pabal._rows`."""

import copy
import math
import pickle
from dataclasses import dataclass
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal
from uuid import UUID

import pytest

from pabal._rows.json_values import from_json, to_json


@pytest.mark.parametrize(
    "number", ["1.234567890123456789", str(2**70), "1E400", "9.50", "0.00001", "1e5", "-0.0", "2.5"]
)
def test_a_number_keeps_its_digits(number: str) -> None:
    for text in (number, f'{{"a":[{{"b":{number}}},null,true,"é\\n"]}}'):
        document = from_json(f" {text}\n".encode())
        assert to_json(document) == text
        assert to_json(copy.deepcopy(document)) == text
        assert to_json(pickle.loads(pickle.dumps(document))) == text


@dataclass
class Reading:
    level: float
    day: date


def test_other_values_are_spelled_as_in_change_records() -> None:
    seoul = timezone(timedelta(hours=9))
    values = [
        (-math.inf, '"-Infinity"'),
        (Decimal("1E-8"), '"0.00000001"'),
        (Decimal("NaN"), '"NaN"'),
        (UUID(int=1), '"00000000-0000-0000-0000-000000000001"'),
        (datetime(2026, 1, 31, 9, tzinfo=seoul), '"2026-01-31T00:00:00Z"'),
        (timedelta(microseconds=-1), "-0.000001"),
        (b"\xff", '"/w=="'),
        (Reading(math.nan, date(2026, 1, 31)), '{"level":"NaN","day":"2026-01-31"}'),
        ({1: (math.nan,), None: 2}, '{"1":["NaN"],"null":2}'),
    ]
    assert [to_json(value) for value, _ in values] == [text for _, text in values]


def test_what_is_not_json_is_refused() -> None:
    circle: list[object] = []
    circle += [circle, circle]
    with pytest.raises(ValueError, match="contains itself"):
        to_json(circle)
    with pytest.raises(TypeError, match="a set cannot be written"):
        to_json({"a": {1}})
    for data in (b"", b"{} x", b"\xff", b"[" * 100_000):
        with pytest.raises(ValueError, match="the key is not JSON"):
            from_json(data, "the key")
