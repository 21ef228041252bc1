"""Tells what the application does from what its test does, by the requests of runs without faults.

A test writes the application's input and reads its output, and seldom does so with care. A fault
there would duplicate input or repeat output, and blame a correct application. Handles such as
`pabal.Topic` are not in the log of requests at all. Other clients get their roles from their
process and from the way of the records, never from their code or from intervals.
"""

import math
import os
from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from typing import Literal, NamedTuple

from pabal.cluster._faults.catalog import request_kind
from pabal.cluster._faults.requests import Request, TracedRequest
from pabal.cluster._faults.target import is_selected

__all__ = ["JOINS", "Activity", "Role", "activities_of", "roles_of", "unknown_names"]

# A "fragile" writer is unclear too, and no fault may make it repeat its records.
Role = Literal["application", "unclear", "fragile", "test", "spared"]

JOINS = ("JoinGroup", "ConsumerGroupHeartbeat")
_PABALS_OWN = "pabal"  # The client id of `cluster.producer()` and `cluster.consumer()`.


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


class _Flow:
    """The way of the records in one run: the requests of each topic and of each group."""

    def __init__(self, requests: Sequence[TracedRequest]) -> None:
        self.writes: dict[str, list[TracedRequest]] = {}
        self.fetches: dict[str, list[TracedRequest]] = {}
        self.of_group: dict[str, list[TracedRequest]] = defaultdict(list)
        self.inputs: dict[str, set[str]] = defaultdict(set)  # Of each group.
        self._delivered: dict[str, float] = {}  # When a reader first got records.
        self._lookups = Counter(
            partition
            for sent in requests
            if sent.name == "ListOffsets"
            for partition in sent.offsets
        )
        for request in requests:
            if request.name in ("Produce", "Fetch", "ShareFetch"):
                by_topic = self.writes if request.name == "Produce" else self.fetches
                for topic in request.topics:
                    by_topic.setdefault(topic, []).append(request)
            for topic in request.delivered:
                self._delivered.setdefault(topic, request.time + request.duration)
            if request.group:
                self.of_group[request.group].append(request)
                self.inputs[request.group].update(request.topics)

    def groups(self, topic: str) -> list[str]:
        return [group for group, topics in self.inputs.items() if topic in topics]

    def sent(self, topic: str, *names: str) -> list[TracedRequest]:
        """These requests of the groups that read a topic."""
        requests = (request for group in self.groups(topic) for request in self.of_group[group])
        return [request for request in requests if request.name in names]

    def sources(self, topic: str) -> list[str]:
        """The topics whose reader had records, and had not left, at the first write of this one."""
        start = self.writes[topic][0].time
        siblings = {other for group in self.groups(topic) for other in self.inputs[group]}
        return [
            other
            for other, time in self._delivered.items()
            if other not in (topic, *siblings) and time < start < self._left(other)
        ]

    def _left(self, topic: str) -> float:
        return max((leave.time for leave in self.sent(topic, "LeaveGroup")), default=math.inf)

    def is_measured(self, topic: str) -> bool:
        """Whether a reader looks up more offsets than the one at which it starts."""
        return any(count > 1 for (name, _), count in self._lookups.items() if name == topic)

    def commits_as_it_reads(self, topic: str) -> bool:
        """Whether a partition gets several commits, and not only the one of ``close()``."""
        commits = {
            commit for sent in self.sent(topic, "OffsetCommit") for commit in sent.offsets.items()
        }
        counts = Counter(partition for partition, offset in commits if offset)
        return max(counts.values(), default=0) > 1 or bool(self.sent(topic, "TxnOffsetCommit"))


