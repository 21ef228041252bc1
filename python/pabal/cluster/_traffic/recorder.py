"""Reads the brokers' log of traffic while a timeline is open."""

import threading
from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import suppress
from typing import Protocol

from pabal import _core
from pabal._base.arguments import LOG_END
from pabal._base.real_time import since_1970
from pabal._client import requests
from pabal._protocol.partitions import TopicPartition
from pabal.cluster._events import GroupEvent
from pabal.cluster._faults.target import FaultTarget
from pabal.cluster._traffic.figures import Measurement, Place
from pabal.cluster._traffic.ledger import Ledger
from pabal.cluster._traffic.members import Member
from pabal.errors import KafkaError, PabalError

__all__ = ["Recorder", "Site"]

_INTERVAL = 0.25  # Seconds. The log has room for about 50,000 steps.
_ASKING_SECONDS = 5.0
_INCOMPLETE = "The figures are incomplete, because this process could not read the traffic in time."


class Site(FaultTarget, Protocol):
    """What a recorder needs of its cluster."""

    services: list[Callable[[], object]]


class Recorder:
    """A thread that books the traffic from its creation until `stop`, or the end of the cluster.

    Attributes
    ----------
    begin, begin_since_1970 : float
        When it began, on the core's steady clock and on the system's.
    """

    def __init__(
        self,
        site: Site,
        topics: Collection[str],
        groups: Collection[str] | None,
        rebalances: Callable[[], Iterable[GroupEvent]],
    ) -> None:
        self._site = site
        self._reader: _core.TrafficReader | None = _core.TrafficReader(site.fault_table.file)
        latest = {event.group: event for event in sorted(rebalances(), key=lambda e: e.seconds)}
        commits = _commits(site, topics, groups)
        self.begin, self.begin_since_1970 = _core.steady_now(), since_1970()
        self._ledger = Ledger(self.begin, self.begin_since_1970, topics, groups)
        for event in latest.values():
            self._add_members(event)
        for commit in commits:
            self._ledger.add_commit(*commit)
        self._duration = 0.0
        self._is_complete = True
        self._lock = threading.RLock()  # For the reader and the ledger.
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._run, name="pabal-timeline", daemon=True)
        self._thread.start()
        site.services.append(self.stop)

    def measure(self, born: Mapping[Place, float]) -> Measurement:
        """Return the results so far. ``born`` has the time from which each partition existed."""
        with self._lock:
            self._read()
            found = self._ledger.measure(self._duration, born)
        return found if self._is_complete else found._replace(notes=(*found.notes, _INCOMPLETE))

    def stop(self) -> None:
        """Read the last steps, and let the brokers log no more."""
        self._stopping.set()
        with self._lock:
            self._read()
            self._reader = None
        self._thread.join()
        with suppress(ValueError):
            self._site.services.remove(self.stop)

    def _run(self) -> None:
        while not self._stopping.wait(_INTERVAL):
            with self._lock:
                self._read()

    def _read(self) -> None:
        if self._reader is not None:
            self._ledger.book(self._reader.take())
            self._duration = _core.steady_now() - self.begin
            self._is_complete = self._reader.is_complete()

    def _add_members(self, event: GroupEvent) -> None:
        facts = self._site.fault_table.clients.members(event.group, [m.id for m in event.members])
        processes = {fact.member: fact.process for fact in facts}
        for one in event.members:
            member = Member(event.group, one.id, one.client_id, processes.get(one.id, 0))
            self._ledger.add_member(event.group, member, one.assignment)


def _commits(
    site: Site, topics: Collection[str], groups: Collection[str] | None
) -> list[tuple[str, TopicPartition, int, int]]:
    """Return each group's committed offsets with the ends of their logs.

    A timeline that begins during an outage must not wait. It finds the offsets in the first fetches
    and commits instead.
    """
    is_whole = all(one.is_running and not one.is_paused for one in site.brokers)
    with suppress(PabalError, TimeoutError):
        if is_whole and not site.fault_table.active():
            client = site.admin().within(_ASKING_SECONDS)
            listed = (one.id for one in requests.groups.list_all(client))
            names = [name for name in listed if groups is None or name in groups]
            stored = requests.group_offsets.committed_of_each(client, names).all(KafkaError)
            found = [
                (group, place, at.offset)
                for group, offsets in stored.items()
                for place, at in offsets.items()
                if at.offset >= 0 and (not topics or place.topic in topics)
            ]
            ends = requests.offsets.at(client, {place for _, place, _ in found}, LOG_END).found
            return [(group, place, at, ends[place]) for group, place, at in found if place in ends]
    return []
