"""Decides when the records that a consumer has handed out are finished.

An automatic commit may cover only finished records. A record counts as finished once the code that
got it asks for more, unless its work has failed (`loop_watch`). That code is its *holder*. Each
loop and each read is a holder of its own, so that several can share a consumer. So is each poll in
asyncio, while all blocking polls share one holder. The core keeps the first unfinished offsets of
each holder. This module knows which thread or task, the *worker*, runs each holder.

No commit passes an unfinished record, so a holder that is forgotten here would block the commits of
its partitions. A step that fails in the core, as in a deserializer, leaves its holder without
records.
"""

import itertools
import logging
import threading
import weakref
from collections.abc import AsyncIterator, Generator, Iterator
from functools import partial
from types import FrameType
from typing import NamedTuple, Protocol

from pabal import _core
from pabal._client.consuming.offset_lookups import Partition
from pabal._client.consuming.read_positions import finished, handed_out
from pabal._client.interruptions import SignalMark
from pabal._core import LoopWatch
lazy from pabal._client.consuming.loop_watch import excuse_running_loops, start_monitoring
lazy from pabal._client.consuming.polled_records import PolledRecords

__all__ = ["POLLS", "Holder", "Holders", "ThreadWorker", "Worker"]

_log = logging.getLogger("pabal")
_numbers = itertools.count()

_FAILED = (
    "an exception has reached a loop that did not go on, so %s %s again; if you have dealt with "
    "the error, call commit() within the loop, or skip_failed() after it"
)


class Worker(Protocol):
    """A thread or task that works on records."""

    def is_alive(self) -> bool:
        """Whether it is still running."""

    def has_failed(self) -> bool:
        """Whether its work is known to have been cut short."""

    def has_succeeded(self) -> bool:
        """Whether it is known to have ended without a failure."""


class ThreadWorker(NamedTuple):
    """A thread as a `Worker`."""

    thread: threading.Thread

    @staticmethod
    def current() -> ThreadWorker:
        """Return the worker of this thread."""
        return ThreadWorker(threading.current_thread())

    def is_alive(self) -> bool:
        """Whether the thread is still running."""
        return self.thread.is_alive()

    def has_failed(self) -> bool:
        """False, because Python does not record whether a thread ended with an exception."""
        return False

    def has_succeeded(self) -> bool:
        """False, for the same reason."""
        return False


class Holder:
    """The identity of a holder. Only its loop refers to it, so it is freed when the loop ends."""

    def __init__(self) -> None:
        self.number = next(_numbers)
        # Whether `Holders` knows it. If not, its loop has to take its next record through Python,
        # which calls `Holders.note`, instead of directly from the core.
        self.is_noted = False
        self.watch = LoopWatch()
        self.polled: PolledRecords | None = None  # Until `Holders.note` takes it over.


POLLS: Holder = Holder()


class _Work(NamedTuple):
    """A holder that may have unfinished records."""

    holder: weakref.ref[Holder]
    worker: Worker
    watch: LoopWatch
    polled: "PolledRecords | None" = (
        None  # That of `POLLS` is `Holders.polled`, which the core sets.
    )


