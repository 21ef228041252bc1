"""Compares windows, joins and `unique` with models in plain Python, on random records.

A row is judged by `seen`, the greatest timestamp up to it in its partition. So the results must not
depend on how partitions are interleaved, nor on batches, commits and crashes.
"""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass
from itertools import accumulate
from random import Random
from typing import Any, NamedTuple

import pytest

from pabal.explore import partition_for
from pabal.streams import Stream, Streams, TestDriver, col, hopping, record, session, tumbling
from support.seed import seeds

PARTITIONS = 3
START = 1_700_000_000  # All times are in seconds.


@dataclass
class Value:
    key: str
    id: int
    at: int


class Event(NamedTuple):
    """Sorts in the order in which steps with state get their rows."""

    seen: int
    topic: str
    partition: int
    id: int
    at: int
    key: str


@pytest.fixture(params=seeds(6, of=20))
def draw(request: pytest.FixtureRequest) -> Random:
    return Random(request.param)


def events_of(topic: str, draw: Random) -> list[Event]:
    events: list[Event] = []
    for partition in draw.sample(range(PARTITIONS), draw.randint(1, PARTITIONS)):
        clock, seen = START, 0
        for _ in range(draw.randrange(30)):
            clock += draw.choice((0, 1, 1, 2, 9))
            at = clock - draw.choice((0, 0, 1, 3, 7, 20))
            seen = max(seen, at)
            events.append(Event(seen, topic, partition, len(events), at, draw.choice("abc")))
    return events


def source(program: Streams, topic: str) -> Stream[Value]:
    return program.stream(topic, Value, time=col("at") * 1000)


def driver(program: Streams, draw: Random) -> TestDriver:
    return TestDriver(program, partitions=PARTITIONS, seed=draw.randrange(2**32), crashes=True)


def feed(test: TestDriver, events: Iterable[Event], draw: Random) -> TestDriver:
    """Send the events, with the partitions mixed at random, and close all windows."""
    queues = defaultdict(list)
    for event in events:
        queues[event.topic, event.partition].append(Value(event.key, event.id, event.at))
    while queues:
        topic, partition = place = draw.choice(list(queues))
        count = draw.randint(1, 12)
        test.send(topic, *queues[place][:count], partition=partition)
        del queues[place][:count]
        if not queues[place]:
            del queues[place]
        if draw.random() < 0.2:
            test.crash()
    test.finish()
    return test


def replay(test: TestDriver, events: Iterable[Event]) -> TestDriver:
    """Start with all events in the topic, because no row waits for a partition at its end."""
    lanes = {partition_for(name.encode(), PARTITIONS): name for name in "abcdefghij"}
    rows = [{**event._asdict(), "lane": lanes[event.partition]} for event in events]
    test.send_many("in", rows, key="lane", process=False)
    test.finish()
    return test


def windows_of(window: Any, grace: int, events: list[Event], draw: Random) -> tuple[Any, Any]:
    """The key, start, end and set of rows of each window, and the ids of the late rows."""
    program = Streams("model")
    rows = source(program, "in").group_by("key").window(window, grace=grace, late="late")
    rows.agg(n=col("id").count(), ids=col("id").sum(), top=col("id").max()).to("out")
    test = driver(program, draw)
    test = replay(test, events) if window.kind == "session" else feed(test, events, draw)
    results = [
        (key, int(start.timestamp()), int(end.timestamp()), *numbers)
        for key, start, end, *numbers in map(dict.values, test.read("out"))
    ]
    return sorted(results), sorted(row["id"] for row in test.read("late"))


def numbers_of(events: list[Event]) -> tuple[int, int, int]:
    ids = [event.id for event in events]
    return len(ids), sum(ids), max(ids)


