"""A saved file has the rows of the topic's frame, or is not written at all."""

from datetime import date
from decimal import Decimal
from pathlib import Path

import polars as pl
import pyarrow as pa
import pyarrow.csv
import pytest
from polars.testing import assert_frame_equal

import pabal


def test_the_files_and_the_schema_equal_the_frame(wide: pabal.Topic, tmp_path: Path) -> None:
    wide.write(pl.DataFrame({"n": range(40_000)}), key="n")
    wide.write({"text": '녹차, "hot"\n', "day": date(2013, 1, 1)}, partition=3)
    assert wide.schema == wide.to_polars().schema
    for where in (None, pl.col("n") < 9, "n < 0"):
        expected = wide.to_polars(where)
        wide.to_parquet(tmp_path / "a.parquet", where)
        wide.to_csv(tmp_path / "a.csv", where)
        assert_frame_equal(pl.read_parquet(tmp_path / "a.parquet"), expected)
        assert_frame_equal(pl.read_csv(tmp_path / "a.csv", schema=expected.schema), expected)


def test_csv_is_spelled_as_by_arrow(topic, tmp_path):
    moments = pa.array([-3 * 10**15, 1_720_000_000_000_001, 1_700_000_000_000_000, None])
    zones = ["UTC", "Asia/Seoul", "America/St_Johns", "Europe/London", None]
    columns = {f'in "{zone}"': moments.cast(pa.timestamp("us", zone)) for zone in zones}
    columns |= {
        "text": ['a "b",\n', "", "녹차", None],
        "real": [1e-9, 1.0, 0.1 + 0.2, None],
        "paid": [True, False, None, None],
        "price": [Decimal("9.50"), None, None, None],
        "kind": pa.array(["a", None, '"', "a"]).dictionary_encode(),
        "nothing": [None] * 4,
    }
    topic.write(pa.table(columns), partition=0)
    topic.to_csv(tmp_path / "ours.csv")
    pyarrow.csv.write_csv(topic.to_arrow(), tmp_path / "theirs.csv")
    assert (tmp_path / "ours.csv").read_bytes() == (tmp_path / "theirs.csv").read_bytes()


def test_categories_and_nulls_are_saved(topic: pabal.Topic, tmp_path: Path) -> None:
    topic.to_csv(tmp_path / "a.csv")
    assert pl.read_csv(tmp_path / "a.csv").shape == (0, 4)
    topic.write(pl.DataFrame({"item": pl.Series(["tea"], dtype=pl.Enum(["tea"])), "no": [None]}))
    assert topic.schema == topic.to_polars().schema
    topic.to_csv(tmp_path / "a.csv", metadata=False)
    topic.to_parquet(tmp_path / "a.parquet", metadata=False)
    assert pl.read_csv(tmp_path / "a.csv").rows() == [("tea", None)]
    assert pl.read_parquet(tmp_path / "a.parquet").rows() == [("tea", None)]


def test_a_failure_leaves_the_old_file(topic: pabal.Topic, tmp_path: Path) -> None:
    path = tmp_path / "old"
    path.write_text("old")
    topic.write([{"sizes": [1]}, {"sizes": "many"}])
    with pytest.raises(pabal.serializers.SerializationError):
        topic.to_parquet(path)
    with pytest.raises(ValueError, match="CSV cannot hold the column 'sizes'"):
        topic.to_csv(path, limit=1)
    with pytest.raises(ValueError, match="not a regular file"):
        topic.to_csv(tmp_path)
    with pytest.raises(FileNotFoundError, match="no directory"):
        topic.to_csv(tmp_path / "missing" / "a.csv")
    assert [one.read_text() for one in tmp_path.iterdir()] == ["old"]
    topic.to_csv(path, schema={"sizes": str})
    assert pl.read_csv(path)["sizes"].to_list() == ["[1]", "many"]


def test_writing_an_export_back_is_refused(
    topic: pabal.Topic, wide: pabal.Topic, tmp_path: Path
) -> None:
    topic.write([{"guest": "ann"}, {"guest": "bob"}], key="guest")
    topic.to_csv(tmp_path / "a.csv")
    topic.to_parquet(tmp_path / "a.parquet")
    frame = topic.to_polars()
    for rows in (frame, frame.to_dicts(), tmp_path / "a.csv", tmp_path / "a.parquet"):
        with pytest.raises(ValueError, match=r"look like a topic's records.*metadata=False"):
            wide.write(rows)
        wide.write(rows, value_serializer="json")
    assert topic.write(wide.read()) == 8  # Records keep their keys, so they are not refused.
    with pytest.raises(ValueError, match="look like a topic's records"):
        wide.write(topic.to_arrow(since=2))  # Its own columns have underscores.
