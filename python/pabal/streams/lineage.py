"""Traces the columns and the key of a step back to the columns that they are copies of.

Names do not tell whether a column holds the key, because steps rename and overwrite columns.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from pabal.streams.expressions.expr import Expr, column
from pabal.streams.expressions.functions import record
from pabal.streams.node import Columns
from pabal.streams.steps import Step

CHANGE_KEY = ("with_key", "aggregate", "process", "join_table", "join_streams")
_MAKE_COLUMNS = ("source", "call", "process", "merge")
_PICK_A_VALUE = ("first", "last", "min", "max")


class Origin(NamedTuple):
    """A column, in the step that reads or makes it."""

    step: Step
    name: str

    def differs_from(self, other: Origin | None) -> bool:
        """Whether these are two columns of one row. Those of two steps may be equal by a join."""
        return other is not None and other.step is self.step and other.name != self.name


@dataclass
class Lineage:
    """The origins of columns, in a plan that may give some steps other inputs or options."""

    inputs: Mapping[Step, Sequence[Step]] = field(default_factory=dict)
    options: Mapping[Step, Mapping[str, Any]] = field(default_factory=dict)

    def of_value(self, step: Step, value: Expr) -> Origin | None:
        """Return the origin of a value in the rows of a step; None if it is missing or computed."""
        if value._function == "cast":
            return self.of_value(step, value._arguments[0])
        name = str(value._value)
        if value._function != "col" or not _has_column(step, name):
            return None
        if step.kind in _MAKE_COLUMNS:
            return Origin(step, name)
        if step.kind == "aggregate":
            aggregates = step.options.get("aggregations") or ()
            picked = [
                (one.name, one.argument) for one in aggregates if one.function in _PICK_A_VALUE
            ]
            copied = dict([*step.options["key"], *picked]).get(name)
        else:
            copied = dict(step.options.get("columns", ())).get(name, value)
        return None if copied is None else self.of_value(self._inputs(step)[0], copied)

    def of_key(self, step: Step) -> list[Origin | None]:
        """Return the origin of each column of a step's key; nothing if its source names none."""
        if step.kind == "source":
            options = {**step.options, **self.options.get(step, {})}
            names = [part.name for part in options["key"]]
            is_nameless = names == ["key"] and not options["names_key"]
            origins = [self.of_value(step, column(name)) for name in names]
            return origins if any(origins) and not is_nameless else []
        earlier, key = self._inputs(step)[0], key_option(step)
        if step.kind in CHANGE_KEY and key and not is_record_key(key):
            return [self.of_value(earlier, part) for _, part in key]
        return self.of_key(earlier)

    def sources(self, step: Step) -> set[Step]:
        """Return the sources whose rows reach a step."""
        return {source for one in self._inputs(step) for source in self.sources(one)} or {step}

    def _inputs(self, step: Step) -> Sequence[Step]:
        return self.inputs.get(step, step.inputs)


def holds_key(step: Step, name: str) -> bool:
    """Whether a column is sure to equal the part of the key that has its name."""
    if not _has_column(step, name) or step.kind == "process":
        return False
    if step.kind in ("source", "aggregate"):
        return True
    key = key_option(step) if step.kind in CHANGE_KEY else None
    if key and not is_record_key(key):
        return _is_copy(dict(key).get(name), name)
    if step.kind == "call" and step.call and step.call.result:
        return False
    inputs = step.inputs if step.kind == "merge" else step.inputs[:1]
    value = dict(step.options.get("columns", ())).get(name, column(name))
    return _is_copy(value, name) and all(holds_key(one, name) for one in inputs)


def key_option(step: Step) -> Any:
    """Return the key that a step computes from its first input, if any."""
    return step.options.get("left_key") or step.options.get("key")


def is_record_key(key: Columns) -> bool:
    """Return whether a key is the one that the record has."""
    return [repr(part) for _, part in key] in ([repr(record.key)], [repr(record.key_bytes)])


def are_alike(source: Step, other: Step) -> bool:
    """Whether two sources have the same topic or the same columns."""
    own, others = ({field.name for field in one.shape.schema} for one in (source, other))
    return own == others or source.options["topic"] == other.options["topic"]


def _has_column(step: Step, name: str) -> bool:
    return any(one.name == name for one in step.shape.schema)


def _is_copy(value: Expr | None, name: str) -> bool:
    return value is not None and value._function == "col" and value._value == name
