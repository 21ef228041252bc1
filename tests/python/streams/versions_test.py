"""A look-up in a table that is made of others finds the row of its time, live and in a replay."""

from random import Random

import pytest

from pabal.streams import Streams, TestDriver, col
from support.seed import seeds

KEYS = "abcd"


def history(seed):
    """Return (second, topic, key, value) for three tables and the orders. No two have one time."""
    draw, events = Random(seed), []
    for second in range(1, 150):
        topic = draw.choice(["left", "right", "third", "orders", "orders"])
        value = (
            None if topic != "orders" and draw.random() < 0.2 else draw.choice(KEYS) + str(second)
        )
        events.append((second, topic, draw.choice(KEYS), value))
    return events


def tables(program):
    names = ("left", "right", "third")
    return [program.table(name, str).rename({"value": name}) for name in names]


def by_key(program):
    left, right, third = tables(program)
    return left.join(right, how="left").filter(col("left") > "b").join(third, how="full")


def by_key_model(rows, key):
    left, right, third = (rows[name].get(key) for name in ("left", "right", "third"))
    pair = (left, right) if left and left > "b" else (None, None)
    return (*pair, third) if pair[0] or third else None


def by_foreign_key(program):
    left, right, third = tables(program)
    return left.join(right, left_on=col("left").str.slice(0, 1)).join(third, how="left")


def by_foreign_key_model(rows, key):
    left = rows["left"].get(key)
    right = left and rows["right"].get(left[0])
    return (left, right, rows["third"].get(key)) if right else None


@pytest.mark.parametrize("seed", seeds(2, of=6))
@pytest.mark.parametrize("is_live", [True, False])
@pytest.mark.parametrize(
    ("build", "model"), [(by_key, by_key_model), (by_foreign_key, by_foreign_key_model)]
)
def test_each_order_meets_the_row_of_its_time(build, model, is_live, seed):
    events, expected = history(seed), []
    rows = {"left": {}, "right": {}, "third": {}, "orders": {}}
    first = {}  # In a replay, a key's first version also counts for earlier orders.
    for second, topic, key, value in () if is_live else reversed(events):
        if value:
            rows[topic][key], first[topic, key] = value, second
    states = {}
    for second, topic, key, value in events:
        if second >= first.get((topic, key), 0):
            rows[topic][key] = value
        states[second] = {name: dict(table) for name, table in rows.items()}
    for second, topic, key, value in events:
        # That of a foreign-key join has the partner of its own time.
        since = first.get(("left", key), 0) if build is by_foreign_key else 0
        seen = states[second] | {"right": states[max(second, since)]["right"]}
        if topic == "orders" and (found := model(seen, key)):
            expected.append((value, *found))

    program = Streams("versions")
    joined = build(program)
    program.stream("orders", str).join(joined).to("out")
    joined.table("newest")
    test = TestDriver(program, partitions=2, seed=seed, crashes=True)
    if is_live:
        for second, topic, key, value in events:
            test.send(topic, value, key=key, at=second * 1000)
    else:  # A table's topic need not be in the order of time, except for each key.
        by_topic = {name: [] for name in rows}
        for second, topic, key, value in events:
            by_topic[topic].append((key.encode(), value and value.encode(), (), second * 1000, -1))
        for topic, records in by_topic.items():
            test._driver.append(topic, sorted(records, key=lambda one: topic == "orders" or one[0]))
    test.finish()
    assert sorted(tuple(row.values()) for row in test.read("out")) == sorted(expected)
    newest = {key: test.table("newest").get(key) for key in KEYS}
    assert {key: row and tuple(row.values()) for key, row in newest.items()} == {
        key: model(rows, key) for key in KEYS
    }


def test_a_table_without_history_stays_so_through_later_steps():
    program = Streams("plain")
    users = program.table("users", str, history=None).filter(col("value") != "")
    program.stream("visits", str).join(users).to("direct")
    program.stream("visits", str).join(users.table("named")).to("named")
    test = TestDriver(program)
    test.send("users", "new", key="ann", at=9000)
    test.send("visits", "home", key="ann", at=1000)
    assert test.read("direct") == test.read("named") == [{"value": "home", "value_right": "new"}]


def test_the_last_record_wins_unless_the_table_has_times_of_its_own():
    program = Streams("clocks")
    program.table("users", str)
    program.table("timed", int, time=col("value"))
    test = TestDriver(program)
    for value, key, at in (
        ("active", "ann", 9),
        ("active", "bob", 9),
        ("blocked", "ann", 4),
        (None, "bob", 4),
    ):
        test.send("users", value, key=key, at=at)
    test.send("timed", 9, 4, key="ann")
    assert test.table("users").scan().to_pylist() == [{"key": "ann", "value": "blocked"}]
    assert test.table("timed")["ann"] == {"value": 9}
    assert test.dropped() == {("table(timed)", "outdated"): 1}
