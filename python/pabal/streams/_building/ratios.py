"""Lets a division of decimals by an aggregate of a table give null where that is zero.

A sum of no rows is 0 where SQL's is null, and a sum may pass through 0 while rows change. Neither
is a reason to fail a row.
"""

from dataclasses import replace

from pabal.streams._building.lineage import columns_in, origin_of
from pabal.streams._building.steps import Step
from pabal.tables._expressions.expr import Expr, call, column

__all__ = ["with_null_ratios"]


def with_null_ratios(step: Step) -> Step:
    """Return a step whose divisions follow that rule."""
    if step.kind == "filter":
        return replace(step, options={"condition": _guarded(step, step.options["condition"])})
    if step.kind != "select":
        return step
    columns = [(name, _guarded(step, value)) for name, value in step.options["columns"]]
    return replace(step, options={**step.options, "columns": columns})


def _guarded(step: Step, value: Expr) -> Expr:
    rows, arguments = step.inputs[0], [_guarded(step, operand) for operand in value._arguments]
    if value._function in ("divide", "floor_divide", "modulo"):
        is_aggregate = any(_is_aggregated(rows, name) for name in columns_in(arguments[1]))
        if is_aggregate and rows.type_of(value).kind == "decimal":
            arguments[1] = call("when", arguments[1] != 0, arguments[1])
    return value._with_arguments(arguments)


def _is_aggregated(rows: Step, name: str) -> bool:
    origin = origin_of(rows, column(name))
    step, reads = origin.step, origin.reads
    if step.kind == "merge" and step.shape.is_table and origin.name in step.names:
        return any(_is_aggregated(table, origin.name) for table in step.inputs)
    if step.kind == "aggregate" and not reads:
        return step.inputs[0].shape.is_table
    return any(_is_aggregated(step, read) for read in reads if read in step.names)
