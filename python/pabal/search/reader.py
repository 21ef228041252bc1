"""Reads ranges of offsets of one topic. It joins no group, commits nothing and creates no topic."""

from __future__ import annotations

from collections.abc import Generator, Iterable, Mapping
from contextlib import ExitStack
from dataclasses import dataclass
from typing import Any

from pabal import _requests
from pabal._base.arguments import LOG_END, LOG_START
from pabal._base.local_clusters import Address
from pabal._base.plurals import counted
from pabal._base.real_time import monotonic
from pabal.admin import Admin, client_of
from pabal.consumer import Consumer, poller_of
from pabal.errors import (
    BrokerNotAvailableError,
    KafkaError,
    OffsetOutOfRangeError,
    UnknownTopicOrPartitionError,
)
from pabal.search.filtering import Sieve, Sifted

# The consumer fetches about three responses ahead in each partition, so these bound the memory.
_PARTITIONS_AT_ONCE = 16
_FETCH_SIZES = {"max_partition_fetch_bytes": 512 << 10, "fetch_max_bytes": 4 << 20}


@dataclass
class Window:
    """The offsets from ``position`` up to ``stop`` that are still to be read in a partition."""

    partition: int
    position: int
    stop: int
    moved_at: float = 0.0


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

    def connect(self) -> None:
        """Create the clients."""
        self._admin = self.enter_context(Admin(self._servers, **self._settings))
        # A fetch that waits at the end of a log delays the next window on the same broker.
        self._open_consumer(2)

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
        described = self._admin.describe_topic(self._topic, timeout=self._timeout)
        self._leaders = {one.index: one.leader for one in described.partitions}
        return sorted(self._leaders)

    def partitions_if_known(self) -> list[int]:
        """Return the same, or those of the last call while no broker answers."""
        try:
            self.partitions()
            self._outage = ""
        except (KafkaError, TimeoutError) as error:
            if not _may_pass(error):
                raise
            self._outage = str(error)
        return sorted(self._leaders)

    def has_leader(self, partition: int) -> bool:
        """Return whether a partition had a leader in the last call of `partitions`."""
        return self._leaders.get(partition, -1) >= 0

    def _check_leader(self, partition: int) -> None:
        if not self.has_leader(partition):
            self.problems.setdefault(partition, "no leader")

    def offsets(self, partitions: Iterable[int], timestamp: int) -> dict[int, int]:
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
                offsets = self._fetcher.list_offsets(queries, self._timeout).result()
                found.update(zip(led, offsets, strict=True))
            except (KafkaError, TimeoutError) as error:
                if not _may_pass(error):
                    raise
                self.problems.update(dict.fromkeys(led, str(error)))
        return found

    def ends(self, partitions: Iterable[int]) -> dict[int, int]:
        """Look up the offsets after the last readable records."""
        ends = self.offsets(partitions, LOG_END)
        if self._isolation_level == "read_committed" and ends:
            client = client_of(self._admin).within(self._timeout)
            marks = _requests.offsets.of_topic(client, self._topic, LOG_END, ends).items()
            stable = self.offsets(ends, LOG_END)  # Again, or new records would count as hidden.
            self._hidden_count = sum(max(0, mark - stable.get(one, mark)) for one, mark in marks)
        return ends

    def read(self, windows: Iterable[Window]) -> Generator[_Poll, None, None]:
        """Yield the matches of each poll, and the windows that it has ended.

        A window ends by position, because markers and compaction leave offsets without records.
        """
        waiting = list(windows)[::-1]
        at_once = len(waiting) if self._is_following else _PARTITIONS_AT_ONCE
        active: dict[int, Window] = {}
        try:
            while waiting or active:
                added = [waiting.pop() for _ in range(min(len(waiting), at_once - len(active)))]
                active.update((window.partition, window) for window in added)
                self._consumer.assign([(self._topic, partition) for partition in active])
                for window in added:
                    self._consumer.seek((self._topic, window.partition), window.position)
                    window.moved_at = monotonic()
                    if not self._is_following:
                        self._check_leader(window.partition)
                stops = {partition: window.stop for partition, window in active.items()}
                ended: list[Window] = []
                while not ended:
                    sifted = self._poll(active, stops)
                    ended = [
                        window
                        for window in active.values()
                        if window.position >= window.stop or window.partition in self.problems
                    ]
                    yield sifted, ended
                for window in ended:
                    del active[window.partition]
        finally:
            self._consumer.assign([])

    def _poll(self, active: Mapping[int, Window], stops: dict[int, int]) -> list[Sifted]:
        # Markers move a position without ending a poll, so a window near its end polls briefly.
        wait = 0.2 if self._is_following else 0.005
        replacement_count = self._fetcher.replacement_count()
        try:
            sifted = self._sieve.poll(self._consumer, wait, stops)
        except OffsetOutOfRangeError:
            for window in active.values():
                if self._fetcher.state((self._topic, window.partition))[0] < 0:
                    self._catch_up(window)
            return []
        if self._fetcher.replacement_count() != replacement_count:
            self.problems.update(dict.fromkeys(active, "the topic was deleted and created again"))
            return []
        now, problem_count = monotonic(), len(self.problems)
        for _, partition, position, _ in self._fetcher.positions():
            window = active[partition]
            if position > window.position:
                window.position, window.moved_at = min(position, window.stop), now
            elif not sifted and not self._is_following and now - window.moved_at > self._timeout:
                late = f"no records arrived within {self._timeout:g} s"
                self.problems[partition] = self._fetcher.outages.explain(late)
        if len(self.problems) > problem_count:  # Spares the other partitions the same wait.
            self.partitions_if_known()
            if self._outage:
                self._leaders = dict.fromkeys(self._leaders, -1)
        return sifted

    def _catch_up(self, window: Window) -> None:
        """Continue a window whose position is no longer in the log."""
        partition = window.partition
        log_start = self.offsets([partition], LOG_START).get(partition, -1)
        if log_start <= window.position:
            self.problems.setdefault(partition, "the log was truncated during the search")
            return
        self.log_starts[partition] = log_start
        window.position, window.moved_at = min(log_start, window.stop), monotonic()
        self._consumer.seek((self._topic, partition), log_start)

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
    if not isinstance(error, KafkaError) or isinstance(error, BrokerNotAvailableError):
        return True
    return error.retriable and not isinstance(error, UnknownTopicOrPartitionError)


def _named(partitions: Iterable[int]) -> str:
    numbers = sorted(partitions)
    more = f" and {len(numbers) - 8:,} more" if len(numbers) > 8 else ""
    return f"partition{'s' * (len(numbers) > 1)} {', '.join(map(str, numbers[:8]))}{more}"
