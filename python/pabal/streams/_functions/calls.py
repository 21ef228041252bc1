"""What the engine and Python exchange for a batch.

See ``cpp/bindings/streams/python_functions.cc``.
"""

from __future__ import annotations

import os
import traceback
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from pabal import _core
from pabal._client.serializing.serializers import RegistryUnavailableError
from pabal.errors import PabalError
from pabal._rows.column_types import Schema
from pabal._rows.row_types import RowType
from pabal._rows.value_types import FieldError
from pabal.streams._functions.code_digest import Code

__all__ = ["Call", "Failure", "Outcome", "failure", "is_own_code", "joined"]

_PACKAGE = os.path.dirname(os.path.dirname(__file__)) + os.sep


class ChangedTableError(PabalError):
    """A table's columns have changed in a way that the running program cannot follow."""


class Failure(NamedTuple):
    """The reason why a row has no results."""

    row: int
    field: str
    message: str
    exception: str = ""  # The name of its class.
    trace: str = ""


class Outcome(NamedTuple):
    """The results of a batch."""

    values: _core.Frame | None  # None if the step only selects rows.
    sources: Sequence[int]  # For each result, the row that it comes from.
    failures: list[Failure]  # In the order of their rows.


# Handles a batch. If it raises, the task stops and no row is skipped.
Runner = Callable[[_core.Frame], Outcome]


@dataclass(frozen=True)
class Call:
    """The function of a step. The extension's ``function_from`` takes this object."""

    label: str  # E.g. "map(invoice)".
    result: RowType | None  # None if the step only selects rows.
    columns: Schema  # Of the input.
    record_columns: Sequence[str]  # Those that the function reads, e.g. "@key".
    # Called for each plan. The threads and processes of a runner end when it is freed.
    open: Callable[[], Runner]
    code: Code | None = None  # Of the user's function, by which a start notices an edit.
    processes: int = 0  # The number of worker processes that run the function.


def failure(row: int, error: BaseException, field: str = "") -> Failure:
    """Return the failure of a row, with the part of the trace that is in the user's code.

    Raises
    ------
    RegistryUnavailableError, ChangedTableError
        If that is the error, because the record may be fine.
    """
    if isinstance(error, RegistryUnavailableError | ChangedTableError):
        raise error
    frames = error.__traceback__
    while frames is not None and is_own_code(frames.tb_frame.f_code.co_filename):
        frames = frames.tb_next
    trace = "".join(traceback.format_exception(type(error), error, frames))
    if isinstance(error, FieldError) and not field:
        return Failure(row, error.field, _encodable(error.reason), "TypeError", _encodable(trace))
    try:
        message = str(error)
    except Exception:  # noqa: BLE001 - a broken __str__ must not stop the task
        message = ""
    return Failure(row, field, _encodable(message), type(error).__name__, _encodable(trace))


def is_own_code(filename: str) -> bool:
    """Whether a file belongs to `pabal.streams`."""
    return filename.startswith(_PACKAGE)


def _encodable(text: str) -> str:
    return text.encode(errors="backslashreplace").decode()


def joined(parts: Iterable[tuple[int, Outcome]], result: RowType) -> Outcome:
    """Return the outcome of a batch, given those of its parts and the first row of each."""
    frames = [_core.Frame.decode("json", result.schema, [])]
    sources: list[int] = []
    failures: list[Failure] = []
    for first, part in sorted(parts, key=lambda each: each[0]):
        if part.values is not None:
            frames.append(part.values)
        sources += [first + row for row in part.sources]
        failures += [each._replace(row=first + each.row) for each in part.failures]
    values = frames[1] if len(frames) == 2 else _core.Frame.concatenate(frames)
    return Outcome(values, sources, failures)
