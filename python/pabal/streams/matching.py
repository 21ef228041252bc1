"""Joins two tables on columns that are not the key of the right one, by joins that are."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from pabal.streams.expressions.expr import Expr, column
from pabal.streams.expressions.functions import struct
from pabal.streams.grouped import as_table
from pabal.streams.node import Columns

if TYPE_CHECKING:
    from pabal.streams.joins import Join
    from pabal.streams.table import Table

__all__ = ["by_left_key", "by_lists"]

_LEFT, _RIGHT, _MATCH = "left row", "right row", "match"


def by_left_key(join: Join, right_key: Columns, left_out: set[str]) -> Table[Any]:
    """Let each right row look up its left row. The result has the keys of the right table."""
    parts = _parts(right_key)
    left = as_table(join.left).select(struct(*join.left.names).alias(_LEFT))
    right = as_table(join.right).select(struct(*join.right.names).alias(_RIGHT), **parts)
    pairs = right.join(left, left_on=list(parts), name=join.name)
    return _unpacked(join, pairs, _RIGHT, left_out)


def by_lists(join: Join, left_key: Columns, right_key: Columns, left_out: set[str]) -> Table[Any]:
    """Let each left row look up the list of its matches, and make a row of each of them."""
    parts = _parts(right_key)
    right = as_table(join.right).filter(*(part.is_not_null() for part in parts.values()))
    lists = right.group_by(**parts).agg(struct(*join.right.names).implode().alias(_MATCH))
    wanted = {f"left {name}": part for name, (_, part) in zip(parts, left_key, strict=True)}
    left = as_table(join.left).select(struct(*join.left.names).alias(_LEFT), **wanted)
    found = left.join(lists, left_on=list(wanted), how=join.how, name=join.name)._node
    pairs = found.then("explode", found.step.label, column=_MATCH, keeps_empty=join.how == "left")
    return _unpacked(join, as_table(pairs), _MATCH, left_out)


def _parts(key: Columns) -> dict[str, Expr]:
    """Name the parts of a key so that their state differs from that of a user's `group_by`."""
    return {f"{name}_matched": part for name, part in key}


def _unpacked(join: Join, pairs: Table[Any], right: str, left_out: set[str]) -> Table[Any]:
    own = join.left.names
    columns = [column(_LEFT).struct.field(name).alias(name) for name in own]
    for name in join.right.names:
        if name not in left_out:
            renamed = name + join.suffix if name in own else name
            columns.append(column(right).struct.field(name).alias(renamed))
    return pairs.select(columns)
