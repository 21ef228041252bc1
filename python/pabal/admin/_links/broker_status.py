"""Asks every broker of a cluster what it knows about links.

The brokers answer DescribeConfigs for the key ``pabal.link.status`` with entries whose values are
``KEY=VALUE`` lines (cpp/links/status.cc). Asking also makes them look at their sources again.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from datetime import datetime
from typing import NamedTuple

from pabal._base.real_time import monotonic, since_1970
from pabal._client import requests
from pabal._client.requests import Client
from pabal._protocol.partitions import TopicPartition
from pabal.admin._links.session import Session
from pabal.errors import BrokerNotAvailableError, RetriableError

__all__ = [
    "COPY_STATES",
    "MOVED_STATES",
    "STATE",
    "Entry",
    "Finding",
    "LinkedTopic",
    "Survey",
    "answers_to",
    "await_state",
    "date_of",
    "has_deleted_fail_over",
    "name_of",
    "survey",
    "survey_of",
]

STATE = "pabal.link.state"
COPY_STATES = ("copying", "paused")
MOVED_STATES = ("failed-over", "sealed")
_BROKER_SECONDS = 2.0  # A broker that hangs must not hide the others.


def name_of(partition: TopicPartition) -> str:
    """A partition as Kafka writes it.

    Examples
    --------
    >>> name_of(TopicPartition("orders", 3))
    'orders-3'
    """
    return f"{partition.topic}-{partition.partition}"


def date_of(time: float) -> datetime:
    """The local date of a time by `monotonic`."""
    return datetime.fromtimestamp(since_1970() - (monotonic() - time)).astimezone()


@dataclass(frozen=True)
class Entry:
    """What one broker says about a source or a partition."""

    values: dict[str, str]
    asked_at: float  # By `monotonic`.

    def text(self, key: str) -> str:
        """The value; empty if there is none."""
        return self.values.get(key, "")

    def number(self, key: str) -> int | None:
        """The value, if there is one."""
        return int(self.values[key]) if key in self.values else None

    def __getitem__(self, key: str) -> int:
        return int(self.values[key])

    def time(self, key: str) -> float | None:
        """The earliest time at which what has this age in microseconds may have happened."""
        age = self.number(f"{key}.us")
        return None if age is None else self.asked_at - age / 1e6

    def is_after(self, key: str, moment: float) -> bool:
        """Whether it has surely happened after ``moment``."""
        time = self.time(key)
        return time is not None and time >= moment

    def below(self, prefix: str) -> dict[str, str]:
        """The values whose keys start with ``prefix``, by the rest of their keys."""
        return {
            key[len(prefix) :]: one for key, one in self.values.items() if key.startswith(prefix)
        }


def has_deleted_fail_over(entry: Entry) -> bool:
    """Whether retention has deleted the place at which a partition failed over."""
    copied_end = entry.number("copied.end")
    return copied_end is None or 0 < entry["start"] == copied_end


class LinkedTopic(NamedTuple):
    """A topic that has a state of a link.

    ``epoch`` is that of its fail-over, ``successor`` the cluster whose promotion has sealed it.
    """

    link: str
    state: str
    partitions: int
    epoch: int | None
    successor: str


class Finding(NamedTuple):
    """What a link says about a topic or group: ``pending``, a ``problem`` or a ``note``."""

    subject: str
    name: str
    kind: str
    text: str

    @property
    def is_pending_topic(self) -> bool:
        """Whether the link has yet to create or adjust a copy."""
        return (self.subject, self.kind) == ("topic", "pending")

    def __str__(self) -> str:
        return f"{self.subject} {self.name}: {self.text}"


@dataclass
class Survey:
    """The answers of the brokers. A partition is missing while no leader of it answers."""

    is_pabal: bool = False
    brokers: list[dict[str, Entry]] = field(default_factory=list)  # Their sources by link.
    topics: dict[str, LinkedTopic] = field(default_factory=dict)
    partitions: dict[TopicPartition, Entry] = field(default_factory=dict)
    findings: dict[str, list[Finding]] = field(default_factory=dict)  # By link.
    compacted: set[str] = field(default_factory=set)  # At any time, in any replica.

    def sources(self, link: str) -> list[Entry]:
        """What the brokers say about the source of a link; the coordinating one first."""
        found = [broker[link] for broker in self.brokers if link in broker]
        return sorted(found, key=lambda entry: entry.text("coordinates") != "true")

    def has_checked(self, link: str, moment: float) -> bool:
        """Whether topics and groups were compared with the source after ``moment``."""
        return any(
            entry.text("coordinates") == "true" and entry.is_after("checked", moment)
            for entry in self.sources(link)
        )

    def has_heard(self, link: str, moment: float) -> bool:
        """Whether the source has answered a request that was sent after ``moment``."""
        return any(entry.is_after("heard", moment) for entry in self.sources(link))

    def lacks_topics(self, link: str) -> bool:
        """Whether some topic is not copied although it should be."""
        findings = self.findings.get(link, ())
        return any(one.subject == "topic" and one.kind != "note" for one in findings)

    def topics_of(self, link: str, states: Collection[str]) -> list[str]:
        """The link's topics in these states, in alphabetical order."""
        return sorted(
            name for name, one in self.topics.items() if one.link == link and one.state in states
        )

    def of(self, topics: Collection[str]) -> Iterator[tuple[TopicPartition, Entry | None]]:
        """All partitions of these topics."""
        for topic in topics:
            for index in range(self.topics[topic].partitions if topic in self.topics else 1):
                partition = TopicPartition(topic, index)
                yield partition, self.partitions.get(partition)

    @property
    def sizes(self) -> dict[str, int]:
        """The number of partitions of each topic."""
        return {name: one.partitions for name, one in self.topics.items()}


