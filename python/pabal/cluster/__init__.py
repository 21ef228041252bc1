"""A cluster as an object: its brokers, topics and clock.

Users hold a `Cluster`, which starts brokers, or a `ConnectedCluster`; both are a `BaseCluster`.
Each keeps its state in a `Backend`: a `LocalBackend` or a `RemoteBackend`.
"""

from pabal.cluster.base_cluster import BaseCluster
from pabal.cluster.broker import Broker
from pabal.cluster.clock import Clock
from pabal.cluster.cluster import Cluster
from pabal.cluster.connected_cluster import ConnectedCluster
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
