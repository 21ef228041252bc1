"""A value reaches a lake or a file unchanged, or its record is rejected with the reason."""

import json
import math
from datetime import UTC, date, datetime, time
from decimal import Decimal

import pyarrow as pa
import pytest

from python.connect.sinks.targets import COLUMNAR, TEXT, IcebergTarget, Target, debezium, record

every_lake = pytest.mark.parametrize("kind", COLUMNAR)

REJECTED = sentinel("REJECTED")
LONG = "1.234567890123456789"
NOON = datetime(2026, 1, 31, 12, tzinfo=UTC)
# For each type, some JSON and what is stored for it.
VALUES: dict[str, dict[str, object]] = {
    "int64": {'"501"': 501, "1e2": 100, '"00501"': REJECTED, '"1_0"': REJECTED, "2.5": REJECTED},
    "float64": {
        "0.30000000000000004": 0.1 + 0.2,
        "1.2345678901234568e+17": 1.2345678901234568e17,
        '"-Infinity"': -math.inf,
        "5e-324": 5e-324,
        **dict.fromkeys((LONG, "9007199254740993", "1e999", "1e-999", '"01.5"'), REJECTED),
    },
    "decimal(8,2)": {"9.5": Decimal("9.50"), '"00501"': REJECTED, "0.004": REJECTED},
    "decimal": dict.fromkeys((f'"{LONG}"', LONG), Decimal(LONG)),
    "text": {'"00501"': "00501", "9.50": "9.50", '"\\ud83c\\udf75"': "🍵", '"\\ud83c"': REJECTED},
    "variant": {
        '"1"': '"1"',
        "1": "1",
        f'{{"a b": [{LONG}, "\\" "]}}': f'{{"a b":[{LONG},"\\" "]}}',
    },
    "bytes": {'"AP8="': b"\0\xff", '""': b"", '"tea"': REJECTED},
    "date": {'"2026-01-31"': NOON.date(), '"2026-02-30"': REJECTED, "20484": REJECTED},
    "time": {'"24:00:00"': "24:00:00"},
    "duration": {"-90.000001": "-90.000001"},
    "timestamptz": {
        '"2026-01-31T21:00:00.000000000+09:00"': NOON,
        **dict.fromkeys(
            ('"2026-01-31T12:00:00.0000001Z"', '"2016-12-31T23:59:60Z"', "5"), REJECTED
        ),
    },
    "int32[][]": {"[[1,null],[]]": [[1, None], []], "[1]": REJECTED},
    "bytes[]": {'["AP8=",null]': [b"\0\xff", None]},
    "text[]": {'["a",1]': ["a", "1"], '[["a"]]': REJECTED},
}


@every_lake
def test_a_value_is_stored_as_it_is_or_rejected(target: Target) -> None:
    columns = {f"c{number}": kind for number, kind in enumerate(VALUES)}
    cases = [(name, *case) for name, kind in columns.items() for case in VALUES[kind].items()]
    task = target.task()
    for _ in range(2):  # Into a new table, and into one that exists.
        task.write(*(record(f'{{"{name}":{text}}}', columns=columns) for name, text, _ in cases))
    rows = {row["_offset"]: row for row in target.read()}
    assert rows.keys().isdisjoint(task.rejected)
    found = [
        (name, text, rows[offset][name] if offset in rows else REJECTED)
        for offset, (name, text, _) in enumerate(cases * 2)
    ]
    assert found == cases * 2


@every_lake
def test_what_a_lake_lacks_is_kept_beside_its_substitute(target: Target) -> None:
    columns = {"id": "int64", "price": "decimal(8,2)", "until": "timestamptz", "days": "date[]"}
    odd = {"price": "NaN", "until": "infinity", "days": ["-infinity"]}
    task = target.task()
    task.write(record({"id": 1}, columns=columns))
    task.write(record({"id": 2, **odd}, columns=columns))
    usual, row = target.rows()
    assert usual.get("_replaced") is None
    assert json.loads(row.pop("_replaced")) == odd
    last = datetime.max.replace(tzinfo=UTC)
    assert row == {"id": 2, "price": None, "until": last, "days": [date.min]}


@every_lake
def test_a_decimal_can_get_more_digits(target: Target) -> None:
    target.task().write(record({"id": 1, "price": "1.50"}, columns={"price": "decimal(6,2)"}))
    task = target.task()
    task.write(record({"id": 2, "price": "123456.78"}, columns={"price": "decimal(12,2)"}))
    assert [str(row["price"]) for row in target.rows()] == ["1.50", "123456.78"]


@pytest.mark.parametrize("kind", [*COLUMNAR, *TEXT])
def test_a_tombstone_of_a_programs_table_names_its_row(target: Target) -> None:
    columns = {"zip": "text", "day": "date", "total": "decimal"}
    one = {"columns": columns, "key_columns": ["zip"]}
    two = {"columns": columns, "key_columns": ["zip", "day"]}
    task = target.task()
    task.write(record({"zip": "00501", "day": "2026-01-31", "total": LONG}, "00501", **one))
    task.write(record(None, "00501", **one), record(None, ["7", "2026-01-31"], **two))
    found = [(row["zip"], str(row.get("day") or ""), row.get("_op") or "") for row in target.read()]
    assert sorted(found) == [
        ("00501", "", "delete"),
        ("00501", "2026-01-31", ""),
        ("7", "2026-01-31", "delete"),
    ]


@pytest.mark.parametrize("kind", ["parquet"])
def test_rows_stay_in_order_whatever_they_need(target: Target) -> None:
    forms = [
        lambda n: {"id": n},
        lambda n: debezium("c", None, {"id": n}),
        lambda n: {"id": str(n)},
    ]
    target.task().write(*(forms[number % 3](number) for number in range(300)))
    assert [row["id"] for row in target.read()] == list(range(300))


@pytest.mark.parametrize("kind", ["parquet"])
def test_an_envelope_is_opened_although_the_table_has_its_fields(target: Target) -> None:
    task = target.task()
    task.write(dict.fromkeys(("before", "after", "source", "op", "ts_ms", "payload"), "x"))
    task.write(debezium("c", None, {"id": 1}), {"schema": None, "payload": {"id": 2}})
    assert [row.get("id") for row in target.rows()] == [None, 1, 2]


@pytest.mark.parametrize("kind", ["iceberg"])
def test_the_types_of_a_users_table_round_nothing(target: IcebergTarget) -> None:
    types = {"real": pa.float32(), "clock": pa.time64("us"), "small": pa.int32()}
    types |= {"place": pa.struct({"city": pa.string()}), "tags": pa.map_(pa.string(), pa.int32())}
    with target.catalog() as catalog:
        catalog.create_namespace("shop")
        catalog.create_table("shop.orders", pa.schema(types))
    task = target.task()
    good = {"real": 0.5, "clock": "12:30", "small": 1, "place": {"city": "Seoul"}, "tags": {"a": 1}}
    bad = {"real": 0.1 + 0.2, "clock": "24:00", "small": 2**31, "place": {"zip": 1}, "tags": [1]}
    task.write(good, *({name: value} for name, value in bad.items()))
    assert target.rows() == [good | {"clock": time(12, 30), "tags": [("a", 1)]}]
    assert [name in task.rejected[offset] for offset, name in enumerate(bad, 1)] == [True] * 5
