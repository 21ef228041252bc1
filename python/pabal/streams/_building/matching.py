"""Joins two tables on columns that are not the key of the right one, by joins that are."""

from functools import partial
from typing import Any, NamedTuple

from pabal.streams._building.aggregate_steps import aggregated
from pabal.streams._building.key_match import KeyCheck
from pabal.streams._building.node import Columns, Node, key_of, labelled, legal_name
from pabal.tables._expressions.expr import Expr, column
from pabal.tables._expressions.functions import struct

__all__ = ["Side", "by_left_key", "by_lists", "looked_up"]

_LEFT, _MATCH = "left row", "match"


class Side(NamedTuple):
    """A table of a join."""

    node: Node
    on: Columns
    columns: dict[str, str]  # Its columns that the result has, by their names there.


def looked_up(
    left: Node, right: Node, key: Columns, how: str, name: str | None, **options: Any
) -> Node:
    """Add the right row with this key to each left row."""
    options = {"key": key, "by_name": False, "how": how, "suffix": "_right", **options}
    return left.then("join_foreign", f"join({right.step.shape.name})", right, name=name, **options)


def by_left_key(left: Side, right: Side, checks: list[KeyCheck], name: str | None) -> Node:
    """Let each right row look up its left row. The result has the keys of the right table."""
    parts = _parts(right.on)
    lefts = left.node.select("select", key_of(_packed(left, _LEFT)))
    rights = right.node.select("select", key_of(_packed(right, _MATCH), **parts))
    packed = [(own, column(_LEFT).struct.field(own)) for own, _ in left.on]
    checks = [check._replace(written=packed) for check in checks]
    pairs = looked_up(rights, lefts, key_of(list(parts)), "inner", name, checks=checks)
    return _unpacked(pairs, left, right, keyed=right)


def by_lists(left: Side, right: Side, how: str, name: str | None) -> Node:
    """Let each left row look up the list of its matches, and make a row of each of them."""
    parts, rights = _parts(right.on), right.node
    for condition in (part.is_not_null() for part in parts.values()):
        rights = rights.then("filter", labelled("filter", [repr(condition)]), condition=condition)
    collect = partial(aggregated, rights, key_of(**parts), key_of(_packed(right, _MATCH).implode()))
    lists = collect()
    if state := f"{name}-matches" if name else _numbered(lists, left.node):
        lists = collect(name=state)
    wanted = {f"left {one}": part for one, (_, part) in zip(parts, left.on, strict=True)}
    lefts = left.node.select("select", key_of(_packed(left, _LEFT), **wanted))
    found = looked_up(lefts, lists, key_of(list(wanted)), how, name)
    pairs = found.then("explode", found.step.label, column=_MATCH, keeps_empty=how == "left")
    return _unpacked(pairs, left, right, keyed=left)


def _numbered(lists: Node, left: Node) -> str | None:
    """Name the lists if an earlier join of the left side has others with their usual name."""
    usual, earlier = lists.step.shape.name, left.program._steps.ordered(left.step)
    namesakes = {step for step in earlier if step.kind == "aggregate" and step is not lists.step}
    names = [step.name for step in namesakes if step.shape.name == usual]
    return f"{legal_name(usual)}-{len(names) + 1}" if "" in names else None


def _parts(key: Columns) -> dict[str, Expr]:
    """Name the parts of a key so that their state differs from that of a user's `group_by`."""
    return {f"{name}_matched": part for name, part in key}


def _packed(side: Side, name: str) -> Expr:
    """Return a row as one column, so that the names of the two sides cannot clash."""
    return struct(*side.node.names).alias(name)


def _unpacked(pairs: Node, left: Side, right: Side, *, keyed: Side) -> Node:
    columns = [
        (name, column(packed).struct.field(own))
        for packed, side in ((_LEFT, left), (_MATCH, right))
        for name, own in side.columns.items()
    ]
    names = [name for name, _ in columns]
    renamed = _key_names(pairs, keyed, names)
    options: dict[str, Any] = {"key_names": renamed} if renamed else {}
    label = labelled("select", names)
    return pairs.then("select", label, columns=columns, keeps_others=False, **options)


def _key_names(pairs: Node, keyed: Side, columns: list[str]) -> dict[str, str]:
    """Rename the parts of the key whose names the result gives to the other side's columns."""
    parts = [part.name for part in pairs.step.shape.key]
    in_result = {own: name for name, own in keyed.columns.items()}
    renamed = {}
    for part in parts:
        name = in_result.get(part, part)
        if part in columns and part not in keyed.node.names:
            name = f"{part}_key"
            while name in columns or name in parts:
                name += "_"
        if name != part:
            renamed[part] = name
    return renamed
