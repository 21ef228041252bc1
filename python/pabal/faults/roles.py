"""Tells the requests of the application from those of its test, by two runs without faults.

A test writes the application's input and reads its output, and seldom does so with care. A fault
there would duplicate input or repeat output, and blame a correct application.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Literal, NamedTuple

from pabal.faults.requests import Request
from pabal.faults.target import is_selected

__all__ = ["Commits", "Roles", "roles_of", "unknown_names"]

_COMMITS = ("OffsetCommit", "TxnOffsetCommit")
_FIRST_VERSION_WITH_MEMBER = 3  # Of TxnOffsetCommit.
_OF_MEMBERS = ("JoinGroup", "ConsumerGroupHeartbeat")
# Clients commit by themselves when they close, and every five seconds.
_AUTO_COMMIT_SECONDS = 4.5
_HEARTBEAT_SECONDS = 2.5  # A little less than the default interval of classic members.
_PABALS_OWN = "pabal"  # The client id of pabal's producer, with which a test may write input.


class Commits(NamedTuple):
    """How often a group commits, and the protocol of the member that the commits name, if any."""

    number: int
    protocol: Literal["classic", "consumer"] | None


@dataclass
class Roles:
    """What faults may hit. Each name is a `pattern` that holds in every run of the test.

    Attributes
    ----------
    outputs : dict of str to int
        The topics that the application writes, each with its number of Produce requests.
    inputs : list of str
        The topics that it reads.
    fetches : int
        The number of its Fetch requests, as a measure of the time for which it reads.
    groups : list of str
        Its groups.
    commits : dict of (str, str) to Commits
        By the name of the request and the group.
    transactions : dict of str to int
        The transactional ids, each with its number of transactions.
    """

    outputs: dict[str, int]
    inputs: list[str]
    fetches: int
    groups: list[str]
    commits: dict[tuple[str, str], Commits]
    transactions: dict[str, int]

    def __str__(self) -> str:
        groups = dict.fromkeys([*self.groups, *(group for _, group in self.commits)])
        parts = {
            "writing": self.outputs,
            "reading": self.inputs,
            "the group": groups,
            "the transactions of": self.transactions,
        }
        return "; ".join(f"{what} {', '.join(names)}" for what, names in parts.items() if names)


def roles_of(
    first: Sequence[Request],
    second: Sequence[Request],
    spare: Sequence[str],
    is_consumer_the_application: Callable[[], bool],
) -> Roles:
    """The roles in the first run, under names that fit the second, too.

    ``spare`` has the patterns of topics that the test writes, and of groups in which it reads.
    The function is asked only if a topic is written and read, and the requests leave open which of
    the two the application does.
    """

    def is_spared(request: Request) -> bool:
        names = request.topics if request.name == "Produce" else request.groups
        return any(is_selected(name, by=one) for name in names for one in spare)

    run, other = (_Run([one for one in each if not is_spared(one)]) for each in (first, second))
    groups = [group for group in run.groups if run.is_application(group)]
    inputs = [topic for topic in run.fetched if run.is_input(topic, groups)]
    if run.fetched and not groups and not inputs and is_consumer_the_application():
        groups, inputs = list(run.groups)[:1], list(run.fetched)
    outputs = [topic for topic in run.written if topic not in inputs or run.is_derived(topic)]
    if not outputs and not groups:
        outputs = [topic for topic in run.written if run.is_written_by_pabal(topic)]

    def topics(names: Iterable[str]) -> dict[str, str]:
        return _patterns(names, [*run.written, *run.fetched], [*other.written, *other.fetched])

    ids = _patterns(run.transactions, run.transactions, other.transactions)
    return Roles(
        {name: len(run.named("Produce", one)) for one, name in topics(outputs).items()},
        [*topics(inputs).values()],
        # In a session, a fetch names no topic.
        sum(one.name == "Fetch" and one.topic in (None, *inputs) for one in run.requests),
        [*_patterns(groups, run.groups, other.groups).values()],
        {
            (request, name): Commits(len(commits), run.protocol_of(commits[0]))
            for group, name in _patterns(run.committing, run.groups, other.groups).items()
            for request in _COMMITS
            if (commits := run.named(request, group))
        },
        {name: len(run.named("EndTxn", one)) for one, name in ids.items()},
    )


def unknown_names(patterns: Iterable[str], requests: Sequence[Request]) -> list[str]:
    """The patterns that select no topic or group of the requests."""
    names = {name for request in requests for name in (*request.topics, *request.groups)}
    return [one for one in patterns if not any(is_selected(name, by=one) for name in names)]


class _Run:
    """The requests of one run. Its dicts have the position at which each name first occurs."""

    def __init__(self, requests: Sequence[Request]) -> None:
        self.requests = requests
        self.written: dict[str, int] = {}
        self.fetched: dict[str, int] = {}
        self.groups: dict[str, int] = {}
        self.transactions: dict[str, int] = {}
        self.commits: dict[str, list[int]] = {}
        self.read_by: dict[str, set[str]] = {}
        for at, one in enumerate(requests):
            for topic in one.topics if one.name in ("Produce", "Fetch") else ():
                (self.written if one.name == "Produce" else self.fetched).setdefault(topic, at)
            if one.name == "EndTxn" and one.transactional_id:
                self.transactions.setdefault(one.transactional_id, at)
            if one.group and one.name in (*_OF_MEMBERS, *_COMMITS, "OffsetFetch"):
                self.groups.setdefault(one.group, at)
                self.read_by.setdefault(one.group, set()).update(one.topics)
            if one.group and one.name in _COMMITS:
                self.commits.setdefault(one.group, []).append(at)
        for group, topics in self.read_by.items():
            if not topics:  # Its members keep their offsets elsewhere.
                clients = {one.client_id for one in requests if one.group == group}
                fetches = (one for one in requests if one.name == "Fetch")
                topics.update(*(one.topics for one in fetches if one.client_id in clients))
        self.committing = [group for group in self.commits if not self._waits_to_commit(group)]

    def named(self, request: str, subject: str) -> list[Request]:
        """The requests of one kind with this topic, group or transactional id."""
        return [
            one
            for one in self.requests
            if one.name == request and subject in (*one.topics, *one.groups, one.transactional_id)
        ]

    def protocol_of(self, commit: Request) -> Literal["classic", "consumer"] | None:
        """The protocol of the member that a commit names."""
        if commit.name == "TxnOffsetCommit" and commit.version < _FIRST_VERSION_WITH_MEMBER:
            return None
        joins = {one.name for one in self.requests if one.group == commit.group}
        if "JoinGroup" in joins:
            return "classic"
        return "consumer" if "ConsumerGroupHeartbeat" in joins else None

    def _chooses_its_position(self, group: str) -> bool:
        topics = self.read_by[group] & self.fetched.keys()
        return bool(topics) and not any(self.named("ListOffsets", topic) for topic in topics)

    def _has_fast_heartbeats(self, group: str) -> bool:
        times = [one.time for one in self.named("Heartbeat", group)]
        is_alone = len(self.named("SyncGroup", group)) == 1
        return is_alone and len(times) > 1 and times[1] - times[0] < _HEARTBEAT_SECONDS

    def _waits_to_commit(self, group: str) -> bool:
        first = self.requests[self.commits[group][0]]
        return first.time - self.requests[self.groups[group]].time > _AUTO_COMMIT_SECONDS

    def is_application(self, group: str) -> bool:
        """Whether a group does more than a test's check of the output would."""
        commits = self.commits.get(group, []) if group in self.committing else []
        return (
            len(commits) > 1
            or self._has_fast_heartbeats(group)
            or self._chooses_its_position(group)
            or any(self.requests[at].name == "TxnOffsetCommit" for at in commits)
            or any(map(self._is_surely_input, self.read_by[group]))
        )

    def is_written_by_pabal(self, topic: str) -> bool:
        """Whether only pabal's idempotent producer has written a topic, if anybody has."""
        writers = {one.client_id for one in self.named("Produce", topic)}
        idempotent = {one.client_id for one in self.requests if one.name == "InitProducerId"}
        return writers <= {_PABALS_OWN} & idempotent

    def _is_surely_input(self, topic: str) -> bool:
        """Whether only a fixture or pabal's producer wrote it, or reading it leads to writing."""
        start = self.fetched.get(topic, len(self.requests))
        is_followed = any(at > start for other, at in self.written.items() if other != topic)
        return is_followed or (self.is_written_by_pabal(topic) and not self.is_derived(topic))

    def is_input(self, topic: str, groups: Sequence[str]) -> bool:
        """Whether the application reads a topic."""
        return self._is_surely_input(topic) or any(topic in self.read_by[one] for one in groups)

    def is_derived(self, topic: str) -> bool:
        """Whether a topic is first written after another one was read."""
        start = self.written.get(topic, -1)
        return any(at < start for other, at in self.fetched.items() if other != topic)


def _patterns(names: Iterable[str], known: Iterable[str], later: Iterable[str]) -> dict[str, str]:
    """For each name, itself or the prefix that its random successor has, too.

    A name is left out if that prefix would also select one of the ``known`` that is not wanted.
    """
    wanted, known, later = list(names), list(known), list(later)
    found = {}
    for name in wanted:
        if name in later:
            found[name] = name
            continue
        ends = range(len(name), -1, -1)
        shared = next((name[:at] for at in ends for one in later if one.startswith(name[:at])), "")
        prefix = re.sub(r"[0-9a-fA-F]*$", "", shared) + "*"  # Random parts may begin alike.
        if not any(is_selected(one, by=prefix) for one in known if one not in wanted):
            found[name] = prefix
    return found
