"""`explore.TrialGroup` records what rebalances do to each partition."""

import time
from collections import Counter

import pytest
from matplotlib.figure import Figure

import pabal
from pabal.errors import PabalError
from pabal.explore import TrialGroup

pytestmark = pytest.mark.pabal_topic(partitions=4)


@pytest.mark.parametrize(("assignor", "staying"), [("range", 2), ("cooperative-sticky", 0)])
def test_only_an_eager_rebalance_pauses_partitions_that_stay(
    pabal_cluster: pabal.Cluster, pabal_topic: pabal.Topic, assignor: str, staying: int
) -> None:
    name = pabal_topic.name
    with TrialGroup(
        pabal_cluster, name, name, partition_assignment_strategy=assignor, heartbeat_interval_ms=50
    ) as group:
        group.join("ann")
        group.join("bob")
        assert Counter(group.assignment.values()) == {"ann": 2, "bob": 2}
    assert Counter(pause.moved for pause in group.pauses) == Counter({True: 2, False: staying})
    assert all(pause.seconds >= 0 for pause in group.pauses)
    assert pabal_cluster.group(name).members == ()
    assert len(group.plot(Figure().subplots()).patches) == len(group.ownerships)


def test_members_read_and_hand_over(pabal_cluster: pabal.Cluster, pabal_topic: pabal.Topic) -> None:
    name = pabal_topic.name
    with pabal_cluster.producer() as producer:
        producer.send_many(name, [b""] * 3, partition=0)
    with TrialGroup(
        pabal_cluster, name, name, heartbeat_interval_ms=50, auto_commit_interval_ms=20
    ) as group:
        group.join("ann", wait=False)
        group.join("bob", work=0.001)
        with pytest.raises(ValueError, match="already a member"):
            group.join("bob")
        group.leave("ann")
        with pytest.raises(ValueError, match="not a member"):
            group.leave("ann")
        assert list(group.assignment.values()) == ["bob"] * 4
        pabal_cluster.wait_until(lambda: pabal_cluster.group(name).partitions()[0].committed == 3)
    with pytest.raises(RuntimeError, match="closed"):
        group.join("cy")


def test_the_error_of_a_member_is_raised(
    pabal_cluster: pabal.Cluster, pabal_topic: pabal.Topic
) -> None:
    name = pabal_topic.name
    group = TrialGroup(pabal_cluster, name, name, group_remote_assignor="unknown")
    with group, pytest.raises(PabalError, match="unknown"):
        group.join("ann")


def test_members_take_the_time_that_each_record_costs(pabal_cluster, pabal_topic):
    pabal_topic.write(["10ms", "30ms"] * 10, partition=0)
    began = time.monotonic()
    with TrialGroup(
        pabal_cluster,
        "kitchen",
        pabal_topic,
        members=2,
        work=lambda record: record.value.decode(),
        auto_commit_interval_ms=10,
    ) as group:
        assert group.members == ["consumer 1", "consumer 2"]
        pabal_cluster.group("kitchen").wait_until_committed()
        assert time.monotonic() - began >= 0.4
