"""Tells what the application does from what its test does, by a run without faults.

A test writes the application's input and reads its output, and seldom does so with care. A fault
there would duplicate input or repeat output, and blame a correct application. Handles such as
`pabal.Topic` are not in the log of requests at all. Other clients get their roles from the way of
the records, and from the code that calls them, but never from times or intervals.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from itertools import product
from typing import Literal, NamedTuple

from pabal.faults.catalog import request_kind
from pabal.faults.client_calls import Caller, Calls
from pabal.faults.requests import Request
from pabal.faults.target import is_selected

__all__ = ["Activity", "Flow", "Role", "activities_of", "roles_of", "unknown_names"]

Role = Literal["application", "unclear", "test", "spared"]

_PABALS_OWN = "pabal"  # The client id of pabal's producer, with which a test may write input.
_IN_ANOTHER_PROCESS = Caller("", -10)
# What a reader's closeness to the test is lowered by.
_FOR_COMMITTING, _FOR_LISTENING = 3, 1


class Activity(NamedTuple):
    """Something that clients do, with the topic, group, transactional id or client id."""

    kind: Literal["writing", "reading", "the group", "the transactions of", "the client"]
    name: str

    def __str__(self) -> str:
        return f"{self.kind} {self.name}"


def activities_of(request: Request) -> list[Activity]:
    """What a request is a part of."""
    subjects = request_kind(request.name).subjects.split()
    if request.name == "Produce":
        return [Activity("writing", one) for one in request.topics]
    if request.name in ("Fetch", "ListOffsets"):
        return [Activity("reading", one) for one in request.topics]
    if request.groups and "group" in subjects:
        return [Activity("the group", one) for one in request.groups]
    if request.transactional_id and "transactional_id" in subjects:
        return [Activity("the transactions of", request.transactional_id)]
    return [Activity("the client", request.client_id)]


class Flow:
    """The way of the records in one run.

    Attributes
    ----------
    written, fetched : dict of str to int
        The topics, each with the position of its first such request.
    groups : dict of str to set of str
        The topics that each group reads.
    """

    def __init__(self, requests: Sequence[Request]) -> None:
        self._requests = requests
        self.written: dict[str, int] = {}
        self.fetched: dict[str, int] = {}
        self.groups: dict[str, set[str]] = {}
        for at, one in enumerate(requests):
            for topic in one.topics if one.name in ("Produce", "Fetch", "ShareFetch") else ():
                (self.written if one.name == "Produce" else self.fetched).setdefault(topic, at)
            if one.group:
                self.groups.setdefault(one.group, set()).update(one.topics)
        known = {topic for topics in self.groups.values() for topic in topics}
        for group, topics in self.groups.items():
            if not topics:  # Its members keep their offsets elsewhere.
                clients = {one.client_id for one in requests if one.group == group}
                own = {topic for topic in self.fetched if self._senders("Fetch", topic) & clients}
                topics.update(own - known or own)

    def _senders(self, request: str, topic: str | None = None) -> set[str]:
        same = (one for one in self._requests if one.name == request)
        return {one.client_id for one in same if topic in (None, *one.topics)}

    def _sources(self, topic: str) -> list[str]:
        """The topics whose records may have led to the first write of this one."""
        start = self.written.get(topic, -1)
        siblings = {one for read in self.groups.values() if topic in read for one in read}
        return [
            other
            for other, at in self.fetched.items()
            if other not in (topic, *siblings) and max(at, self.written.get(other, -1)) < start
        ]

    def is_derived(self, topic: str) -> bool:
        """Whether a topic is first written after another one was read."""
        return bool(self._sources(topic))

    def is_processed(self, topic: str) -> bool:
        """Whether reading a topic leads to writing another one."""
        return any(topic in self._sources(other) for other in self.written)

    def is_written_by_pabal(self, topic: str) -> bool:
        """Whether only pabal's idempotent producer has written a topic."""
        return self._senders("Produce", topic) <= {_PABALS_OWN} & self._senders("InitProducerId")

    def is_read_by_a_group(self, topic: str) -> bool:
        """Whether a reader of a topic has a group."""
        return any(topic in read for read in self.groups.values())


