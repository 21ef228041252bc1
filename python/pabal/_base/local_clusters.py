"""The clusters that this process has started or connected to, and the queues on them."""

from __future__ import annotations

import weakref
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any, Protocol, runtime_checkable

lazy from pabal._base.authors import Authors

#: The client id of handles such as `pabal.Topic`, with which a test prepares and inspects a
#: cluster. Brokers neither log the requests of this client nor apply faults to them.
OWN_CLIENT_ID = "pabal-cluster"
#: The same for the connections that operate a cluster which imitates a release of Kafka. They keep
#: the requests that the release lacks.
OWNER_CLIENT_ID = "pabal-cluster-owner"


@runtime_checkable
class ClusterHandle(Protocol):
    """A `pabal.Cluster` as an argument."""

    @property
    def bootstrap_servers(self) -> str: ...
    def client_settings(self) -> dict[str, Any]: ...


Address = str | Sequence[str] | ClusterHandle


class FetchWatch(Protocol):
    """Tells which partitions a group does not fetch yet; see ``cluster/_fetch_counters.py``."""

    def unfetched(self, client: Any, group: Any, places: set[Any]) -> set[Any]: ...
    def close(self) -> None: ...


class KnownClients(Protocol):
    """What the brokers have noted of groups; see ``cluster/_faults/clients.py``."""

    def note_listening(self, group: str) -> None: ...
    def was_awaited(self, group: str, topic_id: str, partition: int) -> bool: ...
    def subscription(
        self, group: str, present: Collection[str], topics: Callable[[], Iterable[str]]
    ) -> set[str]: ...
    def is_written_by(self, topic: str, group: str) -> bool: ...
    def first_offset(self, group: str, topic_id: str, partition: int) -> int | None: ...


class OpenCluster(Protocol):
    """What the lower layers need of any cluster; see ``cluster/_backend.py``."""

    owner: object  # The object that users hold.
    is_closed: bool
    services: list[Callable[[], object]]  # Called when the cluster is closed.

    @property
    def is_temporary(self) -> bool: ...
    @property
    def registry(self) -> Any: ...
    @property
    def bootstrap_servers(self) -> str: ...
    def client_arguments(self, config: Mapping[str, object]) -> dict[str, Any]: ...


class LocalCluster(OpenCluster, Protocol):
    """What the lower layers need of a cluster that this process has started."""

    wait_checks: list[Callable[[], None]]  # Each raises if an application has died.
    authors: Authors

    @property
    def cluster_id(self) -> str: ...
    @property
    def clients(self) -> KnownClients: ...
    @property
    def has_shortcuts(self) -> bool: ...
    @property
    def is_private(self) -> bool: ...
    @property
    def data_dir(self) -> Path: ...
    def watch_fetches(self) -> FetchWatch: ...
    def is_among(self, servers: str) -> bool: ...
    def await_topic(self, name: str, topic_id: str, partitions: int) -> None: ...
    def close(self, *, is_interrupted: bool) -> None: ...


class OpenQueue(Protocol):
    """What the clock of a cluster needs of a `pabal.Queue`."""

    bootstrap: str

    def settle(self, timeout: float, renews: bool = False) -> bool: ...


class Sleeper(Protocol):
    """A consumer's core, which waits in real time for its next renewal."""

    def wake(self) -> None: ...


class ClockAdvances:
    """How far this process has moved the clocks of its clusters, in all."""

    def __init__(self) -> None:
        self.seconds = 0.0
        # Unlike a WeakSet, this can be copied while another thread adds to it.
        self._sleepers: set[weakref.ref[Sleeper]] = set()

    def wake_at_each(self, sleeper: Sleeper) -> None:
        """Wake the sleeper at each advance, for as long as it exists."""
        self._sleepers.add(weakref.ref(sleeper, self._sleepers.discard))

    def add(self, seconds: float) -> None:
        """Note an advance."""
        self.seconds += seconds
        for reference in self._sleepers.copy():
            if sleeper := reference():
                sleeper.wake()


clock_advances = ClockAdvances()
open_queues: weakref.WeakSet[OpenQueue] = weakref.WeakSet()
open_clusters: weakref.WeakSet[LocalCluster] = weakref.WeakSet()
connected_clusters: weakref.WeakSet[OpenCluster] = weakref.WeakSet()
# Why they cannot be used, for the addresses of clusters that ended with a worker's import.
dead_addresses: dict[str, str] = {}
# Called with the parts of each cluster that has started.
start_watchers: list[Callable[[Any], None]] = []


def backend_of(address: Address) -> OpenCluster | None:
    """Return the backend if the address is an open cluster, and otherwise None."""
    clusters: list[OpenCluster] = [*open_clusters, *connected_clusters]
    return next((one for one in clusters if one.owner is address), None)


def is_connected_to(servers: str) -> bool:
    """Return whether an open `pabal.Cluster.connect` has these bootstrap servers."""
    return any(
        not cluster.is_closed and cluster.bootstrap_servers == servers
        for cluster in list(connected_clusters)
    )


def is_private(servers: str | Sequence[str]) -> bool:
    """Return whether these servers are a cluster of this process that refuses other users."""
    listed = servers if isinstance(servers, str) else ",".join(servers)
    return any(one.is_private and one.is_among(listed) for one in list(open_clusters))


def located(
    address: Address, settings: Mapping[str, object]
) -> tuple[str | Sequence[str], dict[str, Any]]:
    """Return the servers and settings of a client. A cluster adds its login, unless they have one.

    Examples
    --------
    >>> located(cluster, {})[0] == cluster.bootstrap_servers
    True
    """
    if isinstance(address, str) or not isinstance(address, ClusterHandle):  # The latter is slow.
        if isinstance(address, str) and address in dead_addresses:
            raise RuntimeError(dead_addresses[address])
        return address, dict(settings)
    if (backend := backend_of(address)) is None:
        located(address.bootstrap_servers, settings)  # It may know a better reason.
        raise RuntimeError(f"{address!r} is not an open pabal.Cluster")
    arguments = backend.client_arguments(settings)
    return arguments.pop("bootstrap_servers"), arguments
