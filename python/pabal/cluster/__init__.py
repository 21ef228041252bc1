"""A cluster as an object: its brokers, topics and clock.

Users hold a `Cluster`, which starts brokers, or a `ConnectedCluster`; both are a `BaseCluster`.
Each keeps its state in a `Backend`: a `LocalBackend` or a `RemoteBackend`.
"""

from pabal._base.exports import guide_to_exports
lazy from pabal.cluster._base_cluster import BaseCluster
lazy from pabal.cluster._broker import Broker
lazy from pabal.cluster._clock import Clock
lazy from pabal.cluster._cluster import Cluster
lazy from pabal.cluster._connected_cluster import ConnectedCluster
lazy from pabal.cluster._faults import (
    Application,
    ApplicationError,
    NeverFiredError,
    Request,
    Requests,
)
lazy from pabal.cluster._partition import Partition
lazy from pabal.cluster._racks import Rack
lazy from pabal.cluster._remote_broker import RemoteBroker
lazy from pabal.cluster._security import Security
lazy from pabal.cluster._topic import PartitionState, Topic

__all__ = [
    "Application",
    "ApplicationError",
    "BaseCluster",
    "Broker",
    "Clock",
    "Cluster",
    "ConnectedCluster",
    "NeverFiredError",
    "Partition",
    "PartitionState",
    "Rack",
    "RemoteBroker",
    "Request",
    "Requests",
    "Security",
    "Topic",
]

guide_to_exports(globals())
