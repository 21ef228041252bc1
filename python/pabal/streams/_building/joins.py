"""Turns the arguments of `join` into one of the engine's four joins."""

from __future__ import annotations

import contextlib
import math
from dataclasses import dataclass, replace
from typing import Literal, get_args

from pabal._base.arguments import text
from pabal._base.duration import Duration
from pabal._base.plurals import counted
from pabal.streams._building.key_match import KeyMatch
from pabal.streams._building.lineage import columns_in, origin_of, right_name
from pabal.streams._building.matching import Side, by_left_key, by_lists
from pabal.streams._building.node import Columns, Exprs, Node, key_of, late_topic
from pabal.tables._expressions.expr import column
from pabal.tables._expressions.windows import microseconds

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
    nulls_equal: bool = False  # Only for a full join of two keys.

    def __post_init__(self) -> None:
        if self.how not in get_args(How):
            raise ValueError(f"how must be 'inner', 'left' or 'full', not {self.how!r}")
        text(self.suffix, "suffix")

    def of_streams(
        self,
        left_on: Exprs,
        right_on: Exprs,
        within: Within,
        grace: Duration | None,
        late: str | None,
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
            grace=0 if grace is None else microseconds(grace, "grace"),
            lacks_grace=grace is None and (before, after) != (None, None),
            late_topic=late_topic(late),
        )

    def compared(self, on: Exprs, left_on: Exprs, right_on: Exprs) -> tuple[Columns, Columns]:
        """Return what the join compares on each side."""
        return (_key(left_on), _key(right_on)) if on is None else (_key(on), _key(on))

    def with_table(self, on: Exprs, left_on: Exprs, right_on: Exprs, wait: Duration) -> Node:
        """Add the join of a stream with a table, which is always looked up by its key."""
        left, right = self.compared(on, left_on, right_on)
        match, shape = KeyMatch(self.right.step, right), self.right.step.shape
        if on is None and not (match.names_key(in_order=False) or (match.has_all and match.is_key)):
            names = ", ".join(part.name for part in shape.key)
            raise ValueError(
                f"the table {shape.name} can only be joined by its key, which is "
                f"{f'({names})' if names else 'that of its records'}, not by "
                f"{', '.join(repr(part) for _, part in right)}; leave that out, name the columns "
                "of its key with table(..., key=), or group it by other columns"
            )
        if on is None and match.is_other:
            raise ValueError(
                f"the table {shape.name} can only be joined by its key, which its column "
                f"{', '.join(dict(right))} no longer holds; group it by that column, or leave "
                "right_on= out"
            )
        waited = microseconds(wait, "wait")
        return self._look_up("join_table", left, match, by_name=on is not None, wait=waited)

    def of_tables(self, on: Exprs, left_on: Exprs, right_on: Exprs) -> Node:
        """Add the join of two tables. Columns that hold a key only make it cheaper."""
        left, right = map(
            KeyMatch, (self.left.step, self.right.step), self.compared(on, left_on, right_on)
        )
        by_name = on is not None
        shared = [name for name, _ in right.columns] if by_name else []
        possible = [side for side in (left, right) if side.may_be_key]
        if self.how == "full":  # Only a join of two keys can do that.
            return self._cheapest(left, right, possible, shared, by_name=by_name)
        keyed = [side for side in (left, right) if side.is_key or side.is_unseen]
        earlier = self._earlier(left, right, shared)
        if earlier:  # Stored programs keep their columns; see `Node.copies`.
            added = earlier.names[len(self.left.names) :]
            shared = [name for name in shared if name + self.suffix not in added]
        try:
            return self._cheapest(left, right, keyed, shared, by_name=by_name)
        except ValueError:
            if not earlier or possible == keyed:
                raise
            # After a cast, the keys may be comparable although the columns are not.
            return self._cheapest(left, right, possible, shared, by_name=by_name)

    def hiding_copies(self, joined: Node, on: Exprs) -> Node:
        """Mark the right side's copies of the columns ``on``, which Polars leaves out."""
        named = {name for name, part in _key(on) if repr(part) == repr(column(name))}
        named &= {*self.left.names} & {*self.right.names}
        sides, added = (self.left.step, self.right.step), joined.names[len(self.left.names) :]
        copies = {name for name in added if right_name(sides, self.suffix, name) in named}
        return replace(joined, copies=joined.copies | copies)

    def without_copies(self, joined: Node, on: Exprs) -> Node:
        """Drop the right side's copy of a column in ``on`` that a bare key is declared to hold.

        The engine does so only for keys that are objects.
        """
        copies = set()
        for name, part in () if on is None else _key(on):
            if name not in self.right.names or not columns_in(part) <= {*self.right.names}:
                continue
            origin = origin_of(self.right.step, part)
            if (inferred := origin.step.options.get("inferred")) and origin.name in inferred.key:
                copies |= {name + self.suffix} - {*self.left.names, *self.right.names}
        copies &= {*joined.names}
        return joined.without(sorted(copies)) if copies else joined

    def _earlier(self, left: KeyMatch, right: KeyMatch, shared: list[str]) -> Node | None:
        """Return the join of the releases that took all but other columns for the key."""
        with contextlib.suppress(ValueError):  # They have refused it.
            own = origin_of(self.left.step, left.columns[0][1])
            other = origin_of(self.right.step, right.columns[0][1])
            is_alike = bool(shared) and {*own.step.names} == {*other.step.names}
            keyed = [side for side in (left, right) if not side.is_other] + [right] * is_alike
            return self._cheapest(left, right, keyed, shared, by_name=bool(shared))
        return None

    def _cheapest(
        self,
        left: KeyMatch,
        right: KeyMatch,
        keyed: list[KeyMatch],
        shared: list[str],
        *,
        by_name: bool,
    ) -> Node:
        """Add a join that uses the keys of the sides ``keyed``, and yields ``shared`` only once."""
        has_left_key = left in keyed and left.names_key(in_order=True)
        if has_left_key and right in keyed and right.names_key(in_order=True):
            checks = left.checks(0) + right.checks(1)
            return self._step("join_tables", checks=checks, pairs_nulls=self.nulls_equal)
        is_key = right in keyed and (by_name or right.names_key(in_order=False))
        if is_key or (by_name and not right.has_all):
            return self._look_up("join_foreign", left.columns, right, by_name=by_name)
        sides = self._sides(left.columns, right.columns, shared)
        # A key whose columns are not known cannot follow one of them to its new name.
        keeps_names = all(new == old for new, old in sides[1].columns.items())
        if self.how == "inner" and has_left_key and (self.right.step.shape.key or keeps_names):
            return by_left_key(*sides, left.checks(1), self.name)
        return by_lists(*sides, self.how, self.name)

    def _look_up(self, kind: str, left: Columns, right: KeyMatch, **options: object) -> Node:
        key = right.in_key_order(left)
        checks = right.checks(1, [self.left.step.type_of(part) for _, part in key])
        if not (right.has_all or right.is_key or right.is_unseen):
            options["refusal"] = right.advice()  # A row cannot be checked for a part of its key.
        joined = self._step(kind, key=key, checks=checks, **options)
        if "refusal" in options and right.is_ruled_out:
            raise ValueError(right.advice())
        return joined

    def _sides(self, left: Columns, right: Columns, shared: list[str]) -> tuple[Side, Side]:
        if len(left) != len(right):
            raise ValueError(
                f"left_on has {counted(len(left), 'column')}, but right_on has {len(right)}"
            )
        if self.how == "full":
            raise ValueError(
                "how='full' compares two keys, or columns of both tables; pass on=, or both "
                "left_on= and right_on="
            )
        own = self.left.names
        kept = [name for name in self.right.names if name not in shared]
        added = {name + self.suffix if name in own else name: name for name in kept}
        if len(added) < len(kept):
            raise ValueError(f"the suffix {self.suffix!r} gives two columns one name; use another")
        return Side(self.left, left, {name: name for name in own}), Side(self.right, right, added)

    def _step(self, kind: str, **options: object) -> Node:
        label = f"join({self.right.step.shape.name})"
        options.update(how=self.how, suffix=self.suffix)
        return self.left.then(
            kind, label, self.right, name=self.name, call=None, rows=None, **options
        )


def _key(on: Exprs) -> Columns:
    return key_of() if on is None else key_of(on)
