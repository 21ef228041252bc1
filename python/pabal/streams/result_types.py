"""The types of a result's columns, with what the engine does not know about those it passes on."""

from __future__ import annotations

from pabal.rows.column_types import Type
from pabal.rows.layout import TYPES, Layout
from pabal.streams.steps import Step

_COPYING = ("select", "filter", "with_key", "to_stream", "table", "unique", "explode", "merge")


def detailed_types(step: Step) -> str:
    """Return the header TYPES for the rows of a step; empty if the names of their types suffice."""
    columns = {field.name: _type_of(step, field.name) or field.type for field in step.shape.schema}
    return (dict(Layout(columns, is_complete=True).headers()).get(TYPES) or b"").decode()


def _type_of(step: Step, name: str) -> Type | None:
    """Return the type of a column, which is that of its topic for a copy; None if there is none."""
    own = next((field.type for field in step.shape.schema if field.name == name), None)
    if own is None:
        return None
    if step.kind == "source":
        inferred = step.options["inferred"]
        originals = {inferred and inferred.type.columns.get(name)}
    else:
        copied = _copied_column(step, name)
        originals = {_type_of(earlier, copied) for earlier in step.inputs if copied} - {None}
    original: Type | None = originals.pop() if len(originals) == 1 else None
    return original if original and original.plain == own else own


def _copied_column(step: Step, name: str) -> str | None:
    computed = dict(step.options.get("key" if step.kind == "aggregate" else "columns") or ())
    if (value := computed.get(name)) is not None:
        return str(value._value) if value._function == "col" else None
    return name if step.kind in _COPYING or step.kind.startswith("join") else None
