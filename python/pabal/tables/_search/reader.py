"""Looks up the offsets of one topic and reads its filtered records, for searches and tables.

It joins no group, commits nothing and creates no topic.
"""

import math
from collections.abc import Generator, Iterable, Mapping
from contextlib import ExitStack, closing
from dataclasses import dataclass
from datetime import datetime
from functools import partial
from typing import Any

from pabal._base.arguments import LOG_END, LOG_START
from pabal._base.local_clusters import Address
from pabal._base.plurals import counted
from pabal._base.real_time import attempts, monotonic
from pabal._client import requests
from pabal._client.consuming.consumer import Consumer, poller_of
from pabal._client.consuming.offset_lookups import MARKER_SECONDS
from pabal._client.consuming.ranges import RangeReader
from pabal._client.interruptions import is_from_handler
from pabal._client.requests import Client
from pabal._client.steps import run_steps
from pabal._protocol.positions import Bound, offsets_at
from pabal.errors import (
    BrokerNotAvailableError,
    KafkaError,
    OffsetOutOfRangeError,
    UnknownTopicIdError,
    UnknownTopicOrPartitionError,
)
from pabal.tables._search.filtering import Sieve, Sifted
lazy from pabal._protocol.explanations import with_cause

# The consumer fetches about three responses ahead in each partition, so these bound the memory.
_PARTITIONS_AT_ONCE = 16
_FETCH_SIZES = {"max_partition_fetch_bytes": 512 << 10, "fetch_max_bytes": 4 << 20}


@dataclass
class Window:
    """The offsets from ``position`` up to ``stop`` that are still to be read in a partition."""

    partition: int
    position: int
    stop: int


_Poll = tuple[list[Sifted], list[Window]]


