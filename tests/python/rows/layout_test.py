"""Layouts in headers, the widening of types, and keys that are compared by value."""

from datetime import date, datetime, timedelta, timezone
from decimal import Decimal
from itertools import product

import pyarrow as pa
import pytest

from pabal._keys.values import is_key
from pabal._rows.arrow_types import arrow_type, field_type
from pabal._rows.column_types import NULL, TEXT, type_named
from pabal._rows.decoding import decode
from pabal._rows.inference import widened
from pabal._rows.layout import Layout, layout_of

INTEGERS = [pa.type_for_alias(f"{sign}int{bits}") for sign in ("", "u") for bits in (8, 16, 32, 64)]
TYPES = [
    *INTEGERS,
    *map(
        pa.type_for_alias, ("halffloat", "float", "binary", "date64", "time32[s]", "duration[ns]")
    ),
    *(pa.timestamp(*both) for both in product(("s", "us", "ns"), (None, "UTC", "Asia/Seoul"))),
    pa.decimal256(50, 3),
    pa.dictionary(pa.int32(), pa.string()),
    pa.map_(pa.string(), pa.struct({"days": pa.list_(pa.date32(), 2)})),
]


@pytest.mark.parametrize("is_complete", [False, True])
def test_a_layout_comes_back_from_its_headers(is_complete):
    columns = {str(kind): field_type(kind) for kind in TYPES}
    layout = Layout(columns, {"shop": TEXT, "till": NULL}, ("int8",), is_complete)
    assert layout_of([("trace", b"1"), *layout.headers()]) == layout
    assert list(map(arrow_type, columns.values())) == TYPES


def test_widened_integers_hold_the_limits_of_both_types():
    for first, second in product(INTEGERS, repeat=2):
        wider = arrow_type(widened(field_type(first), field_type(second)))
        for kind in (first, second):
            least = -(2 ** (kind.bit_width - 1)) if pa.types.is_signed_integer(kind) else 0
            limits = [least, least + 2**kind.bit_width - 1]
            assert pa.array(limits, wider).to_pylist() == limits


def test_the_columns_of_a_result_win_over_the_types_of_its_input():
    inherited = ("pabal.types", b'{"at":"timestamp[us]","gone":"date32[day]"}')
    layout = layout_of([inherited, ("columns", b'{"at":"date"}')])
    assert layout.columns == {"at": type_named("date")}


def test_a_renamed_row_of_a_frame_does_not_claim_to_list_all_columns():
    headers = [("pabal.types", b'{"day":"date32[day]"}')]
    change = decode(None, b'{"n":1,"day":"2026-01-31"}', headers)
    assert change.renamed(str.upper).encoded(headers)[2] == [
        ("pabal.types", b'{"DAY":"date32[day]"}')
    ]


SEOUL = datetime(2026, 1, 31, 21, tzinfo=timezone(timedelta(hours=9)))


@pytest.mark.parametrize(
    ("wanted", "equal", "others"),
    [
        (1, ["1", '{"id": 1}', '{"schema":null,"payload":1}'], ["01", "true", '{"id":1,"n":2}']),
        ("a", ["a", '{"id":"a"}'], ["A", '"a"', '{"id":null}', '["a"]']),
        (
            {"shop": "a", "id": 1},
            ['[1,"a"]', '{"id":1,"shop":"a"}'],
            ['["a",1]', '{"x":1,"y":"a"}'],
        ),
        ([1, None], ["[1,null]", '{"id":1,"shop":null}'], ['[1,"null"]', "1"]),
        (Decimal("9.5"), ["9.50", '{"id":"9.500"}'], ["9.51", "tea"]),
        (date(2026, 1, 31), ["2026-01-31", '{"id":"2026-01-31"}'], ["2026-01-30"]),
        (SEOUL, ["2026-01-31T12:00:00Z", '"2026-01-31T12:00:00.000Z"'], ["2026-01-31T21:00:00Z"]),
    ],
)
def test_keys_are_compared_by_value(wanted, equal, others):
    layout = Layout(key={"id": NULL, "shop": NULL})
    assert [key for key in equal + others if is_key(wanted, key.encode(), layout)] == equal
