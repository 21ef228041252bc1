"""A saved file has the rows of the topic's frame, or is not written at all."""

from datetime import date, datetime
from decimal import Decimal
from pathlib import Path

import duckdb
import polars as pl
import pyarrow as pa
import pyarrow.csv
import pytest
from polars.testing import assert_frame_equal

import pabal
from pabal.registry_client import RegistryClient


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


def test_an_export_without_types_is_refused(topic, wide, tmp_path):
    topic.write([{"guest": "ann"}, {"guest": "bob"}], key="guest")
    topic.to_csv(tmp_path / "a.csv")
    for rows in (topic.to_polars().to_dicts(), tmp_path / "a.csv", pl.read_csv(tmp_path / "a.csv")):
        with pytest.raises(ValueError, match=r"look like a topic's records.*metadata=False"):
            wide.write(rows)
    for rows in (topic.to_polars(), tmp_path / "a.csv"):
        wide.write(rows, value_serializer="json")
    assert all(row["offset"] in (0, 1) for row in wide.read())
    assert topic.write(wide.read()) == 4  # Records keep their keys, so they are not refused.


def test_a_row_that_describes_a_record_is_no_export(topic):
    record = {"topic": "a", "partition": 0, "offset": 7, "timestamp": 1, "key": "k", "value": "v"}
    for more in ({}, {"headers": []}):
        with pytest.raises(ValueError, match="the records of a consumer"):
            topic.write([record | more])
    assert topic.write([record | {"error": "not JSON"}]) == 1


def records_of(rows):
    return sorted(((row.timestamp, row.key, row.value) for row in rows), key=lambda one: one[0])


@pytest.mark.parametrize("form", ["polars", "lazy", "pandas", "arrow", "duckdb", "parquet"])
@pytest.mark.parametrize("odd_key", [None, b"\xff"])
@pytest.mark.parametrize("field", ["cups", "key"])
def test_a_filtered_frame_is_written_as_its_records(topic, wide, tmp_path, form, odd_key, field):
    rows = [{"id": number, field: 2, "at": 10**13 // 6 + number} for number in range(4)]
    topic.config["retention.ms"] = wide.config["retention.ms"] = -1
    topic.write(rows, keys=["ann", "007", {"id": 2}, odd_key], time="at")
    topic.to_parquet(tmp_path / "a.parquet", "id > 0")
    frames = {
        "polars": lambda: topic.to_polars().filter(pl.col("id") > 0),
        "lazy": lambda: topic.scan_polars().filter(pl.col("id") > 0),
        "pandas": lambda: topic.to_pandas().query("id > 0"),
        "arrow": lambda: topic.to_arrow().slice(1),
        "duckdb": lambda: duckdb.from_arrow(topic.to_arrow()).filter("id > 0"),
        "parquet": lambda: tmp_path / "a.parquet",
    }
    assert wide.write(frames[form]()) == 3
    assert records_of(wide.read()) == records_of(topic.read("id > 0"))


def test_a_topics_frame_can_get_other_keys_and_times(topic, wide):
    topic.write([{"guest": "ann", "cups": 2}], key="guest")
    frame, (row,) = topic.to_polars(), topic.read()
    wide.write(frame, key="cups", time="timestamp", partition=0)
    wide.write(frame, keys=["x"], time=datetime.fromtimestamp(1800), check_times=False, partition=0)
    assert records_of(wide.read()) == [(1800_000, "x", row.value), (row.timestamp, "2", row.value)]


@pytest.mark.parametrize(("key", "spelling"), [(7, "long"), ("ann", "json"), ({"id": 7}, "json")])
def test_a_topics_frame_is_written_back_with_the_same_keys(topic, key, spelling):
    topic.write([{"cups": 2}], keys=[key], key_serializer=spelling)
    frame = topic.to_polars(key_deserializer=spelling).with_columns(cups=3)
    if not isinstance(key, dict):
        with pytest.raises(ValueError, match="key_serializer="):
            topic.write(frame)
    topic.write(frame, key_serializer=spelling)
    old, new = topic.read(key_deserializer="bytes").keys
    assert new == old


@pytest.mark.parametrize(
    "own",
    [
        pl.lit("2020-01").alias("partition"),
        pl.col("partition").cast(pl.Int64),
        pl.col("offset") / 2,
        pl.col("timestamp").dt.replace_time_zone(None),
    ],
)
def test_own_columns_with_the_names_of_metadata_are_not_dropped(topic, wide, own):
    topic.write([{"cups": 2}], keys=["ann"])
    with pytest.raises(ValueError, match='value_serializer="json"'):
        wide.write(topic.to_polars().with_columns(own))


def test_a_topics_frame_is_written_in_the_schema_of_its_target(cluster, topic, wide):
    schema = {"type": "record", "name": "Order", "fields": [{"name": "cups", "type": "long"}]}
    topic.write([{"cups": 2}], keys=["ann"])
    with cluster.registry() as registry:
        RegistryClient(registry.url).register(f"{wide.name}-value", schema)
        wide.write(topic.to_polars())
        assert wide.read(value_deserializer="bytes").values[0][0] == 0
        assert records_of(wide.read()) == records_of(topic.read())


def test_a_frame_that_may_hide_tombstones_or_plain_values_is_refused(topic, wide):
    topic.write([{"cups": 2}, None], keys=["ann", "bob"])
    with pytest.raises(ValueError, match="key bob has only nulls"):
        wide.write(topic.to_polars())
    topic.clear()
    topic.write(["tea"])
    with pytest.raises(ValueError, match="look like a topic's records"):
        wide.write(topic.to_polars())
    assert not len(wide)