def answers_to(client: Client, key: str) -> list[dict[str, Entry]]:
    """The entries that each broker has for a key, of the brokers that answer."""
    brokers = list(map(str, requests.cluster.running_brokers(client)))
    asked_at, client = monotonic(), client.without_retries(_BROKER_SECONDS)
    results = requests.configs.values(client, "broker", brokers, [key])
    answers = results.all(RetriableError, BrokerNotAvailableError)
    return [_entries(one, asked_at) for one in answers.values()]


def _entries(answer: Mapping[str, str | None], asked_at: float) -> dict[str, Entry]:
    return {name: Entry(_values(value or ""), asked_at) for name, value in answer.items()}


def survey(session: Session) -> Survey:
    """Ask all brokers that answer."""
    return _joined(answers_to(session.admin, requests.configs.LINK_STATUS))


def survey_of(statuses: Iterable[tuple[Mapping[str, str | None], float]]) -> Survey:
    """Join the answers of brokers to ``pabal.link.status``, each with the time of its request."""
    return _joined(_entries(*one) for one in statuses)


def _joined(statuses: Iterable[dict[str, Entry]]) -> Survey:
    answers = [one for one in statuses if "broker" in one]
    found = Survey(is_pabal=bool(answers))
    # The broker with the newest metadata has the last word.
    for entries in sorted(answers, key=lambda entries: entries["broker"]["metadata.offset"]):
        found.topics = {}
        found.brokers.append({})
        for name, entry in entries.items():
            _add(found, name, entry)
    return found


def _values(text: str) -> dict[str, str]:
    return {
        key: value for key, _, value in (line.partition("=") for line in text.split("\n")) if key
    }


def _add(found: Survey, name: str, entry: Entry) -> None:
    kind, _, rest = name.partition("/")
    first, _, second = rest.partition("/")
    if kind == "source":
        found.brokers[-1][rest] = entry
    elif kind == "linked":
        found.topics[rest] = LinkedTopic(
            entry.text("link"),
            entry.text("state"),
            entry["partitions"],
            entry.number("epoch"),
            entry.text("successor"),
        )
    elif kind == "compacted":
        found.compacted.add(rest)
    elif kind == "partition":
        found.partitions[TopicPartition(first, int(second))] = entry
    elif kind in {"topic", "group"}:
        findings = found.findings.setdefault(first, [])
        findings.extend(Finding(kind, second, *said) for said in entry.values.items())


def await_state(
    session: Session, topics: Collection[str], state: str, *, is_idle: bool = True
) -> Survey:
    """Wait until the topics' leaders have this state, and with ``is_idle`` committed logs."""
    found = Survey()

    def missing() -> list[str]:
        nonlocal found
        found = survey(session)
        reasons = []
        for partition, entry in found.of(topics):
            if entry is None or entry.text("state") != state:
                reasons.append(f"{name_of(partition)} has no leader that is {state}")
            elif is_idle and entry["committed"] < entry["end"]:
                reasons.append(f"{name_of(partition)} waits for its replicas")
        return reasons

    session.wait(f"the topics did not become {state}", missing)
    return found
