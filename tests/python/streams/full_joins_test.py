"""A full join of tables gives the rows of Polars, and keeps its key wherever it can or must."""

from collections import Counter
from dataclasses import dataclass
from decimal import Decimal

import polars as pl
import pytest
from polars.testing import assert_frame_equal

import pabal
from pabal.streams import Streams, TestDriver, col, record, struct
from python.streams.live import BROKERS


@dataclass
class Firm:
    id: int
    region: str | None
    size: int


ROWS = {
    "buyers": [Firm(1, "north", 1), Firm(2, None, 2), Firm(3, "east", 4), Firm(4, None, 8)],
    "sellers": [Firm(1, "north", 16), Firm(2, None, 32), Firm(5, "west", 64), Firm(6, "north", 1)],
}


def sizes(firms, by="region"):
    return firms.group_by(by).agg(
        (pl.col if isinstance(firms, pl.DataFrame) else col)("size").sum()
    )


def driven(report, source="table", *, has_two_nulls=True):
    shop = Streams("shop")
    report(*(getattr(shop, source)(name, Firm, key="id") for name in ROWS)).to("out")
    test = TestDriver(shop, partitions=2)
    for name, rows in ROWS.items():
        sent = [row for row in rows if has_two_nulls or row.region or name == "buyers"]
        test.send_many(name, sent, key="id")
    return test


def by_key(test):
    rows = {record.key: record.value for record in test.read_records("out")}
    return {key: row for key, row in rows.items() if row}


def full(left, right, **options):
    if isinstance(left, pl.DataFrame):
        options["coalesce"] = "on" in options
    return left.join(right, how="full", **options)


def regions(buyers, sellers):
    return full(sizes(buyers), sizes(sellers), on="region")


@pytest.mark.parametrize(
    "report",
    [
        regions,
        lambda buyers, sellers: full(buyers, sellers, on="region"),
        lambda buyers, sellers: full(buyers, sellers, left_on="size", right_on="id"),
        lambda buyers, sellers: full(buyers, sizes(sellers), on="region"),
        lambda *both: full(regions(*both), sizes(both[0]), on="region", suffix="_2"),
        lambda *both: regions(*both).join(sizes(both[0]), on="region", how="left", suffix="_2"),
        lambda *both: sizes(both[0]).join(regions(*both), on="region", how="left", suffix="_2"),
    ],
)
def test_the_rows_are_those_of_polars(report):
    expected = report(*map(pl.DataFrame, ROWS.values())).to_dicts()
    assert Counter(map(repr, by_key(driven(report)).values())) == Counter(map(repr, expected))


def test_a_missing_side_has_nulls_of_any_type():
    def report(buyers, sellers):
        nested = {"pair": struct("id"), "words": col("region").str.split(" ")}
        return full(buyers.with_columns(col("size").cast(Decimal), **nested), sellers, on="region")

    rows = by_key(driven(report)).values()
    assert [(row["pair"], row["words"]) for row in rows if row["id"] is None] == [(None, None)] * 2


def test_a_shared_column_holds_the_values_of_both_sides():
    def report(buyers, sellers):
        small = buyers.select(col("size").cast("int16"))
        return full(small, sellers.select(col("size") * 1000), on="size")

    assert max(row["size"] for row in by_key(driven(report)).values()) == 64_000


def test_a_division_by_a_sum_of_zero_is_null():
    ratio = col("size").cast(Decimal) / col("size_right").fill_null(0)
    rows = by_key(driven(lambda *both: regions(*both).with_columns(ratio=ratio))).values()
    assert [row["region"] for row in rows if row["ratio"]] == ["north"]


@pytest.mark.parametrize(
    ("by", "key"), [(col("id"), "5"), (col("id") + 1, "6"), (col("region").fill_null("?"), "west")]
)
def test_groups_without_nulls_keep_their_key(by, key):
    test = driven(lambda *both: full(*(sizes(firms, by.alias("by")) for firms in both), on="by"))
    assert by_key(test)[key]["size_right"] == 64


