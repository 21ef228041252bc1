"""Kafka's four settings that limit the copying of replicas (KIP-73), for the time of some moves.

The lists of throttled replicas begin with their earlier entries, followed by a mark. By the mark, a
later run finds what a killed one has left behind.
"""

import warnings
from collections.abc import Mapping
from contextlib import suppress

from pabal import errors
from pabal._base.arguments import INT32
from pabal._client import requests
from pabal._client.requests import Client
from pabal._protocol.descriptions import Reassignment
from pabal._protocol.partitions import TopicPartition

__all__ = ["LISTS", "RATES", "Throttles"]

RATES = ("leader.replication.throttled.rate", "follower.replication.throttled.rate")
LISTS = ("leader.replication.throttled.replicas", "follower.replication.throttled.replicas")
_MARK = f"{INT32}:{INT32}"  # A replica that cannot exist.

_Settings = dict[str, str | None]


class Throttles:
    """The throttles of one run, and the settings that it has to restore."""

    def __init__(self, admin: Client) -> None:
        self._admin = admin
        self._topics: dict[str, _Settings] = {}  # The earlier values.
        self._brokers: dict[str, _Settings] = {}
        self.limited: set[int] = set()  # The brokers that were running when they got the rate.
        self._rate: int | None = None

    def take_over(self) -> bool:
        """Treat the throttles of a killed run as this one's. Returns whether there are any."""
        topics = requests.topics.describe_all(self._admin)
        lists = requests.configs.values(self._admin, "topic", [one.name for one in topics], LISTS)
        for topic, values in lists.all(errors.UnknownTopicOrPartitionError).items():
            if any(_MARK in value for value in values.values()):
                with suppress(errors.UnknownTopicOrPartitionError):
                    self._remember(topic)
        if self._topics:
            brokers = {one.id for one in requests.cluster.describe_registered(self._admin).brokers}
            brokers.update(*(one.replicas for topic in topics for one in topic.partitions))
            self._brokers = {str(broker): dict.fromkeys(RATES) for broker in sorted(brokers)}
        return bool(self._topics)

    def limit(self, moves: Mapping[TopicPartition, Reassignment], rate: int) -> None:
        """Limit these moves, and no others of their topics, to ``rate`` on each broker."""
        entries: dict[str, tuple[list[str], list[str]]] = {}
        for (topic, index), move in moves.items():
            leaders, followers = entries.setdefault(topic, ([], []))
            for replica in move.replicas:
                (followers if replica in move.adding else leaders).append(f"{index}:{replica}")
        for topic, lists in entries.items():
            with suppress(errors.UnknownTopicOrPartitionError):
                earlier = self._remember(topic)
                changes = {
                    name: _marked(earlier[name], replicas)
                    for name, replicas in zip(LISTS, lists, strict=True)
                    if earlier[name] != "*"
                }
                if changes:
                    requests.configs.alter(self._admin, "topic", topic, changes)
        if entries and rate != self._rate:  # After the marks, so that no rate is without one.
            self._rate = rate
            for broker in self._running_brokers():
                self.limited.add(int(broker))
                if broker not in self._brokers:
                    self._brokers[broker] = self._own("broker", broker, RATES)
                requests.configs.alter(
                    self._admin, "broker", broker, dict.fromkeys(RATES, str(rate))
                )

    def restore(self, admin: Client | None = None) -> None:
        """Put the earlier values back. If a broker is down, one mark stays for the next run."""
        admin = admin or self._admin
        running = requests.cluster.running_brokers(admin) if self._brokers else []
        for broker in map(str, running):
            if broker in self._brokers:
                requests.configs.alter(admin, "broker", broker, self._brokers.pop(broker))
        if self._brokers:
            down = ", ".join(self._brokers)
            message = f"broker {down} is down and keeps its throttle: balance again when it is back"
            warnings.warn(message, RuntimeWarning, stacklevel=2)
        for number, (topic, earlier) in enumerate(self._topics.items()):
            changes = dict(earlier)
            if self._brokers and number == 0 and earlier[LISTS[0]] != "*":
                changes[LISTS[0]] = _marked(earlier[LISTS[0]], [])
            with suppress(errors.UnknownTopicOrPartitionError):
                requests.configs.alter(admin, "topic", topic, changes)
        self._topics, self._brokers, self._rate = {}, {}, None

    def rates(self) -> dict[str, str]:
        """A rate of each running broker that has one."""
        own = {one: self._own("broker", one, RATES) for one in self._running_brokers()}
        return {broker: rate for broker, rates in own.items() for rate in rates.values() if rate}

    def _running_brokers(self) -> list[str]:
        return list(map(str, requests.cluster.running_brokers(self._admin)))

    def _own(self, kind: str, name: str, settings: tuple[str, ...]) -> _Settings:
        """The values that are set for this very topic or broker."""
        entries = requests.configs.describe(self._admin, kind, name, settings)
        own = {key: one.value for key, one in entries.items() if one.source == kind}
        for key in settings:
            if key in own and own[key] is None:  # Old brokers treat the rates as secrets.
                message = f"{kind} {name} hides its {key}, so balancing cannot restore it"
                warnings.warn(message, RuntimeWarning, stacklevel=2)
        return {key: own.get(key) for key in settings}

    def _remember(self, topic: str) -> _Settings:
        if topic not in self._topics:
            self._topics[topic] = {
                name: (value or "").partition(_MARK)[0].strip(", ") or None
                for name, value in self._own("topic", topic, LISTS).items()
            }
        return self._topics[topic]


def _marked(earlier: str | None, replicas: list[str]) -> str:
    """The earlier list, the mark and the replicas. Brokers refuse one that is listed twice."""
    listed = {one.strip() for one in (earlier or "").split(",")}
    return ",".join(filter(None, (earlier, _MARK, *(one for one in replicas if one not in listed))))
