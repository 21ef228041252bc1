"""The offsets on /metrics are those that clients see."""

import os
import random
import re

import pytest

import pabal

WITH_LAG = {"pabal.metrics.max.group.offsets": 1000}
EVICTING = {"pabal.coordinator.cache.bytes": 0, "offsets.topic.num.partitions": 3}


def series(cluster, name):
    """The values of all running brokers, by the values of their labels."""
    text = "".join(broker.metrics() for broker in cluster.brokers if broker.is_running)
    lines = re.findall(rf"^pabal_{name}(\{{.*\}})? (\d+)$", text, re.MULTILINE)
    found = {tuple(re.findall(r'"((?:\\.|[^"\\])*)"', labels)): int(n) for labels, n in lines}
    assert len(found) == len(lines)
    return found


def committed(cluster):
    return series(cluster, "consumergroup_current_offset")


def record_end(cluster):
    return series(cluster, "topic_partition_current_offset").get(("orders", "0"))


@pytest.mark.parametrize("config", [{}, EVICTING | {"pabal.shards": 2}], ids=["cached", "evicted"])
def test_committed_offsets_follow_a_random_history(config):
    chance, expected = random.Random(1), {}
    with pabal.Cluster(config=WITH_LAG | config) as cluster, cluster.admin() as admin:
        for topic in "ab":
            cluster.create_topic(topic, 3)
        for step in range(1, 61):
            group, topic = f"group-{chance.randrange(8)}", chance.choice("ab")
            if step % 25 == 0:
                cluster.broker(0).restart()
            elif step % 20 == 0:
                cluster.delete_topic(topic)
                cluster.create_topic(topic, 3)
                expected = {key: offset for key, offset in expected.items() if key[1] != topic}
            elif step % 6 == 0 and any(key[0] == group for key in expected):
                cluster.group(group).delete()
                expected = {key: offset for key, offset in expected.items() if key[0] != group}
            else:
                partition = chance.randrange(3)
                admin.alter_group_offsets(group, {(topic, partition): step})
                expected[group, topic, str(partition)] = step
            cluster.wait_until(lambda expected=expected: committed(cluster) == expected)


@pytest.mark.parametrize("seed", range(2))
def test_the_end_is_that_of_the_last_record_that_a_consumer_gets(seed):
    chance, expected = random.Random(seed), 0
    with (
        pabal.Cluster(config=WITH_LAG) as cluster,
        cluster.producer(transactional_id="till") as till,
    ):
        cluster.create_topic("orders", config={"segment.bytes": 1 << 20})
        for step in range(1, 31):
            till.begin_transaction()
            for _ in range(chance.randint(1, 8)):
                sent = till.send("orders", os.urandom(chance.choice([5, 5, 300_000]))).result()
            if chance.random() < 0.4:
                cluster.wait_until(lambda expected=expected: record_end(cluster) == expected)
            if chance.random() < 0.3:
                till.commit_transaction()
                expected = sent.offset + 1
            else:
                till.abort_transaction()
            if step % 15 == 0:
                cluster.broker(0).restart()
        cluster.wait_until(lambda: record_end(cluster) == expected)


def test_deleted_records_and_topics_go():
    with pabal.Cluster(config=WITH_LAG) as cluster, cluster.admin() as admin:
        cluster.create_topic("orders").write(["tea"] * 3)
        assert record_end(cluster) == 3
        admin.delete_records({("orders", 0): 3})
        assert series(cluster, "topic_partition_oldest_offset") == {("orders", "0"): 3}
        assert record_end(cluster) == 3
        cluster.delete_topic("orders")
        assert record_end(cluster) is None


def test_a_group_with_members_and_an_odd_name_outlasts_its_coordinator():
    with pabal.Cluster(3, config=WITH_LAG) as cluster:
        cluster.create_topic("orders").write(["tea"])
        with cluster.consumer("orders", group_id='a"\\\n', auto_offset_reset="earliest") as member:
            assert member.poll(timeout=60)
            member.commit()
            expected = {(r"a\"\\\n", "orders", "0"): 1}
            assert committed(cluster) == expected
        next(broker for broker in cluster.brokers if "{consumergroup=" in broker.metrics()).kill()
        cluster.wait_until(lambda: committed(cluster) == expected and record_end(cluster) == 1)


@pytest.mark.parametrize("config", [{}, EVICTING], ids=["cached", "evicted"])
def test_whole_groups_are_left_out_beyond_the_limit(config):
    config = config | {"pabal.metrics.max.group.offsets": 5}
    with pabal.Cluster(config=config) as cluster, cluster.admin() as admin:

        def shown():
            return len(committed(cluster)), series(cluster, "consumergroup_offsets_truncated")[()]

        cluster.create_topic("orders", 2)
        for group in "abc":
            admin.alter_group_offsets(group, {("orders", 0): 0, ("orders", 1): 0})
        cluster.wait_until(lambda: shown() == (4, 1))
        cluster.group(min(committed(cluster))[0]).delete()
        cluster.wait_until(lambda: shown() == (4, 0))


def test_they_are_off_by_default():
    with pabal.Cluster() as cluster:
        cluster.create_topic("orders")
        assert not re.search("consumergroup|topic_partition", cluster.broker(0).metrics())