@pytest.mark.parametrize(
    ("step", "key"),
    [
        (lambda joined, _: joined.filter(record.key == "west"), "west"),
        (lambda joined, _: joined.group_by(k=record.key).agg(col("size").sum()), "west"),
        (
            lambda joined, firms: full(
                joined, sizes(firms.filter(col("id") == 1)), left_on="region", suffix="_2"
            ),
            "west",
        ),
        (lambda joined, firms: firms.join(joined, on="region", suffix="_2"), '{"id":3}'),
    ],
)
def test_a_later_step_sees_the_joined_key(step, key):
    assert key in by_key(driven(lambda *both: step(regions(*both), both[0]), has_two_nulls=False))


def test_a_key_serializer_gets_the_joined_key():
    def report(*both):
        regions(*both).to("upper", key_serializer=lambda key: str(key).upper().encode())
        return both[0]

    assert "WEST" in {row.key for row in driven(report, has_two_nulls=False).read_records("upper")}


def test_a_function_runs_once_for_both_forms():
    def report(*both):
        joined = regions(*both).peek(seen.append)
        joined.table("regions")
        return joined

    seen = []
    driven(report, has_two_nulls=False).finish()
    assert [row["region"] for row in seen].count("west") == 1


def test_a_join_on_an_expression_keeps_the_columns_of_both_sides():
    rows = by_key(driven(lambda *both: full(*both, on=col("region").str.to_uppercase()))).values()
    assert (None, "west") in [(row["region"], row["region_right"]) for row in rows]


def test_a_step_that_needs_the_key_gets_it_and_stops_at_two_nulls():
    def report(buyers, sellers):
        joined = regions(buyers, sellers).with_columns(col("size").fill_null(0))
        joined.table("regions")
        joined.join(sizes(buyers), suffix="_2").to("by_keys")
        sellers.join(joined, on="region", suffix="_2").to("looked_up")
        return joined

    test = driven(report, "stream", has_two_nulls=False)
    assert test.table("regions").get("west")["size_right"] == 64
    assert {row["region"] for row in test.read("by_keys") if row} == {"north", "east"}
    with pytest.raises(RuntimeError, match="nulls_equal=True"):
        driven(report, "stream").finish()


def test_nulls_equal_pairs_the_groups_of_nulls():
    test = driven(lambda *both: sizes(both[0]).join(sizes(both[1]), how="full", nulls_equal=True))
    assert {"region": None, "size": 10, "size_right": 32} in by_key(test).values()


@pytest.mark.parametrize("arguments", [{"how": "left"}, {"how": "full", "on": "region"}])
def test_nulls_equal_is_only_for_a_full_join_of_keys(arguments):
    with pytest.raises(ValueError, match=r"nulls_equal=True is for .* fill_null"):
        driven(lambda buyers, sellers: buyers.join(sellers, nulls_equal=True, **arguments))


@pytest.fixture(scope="module")
def cluster():
    with pabal.Cluster(config=BROKERS) as started:
        yield started


def test_frames_keep_their_types(cluster):
    left = pl.DataFrame({"id": [1, 2], "at": ["a", None], "n": pl.Series([1, 2], dtype=pl.UInt8)})
    right = pl.DataFrame({"code": [1, 2], "at": ["a", None], "n": pl.Series([3, 4], dtype=pl.Int8)})
    cluster.create_topic("left").write(left, key="id")
    cluster.create_topic("right").write(right, key="code")
    program = cluster.streams("frames")
    full(program.table("left"), program.table("right"), on="at").top_k(3, by="id").to("both")
    program.run(until="end")
    joined = cluster.topic("both").to_polars(latest=True, metadata=False)
    assert_frame_equal(joined, full(left, right, on="at"), check_row_order=False)
