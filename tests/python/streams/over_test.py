"""Expressions that see other rows, and sliding windows, compared with Polars."""

from datetime import timedelta
from random import Random

import polars as pl
import pytest

from pabal.streams import (
    IncompatibleProgramError,
    Streams,
    TestDriver,
    col,
    hopping,
    record,
    session,
    sliding,
    tumbling,
)
from python.streams.random_rows import Row, assert_same, frame_of, results, rows_of
from support.seed import seeds

SEEDS = seeds(1, of=3)
ROLLING = ("sum", "mean", "min", "max", "std", "var", "median")


def looking_back(col):
    return {
        "total": col("n").cum_sum(),
        "peak": col("x").cum_max(),
        "low": col("n").cum_min(),
        "count": col("n").cum_count(),
        "before": col("word").shift(),
        "long_before": col("n").shift(40, fill_value=0),
        "step": col("at").diff(2),
        "filled": col("n").forward_fill(),
        "climb": col("id").diff().cum_sum() + col("id").shift(2),
        **{name: getattr(col("x"), f"rolling_{name}")(3) for name in ROLLING},
        "wide": col("n").rolling_max(50, min_samples=2),
    }


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("key", ["key", None])
def test_the_rows_so_far(key, seed):
    def columns(col):
        return {name: one.over(key) if key else one for name, one in looking_back(col).items()}

    rows = rows_of(seed)
    found = results(lambda stream: stream.with_columns(**columns(col)), rows, seed)
    assert_same(found, frame_of(rows).with_columns(**columns(pl.col)), "id")


def in_period(col):
    return {
        "total": col("n").sum(),
        "most": col("x").max(),
        "words": col("word").n_unique(),
        "median": col("n").median(),
    }


def shuffled(rows, seed):
    """No row comes more than a minute after a later one."""
    draw = Random(seed)
    return sorted(rows, key=lambda row: row.at + timedelta(seconds=draw.randrange(60)))


def rolled(rows):
    frame = frame_of(rows).rolling("at", period="10m", group_by="key").agg(**in_period(pl.col))
    return frame.unique(["key", "at"])


@pytest.mark.parametrize("seed", SEEDS)
def test_each_row_gets_its_period(seed):
    rows = rows_of(seed)
    columns = {
        name: one.rolling("at", period="10m").over("key", grace=60)
        for name, one in in_period(col).items()
    }
    found = results(lambda stream: stream.with_columns(**columns), shuffled(rows, seed), seed)
    assert_same(found, frame_of(rows).join(rolled(rows), ["key", "at"], nulls_equal=True), "id")


@pytest.mark.parametrize("seed", SEEDS)
def test_sliding_windows(seed):
    rows = rows_of(seed)

    def build(stream):
        return stream.group_by("key").window(sliding("10m"), grace=60).agg(**in_period(col))

    expected = rolled(rows).rename({"at": "window_end"})
    expected = expected.with_columns(window_start=pl.col("window_end") - timedelta(minutes=10))
    assert_same(results(build, shuffled(rows, seed), seed), expected, "key", "window_end")


@pytest.mark.parametrize("seed", SEEDS)
def test_each_row_gets_its_tumbling_window(seed):
    rows, window = rows_of(seed), {"window": tumbling("5m"), "grace": 60}
    columns = {name: one.over("key", **window) for name, one in in_period(col).items()}
    found = results(lambda stream: stream.with_columns(**columns), shuffled(rows, seed), seed)
    start = pl.col("at").dt.truncate("5m")
    expected = {name: one.over("key", start) for name, one in in_period(pl.col).items()}
    assert_same(found, frame_of(rows).with_columns(**expected), "id")


def test_the_top_of_a_window_comes_as_soon_as_that_closes():
    program = Streams("hot")
    counts = program.stream("in", str).group_by("value").window(hopping(20, 10))
    counts = counts.agg(n=col("value").len())
    counts.filter(col("n") == col("n").max().over("window_end")).select("value", "n").to("out")
    test = TestDriver(program)
    test.send("in", "a", "b", "b", "c", "c", at=0)
    test.send("in", "a", at=10_000)
    assert sorted(test.read("out"), key=str) == [{"value": "b", "n": 2}, {"value": "c", "n": 2}]


def test_rows_keep_their_keys_format_and_class():
    program = Streams("changes")
    numbers = program.stream("in", int)
    numbers.filter((col("value").diff() != 0).fill_null(True).over(record.key)).to("out")
    test = TestDriver(program, partitions=3)
    for key, value in zip("aabab", (1, 1, 1, 2, 1), strict=True):
        test.send("in", value, key=key)
    assert [(one.key, one.data) for one in test.read_records("out")] == [
        ("a", b"1"),
        ("b", b"1"),
        ("a", b"2"),
    ]


def test_a_silent_key_leaves_the_state_and_a_late_row_is_counted():
    program = Streams("slide")
    window = program.stream("in", int).group_by(record.key).window(sliding(10))
    window.agg(col("value").sum(), name="sums").to("out")
    test = TestDriver(program)
    for key, second in ("a", 1), ("b", 50), ("a", 2), ("b", 51):
        test.send("in", second, key=key, at=second * 1000)
    assert [row["value"] for row in test.read("out")] == [1, 50]
    assert test.dropped().total("late") == 1
    assert dict(test._read_changelog("slide-sums-changelog"))[b"ra"] is False


