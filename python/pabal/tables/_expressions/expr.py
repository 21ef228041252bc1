"""`Expr`: a computation over columns, as a tree that the core checks and runs.

`cpp/bindings/streams/expression_object.cc` reads the tree. `expression_functions` has the functions
that start one.
"""

from __future__ import annotations

import builtins
from collections.abc import Iterable
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from enum import Enum
from numbers import Integral
from typing import Literal, NamedTuple, NoReturn, TypeAlias
from uuid import UUID

from pabal import _core
from pabal.tables._expressions.dtypes import SCALAR_TYPES, column_type
from pabal.tables._expressions.namespaces import (
    DateTimeFunctions,
    ListFunctions,
    StringFunctions,
    StructFunctions,
)
from pabal.tables._expressions.window_functions import LookingBack
from pabal._rows.column_types import Type

Scalar: TypeAlias = (
    bool | int | Decimal | float | str | bytes | date | time | timedelta | UUID | Enum | None
)

_EPOCH = datetime(1970, 1, 1, tzinfo=timezone.utc)
_MICROSECOND = timedelta(microseconds=1)


class Expr(LookingBack):
    """A computation that gives a value for each row. Names and behavior are those of Polars.

    Start one with `col`, `lit`, `when` or `record`, and combine it with ``+ - * / // % **``,
    comparisons, and ``& | ~``. An operation on a null gives null. Types are checked when the
    expression is given to a step. docs/reference/expressions.md lists all methods.

    Examples
    --------
    >>> from pabal.streams import col
    >>> (col("price") * col("quantity")).round(2) > 100
    (col("price") * col("quantity")).round(2) > 100
    """

    __slots__ = ("_arguments", "_function", "_name", "_type", "_value")

    def __init__(
        self,
        function: builtins.str,
        arguments: Iterable[Expr] = (),
        *,
        value: float | builtins.str | bytes | None = None,
        type: Type | None = None,
        name: builtins.str | None = None,
    ) -> None:
        # The first four are the fields of `Expression` in cpp/columns/expression.h.
        self._function = function
        self._arguments = tuple(arguments)
        self._value = value
        self._type = type
        self._name: builtins.str = self._arguments[0]._name if name is None else name

    def _call(self, function: builtins.str, *arguments: IntoExpr, **options: Scalar) -> Expr:
        return call(function, self, *arguments, **options)

    def _call_by(
        self, function: builtins.str, by: IntoExpr | Iterable[IntoExpr], **options: Scalar
    ) -> Expr:
        """Apply a function to this and to other columns, which a `str` names."""
        others = by if isinstance(by, Iterable) and not isinstance(by, builtins.str) else [by]
        return call(function, self, *map(column_or_literal, others), **options)

    def _with_arguments(self, arguments: Iterable[Expr]) -> Expr:
        return Expr(self._function, arguments, value=self._value, type=self._type, name=self._name)

    def __repr__(self) -> builtins.str:
        return _core.expression_text(self)

    def __bool__(self) -> NoReturn:
        raise TypeError(
            "an expression has no truth value: write & for 'and', | for 'or', ~ for 'not' and "
            "is_in for 'in', with parentheses around comparisons, as in "
            '(col("a") > 1) & (col("b") < 2)'
        )

    def __add__(self, other: IntoExpr) -> Expr:
        return call("add", self, other)

    def __radd__(self, other: IntoExpr) -> Expr:
        return call("add", other, self)

    def __sub__(self, other: IntoExpr) -> Expr:
        return call("subtract", self, other)

    def __rsub__(self, other: IntoExpr) -> Expr:
        return call("subtract", other, self)

    def __mul__(self, other: IntoExpr) -> Expr:
        return call("multiply", self, other)

    def __rmul__(self, other: IntoExpr) -> Expr:
        return call("multiply", other, self)

    def __truediv__(self, other: IntoExpr) -> Expr:
        return call("divide", self, other)

    def __rtruediv__(self, other: IntoExpr) -> Expr:
        return call("divide", other, self)

    def __floordiv__(self, other: IntoExpr) -> Expr:
        return call("floor_divide", self, other)

    def __rfloordiv__(self, other: IntoExpr) -> Expr:
        return call("floor_divide", other, self)

    def __mod__(self, other: IntoExpr) -> Expr:
        return call("modulo", self, other)

    def __rmod__(self, other: IntoExpr) -> Expr:
        return call("modulo", other, self)

    def __pow__(self, other: IntoExpr) -> Expr:
        return call("pow", self, other)

    def __rpow__(self, other: IntoExpr) -> Expr:
        return call("pow", other, self)

    def __and__(self, other: IntoExpr) -> Expr:
        return call("and", self, other)

    def __rand__(self, other: IntoExpr) -> Expr:
        return call("and", other, self)

    def __or__(self, other: IntoExpr) -> Expr:
        return call("or", self, other)

    def __ror__(self, other: IntoExpr) -> Expr:
        return call("or", other, self)

    def __eq__(self, other: IntoExpr) -> Expr:  # type: ignore[override]
        return call("equal", self, other)

    def __ne__(self, other: IntoExpr) -> Expr:  # type: ignore[override]
        return call("not_equal", self, other)

    def __lt__(self, other: IntoExpr) -> Expr:
        return call("less", self, other)

    def __le__(self, other: IntoExpr) -> Expr:
        return call("less_equal", self, other)

    def __gt__(self, other: IntoExpr) -> Expr:
        return call("greater", self, other)

    def __ge__(self, other: IntoExpr) -> Expr:
        return call("greater_equal", self, other)

    def __neg__(self) -> Expr:
        return call("negate", self)

    def __invert__(self) -> Expr:
        return call("not", self)

    def __abs__(self) -> Expr:
        return call("abs", self)

    def alias(self, name: builtins.str) -> Expr:
        """Name the resulting column. By default it has the name of the first column read."""
        if not isinstance(name, builtins.str):
            raise TypeError(f"alias takes a str, not {type(name).__name__}")
        return Expr(self._function, self._arguments, value=self._value, type=self._type, name=name)

    def cast(self, dtype: object, *, strict: bool = True) -> Expr:
        """Convert to a class such as `int`, `Decimal` or `date`, or to a type with this name.

        A dtype of Polars works too. A value that cannot be converted fails its row, or becomes null
        if `strict` is false. So does a conversion from or to a decimal that would lose digits.

        Examples
        --------
        >>> from pabal.streams import col
        >>> col("price").round(2).cast("decimal(8,2)")
        col("price").round(2).cast("decimal(8,2)")
        """
        options = _options(strict=None if strict else False)
        return Expr("cast", [self, *options], type=column_type(dtype))

    def is_null(self) -> Expr:
        """Return whether the value is null."""
        return call("is_null", self)

    def is_not_null(self) -> Expr:
        """Return whether the value is not null."""
        return call("is_not_null", self)

    def is_nan(self) -> Expr:
        """Return whether the number is NaN."""
        return call("is_nan", self)

    def fill_null(self, value: IntoExpr) -> Expr:
        """Replace nulls with `value`."""
        return call("fill_null", self, value)

    def is_in(self, other: Expr | Iterable[Scalar]) -> Expr:
        """Return whether the value is among the given ones, or in a column of lists."""
        if isinstance(other, Expr):
            return call("list.contains", other, self, nulls_equal=False).alias(self._name)
        if isinstance(other, builtins.str | bytes) or not isinstance(other, Iterable):
            raise TypeError(f"is_in takes a collection or an expression, not {other!r}")
        # State is tagged with the text of expressions, so the order of a set must not show.
        values = sorted(other, key=repr) if isinstance(other, set | frozenset) else other
        return call("is_in", self, *values)

    def is_between(
        self,
        lower_bound: IntoExpr,
        upper_bound: IntoExpr,
        closed: Literal["both", "left", "right", "none"] = "both",
    ) -> Expr:
        """Return whether the value lies between the bounds. A `str` names a column."""
        if closed not in ("both", "left", "right", "none"):
            raise ValueError(f"closed must be 'both', 'left', 'right' or 'none', not {closed!r}")
        lower, upper = column_or_literal(lower_bound), column_or_literal(upper_bound)
        return call(
            "and",
            call("greater_equal" if closed in ("both", "left") else "greater", self, lower),
            call("less_equal" if closed in ("both", "right") else "less", self, upper),
        )

    def abs(self) -> Expr:
        """Return the absolute value of a number or duration."""
        return call("abs", self)

    def round(
        self,
        decimals: int = 0,
        mode: Literal["half_to_even", "half_away_from_zero", "to_zero"] = "half_to_even",
    ) -> Expr:
        """Round to `decimals` digits after the point, which become the scale of a decimal.

        SQL's ``round`` is the mode "half_away_from_zero".
        """
        return call("round", self, decimals, mode=None if mode == "half_to_even" else mode)

    def floor(self) -> Expr:
        """Round down. A float stays a float."""
        return call("floor", self)

    def ceil(self) -> Expr:
        """Round up. A float stays a float."""
        return call("ceil", self)

    def clip(self, lower_bound: IntoExpr = None, upper_bound: IntoExpr = None) -> Expr:
        """Replace a value outside the bounds with the bound. A `str` names a column."""
        return call("clip", self, column_or_literal(lower_bound), column_or_literal(upper_bound))

    def sqrt(self) -> Expr:
        """Return the square root."""
        return call("sqrt", self)

    def log(self, base: float | Expr | None = None) -> Expr:
        """Return the logarithm, by default the natural one."""
        return call("log", self) if base is None else call("log", self, base)

    def exp(self) -> Expr:
        """Return e to the power of the value."""
        return call("exp", self)

    def pow(self, exponent: float | builtins.str | Expr) -> Expr:
        """Raise to a power, like ``**``. A `str` names a column."""
        return call("pow", self, column_or_literal(exponent))

    @property
    def str(self) -> StringFunctions:
        """The functions of texts."""
        return StringFunctions(self)

    @property
    def dt(self) -> DateTimeFunctions:
        """The functions of dates, times, timestamps and durations."""
        return DateTimeFunctions(self)

    @property
    def list(self) -> ListFunctions:
        """The functions of lists."""
        return ListFunctions(self)

    @property
    def struct(self) -> StructFunctions:
        """The functions of structures."""
        return StructFunctions(self)