def roles_of(
    first: Sequence[TracedRequest],
    second: Sequence[Request],
    *,
    spare: Sequence[str] = (),
    disturb: Sequence[str] = (),
) -> dict[Activity, Role]:
    """The role of each activity in the first of two runs.

    ``spare`` and ``disturb`` have the patterns of topics and groups whose role is given. A topic
    stands for its writers, or for its readers if no client writes it.
    """

    def given(name: str) -> Role | None:
        if any(is_selected(name, by=one) for one in spare):
            return "spared"
        return "application" if any(is_selected(name, by=one) for one in disturb) else None

    flow = _Flow(first)
    lasting = {group for request in second for group in request.groups}
    roles: dict[Activity, Role] = {
        one: "unclear" if one.kind in ("the client", "reading") else "application"
        for request in first
        for one in activities_of(request)
    }
    for topic in flow.writes | flow.fetches:
        of_groups = set(map(given, flow.groups(topic)))
        writer: Role = "application"
        reader: Role = "spared" if of_groups == {"spared"} else "application"
        if topic not in flow.writes:
            reader = given(topic) or reader
        elif topic in flow.fetches and "spared" not in (reader, given(topic)):
            writer, reader = _writer_and_reader(flow, topic, lasting)
            if "application" in of_groups and writer in ("unclear", "fragile"):
                writer = "test"
        roles[Activity("writing", topic)] = given(topic) or writer
        roles[Activity("reading", topic)] = "application" if "application" in of_groups else reader
    for group, topics in flow.inputs.items():
        of_topics = [roles.get(Activity("reading", topic), "application") for topic in topics]
        ranked: list[Role] = ["application", "unclear", "test", "spared"]
        derived: Role = min(ranked, key=lambda one: one not in of_topics)
        if any(map(_is_apart, flow.of_group[group])):
            derived = "application"
        elif any(_is_apart(fetch) for topic in topics for fetch in flow.fetches.get(topic, ())):
            derived = "test"
        roles[Activity("the group", group)] = given(group) or derived
    for topic, writes in flow.writes.items():
        if (role := roles[Activity("writing", topic)]) in ("test", "spared"):
            for name in {write.transactional_id for write in writes if not _is_apart(write)}:
                if name and not flow.sources(topic):
                    roles[Activity("the transactions of", name)] = role
    return roles


def _is_apart(request: TracedRequest) -> bool:
    """Whether another process than the test's has sent it."""
    return request.process not in (0, os.getpid())


def _writer_and_reader(flow: _Flow, topic: str, lasting: set[str]) -> tuple[Role, Role]:
    """The roles at a topic that clients both write and read."""
    writes, fetches = flow.writes[topic], flow.fetches[topic]
    if any(map(_is_apart, (*writes, *fetches))):
        is_output, is_input = all(map(_is_apart, writes)), any(map(_is_apart, fetches))
    else:
        is_output = bool(flow.sources(topic))
        is_input = any(topic in flow.sources(other) for other in flow.writes)
        is_input |= not is_output and flow.commits_as_it_reads(topic)
    if is_output or is_input:
        return "application" if is_output else "test", "application" if is_input else "test"
    groups = {join.group for join in flow.sent(topic, *JOINS)}
    writers, readers = ({sent.client_id for sent in side} for side in (writes, fetches))
    if writers == {_PABALS_OWN} and (groups or writers != readers):
        return "test", "application"
    if readers == {_PABALS_OWN} and not groups and writers != readers:
        return "application", "test"
    if all(write.is_idempotent for write in writes):
        return "unclear", "unclear"
    # If a repeated record fails the test, then this writer or its reader is wrong in either role.
    if groups & lasting:
        return "test", "application"
    if groups:
        return "unclear", "unclear"
    is_like_input = len(writes) == 1 and not flow.is_measured(topic)
    return "fragile" if is_like_input else "unclear", "application"


def unknown_names(patterns: Iterable[str], requests: Sequence[Request]) -> list[str]:
    """The patterns that select no topic or group of the requests."""
    names = {name for request in requests for name in (*request.topics, *request.groups)}
    return [one for one in patterns if not any(is_selected(name, by=one) for name in names)]
