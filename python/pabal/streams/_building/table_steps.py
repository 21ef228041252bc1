"""The steps of tables that are made of groups and look-ups."""

from collections.abc import Sequence
from dataclasses import replace

from pabal.streams._building.aggregate_steps import TOTAL, aggregate_step, aggregated
from pabal.streams._building.joins import Join
from pabal.streams._building.key_match import KeyMatch
from pabal.streams._building.matching import looked_up
from pabal.streams._building.node import Columns, Exprs, Node, key_of, labelled
from pabal.tables._expressions import functions
from pabal.tables._expressions.expr import Expr, column, literal
from pabal.tables._expressions.outputs import Aggregation, named_expressions

__all__ = ["crossed", "ranked", "unique", "with_aggregates", "with_matches"]

# With their spaces, these names are unlikely to be those of a user's columns.
_COUNT, _FOUND, _ROW = "row count", "has match", "whole row"


def with_matches(join: Join, on: Exprs, left_on: Exprs, right_on: Exprs, *, wanted: bool) -> Node:
    """Keep the left rows that have a match, or those that have none. They keep their keys."""
    left, right = join.compared(on, left_on, right_on)
    match, values = KeyMatch(join.right.step, right), join.right
    if match.is_key and (on is not None or match.names_key(in_order=False)):
        left = match.in_key_order(left)
    else:
        key = [(f"{name}_found", part) for name, part in right]
        state = join.name and f"{join.name}-matches"
        values = _grouped(values, key, state, functions.len().alias(_COUNT))
    marks = values.select("select", [(_FOUND, literal(True))])
    marked = looked_up(join.left, marks, left, "left", join.name, by_name=on is not None)
    kept = marked.then("filter", marked.step.label, condition=column(_FOUND).is_null() != wanted)
    return _with_rows_of(join.left, kept.without(kept.names[len(join.left.names) :]))


def crossed(join: Join) -> Node:
    """Pair all rows. Beside a total, which has a single row, the other rows keep their keys."""
    constant = literal(TOTAL).alias(TOTAL)
    if _is_total(join.right):
        return join.of_tables(None, constant, None)
    return join.of_tables(None, None if _is_total(join.left) else constant, constant)


def unique(table: Node, subset: Exprs, keep: str, name: str | None) -> Node:
    """Keep one row for each value of some columns, which become the key."""
    if keep not in ("any", "none"):
        raise ValueError(
            f"keep must be 'any' or 'none', not {keep!r}, because a table's rows have no order; "
            "to choose a row, write group_by(...).agg(struct(...).max_by(column))"
        )
    if not (key := named_expressions(table.names if subset is None else subset)):
        raise TypeError("unique() needs a column in subset, or None for all columns")
    in_key = {own for own, part in key if repr(part) == repr(column(own))}
    key = [(own if own in in_key else f"{own}_key", part) for own, part in key]
    others = [own for own in table.names if own not in in_key]
    # Of rows that tie, the engine takes the one with the smallest bytes, so a replay agrees.
    picked = [functions.struct(others).min_by(literal(0)).alias(_ROW)] if others else []
    groups = _grouped(table, key, name, functions.len().alias(_COUNT), *picked)
    if keep == "none":
        groups = groups.then("filter", "unique()", condition=column(_COUNT) == 1)
    columns = [(own, column(own) if own in in_key else _in_row(own)) for own in table.names]
    return _with_rows_of(table, groups.select("unique", columns))


def ranked(table: Node, rows: Expr, name: str | None) -> Node:
    """Return the rows that an aggregate lists as structures. Their key has their rank."""
    lists = _grouped(table, [("top", literal(0))], name, rows.alias("rank"))
    columns = [(own, column("rank").struct.field(own)) for own in table.names]
    taken = {own: f"{own}_key" for own in ("top", "rank_index") if own in table.names}
    items = lists.then("explode", "explode(rank)", column="rank")
    label = labelled("select", table.names)
    result = items.then("select", label, columns=columns, keeps_others=False, key_names=taken)
    return _with_rows_of(table, result)


def with_aggregates(
    table: Node, key: Columns, aggregations: Sequence[Aggregation], name: str | None
) -> Node:
    """Append the aggregates of its group to each row."""
    # A structure is never null, so the rows with a null find their group too.
    parts = {f"_{index}": part for index, (_, part) in enumerate(key)}
    group = [("_".join(["over", *dict(key)]), functions.struct(**parts))]
    groups = aggregate_step(table, group, labelled("over", dict(key)), aggregations, name=name)
    results = groups.select("select", key_of(aggregation.name for aggregation in aggregations))
    return looked_up(table, results, group, "inner", name and f"{name}-pairs")


def _grouped(table: Node, key: Columns, name: str | None, *aggregates: Expr) -> Node:
    return aggregated(table, key, named_expressions(aggregates), name=name)


def _in_row(name: str) -> Expr:
    return column(_ROW).struct.field(name)


def _is_total(table: Node) -> bool:
    step = table.step
    while step.kind in ("select", "filter", "call", "table", "join_tables", "join_foreign"):
        step = step.inputs[0]
    return bool(step.options.get("is_total"))


def _with_rows_of(table: Node, result: Node) -> Node:
    """Return a result that has the columns of a table with that table's class and format."""
    return replace(table, step=result.step)
