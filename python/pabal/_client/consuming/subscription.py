"""The topics that a consumer reads, by name or by pattern, with or without a group."""

from __future__ import annotations

import logging
import math
import re
from collections.abc import Mapping
from typing import Any

from pabal import _core, errors
from pabal._base.arguments import LOG_END, LOG_START, short_text
from pabal._base.guesses import did_you_mean
from pabal._base.real_time import monotonic, time_until
from pabal._client.consuming.offset_lookups import Partition, offsets_of
from pabal._client.steps import LONGEST_WAIT, Steps, answer
from pabal._host import ending
lazy from pabal._protocol.positions import Bound

__all__ = ["Subscription"]

# One wrong letter in a name of four.
_MISSPELLING_LIKENESS = 0.75


class Subscription:
    """Passes a consumer's topics to the core, in the form that its group protocol needs."""

    def __init__(
        self,
        core: _core.Consumer,
        options: Mapping[str, Any],
        since: Bound | None,
        *,
        starts_at_end: bool,
    ) -> None:
        self._core = core
        self._since = since  # Where new partitions start, without a group.
        self._starts_at_end = starts_at_end
        self._has_group: bool = options["group_id"] is not None
        self._is_classic: bool = options["group_protocol"] == "classic"
        self._may_fall_back: bool = options["may_fall_back"]
        self._creates_silently: bool = options["allow_auto_create_topics"] and not (
            options["read_only"] or options["reports_creation"]
        )
        self._call_seconds: float = options["default_api_timeout_ms"] / 1000
        self._match_seconds: float = options["metadata_max_age_ms"] / 1000
        self._names: list[str] = []  # With a pattern: those that matched it last.
        self._pattern: str | re.Pattern[str] | None = None
        self._next_match = 0.0
        self._spell_checked: set[str] = set()
        self._reached_at = monotonic()  # When a broker was last known to answer.

    @property
    def joins_group(self) -> bool:
        """Whether the consumer is a member of its group, or is becoming one."""
        return self._has_group and bool(self._names or self._pattern)

    def named_topics(self) -> set[str]:
        """Return the topics that the user has subscribed to or assigned by name."""
        if self._pattern is not None:
            return set()
        return set(self._names) or {topic for topic, _ in self._core.assignment()}

    def replace(self, names: list[str], pattern: str | re.Pattern[str] | None) -> Steps[None]:
        """Subscribe to these topics or to this pattern."""
        if self._has_group and not self._is_classic:
            self._core.subscribe(names, short_text(_for_brokers(pattern or ""), "pattern"))
        else:
            if pattern is not None:
                names = yield from self._matching(pattern)
            if self._has_group:
                self._core.subscribe(names, "")
            else:
                partitions = []
                for name in names:
                    count = yield from answer(self._core.partitions(name, self._call_seconds))
                    partitions += [(name, index) for index in range(count)]
                yield from self.assign(partitions)
        self._names, self._pattern = names, pattern

    def assign(self, partitions: list[Partition]) -> Steps[None]:
        """Read these partitions. Nothing changes unless the starts of the new ones are found."""
        new = list(set(partitions).difference(self._core.assignment()))
        committed: list[_core.CommittedPosition] = []
        starts: dict[Partition, int] = {}
        if new and self._has_group:
            committed = yield from answer(self._core.committed(new, self._call_seconds))
        elif new and self._since is not None:
            starts = yield from offsets_of(self._core, new, self._since, self._call_seconds)
        elif self._starts_at_end:
            starts = dict.fromkeys(new, -1)  # The core looks the end up.
        self._core.assign(partitions, committed)
        for partition, offset in starts.items():
            self._core.seek(partition, offset, LOG_END)

    def end(self, limit: float) -> Steps[None]:
        """Unsubscribe, and leave the group."""
        if self.joins_group:
            leaving, deadline = self._core.leave(), monotonic() + limit
            while not leaving.done() and (left := time_until(deadline)):
                yield min(left, LONGEST_WAIT)
        self._core.assign([])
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

    def recount(self, limit: float) -> Steps[None]:
        """Outside a group, ask the brokers which partitions the named topics have now."""
        if not self._has_group and self._pattern is None:
            for name in self._names:
                self.resize(name, (yield from answer(self._core.partitions(name, limit))))

    def warn_of_misspellings(self, empty: set[str]) -> Steps[None]:
        """Warn once of each named topic that is empty, if another topic has a similar name.

        The brokers create a topic when a consumer names it, and do not report that they have.
        """
        if not self._creates_silently or self._pattern is not None:
            return
        if suspects := empty.intersection(self._names) - self._spell_checked:
            self._spell_checked |= suspects
            others = ((yield from self._existing()) or set[str]()).difference(self._names)
            for topic in sorted(suspects):
                if way := did_you_mean(topic, others, _MISSPELLING_LIKENESS):
                    logging.getLogger("pabal").warning(
                        "read() found nothing in topic %s, which this consumer may have created%s",
                        *(topic, way),
                    )

    def missing_topic(self) -> Steps[str | None]:
        """Describe a topic that a member of a group has named, but that does not exist."""
        unassigned = self.named_topics() - {topic for topic, _ in self._core.assignment()}
        if not (self.joins_group and unassigned and self._core.member()[1] > 0):
            return None
        existing = yield from self._existing()
        if existing is None or unassigned <= existing:
            return None
        return _no_topic(min(unassigned - existing), existing)

    def absence(self, awaited: set[str]) -> Steps[str | None]:
        """Say why there is nothing to read, if no awaited topic exists, or none has the pattern."""
        existing = yield from self._existing(ending.BRIEF)  # The run cannot stop meanwhile.
        if existing is None:
            return None
        if awaited:
            # Internal topics are not listed.
            if any(topic in existing or topic.startswith("__") for topic in awaited):
                return None
            return _no_topic(min(awaited), existing)
        if self._pattern is None or any(map(self._may_match, existing)):
            return None
        return f"no topic matches {getattr(self._pattern, 'pattern', self._pattern)!r}"

    def _may_match(self, topic: str) -> bool:
        pattern = self._pattern
        is_re2_match = isinstance(pattern, str) and _core.matches_topic_pattern(pattern, topic)
        return is_re2_match or self.includes(topic)

    def _existing(self, limit: float = math.inf) -> Steps[set[str] | None]:
        try:
            call, deadline = self._core.topics(), monotonic() + limit
            while not call.done() and (left := time_until(deadline)):
                yield min(left, LONGEST_WAIT)
            return set(call.result()) if call.done() else None
        except errors.KafkaError:
            return None  # A hint is not worth failing for.

    def drop(self, topic: str) -> None:
        """Stop reading a deleted topic, if only the pattern has asked for it."""
        if self._pattern is not None and not self._has_group:
            self.resize(topic, 0)

    def keep_up(self) -> Steps[float]:
        """Match the pattern again, as classic members have to. Return when that is due next."""
        if (pattern := self._pattern) is None or not (self._has_group and self._is_classic):
            return math.inf
        if monotonic() >= self._next_match:
            names = yield from self._matching(pattern)
            if names != self._names and pattern is self._pattern:
                self._names = names
                self._core.subscribe(names, "")
        return self._next_match

    def fall_back(self) -> bool:
        """Subscribe again in the classic protocol; False if the settings do not allow that."""
        if self._is_classic or not (self._may_fall_back and self.joins_group):
            return False
        self._is_classic = True
        self._core.use_classic_protocol()
        self._core.subscribe(self._names, "")
        self._next_match = 0.0
        self._core.permit.expire()
        return True

    def check_reached(self) -> Steps[None]:
        """Raise an error if an address has never worked, or no broker answers a joining member."""
        self._core.outages.check_addresses(self._call_seconds)
        now = monotonic()
        # Asking for the member wakes the core's thread, which is too costly for each empty poll.
        if not self.joins_group or now < self._reached_at + LONGEST_WAIT:
            return
        if self._core.member()[1] <= 0:
            if now < self._reached_at + self._call_seconds:
                return
            yield from answer(self._core.topics())
        self._reached_at = now

    def _matching(self, pattern: str | re.Pattern[str]) -> Steps[list[str]]:
        try:
            compiled = re.compile(pattern)
        except re.error as error:
            raise ValueError(f"invalid pattern {pattern!r}: {error}") from None
        names = sorted(filter(compiled.fullmatch, (yield from answer(self._core.topics()))))
        self._next_match = monotonic() + self._match_seconds
        return names


def _no_topic(topic: str, existing: set[str]) -> str:
    return f"there is no topic {topic}{did_you_mean(topic, existing)}"


def _for_brokers(pattern: str | re.Pattern[str]) -> str:
    """Return a pattern as RE2 text. Python's other flags make no difference to a topic's name."""
    if isinstance(pattern, str):
        return pattern
    if pattern.flags & re.VERBOSE:
        raise ValueError("the brokers cannot match a pattern with re.VERBOSE: write it without")
    return f"(?i){pattern.pattern}" if pattern.flags & re.IGNORECASE else pattern.pattern
