"""Bounds and nulls in joins, and what sinks write: deletions, topics and headers."""

import math
from dataclasses import dataclass
from typing import Any

import pytest

from pabal.streams import Streams, TestDriver, col, lit, record, session, tumbling, when


@dataclass
class Person:
    name: str
    manager: str | None


def payments_of(within, how):
    program = Streams("paid")
    orders, payments = program.stream("orders", int), program.stream("payments", int)
    orders.join(payments, within=within, how=how).to("out")
    return TestDriver(program)


@pytest.mark.parametrize(
    ("within", "expected"),
    [
        ((0, 10), [100, 110]),
        ((10, 0), [90, 100]),
        ((math.inf, 5), [1, 90, 100]),
        (math.inf, [1, 90, 100, 110, 500]),
    ],
)
def test_a_join_reaches_as_far_as_its_bounds(within, expected):
    test = payments_of(within, "inner")
    for topic, second in sorted(
        [("orders", 100), *(("payments", s) for s in (1, 90, 100, 110, 500))],
        key=lambda one: one[1],
    ):
        test.send(topic, second, key="a", at=second * 1000)
    assert [row["value_right"] for row in test.read("out")] == expected


def test_a_payment_before_its_order_leaves_it_unpaid():
    test = payments_of((0, 60), "left")
    test.send("payments", 1, key="a", at=1000)
    test.send("orders", 2, key="a", at=2000)
    test.finish()
    assert test.read("out") == [{"value": 2, "value_right": None}]
    with pytest.raises(ValueError, match="waits for ever"):
        payments_of(math.inf, "left")


def test_an_inner_join_keeps_its_rows_for_the_next_run():
    test = payments_of(60, "inner")
    test.send("orders", 1, key="a", at=1000)
    test.finish()
    test.send("payments", 2, key="a", at=2000)
    assert test.read("out") == [{"value": 1, "value_right": 2}]


def test_a_key_with_many_waiting_rows():
    test = payments_of(5, "left")
    for second in range(40):
        test.send("orders", *range(25), key="a", at=second * 1000)
        if second % 20 == 0:
            test.send("payments", second, key="a", at=second * 1000)
    test.finish()
    partners = [row["value_right"] for row in test.read("out")]
    assert [partners.count(one) for one in (0, 20, None)] == [6 * 25, 11 * 25, 23 * 25]


def test_a_column_is_left_out_only_if_it_is_known_to_be_the_key():
    program = Streams("staff")
    hires, staff = program.stream("hires", Person), program.table("staff", Person)
    teams = hires.group_by("manager").agg(size=col("name").len())
    assert hires.join(staff, on="manager").columns[2:] == ["name_right", "manager_right"]
    assert teams.join(staff).columns == ["manager", "size", "name", "manager_right"]
    assert hires.join(teams, on="manager").columns == ["name", "manager", "size"]
    shouted = teams.with_columns(col("manager").str.to_uppercase())
    assert hires.join(shouted, on="manager").columns[2:] == ["manager_right", "size"]
    keyed = program.table("keyed", Person, key="name")
    assert hires.join(keyed, on="name").columns == ["name", "manager", "manager_right"]


def test_nulls_form_a_group_and_match_nothing():
    program = Streams("staff")
    hires = program.stream("hires", Person)
    rooms = program.table("rooms", int)
    hires.join(rooms, on="manager").to("seated")
    hires.unique("manager", within=60).to("first")
    joined = hires.join(rooms, on="manager", how="left", name="all")
    joined.group_by("manager").agg(n=col("name").len()).table("teams").to("sizes")
    test = TestDriver(program, partitions=3)
    test.send("hires", *(Person(str(n), None) for n in range(6)), Person("x", ""))
    assert (test.table("teams")[None], test.table("teams")[""]) == ({"n": 6}, {"n": 1})
    assert {row["manager"] for row in test.read("sizes")} == {None, ""}
    assert (len(test.read("first")), test.read("seated")) == (2, [])
    assert test.dropped().total("unmatched") == 7


def alerts(limit=None):
    program = Streams("logins")
    counts = program.stream("logins", int).group_by(record.key).agg(col("value").sum())
    (counts if limit is None else counts.filter(col("value") >= limit)).to("alerts")
    return program


def test_a_filtered_table_deletes_only_what_it_has_written():
    test = TestDriver(alerts(3))
    for key, value in ("ann", 1), ("ann", 1), ("eve", 3), ("eve", -1), ("eve", -1):
        test.send("logins", value, key=key)
    assert test.read("alerts") == [{"key": "eve", "value": 3}, None]


def test_a_filter_that_is_added_later_deletes_what_was_written_before():
    test = TestDriver(alerts())
    test.send("logins", 1, key="ann")
    test.upgrade(alerts(3))
    test.send("logins", 1, key="ann")
    assert test.read("alerts") == [{"key": "ann", "value": 1}, None]


