"""When a broker fails, the others share its partitions evenly."""

import math
import random
from collections import Counter

import pytest

import pabal
from pabal import _core
from support.seed import SEED


def spread(counts, brokers):
    return max(counts[one] for one in brokers) - min(counts[one] for one in brokers)


def check(placed, racks):
    """``racks`` has the rack of each broker. The racks have equal sizes."""
    brokers = range(len(racks))
    assert spread(Counter(replicas[0] for replicas in placed), brokers) <= 1
    assert spread(Counter(one for replicas in placed for one in replicas), brokers) <= 2
    for replicas in placed:
        assert len(set(replicas)) == len(replicas)
        assert len({racks[one] for one in replicas}) == min(len(replicas), len(set(racks)))
    for lost in brokers:
        elsewhere = [one for one in brokers if racks[one] != racks[lost]]
        heirs = Counter(replicas[1] for replicas in placed if replicas[0] == lost)
        assert spread(heirs, elsewhere or set(brokers) - {lost}) <= 1


def test_random_plans_are_even():
    dice = random.Random(SEED)
    for seed in range(300):
        racks = list("abcd"[: dice.randint(1, 4)]) * dice.randint(2, 4)
        count, factor = dice.randint(1, 150), dice.randint(2, min(len(racks), 4))
        placed = _core.plan_replicas(racks, count, factor, seed)
        check(placed, racks)
        if count % len(racks) == 0 and len(set(racks)) == 1:
            leaders = Counter(replicas[replicas[0] == 0] for replicas in placed)
            assert max(leaders.values()) == math.ceil(count / (len(racks) - 1))


@pytest.mark.parametrize("racks", [None, ["a", "b", "c"]])
def test_a_new_topic_has_the_planned_replicas_under_other_ids(racks):
    def renamed(placed):
        ids = {}
        return [[ids.setdefault(one, len(ids)) for one in replicas] for replicas in placed]

    with pabal.Cluster(6, racks=racks) as cluster, cluster.admin() as admin:
        for count, factor in [(4, 3), (12, 3), (17, 2), (40, 4)]:
            topic = cluster.create_topic(f"of-{count}", count, replication_factor=factor)
            real = [one.replicas for one in admin.describe_topic(topic.name).partitions]
            planned = _core.plan_replicas(racks * 2 if racks else [""] * 6, count, factor, SEED)
            assert renamed(real) == renamed(planned)


def test_small_topics_have_different_heirs():
    placed = (_core.plan_replicas(["a", "b", "c"], 1, 3, seed)[0] for seed in range(100))
    assert len({tuple(replicas[:2]) for replicas in placed}) == 6


@pytest.mark.parametrize(("racks", "busiest"), [(None, 12), (["a", "b", "c"], 13)])
def test_a_topic_is_even_also_if_it_has_grown(racks, busiest):
    with pabal.Cluster(6, racks=racks) as cluster, cluster.admin() as admin:

        def partitions(name):
            return admin.describe_topic(name).partitions

        cluster.create_topic("whole", partitions=60)
        grown = cluster.create_topic("grown", partitions=7)
        first = [one.replicas for one in partitions("grown")]
        for count in (8, 9, 10, 23, 60):
            grown.add_partitions(count)
        assert [one.replicas for one in partitions("grown")[:7]] == first
        cluster.wait_until_in_sync()
        cluster.brokers[5].stop()
        for name in ("whole", "grown"):
            check([one.replicas for one in partitions(name)], (racks or [""] * 3) * 2)
            assert max(Counter(one.leader for one in partitions(name)).values()) == busiest
