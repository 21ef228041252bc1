"""What the console needs of a `pabal.Cluster` for its faults, and what it can tell from one."""

from collections.abc import Collection, Mapping, Sequence
from typing import Protocol

__all__ = ["CUT_OFF", "Breakable", "can_join", "isolated", "outages_of"]

CUT_OFF = "cut off"


class _Broker(Protocol):
    @property
    def id(self) -> int: ...
    @property
    def rack(self) -> str | None: ...
    @property
    def is_running(self) -> bool: ...
    @property
    def is_paused(self) -> bool: ...
    @property
    def is_controller(self) -> bool: ...
    def start(self) -> None: ...
    def stop(self) -> None: ...
    def kill(self) -> None: ...
    def pause(self) -> None: ...
    def resume(self) -> None: ...


class _Fault(Protocol):
    @property
    def id(self) -> int: ...
    @property
    def cuts(self) -> Sequence[tuple[int, int]]: ...
    def end(self) -> None: ...


class _Clock(Protocol):
    def timestamp(self) -> int: ...
    def advance(self, *, minutes: float) -> None: ...


class Breakable(Protocol):
    """A cluster whose brokers this process has started."""

    @property
    def is_closed(self) -> bool: ...
    @property
    def brokers(self) -> Sequence[_Broker]: ...
    @property
    def racks(self) -> Mapping[str, object]: ...
    @property
    def clock(self) -> _Clock: ...
    def broker(self, broker_id: int) -> _Broker: ...
    def add_broker(self, *, rack: str | None) -> _Broker: ...
    def start(self) -> None: ...
    def faults(self) -> Sequence[_Fault]: ...
    def partition(self, one: Collection[int], other: Collection[int]) -> object: ...
    def delay(self, duration: float) -> object: ...
    def heal(self) -> None: ...


def outages_of(cluster: Breakable) -> dict[int, str]:
    """Return the brokers that are down, paused or cut off, sooner than the cluster notices it."""
    everyone = [one.id for one in cluster.brokers]
    connected = _reaching_a_leader(cluster, everyone)
    return {
        one.id: "paused" if one.is_paused else CUT_OFF if one.is_running else "down"
        for one in cluster.brokers
        if one.is_paused or not one.is_running or one.id not in connected
    }


def isolated(cluster: Breakable) -> list[int]:
    """Return the brokers that are cut off from all others."""
    everyone, cuts = {broker.id for broker in cluster.brokers}, _cuts(cluster)
    return [
        broker
        for broker in sorted(everyone)
        if cuts and all(frozenset((broker, other)) in cuts for other in everyone - {broker})
    ]


def can_join(cluster: Breakable, *brokers: int) -> bool:
    """Return whether these brokers, once they run, reach a controller that has a majority."""
    running = {one.id for one in cluster.brokers if one.is_running and not one.is_paused}
    return _reaching_a_leader(cluster, running.union(brokers)) >= set(brokers)


def _cuts(cluster: Breakable) -> set[frozenset[int]]:
    faults = () if cluster.is_closed else cluster.faults()
    return {frozenset(pair) for fault in faults for pair in fault.cuts}


def _reaching_a_leader(cluster: Breakable, running: Collection[int]) -> set[int]:
    cuts = _cuts(cluster)
    voters = {one.id for one in cluster.brokers if one.is_controller}
    reached: set[int] = set()
    for leader in voters.intersection(running):
        followers = {one for one in running if frozenset((leader, one)) not in cuts}
        if 2 * len(followers & voters) > len(voters):
            reached |= followers
    return reached
