"""Turns the arguments of `select`, `agg` and similar steps into named columns."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

from pabal.tables._expressions.expr import Expr, IntoExpr, call, column, column_or_literal

_AGGREGATES = frozenset(
    {"all", "any", "count", "first", "last", "len", "max", "mean", "min", "n_unique"}
    | {"std", "sum", "var", "first_non_null", "last_non_null"}
    | {"approx_n_unique", "median", "quantile"}
)
# Their argument is a structure of the value and the columns that order it.
_BOXED = frozenset(
    {"implode", "unique", "top_k", "bottom_k", "top_k_by", "bottom_k_by", "max_by", "min_by"}
)


class Aggregation(NamedTuple):
    """An aggregate as the core computes it; see `cpp/columns/accumulator.h`."""

    name: str
    function: str
    argument: Expr | None  # None for "len".
    # See `AggregateOptions` in `cpp/columns/collector.h`.
    k: int = 0
    quantile: float = 0.5
    interpolation: str = "linear"
    reverse: Sequence[bool] = ()


def output_name(expression: Expr) -> str:
    """Return the name of the resulting column: its alias, or that of the first column read."""
    return expression._name


def flattened(exprs: Iterable[IntoExpr | Iterable[IntoExpr]]) -> list[Expr]:
    """Return the expressions of arguments that may be lists. A `str` names a column."""
    found: list[Expr] = []
    for one in exprs:
        if isinstance(one, Iterable) and not isinstance(one, str | bytes):
            found += map(column_or_literal, one)
        else:
            found.append(column_or_literal(one))
    return found


def named_expressions(
    *exprs: IntoExpr | Iterable[IntoExpr], **named: IntoExpr
) -> list[tuple[str, Expr]]:
    """Return each expression with the name of its column. A `str` names a column.

    Raises
    ------
    ValueError
        If a name occurs twice.
    """
    columns = [(output_name(one), one) for one in flattened(exprs)]
    columns += [(name, column_or_literal(one)) for name, one in named.items()]
    seen = set()
    for name, _ in columns:
        if name in seen:
            raise ValueError(f"two columns are named {name!r}; rename one with alias or a keyword")
        seen.add(name)
    return columns


def split_aggregates(
    columns: Sequence[tuple[str, Expr]],
) -> tuple[list[Aggregation], list[tuple[str, Expr]] | None]:
    """Split the columns of an `agg` into aggregations and a `select` that follows them.

    The `select` is None if each column is a single aggregate. Otherwise it has an entry for each of
    `columns`. The aggregates that it combines are named by their text, so that their state keeps
    its name when the program changes.

    Raises
    ------
    TypeError
        If a column is read outside of an aggregate, or if aggregates are nested.
    """
    aggregations: dict[str, Aggregation] = {}
    selected = []
    is_composite = False

    def extracted(part: Expr, whole: Expr) -> Expr:
        if is_aggregate(part):
            hidden = repr(part)
            aggregations[hidden] = aggregation(hidden, part)
            return column(hidden)
        if part._function == "col":
            raise TypeError(
                f"{whole!r} in agg reads {part!r} without aggregating it; add an aggregate such as "
                ".sum(), .last() or .implode()"
            )
        return part._with_arguments(extracted(one, whole) for one in part._arguments)

    for name, written in columns:
        repr(written)  # Refuses a tree that is too deep for the recursion below.
        expression = without_filters(written)
        if is_aggregate(expression):
            aggregations[name] = aggregation(name, expression)
            selected.append((name, column(name)))
        else:
            selected.append((name, extracted(expression, written)))
            is_composite = True
    return list(aggregations.values()), selected if is_composite else None


def is_aggregate(expression: Expr) -> bool:
    """Return whether the outermost function of an expression aggregates."""
    return expression._function in _AGGREGATES or expression._function in _BOXED


def is_total(expression: Expr) -> bool:
    """Return whether an expression aggregates all rows, as opposed to those of a window."""
    if expression._function in ("over", "rolling"):
        return False
    return is_aggregate(expression) or any(map(is_total, expression._arguments))


def options_of(expression: Expr) -> dict[str, Any]:
    """Return the keyword arguments of the outermost function of an expression."""
    options = (one for one in expression._arguments if one._function == "option")
    return {str(one._value): one._arguments[0]._value for one in options}


def aggregation(name: str, aggregate: Expr) -> Aggregation:
    """Return an aggregate of `without_filters` as the core takes it."""
    if any(map(_has_aggregate, aggregate._arguments)):
        raise TypeError(f"{aggregate!r} aggregates an aggregate; use a second group_by for that")
    function, options = aggregate._function, options_of(aggregate)
    if function not in _BOXED:
        argument = None if function == "len" else aggregate._arguments[0]
        return Aggregation(name, function, argument, **options)
    value, *by = (one for one in aggregate._arguments if one._function != "option")
    if function.endswith("_by"):  # As in Polars, they may repeat the filter of the value.
        by = [_unfiltered(one, value) for one in by]
    directions = options.pop("reverse", "n")
    reverse = [letter == "y" for letter in directions] * (len(by) if len(directions) == 1 else 1)
    if len(reverse) != len(by) or (function.endswith("_by") and not by):
        raise ValueError(f"{function} needs a column to order by, and one reverse= for each or all")
    value, condition = value._arguments if value._function == "filter" else (value, None)
    fields = [Expr("field", [one], value=f"_{index}") for index, one in enumerate([value, *by])]
    boxed = Expr("struct", fields)
    argument = boxed if condition is None else call("when", condition, boxed)
    return Aggregation(name, function, argument, reverse=reverse, **options)


def _unfiltered(by: Expr, value: Expr) -> Expr:
    both_filter = by._function == value._function == "filter"
    is_same = both_filter and repr(by._arguments[1]) == repr(value._arguments[1])
    return by._arguments[0] if is_same else by


def _has_aggregate(expression: Expr) -> bool:
    return is_aggregate(expression) or any(map(_has_aggregate, expression._arguments))


def without_filters(expression: Expr) -> Expr:
    """Rewrite ``a.filter(c).sum()`` and the like, so that the other rows are ignored as nulls."""
    function, arguments = expression._function, expression._arguments
    if not is_aggregate(expression):
        return expression._with_arguments(map(without_filters, arguments))
    if not arguments or arguments[0]._function != "filter" or function in _BOXED:
        return expression
    value, condition = arguments[0]._arguments
    if function == "len":
        return call("when", condition, True).count()
    if function in ("first", "last"):
        # A structure is not null, even if the value in it is.
        boxed = Expr("struct", [Expr("field", [value], value="value")])
        return call(f"{function}_non_null", call("when", condition, boxed)).struct.field("value")
    kept = call("when", condition, value)
    if function.endswith("n_unique"):
        # Null counts as a value only if a row that meets the condition has it.
        has_null = call("when", condition, value.is_null()).any()
        return call(function, kept) - kept.is_null().any() + has_null
    return call(function, kept, *arguments[1:])
