"""Turns the arguments of `join` into one of the engine's four joins."""

from __future__ import annotations

import math
from collections import Counter
from dataclasses import dataclass
from itertools import product
from typing import Literal, get_args

from pabal._base.arguments import text
from pabal._base.duration import Duration
from pabal._base.plurals import counted
from pabal.streams.key_watch import watch_key
from pabal.streams.lineage import Lineage, are_alike, is_record_key
from pabal.streams.matching import Side, by_left_key, by_lists
from pabal.streams.node import Columns, Exprs, Node, key_of, late_topic
from pabal.streams.windows import microseconds

How = Literal["inner", "left", "full"]
Within = Duration | tuple[Duration, Duration]


@dataclass(frozen=True)
class Join:
    """The arguments that all joins have."""

    left: Node
    right: Node
    how: How
    suffix: str
    name: str | None

    def __post_init__(self) -> None:
        if self.how not in get_args(How):
            raise ValueError(f"how must be 'inner', 'left' or 'full', not {self.how!r}")
        text(self.suffix, "suffix")

    def of_streams(
        self, left_on: Exprs, right_on: Exprs, within: Within, grace: Duration, late: str | None
    ) -> Node:
        """Add the join of two streams."""
        bounds = within if isinstance(within, tuple) else (within, within)
        if len(bounds) != 2:
            raise ValueError(f"within must be one duration, or (before, after), not {within!r}")
        before, after = (None if one == math.inf else microseconds(one, "within") for one in bounds)
        return self._step(
            "join_streams",
            left_key=_key(left_on),
            right_key=_key(right_on),
            before=before,
            after=after,
            grace=microseconds(grace, "grace"),
            late_topic=late_topic(late),
        )

    def with_table(self, on: Exprs, left_on: Exprs, right_on: Exprs, wait: Duration) -> Node:
        """Add the join of a stream with a table."""
        key = _in_key_order(self.right, on, left_on, right_on)
        waited = microseconds(wait, "wait")
        joined = self._step("join_table", key=key, by_name=on is not None, wait=waited)
        return watch_key(joined, self.right, _key(right_on if on is None else on))

    def of_tables(self, on: Exprs, left_on: Exprs, right_on: Exprs) -> Node:
        """Add the join of two tables, by their keys, by a foreign key, or by any columns."""
        left, right = (left_on, right_on) if on is None else (on, on)
        if _is_own_key(self.left, left) and _is_own_key(self.right, right):
            joined = watch_key(self._step("join_tables"), self.left, _key(left))
            return watch_key(joined, self.right, _key(right))
        if self._compares_other_columns(on, right_on):
            return self._of_any_columns(left, right, is_shared=on is not None)
        key = _in_key_order(self.right, on, left_on, right_on)
        joined = self._step("join_foreign", key=key, by_name=on is not None)
        return watch_key(joined, self.right, _key(right))

    def _compares_other_columns(self, on: Exprs, right_on: Exprs) -> bool:
        """Whether the right table is to be matched by something that is known not to be its key."""
        table, lineage = self.right.step, Lineage()
        given = _key(right_on if on is None else on)
        key = lineage.of_key(table)
        origins = [lineage.of_value(table, part) for _, part in given]
        has_its_parts = None not in key and bool(key) and Counter(origins) == Counter(key)
        if on is None:
            is_reordered = has_its_parts and _names_read_key(self.right, given)
            return not is_reordered and not _is_own_key(self.right, right_on)
        if is_record_key(given) or has_its_parts:
            return False
        # Rows may refer to rows of their own kind by a column, as employees do to their boss.
        pairs = product(lineage.sources(self.left.step), lineage.sources(table))
        if any(are_alike(*pair) for pair in pairs) or None in origins:
            return False
        return any(one and one.differs_from(part) for one, part in zip(origins, key, strict=False))

    def _of_any_columns(self, left_on: Exprs, right_on: Exprs, *, is_shared: bool) -> Node:
        left, right = _key(left_on), _key(right_on)
        if len(left) != len(right):
            raise ValueError(
                f"left_on has {counted(len(left), 'column')}, but right_on has {len(right)}"
            )
        if self.how == "full":
            raise ValueError(
                "only tables that are joined by their keys allow how='full'; use 'inner' or 'left'"
            )
        own, shared = self.left.names, dict(right if is_shared else ())
        kept = [name for name in self.right.names if name not in shared]
        added = {name + self.suffix if name in own else name: name for name in kept}
        if len(added) < len(kept):
            raise ValueError(f"the suffix {self.suffix!r} gives two columns one name; use another")
        sides = Side(self.left, left, {name: name for name in own}), Side(self.right, right, added)
        # A key whose columns are not known cannot follow one of them to its new name.
        keeps_names = bool(self.right.step.shape.key) or list(added) == kept
        if self.how == "inner" and _is_own_key(self.left, left_on) and keeps_names:
            return watch_key(by_left_key(*sides, self.name), self.left, left)
        return by_lists(*sides, self.how, self.name)

    def _step(self, kind: str, **options: object) -> Node:
        label = f"join({self.right.step.shape.name})"
        options.update(how=self.how, suffix=self.suffix)
        return self.left.then(
            kind, label, self.right, name=self.name, call=None, rows=None, **options
        )


def _key(on: Exprs) -> Columns:
    return key_of() if on is None else key_of(on)


def _is_own_key(table: Node, on: Exprs) -> bool:
    own = [repr(part) for _, part in key_of(field.name for field in table.step.shape.key)]
    has_its_names = [repr(part) for _, part in _key(on)] == own
    return is_record_key(_key(on)) or (has_its_names and not _overwritten(table, on))


def _overwritten(table: Node, on: Exprs) -> str | None:
    """Return a column of ``on`` that is named like a part of the key, but holds another column."""
    lineage, given = Lineage(), dict(_key(on))
    for field, part in zip(table.step.shape.key, lineage.of_key(table.step), strict=False):
        origin = lineage.of_value(table.step, given[field.name]) if field.name in given else None
        if origin and origin.differs_from(part):
            return field.name
    return None


def _in_key_order(table: Node, on: Exprs, left_on: Exprs, right_on: Exprs) -> Columns:
    """Return the columns by which a table is looked up, in the order of its key."""
    key, shape = _key(left_on if on is None else on), table.step.shape
    if overwritten := _overwritten(table, right_on):
        raise ValueError(
            f"the table {shape.name} can only be joined by its key, which its column {overwritten} "
            "no longer holds; group it by that column, or leave right_on= out"
        )
    given = _key(right_on if on is None else on)
    if len(key) == len(given) and _names_read_key(table, given):
        parts = {name: part for (name, _), part in zip(given, key, strict=True)}
        return [parts[field.name] for field in shape.key]
    _require_own_key(table, right_on)
    return key


def _names_read_key(table: Node, given: Columns) -> bool:
    """The order of a source's key is not in the program, so its columns may come in any order."""
    shape = table.step.shape
    names = sorted(name for name, _ in given)
    return shape.is_key_read and names == sorted(field.name for field in shape.key)


def _require_own_key(table: Node, on: Exprs) -> None:
    """Refuse to look up the rows of a table by anything but its key."""
    shape = table.step.shape
    given = [repr(part) for _, part in _key(on)]
    names = [field.name for field in shape.key]
    if not _is_own_key(table, on):
        key = f"({', '.join(names)})" if names else "that of its records"
        raise ValueError(
            f"the table {shape.name} can only be joined by its key, which is {key}, not by "
            f"{', '.join(given)}; leave that out, name the columns of its key with "
            "table(..., key=), or group it by other columns"
        )
