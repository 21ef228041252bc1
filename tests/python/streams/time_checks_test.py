"""A program refuses a time that it could read in another way than its writer meant."""

import time
from dataclasses import dataclass
from datetime import UTC, datetime

import pytest

from pabal.streams import (
    FailedRecordError,
    Streams,
    StreamsError,
    TestDriver,
    col,
    from_epoch,
    record,
    tumbling,
)

TEN = datetime(2026, 1, 1, 10, tzinfo=UTC)
SECONDS = int(TEN.timestamp())


@dataclass
class Counted:
    at: int


@dataclass
class Dated:
    at: datetime


@dataclass
class Written:
    at: str


@pytest.fixture
def in_seoul(monkeypatch):
    with monkeypatch.context() as patch:
        patch.setenv("TZ", "KST-9")
        time.tzset()
        yield
    time.tzset()


def copying(kind, at, **options):
    program = Streams("copy", application_server="off", **options)
    program.stream("in", kind, time=at).to("out")
    return program


@pytest.mark.parametrize(("factor", "unit"), [(1, "s"), (10**6, "us"), (10**9, "ns")])
def test_another_unit_stops_the_program_until_it_is_named(factor, unit):
    with pytest.raises(RuntimeError, match=r"seconds since 1970, not milliseconds.*from_epoch"):
        copying(Counted, "at").apply({"in": [Counted(SECONDS * factor)]})
    test = TestDriver(copying(Counted, from_epoch("at", unit)))
    test.send("in", Counted(SECONDS * factor))
    assert test.read_records("out")[0].timestamp == TEN


def test_a_single_row_in_another_unit_is_a_dead_letter():
    test = TestDriver(copying(Counted, "at", dead_letters="dead"))
    test.send("in", Counted(SECONDS * 1000), Counted(SECONDS))
    assert (len(test.read("out")), len(test.read("dead"))) == (1, 1)


def test_times_that_begin_small_may_pass_through_the_seconds():
    rows = [Counted(0), Counted(SECONDS)]
    assert len(copying(Counted, "at").apply({"in": rows})["out"]) == 2


def test_a_window_refuses_timestamps_in_seconds():
    program = Streams("count")
    program.stream("in", str).group_by("value").window(tumbling(1)).agg(n=col("value").len()).to(
        "n"
    )
    with pytest.raises(RuntimeError, match="looks like seconds"):
        TestDriver(program).send("in", "a", at=SECONDS)


@pytest.mark.parametrize("kind", [None, Dated])
def test_outside_utc_a_time_needs_its_zone(kind, cluster, in_seoul):
    cluster.create_topic("in").write([{"at": datetime(2026, 1, 1, 19)}], time="at")
    with pytest.raises((ValueError, StreamsError), match=r"no time zone.*replace_time_zone"):
        copying(kind, "at", bootstrap_servers=cluster).run(until="end")
    named = col("at").dt.replace_time_zone("Asia/Seoul")
    copying(kind, named, bootstrap_servers=cluster).run(until="end")
    assert [one.timestamp for one in cluster.topic("out").read()] == [SECONDS * 1000]


@pytest.mark.parametrize(
    ("kind", "at", "ambiguous", "clear"),
    [
        (Dated, "at", TEN.replace(tzinfo=None), TEN),
        (Written, col("at").str.to_datetime(), "2026-01-01T10:00", "2026-01-01T19:00+09:00"),
    ],
)
def test_the_same_holds_in_memory(kind, at, ambiguous, clear, in_seoul):
    with pytest.raises((ValueError, RuntimeError), match="time zone"):
        copying(kind, at).apply({"in": [kind(ambiguous)]})
    with pytest.raises((ValueError, RuntimeError), match="time zone"):
        TestDriver(copying(kind, at)).send("in", kind(ambiguous))
    assert len(copying(kind, at).apply({"in": [kind(clear)]})["out"]) == 1


def test_a_format_without_an_offset_needs_a_zone(in_seoul):
    parse, rows = col("at").str.to_datetime, {"in": [Written("01.01.2026 19:00")]}
    with pytest.raises(ValueError, match="no time zone"):
        copying(Written, parse("%d.%m.%Y %H:%M")).apply(rows)
    assert copying(Written, parse("%d.%m.%Y %H:%M", time_zone="Asia/Seoul")).apply(rows)["out"]


def test_rows_that_come_in_order_need_no_grace(cluster):
    cluster.create_topic("in").write(["a", "a"])
    program = cluster.streams("count", application_server="off")
    rows = program.stream("in", str, time=record.processing_time)
    rows.group_by("value").window(tumbling("1y")).agg(n=col("value").len()).to("years")
    days = program.stream("in", str).group_by("value").window(tumbling("1d"), grace=0)
    counts = days.agg(n=col("value").len()).group_by("value")
    counts.window(tumbling("1mo")).agg(col("n").sum()).to("months")
    program.run(until="end")
    assert [cluster.topic(name).read().values[0]["n"] for name in ("years", "months")] == [2, 2]


def test_naming_utc_keeps_the_time_that_a_partition_has_reached(cluster):
    def run(at, rows):
        for partition, minute in rows:
            topic.write([Dated(TEN.replace(minute=minute))], partition=partition)
        program = cluster.streams("count", application_server="off")
        windows = program.stream("in", Dated, time=at).group_by(day=col("at").dt.day())
        windows.window(tumbling("5m"), grace=0, emit="updates").agg(n=col("at").len()).to("n")
        program.run(until="end", close_windows=False, keep_results=True)

    topic = cluster.create_topic("in", 2)
    in_utc = col("at").dt.replace_time_zone("UTC")
    run("at", [(0, 1), (1, 31)])
    run(in_utc, [(1, 41)])
    run(in_utc, [(0, 2)])  # The first window has waited for this partition.
    run(in_utc, [(0, 42)])
    with pytest.raises(FailedRecordError, match="10:03:00Z, is too far behind"):
        run(in_utc, [(0, 3)])
