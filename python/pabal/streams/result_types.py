"""The types of a result's columns, with what the engine does not know about those it passes on."""

from __future__ import annotations

from pabal.rows.column_types import Columns
from pabal.rows.layout import TYPES, Layout
from pabal.streams.steps import Step

_COMPUTING = ("aggregate", "call", "over", "process")  # They may put any value under an old name.


def detailed_types(step: Step) -> str:
    """Return the header TYPES for the rows of a step; empty if the names of their types suffice."""
    layout = Layout(_columns_of(step, {}), is_complete=True)
    return (dict(layout.headers()).get(TYPES) or b"").decode()


def _columns_of(step: Step, known: dict[Step, Columns]) -> Columns:
    """Return the columns of a step. A copy of a topic's column has the type that it has there."""
    if step not in known:
        inputs = [_with_values(earlier, _columns_of(earlier, known)) for earlier in step.inputs]
        if inferred := step.options.get("inferred"):
            inputs = [inferred.type.columns]
        known[step] = columns = {field.name: field.type for field in step.shape.schema}
        for name, original in _copies(step).items():
            kinds = {earlier[original] for earlier in inputs if original in earlier}
            if len(kinds) == 1 and (kind := kinds.pop()).plain == columns.get(name):
                columns[name] = kind
    return known[step]


def _with_values(step: Step, columns: Columns) -> Columns:
    """Leave out the columns that a step sets to null, which fit any type in a merge."""
    computed = step.options.get("columns") or ()
    nulls = {name for name, value in computed if (value._function, value._value) == ("lit", None)}
    return {name: kind for name, kind in columns.items() if name not in nulls}


def _copies(step: Step) -> dict[str, str]:
    """Return the columns that a step copies, each with its name in the step's inputs."""
    computed = dict(step.options.get("key" if step.kind == "aggregate" else "columns") or ())
    copies = {name: value._value for name, value in computed.items() if value._function == "col"}
    if step.kind in _COMPUTING:
        return copies
    return copies | {
        field.name: field.name for field in step.shape.schema if field.name not in computed
    }
