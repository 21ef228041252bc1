"""`Stream`: rows that keep coming, and the steps that transform them."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Mapping
from typing import Any, TypeVar

from pabal._base.duration import Duration
from pabal.streams._building.flow import Flow, condition_of, filtered
from pabal.streams._building.joins import How, Join, Within
from pabal.streams._building.node import Exprs, Row, key_of, labelled
from pabal.streams._building.of_type import of_type
from pabal.streams._building.table import Table
from pabal.streams._functions import stateless
from pabal.tables._expressions.expr import Expr, IntoExpr, column
from pabal.tables._expressions.functions import when
from pabal.tables._expressions.windows import microseconds
from pabal._rows.column_types import hidden

__all__ = ["Stream"]

T = TypeVar("T")
U = TypeVar("U")


class Stream(Flow[T]):
    """Rows that keep coming, as `Streams.stream` returns them. It also has the steps of `Flow`.

    Each step is checked when it is written: a wrong column or type raises a `ValueError`.

    Examples
    --------
    >>> from pabal.streams import Streams
    >>> Streams("text").stream("words", str).select("valeu")
    Traceback (most recent call last):
      ...
    ValueError: no column 'valeu' in words; did you mean 'value'?
    """

    def select(self, *exprs: Exprs, **named: IntoExpr) -> Stream[Row]:
        """Compute the columns of each row. A `str` names a column.

        Examples
        --------
        >>> from pabal.streams import Streams, col
        >>> Streams("text").stream("words", str).select(size=col("value").str.len_chars())
        <pabal.streams.Stream words (size: int)>
        """
        return Stream(self._select(exprs, named))

    def with_columns(self, *exprs: Exprs, **named: IntoExpr) -> Stream[Row]:
        """Add columns, or replace those of the same name.

        Examples
        --------
        >>> from pabal.streams import Streams, record
        >>> Streams("text").stream("words", str).with_columns(at=record.timestamp)
        <pabal.streams.Stream words (value: str, at: datetime)>
        """
        return Stream(self._with_columns(exprs, named))

    def drop(self, *columns: str | Iterable[str]) -> Stream[Row]:
        """Remove columns.

        Examples
        --------
        >>> from pabal.streams import Streams, record
        >>> Streams("text").stream("words", str).with_columns(record.key).drop("value").columns
        ['key']
        """
        return Stream(self._drop(columns))

    def rename(self, mapping: Mapping[str, str]) -> Stream[Row]:
        """Rename columns, from the keys of ``mapping`` to its values.

        Examples
        --------
        >>> from pabal.streams import Streams
        >>> Streams("text").stream("words", str).rename({"value": "word"}).columns
        ['word']
        """
        return Stream(self._rename(mapping))

    def unnest(self, *columns: str) -> Stream[Row]:
        """Replace structures with their fields.

        Examples
        --------
        >>> from pabal.streams import Streams, struct
        >>> Streams("text").stream("words", str).select(s=struct(word="value")).unnest("s").columns
        ['word']
        """
        return Stream(self._unnest(columns))

    def typed(self, kind: type[U]) -> Stream[U]:
        """Declare the class of the rows, whose fields are checked against the columns.

        Functions of later steps get objects of this class.

        Examples
        --------
        >>> from dataclasses import dataclass
        >>> from pabal.streams import Streams
        >>> @dataclass
        ... class Word:
        ...     text: str
        >>> text = Streams("text")
        >>> words = text.stream("words", str).select(text="value").typed(Word).peek(print)
        >>> results = text.apply(words=["tea"])
        Word(text='tea')
        """
        return Stream(self._typed(kind))

    def of_type(self, kind: type[U]) -> Stream[U]:
        """Keep the rows of one class of a union, or of several, with only their own columns.

        Examples
        --------
        >>> from typing import Literal, TypedDict
        >>> from pabal.streams import Streams
        >>> Click = TypedDict("Click", {"type": Literal["click"], "url": str})
        >>> Purchase = TypedDict("Purchase", {"type": Literal["purchase"], "amount": int})
        >>> Streams("shop").stream("events", Click | Purchase).of_type(Click)
        <pabal.streams.Stream events (type: str, url: str)>
        """
        return Stream(of_type(self._node, kind))

    def explode(self, column: str) -> Stream[Row]:
        """Make a row of each item of a list. An empty list gives no row.

        Examples
        --------
        >>> from pabal.streams import Streams, col
        >>> text = Streams("text")
        >>> text.stream("lines", str).select(col("value").str.split(" ")).explode("value").to("out")
        >>> text.apply(lines=["green tea"])["out"]
        ['green', 'tea']
        """
        return Stream(self._explode(column))

    def with_key(self, *by: Exprs, **named: IntoExpr) -> Stream[T]:
        """Give each row a new key: a single text as UTF-8, several columns as a JSON array.

        The key decides the partition to which `to` writes a row.

        Examples
        --------
        >>> from pabal.streams import Streams, record
        >>> text = Streams("text")
        >>> text.stream("words", str).with_key("value").select(record.key).to("keys")
        >>> text.apply(words=["tea"])["keys"]
        [{'key': 'tea'}]
        """
        if not by and not named:
            raise TypeError("with_key() needs a column or an expression")
        key = key_of(*by, **named)
        label = labelled("with_key", (name for name, _ in key))
        return Stream(self._node.then("with_key", label, key=key))

    def merge(self, *others: Stream[T]) -> Stream[T]:
        """Return the rows of this stream and of others, which have the same columns.

        Examples
        --------
        >>> from pabal.streams import Streams
        >>> shop = Streams("shop")
        >>> shop.stream("drinks", str).merge(shop.stream("food", str)).to("menu")
        >>> sorted(shop.apply(drinks=["tea"], food=["jam"])["menu"])
        ['jam', 'tea']
        """
        return Stream(self._merge(others))

    def split(self, condition: Expr | str, /, *more: Expr | str) -> tuple[Stream[T], ...]:
        """Return a stream for each condition, and one for the rest.

        A row goes to the stream of the first condition that it meets.

        Examples
        --------
        >>> from pabal.streams import Streams, col
        >>> shop = Streams("shop")
        >>> large, medium, small = shop.stream("n", int).split(col("value") > 99, col("value") > 9)
        >>> medium.to("medium")
        >>> shop.apply(n=[1, 10, 100])["medium"]
        [10]
        """
        conditions = [condition_of(given, "split") for given in (condition, *more)]
        for one in conditions:
            filtered(self._node, one)  # Reports a mistake as `filter` does.
        choice = when(conditions[0]).then(0)
        for index, one in enumerate(conditions[1:], 1):
            choice = choice.when(one).then(index)
        branch = [(hidden("branch"), choice.otherwise(len(conditions)))]
        node = self._node.then(
            "select", "split()", rows=self._node.rows, columns=branch, keeps_others=True
        )
        labels = [*(labelled("when", [repr(one)]) for one in conditions), "otherwise()"]
        return tuple(
            Stream(filtered(node, column(hidden("branch")) == index, label))
            for index, label in enumerate(labels)
        )

    def map(
        self, function: Callable[[T], U], *, returns: object = None, processes: int = 0
    ) -> Stream[U]:
        """Call a function for each row. The key stays as it is.

        If the function raises, that row fails and the others go on. After a crash it may see a row
        again: only its results are written exactly once.

        Parameters
        ----------
        function : callable
            Its annotations say which objects it gets and returns.
        returns : type, optional
            The type of the results, for a function without that annotation.
        processes : int
            Run it in this many worker processes, if it needs more than one core. They import the
            function's module, so start the program under ``if __name__ == "__main__":``. Lambdas,
            local functions and functions of a notebook need ``cloudpickle``. A worker that dies is
            replaced, and its rows are tried again. A row that keeps killing workers fails.

        Examples
        --------
        >>> from pabal.streams import Streams
        >>> text = Streams("text")
        >>> text.stream("words", str).map(len, returns=int).to("sizes")
        >>> text.apply(words=["tea"])["sizes"]
        [3]
        """
        call = stateless.map_call(function, self._node.rows, returns=returns, processes=processes)
        return Stream(self._node.call(call))

    def flat_map(
        self, function: Callable[[T], Iterable[U]], *, returns: object = None
    ) -> Stream[U]:
        """Call a function that returns or yields any number of results for each row; see `map`.

        Examples
        --------
        >>> from pabal.streams import Streams
        >>> text = Streams("text")
        >>> text.stream("lines", str).flat_map(lambda line: line.split(), returns=str).to("words")
        >>> text.apply(lines=["green tea"])["words"]
        ['green', 'tea']
        """
        call = stateless.flat_map_call(function, self._node.rows, returns=returns)
        return Stream(self._node.call(call, yields_many=True))

    def map_batches(
        self, function: Callable[[Any], Any], *, returns: object = None, processes: int = 0
    ) -> Stream[Any]:
        """Call a function for each batch of rows; see `map`.

        Its annotation says whether it gets a frame of polars or pandas or a table of pyarrow. How
        the rows are cut into batches depends on timing, so the results must not.

        Each result gets the key, time and headers of its row. So if the function raises, or changes
        the number or order of the rows, it is called again with each half of the batch, which is
        slow. To drop rows, compute a column and `filter` by it. A function that sorts has to keep
        the index of pandas, or a column that tells the rows apart, such as an id.

        JSON columns arrive as text. In pandas, integers beside a null are floats with NaN. If that
        would round one of them, the column has the dtype ``Int64``, or Python's lists and dicts.

        Examples
        --------
        >>> import polars
        >>> from pabal.streams import Streams
        >>> def double(batch: polars.DataFrame) -> polars.DataFrame:
        ...     return batch.select(polars.col("value") * 2)
        >>> shop = Streams("shop")
        >>> shop.stream("n", int).map_batches(double, returns=int).to("doubled")
        >>> shop.apply(n=[1, 2])["doubled"]
        [2, 4]
        """
        rows = self._node.rows
        call = stateless.map_batches_call(function, rows, returns=returns, processes=processes)
        return Stream(self._node.call(call))

    def map_async(
        self,
        function: Callable[[T], Awaitable[U]],
        *,
        at_once: int = 100,
        timeout: Duration | None = None,
        returns: object = None,
    ) -> Stream[U]:
        """Await a coroutine function for each row, ``at_once`` at a time; see `map`.

        The results keep the order of the rows. A row whose call exceeds ``timeout`` fails. The step
        has its own thread and event loop, so create asyncio clients in the function's first call.

        Examples
        --------
        >>> from pabal.streams import Streams
        >>> async def shout(word: str) -> str:
        ...     return word.upper()
        >>> text = Streams("text")
        >>> text.stream("words", str).map_async(shout, timeout=2).to("loud")
        >>> text.apply(words=["tea"])["loud"]
        ['TEA']
        """
        call = stateless.map_async_call(
            function, self._node.rows, returns=returns, at_once=at_once, timeout=timeout
        )
        return Stream(self._node.call(call))

    def unique(self, *by: Exprs, within: Duration, name: str | None = None) -> Stream[T]:
        """Keep the first row of each value of ``by``, and drop the others that follow ``within``.

        Without ``by``, rows are equal if their keys are. ``name`` names the state.

        Examples
        --------
        >>> from pabal.streams import Streams
        >>> text = Streams("text")
        >>> text.stream("words", str).unique("value", within=3600).to("once")
        >>> text.apply(words=["tea", "jam", "tea"])["once"]
        ['tea', 'jam']
        """
        key, span = key_of(*by), microseconds(within, "within")
        label = labelled("unique", (name for name, _ in key))
        return Stream(self._node.then("unique", label, name=name, key=key, within=span))

    def join(
        self,
        other: Stream[Any] | Table[Any],
        on: Exprs = None,
        *,
        left_on: Exprs = None,
        right_on: Exprs = None,
        how: How = "inner",
        within: Within | None = None,
        grace: Duration | None = None,
        late: str | None = None,
        wait: Duration | None = None,
        suffix: str = "_right",
        name: str | None = None,
    ) -> Stream[Row]:
        """Join each row with what a table said at its time, or with a stream's rows near that time.

        Parameters
        ----------
        other : Stream or Table
            Its columns follow those of this stream. A table is looked up by its key.
        on, left_on, right_on : str, expression or list, optional
            What has to be equal; by default the records' keys. A null matches nothing.
        how : {"inner", "left", "full"}
            ``"left"`` keeps the rows of this stream that have no match, ``"full"`` those of both
            streams. They come when no match can arrive any more.
        within : timedelta or float, or a pair of them
            For a stream: how far apart in time two rows may be. A pair says how much earlier and
            how much later the row of ``other`` may be. With ``math.inf``, rows are kept for ever.
        grace, late : optional
            For a stream: as in `Grouped.window`.
        wait : timedelta or float, optional
            For a table: how long a row waits for updates of the table that may still arrive.
        suffix : str
            Is appended to a column of ``other`` whose name is taken.
        name : str, optional
            Names the state.

        Examples
        --------
        >>> from pabal.streams import Streams, TestDriver
        >>> shop = Streams("shop")
        >>> prices = shop.table("prices", float).rename({"value": "price"})
        >>> shop.stream("sold", str).select(item="value").join(prices, on="item").to("bill")
        >>> test = TestDriver(shop)
        >>> test.send("prices", 2.5, key="tea")
        >>> test.send("sold", "tea")
        >>> test.read("bill")
        [{'item': 'tea', 'price': 2.5}]
        """
        if not isinstance(other, Flow):
            raise TypeError(f"join() takes a stream or a table, not {type(other).__name__}")
        if on is not None and (left_on is not None or right_on is not None):
            raise TypeError("join() takes either on=, or left_on= and right_on=")
        join = Join(self._node, other._node.with_joined_key(), how, suffix, name)
        if isinstance(other, Table):
            if (within, grace, late) != (None, None, None):
                raise TypeError(
                    "within=, grace= and late= are for the join of two streams; a table is looked "
                    "up at the time of each row, and wait= waits for its updates"
                )
            joined = join.with_table(on, left_on, right_on, wait or 0)
            return Stream(join.without_copies(joined, on))
        if wait is not None:
            raise TypeError("wait= is for the join with a table; two streams take grace=")
        if within is None:
            raise TypeError(
                "the join of two streams needs within=, the time that may lie between two rows, "
                "or math.inf; to look up the newest row of each key, join a table"
            )
        if on is not None:
            left_on = right_on = on
        return Stream(join.of_streams(left_on, right_on, within, grace, late))
