"""Programs without a class, between `Topic.write` and `Topic.to_polars`."""

import json
from dataclasses import dataclass
from datetime import date, datetime, time, timedelta
from decimal import Decimal

import pandas as pd
import polars as pl
import pytest
from polars.testing import assert_frame_equal

from pabal._rows.layout import DESCRIBING
from pabal.schemas import JsonSchemaSerializer
from pabal.streams import StreamsError, col
from pabal.streams._building import catalog

NOON = datetime(2026, 1, 31, 12)
SALES = pl.DataFrame(
    {
        "id": [1, 2],
        "till": pl.Series([3, 4], dtype=pl.UInt8),
        "serial": pl.Series([2**64 - 1, None], dtype=pl.UInt64),
        "size": pl.Series(["S", "L"], dtype=pl.Enum(["S", "M", "L"])),
        "price": [Decimal("9.50"), Decimal("10.25")],
        "weight": pl.Series([0.1, 2], dtype=pl.Float32),
        "at": pl.Series([NOON, None], dtype=pl.Datetime("ns")),
        "local": pl.Series([NOON] * 2, dtype=pl.Datetime("ms", "Asia/Seoul")),
        "opens": [time(9), None],
        "took": [timedelta(seconds=1.5), None],
        "photo": [b"\xff", b""],
        "buyer": [{"born": date(2000, 1, 1), "tags": ["a"]}, None],
        "note": [None, None],
    }
)


def run(cluster, steps=lambda rows: rows, source="sales", target="out", read="stream", kind=None):
    program = cluster.streams(f"to-{target}", application_server="off", on_error="stop")
    steps(getattr(program, read)(source, kind)).to(target)
    program.run(until="end")
    return cluster.topic(target).to_polars(metadata=False)


def test_a_frame_passes_two_programs_unchanged(cluster, caplog):
    cluster.create_topic("sales", 1).write(SALES, key="price")
    assert_frame_equal(run(cluster, lambda rows: rows.filter(col("id") > 0)), SALES)
    assert_frame_equal(run(cluster, source="out", target="again"), SALES)
    assert cluster.topic("again").read().keys == ["9.50", "10.25"]
    assert not caplog.messages


def test_a_result_describes_its_own_columns(cluster):
    cluster.create_topic("sales", 1).write(SALES)
    columns = {"till": col("till") * 1000, "at": col("at").dt.date(), "fit": col("size")}
    columns |= {"price": col("price") * Decimal("1.19"), "hour": col("local").dt.hour()}
    result = run(cluster, lambda rows: rows.select(**columns))
    assert result.row(0) == (3000, NOON.date(), "S", Decimal("11.305"), SALES["local"][0].hour)
    assert result["fit"].dtype == SALES["size"].dtype


@dataclass
class Sale:
    id: int
    price: Decimal


def test_a_result_keeps_no_header_that_describes_its_input(cluster):
    frame = pd.DataFrame({"id": [1], "price": [Decimal(1)]}, pd.DatetimeIndex([NOON], name="at"))
    cluster.create_topic("sales", 1).write(frame, key="price")
    run(cluster, lambda rows: rows.select("id").with_key("id"), kind=Sale)
    (row,) = cluster.topic("out").read()
    assert DESCRIBING.intersection(dict(row.headers)) == {"columns"}


@pytest.mark.parametrize("kind", [Sale, None])
def test_sums_and_means_of_money_are_decimals(cluster, kind):
    prices = [(1, "9"), (1, "0.5"), (1, "0.5"), (2, "1E+2"), (3, "0.001")]
    cluster.create_topic("sales", 1).write([Sale(id, Decimal(price)) for id, price in prices])
    totals = {"sum": col("price").sum(), "mean": col("price").mean()}
    run(cluster, lambda rows: rows.group_by("id").agg(**totals), kind=kind)
    result = cluster.topic("out").to_polars(latest=True).sort("mean")
    assert result["sum"].to_list() == [Decimal("0.001"), 10, 100]


@pytest.mark.parametrize("key", [["id"], ["id", "size"]])
def test_a_table_has_the_key_that_it_was_written_with(cluster, key):
    sales = cluster.create_topic("sales", 1)
    sales.write(SALES, key=key)
    run(cluster, lambda rows: rows.select("price"), read="table")
    out = cluster.topic("out")
    assert out.read().keys == sales.read().keys
    assert out.read(key=SALES.select(key).row(0, named=True)).values == [{"price": "9.50"}]


@pytest.mark.parametrize(
    "values",
    [
        [{"n": 42, "a": None}, {"n": 42.5, "a": {"b": []}}, {"a": {"b": [1], "c": "x"}, "d": True}],
        [1, 2.5],
        ["1", "2"],
        ["a", b"\xff"],
    ],
)
def test_columns_are_inferred_as_for_a_frame(cluster, values):
    sales = cluster.create_topic("sales", 1)
    sales.write(values)
    assert_frame_equal(run(cluster), sales.to_polars(metadata=False))


