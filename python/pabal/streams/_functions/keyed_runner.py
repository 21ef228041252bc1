"""Calls a function that has state and timers for each key; see ``streams::KeyedFunction``."""

from __future__ import annotations

import bisect
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta, timezone
from typing import Any

from pabal import _core
from pabal._base.duration import Duration, seconds
from pabal.streams._functions.calls import Failure, failure
from pabal.streams._functions.context import Context, RecordColumns
from pabal.streams._functions.slow import Watch
from pabal._rows.row_types import RowType
from pabal._rows.tagged_json import Written
from pabal._rows.value_types import raise_first

__all__ = ["KeyedContext", "KeyedOutcome", "KeyedRunner", "Slot"]

_FRAMES_PER_MERGE = 32
_NO_ROW = 2**32 - 1
_END_OF_TIME = 2**63 - 1
_EPOCH = datetime(1970, 1, 1, tzinfo=timezone.utc)
_MICROSECOND = timedelta(microseconds=1)


@dataclass(slots=True)
class Slot:
    """The state of one key."""

    value: Any  # The user's object.
    timers: list[int]  # Sorted, in microseconds since 1970.
    written: Written = field(default_factory=dict)


@dataclass
class KeyedOutcome:
    """The results of a batch, as in ``KeyedFunction::Outcome``, and the new states."""

    states: list[bytes | None]
    next_timers: list[int] = field(default_factory=list)
    values: _core.Frame | None = None
    keys: list[int] = field(default_factory=list)
    sources: list[int] = field(default_factory=list)
    timestamps: list[int] = field(default_factory=list)
    failures: list[Failure] = field(default_factory=list)
    timer_failures: list[Failure] = field(default_factory=list)


@dataclass(frozen=True)
class KeyedRunner:
    """The runner of ``process`` and ``fold``.

    The state is encoded after each call. So a value that cannot be stored fails its own row, and
    the next call can be undone if it raises.
    """

    label: str
    rows: RowType
    result: RowType | None  # None if the calls have no results.
    new_value: Callable[[], object]
    encode: Callable[[Slot], bytes]
    decode: Callable[[bytes], Slot]
    on_record: Callable[[Slot, Any, Context], Sequence[object]]
    on_time: Callable[[Slot, Context], Sequence[object]] | None = None

    def __call__(
        self,
        frame: _core.Frame,
        rows: tuple[list[int], list[int], list[int]],
        keys: _core.Frame,
        states: list[bytes | None],
        time: int,
    ) -> KeyedOutcome:
        """``rows`` has the index of the key, the timestamp and the "@seen" of each row."""
        with Watch(self.label):
            batch = _KeyedBatch(self, frame, keys, states)
            objects, errors = self.rows.codec.objects(frame)
            invalid = {row: failure(row, error, name) for row, name, error in errors}
            for row, (key, timestamp, seen) in enumerate(zip(*rows, strict=True)):
                if self.on_time is not None:
                    batch.fire(key, seen)
                if row in invalid:
                    batch.outcome.failures.append(invalid[row])
                else:
                    batch.call(key, timestamp, row, objects[row])
            return batch.finish(time)


