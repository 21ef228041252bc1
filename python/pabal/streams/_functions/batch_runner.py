"""Calls a function with a whole batch, as a table of polars, pandas or pyarrow."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

from pabal import _core
from pabal._base.libraries import library
from pabal.streams._functions.calls import Outcome, failure, joined
from pabal.streams._functions.slow import Watch
from pabal._rows.frames import arrow_table, library_of
from pabal._rows.row_types import RowType

__all__ = ["BatchRunner", "pandas_frame", "table_maker"]


def table_maker(annotation: object) -> Callable[[_core.Frame], object] | None:
    """Return the function that makes a table of this class, or None if it is no such class."""
    if not isinstance(annotation, type):
        return None
    match library_of(annotation), annotation.__name__:
        case "polars", "DataFrame":
            return annotation
        case "pandas", "DataFrame":
            library("pyarrow", "pyarrow")
            return pandas_frame
        case "pyarrow", "Table":
            return _arrow_table
        case "pyarrow", "RecordBatch":
            return _record_batch
    return None


def _arrow_table(frame: _core.Frame) -> Any:
    return library("pyarrow", "pyarrow").table(frame)


def _record_batch(frame: _core.Frame) -> object:
    return _arrow_table(frame).to_batches()[0]


def pandas_frame(frame: _core.Frame) -> object:
    """Return the rows as a function for pandas gets them."""
    from pabal._rows.pandas_columns import numpy_frame  # noqa: PLC0415 - it needs pyarrow

    return numpy_frame(_arrow_table(frame))


def _in_order(table: Any, count: int) -> object:
    """Undo the sorting of a pandas frame, whose index still says which row each result is of."""
    is_pandas = library_of(type(table)) == "pandas"
    if is_pandas and table.index.dtype.kind == "i" and not table.index.is_monotonic_increasing:
        return table.sort_index() if sorted(table.index) == [*range(count)] else table
    return table


def _has_moved(given: _core.Frame, returned: _core.Frame) -> bool:
    """Return whether a column of the results has the values of its namesake in other rows."""
    before, after = (
        dict(zip(frame.column_names, frame.__getstate__()[2], strict=True))
        for frame in (given, returned)
    )
    return any(
        _are_moved(given.column(name), returned.column(name))
        for name in before.keys() & after.keys()
        if before[name] != after[name]
    )


def _are_moved(before: list[Any], after: list[Any]) -> bool:
    try:
        distinct = {*before}
        if before == after or any(one not in distinct and one == one for one in after):  # Not NaN.
            return False
    except TypeError:  # Lists and dicts have no hash.
        return _are_moved([*map(repr, before)], [*map(repr, after)])
    return len(distinct) == len(before) or Counter(before) == Counter(after)


class _OtherColumnsError(Exception):
    """The function does not fit the program, so smaller batches would not help."""


@dataclass(frozen=True)
class BatchRunner:
    """The runner of ``map_batches``.

    Each result needs a source row, for its key, time and headers. A batch is therefore halved until
    the function returns as many rows as it got and in their order, or none, or until a single row
    is left. The same finds the row for which the function raises.
    """

    label: str
    function: Callable[[Any], object]
    make_table: Callable[[_core.Frame], object]
    result: RowType
    checked: RowType | None = None  # Applies the rules of the result's class, if it has any.

    def __call__(self, frame: _core.Frame) -> Outcome:
        with Watch(self.label):
            return joined(self._parts(frame, 0) if len(frame) else (), self.result)

    def _parts(self, frame: _core.Frame, first: int) -> Iterator[tuple[int, Outcome]]:
        count = len(frame)
        if (outcome := self._outcome(frame)) is not None:
            yield first, outcome
        else:
            for half in (range(count // 2), range(count // 2, count)):
                yield from self._parts(frame.take(half), first + half.start)

    def _outcome(self, frame: _core.Frame) -> Outcome | None:
        """Call the function, and return None if the batch has to be halved."""
        count = len(frame)
        try:
            values = self._values(_in_order(self.function(self.make_table(frame)), count))
            is_in_order = len(values) == count and (count == 1 or not _has_moved(frame, values))
        except _OtherColumnsError as error:
            reason = failure(0, TypeError(*error.args))
            return Outcome(None, [], [reason._replace(row=row) for row in range(count)])
        except Exception as error:  # noqa: BLE001 - it costs one row only
            reason = failure(0, error)
            return Outcome(None, [], [reason]) if count == 1 else None
        if is_in_order:
            return Outcome(values, range(count), [])
        return Outcome(values, [0] * len(values), []) if count == 1 or not len(values) else None

    def _values(self, returned: object) -> _core.Frame:
        table = arrow_table(returned)
        names = getattr(table, "column_names", None) or getattr(table, "columns", None)
        if names is None:
            raise _OtherColumnsError(
                f"expected a table of polars, pandas or pyarrow, got {type(returned).__name__}"
            )
        wanted = [field.name for field in self.result.schema]
        if sorted(names) != sorted(wanted) and len(table) > 0:
            raise _OtherColumnsError(
                f"the result has the columns {', '.join(names)}; expected {', '.join(wanted)}. "
                "Pass returns= with a class that has the result's columns"
            )
        values = _core.Frame.from_arrow(table, self.result.schema)
        if self.checked is None:
            return values
        return values.with_columns(self.result.frame(self.checked.objects(values)))
