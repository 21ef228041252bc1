"""The planner's goals, on small cases and on random clusters."""

import random
from collections import Counter

import pytest

from pabal import TopicPartition
from pabal.admin._balancing.planner import plan_replicas
from pabal.admin._balancing.state import BrokerState, ClusterState, Directory, PartitionPlace

GB = 10**9


def cluster_of(brokers, **topics):
    """Each topic is a list of its partitions' replicas, or of pairs of replicas and size."""
    if isinstance(brokers, int):
        brokers = [BrokerState(one) for one in range(brokers)]
    partitions = {}
    for topic, places in topics.items():
        for index, place in enumerate(places):
            replicas, size = place if isinstance(place, tuple) else (place, 0)
            partitions[TopicPartition(topic, index)] = PartitionPlace(
                tuple(replicas), replicas[0], size
            )
    return ClusterState({one.id: one for one in brokers}, partitions)


def seeds_up_to(end):
    further = pytest.param(range(15, end), marks=pytest.mark.exhaustive)
    return pytest.mark.parametrize("seeds", [range(15), further], ids=str)


def in_racks(names):
    return [BrokerState(one, rack) for one, rack in enumerate(names)]


def moved(state, target):
    partitions = {
        name: place._replace(replicas=target.replicas[name], leader=target.replicas[name][0])
        for name, place in state.partitions.items()
    }
    return state._replace(partitions=partitions)


def copies(state, target):
    return sum(
        len({*target.replicas[name]} - {*one.replicas}) for name, one in state.partitions.items()
    )


def spread(counts, brokers):
    return max(counts[one] for one in brokers) - min(counts[one] for one in brokers)


def random_cluster(chance, racks):
    count = len(racks)
    topics = {}
    for number in range(chance.randint(1, 8)):
        factor, used = chance.randint(1, 3), chance.randint(3, count)
        scale = chance.choice([0, 1000, GB])
        topics[f"t{number}"] = [
            (chance.sample(range(used), factor), int(scale * chance.expovariate(1)))
            for _ in range(chance.choice([1, 1, 3, 12, 40]))
        ]
    return cluster_of(in_racks(racks), **topics)


@seeds_up_to(60)
@pytest.mark.parametrize(
    "racks", [[None] * 4, [None] * 7, "abcabc", "aabb", "abcdabcd", "abcabcabc"]
)
def test_random_clusters_become_even_and_then_stay_as_they_are(racks, seeds):
    for seed in seeds:
        state = random_cluster(random.Random(seed), racks)
        target = plan_replicas(state)
        brokers = list(state.brokers)
        for name, replicas in target.replicas.items():
            assert len(set(replicas)) == len(state.partitions[name].replicas), seed
            if racks[0]:
                assert len({racks[one] for one in replicas}) == min(len(replicas), len({*racks}))
        for topic in {name.topic for name in state.partitions} | {None}:
            places = [one for name, one in target.replicas.items() if topic in (None, name.topic)]
            assert spread(Counter(one for place in places for one in place), brokers) <= 1, seed
        leaders = Counter(place[0] for place in target.replicas.values())
        assert spread(leaders, brokers) <= 2, seed
        assert plan_replicas(moved(state, target)) == target, seed


@seeds_up_to(40)
@pytest.mark.parametrize("racks", ["aaab", "abbccc", "aabbc"])
def test_uneven_racks_come_before_even_numbers(racks, seeds):
    for seed in seeds:
        state = random_cluster(random.Random(seed), racks)
        target = plan_replicas(state)
        for replicas in target.replicas.values():
            assert len({racks[one] for one in replicas}) == min(len(replicas), len({*racks}))
        assert plan_replicas(moved(state, target)) == target, seed


