"""pabal: Kafka as a Python import.

A cluster is an object; any Kafka client may connect to it:

>>> import pabal
>>> with pabal.Cluster() as cluster:
...     orders = cluster.create_topic("orders", partitions=6)
...     orders.partitions
6

The other examples of this reference start with ``cluster = pabal.Cluster()``,
``admin = cluster.admin()`` and ``producer = cluster.producer()``.

.. PYTEST_DONT_REWRITE: without this word, pytest warns if it starts after ``import pabal``.
"""

from pabal import _for_core  # noqa: F401 - the core also needs it in finalizers
from pabal._base.exports import guide_to_exports
from pabal._host import late_clients as _late_clients  # noqa: F401 - it has an exit handler
lazy from pabal import (
    admin,
    aio,
    balancing,
    cluster,
    config,
    connect,
    data_files,
    display,
    errors,
    explore,
    registry,
    registry_client,
    schemas,
    search,
    serializers,
    settings,
    simulation,
    streams,
    tables,
    tracing,
)
lazy from pabal._base.version import __version__
lazy from pabal._client.consuming.consumer import Consumer
lazy from pabal._client.dead_letters.final_error import FinalError
lazy from pabal._client.producing.producer import Producer, RecordMetadata
lazy from pabal._console import Console
lazy from pabal._core import ArrowBatch, BulkDelivery, DeliveryFuture
lazy from pabal._protocol.acls import Acl, AclFilter
lazy from pabal._protocol.records import Record, TopicPartition
lazy from pabal._queues import Job, Queue
lazy from pabal._testing.simulation import InvariantViolated, Simulation, SimulationResult
lazy from pabal.admin._admin import Admin
lazy from pabal.admin._backups import Backups, backup, restore
lazy from pabal.admin._group import Group
lazy from pabal.admin._links.link import Link
lazy from pabal.cluster import Broker, Clock, Cluster, PartitionState, Rack, Security, Topic
lazy from pabal.cluster._faults import Fault
lazy from pabal.streams import Streams

__all__ = [
    "Acl",
    "AclFilter",
    "Admin",
    "ArrowBatch",
    "Backups",
    "Broker",
    "BulkDelivery",
    "Clock",
    "Cluster",
    "Console",
    "Consumer",
    "DeliveryFuture",
    "Fault",
    "FinalError",
    "Group",
    "InvariantViolated",
    "Job",
    "Link",
    "PartitionState",
    "Producer",
    "Queue",
    "Rack",
    "Record",
    "RecordMetadata",
    "Security",
    "Simulation",
    "SimulationResult",
    "Streams",
    "Topic",
    "TopicPartition",
    "__version__",
    "admin",
    "aio",
    "backup",
    "balancing",
    "cluster",
    "config",
    "connect",
    "data_files",
    "display",
    "errors",
    "explore",
    "registry",
    "registry_client",
    "restore",
    "schemas",
    "search",
    "serializers",
    "settings",
    "simulation",
    "streams",
    "tables",
    "tracing",
]

guide_to_exports(globals())
