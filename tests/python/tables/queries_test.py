"""SQL and lazy frames: what they read, and what they do if the columns change."""

import random
from datetime import time
from typing import Any

import duckdb
import polars as pl
import pyarrow as pa
import pytest
from polars.testing import assert_frame_equal

from pabal import Cluster, Topic
from pabal.tables._reading.json_columns import JsonColumns

N, X = pl.col("n"), pl.col("x")


@pytest.fixture
def decoded(monkeypatch: pytest.MonkeyPatch) -> list[int]:
    """The sizes of the batches that became columns. Topics count as large from 100 records."""
    sizes, read = [], JsonColumns.read

    def counting(columns: JsonColumns, values: Any, declared: Any) -> Any:
        sizes.append(len(values))
        return read(columns, values, declared)

    monkeypatch.setattr(JsonColumns, "read", counting)
    monkeypatch.setattr("pabal.tables._reading.streaming._FEW_RECORDS", 100)
    monkeypatch.setattr("pabal.tables._reading.scan._BATCH_RECORDS", 500)
    return sizes


def test_a_query_decodes_only_what_it_needs(wide: Topic, decoded: list[int]) -> None:
    wide.write(pl.select(n=pl.int_range(20_000), opens=time(9)), key="n")
    assert duckdb.sql("select opens from wide limit 5").fetchall() == [(time(9),)] * 5
    lazy = wide.scan_polars()
    assert len(lazy.head(5).collect()) == len(lazy.filter(N < 5).collect()) == 5
    assert sum(decoded) < 3000


def test_a_lazy_frame_equals_the_frame(wide: Topic) -> None:
    wide.write(pl.DataFrame({"n": range(40), "x": [0.1, float("nan"), None, 2.0] * 10}), key="n")
    lazy = wide.scan_polars()
    wide.write(['{"x": 0.10000000000000001}', None])
    frame = wide.to_polars().lazy()
    queries: list[Any] = [
        lambda rows: rows.filter(X > 1),
        lambda rows: rows.filter(X <= 0.1).select("key"),
        lambda rows: rows.filter((N < 3) | X.is_null()).head(4),
        lambda rows: rows.filter(pl.col("partition") == 2, N % 2 == 0),
        lambda rows: rows.filter(N.gt(N.mean())),
        lambda rows: rows.filter(N < 0),
        lambda rows: rows.head(15).filter(N > 9),
        lambda rows: rows.select(pl.len()),
        lambda rows: rows.select("x", "timestamp"),
        lambda rows: rows.sort("n", nulls_last=True).head(1),
        lambda rows: rows.join(rows.select("n", y=X), on="n").sort("n"),
    ]
    for query in queries:
        assert_frame_equal(query(lazy).collect(), query(frame).collect())
    assert duckdb.sql("select n from lazy where n > 2 order by n limit 1").fetchall() == [(3,)]
    options: Any = {"columns": ["n"], "schema": {"n": str}, "latest": True, "until": 3}
    assert_frame_equal(wide.scan_polars(**options).collect(), wide.to_polars(**options))


MANY = pl.select(n=pl.int_range(300))


@pytest.mark.usefixtures("decoded")
@pytest.mark.parametrize(
    "odd",
    [
        {"n": 0.5},
        {"n": 1, "late": True},
        pl.select(late=7),
        MANY.with_columns(late=7),
        MANY.select(n=pl.when(N > 200).then(0.5)),
    ],
)
def test_a_query_knows_a_column_that_only_the_middle_has(topic: Topic, odd: Any) -> None:
    for rows in (MANY, odd, MANY, MANY, MANY):
        topic.write(rows)
    assert pa.table(topic).equals(topic.to_arrow())
    assert_frame_equal(topic.scan_polars(metadata=False).collect(), topic.to_polars(metadata=False))


@pytest.mark.usefixtures("decoded")
@pytest.mark.parametrize(
    "seed", [pytest.param(n, marks=pytest.mark.exhaustive if n >= 2 else ()) for n in range(40)]
)
def test_a_query_equals_the_frame_after_any_writes(
    cluster: Cluster, wide: Topic, seed: int
) -> None:
    chance, many = random.Random(seed), pl.select(n=pl.int_range(900))
    writes = [
        *[lambda topic: topic.write(many, key="n")] * 6,
        lambda topic: topic.write(many, partition=0),
        lambda topic: topic.write(many.with_columns(late=1.5)),
        lambda topic: topic.write(many, keys=[b"a"] * 450 + [b"\x80"] + [b"a"] * 449, partition=1),
        lambda topic: topic.write({"small": True}),
        lambda topic: topic.write([None], keys=[1]),
    ]
    for write in writes[:1] + chance.choices(writes, k=5):
        handles = wide, Cluster.connect(cluster.bootstrap_servers).topic(wide.name)
        write(chance.choice(handles))
        queried = chance.choice(handles).scan_polars().collect()
        assert_frame_equal(queried, wide.to_polars(), check_column_order=False)


