"""What is known about the columns of a table that a join compares, and that table's key."""

from collections.abc import Sequence
from typing import NamedTuple

from pabal._rows.column_types import Type
from pabal.streams._building.lineage import (
    Origin,
    columns_in,
    is_record_key,
    key_origins,
    origin_of,
)
from pabal.streams._building.node import Columns
from pabal.streams._building.steps import Step
from pabal.tables._expressions.expr import Expr, column
from pabal.tables._expressions.functions import when

__all__ = ["KeyCheck", "KeyMatch"]

_SPELLED_AS_TEXT = {"integer", "decimal", "text", "date"}
_CONVERTIBLE = ({"integer", "decimal", "real", "text"}, {"date", "timestamp", "text"})


class KeyCheck(NamedTuple):
    """Columns that must equal the key in each row of a join's input; see cpp/streams/program.h."""

    side: int
    written: Columns
    types: Sequence[tuple[Type, Type]]  # Of each column, and of what it is compared with.
    message: str

    @property
    def columns(self) -> Columns:
        """The columns in the types that spell the key, since 7.0 equals the key 7."""
        is_single = len(self.written) == 1
        parts = zip(self.written, self.types, strict=True)
        return [(name, _as_type(part, *types, is_single)) for (name, part), types in parts]


def _as_type(value: Expr, own: Type, wanted: Type, is_single: bool) -> Expr:
    """Return a value as a key of another type spells it; null if that type does not hold it."""
    kinds = {own.kind, wanted.kind}
    is_spelled_alike = len(kinds) == 1 or (is_single and kinds <= _SPELLED_AS_TEXT)
    if is_spelled_alike or not any(kinds <= family for family in _CONVERTIBLE):
        return value
    converted = value.cast(wanted.name, strict=False)
    return when(converted.cast(own.name, strict=False) == value).then(converted).otherwise(None)


class KeyMatch:
    """Compares columns with the key of a table. Those that the table lacks stand for its key.

    Attributes
    ----------
    order : list of int
        The indexes of the columns, in the order of the key.
    is_key : bool
        They are proven to hold the key.
    is_unseen : bool
        Only the rows can tell: the program does not say which columns the key has, or a Python
        function has returned them.
    is_other : bool
        They are other columns of the rows that the key is from.
    may_be_key : bool
        Their names or their unknown values allow that they hold the key.
    is_ruled_out : bool
        They are other columns, or too many or too few for the key.
    """

    def __init__(self, table: Step, columns: Columns, declared_key: Sequence[Origin] = ()) -> None:
        self._table, self.columns = table, columns
        key, names = declared_key or key_origins(table), [part.name for part in table.shape.key]
        given = [name for name, _ in columns]
        origins = {
            index: origin_of(table, part)
            for index, (_, part) in enumerate(columns)
            if (read := columns_in(part)) and read <= {*table.names}
        }
        self.has_all = len(origins) == len(columns)
        self.order = list(range(len(columns)))
        if len({*key}) == len(columns) and {*origins.values()} == {*key}:
            self.order.sort(key=lambda index: key.index(origins[index]))
        elif sorted(given) == sorted(names):
            self.order.sort(key=lambda index: names.index(given[index]))
        parts = zip(self.order, key, names or [""], strict=False)
        unproven = [(origins[i], part, n) for i, part, n in parts if origins.get(i, part) != part]
        fits = len(key) == len(columns)
        is_unnamed = not any(part.is_computed or part.name in part.step.names for part in key)
        are_read = not any(origin.is_computed for origin in origins.values())
        are_returned = fits and all(
            origin.step.call and origin.step.inputs for origin, _, _ in unproven
        )
        keep_names = are_returned and all(origin.name == name for origin, _, name in unproven)

        self.is_key = not origins or (fits and not unproven)
        self.is_unseen = are_read and (keep_names or (is_unnamed and (fits or len(key) == 1)))
        self.is_other = (are_read and not is_unnamed) and any(
            origin.step is part.step and origin.name != part.name and not part.is_computed
            for origin, part, _ in unproven
        )
        are_cast = fits and all(origin[:3] == part[:3] for origin, part, _ in unproven)
        is_plausible = is_unnamed or are_returned or are_cast or sorted(given) == sorted(names)
        self.may_be_key = self.is_key or (is_plausible and not self.is_other)
        self.is_ruled_out = not self.may_be_key and (self.is_other or not fits)

    def names_key(self, *, in_order: bool) -> bool:
        """Return whether the columns are spelled as the key. A source's key has no set order."""
        shape = self._table.shape
        given = [repr(part) for _, part in self.columns]
        own = [repr(column(part.name)) for part in shape.key]
        if in_order:
            is_named = given == own and self.order == sorted(self.order)
        else:
            is_named = given == own or (shape.is_key_read and sorted(given) == sorted(own))
        return is_named or is_record_key(self.columns)

    def in_key_order(self, columns: Columns) -> Columns:
        """Return the columns of either side in the order of this key."""
        return [columns[i] for i in self.order] if len(columns) == len(self.order) else columns

    def checks(self, side: int, sought: Sequence[Type] = ()) -> list[KeyCheck]:
        """Return what a join by the key has to check, so that it equals one by the columns.

        ``sought`` are the types of the values that it looks up; by default those of the key.
        """
        if self.is_key or not self.has_all:
            return []
        columns = self.in_key_order(self.columns)
        own = [self._table.type_of(part) for _, part in columns]
        wanted = sought or [part.type for part in self._table.shape.key]
        types = list(zip(own, wanted if len(wanted) == len(own) else own, strict=True))
        return [KeyCheck(side, columns, types, self.advice())]

    def advice(self) -> str:
        """Say what to do if a join needs the key, and the columns do not hold it."""
        table, names = self._table.shape.name, [name for name, _ in self.columns]
        given = repr(names[0] if len(names) == 1 else names)
        return (
            f"a join compares {given} of {table}, which is not its key, but a table is looked up "
            "by its key. To compare the columns, swap the sides, aggregate the table after "
            f"group_by({given}), or join two tables by a right_on= that is not named like the key; "
            f"if you mean the key, write left_on={given} alone"
        )
