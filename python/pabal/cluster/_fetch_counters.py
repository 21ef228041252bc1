"""Finds out which partitions the members of a group fetch.

The log of requests is not enough: it gets a fetch only with the response, and without the
partitions that its session implies. Brokers do count on arrival each request that a fault selects,
so a row in the table of faults that skips all of them is a counter.
"""

from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress
from functools import partial

from pabal import errors
from pabal._base.arguments import INT32
from pabal._client import requests as _requests
from pabal._client.requests import Client
from pabal._client.waits.groups import other_groups
from pabal._client.waits.loop import NotYet
from pabal._protocol.descriptions import GroupDescription, GroupMember
from pabal._protocol.partitions import TopicPartition
from pabal.cluster._faults.catalog import request_kind
from pabal.cluster._faults.requests import Request, read_requests
from pabal.cluster._faults.table import FaultTable

__all__ = ["FetchCounters"]

_MOST_COUNTERS = 256  # At a time, so that the table keeps room for faults.
_JOINING = ("FindCoordinator", "JoinGroup")


class FetchCounters:
    """The `FetchWatch` of one wait. Only fetches after the present assignment count."""

    def __init__(self, table: FaultTable) -> None:
        self._file, self._clients = table.file, table.clients
        self._members: tuple[GroupMember, ...] = ()
        self._counters: dict[TopicPartition, int] = {}
        self._fetched: set[TopicPartition] = set()

    def unfetched(
        self, client: Client, group: GroupDescription, places: set[TopicPartition]
    ) -> set[TopicPartition]:
        """Return those of these assigned partitions that their member has not fetched yet."""
        if group.members != self._members:
            self.close()
            self._members, self._fetched = group.members, set()
        readers = {place: name for place, name in _readers(group).items() if place in places}
        self._fetched |= self._begun(client, group, places - self._fetched)
        for place in places - self._fetched:
            if place not in self._counters:
                if len(self._counters) < _MOST_COUNTERS:
                    self._counters[place] = self._add_counter(readers[place], place)
            elif self._file.counted(self._counters[place]):
                self._file.remove(self._counters.pop(place))
                self._fetched.add(place)
        if places <= self._fetched:
            requests, _ = read_requests(self._file, self._file.log_start())
            _check_other_groups(client, group.id, readers, requests)
            _check_earlier_readers(client, group.id, readers, requests)
        return places - self._fetched

    def _begun(
        self, client: Client, group: GroupDescription, partitions: set[TopicPartition]
    ) -> set[TopicPartition]:
        """Those whose first fetch the brokers have noted, which saves the wait for the next."""
        if len(group.members) > 1 or not partitions:
            return set()
        topics = _requests.topics.describe_each(client, {topic for topic, _ in partitions}).all()
        has_fetched = partial(self._clients.has_fetched, group.id, group.members[0].id)
        return {at for at in partitions if has_fetched(topics[at.topic].id, at.partition)}

    def close(self) -> None:
        """Remove the counters."""
        while self._counters:
            self._file.remove(self._counters.popitem()[1])

    def _add_counter(self, client_id: str, place: TopicPartition) -> int:
        row = {"api": request_kind("Fetch").key, "client_id": client_id, "skip": INT32}
        return self._file.add("delay_response", "a counter of fetches", [row | place._asdict()])


def _check_other_groups(
    client: Client, group_id: str, readers: dict[TopicPartition, str], requests: Sequence[Request]
) -> None:
    """A fetch names no group, so it may be that of another group with the same client id."""
    shared: dict[TopicPartition, list[str]] = {}
    for other in other_groups(client, group_id):
        if other.state != "Empty":
            with suppress(errors.GroupIdNotFoundError):
                theirs = _readers(_requests.groups.describe(client, other.id))
                for place, _ in theirs.items() & readers.items():
                    shared.setdefault(place, [group_id]).append(other.id)
    names = {name for groups in shared.values() for name in groups}
    committed = {name: _requests.group_offsets.read(client, name) for name in names}
    for place, groups in shared.items():
        new = [name for name in groups if place not in committed[name]]
        own = (one for one in requests if one.client_id == readers[place])
        if group_id in new and not _has_position(group_id, new, place, own):
            raise _ambiguity(place, f"group {groups[1]}")


def _check_earlier_readers(
    client: Client, group_id: str, readers: dict[TopicPartition, str], requests: Sequence[Request]
) -> None:
    """A fetch may also be that of a namesake without a group, if it began before the group did."""
    fetched: set[TopicPartition] = set()
    asked: set[TopicPartition] = set()
    listed: set[TopicPartition] = set()
    has_joined = False
    for request in requests:
        named = map(TopicPartition._make, request.offsets)
        places = {place for place in named if readers.get(place) == request.client_id}
        # A member that joins again knows its coordinator, and the earlier fetches are its own.
        has_joined |= request.name == "FindCoordinator" and group_id in request.groups
        if not has_joined:
            if request.name == "Fetch":
                fetched |= places
        elif request.name == "OffsetFetch" and group_id in request.groups:
            asked |= places
        elif request.name == "ListOffsets" and request.outcome == "ok":
            listed |= places
    unsure = (fetched & asked) - listed
    if unsure and (new := unsure - _requests.group_offsets.read(client, group_id).keys()):
        raise _ambiguity(min(new), "an earlier consumer")


def _ambiguity(place: TopicPartition, namesake: str) -> NotYet:
    return NotYet(
        f"it has not looked up a position in {place.topic}-{place.partition}, and its "
        f"fetches look like those of {namesake}; give it a client.id of its own"
    )


def _readers(group: GroupDescription) -> dict[TopicPartition, str]:
    return {TopicPartition(*at): one.client_id for one in group.members for at in one.assignment}


def _has_position(
    group_id: str, groups: Collection[str], place: TopicPartition, requests: Iterable[Request]
) -> bool:
    """Whether a group has asked for its commit, and all groups that asked have listed an offset."""
    has_joined = has_asked = False
    asking: set[str] = set()
    answer_count = 0
    for request in requests:
        if request.name in _JOINING:
            has_joined |= group_id in request.groups
        elif request.outcome != "ok" or place not in request.offsets:
            continue
        elif request.name == "OffsetFetch":
            has_asked |= group_id in request.groups
            asking.update(name for name in request.groups if name in groups)
        elif request.name == "ListOffsets":
            answer_count += 1
            if answer_count >= len(asking):
                asking, answer_count = set(), 0
    # A group that joined before the log begins has had its position since an earlier test.
    return group_id not in asking and (has_asked or not has_joined)