class _KeyedBatch:
    """The work on one batch. ``outcome.states`` has the states after the last good calls."""

    def __init__(
        self, runner: KeyedRunner, frame: _core.Frame, keys: _core.Frame, states: list[bytes | None]
    ) -> None:
        self.runner = runner
        self.columns = RecordColumns(frame)
        self.outcome = KeyedOutcome(states)
        self._keys = RecordColumns(keys)
        self._key_names = keys.column_names
        self._result_codec = None if runner.result is None else runner.result.codec
        self._results: list[_core.Frame] = []
        self._merged_count = 0  # The first frames of `_results` hold those of many calls.
        self._slots: dict[int, Slot] = {}
        self._unreadable: dict[int, Exception] = {}
        for key in range(len(states)):
            self._restore(key)

    def key(self, index: int) -> object:
        values = tuple(self._keys[name][index] for name in self._key_names)
        return values[0] if len(values) == 1 else values

    def call(self, key: int, time: int, row: int | None, argument: object = None) -> None:
        """Handle a row, or a timer if there is no row."""
        runner, outcome = self.runner, self.outcome
        try:
            if key in self._unreadable:
                raise ValueError(f"the key's state cannot be read: {self._unreadable[key]}")
            slot = self._slots.get(key) or Slot(runner.new_value(), [])
            context = KeyedContext(self, row, key, time, slot.timers)
            if row is None and runner.on_time is not None:
                results = runner.on_time(slot, context)
            else:
                results = runner.on_record(slot, argument, context)
            state = None if context.is_forgotten else runner.encode(slot)
            if results and self._result_codec is not None:
                # Converted at once, because a result may share a list with the state.
                frame, errors = self._result_codec.frame(results)
                if errors:
                    raise_first(errors)
                self._keep(frame)
        except Exception as error:  # noqa: BLE001 - it costs this row only
            self._restore(key)
            failures = outcome.timer_failures if row is None else outcome.failures
            failures.append(failure(key if row is None else row, error))
            return
        outcome.states[key] = state
        if state is None:
            self._slots.pop(key, None)
        else:
            self._slots[key] = slot
        for _ in results:
            outcome.keys.append(key)
            outcome.sources.append(_NO_ROW if row is None else row)
            outcome.timestamps.append(time)

    def fire(self, key: int, time: int) -> None:
        """Fire the timers of a key that are due."""
        slot = self._slots.get(key)
        # Otherwise a timer that sets the next one would never let time end.
        allowed = set(slot.timers) if slot and time == _END_OF_TIME else None
        while (slot := self._slots.get(key)) and slot.timers and slot.timers[0] <= time:
            due = next((x for x in slot.timers if allowed is None or x in allowed), None)
            if due is None:
                return
            slot.timers.remove(due)
            # A timer that raises is not tried again.
            self.outcome.states[key] = self.runner.encode(slot)
            self.call(key, due, None)

    def finish(self, time: int) -> KeyedOutcome:
        runner, outcome = self.runner, self.outcome
        for key in range(len(outcome.states)):
            if runner.on_time is not None:
                self.fire(key, time)
            slot = self._slots.get(key)
            timers = slot.timers if slot and runner.on_time is not None else []
            outcome.next_timers.append(timers[0] if timers else _END_OF_TIME)
        if runner.result is not None:
            outcome.values = _core.Frame.concatenate([runner.result.frame([]), *self._results])
        return outcome

    def _keep(self, results: _core.Frame) -> None:
        # Even a frame of one row takes a block of memory for its texts.
        self._results.append(results)
        if len(self._results) == self._merged_count + _FRAMES_PER_MERGE:
            recent = self._results[self._merged_count :]
            self._results[self._merged_count :] = [_core.Frame.concatenate(recent)]
            self._merged_count += 1

    def _restore(self, key: int) -> None:
        self._slots.pop(key, None)
        if (state := self.outcome.states[key]) is not None:
            try:
                self._slots[key] = self.runner.decode(state)
            except (TypeError, ValueError) as error:
                self._unreadable[key] = error


class KeyedContext(Context):
    """The context of one call of ``on_record`` or ``on_time``."""

    __slots__ = ("_batch", "_key", "_time", "_timers", "is_forgotten")

    def __init__(
        self, batch: _KeyedBatch, row: int | None, key: int, time: int, timers: list[int]
    ) -> None:
        self._columns = batch.columns
        self._row = row
        self._batch = batch
        self._key = key
        self._time = time
        self._timers = timers
        self.is_forgotten = False

    @property
    def key(self) -> Any:
        return self._batch.key(self._key)

    @property
    def timestamp(self) -> datetime:
        return _EPOCH + self._time * _MICROSECOND

    def call_at(self, time: datetime) -> None:
        due = _microseconds(time)
        if self._batch.runner.on_time is None:
            raise TypeError("a timer was set, but the class has no method on_time")
        if self._row is None and due <= self._time:
            raise ValueError("a timer that on_time sets must be later than context.timestamp")
        at = bisect.bisect_left(self._timers, due)
        if self._timers[at : at + 1] != [due]:
            self._timers.insert(at, due)

    def call_later(self, delay: Duration) -> None:
        self.call_at(self.timestamp + timedelta(seconds=seconds(delay, "delay")))

    def cancel(self, time: datetime | None = None) -> None:
        due = None if time is None else _microseconds(time)
        self._timers[:] = [] if due is None else [each for each in self._timers if each != due]

    def forget(self) -> None:
        self.is_forgotten = True


def _microseconds(time: datetime) -> int:
    if not isinstance(time, datetime):
        raise TypeError(f"the time of a timer must be a datetime, not {type(time).__name__}")
    aware = time if time.tzinfo is not None else time.replace(tzinfo=timezone.utc)
    return (aware - _EPOCH) // _MICROSECOND
