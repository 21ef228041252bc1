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

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pabal import _queues as queues
    from pabal import connect, errors, explore, registry, streams, tables
    from pabal._base.version import __version__
    from pabal._client import aio, tracing
    from pabal._client.consuming.consumer import Consumer
    from pabal._client.dead_letters.final_error import FinalError
    from pabal._client.producing.producer import Producer, RecordMetadata
    from pabal._client.serializing import serializers
    from pabal._console import Console
    from pabal._protocol.acls import Acl, AclFilter
    from pabal._protocol.records import Record, TopicPartition
    from pabal._queues import Job, Queue
    from pabal._testing import simulation
    from pabal._testing.simulation import InvariantViolated, Simulation, SimulationResult
    from pabal.admin import _backups as backups
    from pabal.admin import _balancing as balancing
    from pabal.admin import _links as links
    from pabal.admin._admin import Admin
    from pabal.admin._backups import Backups, backup, restore
    from pabal.admin._group import Group
    from pabal.admin._links import Link
    from pabal.cluster import Broker, Clock, Cluster, PartitionState, Rack, Security, Topic
    from pabal.cluster import _faults as faults
    from pabal.cluster._faults import Fault
    from pabal.registry._schemas import serializers as schemas
    from pabal.streams import Streams
    from pabal.tables import _search as search

__all__ = [
    "Acl",
    "AclFilter",
    "Admin",
    "Backups",
    "Broker",
    "Clock",
    "Cluster",
    "Console",
    "Consumer",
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
    "aio",
    "backup",
    "backups",
    "balancing",
    "connect",
    "errors",
    "explore",
    "faults",
    "links",
    "queues",
    "registry",
    "restore",
    "schemas",
    "search",
    "serializers",
    "simulation",
    "streams",
    "tables",
    "tracing",
]

# Modules are imported when a name is first used, because the command line and the pytest plugin are
# loaded on every run and need none of them.
_ORIGINS = {
    "Acl": "pabal._protocol.acls",
    "AclFilter": "pabal._protocol.acls",
    "Admin": "pabal.admin",
    "Backups": "pabal.backups",
    "Broker": "pabal.cluster",
    "Clock": "pabal.cluster",
    "Cluster": "pabal.cluster",
    "Console": "pabal.console",
    "Consumer": "pabal._client.consuming.consumer",
    "Fault": "pabal.cluster._faults",
    "FinalError": "pabal._client.dead_letters.final_error",
    "Group": "pabal.admin._group",
    "InvariantViolated": "pabal.simulation",
    "Job": "pabal._queues",
    "Link": "pabal.admin._links",
    "PartitionState": "pabal.cluster",
    "Producer": "pabal._client.producing.producer",
    "Queue": "pabal._queues",
    "Rack": "pabal.cluster",
    "Record": "pabal._protocol.records",
    "RecordMetadata": "pabal._client.producing.producer",
    "Security": "pabal.cluster",
    "Simulation": "pabal.simulation",
    "SimulationResult": "pabal.simulation",
    "Streams": "pabal.streams",
    "Topic": "pabal.cluster",
    "TopicPartition": "pabal._protocol.records",
    "__version__": "pabal._base.version",
    "backup": "pabal.backups",
    "restore": "pabal.backups",
}


def _load(name: str) -> object:
    import importlib.util

    if name in _ORIGINS:
        value = globals()[name] = getattr(importlib.import_module(_ORIGINS[name]), name)
        return value
    if name.isidentifier() and name != "__main__" and importlib.util.find_spec(f"pabal.{name}"):
        return importlib.import_module(f"pabal.{name}")
    from pabal._base.guesses import refuse_module_attribute

    refuse_module_attribute("pabal", __all__, name)


if not TYPE_CHECKING:  # Type checkers would accept every name.
    __getattr__ = _load


def __dir__() -> list[str]:
    return sorted({*__all__, *(name for name in globals() if name.startswith("__"))})
