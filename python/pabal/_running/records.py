"""A consumer within a run: it takes records, follows their sends, and says what is finished."""

from __future__ import annotations

import logging
import math
from collections import deque
from collections.abc import Callable, Mapping
from contextlib import ExitStack
from heapq import heappop, heappush
from typing import Any, NamedTuple

from pabal import errors
from pabal._base import ending
from pabal._base.plurals import counted
from pabal._base.real_time import monotonic
from pabal._client.feed import Feed
from pabal._core import Record, Sends
from pabal._running.failures import LetterWriter, Retries, reason_of
from pabal._running.order import Item, Order, OrderedSchedule, Partition
from pabal._running.work import SLICE_SECONDS, Control, Function, ends_run
from pabal.serializers import RegistryUnavailableError, SerializationError

# How far a partition may run ahead of its first unfinished record, besides the running ones.
_WINDOW_RECORDS = 2_000
_MOST_BYTES = 32 << 20  # Of all partitions.
# For how long an ending still begins overtaken records. Kubernetes kills after 30 seconds.
_GAP_SECONDS = 10.0
_SENDS_SECONDS = 0.005  # Between two looks at unacknowledged sends.
_REGISTRY_SECONDS = 1.0

_log = logging.getLogger("pabal")


class Plan(NamedTuple):
    """The checked arguments of `pabal.Consumer.run`, and the consumer's settings."""

    function: Function
    concurrency: int
    order: Order
    until_empty: bool
    retries: Retries
    letters: LetterWriter | None
    options: Mapping[str, Any]