def test_a_session_whose_start_is_gone_is_deleted():
    program = Streams("clicks")
    window = (
        program.stream("clicks", str)
        .group_by("value")
        .window(session(10), grace=99, emit="updates")
    )
    updates = window.agg(n=col("value").len()).filter(col("n") > 0)
    updates.with_key("value", col("window_start").dt.epoch("s")).table("sessions").to("out")
    updates.to("raw")
    updates.map(lambda row: row["n"], returns=int).to("counts")
    test = TestDriver(program)
    for second in 10, 26, 18, 30, 5:
        test.send("clicks", "ann", at=second * 1000)
    assert [row["n"] for row in test.table("sessions").scan().to_pylist()] == [5]
    deleted = [one.key for one in test.read_records("out") if one.value is None]
    assert deleted == ['["ann",26]', '["ann",10]']
    starts = [one.headers["window_start"] for one in test.read_records("raw") if one.value is None]
    assert starts == ["1970-01-01T00:00:26Z", "1970-01-01T00:00:10Z"]
    assert test.read("counts") == [1, 1, 3, 4, 5]


@pytest.mark.parametrize("options", [{}, {"value_serializer": str.encode}])
def test_each_row_chooses_its_topic(options):
    program = Streams("colors", dead_letters="dead")
    colors = program.stream("all", str)
    colors.to(col("value"), topics=["red", "blue"], **options)
    colors.to(when(col("value") == "red").then(lit("warm")).otherwise(lit("cold")))
    test = TestDriver(program)
    test.send("all", "red", "blue", "green", "red")
    assert [len(test.read(name)) for name in ("red", "blue", "warm", "cold")] == [2, 1, 2, 2]
    [letter] = test.read_records("dead")
    assert "its topic, green, is not one" in letter.headers["__streams.errors.message"]


def test_headers_are_set_replaced_and_removed():
    program = Streams("headers")
    changes = {"size": col("value").str.len_chars().cast(str), "old": None, "trace": b"new"}
    program.stream("in", str).with_headers(changes).to("out")
    test = TestDriver(program)
    test.send("in", "tea", headers={"old": "1", "trace": "2", "kept": "3"})
    assert test.read_records("out")[0].headers == {"kept": "3", "size": "3", "trace": "new"}


@dataclass
class Event:
    payload: Any
    text: str


def test_expressions_reach_into_json():
    payload, text = col("payload"), col("text").str
    program = Streams("json", on_error="skip")
    program.stream("in", Event).select(
        price=payload.struct.field("items").list.get(-1).struct.field("price").cast(float),
        count=payload.struct.field("items").list.len(),
        missing=payload.struct.field("no").struct.field("such"),
        name=payload.str.json_path_match("$['a b'].name"),
        number=text.json_path_match("$.ids[1]"),
        ids=text.json_decode().struct.field("ids").cast(list[int]),
        boss=text.json_decode(Person).struct.field("manager"),
        dots=text.count_matches(".", literal=True),
    ).to("out")
    body = {"items": [{"price": 1}, {"price": 2.5}], "a b": {"name": 'é"'}}
    rows = [Event(body, ' {"ids": [1, 2], "name": "a.b", "manager": "x"}'), Event(body, "{")]
    assert program.apply({"in": rows})["out"] == [
        {"price": 2.5, "count": 2, "missing": None, "name": 'é"', "number": "2", "ids": [1, 2]}
        | {"boss": "x", "dots": 1}
    ]
    with pytest.raises(ValueError, match="a path to one value"):
        program.stream("in", Event).select(text.json_path_match("$.ids[*]"))


def test_windows_by_the_time_of_processing_close_by_the_clock():
    program = Streams("clock")
    rows = program.stream("in", str, time=record.processing_time)
    rows.group_by("value").window(tumbling(10)).agg(n=col("value").len()).to("out")
    test = TestDriver(program, now="2026-01-01T10:00")
    test.send("in", "a", at=5000)
    test.send("in", "a", at=0)
    test.clock.advance(seconds=20)
    [row] = test.read("out")
    assert (row["n"], row["window_start"].isoformat()) == (2, "2026-01-01T10:00:00+00:00")


def test_a_sink_deletes_keys_that_a_version_without_its_filter_has_written():
    def version(is_filtered):
        program = Streams("versions")
        table = program.table("in", int)
        (table.filter(col("value") > 0) if is_filtered else table).to("out")
        return program

    test = TestDriver(version(True))
    test.send("in", 1, key="a")
    test.upgrade(version(False))
    test.send("in", 1, key="b")
    for _ in range(2):
        test.upgrade(version(True))
    test.send("in", None, key="b")
    assert [(one.key, one.value) for one in test.read_records("out")][-1] == ("b", None)


@pytest.mark.parametrize(("how", "reason"), [("inner", "late"), ("left", "partly_late")])
def test_a_look_up_beyond_the_history_of_a_deleted_key_is_reported(how, reason):
    program = Streams("old")
    program.stream("rows", int).join(program.table("table", int, history=10), how=how).to("out")
    test = TestDriver(program)
    for topic, value, second in (
        ("table", 1, 0),
        ("table", None, 50),
        ("rows", 2, 100),
        ("rows", 3, 20),
    ):
        test.send(topic, value, key="a", at=second * 1000)
    assert test.dropped().total(reason) == 1


def test_several_tables_may_have_the_name_of_the_key():
    program = Streams("twice")
    rows = program.stream("hires", Person)
    for topic in "staff", "guests":
        rows = rows.join(program.table(topic, Person).select("manager"), on="manager")
    assert list(rows.schema) == ["name", "manager", "manager_right", "manager_right_right"]
