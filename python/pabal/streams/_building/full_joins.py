"""The full join of two tables.

The engine joins their keys, with one row for each key. That cannot keep two groups of nulls apart,
so these and other columns get a left join, merged with the right rows that have no match. That
has another key, so the join of the keys remains for steps that need theirs.
"""

from contextlib import suppress
from dataclasses import replace

from pabal._rows.inference import widened
from pabal.streams._building.joins import Join
from pabal.streams._building.key_match import KeyMatch
from pabal.streams._building.lineage import columns_in, key_origins, may_be_null, right_name
from pabal.streams._building.node import Exprs, Node, key_of, legal_name
from pabal.streams._building.table_steps import with_matches
from pabal.tables._expressions.expr import Expr, column

__all__ = ["for_comparing", "joined_tables"]

_LONGEST_NAME = 150


def joined_tables(join: Join, on: Exprs, left_on: Exprs, right_on: Exprs) -> Node:
    """Add an inner, left or full join, whose sides may come from full joins."""

    def add(sides: Join) -> Node:
        if join.how == "full":
            return _fully_joined(sides, on, left_on, right_on)
        joined = sides.without_copies(sides.of_tables(on, left_on, right_on), on)
        return sides.hiding_copies(joined, on)

    left, right = join.left.with_joined_key(), join.right.with_joined_key()
    lefts, rights = join.compared(on, left_on, right_on)
    # Nulls match nothing, so pairing them does no harm to a side whose unmatched rows are dropped.
    if join.how == "inner" and KeyMatch(left.step, lefts).is_key:
        join = replace(join, left=left)
    if join.how != "full" and KeyMatch(right.step, rights).is_key:
        join = replace(join, right=right)
    joined = add(join)
    if (left.step, right.step) != (join.left.step, join.right.step):
        with suppress(ValueError):  # Then no earlier program has this join.
            return _beside(joined, add(replace(join, left=left, right=right)).with_joined_key())
    return joined


def for_comparing(side: Node, compared: Exprs) -> Node:
    """Return a side of any join, with its joined key unless the join compares its columns."""
    return side if _has_columns(side, compared) else side.with_joined_key()


def _has_columns(side: Node, compared: Exprs) -> bool:
    key = key_of() if compared is None else key_of(compared)
    return all(columns_in(part) <= {*side.names} for _, part in key)


def _fully_joined(join: Join, on: Exprs, left_on: Exprs, right_on: Exprs) -> Node:
    lefts, rights = (left_on, right_on) if on is None else (on, on)
    if not (_has_columns(join.left, lefts) and _has_columns(join.right, rights)):
        left, right = join.left.with_joined_key(), join.right.with_joined_key()
        return replace(join, left=left, right=right).of_tables(on, left_on, right_on)
    try:
        by_key = join.of_tables(on, left_on, right_on)
    except ValueError:  # They are not both keys. The left join raises any other mistake again.
        if join.nulls_equal:
            raise ValueError(
                "nulls_equal=True is for a join of two keys; call fill_null on other columns"
            ) from None
        if on is None or any(repr(part) != repr(column(name)) for name, part in key_of(on)):
            return _by_columns(join, None, lefts, rights, coalesces=False)  # As in Polars.
        joined = _by_columns(join, on, None, None, coalesces=True)
        copies = {name + join.suffix for name, _ in key_of(on)}
        own = {*join.left.names, *join.right.names}
        copies = (copies - own) & {*joined.names}
        return joined.without(sorted(copies)) if copies else joined
    parts = zip(key_origins(join.left.step), key_origins(join.right.step), strict=False)
    if not join.nulls_equal and any(all(map(may_be_null, pair)) for pair in parts):
        with suppress(ValueError):  # After a cast, only the keys may be comparable.
            return _beside(_by_columns(join, on, left_on, right_on, coalesces=True), by_key)
    return by_key


def _beside(joined: Node, by_key: Node) -> Node:
    """Return ``joined`` with the columns of ``by_key``, and note that ``by_key`` may replace it."""
    joined = _selected(joined, by_key.names)
    joined.program._steps.add_keyed_join(joined.step, by_key.step)
    return joined


def _selected(joined: Node, names: list[str]) -> Node:
    return joined if joined.names == names else joined.select("select", key_of(names))


def _by_columns(join: Join, on: Exprs, left_on: Exprs, right_on: Exprs, *, coalesces: bool) -> Node:
    """If it ``coalesces``, a row without a left side has the right values in compared columns."""
    usual = f"{join.left.step.shape.name}-full-{join.right.step.shape.name}"
    state = join.name or legal_name(usual)[:_LONGEST_NAME]
    pairs = replace(join, how="left", name=f"{state}-pairs").of_tables(on, left_on, right_on)
    reverse = Join(join.right, join.left, "left", join.suffix, f"{state}-rest")
    rest = with_matches(reverse, on, right_on, left_on, wanted=False)
    inputs, added = (join.left.step, join.right.step), pairs.names[len(join.left.names) :]
    values = {
        field.name: Expr("lit", type=field.type, name="") for field in pairs.step.shape.schema
    }
    values |= {name: column(right_name(inputs, join.suffix, name)) for name in added}
    for (name, left), (_, right) in zip(*join.compared(on, left_on, right_on), strict=True):
        is_shared = name + join.suffix not in added and repr(right) == repr(left)
        if (coalesces or is_shared) and repr(left) == repr(column(name)):
            own, other = pairs.step.type_of(left), rest.step.type_of(right)
            if (common := widened(own, other)) != own:
                cast = Expr("cast", [left], type=common)
                pairs = pairs.select("join", [(name, cast)], keeps_others=True)
            values[name] = right if other == common else Expr("cast", [right], type=common)
    label = f"join({join.right.step.shape.name})"
    return pairs.then("merge", label, rest.select("join", [*values.items()]), name=state)
