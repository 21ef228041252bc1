"""The methods of `Expr` that let a row see other rows of its stream."""

from collections.abc import Iterable
from typing import Any

from pabal._base.arguments import text, whole
from pabal._base.duration import Duration
from pabal.tables._expressions.aggregating import Aggregating
from pabal.tables._expressions.windows import Window, microseconds, sliding
lazy from pabal.tables._expressions.expr import Expr, IntoExpr


class LookingBack(Aggregating):
    """A part of `Expr`. These methods are for `select`, `with_columns` and `filter` of a stream.

    They see the rows of the whole stream, in one task, unless `over` names a key.
    """

    __slots__ = ()

    def over(
        self,
        *by: Expr | str | Iterable[Expr | str],
        window: Window | None = None,
        grace: Duration | None = None,
        name: str | None = None,
    ) -> Expr:
        """Compute this for each value of `by` apart. Each row stays a row, with its own key.

        In a table, an aggregate sees all rows with that value, or without `by` the whole table.

        Parameters
        ----------
        *by : str or expression
            The key. The results of a tumbling or hopping window can be compared with each other
            by ``"window_start"`` or ``"window_end"``, which needs no `window`.
        window : Window, optional
            For aggregates such as `max`: each row gets that of its `tumbling` window, once this has
            closed, or that of the `sliding` window which ends with it.
        grace : timedelta or float, optional
            How long rows wait for earlier ones. On a cluster, `window` and `rolling` need it.
        name : str, optional
            Names the state. Two branches of a stream with the same key need that.

        Examples
        --------
        >>> from pabal.streams import col, tumbling
        >>> balance = col("amount").cum_sum().over("account")
        >>> is_highest = col("price") == col("price").max().over("item", window=tumbling(60))
        """
        if window is not None and (not isinstance(window, Window) or not window.fits_each_row):
            raise TypeError(f"over() takes a tumbling or sliding window, not {window!r}")
        keys: list[Any] = [
            key for one in by for key in (one if isinstance(one, list | tuple) else [one])
        ]
        return self._call_by(
            "over",
            keys,
            grace=None if grace is None else microseconds(grace, "grace"),
            name=None if name is None else text(name, "name"),
            **({} if window is None else window.options()),
        )

    def shift(self, n: int = 1, *, fill_value: IntoExpr = None) -> Expr:
        """Return the value of the row that came `n` rows before, or else `fill_value`."""
        if isinstance(n, int) and n < 0:
            raise ValueError(f"a stream cannot look ahead, so n must be 0 or more, not {n}")
        return self._call("shift", whole(n, "n"), fill_value)

    def diff(self, n: int = 1) -> Expr:
        """Return the difference to the value that came `n` rows before."""
        return self._call("subtract", self.shift(n))

    def pct_change(self, n: int = 1) -> Expr:
        """Return that difference as a share of the earlier value."""
        return self.diff(n) / self.shift(n)

    def forward_fill(self) -> Expr:
        """Replace a null with the last value that was not null."""
        return self._call("forward_fill")

    def cum_sum(self) -> Expr:
        """Return the sum of the values so far. A null stays a null."""
        return self._call("cum_sum")

    def cum_min(self) -> Expr:
        """Like `cum_sum`, for the smallest value."""
        return self._call("cum_min")

    def cum_max(self) -> Expr:
        """Like `cum_sum`, for the greatest value."""
        return self._call("cum_max")

    def cum_count(self) -> Expr:
        """Return the number of values so far that are not null."""
        return self._call("cum_count")

    def rolling(self, index_column: Expr | str, *, period: Duration | str) -> Expr:
        """Compute these aggregates for the rows from `period` before each row up to its time.

        `index_column` is the event time: ``record.timestamp``, or the source's ``time=``. A row
        comes out when time has passed it, since later rows with the same time count too.

        Examples
        --------
        >>> from pabal.streams import col, record
        >>> cities = col("city").n_unique().rolling(record.timestamp, period="1h").over("card")
        """
        return self._call_by("rolling", [index_column], **sliding(period).options())

    def rolling_sum(self, window_size: int, *, min_samples: int | None = None) -> Expr:
        """Return the sum of the last `window_size` values.

        It is null until `min_samples` of them, by default all, are not null.
        """
        return self._rolling("sum", window_size, min_samples)

    def rolling_mean(self, window_size: int, *, min_samples: int | None = None) -> Expr:
        """Like `rolling_sum`, for the mean."""
        return self._rolling("mean", window_size, min_samples)

    def rolling_min(self, window_size: int, *, min_samples: int | None = None) -> Expr:
        """Like `rolling_sum`, for the smallest value."""
        return self._rolling("min", window_size, min_samples)

    def rolling_max(self, window_size: int, *, min_samples: int | None = None) -> Expr:
        """Like `rolling_sum`, for the greatest value."""
        return self._rolling("max", window_size, min_samples)

    def rolling_std(self, window_size: int, *, min_samples: int | None = None) -> Expr:
        """Like `rolling_sum`, for the standard deviation."""
        return self._rolling("std", window_size, min_samples)

    def rolling_var(self, window_size: int, *, min_samples: int | None = None) -> Expr:
        """Like `rolling_sum`, for the variance."""
        return self._rolling("var", window_size, min_samples)

    def rolling_median(self, window_size: int, *, min_samples: int | None = None) -> Expr:
        """Like `rolling_sum`, for the median."""
        return self._rolling("median", window_size, min_samples)

    def rolling_sum_by(self, by: Expr | str, window_size: Duration | str) -> Expr:
        """Return the sum of the values within `window_size` of each row; see `rolling`."""
        return self._call("sum").rolling(by, period=window_size)

    def rolling_mean_by(self, by: Expr | str, window_size: Duration | str) -> Expr:
        """Like `rolling_sum_by`, for the mean."""
        return self._call("mean").rolling(by, period=window_size)

    def rolling_min_by(self, by: Expr | str, window_size: Duration | str) -> Expr:
        """Like `rolling_sum_by`, for the smallest value."""
        return self._call("min").rolling(by, period=window_size)

    def rolling_max_by(self, by: Expr | str, window_size: Duration | str) -> Expr:
        """Like `rolling_sum_by`, for the greatest value."""
        return self._call("max").rolling(by, period=window_size)

    def rolling_std_by(self, by: Expr | str, window_size: Duration | str) -> Expr:
        """Like `rolling_sum_by`, for the standard deviation."""
        return self._call("std").rolling(by, period=window_size)

    def rolling_var_by(self, by: Expr | str, window_size: Duration | str) -> Expr:
        """Like `rolling_sum_by`, for the variance."""
        return self._call("var").rolling(by, period=window_size)

    def rolling_median_by(self, by: Expr | str, window_size: Duration | str) -> Expr:
        """Like `rolling_sum_by`, for the median."""
        return self._call("median").rolling(by, period=window_size)

    def _rolling(self, function: str, window_size: int, min_samples: int | None) -> Expr:
        size = whole(window_size, "window_size", 1)
        least = size if min_samples is None else whole(min_samples, "min_samples", 0, size)
        return self._call(f"rolling_{function}", size, least)
