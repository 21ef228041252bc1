"""Sinks and programs convert no value unasked, because tables and state are keyed by values."""

import json
from dataclasses import make_dataclass
from datetime import UTC, date, datetime, time

import pytest

import pabal
from pabal._rows.decoding import UNAVAILABLE, decode

MICROSECONDS = 1772359200123456
ISO_TIMES = [
    ("IsoDate", "2026-03-01Z"),
    ("IsoTime", "10:00:00.5Z"),
    ("IsoTimestamp", "2026-03-01T10:00:00Z"),
    ("IsoDate", "-5877611-06-21Z"),
]


def logical(name):
    return {"type": "string", "name": f"io.debezium.time.{name}"}


def with_schema(schema, value):
    row = {"type": "struct", "fields": [schema | {"field": "v"}]}
    return json.dumps({"schema": row, "payload": {"v": value}}).encode()


def table_after(kind, *values, record_key="1", **options):
    program = pabal.streams.Streams("copy")
    program.table("changes", make_dataclass("Row", [("v", kind)]), **options)
    driver = pabal.streams.TestDriver(program)
    for value in values:
        driver.send("changes", value, key=record_key)
    return driver.table("changes")


@pytest.mark.parametrize(("name", "text"), ISO_TIMES)
def test_iso_times_stay_text(name, text):
    data = with_schema(logical(name), text)
    change = decode(data, data)
    assert (change.key, change.row, change.types) == ({"v": text}, {"v": text}, {"v": "text"})
    assert table_after(str, data)["1"] == {"v": text}
    assert text in table_after(str, data, record_key=data, key="v")


@pytest.mark.parametrize(
    ("name", "text", "expected"),
    [
        (*ISO_TIMES[0], date(2026, 3, 1)),
        (*ISO_TIMES[1], time(10, 0, 0, 500_000)),
        (*ISO_TIMES[2], datetime(2026, 3, 1, 10, tzinfo=UTC)),
    ],
)
def test_a_class_that_asks_for_a_time_gets_one(name, text, expected):
    data, kind = with_schema(logical(name), text), type(expected)
    assert table_after(kind, data)["1"] == {"v": expected}
    assert expected in table_after(kind, data, record_key=data, key="v")
    assert expected not in table_after(kind, data, None, record_key=data, key="v")
    listed = with_schema({"type": "array", "items": logical(name)}, [text])
    assert table_after(list[kind], listed)["1"] == {"v": [expected]}


@pytest.mark.parametrize("mark", ["true", True])
def test_a_table_stops_at_a_mark_that_may_be_of_an_application(mark):
    with pytest.raises(pabal.errors.PabalError, match="read that column"):
        table_after(int, json.dumps({"v": 1, "__deleted": mark}).encode())


@pytest.mark.parametrize("mark", ["false", False])
def test_a_row_that_is_not_deleted_is_read_as_it_is(mark):
    row = {"v": 1, "__deleted": mark, "op": "u", "source": {}, "before": None, "after": {"v": 2}}
    assert table_after(int, json.dumps(row).encode())["1"] == {"v": 1}


def test_the_json_null_of_an_application_deletes_no_row():
    with pytest.raises(pabal.streams.FailedRecordError):
        table_after(int, b'{"v":1}', b"null")


def test_a_transform_gives_a_typed_row_no_operation():
    data = with_schema({"type": "string"}, "__debezium_unavailable_value")
    change = decode(*decode(None, data).encoded())
    assert (change.operation, list(change.unchanged)) == (None, ["v"])


def test_microseconds_in_an_unused_column_fail_no_record():
    program = pabal.streams.Streams("copy")
    row = make_dataclass("Row", [("v", int), ("at", datetime)])
    program.stream("changes", row).select("v").to("numbers")
    driver = pabal.streams.TestDriver(program)
    driver.send("changes", b'{"v":1,"at":1772359200123456}')
    assert driver.read("numbers") == [{"v": 1}]


def test_a_stream_that_ignores_an_omitted_value_writes_no_operation():
    program = pabal.streams.Streams("copy")
    row = make_dataclass("Row", [("v", str | None), ("n", int | None)])
    program.stream("changes", row).select("n").to("numbers")
    driver = pabal.streams.TestDriver(program)
    driver.send("changes", with_schema({"type": "string"}, "__debezium_unavailable_value"))
    (result,) = driver.read_records("numbers")
    assert "op" not in dict(result.headers)


def driver_selecting(column, kind=str):
    program = pabal.streams.Streams("copy")
    row = make_dataclass("Row", [("v", kind), ("n", int | None)])
    program.table("changes", row).select(column).to("results")
    return pabal.streams.TestDriver(program)


@pytest.mark.parametrize("kind", [str, str | None])
@pytest.mark.parametrize(
    "update", [{"v": UNAVAILABLE}, with_schema({"type": "string"}, UNAVAILABLE)]
)
def test_a_table_needs_no_earlier_value_of_an_unused_column(kind, update, caplog):
    driver = driver_selecting("n", kind)
    driver.send("changes", {"v": "large"}, key="known")
    for key in ("known", "new"):
        driver.send("changes", update, key=key)
    assert driver.read("results")[-1] == {"n": None}
    assert [driver.table("changes")[key]["v"] for key in ("known", "new")] == ["large", None]
    assert "column v is null" in caplog.text
    with pytest.raises(pabal.streams.FailedRecordError, match="no earlier row"):
        driver_selecting("v", kind).send("changes", update, key="new")


@pytest.mark.parametrize(
    ("kind", "value"), [(datetime, MICROSECONDS), (list[datetime] | None, [MICROSECONDS])]
)
def test_microseconds_fail_a_table_only_in_a_used_column(kind, value, caplog):
    driver = driver_selecting("n", kind)
    driver.send("changes", json.dumps({"v": value, "n": 1}).encode(), key="1")
    assert driver.read("results") == [{"n": 1}]
    assert driver.table("changes")["1"] == {"v": None, "n": 1}
    assert "a null in its unused column v" in caplog.text
    with pytest.raises(pabal.streams.FailedRecordError, match="noon"):
        driver.send("changes", json.dumps({"v": "noon"}).encode(), key="1")
    with pytest.raises(pabal.streams.FailedRecordError, match="looks like microseconds"):
        driver_selecting("v", kind).send("changes", json.dumps({"v": value}).encode(), key="1")


def test_a_joined_table_keeps_its_other_times_beside_microseconds():
    program = pabal.streams.Streams("join")
    row = make_dataclass("User", [("name", str), ("seen", datetime), ("joined", datetime)])
    orders = program.stream("orders", make_dataclass("Order", [("user", str)]))
    orders.join(program.table("users", row), left_on="user").select("name").to("results")
    driver = pabal.streams.TestDriver(program)
    ann = {"name": "Ann", "seen": MICROSECONDS, "joined": 0}
    driver.send("users", json.dumps(ann).encode(), key="ann")
    driver.send("orders", {"user": "ann"})
    assert driver.read("results") == [{"name": "Ann"}]
    assert driver.table("users")["ann"]["joined"] == datetime(1970, 1, 1, tzinfo=UTC)
