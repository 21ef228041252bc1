"""Sinks take the types, the key and the identity of a row from its layout."""

from datetime import date, datetime
from decimal import Decimal

import pytest

from pabal.connect._config.kafka_transforms import from_table
from python.connect.sinks.targets import COLUMNAR, SQL, record

TYPED = ["postgres", "mysql", "duckdb", *COLUMNAR]
# The type in the header, and a value in JSON.
FIELDS = {
    "day": ("date32[day]", "2026-01-31"),
    "at": ("timestamp[ns]", "2026-01-31T12:00:00.000000000"),
    "price": ("decimal(38, 2)", "9.50"),
    "photo": ("binary", "/w=="),
    "till": ("uint8", 200),
    "took": ("duration[us]", 1.5),
    "days": (["list", "date32[day]"], ["2026-01-31"]),
    "buyer": ({"born": "date32[day]"}, {"born": "2000-01-01"}),
    "note": ("null", None),
}
ROW = {"id": 1} | {name: value for name, (_, value) in FIELDS.items()}
OF_FRAME = record(ROW, **{"pabal.types": {name: kind for name, (kind, _) in FIELDS.items()}})


@pytest.mark.parametrize("kind", TYPED)
def test_a_new_target_gets_the_types_of_a_frame(target):
    target.task().write(OF_FRAME)
    (row,) = target.rows()
    moments = date(2026, 1, 31), datetime(2026, 1, 31, 12)
    assert list(row.values())[:6] == [1, *moments, Decimal("9.50"), b"\xff", 200]
    assert not isinstance(row["took"], str)


@pytest.mark.parametrize("kind", [*SQL, *COLUMNAR])
def test_a_target_that_was_created_without_these_types_keeps_its_own(target):
    target.task().write(ROW)
    before = target.rows()
    target.task().write(OF_FRAME)
    assert target.rows() == before * 2


@pytest.mark.parametrize("kind", ["postgres", "duckdb", "parquet", "delta", "iceberg"])
def test_the_decimals_of_dicts_may_differ_in_their_scale(target):
    task = target.task()
    for id, price, scale in ((1, "100", 0), (2, "0.001", 3)):
        types = {"pabal.types": {"price": f"decimal(38, {scale})"}}
        task.write(record({"id": id, "price": price}, **types))
    assert [row["price"] for row in target.rows()] == [100, Decimal("0.001")]


@pytest.mark.parametrize("kind", TYPED)
def test_decimals_without_digits_are_numbers_until_one_is_too_long(target, caplog):
    totals = ["9.50", "10.00", f"0.{'3' * 40}"]
    rows = [{"id": id, "total": total} for id, total in enumerate(totals)]
    records = [record(row, {"id": row["id"]}, columns={"total": "decimal"}) for row in rows]
    task = target.task()
    task.write(*records[:2])
    assert (max(row["total"] for row in target.rows()), caplog.text) == (10, "")
    task.write(records[2])
    assert [Decimal(row["total"]) for row in target.rows()] == list(map(Decimal, totals))
    assert ("holds decimals as text" in caplog.text) == (target.kind != "postgres")


@pytest.mark.parametrize("kind", [*SQL, *COLUMNAR])
def test_a_column_of_integers_takes_fractions(target):
    prices, task = [10, 10.5, 0.0012345678901234567], target.task()
    for id, price in enumerate(prices):
        task.write({"id": id, "price": price})
    assert [float(row["price"]) for row in target.rows()] == prices


@pytest.mark.parametrize("kind", ["duckdb"])
def test_the_types_follow_a_transform(target):
    target.task().write(OF_FRAME.replace(value={"day": "***", "price": "9.50"}))
    assert target.rows() == [{"day": "***", "price": Decimal("9.50")}]


@pytest.mark.parametrize("kind", ["sqlite"])
@pytest.mark.parametrize("way", ["events", "setting", "transform"])
def test_a_written_key_of_two_fields_identifies_a_row_only_on_request(target, way):
    key = {"shop": "a", "till": 1}
    sales = [record(key | {"id": id}, key, **{"pabal.key": dict.fromkeys(key)}) for id in (1, 2)]
    if way == "transform":
        sales = map(from_table({"type": "ValueToKey", "fields": "shop,till"}), sales)
    target.task(key=list(key) if way == "setting" else []).write(*sales)
    assert target.ids() == ([1, 2] if way == "events" else [2])


@pytest.mark.parametrize("kind", ["duckdb"])
@pytest.mark.parametrize("is_upgraded", [False, True])
def test_a_column_that_only_the_key_has_gets_its_type(target, is_upgraded):
    headers = {"columns": {"n": "int64"}, "key_columns": ["day"]}
    if is_upgraded:
        target.task().write(record({"n": 1}, "2026-01-31", **headers))
    target.task().write(record({"n": 2}, "2026-01-31", **headers, **{"pabal.key": {"day": "date"}}))
    assert target.rows() == [{"n": 2, "day": "2026-01-31" if is_upgraded else date(2026, 1, 31)}]


@pytest.mark.parametrize("kind", ["sqlite"])
@pytest.mark.parametrize("key", ["id", "code"])
def test_a_chosen_key_that_an_update_may_change_is_a_warning(target, caplog, key):
    target.task(key=[key]).write(record({"id": 1, "code": "c"}, {"id": 1}, op="update"))
    assert ("leaves the old row" in caplog.text) == (key == "code")


@pytest.mark.parametrize("kind", [*SQL, *COLUMNAR])
def test_a_new_column_keeps_the_nanoseconds_of_a_frame(target):
    types = {"at": "timestamp[ns]", "clock": "time64[ns]", "took": "duration[ns]"}
    types |= {"utc": "timestamp[ns, tz=UTC]", "laps": ["list", "timestamp[ns]"]}
    rows = []
    for id, fraction in enumerate(["000000000", "000000001", "500000000", "123456789"]):
        at = f"2026-01-31T12:00:00.{fraction}"
        times = {"at": at, "clock": at[11:], "utc": f"{at}Z", "laps": [at]}
        rows.append({"id": id, "took": float(f"0.{fraction}"), **times})
    for batch in (rows[:2], rows[2:]):
        target.task().write(*(record(row, **{"pabal.types": types}) for row in batch))
    for stored, row in zip(target.rows(), rows, strict=True):
        assert row.pop("laps")[0] in str(stored.pop("laps"))
        assert stored == row
