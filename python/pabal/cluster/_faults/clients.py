"""What the brokers know of their clients: which process is a member, transacts, reads and writes.

They note it when it happens, so it does not matter when or by whom a client was started.
"""

import os
import re
import threading
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import contextmanager
from typing import NamedTuple

from pabal._base.local_clusters import OWN_CLIENT_ID, OWNER_CLIENT_ID
lazy from pabal import _core

__all__ = ["Clients", "Fact"]


class Fact(NamedTuple):
    """A ``broker::ClientFact``, with its position in their log. An unknown process is 0."""

    time: float
    position: int
    kind: str
    process: int
    process_group: int
    client_id: str
    name: str
    member: str
    topics: list[str]
    pattern: str
    topic_id: str
    partition: int
    offset: int


class Clients:
    """The facts about the clients of one cluster. Each call first reads the new ones."""

    def __init__(self, file: _core.FaultFile) -> None:
        self._awaited: dict[str, int] = {}
        self._file = file
        self._lock = threading.Lock()
        self._next = 0
        self._read_ahead: set[int] = set()  # Positions behind an entry that was not finished.
        self._test_start = 0
        self._held: dict[tuple[str, str, str, int], Fact] = {}
        self._holders: set[int] = set()
        self._members: dict[str, dict[str, Fact]] = defaultdict(dict)
        self._joined: dict[str, int] = {}  # The position of each group's first member.
        self._uncommitted: set[tuple[str, str, int]] = set()
        self._fetches: dict[tuple[str, int], list[Fact]] = defaultdict(list)
        self._writers: dict[str, set[int]] = defaultdict(set)
        self._process_groups: dict[int, int] = {}
        self._of_handles: list[Fact] = []

    def start_anew(self) -> None:
        """Begin another test, for which the members that have left by now do not count."""
        with self._updated():
            self._test_start = self._file.facts_end()
            self._of_handles.clear()

    def held(self, is_owner: Callable[[Fact], bool]) -> list[Fact]:
        """The memberships and transactional ids that were not released, of some processes."""
        with self._updated():
            return list(filter(is_owner, self._held.values()))

    def holders(self) -> set[int]:
        """The other known processes that may have something in `held`."""
        with self._updated():
            return self._holders - {0, os.getpid()}

    def forget(self, released: Collection[Fact]) -> None:
        """Take these out of `held`."""
        with self._updated():
            self._held = {key: fact for key, fact in self._held.items() if fact not in released}
            self._holders = {fact.process for fact in self._held.values()}

    def members(self, group: str, present: Collection[str]) -> list[Fact]:
        """The members with these ids and those of the current test, or else the group's last."""
        with self._updated():
            known = sorted(self._members[group].values())
        return [
            fact for fact in known if fact.member in present or fact.position >= self._test_start
        ] or known[-1:]

    def subscription(
        self, group: str, present: Collection[str], topics: Callable[[], Iterable[str]]
    ) -> set[str]:
        """The topics to which `members` subscribe. ``topics`` lists all, for patterns."""
        members = self.members(group, present)
        names = {name for member in members for name in member.topics}
        patterns = {member.pattern for member in members} - {""}
        return names | {
            topic for pattern in patterns for topic in topics() if _matches(pattern, topic)
        }

    def is_written_by(self, topic: str, group: str) -> bool:
        """Whether a member's process writes to a topic. The test's own process does not count."""
        with self._updated():
            processes = {member.process for member in self._members[group].values()}
            return bool((processes - {os.getpid()}) & self._writers[topic])

    def first_offset(self, group: str, topic_id: str, partition: int) -> int | None:
        """Where members began to fetch that found no committed offset; None if none did."""
        with self._updated():
            if (group, topic_id, partition) not in self._uncommitted:
                return None
            members = self._members[group].values()
            offsets = [
                fetch.offset
                for fetch in self._fetches[topic_id, partition]
                if any(_may_share_client(fetch, member) for member in members)
                if fetch.position > self._joined[group]
            ]
        return min(offsets, default=None)

    def note_listening(self, group: str) -> None:
        """Note that a test has waited until a group listened, so that its input begins here."""
        self._awaited[group] = self._file.facts_end()

    def was_awaited(self, group: str, topic_id: str, partition: int) -> bool:
        """Whether a partition was fetched by the time of the group's `note_listening`."""
        mark = self._awaited.get(group, 0)
        return any(fetch.position < mark for fetch in self._fetches[topic_id, partition])

    def has_fetched(self, group: str, member: str, topic_id: str, partition: int) -> bool:
        """Whether a group's only member has begun to fetch a partition since it last joined."""
        match self.members(group, [member]):
            case [joined] if joined.member == member:
                return any(
                    _may_share_client(fetch, joined)
                    for fetch in self._fetches[topic_id, partition]
                    if fetch.position > joined.position
                )
        return False

    def process_groups(self) -> dict[int, int]:
        """The process group of each process that has been a client."""
        with self._updated():
            return dict(self._process_groups)

    def of_handles(self, since: int) -> list[Fact]:
        """When handles such as `pabal.Topic` began to read or write each topic, from a position."""
        with self._updated():
            return [fact for fact in self._of_handles if fact.position >= since]

    @contextmanager
    def _updated(self) -> Iterator[None]:
        with self._lock:
            entries, is_complete, self._next = self._file.facts_since(self._next)
            if not is_complete:
                self._uncommitted.clear()  # The fetches that followed may be lost.
            facts = list(map(Fact._make, entries))
            for fact in facts:
                if fact.position not in self._read_ahead:
                    self._add(fact)
            self._read_ahead = {fact.position for fact in facts if fact.position >= self._next}
            yield

    def _add(self, fact: Fact) -> None:
        self._process_groups[fact.process] = fact.process_group
        match fact.kind:
            case _ if fact.client_id in (OWN_CLIENT_ID, OWNER_CLIENT_ID):
                self._of_handles.append(fact)
            case "member":
                self._held[fact.kind, fact.name, fact.member, fact.process] = fact
                self._holders.add(fact.process)
                self._joined.setdefault(fact.name, fact.position)
                self._members[fact.name].pop("", None)
                self._members[fact.name][fact.member] = fact
            case "transactional":  # The id belongs to the last process that has taken it.
                self._held[fact.kind, fact.name, "", 0] = fact
                self._holders.add(fact.process)
            case "uncommitted":
                self._uncommitted.add((fact.name, fact.topic_id, fact.partition))
            case "fetched":
                self._fetches[fact.topic_id, fact.partition].append(fact)
            case "written":
                self._writers[fact.name].add(fact.process)


def _may_share_client(one: Fact, other: Fact) -> bool:
    """Whether one client can have caused both, since processes are not always looked up."""
    return one.client_id == other.client_id and len({one.process, other.process} - {0}) <= 1


def _matches(pattern: str, topic: str) -> bool:
    try:
        return re.fullmatch(pattern, topic) is not None
    except re.error:  # The topics of such a pattern count once they are assigned.
        return False