class Reader(ExitStack):
    """The clients of one search. A partition that cannot be read ends up in `problems`."""

    def __init__(
        self,
        servers: Address,
        topic: str,
        sieve: Sieve,
        isolation_level: str,
        timeout: float,
        settings: Mapping[str, Any],
    ) -> None:
        super().__init__()
        self.problems: dict[int, str] = {}
        self.log_starts: dict[int, int] = {}  # Of partitions in which retention overtook a window.
        self.high_watermarks: dict[int, int] = {}  # At the last call of `ends`.
        self.passed_count = 0  # The offsets that all windows have moved on by.
        self.topic_id, self.partition_count = "", 0  # At the last call of `partitions`.
        self._topic = topic
        self._sieve = sieve
        self._timeout = timeout
        self._servers = servers
        self._settings: dict[str, Any] = {"client_id": "pabal-search", **settings}
        self._isolation_level = isolation_level
        self._leaders: dict[int, int] = {}
        self._hidden_count = 0
        self._outage = ""
        self._is_following = False

    def connect(self, chosen: Iterable[int] | None, named: Iterable[int]) -> list[int]:
        """Create the clients, and return the chosen partitions. The ``named`` must exist too."""
        self._admin = self.enter_context(closing(Client.configured(self._servers, self._settings)))
        # A fetch that waits at the end of a log delays the next window on the same broker.
        self._open_consumer(2)
        existing = self.partitions()
        partitions = existing if chosen is None else sorted(chosen)
        if missing := {*partitions, *named}.difference(existing):
            count = len(existing)
            raise ValueError(f"{self._topic} has no partition {min(missing)}; it has {count}")
        return partitions

    def begin_following(self) -> list[int]:
        """Continue with a consumer whose requests wait for new records. Return all partitions."""
        self._is_following = True
        self._open_consumer(500)
        return sorted(self._leaders)

    def _open_consumer(self, wait_ms: int) -> None:
        settings: dict[str, Any] = _FETCH_SIZES | self._settings
        settings.update(
            isolation_level=self._isolation_level,
            auto_offset_reset="none",
            allow_auto_create_topics=False,
            fetch_max_wait_ms=wait_ms,
        )
        self._consumer = self.enter_context(Consumer(bootstrap_servers=self._servers, **settings))
        self._fetcher = poller_of(self._consumer).core

    def partitions(self) -> list[int]:
        """Return the topic's partitions, and note their leaders."""
        described = requests.topics.describe(self._admin.patient(self._timeout), self._topic)
        self._leaders = {one.index: one.leader for one in described.partitions}
        self.topic_id, self.partition_count = described.id, len(described.partitions)
        return sorted(self._leaders)

    def partitions_if_known(self) -> list[int]:
        """Return the topic's partitions, or those of the last call while no broker answers."""
        try:
            self.partitions()
            self._outage = ""
        except (KafkaError, TimeoutError) as error:
            if not _may_pass(error):
                raise
            self._outage = str(error)
        return sorted(self._leaders)

    def await_leaders(self, partitions: list[int]) -> None:
        """Wait for the end of an election that is under way."""
        for _ in attempts(monotonic() + self._timeout):
            if all(self._leaders.get(partition, -1) >= 0 for partition in partitions):
                return
            self.partitions()

    def _check_leader(self, partition: int) -> None:
        if self._leaders.get(partition, -1) < 0:
            self.problems.setdefault(partition, "no leader")

    def offsets(
        self, partitions: Iterable[int], timestamp: int, *, includes_open: bool = False
    ) -> dict[int, int]:
        """Look up offsets, broker by broker, so that one that is down fails only its partitions."""
        by_leader: dict[int, list[int]] = {}
        for partition in partitions:
            self._check_leader(partition)
            if partition not in self.problems:
                by_leader.setdefault(self._leaders[partition], []).append(partition)
        found: dict[int, int] = {}
        for led in by_leader.values():
            queries = [(self._topic, partition, timestamp) for partition in led]
            try:
                offsets = self._fetcher.list_offsets(queries, self._timeout, includes_open).result()
                found.update(zip(led, offsets, strict=True))
            except (KafkaError, TimeoutError) as error:
                if not _may_pass(error):
                    raise
                self.problems.update(dict.fromkeys(led, str(with_cause(error))))
        return found

    def ends(self, partitions: Iterable[int]) -> dict[int, int]:
        """Look up the offsets after the last readable records."""
        ends = marks = self.offsets(partitions, LOG_END, includes_open=True)
        if self._isolation_level == "read_committed":
            # The last stable offsets are looked up after the high watermarks. Otherwise records
            # that were written in between would count as hidden by a transaction.
            for _ in attempts(monotonic() + MARKER_SECONDS):
                ends = self.offsets(marks, LOG_END)
                if all(ends[index] >= marks[index] for index in ends):
                    break
            self._hidden_count = sum(max(0, marks[index] - ends[index]) for index in ends)
        self.high_watermarks = {index: max(marks[index], ends[index]) for index in ends}
        return ends

    def ranges(
        self, ends: Mapping[int, int], since: Bound | None, until: Bound | None
    ) -> dict[int, range]:
        """Return the offsets between two bounds, without the partitions that have a problem."""
        starts = self.offsets(ends, LOG_START)
        look_up = partial(self.offsets, starts)
        firsts = starts if since is None else offsets_at(since, starts, ends, look_up)
        # Older records may follow newer ones, so only the sieve can apply an upper time.
        if until is not None and not isinstance(until, datetime):
            ends = offsets_at(until, starts, ends, look_up)
        return {index: range(firsts[index], ends[index]) for index in sorted(firsts)}

    def read(self, windows: Iterable[Window], *, is_sequential: bool = False) -> Generator[_Poll]:
        """Yield the matches of each poll, and the windows that it has ended."""
        waiting = list(windows)[::-1]
        at_once = 1 if is_sequential else _PARTITIONS_AT_ONCE
        patience = self._timeout
        if self._is_following:
            at_once, patience = len(waiting), math.inf
        ranges = RangeReader(poller_of(self._consumer), patience)
        active: list[Window] = []
        try:
            while waiting or active:
                while waiting and len(active) < at_once:
                    active.append(waiting.pop())
                    if not self._is_following:
                        self._check_leader(active[-1].partition)
                ranges.move_on(
                    {(self._topic, at.partition): range(at.position, at.stop) for at in active}
                )
                ended: list[Window] = []
                while not ended:
                    sifted = self._poll(ranges, active)
                    ended = [
                        window
                        for window in active
                        if window.position >= window.stop or window.partition in self.problems
                    ]
                    yield sifted, ended
                active = [window for window in active if window not in ended]
        finally:
            self._fetcher.assign([])

    def _poll(self, ranges: RangeReader, active: list[Window]) -> list[Sifted]:
        sifted, problem = [], None
        try:
            take = partial(self._sieve.poll, self._consumer, 0)
            sifted = run_steps(self._fetcher, ranges.advance(take))
        except OffsetOutOfRangeError:
            for window in active:
                if self._fetcher.state((self._topic, window.partition))[0] < 0:
                    self._catch_up(window)
        except UnknownTopicIdError:
            problem = "the topic was deleted and created again"
        except TimeoutError as error:
            if is_from_handler(error):
                raise
            late = f"no records arrived within {self._timeout:g} s"
            problem = self._fetcher.outages.explain(late)
            self.partitions_if_known()  # Spares the other partitions the same wait.
            if self._outage:
                self._leaders = dict.fromkeys(self._leaders, -1)
        states = self._fetcher.states()
        for window in active:
            position = states[self._topic, window.partition][0]
            passed = max(0, min(position, window.stop) - window.position)
            window.position += passed
            self.passed_count += passed
            if problem:
                self.problems.setdefault(window.partition, problem)
        return sifted

    def _catch_up(self, window: Window) -> None:
        """Continue a window whose position is no longer in the log."""
        partition = window.partition
        log_start = self.offsets([partition], LOG_START).get(partition, -1)
        if log_start <= window.position:
            self.problems.setdefault(partition, "the log was truncated during the search")
            return
        self.log_starts[partition] = log_start
        poller_of(self._consumer).seek((self._topic, partition), log_start)

    def notes(self) -> list[str]:
        """Return a sentence for each reason why records were not read."""
        by_reason: dict[str, list[int]] = {}
        for partition, reason in self.problems.items():
            by_reason.setdefault(reason, []).append(partition)
        notes = [f"Cannot read {_named(some)}: {reason}." for reason, some in by_reason.items()]
        if self._outage and self._is_following:
            notes.append(f"Waiting for the brokers: {self._outage}.")
        if self._is_following:
            lost = {one for one, leader in self._leaders.items() if leader < 0}
            if lost := lost - self.problems.keys():
                notes.append(f"Waiting for a leader of {_named(lost)}.")
        if self.log_starts:
            notes.append(f"Records of {_named(self.log_starts)} were deleted during the search.")
        if self._hidden_count:
            hidden = counted(self._hidden_count, "record", commas=True)
            notes.append(f"Open transactions hide at most {hidden} from read_committed.")
        return notes


def _may_pass(error: KafkaError | TimeoutError) -> bool:
    if not isinstance(error, KafkaError):
        return not is_from_handler(error)
    if isinstance(error, BrokerNotAvailableError):
        return True
    return error.retriable and not isinstance(error, UnknownTopicOrPartitionError)


def _named(partitions: Iterable[int]) -> str:
    numbers = sorted(partitions)
    more = f" and {len(numbers) - 8:,} more" if len(numbers) > 8 else ""
    return f"partition{'s' * (len(numbers) > 1)} {', '.join(map(str, numbers[:8]))}{more}"
