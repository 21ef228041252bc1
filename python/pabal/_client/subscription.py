"""The topics that a consumer reads, by name or by pattern, with or without a group."""

from __future__ import annotations

import logging
import re
from collections.abc import Mapping
from typing import Any

from pabal import _core, errors
from pabal._base.arguments import LOG_START, short_text
from pabal._base.guesses import did_you_mean
from pabal._base.real_time import monotonic

__all__ = ["Subscription"]

# One wrong letter in a name of four.
_MISSPELLING_LIKENESS = 0.75


class Subscription:
    """Passes a consumer's topics to the core, in the form that its group protocol needs."""

    def __init__(self, core: _core.Consumer, options: Mapping[str, Any]) -> None:
        self._core = core
        self._has_group: bool = options["group_id"] is not None
        self._is_classic: bool = options["group_protocol"] == "classic"
        self._may_fall_back: bool = options["may_fall_back"]
        self._creates_topics: bool = options["allow_auto_create_topics"]
        self._call_seconds: float = options["default_api_timeout_ms"] / 1000
        self._match_seconds: float = options["metadata_max_age_ms"] / 1000
        self._names: list[str] = []  # With a pattern: those that matched it last.
        self._pattern: str | re.Pattern[str] | None = None
        self._next_match = 0.0
        self._spell_checked: set[str] = set()
        # When to check whether any broker answers, if the group is not joined by then.
        self._check_after = monotonic() + self._call_seconds

    @property
    def joins_group(self) -> bool:
        """Whether the consumer is a member of its group, or is becoming one."""
        return self._has_group and bool(self._names or self._pattern)

    def named_topics(self) -> set[str]:
        """Return the topics that the user has subscribed to or assigned by name."""
        if self._pattern is not None:
            return set()
        return set(self._names) or {topic for topic, _ in self._core.assignment()}

    def replace(self, names: list[str], pattern: str | re.Pattern[str] | None) -> None:
        """Subscribe to these topics or to this pattern."""
        if self._has_group and not self._is_classic:
            expression = pattern.pattern if isinstance(pattern, re.Pattern) else pattern
            self._core.subscribe(names, short_text(expression or "", "pattern"))
        else:
            if pattern is not None:
                names = self._matching(pattern)
            if self._has_group:
                self._core.subscribe(names, "")
            else:
                counts = {name: self._core.partitions(name, self._call_seconds) for name in names}
                self._core.assign([(name, at) for name in names for at in range(counts[name])])
        self._names, self._pattern = names, pattern

    def end(self) -> None:
        """Unsubscribe, and leave the group."""
        self._core.unsubscribe()
        self._names, self._pattern = [], None

    def give_way(self) -> None:
        """Stop following topics outside a group, because the user has assigned partitions."""
        if not self._has_group:
            self._names, self._pattern = [], None

    def includes(self, topic: str) -> bool:
        """Whether the topic is among the names, or matches the pattern."""
        pattern = self._pattern  # Read once: any thread may call this.
        if pattern is None:
            return topic in self._names
        try:
            return re.fullmatch(pattern, topic) is not None
        except re.error:  # Only the brokers understand all of RE2.
            return False

    def resize(self, topic: str, count: int) -> None:
        """Follow an included topic that is new or has grown. With KIP-848 the brokers do that."""
        if not self._has_group:
            before = self._core.assignment()
            wanted = [(topic, index) for index in range(count)]
            self._core.assign([one for one in before if one[0] != topic] + wanted)
            for one in set(wanted).difference(before):
                self._core.seek(one, 0, LOG_START)
        elif self._is_classic:
            self._names = sorted({*self._names, topic})
            self._core.subscribe(self._names, "")  # Rejoins, so that the leader counts again.

    def recount(self, limit: float) -> None:
        """Outside a group, ask the brokers which partitions the named topics have now."""
        if not self._has_group and self._pattern is None:
            for name in self._names:
                self.resize(name, self._core.partitions(name, limit))

    def warn_of_misspellings(self, empty: set[str]) -> None:
        """Warn once of each named topic that is empty, if another topic has a similar name.

        The brokers create a topic when a consumer names it, and do not report that they have.
        """
        if not self._creates_topics or self._pattern is not None:
            return
        if suspects := empty.intersection(self._names) - self._spell_checked:
            self._spell_checked |= suspects
            others = (self._existing() or set[str]()).difference(self._names)
            for topic in sorted(suspects):
                if way := did_you_mean(topic, others, _MISSPELLING_LIKENESS):
                    logging.getLogger("pabal").warning(
                        "read() found nothing in topic %s, which this consumer may have created%s",
                        *(topic, way),
                    )

    def missing_topic(self) -> str | None:
        """Describe a topic that a member of a group has named, but that does not exist."""
        unassigned = self.named_topics() - {topic for topic, _ in self._core.assignment()}
        if not (self.joins_group and unassigned and self._core.member()[1] > 0):
            return None
        existing = self._existing()
        if existing is None or unassigned <= existing:
            return None
        topic = min(unassigned - existing)
        return f"there is no topic {topic}{did_you_mean(topic, existing)}"

    def _existing(self) -> set[str] | None:
        try:
            return set(self._core.topics())
        except (errors.KafkaError, TimeoutError):
            return None  # A hint is not worth failing for.

    def drop(self, topic: str) -> None:
        """Stop reading a deleted topic, if only the pattern has asked for it."""
        if self._pattern is not None and not self._has_group:
            self.resize(topic, 0)

    def match_again(self) -> None:
        """Follow new topics when it is time to; members of classic groups do that themselves."""
        if self._pattern is None or not (self._has_group and self._is_classic):
            return
        if monotonic() < self._next_match:
            return
        if (names := self._matching(self._pattern)) != self._names:
            self._names = names
            self._core.subscribe(names, "")

    def fall_back(self) -> bool:
        """Subscribe again in the classic protocol; False if the settings do not allow that."""
        if self._is_classic or not (self._may_fall_back and self.joins_group):
            return False
        self._is_classic = True
        self._core.use_classic_protocol()
        self.replace(self._names, self._pattern)
        return True

    def check_reached(self) -> None:
        """Raise an error if an address has never worked, or no broker answers a joining member."""
        self._core.outages.check_addresses(self._call_seconds)
        if not self.joins_group:
            return
        now = monotonic()
        if self._core.member()[1] <= 0:
            if now < self._check_after:
                return
            self._core.topics()
        self._check_after = now + self._call_seconds

    def _matching(self, pattern: str | re.Pattern[str]) -> list[str]:
        try:
            compiled = re.compile(pattern)
        except re.error as error:
            raise ValueError(f"invalid pattern {pattern!r}: {error}") from None
        names = sorted(name for name in self._core.topics() if compiled.fullmatch(name))
        self._next_match = monotonic() + self._match_seconds
        return names
