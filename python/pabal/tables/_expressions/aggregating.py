"""The methods of `Expr` that aggregate the rows of a group."""

from collections.abc import Iterable, Sequence
from typing import Literal, get_args

from pabal._base.arguments import flag, whole
lazy from pabal.tables._expressions.expr import Expr, IntoExpr, Scalar

type By = Expr | str | Iterable[Expr | str]
Interpolation = Literal["nearest", "lower", "higher", "midpoint", "linear"]


class Aggregating:
    """A part of `Expr`. These methods are for `Grouped.agg`, and for `Expr.over` with a window."""

    __slots__ = ()

    def _call(self, function: str, *arguments: IntoExpr, **options: Scalar) -> Expr:
        raise NotImplementedError

    def _call_by(self, function: str, by: By, **options: Scalar) -> Expr:
        raise NotImplementedError

    def filter(self, condition: Expr) -> Expr:
        """Let the aggregate that follows see only the rows that meet `condition`.

        Examples
        --------
        >>> from pabal.streams import col
        >>> refunds = col("amount").filter(col("amount") < 0).sum()
        """
        return self._call_by("filter", [condition])

    def drop_nulls(self) -> Expr:
        """Let the aggregate that follows see only the values that are not null."""
        return self.filter(self._call("is_not_null"))

    def count(self) -> Expr:
        """Aggregate to the number of values that are not null."""
        return self._call("count")

    def len(self) -> Expr:
        """Aggregate to the number of rows."""
        return self._call("len")

    def sum(self) -> Expr:
        """Aggregate to the sum."""
        return self._call("sum")

    def mean(self) -> Expr:
        """Aggregate to the arithmetic mean."""
        return self._call("mean")

    def min(self) -> Expr:
        """Aggregate to the smallest value."""
        return self._call("min")

    def max(self) -> Expr:
        """Aggregate to the greatest value."""
        return self._call("max")

    def first(self) -> Expr:
        """Aggregate to the value of the row with the earliest timestamp."""
        return self._call("first")

    def last(self) -> Expr:
        """Aggregate to the value of the row with the latest timestamp."""
        return self._call("last")

    def std(self) -> Expr:
        """Aggregate to the standard deviation of a sample."""
        return self._call("std")

    def var(self) -> Expr:
        """Aggregate to the variance of a sample."""
        return self._call("var")

    def any(self) -> Expr:
        """Aggregate to whether any value is true."""
        return self._call("any")

    def all(self) -> Expr:
        """Aggregate to whether no value is false."""
        return self._call("all")

    def n_unique(self) -> Expr:
        """Aggregate to the number of different values."""
        return self._call("n_unique")

    def approx_n_unique(self) -> Expr:
        """Aggregate to about that number, in at most 8 KiB for each group.

        It is exact up to 1,024 values. Above, its standard error is 1.1 %.
        """
        return self._call("approx_n_unique")

    def median(self) -> Expr:
        """Aggregate to the middle value, or the mean of the two in the middle."""
        return self._call("median")

    def quantile(self, quantile: float, interpolation: Interpolation = "nearest") -> Expr:
        """Aggregate to the value below which this share of the values lie.

        Examples
        --------
        >>> from pabal.streams import col
        >>> p99 = col("latency").quantile(0.99)
        """
        if not isinstance(quantile, int | float) or not 0 <= quantile <= 1:
            raise ValueError(f"quantile must be between 0 and 1, not {quantile!r}")
        if interpolation not in get_args(Interpolation):
            names = ", ".join(get_args(Interpolation))
            raise ValueError(f"interpolation must be one of {names}, not {interpolation!r}")
        return self._call("quantile", quantile=float(quantile), interpolation=interpolation)

    def implode(self) -> Expr:
        """Aggregate to the list of all values, in the order of their timestamps."""
        return self._call("implode")

    def unique(self) -> Expr:
        """Aggregate to the sorted list of the different values."""
        return self._call("unique")

    def top_k(self, k: int = 5) -> Expr:
        """Aggregate to the list of the `k` greatest values, greatest first."""
        return self._call("top_k", k=whole(k, "k", 1))

    def bottom_k(self, k: int = 5) -> Expr:
        """Aggregate to the list of the `k` smallest values, smallest first."""
        return self._call("bottom_k", k=whole(k, "k", 1))

    def top_k_by(self, by: By, k: int = 5, *, reverse: bool | Sequence[bool] = False) -> Expr:
        """Aggregate to the values of the `k` rows that are greatest in `by`. Earlier rows win ties.

        `reverse` turns the order of all columns of `by` around, or that of each.

        Examples
        --------
        >>> from pabal.streams import struct
        >>> best = struct("bidder", "price").top_k_by("price", 10)
        """
        return self._call_by("top_k_by", by, k=whole(k, "k", 1), reverse=_directions(reverse))

    def bottom_k_by(self, by: By, k: int = 5, *, reverse: bool | Sequence[bool] = False) -> Expr:
        """Like `top_k_by`, for the rows that are smallest in `by`."""
        return self._call_by("bottom_k_by", by, k=whole(k, "k", 1), reverse=_directions(reverse))

    def max_by(self, by: By) -> Expr:
        """Aggregate to the value of the row that is greatest in `by`. The earliest wins a tie.

        Examples
        --------
        >>> from pabal.streams import col
        >>> winner = col("bidder").max_by("price")
        """
        return self._call_by("max_by", by)

    def min_by(self, by: By) -> Expr:
        """Like `max_by`, for the row that is smallest in `by`."""
        return self._call_by("min_by", by)


def _directions(reverse: bool | Sequence[bool]) -> str | None:
    """Return ``reverse`` as an option, which is a scalar: "y" or "n" for each column."""
    flags = [
        flag(one, "reverse") for one in (reverse if isinstance(reverse, Sequence) else [reverse])
    ]
    return "".join("y" if one else "n" for one in flags) if any(flags) else None