def test_a_restart_keeps_the_columns_that_its_sample_lacks(cluster, monkeypatch):
    monkeypatch.setattr(catalog, "_SAMPLED_OFFSETS", 0)
    sales = cluster.create_topic("sales", 1)
    sales.write([{"n": 1}, {"n": 1.5, "tip": 1}])
    run(cluster)
    sales.write([{"n": 2.5, "tip": 2}, {"n": 3}])
    assert run(cluster).rows() == [(1, None), (1.5, 1), (2.5, 2), (3, None)]
    cluster.create_topic("sales", 1, replace=True).write({"item": "tea"})
    assert cluster.streams("to-out").stream("sales").columns == ["item"]


@pytest.mark.parametrize(
    ("build", "is_lost"),
    [
        (lambda rows: rows, True),
        (lambda rows: rows.drop("n").filter(col("user").struct.field("id") > 0), True),
        (lambda rows: rows.select("n", col("user").struct.field("id")), False),
        (lambda rows: rows.group_by("n").agg(col("n").len().alias("count")), False),
    ],
)
@pytest.mark.parametrize("later", [{"tip": 1}, {"user": {"id": 2, "tip": 1}}])
def test_a_new_field_stops_a_program_that_would_lose_it(cluster, build, is_lost, later):
    def defined():
        program = cluster.streams("copy", application_server="off")
        build(program.stream("sales")).to("out")
        return program

    (sales := cluster.create_topic("sales", 1)).write({"n": 1, "user": {"id": 1}})
    (program := defined()).run(until="end")
    sales.write({"n": 2, "user": {"id": 2}} | later)
    if is_lost:
        with pytest.raises(StreamsError, match='unknown member "tip"'):
            program.run(until="end")
        program = defined()
    program.run(until="end")
    _, last = cluster.topic("out").read().values
    assert ("'tip': 1" in str(last)) == is_lost


def test_a_text_that_was_cut_within_a_character_stops_no_program(cluster):
    cluster.create_topic("sales", 1).write([b'{"text":"tea \\ud83d"}', b'{"text":"jam"}'])
    assert cluster.streams("copy").stream("sales").head()[-1] == {"text": "jam"}


def test_nanoseconds_stop_a_program_that_would_cut_them(cluster):
    ticks = pl.DataFrame(
        {"at": pl.Series([1_700_000_000_000_001_001]).cast(pl.Datetime("ns", "UTC"))}
    )
    cluster.create_topic("sales", 1).write(ticks.with_columns(n=1))
    program = cluster.streams("copy", application_server="off")
    assert program.stream("sales", time="at").select("n").head() == [{"n": 1}]
    program.stream("sales").select("at").to("out")
    with pytest.raises(StreamsError, match=r"\.000001001.*nanoseconds"):
        program.run(until="end")


def test_objects_with_ids_as_names_and_deep_ones_pass_as_json(cluster):
    deep = json.loads('{"a":' * 40 + "1" + "}" * 40)
    rows = [{"seen": {f"user{n}": n}, "deep": deep} for n in range(120)]
    cluster.create_topic("sales", 1).write(rows)
    run(cluster)
    assert cluster.topic("out").read().values == rows


def test_fields_that_a_function_has_dropped_do_not_come_back(cluster):
    def shortened(row: dict) -> dict:
        return {"price": row["price"]}

    cluster.create_topic("sales", 1).write(SALES)
    assert_frame_equal(run(cluster, lambda rows: rows.map(shortened), kind=dict), SALES[["price"]])


def test_the_type_of_an_empty_column_yields(cluster):
    sales = cluster.create_topic("sales", 1)
    sales.write(pl.DataFrame({"tip": pl.Series([None], dtype=pl.String)}))
    sales.write({"tip": 1})
    assert run(cluster).rows() == [(None,), (1,)]


@pytest.mark.parametrize("form", ["json schema", "debezium"])
def test_columns_are_inferred_within_an_envelope(cluster, form):
    sales, row = cluster.create_topic("sales", 1), {"id": 1, "item": "tea"}
    if form == "debezium":
        sales.write([{"before": None, "after": row, "source": {}, "op": "c"}], keys=[{"id": 1}])
    else:
        serializer = JsonSchemaSerializer('{"type": "object"}', registry=cluster.registry().url)
        sales.write(row, key="id", value_serializer=serializer)
    assert run(cluster, read="table").to_dicts() == [row]
    assert cluster.topic("out").read().keys == sales.read().keys


def test_rows_that_a_function_sorts_keep_their_keys(cluster):
    def ranked(frame: pd.DataFrame) -> pd.DataFrame:
        return frame.sort_values("cents")

    rows = [{"guest": "ann", "cents": 9}, {"guest": "bob", "cents": 1}]
    cluster.create_topic("sales", 1).write(rows, key="guest")
    run(cluster, lambda sales: sales.map_batches(ranked))
    assert [(one.key, one.value) for one in cluster.topic("out").read()] == [
        (row["guest"], row) for row in rows
    ]
