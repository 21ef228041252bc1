"""A filter chooses the rows that Polars does, in `read` and in a program, or it is refused."""

import itertools
import operator
import re
from dataclasses import dataclass
from functools import partial
from random import Random

import polars as pl
import pytest

import pabal
from pabal.streams import Streams, col
from python.streams.live import BROKERS
from support.seed import SEED, seeds

LEVELS = ["info", "warning", "error", "critical"]
SHARES = [0.1, 0.2, 0.3, 0.7, 1.5, 16777217.0, -0.1, 1e-9]
SIGNS = {
    "==": operator.eq,
    "!=": operator.ne,
    "<": operator.lt,
    ">=": operator.ge,
    ">": operator.gt,
}
ROWS = list(itertools.product([*LEVELS, None], [*SHARES, None]))
FRAME = pl.DataFrame(
    {
        "n": range(len(ROWS)),
        "level": pl.Series([level for level, _ in ROWS], dtype=pl.Enum(LEVELS)),
        "share": pl.Series([share for _, share in ROWS], dtype=pl.Float32),
        "two": pl.Series([2] * len(ROWS), dtype=pl.Int8),
        "wide": [share for _, share in ROWS],
    }
)
NAMES = (f"filter-{number}" for number in itertools.count())


@dataclass
class Log:
    n: int
    level: str | None
    share: float | None
    two: int
    wide: float | None


@pytest.fixture(scope="module")
def cluster():
    with pabal.Cluster(config=BROKERS) as started:
        started.create_topic("logs").write(FRAME)
        yield started


def random_filter(random):
    """Return a function that makes the filter with the `col` of either library."""
    compare, share = random.choice(list(SIGNS.values())), random.choice(SHARES)
    level = random.choice(LEVELS)
    return random.choice(
        [
            lambda col: compare(col("level"), level),
            lambda col: col("level").is_in([level]),
            lambda col: compare(col("level").fill_null("info"), level),
            lambda col: compare(col("share"), round(share)),
            lambda col: compare(col("share").fill_null(0.7), col("wide")),
            lambda col: compare(col("share"), share),
            lambda col: compare(share, col("share")),
            lambda col: compare(col("share"), col("wide")),
            lambda col: compare(col("wide"), share),
            lambda col: col("share").is_between(0.1, share),
            lambda col: col("share").is_in([share]),
            lambda col: compare(col("share") * 100, round(share * 100)),
            lambda col: compare(col("two") * col("share"), 2 * share),
            lambda col: compare(col("share") + 0.1, share),
            lambda col: compare(col("share").fill_null(0), share),
        ]
    )


def by_program(cluster, kind, condition):
    program = cluster.streams(next(NAMES), application_server="off")
    return [row["n"] for row in program.stream("logs", kind).filter(condition).head(len(ROWS))]


def by_apply(condition):
    program = Streams("logs")
    program.stream("logs", Log).filter(condition).to("out")
    return program.apply(logs=FRAME)["out"]["n"].to_list()


@pytest.mark.parametrize("seed", seeds(1, of=10, first=SEED))
def test_read_equals_polars(cluster, seed):
    random = Random(seed)
    for make in (random_filter(random) for _ in range(60)):
        found = [row["n"] for row in cluster.topic("logs").read(make(col)).values]
        assert found == FRAME.filter(make(pl.col))["n"].to_list(), make(col)


@pytest.mark.parametrize("sign", ["==", "<", ">=", ">"])
def test_a_text_filter_finds_the_boundary(cluster, sign):
    for share in (0.1, 0.7):
        wanted = FRAME.filter(SIGNS[sign](pl.col("share"), share))
        assert cluster.topic("logs").count(f"share {sign} {share}") == len(wanted)
        listed = FRAME.filter(pl.col("share").is_in([share, 1.5]))
        assert cluster.topic("logs").count(f"share in [{share}, 1.5]") == len(listed)


@pytest.mark.parametrize("seed", seeds(1, of=10, first=SEED))
def test_a_program_equals_polars_or_is_refused(cluster, seed):
    random = Random(seed)
    for make in (random_filter(random) for _ in range(12)):
        wanted, condition = FRAME.filter(make(pl.col))["n"].to_list(), make(col)
        for kind in (None, Log, "apply"):
            run = by_apply if kind == "apply" else partial(by_program, cluster, kind)
            try:
                assert run(condition) == wanted, (kind, condition)
            except ValueError as error:
                assert re.search("ordered categories|32-bit floats", str(error))


