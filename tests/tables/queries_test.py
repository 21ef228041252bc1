"""SQL and lazy frames: what they read, and what they do if the columns change."""

from datetime import time
from typing import Any

import duckdb
import polars as pl
import pyarrow as pa
import pytest
from polars.testing import assert_frame_equal

from pabal import Topic
from pabal.tables.json_columns import JsonColumns

N, X = pl.col("n"), pl.col("x")


@pytest.fixture
def decoded(monkeypatch: pytest.MonkeyPatch) -> list[int]:
    """The sizes of the batches that became columns. Topics count as large from 100 records."""
    sizes, read = [], JsonColumns.read

    def counting(columns: JsonColumns, values: Any, declared: Any) -> Any:
        sizes.append(len(values))
        return read(columns, values, declared)

    monkeypatch.setattr(JsonColumns, "read", counting)
    monkeypatch.setattr("pabal.tables.streaming._FEW_RECORDS", 100)
    monkeypatch.setattr("pabal.tables.scan._BATCH_RECORDS", 500)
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


@pytest.mark.usefixtures("decoded")
@pytest.mark.parametrize("odd", [{"n": 0.5}, {"n": 1, "late": True}], ids=str)
def test_a_column_that_the_samples_miss_fails_one_query(topic: Topic, odd: Any) -> None:
    for rows in (pl.select(n=pl.int_range(50)), odd, pl.select(n=pl.int_range(500))):
        topic.write(rows)
    with pytest.raises(ValueError, match="run the query again"):
        pa.table(topic)
    assert pa.table(topic).equals(topic.to_arrow())


@pytest.mark.usefixtures("decoded")
def test_a_lazy_frame_does_not_lose_a_column_in_silence(topic: Topic) -> None:
    for rows in (pl.select(n=pl.int_range(50)), {"late": 7}, pl.select(n=pl.int_range(500))):
        topic.write(rows)
    assert topic.scan_polars(sample=False).select(pl.sum("late")).collect().item() == 7
    with pytest.warns(RuntimeWarning, match="field 'late' that the query lacks: .*sample=False"):
        topic.scan_polars().drop("key").collect()
    assert "late" in topic.scan_polars().collect_schema()


def test_an_open_stream_keeps_its_types(topic: Topic) -> None:
    topic.write({"n": 1})
    first = pa.RecordBatchReader.from_stream(topic)
    topic.write({"n": 2.5})
    pa.RecordBatchReader.from_stream(topic).close()
    assert first.read_all()["n"].to_pylist() == [1]


def test_a_field_of_mixed_types_does_not_block_the_others(topic: Topic) -> None:
    topic.write([{"n": 1, "p": 1}, {"n": 2, "p": "n/a"}])
    with pytest.warns(RuntimeWarning, match="column 'p' is text in queries"):
        assert duckdb.sql("select sum(n), list(p) from topic").fetchall() == [(3, ["1", "n/a"])]