IntoExpr: TypeAlias = Expr | Scalar


def call(function: str, *arguments: IntoExpr, **options: Scalar) -> Expr:
    """Apply a function of the core. Options that are None keep their defaults."""
    given = [one if isinstance(one, Expr) else literal(one) for one in arguments]
    return Expr(function, given + _options(**options))


def _options(**options: Scalar) -> list[Expr]:
    return [
        Expr("option", [literal(value)], value=name)
        for name, value in options.items()
        if value is not None
    ]


def column(name: str) -> Expr:
    """Return the expression that reads a column."""
    return Expr("col", value=name, name=name)


def column_or_literal(value: IntoExpr) -> Expr:
    """Return `value` as an expression. A `str` names a column."""
    if isinstance(value, Expr):
        return value
    return (
        column(value) if isinstance(value, str) and not isinstance(value, Enum) else literal(value)
    )


class NaiveTime(Expr):
    """A `datetime` without a zone. A stream program takes it for UTC, but a filter does not."""

    __slots__ = ()


def literal(value: object) -> Expr:
    """Return the expression for a constant."""
    if isinstance(value, Enum):
        return literal(value.value)
    if value is None:
        return Expr("lit", name="literal")
    if isinstance(value, Integral) and not isinstance(value, int):
        value = int(value)  # Such as NumPy's.
    if isinstance(value, UUID):
        return Expr("lit", value=str(value), type=Type("text", form="uuid"), name="literal")
    kind = next((kind for cls, kind in SCALAR_TYPES.items() if isinstance(value, cls)), None)
    stored = _stored(value)
    if not isinstance(stored, int | float | str | bytes):
        if hasattr(value, "then"):
            raise TypeError("when(...) needs a .then(...) before it can be used")
        hint = "; use map to call a function" if callable(value) else ""
        raise TypeError(
            f"cannot use a {type(value).__name__} in an expression: expected an expression, None, "
            "bool, int, Decimal, float, str, bytes, datetime, date, time, timedelta, UUID or "
            f"Enum{hint}"
        )
    if isinstance(stored, int) and not -(2**63) <= stored < 2**63:
        raise ValueError(f"cannot use {value!r} in an expression: it does not fit into 64 bits")
    is_naive = isinstance(value, datetime) and value.utcoffset() is None
    return (NaiveTime if is_naive else Expr)("lit", value=stored, type=kind, name="literal")


def _stored(value: object) -> object:
    """Return a constant as its column keeps it."""
    if isinstance(value, datetime):
        aware = value if value.utcoffset() is not None else value.replace(tzinfo=timezone.utc)
        return (aware - _EPOCH) // _MICROSECOND
    if isinstance(value, date):
        return (value - _EPOCH.date()).days
    if isinstance(value, time):
        if value.tzinfo is not None:
            raise ValueError(f"cannot use {value!r} in an expression: a time has no time zone")
        return _stored(datetime.combine(_EPOCH, value))
    if isinstance(value, timedelta):
        return value // _MICROSECOND
    return str(value) if isinstance(value, Decimal) else value


class Tree(NamedTuple):
    """The structure of an expression, for packages that translate it."""

    function: str
    arguments: tuple[Tree, ...]
    value: float | str | bytes | None
    type: Type | None
    expression: Expr


def tree_of(expression: Expr) -> Tree:
    """Return the structure of an expression."""
    arguments = tuple(map(tree_of, expression._arguments))
    return Tree(expression._function, arguments, expression._value, expression._type, expression)
