"""Tells what identifies the rows of a stream, where the keys of their records do not."""

from collections.abc import Iterable
from typing import NamedTuple

from pabal.streams._building.steps import Step
from pabal.tables._expressions.outputs import Aggregation

__all__ = ["refuse_recounting", "row_key"]

_MAKE_NEW_ROWS = ("source", "process", "with_key")
# These give the same result however often they see a row, or they ask for one of its versions.
_IGNORE_REPEATS = (
    *("min", "max", "first", "last", "any", "all", "top_k", "bottom_k"),
    *("unique", "n_unique", "approx_n_unique"),
)


class _Identity(NamedTuple):
    columns: tuple[str, ...]  # None of them if each row stands for itself.
    window: Step | None = None  # The step whose updates the rows are.


def row_key(step: Step) -> list[str] | None:
    """Return the columns that identify a row, which may be none; None if the record's key does."""
    identity = _identity(step)
    return None if identity is None else list(identity.columns)


def refuse_recounting(step: Step, label: str, aggregations: Iterable[Aggregation]) -> None:
    """Raise a `TypeError` if an aggregate would take each update of a window for a new row."""
    identity = _identity(step)
    counting = [one.name for one in aggregations if not one.function.startswith(_IGNORE_REPEATS)]
    if identity and identity.window and counting:
        raise TypeError(
            f"{label} would count each update of {identity.window.label} as a new row in "
            f"{counting[0]!r}; aggregate windows with emit='final', or keep the newest update of "
            "each with with_key(..., 'window_start').table(name) first"
        )


def _identity(step: Step) -> _Identity | None:
    if step.shape.is_table or step.kind in _MAKE_NEW_ROWS or step.kind == "to_stream":
        return None
    if step.kind == "aggregate":
        columns = (*(field.name for field in step.shape.key), "window_start")
        return _Identity(columns, step) if step.options["emits_updates"] else _Identity(())
    if step.kind in ("explode", "join_streams") or step.label.startswith("flat_map("):
        return _Identity(())
    inputs = step.inputs if step.kind == "merge" else step.inputs[:1]
    identity = next(filter(None, map(_identity, inputs)), None)
    return identity and identity._replace(columns=_renamed(step, identity.columns))


def _renamed(step: Step, names: tuple[str, ...]) -> tuple[str, ...]:
    """Return the names that columns have after a step; none if one of them is lost."""
    computed = dict(step.options.get("columns", ()))
    copies = {one._value: name for name, one in computed.items() if one._function == "col"}
    copies |= {one.name: one.name for one in step.shape.schema if one.name not in computed}
    return tuple(copies[name] for name in names) if copies.keys() >= set(names) else ()
