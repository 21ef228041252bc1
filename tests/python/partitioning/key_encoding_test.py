"""`explore`, `partition_for` and `write` give a key the same bytes."""

from datetime import date, datetime, time, timedelta
from decimal import Decimal
from pathlib import Path
from typing import Any
from zoneinfo import ZoneInfo

import polars as pl
import pytest

import pabal
from pabal import explore
from pabal._client.serializing.key_bytes import key_bytes
from pabal._partitioning.key_counts import key_text
from pabal._partitioning.labels import distinct_labels

COUNT = 11
pytestmark = pytest.mark.pabal_topic(partitions=COUNT)
NOON = datetime(2026, 1, 1, 12)
COLUMNS: dict[str, list[Any]] = {
    "integers": [1, -2, 0, 2**40],
    "whole floats": [1.0, -0.0, 2.0**60, 1e15],
    "floats": [0.1, 7.0, 1e300, 1e-7],
    "texts": ["", "서울😀\u2028", "".join(map(chr, range(160))), "7"],
    "bytes": [b"", b"\xff" * 4],
    "flags": [True, False],
    "decimals": [Decimal("9.50"), Decimal("1.00")],
    "dates": [date(2026, 1, 1), date(1900, 2, 3)],
    "moments": [NOON, NOON + timedelta(milliseconds=500)],
    "zones": [NOON.replace(tzinfo=ZoneInfo("Asia/Seoul"))],
    "clocks": [time(1), time(1, 2, 3, 4000)],
    "durations": [timedelta(1), timedelta(milliseconds=5)],
}
HASH: dict[str, Any] = {"partitioner": "murmur2"}  # It also places missing keys.


def counts(topic: pabal.Topic) -> tuple[int, ...]:
    return tuple(end for _, end in topic.offsets())


@pytest.mark.parametrize("key", ["a", ["n", "a"]], ids=["alone", "pair"])
@pytest.mark.parametrize("kind", COLUMNS)
def test_all_ways_agree(pabal_topic: pabal.Topic, kind: str, key: Any) -> None:
    rows = [{"n": n, "a": value} for n, value in enumerate([*COLUMNS[kind], None] * 2)]
    pabal_topic.write(frame := pl.DataFrame(rows), key=key, **HASH)
    records = sorted(pabal_topic.read(key_deserializer="bytes"), key=lambda row: row.value["n"])
    keys = [row["a"] if key == "a" else row for row in rows]
    assert [record.key for record in records] == list(map(key_bytes, keys))
    real, pandas = counts(pabal_topic), frame.to_arrow().to_pandas()
    for given in (keys, frame[key], pandas[key], pandas[key].value_counts(dropna=False)):
        assert explore.spread(given, COUNT, **HASH).counts == real
    for data in (frame, pandas, rows):
        assert explore.advise(data, [key], rate=1, partitions=COUNT, **HASH).option().counts == real
    assert pabal_topic.partition_for(keys[0], **HASH) == records[0].partition
    assert explore.partition_for(keys[0], COUNT, **HASH) == records[0].partition


@pytest.mark.parametrize(
    "cell", ["{}", "{}.0", "{}.5", "2026-01-01 10:00:{}.5", "2026-01-01T10:{}:00+09:00"]
)
def test_a_file_is_advised_as_it_is_written(
    pabal_topic: pabal.Topic, tmp_path: Path, cell: str
) -> None:
    (path := tmp_path / "a.csv").write_text(
        "n,a\n" + "".join(f"{n},{cell.format(n)}\n" for n in range(10, 60))
    )
    pabal_topic.write(path, key="a")
    assert explore.advise(path, "a", rate=1).option("a", COUNT).counts == counts(pabal_topic)


def test_counts_and_times_of_other_libraries() -> None:
    column = pl.Series("a", COLUMNS["moments"] * 2, pl.Datetime("ns"))
    expected = explore.spread(column.to_list(), 997).counts
    for keys in (
        column,
        column.to_numpy(),
        column.value_counts(),
        column.to_frame().to_pandas().groupby("a").size(),
    ):
        assert explore.spread(keys, 997).counts == expected


def test_a_tuple_without_names_is_refused_for_a_topic(pabal_topic: pabal.Topic) -> None:
    with pytest.raises(ValueError, match="does not name its fields"):
        pabal_topic.partition_for(("x", 1))
    assert explore.partition_for(("x", 1), COUNT) == pabal_topic.partition_for(["x", 1])


@pytest.mark.parametrize(
    "form",
    [
        "ORD-2026-{0:06}-KR",
        "a" * 50 + "{0}" + "z" * 50,
        "xxx{0}yyyyyy{1}zzzz",
        "서울특별시{0}번지구",
    ],
)
def test_long_keys_stay_distinguishable(form: str) -> None:
    texts = [key_text(form.format(n, n % 2)) for n in range(30)]
    for columns in (5, 6, 12):
        assert len(set(distinct_labels(texts, columns).values())) == 30


def test_a_picture_marks_keys_in_two_partitions() -> None:
    assert "A dot marks" in explore.sketch(["a", "a"], 2, partitioner="round_robin").svg
    assert "A dot marks" not in explore.sketch(["a", "a", None, None], 2).svg


def test_fractions_get_a_caution() -> None:
    assert "9.5 as 9.50" in explore.advise([{"a": 0.5}], "a").assumptions[-1]
