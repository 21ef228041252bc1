"""Aggregates that collect values: top N, lists, quantiles and distinct values."""

from decimal import Decimal
from random import Random

import polars as pl
import pytest

from pabal import streams
from pabal.streams import (
    IncompatibleProgramError,
    Streams,
    TestDriver,
    col,
    hopping,
    record,
    session,
    struct,
    tumbling,
)
from python.streams.random_rows import Row, assert_same, frame_of, results, rows_of
from support.seed import seeds

SEEDS = seeds(1, of=3)


def common(col):
    """The aggregates that are written alike in Polars."""
    modes = ("nearest", "lower", "higher", "midpoint", "linear")
    return {
        "words": col("word").n_unique(),
        "median": col("n").median(),
        **{mode: col("x").quantile(0.3, mode) for mode in modes},
        "least": col("n").min(),
        "most": col("word").max(),
        "even": col("word").filter(col("n") % 2 == 0).n_unique(),
    }


def ours():
    return common(col) | {
        "about": col("word").approx_n_unique(),
        "different": col("n").unique(),
        "top": col("n").top_k(3),
        "bottom": col("word").filter(col("n") > 0).bottom_k(30),
        "best": struct("id", "word").top_k_by(["n", "id"], 4, reverse=[False, True]),
        "winner": col("id").max_by(["x", "id"]),
    }


def theirs():
    c = pl.col
    best = pl.struct("id", "word").sort_by("n", "id", descending=[True, False], nulls_last=True)
    return common(c) | {
        "about": c("word").n_unique(),
        "different": c("n").unique().sort(nulls_last=True),
        "top": c("n").sort(descending=True, nulls_last=True).head(3),
        "bottom": c("word").filter(c("n") > 0).sort().head(30),
        "best": best.head(4),
        "winner": c("id").filter(c("x") == c("x").max()).max(),
    }


@pytest.mark.parametrize("seed", SEEDS)
def test_groups(seed):
    rows = rows_of(seed)
    more = {"ids": col("id").implode(), "earliest": col("id").min_by("n")}
    found = results(lambda s: s.group_by("key").agg(**ours(), **more), rows, seed)
    earliest = pl.col("id").filter(pl.col("n") == pl.col("n").min()).first()
    expected = frame_of(rows).group_by("key").agg(**theirs(), ids="id", earliest=earliest)
    assert_same(found, expected, "key")


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("every", [900, 300])
def test_tumbling_and_hopping_windows(every, seed):
    rows, window = rows_of(seed), tumbling(900) if every == 900 else hopping(900, every)
    found = results(lambda s: s.group_by("key").window(window).agg(**ours()), rows, seed)
    starts = [
        pl.col("at").dt.truncate(f"{every}s") - pl.duration(seconds=back)
        for back in range(0, 900, every)
    ]
    copies = pl.concat(frame_of(rows).with_columns(window_start=start) for start in starts)
    assert_same(
        found, copies.group_by("key", "window_start").agg(**theirs()), "key", "window_start"
    )


@pytest.mark.parametrize("seed", SEEDS)
def test_sessions_that_grow_together(seed):
    rows = rows_of(seed)
    Random(seed).shuffle(rows)
    window = {"window": session(60), "grace": 86_400}
    found = results(lambda s: s.group_by("key").window(**window).agg(**ours()), rows, seed)
    starts_anew = (pl.col("at").diff() > pl.duration(seconds=60)).fill_null(True)
    start = pl.when(starts_anew).then("at").forward_fill().over("key")
    frame = frame_of(rows).sort("at").with_columns(window_start=start)
    assert_same(found, frame.group_by("key", "window_start").agg(**theirs()), "key", "window_start")


@pytest.mark.parametrize("seed", SEEDS)
def test_a_table_takes_its_replaced_rows_back(seed):
    rows = rows_of(seed, 500)

    def build(stream):
        return stream.with_key(slot=col("id") % 150).table("rows").group_by("key").agg(**ours())

    expected = frame_of(rows[-150:]).group_by("key").agg(**theirs())
    assert_same(results(build, rows, seed), expected, "key")


