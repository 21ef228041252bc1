"""The calls of a consumer's run: their arguments, their time, their sends and their outcomes."""

import logging
import math
from collections import deque
from collections.abc import Collection, Iterator
from itertools import chain

from pabal._base.real_time import monotonic
from pabal._client.consuming.feed import Feed
from pabal._client.consuming.offset_lookups import Partition
from pabal._client.dead_letters.final_error import FinalError
from pabal._client.dead_letters.headers import Origin
from pabal._client.dead_letters.writer import LetterWriter
from pabal._client.running.failures import reason_of
from pabal._client.running.order import Call, OrderedSchedule
from pabal._client.running.plan import Plan
from pabal._client.running.progress import Progress
from pabal._client.running.window import Batch, Item, Stretch
from pabal._client.running.work import SLICE_SECONDS, Control, ends_run
from pabal._client.serializing.serializers import RegistryUnavailableError, SerializationError
from pabal._core import Record, Sends
from pabal._host import ending, greenlets

_REGISTRY_SECONDS = 1.0
_WHOLE_BATCH_SECONDS = 60.0  # How long the retries of a batch may hold up its good records.
_MOST_HANGING_THREADS = 100  # Besides one for each of `concurrency`.

_log = logging.getLogger("pabal")


class Calls:
    """Workers prepare and conclude the calls, and the dispatcher watches them."""

    def __init__(
        self, plan: Plan, feed: Feed, schedule: OrderedSchedule, progress: Progress, run: Control
    ) -> None:
        self.sending: deque[tuple[Item, Sends]] = deque()
        self._plan = plan
        self._feed = feed
        self._schedule = schedule
        self._progress = progress
        self._run = run
        self._deserializes: bool = plan.options["deserializes"]
        self._has_batches = plan.batch_size is not None
        self._survives_failures = plan.retries.tries > 1 or plan.letters is not None
        # A failed send can be tried again only if no later record of its key has begun.
        self._awaits_sends = self._survives_failures or self._has_batches
        # The thread that removes a call from here decides its outcome.
        self._open: dict[Call, bool] = {}

    def arguments(self, call: Call, /) -> Iterator[Record | list[Record]]:
        """Begin the call's time, and yield its batch, or each record that it reaches."""
        self._open[call] = True
        item, read, goes_on = call.item, self._feed.deserialized, self._run.goes_on
        if item.has_timed_out:  # A worker has to fail it, because a dead letter takes time.
            item.has_timed_out = False
            raise TimeoutError(f"it ran longer than job_timeout, {self._plan.job_timeout:g} s")
        try:
            if self._has_batches:
                records = item.records if isinstance(item, Batch) else [call.record]
                yield list(map(read, records) if self._deserializes else records)
                return
            for record in chain([call.record], call.later):
                call.record = record
                yield read(record) if self._deserializes else record
                if not goes_on():
                    return
        except Exception as error:
            call.is_unreadable = True
            if self._plan.spans is not None and item.count == 1:
                self._plan.spans.note_unreadable(call.record, error)
            raise

    def conclude_blocks(self, error: BaseException | None, sends: Sends | None) -> bool:
        """Return whether there may be sends or a dead letter to wait for."""
        return self._awaits_sends and (sends is not None or isinstance(error, Exception))

    def conclude(self, call: Call, /, error: BaseException | None, sends: Sends | None) -> None:
        """Finish the item, have it tried again, write its dead letter, or end the run."""
        if not self._open.pop(call, False):
            return  # It was given up.
        if isinstance(call.item, Stretch):
            with self._run.lock:
                self._schedule.end_walk()
        item = call.item
        if error is None and sends is not None:
            if not self._awaits_sends:
                call.outcome = "done"
                self.sending.append((item, sends))
                return
            if not self._have_ended(sends, item):
                return
            error = sends.take_error()
        if error is None:
            call.outcome, item.is_finished = "done", True
        elif not ends_run(error):
            self._fail(call, error)
        elif error not in self._run.errors and not self._run.is_abandoned:
            self._run.fail(error)  # A cancellation from within the function.

    def watch(self) -> None:
        """Follow the sends, fail the calls that exceed ``job_timeout``, and warn of long ones."""
        self._follow_sends()
        now, plan = monotonic(), self._plan
        # The wait for another call's transaction is no fault of the record.
        in_line = {worker.item for worker in self._run.busy_workers.copy() if worker.is_in_line}
        for call in self._open.copy():
            if isinstance(call.item, Stretch):
                continue  # Its record's time begins when the walk has ended.
            if call.began_at > now or call in in_line:
                call.began_at = call.warned_at = now
            elif now - call.began_at > plan.job_timeout and self._open.pop(call, False):
                call.item.has_timed_out = True
                call.delay(0.0)
                self.give_up(call, "it has exceeded job_timeout")
            elif now - call.warned_at > plan.poll_interval:
                call.warned_at = now
                message = "%s has run for longer than max_poll_interval_ms, and holds up commits"
                _log.warning(message, str(call.item))

    def longer_than(self, seconds: float) -> list[Call]:
        """Return the calls whose function has been running for so long."""
        latest = monotonic() - seconds
        return [call for call in self._open.copy() if call.began_at <= latest]

    def give_up(self, call: Call, reason: str) -> None:
        """Ignore the outcome of a call, and cancel it if it is a task."""
        self._open.pop(call, None)
        _log.warning("run() no longer waits for %s, because %s", str(call.item), reason)
        workers = self._run.busy_workers.copy()
        for worker in workers:
            if worker.item is call:
                worker.given_up = call
        count = sum(worker.is_given_up for worker in workers)
        if count > _MOST_HANGING_THREADS + self._plan.concurrency and self._run.goes_on():
            hanging = f"run() stops, because {count} calls that it has given up still hang"
            self._run.fail(TimeoutError(f"{hanging}: give the function's own waits a time-out"))
        self._run.give_up([call])

    def are_delivered(self, partitions: Collection[Partition]) -> bool:
        """Hurry the sends for these partitions, and return whether they have all ended."""
        own = [sends for item, sends in self.sending.copy() if item.window.partition in partitions]
        return not [sends for sends in own if not sends.wait(0)]

    def _fail(self, call: Call, error: BaseException) -> None:
        item, retries, reason = call.item, self._plan.retries, reason_of(error)
        self._count_failure()
        if call.is_unreadable and isinstance(error, RegistryUnavailableError):
            self._feed.report(f"run() waits for the schema registry: {error}")
            call.delay(monotonic() + _REGISTRY_SECONDS)
            return
        item.tries += 1
        is_unfit = call.is_unreadable and isinstance(error, SerializationError)
        is_final = is_unfit or isinstance(error, FinalError)
        item.first_failed_at = min(item.first_failed_at, monotonic())
        retry_at = monotonic() + retries.delay_after(item.tries)
        is_overdue = item.count > 1 and retry_at > item.first_failed_at + _WHOLE_BATCH_SECONDS
        if item.tries < retries.tries and not (is_final or is_overdue):
            message = "%s failed on try %d of %d: %s"
            _log.warning(message, str(item), item.tries, retries.tries, reason, exc_info=error)
            call.delay(retry_at)
        elif item.count > 1 and (self._survives_failures or call.is_unreadable):
            _log.warning("%s failed, so it is split: %s", str(item), reason)
            call.outcome = "split"
        elif self._plan.letters is None:
            self._stop_at(item, error)
        else:
            self._write_letter(self._plan.letters, call, error)

    def _write_letter(self, letters: LetterWriter, call: Call, error: BaseException) -> None:
        item, record, reason = call.item, call.item.record, reason_of(error)
        origin = Origin(record.topic, record.partition, record.offset)
        content = (record.key, record.value, record.headers)
        try:
            sends = letters.send(origin, content, item.tries, reason)
            if not self._have_ended(sends, item):
                return
            refusal = sends.take_error()
        except Exception as failure:
            refusal = failure
        if refusal is None:
            message = "%s is now a dead letter in %s: %s"
            _log.error(message, str(item), letters.topic, reason, exc_info=error)
            call.outcome, item.is_finished = "done", True
        else:
            refusal.__cause__ = error
            self._stop_at(item, refusal)

    def _count_failure(self) -> None:
        with self._run.lock:
            self._progress.failed_count += 1

    def _stop_at(self, item: Item, error: BaseException) -> None:
        _log.error("run() stops before %s, which has failed: %s", str(item), reason_of(error))
        with self._run.lock:
            item.window.has_failed = True
            self._schedule.cut(item)
        self._run.fail(error)

    def _have_ended(self, sends: Sends, item: Item) -> bool:
        """Wait for sends; for a bounded time once the partition is about to be given up."""
        deadline = math.inf
        while not greenlets.wait_for(sends.wait, SLICE_SECONDS):
            if item.window.limit != math.inf:
                deadline = min(deadline, monotonic() + ending.LONGEST)
            if monotonic() > deadline:
                _log.warning("%s stays unfinished: its sends are not acknowledged", str(item))
                return False
        return True

    def _follow_sends(self) -> None:
        """One unacknowledged record holds its partition up, so the later ones need no look."""
        waiting, held_up = [], set()
        for _ in range(len(self.sending)):
            item, sends = entry = self.sending.popleft()
            if item.window in held_up or not sends.wait(0):
                held_up.add(item.window)
                waiting.append(entry)
            elif (error := sends.take_error()) is None:
                item.is_finished = True
            else:
                self._count_failure()
                if item.number < item.window.limit:
                    self._stop_at(item, error)
        self.sending.extendleft(reversed(waiting))
