"""A cluster as an object: its brokers, topics and clock."""

from pabal.cluster.broker import Broker
from pabal.cluster.clock import Clock
from pabal.cluster.cluster import Cluster
from pabal.cluster.partition import Partition
from pabal.cluster.racks import Rack
from pabal.cluster.security import Security
from pabal.cluster.topic import PartitionState, Topic

__all__ = [
    "Broker",
    "Clock",
    "Cluster",
    "Partition",
    "PartitionState",
    "Rack",
    "Security",
    "Topic",
]