@pytest.mark.parametrize(("size", "every"), [(5, 5), (6, 2), (7, 3)])
def test_tumbling_and_hopping_windows(size: int, every: int, draw: Random) -> None:
    events, grace = events_of("in", draw), draw.choice((0, 2, 6))
    windows, late = defaultdict(list), []
    for event in events:
        starts = [t for t in range(event.at - size + 1, event.at + 1) if t % every == 0]
        still_open = [start for start in starts if start + size + grace > event.seen]
        for start in still_open:
            windows[event.key, start, start + size].append(event)
        if not still_open:
            late.append(event.id)

    expected = sorted((*window, *numbers_of(rows)) for window, rows in windows.items())
    window = tumbling(size) if size == every else hopping(size, every)
    assert windows_of(window, grace, events, draw) == (expected, late)


def test_sessions(draw: Random) -> None:
    events, gap, grace = events_of("in", draw), draw.choice((1, 3, 5)), draw.choice((0, 2, 6))
    sessions: list[list[Event]] = []
    late = [event.id for event in events if event.at + gap + grace < event.seen]
    for event in sorted(event for event in events if event.id not in late):
        merged = [event]
        for rows in [rows for rows in sessions if rows[0].key == event.key]:
            first, last = min(row.at for row in rows), max(row.at for row in rows)
            if last + gap + grace >= event.seen and first - gap <= event.at <= last + gap:
                sessions.remove(rows)
                merged += rows
        sessions.append(merged)

    expected = sorted(
        (rows[0].key, min(row.at for row in rows), max(row.at for row in rows), *numbers_of(rows))
        for rows in sessions
    )
    assert windows_of(session(gap), grace, events, draw) == (expected, late)


def test_unique(draw: Random) -> None:
    events, within = events_of("in", draw), draw.choice((1, 4, 15))
    kept_at: dict[str, int] = {}
    expected, late = [], []
    for event in sorted(events):
        if event.at + within <= event.seen:
            late.append(event)
        elif event.key not in kept_at or kept_at[event.key] + within <= event.seen:
            kept_at[event.key] = event.at
            expected.append(event.id)

    program = Streams("model")
    source(program, "in").unique("key", within=within).to("out")
    test = replay(driver(program, draw), events)
    found = [events[row["id"]] for row in test.read("out")]
    assert sorted(one.id for one in found if one not in late) == sorted(expected)
    letters = [json.loads(letter)["id"] for letter in test.read("model-dead-letters")]
    for event in late:
        twins = [one for one in found if one.key == event.key and abs(one.at - event.at) < within]
        assert twins == [event] or event.id in letters if event in found else twins


def test_a_fold_sees_rows_in_one_order(draw: Random) -> None:
    events = events_of("in", draw)
    expected: dict[str, str] = defaultdict(str)
    for event in sorted(events):
        expected[event.key] += f"{event.id} "

    program = Streams("model")
    rows = source(program, "in").group_by("key")
    rows.fold("", lambda ids, row: f"{ids}{row.id} ").to("out")
    test = replay(driver(program, draw), events)
    assert {row["key"]: row["value"] for row in test.read("out")} == expected


@pytest.mark.parametrize("how", ["inner", "left", "full"])
def test_the_join_of_two_streams(how: Any, draw: Random) -> None:
    events = events_of("left", draw) + events_of("right", draw)
    within, grace = draw.choice((0, 2, 5)), draw.choice((0, 3))
    timely = [event for event in events if event.at + within + grace >= event.seen]
    left, right = ([e for e in timely if e.topic == topic] for topic in ("left", "right"))
    pairs: list[tuple[int | None, int | None]] = [
        (a.id, b.id)
        for a in left
        for b in right
        if a.key == b.key
        and abs(a.at - b.at) <= within
        and min(a.at, b.at) + within + grace >= max(a.seen, b.seen)
    ]
    if how != "inner":
        pairs += [(a.id, None) for a in left if all(a.id != paired for paired, _ in pairs)]
    if how == "full":
        pairs += [(None, b.id) for b in right if all(b.id != paired for _, paired in pairs)]

    program = Streams("model")
    options: dict[str, Any] = {"within": within, "grace": grace, "how": how, "late": "late"}
    source(program, "left").join(source(program, "right"), on="key", **options).to("out")
    test = feed(driver(program, draw), events, draw)
    found = [(row["id"], row["id_right"]) for row in test.read("out")]
    assert sorted(found, key=str) == sorted(pairs, key=str)
    assert len(test.read("late")) == len(events) - len(timely)