def test_decimals_and_special_numbers_are_ordered_as_values():
    program = Streams("order")
    amounts = program.stream("in", Decimal).group_by(all=streams.lit(1))
    reals = col("value").cast(float)
    amounts.agg(top=col("value").top_k(9), most=col("value").max_by(reals), real=reals.top_k(1)).to(
        "out"
    )
    texts = ["NaN", "100.0", "10.25", "9.5", "0.05", "0", "-0.5", "-9.50", "-10"]
    [row] = program.apply({"in": [Decimal(text) for text in sorted(texts)]})["out"]
    assert (list(map(str, row["top"])), row["most"], str(row["real"])) == (texts, 100, "[nan]")


def test_the_rows_of_one_record_keep_their_order():
    program = Streams("paths")
    lines = program.stream("in", str)
    split = lines.select(col("value").str.split(";")).explode("value")
    exploded = split.select(col("value").str.split(" ")).explode("value")
    mapped = lines.flat_map(lambda line: line.replace(";", " ").split(), returns=str)
    for name, pages in ("exploded", exploded), ("mapped", mapped):
        ends = {"first": col("value").first(), "last": col("value").last()}
        grouped = pages.group_by(all=streams.lit(1))
        grouped.agg(**ends, path=col("value").implode(), name=name).to(name)
    path = ["home", "shop", "cart", "pay"]
    expected = [{"all": 1, "first": "home", "last": "pay", "path": path}]
    assert program.apply({"in": ["home shop;cart pay"]}) == {
        "exploded": expected,
        "mapped": expected,
    }


def changelog_bytes(test, name):
    return sum(len(key) + len(value or b"") for key, value, *_ in test._driver.read(name, 0))


@pytest.mark.parametrize("aggregate", [col("value").n_unique(), col("value").median()])
def test_one_more_value_writes_only_itself(aggregate):
    program = Streams("many")
    program.stream("in", int).group_by(record.key).agg(aggregate, name="set").table("t")
    test = TestDriver(program)
    test.send("in", *range(5000), key="a")
    assert test.table("t")["a"]["value"] in (5000, 2499.5)
    before = changelog_bytes(test, "many-set-changelog")
    test.send("in", 5000, key="a")
    assert test.table("t")["a"]["value"] in (5001, 2500)
    assert changelog_bytes(test, "many-set-changelog") - before < 100


def test_a_closed_window_leaves_no_values_behind():
    program = Streams("many")
    window = program.stream("in", int).group_by(record.key).window(tumbling(1))
    window.agg(col("value").n_unique(), name="set").to("out")
    test = TestDriver(program)
    test.send("in", *range(20_000), key="a")
    test.finish()
    assert [row["value"] for row in test.read("out")] == [20_000]
    assert sum(dict(test._read_changelog("many-set-changelog")).values()) < 5


@pytest.mark.parametrize("count", [1500, 20_000, 200_000])
def test_the_approximate_count_is_close(count):
    program = Streams("many")
    program.stream("in", int).group_by(all=streams.lit(1)).agg(col("value").approx_n_unique()).to(
        "out"
    )
    [estimate] = program.apply({"in": pl.DataFrame({"value": range(count)})})["out"]["value"]
    assert estimate == pytest.approx(count, rel=0.03)


@pytest.mark.parametrize(
    ("build", "message"),
    [
        (lambda: col("word").median(), "median.. takes numbers"),
        (lambda: struct("n").top_k(2), "cannot order by"),
        (lambda: col("n").top_k(0), "k must be"),
        (lambda: col("n").quantile(99), "between 0 and 1"),
        (lambda: col("n").top_k_by(["x", "id"], reverse=[True, True, True]), "one reverse="),
    ],
)
def test_mistakes(build, message):
    with pytest.raises(ValueError, match=message):
        Streams("wrong").stream("in", Row).group_by("key").agg(build())


@pytest.mark.parametrize("aggregate", [col("value").median(), record.offset.max_by("value")])
def test_stored_values_are_not_read_as_another_type(aggregate):
    def version(kind):
        program = Streams("versions")
        program.stream("in", kind).group_by(record.key).agg(result=aggregate).to("out")
        return program

    with pytest.raises(IncompatibleProgramError, match=r"from .*float"):
        TestDriver(version(int)).upgrade(version(float))