def test_a_few_dicts_among_frames_do_not_cost_all_values(topic: Topic, decoded: list[int]) -> None:
    for rows in (MANY, [{"n": 1}] * 40 + [{"late": 7}], *[MANY] * 3):
        topic.write(rows)
    assert "late" in topic.scan_polars().collect_schema()
    assert sum(decoded) < 100


def test_declared_columns_are_found_without_the_values(topic: Topic, decoded: list[int]) -> None:
    for name, count in (("n", 100), ("late", 1), ("n", 900)):
        topic.write([{name: 7}] * count, headers={"columns": f'{{"{name}":"int32"}}'})
    query = duckdb.sql("select sum(late) from topic")
    assert sum(decoded) < 100
    assert query.fetchall() == [(7,)]


def test_a_count_in_the_header_of_a_frame_is_ignored(topic: Topic, decoded: list[int]) -> None:
    """Version 0.2.0 wrote it into the last record of a frame."""
    topic.write(MANY)
    checksum = topic.head(1)[0].headers["pabal.frame"]
    topic.write({"n": 300}, headers={"pabal.frame": b"%s:301" % checksum})
    lazy = topic.scan_polars(metadata=False)
    assert sum(decoded) < 100
    assert lazy.collect()["n"].to_list() == list(range(301))


@pytest.mark.usefixtures("decoded")
def test_a_query_knows_a_field_that_was_added_to_a_copied_row(topic: Topic, wide: Topic) -> None:
    wide.write(pl.select(n=pl.int_range(1000)))
    rows = wide.read()
    rows[333].value["late"] = 7
    topic.write(rows)
    assert duckdb.sql("select sum(late) from topic").fetchall() == [(7,)]


@pytest.mark.usefixtures("decoded")
def test_a_field_that_its_record_does_not_declare_is_not_lost_in_silence(topic: Topic) -> None:
    rows = [{"n": 1}] * 100
    topic.write([*rows, {"late": 7}, *rows], headers={"columns": '{"n":"int64"}'})
    assert topic.scan_polars(sample=False).select(pl.sum("late")).collect().item() == 7
    lazy = topic.scan_polars()
    with pytest.warns(RuntimeWarning, match="field 'late' that the query lacks: .*sample=False"):
        lazy.drop("key").collect()
    with pytest.raises(Exception, match="adds or changes the column 'late'"):
        lazy.collect()
    assert "late" in topic.scan_polars().collect_schema()


@pytest.mark.parametrize("where", [N < 9000, N > 9000, N != 5000])
def test_a_lazy_filter_is_exact_where_the_core_stops_judging(topic: Topic, where: pl.Expr) -> None:
    topic.write(frame := pl.select(n=pl.int_range(10_000)))
    assert_frame_equal(
        topic.scan_polars(metadata=False).filter(where).collect(), frame.filter(where)
    )


def test_an_open_stream_keeps_its_types(topic: Topic) -> None:
    topic.write({"n": 1})
    first = pa.RecordBatchReader.from_stream(topic)
    topic.write({"n": 2.5})
    pa.RecordBatchReader.from_stream(topic).close()
    assert first.read_all()["n"].to_pylist() == [1]


def test_a_field_of_mixed_types_is_refused_by_a_query_that_reads_it(topic: Topic) -> None:
    topic.write([{"n": 1, "p": 1, "price": 1}, {"n": 2, "p": "n/a", "price": "n/a"}])
    for name in ("p", "price"):
        with pytest.raises(duckdb.Error, match="another type"):
            duckdb.sql(f"select max({name}) from topic").fetchall()
    assert duckdb.sql("select sum(n) from topic").fetchall() == [(3,)]
    assert [row[-1] for row in duckdb.sql("from topic").fetchall()] == ["1", "n/a"]
    assert topic.scan_polars().select("n").sum().collect().item() == 3
    texts = topic.scan_polars(schema={"p": str, "price": str})  # noqa: F841
    assert duckdb.sql("select sum(n), list(p) from texts").fetchall() == [(3, ["1", "n/a"])]
