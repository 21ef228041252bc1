"""Each figure of a plan, beside real producers, groups and brokers."""

import itertools
import math
import random
import subprocess
import sys
import zlib
from collections import Counter
from contextlib import ExitStack

import confluent_kafka
import pytest

import pabal
from pabal import explore
from pabal._partitioning import members
from pabal.schemas import AvroSerializer
from pabal.serializers import long_serializer

CLASSIC = {"group_protocol": "classic", "heartbeat_interval_ms": 50}
GROUPS = {
    "range": {**CLASSIC, "partition_assignment_strategy": "range"},
    "roundrobin": {**CLASSIC, "partition_assignment_strategy": "roundrobin"},
    "sticky": {**CLASSIC, "partition_assignment_strategy": "sticky"},
    "cooperative-sticky": {**CLASSIC, "partition_assignment_strategy": "cooperative-sticky"},
    "uniform": {"group_protocol": "consumer", "group_remote_assignor": "uniform"},
    "range of the broker": {"group_protocol": "consumer", "group_remote_assignor": "range"},
}


@pytest.fixture
def cluster():
    with pabal.Cluster() as started:
        yield started


def salting():
    turns = itertools.count()

    def salted(topic, key, value, partitions):
        return (zlib.crc32(key) + (next(turns) % 3 if key == b"tenant-1" else 0)) % partitions

    return salted


def by_value():
    return lambda topic, key, value, partitions: zlib.crc32(value) % partitions


PARTITIONERS = [lambda: "java", salting, lambda: "confluent-kafka", by_value, lambda: "sarama"]


def draw_rows(chance, count=1500):
    return [
        {
            "tenant": f"tenant-{int(chance.paretovariate(0.7))}",
            "cost": chance.randrange(100),
            "note": "x" * chance.randrange(100, 400),
        }
        for _ in range(count)
    ]


def costs(topic):
    sums = Counter()
    for record in topic.read():
        sums[record.partition] += record.value["cost"]
    return tuple(sums[index] for index in range(topic.partitions))


def owned(group):
    found = {}
    for name, member in group.assignment.items():
        found.setdefault(member, []).append(int(name.rpartition("-")[2]))
    return found


def state(cluster, name):
    return {member.id: sorted(member.assignment) for member in cluster.group(name).members}


def moves(before, after):
    return sum(before[name] != after[name] for name in before)


@pytest.mark.parametrize(("seed", "kind"), list(enumerate(GROUPS)))
def test_the_load_of_partitions_and_members(cluster, seed, kind):
    chance, make, assignor = random.Random(seed), PARTITIONERS[seed % 5], kind.split()[0]
    rows, count, size = draw_rows(chance), chance.randint(3, 14), chance.randint(2, 4)
    options = {"key": "tenant", "weight": "cost", "consumers": size, "assignor": assignor}
    plan = explore.spread(rows, count, partitioner=make(), **options)
    topic = cluster.create_topic("orders", partitions=count)
    topic.write(rows, key="tenant", partitioner=make())
    assert plan.counts == tuple(end for _, end in topic.offsets())
    real = costs(topic)
    assert plan.loads == real
    assert explore.spread(topic, weight="cost").loads == real

    with explore.TrialGroup(cluster, "billing", "orders", **GROUPS[kind]) as group:
        for number in range(size):
            group.join(f"member {number}")
        shares = sorted(sum(real[at] for at in own) / sum(real) for own in owned(group).values())
        least, most = plan.busiest_shares
        assert least - 1e-9 <= shares[-1] <= most + 1e-9
        assert sorted(map(len, owned(group).values())) == sorted(
            len(one.partitions) for one in plan.members if one.partitions
        )
        if assignor in ("range", "roundrobin"):
            assert sorted(owned(group).values()) == sorted(
                list(one.partitions) for one in plan.members if one.partitions
            )
        for change, member, expected in (
            (group.join, "new", plan.joining),
            (group.leave, "new", None),
            (group.leave, "member 0", plan.leaving),
        ):
            before, partitions = state(cluster, "billing"), group.assignment
            change(member)
            after = state(cluster, "billing")
            # Given the real members' ids, the plan's assignor has exactly the real result.
            start = {one: before.get(one, []) for one in after}
            predicted = members.rebalanced(assignor, {"orders": count}, start)
            assert {one: sorted(own) for one, own in predicted.items()} == after
            if expected:
                assert expected.fewest <= moves(partitions, group.assignment) <= expected.most


