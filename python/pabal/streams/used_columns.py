"""Finds the columns of each source on which the results of a program depend."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping

from pabal.streams.expressions.expr import Expr
from pabal.streams.steps import Step

__all__ = ["columns_in", "used_columns"]

_PASS_COLUMNS_ON = ("filter", "explode", "with_key", "to_stream", "unique", "merge", "table")


def used_columns(steps: Mapping[Step, list[int]]) -> list[frozenset[str]]:
    """Return for each of `Steps.ordered` the columns that matter. In doubt, a column does."""
    listed = list(steps)
    used: defaultdict[Step, set[str]] = defaultdict(set)
    for step in reversed(listed):
        inputs = [listed[index] for index in steps[step]]
        is_named_result = step.kind == "table" and inputs[0].kind != "source"
        if step not in used or is_named_result:
            used[step] = _names(step)
        for earlier in inputs:
            used[earlier] |= _read(step, used[step], _names(earlier))
    return [frozenset(used[step] | _in_options(step, "time")) for step in listed]


def columns_in(expression: Expr) -> set[str]:
    """Return the columns that an expression reads, including those of the record."""
    if expression._function == "col":
        return {str(expression._value)}
    return {name for argument in expression._arguments for name in columns_in(argument)}


def _read(step: Step, wanted: set[str], given: set[str]) -> set[str]:
    """Return those of an input's columns that a step needs in order to yield the wanted ones."""
    if step.kind == "select":
        computed = dict(step.options["columns"])
        is_read = wanted | (computed.keys() - _names(step))  # It may set parts of the record.
        read = (columns_in(computed[name]) if name in computed else {name} for name in is_read)
        return given & {name for names in read for name in names}
    own = _in_options(step, "condition", "key", "left_key", "right_key")
    if step.kind == "aggregate" and step.call is None:
        arguments = [one.argument for one in step.options["aggregations"]]
        return own.union(*(columns_in(one) for one in arguments if one is not None))
    if step.kind.startswith("join"):  # A column of the right side may have got a suffix.
        return {name for name in given if any(one.startswith(name) for one in wanted | own)}
    if step.kind in _PASS_COLUMNS_ON:
        return given & {*wanted, *own, step.options.get("column", "")}
    return given


def _in_options(step: Step, *names: str) -> set[str]:
    expressions: list[Expr] = []
    for option in map(step.options.get, names):
        if isinstance(option, Expr):
            expressions.append(option)
        elif option is not None:
            expressions += (expression for _, expression in option)
    return {name for expression in expressions for name in columns_in(expression)}


def _names(step: Step) -> set[str]:
    return {field.name for field in step.shape.schema}
