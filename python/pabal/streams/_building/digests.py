"""Digests of what a program's steps compute, by which a start notices an edit."""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from typing import Any, NamedTuple, cast

from pabal._rows.column_types import Field
from pabal.streams._building.steps import Step
from pabal.tables._expressions.expr import column

__all__ = ["Outline", "digests_of", "outlines_of"]

# These options change no row of a table. Those with functions have no text that lasts.
_IGNORED = frozenset(
    {
        "history",
        "idle",
        "repartitions",
        "row_key",
        "translation",
        "refusal",
        "pairs_nulls",
        "checks",
    }
    | {"translator", "key_translator", "registry_of_values", "inferred", "detailed_types"}
    | {"unused_times", "exact_columns", "needs_all_members", "yields_many", "lacks_grace"}
)
# These say only which rows will be late, or what a record has that no step may use.
_NOT_OUTLINED = frozenset({"grace", "late_topic", "wait", "schema"})
_STORE_ALL_COLUMNS = ("table", "sink", "join_streams")


class Outline(NamedTuple):
    """What a step computes, apart from the changes with which its results so far stay right."""

    digest: str
    without_code: str  # The code of a function differs between versions of Python.
    sources: frozenset[str]  # The topics that it depends on.
    has_classes: bool  # Otherwise it gains columns without an edit, when its topics do.


def outlines_of(steps: Mapping[Step, list[int]]) -> list[Outline]:
    """Return the outline of each of `Steps.ordered`."""
    outlines: list[Outline] = []
    for step, indexes in steps.items():
        inputs = [outlines[index] for index in indexes]
        if step.label.startswith("peek("):
            outlines += inputs
            continue
        options = {k: v for k, v in step.options.items() if k not in _IGNORED | _NOT_OUTLINED}
        if step.kind == "select" and not step.label.startswith("select("):
            # Steps such as `drop` list all other columns.
            own = [one for one in options["columns"] if repr(one[1]) != repr(column(one[0]))]
            options |= {"columns": own, "label": step.label}
        sources = frozenset[str]().union(*(one.sources for one in inputs))
        has_classes = all(one.has_classes for one in inputs)
        if step.kind == "source":
            sources = frozenset([options["topic"]])
            has_classes = step.options["key_translator"].class_fields is not None
        schema = step.shape.schema if has_classes and step.kind in _STORE_ALL_COLUMNS else ()
        parts = step.kind, step.name, sorted(options.items()), schema
        code = getattr(step.call, "code", ""), getattr(step.call, "logic", "")
        digest = _digest(*parts, code, [one.digest for one in inputs])
        without_code = _digest(*parts, [one.without_code for one in inputs])
        outlines.append(Outline(digest, without_code, sources, has_classes))
    return outlines


def digests_of(steps: Mapping[Step, list[int]]) -> list[str]:
    """Return for each of `Steps.ordered` a digest of the step and of all steps that it reads."""
    digests: list[str] = []
    for step, inputs in steps.items():
        options = sorted(one for one in step.options.items() if one[0] not in _IGNORED)
        call = (step.call.label, getattr(step.call, "code", "")) if step.call else ()
        parts = (step.kind, step.name, options, step.shape.schema, call)
        digests.append(_digest(*parts, [digests[index] for index in inputs]))
    return digests


def _digest(*parts: object) -> str:
    return hashlib.sha256(_text(parts).encode(errors="backslashreplace")).hexdigest()[:16]


def _text(value: object) -> str:
    if isinstance(value, Field):
        return repr((value.name, str(value.type), value.default_json))
    if isinstance(value, list | tuple):
        return f"[{', '.join(map(_text, cast('list[Any]', value)))}]"
    return repr(value)