class RecordWork:
    """The `Work` of a consumer."""

    has_time_limit = False
    prepare_blocks = False

    def __init__(
        self,
        feed: Callable[[Callable[[str, list[Partition]], None]], Feed],
        plan: Plan,
        run: Control,
    ) -> None:
        self.schedule = OrderedSchedule(plan.order, plan.concurrency)
        self._plan = plan
        self._run = run
        self._feed = feed(self._release)
        # A failed send can be tried again only if no later record of its key has begun.
        self._awaits_sends = plan.retries.tries > 1 or plan.letters is not None
        self._sending: deque[tuple[Item, Sends]] = deque()
        self._retries: list[tuple[float, int, Item]] = []  # A heap, under the run's lock.
        self._seen_running: dict[Item, float] = {}
        self._stopped_at = math.inf

    @property
    def is_stopped(self) -> bool:
        """Whether the user has stopped or closed the consumer."""
        return self._feed.is_stopped

    def step(self) -> bool:
        """Take records if there is room, and return False if all are finished."""
        schedule, options = self.schedule, self._plan.options
        is_idle = not self._settle()
        if self._plan.until_empty and is_idle and self._feed.is_caught_up():
            return False
        window = _WINDOW_RECORDS + self._plan.concurrency
        with self._run.lock:
            has_room = schedule.is_hungry() and schedule.size_bytes < _MOST_BYTES
            full = {name for name, own in schedule.windows.items() if len(own.items) >= window}
        self._feed.hold(full)
        most = options["max_poll_records"] if has_room and self._run.goes_on() else 0
        records = self._feed.take(_SENDS_SECONDS if self._sending else SLICE_SECONDS, most)
        with self._run.lock:
            schedule.add(records)
        return True

    def wake(self) -> None:
        """End the wait for records."""
        self._feed.wake()

    def close(self) -> None:
        """Commit what is finished, and go back to the rest."""
        with ExitStack() as closing:
            closing.callback(self._feed.close)
            if self._plan.letters is not None:
                closing.callback(self._plan.letters.close)
            self._let_go(list(self.schedule.windows), ending.LONGEST)
            self._commit()

    def prepare(self, item: Item) -> Record:
        """Deserialize the record."""
        item.is_readable = False
        record = self._feed.deserialized(item.record)
        item.is_readable = True
        return record

    def conclude_blocks(self, error: BaseException | None, sends: Sends | None) -> bool:
        """Return whether there may be sends or a dead letter to wait for."""
        return self._awaits_sends and (sends is not None or isinstance(error, Exception))

    def conclude(self, item: Item, error: BaseException | None, sends: Sends | None) -> None:
        """Finish the record, have it tried again, write its dead letter, or end the run."""
        if error is None and sends is not None:
            if not self._awaits_sends:
                item.state = "done"
                self._sending.append((item, sends))
                return
            if not self._have_ended(sends, item):
                return
            error = sends.take_error()
        if error is None:
            item.state, item.is_finished = "done", True
        elif isinstance(error, RegistryUnavailableError) and not item.is_readable:
            self._feed.report(f"run() waits for the schema registry: {error}")
            self._delay(item, _REGISTRY_SECONDS)
        elif not ends_run(error):
            self._try_failed(item, error)
        elif error not in self._run.errors and not self._run.is_abandoned:
            self._run.fail(error)  # A cancellation from within the function.

    def _try_failed(self, item: Item, error: BaseException) -> None:
        item.tries += 1
        retries, letters, reason = self._plan.retries, self._plan.letters, reason_of(error)
        is_hopeless = isinstance(error, SerializationError) and not item.is_readable
        if item.tries < retries.tries and not is_hopeless:
            _log.warning(
                "%s failed on try %d of %d: %s",
                *(_name(item), item.tries, retries.tries, reason),
                exc_info=error,
            )
            self._delay(item, retries.delay_after(item.tries))
        elif letters is None:
            self._stop_at(item, error)
        else:
            self._write_letter(letters, item, error)

    def _write_letter(self, letters: LetterWriter, item: Item, error: BaseException) -> None:
        reason = reason_of(error)
        try:
            sends = letters.send(item.record, item.tries, reason)
            if not self._have_ended(sends, item):
                return
            refusal = sends.take_error()
        except Exception as failure:
            refusal = failure
        if refusal is None:
            message = "%s is now a dead letter in %s: %s"
            _log.error(message, _name(item), letters.topic, reason, exc_info=error)
            item.state, item.is_finished = "done", True
        else:
            refusal.__cause__ = error
            self._stop_at(item, refusal)

    def _stop_at(self, item: Item, error: BaseException) -> None:
        _log.error("run() stops before %s, which has failed: %s", _name(item), reason_of(error))
        item.state = "failed"
        with self._run.lock:
            self.schedule.cut(item)
        self._run.fail(error)

    def _delay(self, item: Item, seconds: float) -> None:
        item.state = "delayed"
        with self._run.lock:
            heappush(self._retries, (monotonic() + seconds, item.number, item))

    def _have_ended(self, sends: Sends, item: Item) -> bool:
        """Wait for sends; for a bounded time once the partition is about to be given up."""
        deadline = math.inf
        while not sends.wait(SLICE_SECONDS):
            if item.window.limit != math.inf:
                deadline = min(deadline, monotonic() + ending.LONGEST)
            if monotonic() > deadline:
                _log.warning("%s stays unfinished: its sends are not acknowledged", _name(item))
                return False
        return True

    def _settle(self) -> bool:
        """Tell the consumer what is finished, and return whether anything is not."""
        self._follow_sends()
        schedule, now = self.schedule, monotonic()
        if not self._run.goes_on():
            self._stopped_at = min(self._stopped_at, now)
        with self._run.lock:
            retries = self._retries
            while retries and retries[0][0] <= now and retries[0][2] not in schedule.running:
                schedule.retry(heappop(retries)[2])
            if now > self._stopped_at + _GAP_SECONDS:
                schedule.halt(schedule.windows)
            unfinished = schedule.advance()
            seen = {item: self._seen_running.get(item, now) for item in schedule.running}
        self._feed.finish(unfinished)
        self._run.start_worker()
        self._seen_running = seen
        for item, since in seen.items():
            if now - since > self._plan.options["max_poll_interval_ms"] / 1000:
                seen[item] = now
                message = "%s has run for longer than max_poll_interval_ms, and holds up commits"
                _log.warning(message, _name(item))
        return bool(unfinished)

    def _follow_sends(self) -> None:
        """One unacknowledged record holds its partition up, so the later ones need no look."""
        waiting, held_up = [], set()
        for _ in range(len(self._sending)):
            item, sends = entry = self._sending.popleft()
            if item.window in held_up or not sends.wait(0):
                held_up.add(item.window)
                waiting.append(entry)
            elif (error := sends.take_error()) is None:
                item.is_finished = True
            elif item.number < item.window.limit:
                self._stop_at(item, error)
        self._sending.extendleft(reversed(waiting))

    def _release(self, kind: str, partitions: list[Partition]) -> None:
        """Finish the work on partitions that the group takes away. The others go on meanwhile."""
        is_lost = kind == "lost"
        patience = min(_GAP_SECONDS, self._plan.options["max_poll_interval_ms"] / 2000)
        deadline = monotonic() + (0 if is_lost else patience)
        while not self._run.is_abandoned:
            with self._run.lock:
                self.schedule.close_gaps(partitions)
                if monotonic() >= deadline:
                    self.schedule.halt(partitions)
                if not self.schedule.is_busy_with(partitions):
                    break
            self._settle()
            self._run.wait(_SENDS_SECONDS)
        self._let_go(partitions, 0 if is_lost else ending.LONGEST)

    def _let_go(self, partitions: list[Partition], limit: float) -> None:
        windows = {self.schedule.windows.get(partition) for partition in partitions}
        deadline = monotonic() + limit
        for item, sends in self._sending.copy():
            if item.window in windows:
                sends.wait(max(0.0, deadline - monotonic()))
        self._settle()
        self._feed.take_back(partitions)
        with self._run.lock:
            repeated_count = self.schedule.drop(partitions)
        if repeated_count:
            _log.warning(
                "%s will be handled again, because an earlier one is unfinished or a send is not "
                "acknowledged",
                counted(repeated_count, "record"),
            )

    def _commit(self) -> None:
        if self._plan.options["group_id"] is not None and self._plan.options["enable_auto_commit"]:
            try:
                self._feed.commit_finished(ending.LONGEST)
            except (errors.KafkaError, TimeoutError) as error:
                self._feed.report(f"run() cannot commit, so records may be handled again: {error}")


def _name(item: Item) -> str:
    return f"the record {item.record.topic}-{item.record.partition} at offset {item.record.offset}"