def test_growing_and_shrinking_copy_no_more_than_they_must():
    thirds = [[(first + one) % 3 for one in range(3)] for first in range(60)]
    small = cluster_of(in_racks("abcabc"), orders=thirds, bills=thirds[:6])
    grown = plan_replicas(small)
    assert copies(small, grown) == 66 * 3 // 2
    assert set(Counter(place[0] for place in grown.replicas.values()).values()) == {11}
    large = moved(small, grown)
    shrunk = plan_replicas(large, [3, 4, 5])
    assert (copies(large, shrunk), shrunk.warnings) == (66 * 3 // 2, [])


def test_leaders_move_by_reordering_alone():
    state = cluster_of(3, orders=[[0, 1, 2]] * 6)
    target = plan_replicas(state)
    assert copies(state, target) == 0
    assert Counter(place[0] for place in target.replicas.values()) == {0: 2, 1: 2, 2: 2}


def test_large_replicas_are_swapped_for_small_ones_even_across_topics():
    state = cluster_of(2, a=[([0], 9 * GB)], b=[([0], 9 * GB)], c=[([1], GB)], d=[([1], GB)])
    target = plan_replicas(state)
    assert target.replicas["a", 0] != target.replicas["b", 0]
    assert copies(state, target) == 2


def test_a_disk_is_relieved_and_not_filled():
    brokers = [
        BrokerState(0, None, True, False, 10 * GB, 9 * GB),
        BrokerState(1, None, True, False, 100 * GB, 0),
    ]
    target = plan_replicas(cluster_of(brokers, orders=[([0], 9 * GB), ([1], 0)]))
    assert (target.replicas["orders", 0], target.warnings) == ((1,), [])
    brokers[0] = brokers[0]._replace(used_bytes=0)
    state = cluster_of(brokers, orders=[([1], 5 * GB)] * 8)
    assert copies(state, plan_replicas(state)) == 1
    assert "more than 85% full: 0" in plan_replicas(state, [1]).warnings[0]


def test_brokers_that_are_down_or_cordoned_get_nothing():
    brokers = [
        BrokerState(0),
        BrokerState(1, is_up=False),
        BrokerState(2, is_cordoned=True),
        BrokerState(3),
    ]
    target = plan_replicas(cluster_of(brokers, orders=[[0]] * 4 + [[0, 1]]))
    assert Counter(one for place in target.replicas.values() for one in place)[1] == 1
    assert not any(2 in place for place in target.replicas.values())
    assert "are down" in target.warnings[0]


@pytest.mark.parametrize("seed", range(30))
def test_no_move_keeps_a_broker_that_is_down(seed):
    draw = random.Random(seed)
    brokers = [BrokerState(one, draw.choice("abc"), is_up=one > 0) for one in range(6)]
    orders = [([draw.choice([1, 2]), *draw.sample([0, 3], 2)], GB) for _ in range(6)]
    state = cluster_of(brokers, orders=orders, logs=[[1, 2]] * 6)
    leaving, factors = draw.choice([(), [1]]), draw.choice([{}, {"orders": 2}, {"orders": 4}])
    target = plan_replicas(state, leaving, factors)
    for name, replicas in target.replicas.items():
        assert 0 not in replicas or {*replicas} == {*state.partitions[name].replicas}
    assert {4, 5} <= {one for replicas in target.replicas.values() for one in replicas}


def test_a_move_that_could_not_end_is_refused():
    brokers = [BrokerState(one, is_up=one > 0) for one in range(3)]
    with pytest.raises(ValueError, match="first start broker 0"):
        plan_replicas(cluster_of(brokers, orders=[[1, 0]]), factors={"orders": 3})


def test_a_replication_factor_grows_over_racks_and_shrinks_to_running_brokers():
    target = plan_replicas(cluster_of(in_racks("aabb"), orders=[[0], [1]]), factors={"orders": 2})
    assert [{"aabb"[one] for one in place} for place in target.replicas.values()] == [{*"ab"}] * 2
    state = cluster_of([BrokerState(0), BrokerState(1, is_up=False)], orders=[[0, 1]])
    assert plan_replicas(state, factors={"orders": 1}).replicas == {("orders", 0): (0,)}


def test_a_removal_warns_of_too_few_racks():
    target = plan_replicas(cluster_of(in_racks("aab"), orders=[[0, 2]]), [2])
    assert "too few racks" in target.warnings[0] and "orders" in target.warnings[0]


@pytest.mark.parametrize(
    ("leaving", "factors", "message"),
    [
        ([1], {}, "2 brokers can take replicas, but orders needs 3"),
        ([], {"orders": 4}, "orders needs 4"),
        ([7], {}, "no broker 7, only 0, 1, 2"),
        ([], {"order": 2}, "no topic order"),
    ],
)
def test_what_cannot_work_is_refused(leaving, factors, message):
    with pytest.raises(ValueError, match=message):
        plan_replicas(cluster_of(3, orders=[[0, 1, 2]]), leaving, factors)


def test_the_only_copy_of_a_partition_is_never_given_up():
    state = cluster_of([BrokerState(0), BrokerState(1, is_up=False)], orders=[[1]])
    state.partitions["orders", 0] = PartitionPlace((1,), -1)
    with pytest.raises(ValueError, match="orders-0 has no leader to copy from"):
        plan_replicas(state, [1])


@pytest.mark.parametrize("racks", [[None] * 5, "abcabc", "aabbc"])
def test_topics_that_are_left_out_do_not_change(racks):
    for seed in range(20):
        state = random_cluster(random.Random(seed), racks)
        left_out = {name.topic for name in state.partitions} - {"t0"}
        target = plan_replicas(state, factors={"t0": 3}, left_out=left_out)
        for name, replicas in target.replicas.items():
            if name.topic == "t0":
                assert len(set(replicas)) == 3, seed
            else:
                assert replicas == state.partitions[name].replicas, seed
        assert target.warnings == [], seed


def test_a_broker_is_not_emptied_of_a_topic_that_is_left_out():
    with pytest.raises(ValueError, match="broker 1 cannot be emptied while topic orders is left"):
        plan_replicas(cluster_of(3, orders=[[0, 1]]), [1], left_out=["orders"])


@pytest.mark.parametrize(
    ("first", "second", "expected"),
    [
        ({"replica_count": 8}, {}, "8 replicas on disk /a and 0 on /b"),
        ({"replica_count": 8}, {"has_failed": True}, "disk /b of broker 0 has failed"),
        ({"replica_count": 8}, {"is_cordoned": True}, None),
        ({"replica_count": 5}, {"replica_count": 3}, None),
        ({"replica_count": 4, "used_share": 0.9}, {"replica_count": 4}, "/a of broker 0 is more"),
    ],
)
def test_uneven_disks_of_one_broker_get_a_warning(first, second, expected):
    broker = BrokerState(0, directories=(Directory("/a", **first), Directory("/b", **second)))
    warnings = plan_replicas(cluster_of([broker], orders=[[0]] * 8)).warnings
    assert [expected in one for one in warnings] == ([True] if expected else [])


@pytest.mark.parametrize(
    ("state", "expected"),
    [
        (cluster_of(in_racks("aab"), orders=[[0, 2]] * 8), "broker 2 will have 8 replicas"),
        (cluster_of(2, orders=[([0], GB), ([1], 0)]), "broker 0 will hold"),
    ],
)
def test_what_no_move_evens_out_gets_a_note(state, expected):
    (note,) = plan_replicas(state).notes
    assert expected in note
