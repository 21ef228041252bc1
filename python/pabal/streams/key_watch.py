"""Warns if a join takes a column for a table's key, and a row shows that the two differ.

A step may compute a column that has the name of the key. Most such steps keep its value, and a join
by the key is the cheapest, so only the rows can tell whether it is the join that was meant.
"""

from __future__ import annotations

import logging
from collections.abc import Callable
from functools import cache

from pabal import _core
from pabal.rows.changes import NULL_KEY
from pabal.rows.column_types import Field
from pabal.streams.expressions.expr import Expr, column
from pabal.streams.expressions.functions import record
from pabal.streams.functions.calls import Call, Outcome
from pabal.streams.lineage import holds_key
from pabal.streams.node import Columns, Node

__all__ = ["watch_key"]

# A key spells these as their cast to a text does.
_SPELLED_AS_TEXT = ("integer", "text", "date")

_log = logging.getLogger("pabal.streams")


def watch_key(joined: Node, table: Node, on: Columns) -> Node:
    """Return a join that warns if a column of ``on`` is not the part of the key so named."""
    shape = table.step.shape
    kinds = {field.name: field.type.kind for field in shape.schema}
    for index, part in enumerate(shape.key):
        name = part.name
        is_comparable = kinds.get(name) in _SPELLED_AS_TEXT and part.type.kind in _SPELLED_AS_TEXT
        if name in dict(on) and is_comparable and not holds_key(table.step, name):
            in_row, in_key = column(name).cast(str), _part_of_key(index, len(shape.key))
            differs = in_row.fill_null(NULL_KEY) != in_key.fill_null(NULL_KEY)
            values = table.select("select", [(name, column(name))])
            rows = values.then("filter", f"filter({name} is not the key)", condition=differs)
            check = rows.call(_warning_call(shape.name, rows.step.shape.schema[0]))
            joined.program._steps.add_check(joined.step, check.step)
    return joined


def _part_of_key(index: int, count: int) -> Expr:
    return record.key if count == 1 else record.key.str.json_path_match(f"$[{index}]")


def _warning_call(table: str, field: Field) -> Call:
    name = field.name

    def opened() -> Callable[[_core.Frame], Outcome]:
        warn_once = cache(_log.warning)

        def run(rows: _core.Frame) -> Outcome:
            warn_once(
                f"the join compares the key of {table} in place of its column {name}, which has "
                "other values; to compare the column, give it another name before the join"
            )
            return Outcome(None, range(len(rows)), [])

        return run

    return Call(f"warn({name} is not the key)", None, (field,), (), opened)
