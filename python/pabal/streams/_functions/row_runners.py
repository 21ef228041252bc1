"""Calls a function for each row of a batch."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from itertools import compress
from typing import Any

from pabal import _core
from pabal.streams._functions.calls import Failure, Outcome, failure
from pabal.streams._functions.context import Context, RecordColumns
from pabal.streams._functions.slow import Watch
from pabal._rows.row_types import RowType

__all__ = ["Batch", "RowRunner", "Rows", "each_result", "kept_rows", "one_result"]


@dataclass
class Batch:
    """The rows of a batch that have not failed, and a value for each."""

    rows: Sequence[int]
    values: list[Any]
    failures: list[Failure]

    def without(self, failures: list[Failure]) -> Batch:
        """Return the batch after these rows have failed."""
        if not failures:
            return self
        failed = {each.row for each in failures}
        return self.where([row not in failed for row in self.rows], failures)

    def where(self, keep: Sequence[object], failures: Iterable[Failure] = ()) -> Batch:
        """Return the rows for which ``keep`` is true."""
        rows, values = list(compress(self.rows, keep)), list(compress(self.values, keep))
        return Batch(rows, values, sorted([*self.failures, *failures]))


# Turns what a function has returned for the rows into the step's results.
Collect = Callable[[Batch], Outcome]


@dataclass(frozen=True)
class Rows:
    """How a function gets the rows."""

    type: RowType
    with_context: bool

    def batch(self, frame: _core.Frame) -> Batch:
        """Return the argument for each row. With a context, it is a pair."""
        objects, errors = self.type.codec.objects(frame)
        if self.with_context:
            columns = RecordColumns(frame)
            objects = [(each, Context(columns, row)) for row, each in enumerate(objects)]
        failures = [failure(row, error, field) for row, field, error in errors]
        return Batch(range(len(objects)), objects, []).without(failures)


@dataclass(frozen=True)
class RowRunner:
    """The runner of ``map``, ``flat_map``, ``filter`` and ``peek``."""

    label: str
    function: Callable[..., Any]
    rows: Rows
    collect: Collect
    # Applied to each result at once, so that an exception of a generator is that of its row.
    finish: Callable[[Any], object] | None = None

    def __call__(self, frame: _core.Frame) -> Outcome:
        function, finish, with_context = self.function, self.finish, self.rows.with_context
        with Watch(self.label):
            batch = self.rows.batch(frame)
            values, failures = batch.values, []
            for index, value in enumerate(values):
                try:
                    result = function(*value) if with_context else function(value)
                    values[index] = result if finish is None else finish(result)
                except Exception as error:  # noqa: BLE001 - it costs this row only
                    failures.append(failure(batch.rows[index], error))
            return self.collect(batch.without(failures))


def kept_rows(batch: Batch) -> Outcome:
    """Select the rows whose values are true."""
    return Outcome(None, list(compress(batch.rows, batch.values)), batch.failures)


def one_result(result: RowType, drops_none: bool, batch: Batch) -> Outcome:
    """Make a result of each value. A row fails if its value does not fit the type."""
    if drops_none:
        batch = batch.where([value is not None for value in batch.values])
    frame, errors = result.codec.frame(batch.values)
    if errors:
        failures = {batch.rows[at]: failure(batch.rows[at], e, field) for at, field, e in errors}
        frame = frame.take([at for at, row in enumerate(batch.rows) if row not in failures])
        batch = batch.without(list(failures.values()))
    return Outcome(frame, batch.rows, batch.failures)


def each_result(result: RowType, batch: Batch) -> Outcome:
    """Make a result of each item of each value. A row fails as a whole."""
    rows = [row for row, items in zip(batch.rows, batch.values, strict=True) for _ in items]
    values = [item for items in batch.values for item in items]
    return one_result(result, False, Batch(rows, values, batch.failures))
