"""Adds the steps that aggregate the rows of groups."""

from collections.abc import Sequence
from typing import Any

from pabal._rows.column_types import hidden
from pabal.streams._building.lineage import columns_in
from pabal.streams._building.node import Columns, Node, key_of, labelled
from pabal.streams._building.row_identity import refuse_recounting
from pabal.tables._expressions.expr import Expr, column, literal
from pabal.tables._expressions.outputs import Aggregation, split_aggregates

TOTAL = "all_rows"  # The name and the value of a total's key.


def aggregate_step(
    node: Node, key: Columns, label: str, aggregations: Sequence[Aggregation], **options: Any
) -> Node:
    """Add one step, by default without a window."""
    refuse_recounting(node.step, label, aggregations)
    node, key, aggregations = _with_fixed_values(node, key, aggregations)
    options = {"window": None, "emits_updates": False, "ttl": None, **options}
    return node.then("aggregate", label, key=key, aggregations=aggregations, **options)


def aggregated(node: Node, key: Columns, columns: Columns, label: str = "", **options: Any) -> Node:
    """Add the steps that compute expressions of aggregates. ``label`` names the groups."""
    aggregations, results = split_aggregates(columns)
    label = f"{label or labelled('group_by', dict(key))}.{labelled('agg', dict(columns))}"
    node = aggregate_step(node, key, label, aggregations, **options)
    if results is None:
        return node
    groups = [(name, column(name)) for name in node.names[: -len(aggregations) or None]]
    return node.select("select", groups + results)


def total_of(node: Node, columns: Columns, state: str | None) -> Node:
    """Add the steps that aggregate all rows of a table into one, which even an empty one has."""
    total = aggregated(node, [(TOTAL, literal(TOTAL))], columns, "total", name=state, is_total=True)
    return total.select("select", key_of(name for name, _ in columns))


def _with_fixed_values(
    node: Node, key: Columns, aggregations: Sequence[Aggregation]
) -> tuple[Node, Columns, Sequence[Aggregation]]:
    """Compute what a table's aggregate reads of the record or the clock, and store it with the row.

    A row that is replaced must take back the values that it has brought.
    """
    fixed: dict[str, Expr] = {}

    def stored(expression: Expr) -> Expr:
        of_record = {name for name in columns_in(expression) if name.startswith(hidden(""))}
        if not node.step.shape.is_table or of_record <= {hidden("key")}:
            return expression
        fixed[repr(expression)] = expression
        return column(repr(expression))

    key = [(name, stored(part)) for name, part in key]
    aggregations = [
        output if output.argument is None else output._replace(argument=stored(output.argument))
        for output in aggregations
    ]
    if fixed:
        node = node.select("with_columns", list(fixed.items()), keeps_others=True)
    return node, key, aggregations