@pytest.mark.parametrize("assignor", ["range", "roundrobin", "cooperative-sticky"])
def test_the_members_of_confluent_kafka(cluster, assignor):
    rows = draw_rows(random.Random(7))
    plan = explore.spread(rows, 11, key="tenant", consumers=3, assignor=assignor)
    cluster.create_topic("orders", partitions=11)
    settings = {"bootstrap.servers": cluster.bootstrap_servers, "group.id": "billing"}
    settings |= {"partition.assignment.strategy": assignor, "heartbeat.interval.ms": 100}
    with ExitStack() as stack:
        consumers = [confluent_kafka.Consumer(settings) for _ in range(3)]
        for consumer in consumers:
            stack.callback(consumer.close)
            consumer.subscribe(["orders"])

        def shared():
            for consumer in consumers:
                consumer.poll(0.01)
            own = [sorted(at.partition for at in one.assignment()) for one in consumers]
            is_even = sorted(map(len, own)) == [3, 4, 4]
            return is_even and len(set().union(*own)) == 11 and own

        real = cluster.wait_until(shared)
    least, most = plan.busiest_shares
    busiest = max(sum(plan.counts[index] for index in own) for own in real) / len(rows)
    assert least - 1e-9 <= busiest <= most + 1e-9
    if assignor != "cooperative-sticky":
        assert sorted(real) == sorted(list(one.partitions) for one in plan.members)


def test_a_topic_of_sarama_keeps_spreading_records_without_a_key(cluster):
    topic = cluster.create_topic("orders", partitions=6)
    keys = [key for number in range(500) for key in (number, None)]
    topic.write(range(1000), keys=keys, partitioner="fnv1a_random")
    assert explore.examine(topic).partitioners == (("sarama", 6),)
    assert explore.spread(topic, 12).scattered == 500
    assert sum(explore.advise(topic, rate=100).option(partitions=6).counts) == 500


@pytest.mark.parametrize("partitioner", ["java", "sarama", "round_robin"])
def test_records_without_a_key_are_spread_within_chance(cluster, partitioner):
    keys = [None, "ann"] * 2000
    plan = explore.spread(keys, 4, partitioner=partitioner)
    topic = cluster.create_topic("clicks", partitions=4)
    with cluster.producer(partitioner=partitioner, batch_size=100) as producer:
        producer.send_many("clicks", [b"v" * 100] * len(keys), keys=keys)
    for load, (_, end) in zip(plan.loads, topic.offsets(), strict=True):
        assert abs(load - end) <= 8 * math.sqrt(plan.scattered)


@pytest.mark.parametrize(
    ("seed", "brokers", "racks"), [(0, 4, ["a", "b"]), (1, 3, None), (2, 4, ["a", "b", "c"])]
)
def test_the_traffic_and_disk_of_brokers(seed, brokers, racks):
    chance = random.Random(seed)
    rows, count, replicas = draw_rows(chance), chance.randint(5, 12), chance.randint(2, 3)
    # At this rate, the topic keeps exactly the rows.
    traffic = {"rate": len(rows), "retention": "1s"}
    options = {"brokers": brokers, "racks": racks, "replicas": replicas}
    plan = explore.spread(rows, count, key="tenant", **options, **traffic)
    with pabal.Cluster(brokers=brokers, racks=racks) as cluster:
        topic = cluster.create_topic("orders", partitions=count, replication_factor=replicas)
        topic.write(rows, key="tenant")
        real = explore.spread(topic, **traffic)
        assert [one.rack for one in real.brokers] == [one.rack for one in plan.brokers]
        for one in real.brokers:
            logs = cluster.broker(one.broker).directory.glob("orders-*/*.log")
            assert one.disk == pytest.approx(sum(log.stat().st_size for log in logs), 0.2, 500)
        if brokers % len(racks or [1]):
            busiest = max(one.share for one in plan.brokers)
            assert max(one.share for one in real.brokers) <= busiest + 0.01
        else:  # Only the brokers' names differ.
            for planned, found in zip(*map(by_partitions, (plan, real)), strict=True):
                assert (planned.leads, planned.follows) == (found.leads, found.follows)
                assert planned[4:] == pytest.approx(found[4:], 0.02)
        if racks:
            assert "broker 0 in rack a" in topic.plot(replicas=True).svg

        lost = real.replicas[0][0]
        cluster.broker(lost).stop()
        expected = [own[0] for own in real.without(broker=cluster.broker(lost)).replicas]
        cluster.wait_until(lambda: [topic.partition(at).leader for at in range(count)] == expected)


