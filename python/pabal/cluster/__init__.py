"""A cluster as an object: its brokers, topics and clock."""

from pabal.cluster.base import BaseCluster
from pabal.cluster.broker import Broker
from pabal.cluster.clock import Clock
from pabal.cluster.cluster import Cluster
from pabal.cluster.connected import ConnectedCluster
from pabal.cluster.partition import Partition
from pabal.cluster.racks import Rack
from pabal.cluster.remote_broker import RemoteBroker
from pabal.cluster.security import Security
from pabal.cluster.topic import PartitionState, Topic

__all__ = [
    "BaseCluster",
    "Broker",
    "Clock",
    "Cluster",
    "ConnectedCluster",
    "Partition",
    "PartitionState",
    "Rack",
    "RemoteBroker",
    "Security",
    "Topic",
]
