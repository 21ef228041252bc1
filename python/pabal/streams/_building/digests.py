"""Digests of what a program's steps compute, by which a start notices an edit."""

import hashlib
from collections import Counter
from collections.abc import Mapping
from typing import Any, NamedTuple, cast

from pabal._rows.column_types import Field
from pabal.streams._building.steps import Step
from pabal.streams._functions.code_digest import Code
from pabal.tables._expressions.expr import column

__all__ = ["Outline", "digests_of", "distinct_digests_of", "outlines_of"]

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

    digest: str  # It leaves out the code of functions, which may have no source.
    functions: Mapping[int, Code]  # Those of this step and the steps before it, by their steps.
    sources: frozenset[str]  # The topics that it depends on.
    has_classes: bool  # Otherwise it gains columns without an edit, when its topics do.

    @property
    def code(self) -> list[str | None]:
        """The digests of its functions."""
        return [one.digest for one in self.functions.values()]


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
        digest = _digest(*parts, [one.digest for one in inputs])
        functions = {index: code for one in inputs for index, code in one.functions.items()}
        if step.call and step.call.code:
            functions[len(outlines)] = step.call.code
        outlines.append(Outline(digest, functions, sources, has_classes))
    return outlines


def digests_of(steps: Mapping[Step, list[int]]) -> list[str]:
    """Return for each of `Steps.ordered` a digest of the step and of all steps that it reads.

    The code of functions is left to the outlines.
    """
    digests: list[str] = []
    for step, inputs in steps.items():
        options = sorted(one for one in step.options.items() if one[0] not in _IGNORED)
        call = (step.call.label, "") if step.call else ()  # Stored digests have this form.
        parts = (step.kind, step.name, options, step.shape.schema, call)
        digests.append(_digest(*parts, [digests[index] for index in inputs]))
    return digests


def distinct_digests_of(steps: Mapping[Step, list[int]]) -> list[str]:
    """Return `digests_of`, except for steps that differ only in their functions.

    The code tells these apart, or else their order.
    """
    digests, outlines = digests_of(steps), outlines_of(steps)
    counts, earlier = Counter(digests), Counter[str]()
    for index, outline in enumerate(outlines):
        if outline.functions and counts[digests[index]] > 1:
            with_code = _digest(digests[index], outline.code)
            digests[index] = _digest(with_code, earlier[with_code])
            earlier[with_code] += 1
    return digests


def _digest(*parts: object) -> str:
    return hashlib.sha256(_text(parts).encode(errors="backslashreplace")).hexdigest()[:16]


def _text(value: object) -> str:
    if isinstance(value, Field):
        return repr((value.name, str(value.type), value.default_json))
    if isinstance(value, list | tuple):
        return f"[{', '.join(map(_text, cast('list[Any]', value)))}]"
    return repr(value)