@pytest.mark.parametrize(
    ("build", "error", "message"),
    [
        (lambda: col("n").sum().over("key"), TypeError, "a stream has no end"),
        (lambda: col("n").shift(-1), ValueError, "cannot look ahead"),
        (lambda: col("n").rolling_sum_by("id", "1m"), ValueError, "goes by the event time"),
        (lambda: col("n").sum().over("key", window=hopping(2, 1)), TypeError, "tumbling or"),
        (lambda: col("word").cum_sum(), ValueError, "sum.. takes int"),
        (lambda: col("n").cum_sum().over("kye"), ValueError, "no column 'kye'"),
        (lambda: col("n").cum_sum().over("key", grace=5), ValueError, "grace= is for"),
        (lambda: col("n").cum_sum().over("key", window=tumbling(5)), TypeError, "for a window"),
    ],
)
def test_mistakes(build, error, message):
    with pytest.raises(error, match=message):
        Streams("wrong").stream("in", Row, time="at").select(build())


def seconds(test, *events):
    for second, value in events:
        test.send("in", value, key="ann", at=second * 1000)


@pytest.mark.parametrize("seed", range(8))
def test_results_of_windows_come_in_the_order_of_their_times(seed):
    program = Streams("numbered")
    sessions = program.stream("in", int).group_by("value").window(session(10))
    numbered = sessions.agg(n=col("value").len()).select("value", place=col("n").cum_count())
    numbered.to("out")
    test = TestDriver(program, partitions=3, seed=seed, crashes=True)
    for number in range(1, 31):
        test.send("in", number, at=(number + number // 10 * 60) * 1000, partition=number % 3)
    test.finish()
    assert sorted(row["place"] for row in test.read("out") if row["place"] == row["value"]) == [
        *range(1, 31)
    ]


@pytest.mark.parametrize("window", [tumbling(20), sliding(9)])
def test_rows_that_have_waited_leave_in_order_and_need_no_second_grace(window):
    program = Streams("twice")
    waited = program.stream("in", int).with_columns(
        most=col("value").max().over(window=window, grace=4)
    )
    waited.select(col("value").cum_sum()).to("so-far")
    waited.group_by(record.key).window(tumbling(10)).agg(col("value").sum()).to("out")
    test = TestDriver(program)
    seconds(test, (11, 1), (9, 2), (30, 4))
    test.finish()
    assert [row["value"] for row in test.read("so-far")] == [2, 3, 7]
    assert ([row["value"] for row in test.read("out")], test.dropped()) == ([2, 1, 4], {})


VALUE = col("value")


@pytest.mark.parametrize(
    ("before", "after", "expected"),
    [
        (VALUE.cum_sum(), 0 * VALUE.shift(fill_value=0) + VALUE.cum_sum(), [4, 6, 7, 8]),
        (
            VALUE.sum().over(window=tumbling(10)),
            VALUE.sum().over(window=tumbling(10), grace=5),
            [8, 8, 8, 8],
        ),
    ],
)
def test_state_outlasts_another_frame_or_grace(before, after, expected):
    test = TestDriver(totals(result=before))
    seconds(test, (1, 4), (2, 2))
    test.upgrade(totals(result=after))
    seconds(test, (3, 1), (4, 1))
    test.finish()
    assert [row["result"] for row in test.read("out")] == expected


@pytest.mark.parametrize(
    "build",
    [
        lambda stream: stream.split(VALUE.diff() > 0),
        lambda stream: stream.with_key(VALUE.cum_sum()),
        lambda stream: stream.group_by(VALUE.rolling_max(2)).agg(VALUE.len().alias("n")),
        lambda stream: stream.group_by(record.key).agg(VALUE.diff().sum()),
    ],
)
def test_other_steps_say_where_earlier_rows_can_be_seen(build):
    with pytest.raises(ValueError, match="compute it with with_columns first"):
        build(Streams("wrong").stream("in", int))


def totals(**columns):
    program = Streams("versions")
    program.stream("in", int).select(**columns).to("out")
    return program


def test_a_new_step_cannot_take_the_state_of_another():
    test = TestDriver(totals(climb=VALUE.diff().cum_sum()))
    seconds(test, (1, 0), (2, 50))
    with pytest.raises(IncompatibleProgramError, match="would take the place"):
        test.upgrade(totals(climb=VALUE.diff().cum_sum(), peak=VALUE.cum_max()))
    test.upgrade(totals(climb=VALUE.diff().cum_sum(), peak=VALUE.cum_max().over(name="peak")))
    seconds(test, (3, 51))
    assert test.read("out")[-1] == {"climb": 51, "peak": 51}


def test_two_branches_need_names():
    program = Streams("branches")
    for branch in program.stream("in", int).split(VALUE > 0):
        branch.select(VALUE.cum_sum()).to("out")
    with pytest.raises(ValueError, match="another name="):
        program.plan()


def test_the_order_of_the_columns_does_not_matter():
    program = totals(all=VALUE.sum().over(window=tumbling(60)), so_far=VALUE.cum_sum(), value=VALUE)
    test = TestDriver(program)
    seconds(test, (5, 1), (3, 2), (4, 4))
    test.finish()
    assert {row["value"]: row["so_far"] for row in test.read("out")} == {1: 1, 2: 3, 4: 7}


@pytest.mark.parametrize(
    ("expression", "message"),
    [
        (VALUE.drop_nulls().shift(), "filter the stream"),
        (VALUE.filter(VALUE > 1).rolling_sum(2), "filter the stream"),
        (VALUE.rolling_sum_by(record.timestamp, 2).over(window=tumbling(9)), "no window="),
    ],
)
def test_what_would_be_ignored_is_refused(expression, message):
    with pytest.raises(TypeError, match=message):
        totals(result=expression)
