"""Round robin goes on from one `write` to the next."""

import random
from concurrent.futures import ThreadPoolExecutor

import pabal
from support.seed import SEED


def test_writes_of_any_size_and_through_any_handle_take_turns(pabal_cluster):
    dice = random.Random(SEED)
    for _ in range(2):  # A new topic of the same name begins at partition 0 again.
        topic, count = pabal_cluster.create_topic("turns", 3, replace=True), 0
        for size in (1, *dice.choices(range(5), k=8)):
            rows = [{"number": number} for number in range(count, count + size)]
            pabal_cluster.topic("turns").write(rows, key="number", partitioner="round_robin")
            count += size
        assert {row["number"]: row.partition for row in topic} == {n: n % 3 for n in range(count)}


def test_threads_share_the_turns(pabal_cluster):
    topic = pabal_cluster.create_topic("turns", 4, replace=True)
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda _: topic.write(["tea"], partitioner="round_robin"), range(20)))
    assert topic.plot().counts == (5, 5, 5, 5)


def test_a_partition_without_a_leader_is_passed_over():
    with pabal.Cluster(brokers=3) as cluster:
        topic = cluster.create_topic("turns", 3, 1)
        topic.leader(1).kill()
        cluster.wait_until(lambda: topic.partition(1).leader < 0)
        for _ in range(4):
            topic.write(["tea"], partitioner="round_robin")
        assert len(topic.partition(0)) == len(topic.partition(2)) == 2
