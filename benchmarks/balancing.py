"""The processor time that it takes to plan the balancing of 10,000 partitions.

Each has three replicas on random brokers and a random size. The other brokers are new and empty.
"""

import time
from random import Random

from benchmarks.report import Report
from pabal._protocol.descriptions import TopicPartition
from pabal.admin._balancing.planner import plan_replicas
from pabal.admin._balancing.state import BrokerState, ClusterState, PartitionPlace

PARTITIONS = 10_000
# The brokers before and after, the racks that they take in turn, and the topics.
CLUSTERS = (
    (3, 6, "abc", 1),
    (3, 6, "abc", 10_000),
    (4, 7, "aabbbbc", 50),
    (30, 40, "abcd", 100),
    (90, 100, "abc", 500),
)


def cluster(old: int, brokers: int, racks: str, topics: int) -> ClusterState:
    """The same cluster in every run."""
    chance = Random(0)
    partitions = {}
    for number in range(PARTITIONS):
        replicas, size = chance.sample(range(old), 3), int(chance.expovariate(1e-9))
        name = TopicPartition(f"t{number % topics}", number // topics)
        partitions[name] = PartitionPlace(tuple(replicas), replicas[0], size)
    states = {one: BrokerState(one, racks[one % len(racks)]) for one in range(brokers)}
    return ClusterState(states, dict(sorted(partitions.items())))


def run(runs: int) -> None:
    """Prints the table."""
    report = Report("Balancing")
    for old, brokers, racks, topics in CLUSTERS:
        state = cluster(old, brokers, racks, topics)
        for _ in range(runs):
            began = time.process_time()
            plan_replicas(state)
            row = f"{old} to {brokers} brokers, racks {racks}, topics {topics}, s"
            report.add(row, "pabal", time.process_time() - began, "≤ 2")
    report.print()
