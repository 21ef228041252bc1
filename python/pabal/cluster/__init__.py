"""A cluster as an object: its brokers, topics and clock.

Users hold a `Cluster`, which starts brokers, or a `ConnectedCluster`; both are a `BaseCluster`.
Each keeps its state in a `Backend`: a `LocalBackend` or a `RemoteBackend`.
"""

from pabal.cluster._base_cluster import BaseCluster
from pabal.cluster._broker import Broker
from pabal.cluster._clock import Clock
from pabal.cluster._cluster import Cluster
from pabal.cluster._connected_cluster import ConnectedCluster
from pabal.cluster._partition import Partition
from pabal.cluster._racks import Rack
from pabal.cluster._remote_broker import RemoteBroker
from pabal.cluster._security import Security
from pabal.cluster._topic import PartitionState, Topic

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
