"""Keeps the committed offsets of quiet partitions from expiring.

Brokers count an offset's retention from its last commit. A renewal commits what the group has
stored, so it finishes no record, whichever way the program commits.
"""

import logging
import math
import threading
from collections.abc import Collection, Iterable, Iterator
from contextlib import contextmanager
from typing import NamedTuple

from pabal import _core, errors
from pabal._base.local_clusters import clock_advances
from pabal._base.real_time import is_true_by, monotonic, time_until
from pabal._host import ending
lazy from pabal._client.consuming.offset_lookups import Partition
lazy from pabal._client.steps import LONGEST_WAIT, Steps

__all__ = ["Renewals"]

_INTERVAL_SECONDS = 120.0
_FRESH_SECONDS = 10.0  # So recent a commit is not repeated.
# Kafka's default retention. An offset that is gone sooner was deleted on purpose.
_RETENTION_SECONDS = 7 * 86_400.0
_FAILURES_TO_WARN = 3  # In a row. A single one is normal during a rebalance.


class _Renewal(NamedTuple):
    call: "_core.PendingCall[None]"
    partitions: "list[Partition]"
    began_at: float


def _now() -> float:
    return monotonic() + clock_advances.seconds


class Renewals:
    """Decides when a consumer renews which offsets. One that never polls renews none."""

    def __init__(self, core: _core.Consumer, timeout: float, *, has_group: bool) -> None:
        self.unassigned: Collection[Partition] = ()  # Further partitions that are the reader's own.
        self._core = core
        self._timeout = timeout
        self._has_group = has_group
        self._has_polled = False
        self._has_joined = False
        self._failure_count = 0
        self._first = self._next = _now() + _INTERVAL_SECONDS
        self._lock = threading.RLock()
        self._committed_at: dict[Partition, float] = {}
        self._running: _Renewal | None = None
        self._transaction_count = 0
        clock_advances.wake_at_each(core)

    def keep_up(self) -> float:
        """Begin a renewal if it is due, without waiting. Return when the next is due."""
        if not self._has_group:
            return math.inf
        self._has_polled = True
        if _now() >= self._next and self._begin(self._core.assignment()):
            self._next = _now() + _INTERVAL_SECONDS
        return self._next - clock_advances.seconds

    def note_assignment(self) -> None:
        """Make up for a renewal that has come while the consumer lacked its partitions."""
        self._has_joined = True
        self._next = self._first

    def note_commit(self, partitions: Iterable[Partition]) -> None:
        """Note that these partitions need no renewal for now."""
        self._committed_at.update(dict.fromkeys(partitions, _now()))

    def renew_last(self, partitions: Collection[Partition], limit: float) -> Steps[None]:
        """Renew the offsets of partitions that the consumer gives up, and wait briefly."""
        if not (self._has_polled and (partitions or self.unassigned)):
            return
        if not (self._is_owner() or _now() >= self._first):
            return  # A brief look at another program's group writes nothing.
        deadline = monotonic() + min(limit, ending.BRIEF)
        while (left := time_until(deadline)) and not self._begin(partitions):
            yield min(left, LONGEST_WAIT)
        while (left := time_until(deadline)) and not self._is_idle():
            yield min(left, LONGEST_WAIT)

    @contextmanager
    def suspended(self, limit: float) -> Iterator[None]:
        """Surround the sending of a transaction's offsets, which a renewal would overwrite.

        Once the coordinator has them, it keeps renewals away until the transaction ends.
        """
        with self._lock:
            self._transaction_count += 1
        try:
            if not is_true_by(monotonic() + limit, self._is_idle):
                late = "the renewal of the group's offsets is still waiting for the coordinator"
                raise errors.RequestTimedOutError(self._core.outages.explain(late))
            yield
        finally:
            with self._lock:
                self._transaction_count -= 1

    def _is_owner(self) -> bool:
        return self._has_joined or bool(self._committed_at)

    def _begin(self, partitions: Iterable[Partition]) -> bool:
        """Return False if the renewal has to wait for another one, or for a transaction."""
        with self._lock:
            if self._transaction_count or not self._is_idle():
                return False
            now, earlier = _now(), self._first - _INTERVAL_SECONDS - _FRESH_SECONDS
            ages = {
                partition: now - self._committed_at.get(partition, earlier)
                for partition in (*partitions, *self.unassigned)
            }
            if due := [partition for partition, age in ages.items() if age >= _FRESH_SECONDS]:
                restores = all(ages[partition] >= _RETENTION_SECONDS for partition in due)
                self._running = _Renewal(self._core.renew(due, restores, self._timeout), due, now)
            return True

    def _is_idle(self) -> bool:
        """Take the outcome of the last renewal, and return whether it has ended."""
        with self._lock:
            if (renewal := self._running) is None or not renewal.call.done():
                return renewal is None
            self._running = None
            try:
                renewal.call.result()
            except errors.KafkaError as error:  # The next renewal tries again.
                self._failure_count += 1
                if self._failure_count % _FAILURES_TO_WARN == 0 and self._is_owner():
                    message = "offsets of quiet partitions cannot be renewed, and may expire: %s"
                    logging.getLogger("pabal").warning(message, error)
            else:
                self._failure_count = 0
                for partition in renewal.partitions:
                    committed_at = self._committed_at.get(partition, renewal.began_at)
                    self._committed_at[partition] = max(committed_at, renewal.began_at)
            return True
