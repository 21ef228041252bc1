"""Reads that continue where the last one has ended."""

import copy
import json
import pickle
import random
from contextlib import suppress
from typing import Any

import polars as pl
import pytest

from pabal import Cluster, Topic
from pabal.errors import OffsetOutOfRangeError
from pabal.serializers import SerializationError
from pabal.streams import col
from support.seed import SEED


@pytest.mark.parametrize("where", [None, "n % 3 > 0", pl.col("n") % 3 > 0], ids=str)
def test_each_record_comes_once(cluster: Cluster, wide: Topic, where: Any) -> None:
    draw = random.Random(SEED)
    bookmarks: list[Any] = [{"positions": {}}, {"group": wide.name}]
    seen: list[list[int]] = [[], []]
    for step, limit in enumerate([7, 0, 25, None, 1, 9, None]):
        if step == 4:
            wide.add_partitions(5)
        rows = [{"n": 20 * step + n, "at": 10**12 + draw.randrange(9)} for n in range(20)]
        wide.write(rows, key="n", time="at", partitioner="java")
        for bookmark, numbers in zip(bookmarks, seen, strict=True):
            expected = len(numbers) + wide.count(where, limit=limit, **bookmark)
            with cluster.group(wide.name):
                if draw.random() < 0.6:
                    numbers.extend(wide.to_polars(where, limit=limit, **bookmark)["n"])
                else:
                    numbers.extend(row["n"] for row in wide.read(where, limit=limit, **bookmark))
            assert len(numbers) == expected
    assert sorted(seen[0]) == sorted(seen[1]) == [n for n in range(140) if where is None or n % 3]
    with cluster.group(wide.name):
        assert wide.to_polars(where, **bookmarks[1]).shape == (0, 6)


def test_offsets_for_each_partition(wide: Topic) -> None:
    for partition in range(3):
        wide.write(range(3), partition=partition)
    frame = wide.to_polars(since={0: 2}, until={0: 9, 1: 1})
    assert frame[:, :2].rows() == [(0, 2), (1, 0)]
    with pytest.raises(ValueError, match="no partition 4"):
        wide.read(since={4: 0})


def test_a_read_that_fails_keeps_its_position(cluster: Cluster, topic: Topic) -> None:
    topic.write([{"n": 1}, {"n": "many"}])
    with cluster.group(topic.name):
        with pytest.raises(SerializationError):
            topic.to_pandas(group=topic.name)
        assert len(topic.read(group=topic.name)) == 2


@pytest.mark.parametrize("method", ["read", "head", "to_polars", "to_pandas", "to_arrow"])
def test_rows_are_committed_when_the_work_has_succeeded(cluster, topic, method):
    topic.write([{"n": 1}, {"n": 2}])
    read = getattr(topic, method)
    with pytest.raises(ValueError, match=rf"with cluster.group\('{topic.name}'\):"):
        read(group=topic.name)
    for error in (OSError, SystemExit):
        with suppress(error), cluster.group(topic.name):
            assert len(read(group=topic.name)) == 2
            raise error
    with cluster.group(topic.name) as group:
        assert [len(read(group=group)) for _ in range(2)] == [2, 0]
    assert group.lag == 0


def test_a_complete_file_is_committed(cluster, topic, tmp_path):
    topic.write([{"n": 1}, {"n": 2}])
    with suppress(OSError), cluster.group(topic.name):
        topic.to_csv(tmp_path / "new.csv", group=topic.name)
        raise OSError
    assert topic.count(group=topic.name) == 2
    topic.to_parquet(tmp_path / "new.parquet", group=topic.name)
    assert topic.count(group=topic.name) == 0


def test_a_block_belongs_to_one_cluster(cluster, topic):
    topic.write(["tea"])
    with Cluster() as other, other.group(topic.name), pytest.raises(ValueError, match="with"):
        topic.read(group=topic.name)
    with Cluster.connect(cluster.bootstrap_servers) as same, same.group(topic.name):
        assert topic.read(group=topic.name).values == ["tea"]
    assert cluster.group(topic.name).lag == 0


@pytest.mark.filterwarnings("ignore:.*Open transactions")
def test_an_open_transaction_is_read_later(cluster: Cluster, topic: Topic) -> None:
    topic.write(["old"])
    options: Any = {"positions": {}, "since": "latest"}
    with cluster.producer(transactional_id=topic.name) as producer:
        producer.begin_transaction()
        producer.send(topic.name, "tea").result()
        assert topic.read(**options) == []
        producer.commit_transaction()
    topic.wait_for(2)
    assert topic.read(**options).values == ["tea"]


def test_no_gap_is_passed_in_silence(topic: Topic) -> None:
    topic.write(range(5))
    topic.clear()
    with pytest.warns(RuntimeWarning, match="offsets 2 to 4 of partition 0 were deleted"):
        topic.read(positions={0: 2})
    with pytest.raises(OffsetOutOfRangeError, match="at offset 6"):
        topic.read(positions={0: 6})
    with pytest.raises(ValueError, match="until cannot be a time"):
        topic.read(positions={}, until="1h")
    with pytest.raises(TypeError, match="neither group nor positions"):
        topic.tail(positions={})


def test_positions_know_a_topic_that_was_created_anew(cluster, topic):
    positions = {}
    topic.write(["a", "b"])
    topic.read(positions=positions)
    assert json.loads(json.dumps(positions)) == {"0": 2}
    assert type(pickle.loads(pickle.dumps(positions))[0]) is int
    for values in ["w", "x", "y"], ["z"]:
        topic = cluster.create_topic(topic.name, replace=True)
        topic.write(values)
        assert topic.count(positions=copy.deepcopy(positions)) == len(values)
        assert [topic.read(positions=positions).values for _ in range(2)] == [values, []]


@pytest.mark.parametrize(
    "filter_of",
    [
        lambda n: {"where": f"n == {n}"},
        lambda n: {"where": pl.col("n") == n},
        lambda n: {"where": col("n") == n},
        lambda n: {"where": lambda row: row["n"] == n},
        lambda n: {"key": n},
    ],
)
@pytest.mark.parametrize("method", ["read", "to_polars", "count"])
def test_a_block_has_one_filter_for_a_topic(cluster, topic, filter_of, method):
    topic.write([{"n": 1}, {"n": 2}], key="n")
    with cluster.group(topic.name) as group:
        assert [len(topic.read(**filter_of(1), group=group)) for _ in range(2)] == [1, 0]
        for other in filter_of(2), {}:
            with pytest.raises(ValueError, match="another filter in this block"):
                getattr(topic, method)(**other, group=group)


def test_each_partition_may_have_its_own_filter(cluster, wide):
    for partition in range(2):
        wide.write([{"n": 0}, {"n": 1}], partition=partition)
    with cluster.group(wide.name) as group:
        assert [len(wide.read(f"n == {at}", partition=at, group=group)) for at in (0, 1)] == [1, 1]