@pytest.mark.parametrize(
    ("kind", "condition", "wanted"),
    [
        (None, col("share") >= 0.7, pl.col("share") >= 0.7),
        (None, col("share") == 0.1, pl.col("share") == 0.1),
        (Log, col("share") >= 1.5, pl.col("share") >= 1.5),
        (Log, col("share").cast("float32") >= 0.7, pl.col("share") >= 0.7),
        (None, (col("share") * 100).cast("float32") >= 70, pl.col("share") * 100 >= 70),
        (None, col("level").cast(str) > "info", pl.col("level").cast(str) > "info"),
        (Log, col("level").is_in(["error", "critical"]), pl.col("level") >= "error"),
        (Log, col("wide") * 2 > 0.2, pl.col("wide") * 2 > 0.2),
    ],
)
def test_the_remedies_are_right(cluster, kind, condition, wanted):
    assert by_program(cluster, kind, condition) == FRAME.filter(wanted)["n"].to_list()


def test_the_maximum_of_a_category_is_refused(cluster):
    program = cluster.streams(next(NAMES), application_server="off")
    program.stream("logs").group_by("wide").agg(col("level").max()).to(program.id)
    with pytest.raises(ValueError, match="the ordered categories in column 'level' of logs"):
        program.run(until="end")


def test_parts_of_lists_and_structures(cluster):
    frame = FRAME.select(shares=pl.concat_list("share"), inner=pl.struct("share", "level"))
    (topic := cluster.create_topic(next(NAMES))).write(frame)
    for make in (
        lambda col: col("shares").list.contains(0.1),
        lambda col: col("shares").list.get(0) == 0.1,
        lambda col: col("inner").struct.field("share") >= 0.7,
    ):
        rows = cluster.streams(topic.name).stream(topic.name).filter(make(col)).head(len(ROWS))
        assert len(rows) == topic.count(make(col)) == len(frame.filter(make(pl.col)))


def test_a_nested_category_keeps_its_order(cluster):
    frame = FRAME.select(inner=pl.struct("n", "level"), levels=pl.concat_list("level"))
    (topic := cluster.create_topic(next(NAMES))).write(frame)
    assert topic.to_polars().select(frame.columns).schema == frame.schema
    severe, in_polars = (one("inner").struct.field("level") >= "error" for one in (col, pl.col))
    assert (
        topic.count(severe) == topic.count("inner.level >= 'error'") == len(frame.filter(in_polars))
    )
    for condition in (severe, col("levels").list.get(0) >= "error"):
        program = cluster.streams(next(NAMES), application_server="off")
        program.stream(topic.name).filter(condition).to(program.id)
        with pytest.raises(ValueError, match="the ordered categories in column"):
            program.run(until="end")


def test_a_comparison_of_16_bit_floats_is_exact_or_refused(cluster):
    frame = pl.DataFrame({"n": [0, 1], "half": pl.Series([0.1, 0.7]).cast(pl.Float16)})
    (topic := cluster.create_topic(next(NAMES))).write(
        frame.with_columns(all=pl.concat_list("half"))
    )
    assert topic.count("n == 1") == 1

    for value in ("half", "all[0]"):
        assert topic.count(f"{value} == 0.0999755859375") == 1
        with pytest.raises(ValueError, match=r"16-bit floats, .* write 0\.0999755859375"):
            topic.count(f"{value} >= 0.1")

    rows = cluster.streams(topic.name).stream(topic.name)
    with pytest.raises(ValueError, match="16-bit floats"):
        rows.filter(col("half") == 0.1).head()
    assert [row["n"] for row in rows.filter(col("half").round(3) == 0.1).head()] == [0]


def test_a_product_beyond_32_bits_is_larger_than_any_bound(cluster):
    frame = pl.DataFrame({"share": pl.Series([1e20, 2.0, 0.5], dtype=pl.Float32)})
    (topic := cluster.create_topic(next(NAMES))).write(frame)
    assert topic.count("share * share > 1") == len(frame.filter(pl.col("share") ** 2 > 1)) == 2


def test_a_product_below_32_bits_is_no_division_by_zero(cluster):
    frame = pl.DataFrame({"share": pl.Series([1e-30, 2.0], dtype=pl.Float32)})
    (topic := cluster.create_topic(next(NAMES))).write(frame)
    wanted = frame.filter(1 / pl.col("share") ** 2 > 1)
    assert topic.count("1 / (share * share) > 1") == len(wanted) == 1


@pytest.mark.parametrize(
    "frame",
    [FRAME.to_arrow().to_reader(), FRAME.with_columns(unused=pl.lit(1, pl.Int128))],
    ids=["reader", "type that pyarrow lacks"],
)
def test_the_look_at_a_frames_types_refuses_no_unusual_frame(frame):
    program = Streams("logs")
    program.stream("logs", Log).filter(col("level") == "error", col("wide") > 1).to("out")
    wanted = FRAME.filter(pl.col("level") == "error", pl.col("wide") > 1)
    assert len(program.apply(logs=frame)["out"]) == len(wanted)
