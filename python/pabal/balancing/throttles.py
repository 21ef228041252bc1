"""Kafka's four settings that limit the copying of replicas (KIP-73), for the time of some moves.

The lists of throttled replicas begin with their earlier entries, followed by a mark. By the mark, a
later run finds what a killed one has left behind.
"""

from __future__ import annotations

import warnings
from collections.abc import Mapping
from contextlib import suppress
from typing import TYPE_CHECKING

from pabal import errors
from pabal.arguments import INT32
from pabal.descriptions import Reassignment, TopicPartition

if TYPE_CHECKING:
    from pabal.admin import Admin

__all__ = ["LISTS", "RATES", "Throttles"]

RATES = ("leader.replication.throttled.rate", "follower.replication.throttled.rate")
LISTS = ("leader.replication.throttled.replicas", "follower.replication.throttled.replicas")
_MARK = f"{INT32}:{INT32}"  # A replica that cannot exist.

_Settings = dict[str, str | None]


class Throttles:
    """The throttles of one run, and the settings that it has to restore."""

    def __init__(self, admin: Admin) -> None:
        self._admin = admin
        self._topics: dict[str, _Settings] = {}  # The earlier values.
        self._brokers: dict[int, _Settings] = {}
        self._rate: int | None = None

    def take_over(self) -> bool:
        """Treat the throttles of a killed run as this one's. Returns whether there are any."""
        for topic in self._admin.list_topics(internal=True):
            with suppress(errors.UnknownTopicOrPartitionError):
                if any(_MARK in (value or "") for value in self._lists(topic).values()):
                    self._remember(topic)
        if self._topics:
            nodes = self._admin.describe_cluster(fenced=True).brokers
            self._brokers = {node.id: dict.fromkeys(RATES) for node in nodes}
        return bool(self._topics)

    def limit(self, moves: Mapping[TopicPartition, Reassignment], rate: int) -> None:
        """Limit these moves, and no others of their topics, to ``rate`` on each broker."""
        entries: dict[str, tuple[list[str], list[str]]] = {}
        for (topic, index), move in moves.items():
            leaders, followers = entries.setdefault(topic, ([], []))
            for broker in move.replicas:
                (followers if broker in move.adding else leaders).append(f"{index}:{broker}")
        for topic, lists in entries.items():
            with suppress(errors.UnknownTopicOrPartitionError):
                earlier = self._remember(topic)
                changes = {
                    name: ",".join(filter(None, (earlier[name], _MARK, *replicas)))
                    for name, replicas in zip(LISTS, lists, strict=True)
                    if earlier[name] != "*"
                }
                if changes:
                    self._admin.alter_configs("topic", topic, changes)
        if entries and rate != self._rate:  # After the marks, so that no rate is without one.
            self._rate = rate
            for broker in self._running_brokers():
                if broker not in self._brokers:
                    self._brokers[broker] = self._own("broker", broker, RATES)
                self._admin.alter_configs("broker", broker, dict.fromkeys(RATES, rate))

    def restore(self) -> None:
        """Put the earlier values back. If a broker is down, one mark stays for the next run."""
        running = self._running_brokers() if self._brokers else []
        for broker in running:
            if broker in self._brokers:
                self._admin.alter_configs("broker", broker, self._brokers.pop(broker))
        if self._brokers:
            down = ", ".join(map(str, self._brokers))
            message = f"broker {down} is down and keeps its throttle: balance again when it is back"
            warnings.warn(message, RuntimeWarning, stacklevel=2)
        for number, (topic, earlier) in enumerate(self._topics.items()):
            changes = dict(earlier)
            if self._brokers and number == 0 and earlier[LISTS[0]] != "*":
                changes[LISTS[0]] = ",".join(filter(None, (earlier[LISTS[0]], _MARK)))
            with suppress(errors.UnknownTopicOrPartitionError):
                self._admin.alter_configs("topic", topic, changes)
        self._topics, self._brokers, self._rate = {}, {}, None

    def rates(self) -> dict[int, str]:
        """A rate of each running broker that has one."""
        own = {one: self._own("broker", one, RATES) for one in self._running_brokers()}
        return {broker: rate for broker, rates in own.items() for rate in rates.values() if rate}

    def _running_brokers(self) -> list[int]:
        return [node.id for node in self._admin.describe_cluster().brokers]

    def _lists(self, topic: str) -> _Settings:
        return self._own("topic", topic, LISTS)

    def _own(self, kind: str, name: str | int, settings: tuple[str, ...]) -> _Settings:
        """The values that are set for this very topic or broker."""
        entries = self._admin.describe_configs("topic" if kind == "topic" else "broker", name)
        return {
            one: entries[one].value if one in entries and entries[one].source == kind else None
            for one in settings
        }

    def _remember(self, topic: str) -> _Settings:
        if topic not in self._topics:
            self._topics[topic] = {
                name: (value or "").partition(_MARK)[0].strip(", ") or None
                for name, value in self._lists(topic).items()
            }
        return self._topics[topic]