def roles_of(
    requests: Sequence[Request],
    calls: Callable[[], Calls],
    *,
    spare: Sequence[str] = (),
    disturb: Sequence[str] = (),
) -> dict[Activity, Role]:
    """The role of each activity. ``calls`` is asked only if a topic is both written and read.

    ``spare`` and ``disturb`` have the patterns of written topics and of groups whose role is given.
    """

    def given(name: str) -> Role | None:
        if any(is_selected(name, by=one) for one in spare):
            return "spared"
        return "application" if any(is_selected(name, by=one) for one in disturb) else None

    flow = Flow(requests)
    roles: dict[Activity, Role] = {
        one: "unclear" if one.kind in ("the client", "reading") else "application"
        for request in requests
        for one in activities_of(request)
    }
    for topic in flow.written | flow.fetched:
        of_groups = {given(group) for group, read in flow.groups.items() if topic in read}
        writer: Role = "application"
        reader: Role = "spared" if of_groups == {"spared"} else "application"
        if (
            topic in flow.written
            and topic in flow.fetched
            and "spared" not in (reader, given(topic))
        ):
            writer, reader = _writer_and_reader(flow, topic, calls())
        roles[Activity("writing", topic)] = given(topic) or writer
        roles[Activity("reading", topic)] = "application" if "application" in of_groups else reader
    for group, topics in flow.groups.items():
        of_topics = [roles.get(Activity("reading", topic), "application") for topic in topics]
        ranked: list[Role] = ["application", "unclear", "test"]
        derived: Role = min(ranked, key=lambda one: one not in of_topics)
        roles[Activity("the group", group)] = given(group) or derived
    return roles


def _writer_and_reader(flow: Flow, topic: str, calls: Calls) -> tuple[Role, Role]:
    writers, readers = list(calls.writers.values()), list(calls.readers.values())
    is_derived, is_processed = flow.is_derived(topic), flow.is_processed(topic)
    # A test that checks two outputs one after the other looks like a pipeline, too.
    only_checks = bool(writers and readers) and all(
        reader.is_test_code and not writer.is_test_code and reader.file != writer.file
        for writer, reader in product(writers, readers)
    )
    if (is_derived or is_processed) and not only_checks:
        # The ends of a pipeline are the test's, unless its code has no such client.
        return (
            "application" if is_derived or _is_one_program(writers) else "test",
            "application" if is_processed or _is_one_program(readers) else "test",
        )
    # A test may set a client up, and hand it to its application.
    writer, reader = (
        min(callers, key=lambda one: one.closeness, default=_IN_ANOTHER_PROCESS)
        for callers in (writers, readers)
    )
    if _is_one_program([writer, reader]):
        return "application", "application"
    if writer.is_test_code and flow.is_written_by_pabal(topic):
        return "test" if flow.is_read_by_a_group(topic) else "application", "application"
    lead = writer.closeness - reader.closeness
    lead += _FOR_COMMITTING if calls.commits else _FOR_LISTENING * calls.listens
    if lead > 0:
        return "test", "application"
    return "application", "test" if lead else "unclear"


def _is_one_program(callers: Sequence[Caller]) -> bool:
    """Whether several functions are in one module, or in modules away from the tests."""
    is_together = len({one.file for one in callers}) == 1 or not any(
        one.closeness for one in callers
    )
    return len(callers) > 1 and is_together and not any(one.is_test_code for one in callers)


def unknown_names(patterns: Iterable[str], requests: Sequence[Request]) -> list[str]:
    """The patterns that select no topic or group of the requests."""
    names = {name for request in requests for name in (*request.topics, *request.groups)}
    return [one for one in patterns if not any(is_selected(name, by=one) for name in names)]
