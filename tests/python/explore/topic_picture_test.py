"""The picture of a topic agrees with what a consumer reads, and with the sketch of its keys."""

import random

import pytest

import pabal
from pabal import explore

KEYS = random.Random(2).choices([f"고객-{number}" for number in range(30)], k=200)


@pytest.mark.parametrize(
    ("count", "partitions", "partitioner"),
    [(0, 2, "java"), (10, 3, "java"), (200, 5, "librdkafka"), (200, 30, "fnv1a")],
)
def test_a_sketch_predicts_the_picture(
    pabal_cluster: pabal.Cluster, count: int, partitions: int, partitioner: str
) -> None:
    topic = pabal_cluster.create_topic("pictured", partitions, replace=True)
    keys = KEYS[:count]
    topic.write(keys, keys=keys, partitioner=partitioner)
    assert topic.plot().lanes == explore.sketch(keys, partitions, partitioner=partitioner).lanes
    assert topic.plot(partitions=[1]).shown == (1,)
    with pytest.raises(ValueError, match="a partition"):
        topic.plot(partitions=[partitions])


def test_members_share_partitions_as_in_a_sketch(pabal_cluster: pabal.Cluster) -> None:
    topic = pabal_cluster.create_topic("pictured", 3, replace=True)
    eager = {"partition_assignment_strategy": "range", "heartbeat_interval_ms": 50}
    with explore.TrialGroup(pabal_cluster, "crew", "pictured", **eager) as crew:
        for count in range(1, 5):
            crew.join(f"consumer {count}")
            real, model = topic.plot("crew"), explore.sketch([], 3, consumers=count)
            assert [one.readers for one in real.lanes] == [one.readers for one in model.lanes]
            assert real.idle_members == model.idle_members
    with pytest.raises(pabal.errors.GroupIdNotFoundError):
        topic.plot("crwe")


def test_only_committed_records_are_drawn(pabal_cluster: pabal.Cluster) -> None:
    topic = pabal_cluster.create_topic("pictured", 1, replace=True)
    with pabal_cluster.producer(transactional_id="till") as producer:
        with producer.transaction():
            producer.send("pictured", "tea", key="kept")
        with pytest.raises(LookupError), producer.transaction():
            producer.send("pictured", "tea", key="aborted").result()
            raise LookupError
        with producer.transaction():
            producer.send("pictured", "tea", key="open").result()
            picture = topic.plot()
    assert picture.lanes[0].keys == {0: "kept"}
    assert "at most 2 records" in str(picture)
    assert picture.svg.count("stroke-dasharray") == 4


def test_a_large_topic_shows_its_end_and_a_group_far_behind(pabal_cluster: pabal.Cluster) -> None:
    topic = pabal_cluster.create_topic("pictured", 1, replace=True)
    group = pabal_cluster.group("slow")
    with pabal_cluster.producer() as producer:
        producer.send_many("pictured", [b""] * 200_000)
    group.reset("pictured", to=7)
    (lane,) = topic.plot(group).lanes
    assert list(lane.keys) == list(range(199_984, 200_000))
    assert (lane.records, lane.position, lane.lag) == (200_000, 7, group.lag)
    topic.clear()
    assert "empty, next offset 200,000" in topic.plot(group).svg


def test_a_secured_topic_is_drawn_from_its_address() -> None:
    with pabal.Cluster(security=pabal.Security()) as cluster:
        cluster.create_topic("pictured").write(["tea"], keys=["ann"])
        settings = cluster.client_settings()
        topic = pabal.Cluster.connect(settings.pop("bootstrap_servers"), **settings).topic(
            "pictured"
        )
        assert topic.plot().lanes[0].keys == {0: "ann"}