def send_updates(test: TestDriver, topic: str, updates: list[Event]) -> None:
    """Send the records of a table. An id that is divisible by 5 stands for a deletion."""
    for update in updates:
        value = update.id if update.id % 5 else None
        test.send(topic, value, key=update.key, at=update.at * 1000)


def version_at(updates: list[Event], key: str, time: float) -> tuple[int, int | None]:
    """The last update wins, so its time is not before those of the earlier ones."""
    own = [update for update in updates if update.key == key]
    versions = zip(accumulate((u.at for u in own), max), (u.id for u in own), strict=True)
    if own and own[0].id % 5 and time < own[0].at:  # The first version counts for earlier rows.
        return 0, value_at(updates, key, own[0].at)
    at, newest = max((version for version in versions if version[0] <= time), default=(0, 0))
    return at, newest if newest % 5 else None


def value_at(updates: list[Event], key: str, time: float) -> int | None:
    return version_at(updates, key, time)[1]


@pytest.mark.parametrize("how", ["inner", "left"])
def test_the_join_of_a_stream_with_a_table(how: Any, draw: Random) -> None:
    events, updates = events_of("in", draw), events_of("table", draw)
    history = draw.choice((2, 10, 1000))
    found = {e: version_at(updates, e.key, max(e.at, e.seen - history)) for e in events}
    # A row whose version is beyond the history is late.
    values = {e.id: value for e, (at, value) in found.items() if at <= e.at or not value}
    expected = [(id, value) for id, value in values.items() if value or how == "left"]

    program = Streams("model")
    table = program.table("table", int, history=history)
    source(program, "in").join(table, on="key", how=how).to("out")
    test = driver(program, draw)
    send_updates(test, "table", updates)
    feed(test, events, draw)
    assert sorted((row["id"], row["value"]) for row in test.read("out")) == expected


@pytest.mark.parametrize("how", ["inner", "left", "full"])
def test_the_join_of_two_tables(how: Any, draw: Random) -> None:
    left, right = events_of("left", draw), events_of("right", draw)
    newest = {key: (value_at(left, key, 2e9), value_at(right, key, 2e9)) for key in "abc"}
    has_result: Any = {"inner": all, "left": lambda pair: pair[0], "full": any}[how]
    expected = {key: pair for key, pair in newest.items() if has_result(pair)}

    program = Streams("model")
    program.table("left", int).join(program.table("right", int), how=how).to("out")
    test = driver(program, draw)
    for part in (slice(0, 9), slice(9, None)):
        send_updates(test, "left", left[part])
        send_updates(test, "right", right[part])
    last = {record.key: record.value for record in test.read_records("out")}
    assert {key: tuple(row.values()) for key, row in last.items() if row} == expected


def test_an_aggregate_of_a_table_takes_replaced_rows_back(draw: Random) -> None:
    updates = events_of("table", draw)
    expected: dict[int, int] = defaultdict(int)
    for value in filter(None, (value_at(updates, key, 2e9) for key in "abc")):
        expected[value % 2] += value

    program = Streams("model")
    rows = program.table("table", int).with_columns(record.key).group_by(odd=col("value") % 2)
    rows.agg(total=col("value").sum()).table("totals")
    test = driver(program, draw)
    send_updates(test, "table", updates)
    totals = test.table("totals").scan().to_pylist()  # A group that lost its rows stays, with 0.
    assert {row["odd"]: row["total"] for row in totals if row["total"]} == expected