class Holders:
    """The holders of one consumer that may have unfinished records.

    `_core.Reader` uses `has_group`, `list_type`, `polled` and `mark_signals`.
    """

    def __init__(self, core: _core.Consumer, *, has_group: bool, repeats_failed_work: bool) -> None:
        if repeats_failed_work:
            start_monitoring()
        self._core = core
        self._permit = core.permit
        self.list_type = PolledRecords if repeats_failed_work else list
        self.has_group = has_group
        self._repeats_failed_work = repeats_failed_work
        self._working: dict[int, _Work] = {}
        self._last_asker = POLLS.number
        self.polled: PolledRecords | None = None
        self._is_repeat_expected = False
        self._block = LoopWatch()  # Of the loop over a generator that has the ``with`` block.
        self.has_exception = False  # An exception is propagating while the consumer closes.
        self.signals: SignalMark | None = None  # When the last records were handed out.

    def watched(self, records: list[_core.Record], holder: Holder) -> list[_core.Record]:
        """Return the records of a poll, in a list that tells `end` which were never seen."""
        if not (records and self._repeats_failed_work):
            return records
        polled = (self if holder is POLLS else holder).polled = PolledRecords(records)
        return polled

    def watched_loop(
        self, holder: Holder, steps: Generator[_core.Record], maker: FrameType | None = None
    ) -> Iterator[_core.Record]:
        """Return the steps of a loop, so that an exception in it leaves its record unfinished."""
        if not self._repeats_failed_work:
            return steps
        on_failure = partial(_need_full_step, holder, self._permit)
        return _core.Loop(steps, holder.watch, on_failure, maker)

    def watched_async_loop(
        self, holder: Holder, steps: AsyncIterator[_core.Record], maker: FrameType | None = None
    ) -> AsyncIterator[_core.Record]:
        """Do the same for ``async for``."""
        if not self._repeats_failed_work:
            return steps
        on_failure = partial(_need_full_step, holder, self._permit)
        return _core.AsyncLoop(steps, holder.watch, on_failure, maker)

    def note(self, holder: Holder, worker: Worker) -> None:
        """Note the holder and the worker that have just got records."""
        self._permit.revoke()
        self.mark_signals()
        self._working[holder.number] = _Work(
            weakref.ref(holder), worker, holder.watch, holder.polled
        )
        holder.is_noted, holder.polled = True, None

    def note_ended_read(self, holder: Holder, worker: Worker, starts: dict[Partition, int]) -> None:
        """Count all records of a read as unfinished: the program may have only collected them."""
        self._working[holder.number] = _Work(weakref.ref(POLLS), worker, LoopWatch())
        self._core.finish(holder.number, starts)

    def mark_signals(self) -> None:
        """Start counting signals anew, since earlier ones cannot have interrupted these records."""
        if self.has_group and not (self.signals and self.signals.is_current()):
            self.signals = SignalMark()

    def permit_steps(self, holder: Holder, worker: Worker) -> None:
        """Let the core serve this holder without calling Python, if it is the only holder."""
        if len(self._working) == 1:
            caller = worker.thread if isinstance(worker, ThreadWorker) else worker
            self._permit.grant(holder.number, caller)

    def expect_poll(self, worker: Worker) -> None:
        """After an empty poll, let the core serve the worker's next poll, if there is no holder."""
        if not (self._working or self.has_exception):
            self._working[POLLS.number] = _Work(weakref.ref(POLLS), worker, POLLS.watch)
            self.permit_steps(POLLS, worker)

    def ask_for_more(self, asking: Holder, caller: Worker) -> None:
        """Finish all records, except failed ones and those of loops that other workers are in."""
        self._permit.revoke()
        if self._last_asker not in self._working:
            # A signal's handler may have raised between the taking of records and `note`. The
            # program has never seen those records, so they are handed out again.
            self._core.take_back(self._last_asker)
        self._last_asker = asking.number
        for number, work in tuple(self._working.items()):
            holder, worker, watch = work.holder(), work.worker, self._watch_of(number)
            if worker != caller and holder not in (None, POLLS, asking) and worker.is_alive():
                if watch.has_failed_for_good:
                    self._repeat(number)
                continue
            excuse_running_loops(watch)
            if watch.has_failed:
                self._repeat(number)
            elif worker != caller and worker.has_failed() and self._repeats_failed_work:
                self._core.take_back(number)
            self._core.finish(number, {})
            self._working.pop(number, None)
            if holder is not None:
                holder.is_noted = False
        asking.watch.clear_failures()
        self.polled = None

    def _repeat(self, number: int) -> None:
        offsets = self._core.unfinished(number)
        self._core.take_back(number)
        self._watch_of(number).clear_failures()
        if offsets and not self._was_skipped(number):
            _log.warning(_FAILED, "the consumer reads", _names(offsets))

    def withheld_offsets(self) -> dict[Partition, int]:
        """Return the first offsets that a signal has kept from the program; see `ask_for_more`."""
        is_noted = self._last_asker in self._working
        return {} if is_noted else self._core.unfinished(self._last_asker)

    def failed_offsets(self) -> dict[Partition, int]:
        """Return those, and the first of failed work, except in loops which the caller is in."""
        offsets = self.withheld_offsets()
        for number in tuple(self._working):
            excuse_running_loops(watch := self._watch_of(number))
            for partition, at in self._core.unfinished(number).items() if watch.has_failed else ():
                offsets[partition] = min(at, offsets.get(partition, at))
        return offsets

    def skip_failed(self) -> None:
        """Finish the records of failed work, except those of a poll that were never seen."""
        for number in tuple(self._working):
            if not (watch := self._watch_of(number)).has_failed:
                continue
            unseen = self._unseen(polled := self._polled_by(number))
            self._core.finish(number, unseen)
            if polled and unseen:  # The failure stays, so they come again unless the loop goes on.
                polled.skipped_count = polled.reached_count
            else:
                watch.clear_failures()

    def _was_skipped(self, number: int) -> bool:
        polled = self._polled_by(number)
        return polled is not None and polled.skipped_count == polled.reached_count

    def note_entry(self) -> None:
        """Note the start of a ``with`` block, which a generator ends for any end of its loop."""
        if self._repeats_failed_work:
            self._block.watch_callers_of_generator()

    def note_exit(self, error: BaseException | None) -> None:
        """Leave all records unfinished if an exception has cut the work short."""
        if error is None or (isinstance(error, GeneratorExit) and self._is_plain_close(error)):
            return
        self.has_exception = True
        self._is_repeat_expected = not isinstance(error, SystemExit | GeneratorExit)
        self._permit.revoke()
        self._working.clear()

    def _is_plain_close(self, closing: GeneratorExit) -> bool:
        """Whether a generator's end needs no care, beyond that for the failed records of loops."""
        if not isinstance(closing.__context__, GeneratorExit | None):
            return False
        if not self._repeats_failed_work:
            return True
        has_loops = any(self._watch_of(number).has_loops for number in tuple(self._working))
        return has_loops or (self._block.has_loops and not self._block.has_failed)

    def end(self, caller: Worker | None) -> None:
        """Finish the records of the worker that closes the consumer, and of those that are done."""
        if self.signals and self.signals.was_interrupted():
            caller = None
        failed: dict[Partition, int] = {}
        for number, work in tuple(self._working.items()) if caller else ():
            if self._watch_of(number).has_failed and not self._was_skipped(number):
                failed |= self._core.unfinished(number)
                continue
            worker, is_polled = work.worker, number == POLLS.number
            is_callers = worker == caller or (is_polled and self._was_handed_over(worker))
            if (is_callers and not worker.has_failed()) or worker.has_succeeded():
                self._core.finish(number, self._unseen(self._polled_by(number)))
        if failed:
            _log.warning(_FAILED, "the group will read", _names(failed))
        elif self._repeats_failed_work and not self._is_repeat_expected:
            self._report_repeats()

    def _watch_of(self, number: int) -> LoopWatch:
        if (polled := self._polled_by(number)) is not None:
            return polled.watch
        return self._working.get(number, POLLS).watch  # Another thread may have removed it.

    def _polled_by(self, number: int) -> PolledRecords | None:
        return self.polled if number == POLLS.number else self._working.get(number, POLLS).polled

    def _was_handed_over(self, poller: Worker) -> bool:
        """Whether another thread has polled for this one, as with `asyncio.to_thread`."""
        reader = self.polled.thread if self.polled else None
        return isinstance(poller, ThreadWorker) and reader == threading.get_ident()

    def _report_repeats(self) -> None:
        if repeated := self._unfinished():
            _log.warning(
                "the last records are not committed, because their work may be unfinished, so the "
                "group will read %s again; if they are finished, call commit() before the end",
                _names(repeated),
            )

    def _unfinished(self) -> dict[Partition, int]:
        positions = {row.partition: row.offset for row in handed_out(self._core)}
        return {
            row.partition: row.offset
            for row in finished(self._core)
            if row.offset < positions.get(row.partition, row.offset)
        }

    def _unseen(self, polled: PolledRecords | None) -> dict[tuple[str, int], int]:
        """Return the first offsets of unseen records, unless a commit or a seek has passed them."""
        passed = {row.partition: row.offset for row in finished(self._core)}
        firsts: dict[tuple[str, int], int] = {}
        for record in polled.unseen() if polled else ():
            partition = record.topic, record.partition
            if record.offset >= passed.get(partition, 0):
                firsts[partition] = min(record.offset, firsts.get(partition, record.offset))
        return firsts


def _need_full_step(holder: Holder, permit: _core.StepPermit) -> None:
    """Keep the core from finishing a failed record in a step of its own."""
    holder.is_noted = False
    permit.revoke()


def _names(offsets: dict[Partition, int]) -> str:
    names = [f"{topic}-{index} from offset {at}" for (topic, index), at in sorted(offsets.items())]
    return ", ".join(names[:3]) + (" and more" if len(names) > 3 else "")