def by_partitions(spread):
    return sorted(spread.brokers, key=lambda one: (one.leads, one.follows))


@pytest.mark.parametrize(
    ("count", "options", "cause"),
    [
        (6, {}, None),
        (8, {}, "partitions"),
        (6, {"partitioner": "confluent-kafka"}, "hash"),
        (6, {"key_serializer": long_serializer}, "bytes"),
    ],
)
def test_two_topics_as_plans_and_as_they_exist(cluster, count, options, cause):
    orders = cluster.create_topic("orders", partitions=6)
    payments = cluster.create_topic("payments", partitions=count)
    orders.write(range(300), keys=range(300))
    payments.write(range(100, 400), keys=range(100, 400), **options)
    first, second = ({row.value: row.partition for row in at.read()} for at in (orders, payments))
    apart = sum(first[key] != second[key] for key in range(100, 300))
    plans = explore.spread(range(300), 6), explore.spread(range(100, 400), count, **options)
    for pair in ((orders, payments), plans, (orders, plans[1])):
        found = explore.compare(*pair)
        assert (found.keys, len(found.differing)) == (200, apart)
        assert list(found.causes) == [cause] * bool(cause)
        assert found.is_co_partitioned == (cause is None)


@pytest.mark.parametrize("assignor", ["range", "roundrobin"])
def test_two_topics_at_the_members_of_a_group(cluster, assignor):
    topics = [cluster.create_topic(name, partitions=3) for name in ("orders", "payments")]
    for topic in topics:
        topic.write(range(100), keys=range(100))
    plan = explore.compare(*topics, consumers=2, assignor=assignor)
    with explore.TrialGroup(cluster, "joining", *topics, **GROUPS[assignor]) as group:
        group.join("ann")
        group.join("bob")
        real = explore.compare(*topics, group="joining")
    assert plan.same_member_share == real.same_member_share == (assignor == "range")
    assert list(plan.causes) == list(real.causes) == ["assignor"] * (assignor != "range")


def test_avro_keys_are_compared_by_value():
    schema = {"type": "record", "name": "Customer", "fields": [{"name": "id", "type": "long"}]}
    keys = [{"id": number} for number in range(100)]
    with pabal.Cluster() as cluster:
        url = cluster.registry().url
        old, new = (AvroSerializer(one, registry=url) for one in (schema, schema | {"doc": "new"}))
        orders, payments = (cluster.create_topic(name, partitions=6) for name in ("a", "b"))
        orders.write(["tea"] * 100, keys=keys, key_serializer=old)
        payments.write(["tea"] * 100, keys=keys, key_serializer=new)
        found = explore.compare(orders, payments)
        assert (found.keys, list(found.causes)) == (100, ["bytes"])
        orders.write(["tea"] * 100, keys=keys, key_serializer=new)
        homes = Counter(key for key, _ in {(at.key["id"], at.partition) for at in orders.read()})
        report = explore.examine(orders)
        assert (report.keys, len(report.split_keys)) == (100, list(homes.values()).count(2))
        command = ["topic", "keys", "a", "-b", cluster.bootstrap_servers, "--registry", url]
        printed = subprocess.check_output([sys.executable, "-m", "pabal", *command], timeout=60)
        assert b"200 records with 100 keys" in printed


def test_keys_move_from_where_they_lie(cluster):
    topic = cluster.create_topic("orders", partitions=6)
    topic.write(range(500), keys=range(500), partitioner="confluent-kafka")
    moving = sum(row.partition != explore.partition_for(row.key, 12) for row in topic.read())
    assert explore.examine(topic, 12, partitioner="java").moving_keys == moving
    assert len(explore.add_partitions(topic, after=12, partitioner="java").moved) == moving

    def java(topic, key, value, partitions):
        return explore.partition_for(key, partitions)

    assert explore.examine(topic, 12, partitioner=java).moving_keys == moving
