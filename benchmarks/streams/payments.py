"""The input of the jobs with many keys, and the results that they must write."""

from dataclasses import dataclass

import polars
from polars import col

from benchmarks.streams.records import MINUTE_MS, START_MS

HOUR_MS = 60 * MINUTE_MS
RECORDS_PER_MS = 100
FIRST_MS = START_MS // HOUR_MS * HOUR_MS  # All payments lie in the window of this hour.
_CLOSING_KEY = "nobody"

_id, _key = col("id"), col("key").cast(polars.String)
AMOUNT = (_key.hash(1) % 1000 + 1).cast(polars.Int64)
PRICE = (_id.hash(2) % 1_000_000).cast(polars.Int64)


def key_of(number: polars.Expr) -> polars.Expr:
    """Return the key with this number."""
    return number.hash().cast(polars.String).str.zfill(20)


@dataclass(frozen=True)
class Payments:
    """Rounds in which each key has one payment. Keys have 20 characters, and are in no order.

    Examples
    --------
    >>> len(Payments(key_count=10, round_count=3).rows())
    30
    """

    key_count: int
    round_count: int = 1

    @property
    def round_ms(self) -> int:
        """The length of a round and the bound of the join. Pauses are twice as long."""
        return self.key_count // RECORDS_PER_MS + 1

    def rows(self) -> polars.DataFrame:
        """Return the payments in the order of time."""
        return self._rounds(polars.int_range(self.key_count)).with_columns(amount=AMOUNT)

    def closing_rows(self) -> polars.DataFrame:
        """Return later payments for all partitions, which close the windows and sessions."""
        key = polars.format(_CLOSING_KEY + "-{}", polars.int_range(40))
        return polars.select(id=-1, amount=0, key=key, timestamp=FIRST_MS + 3 * HOUR_MS)

    def prices(self, job: str) -> polars.DataFrame:
        """Return the same keys in another order: an older table, or a price for each payment."""
        order = polars.int_range(self.key_count).shuffle(seed=3)
        if job == "lookup":
            rows = Payments(self.key_count)._rounds(order)
            rows = rows.with_columns(col("timestamp") - HOUR_MS)
        else:
            rows = self._rounds(order)
        return rows.select("key", "timestamp", price=PRICE)

    def expected(self, job: str) -> polars.DataFrame:
        """Return the key and the fields of each result."""
        if job == "join":
            return self.rows().select("key", "id", price=PRICE)
        if job == "lookup":
            in_table = self.rows().with_columns(_id % self.key_count, payment=_id)
            return in_table.select("key", id="payment", price=PRICE)
        firsts = Payments(self.key_count).rows()
        if job == "unique":
            return firsts.select("key", "id", "amount")
        return firsts.select("key", total=col("amount") * self.round_count)

    def is_result(self, job: str) -> polars.Expr:
        """Return a filter without the results of `closing_rows`, and without sums on their way."""
        is_payment = ~col("key").bin.starts_with(_CLOSING_KEY.encode())
        if job != "sum" or self.round_count == 1:
            return is_payment
        value = col("value").cast(polars.String).str.json_decode(polars.Struct({"total": int}))
        return is_payment & (value.struct.field("total") >= AMOUNT * self.round_count)

    def _rounds(self, order: polars.Expr) -> polars.DataFrame:
        number = polars.int_range(self.key_count * self.round_count)
        round, place = number // self.key_count, number % self.key_count
        return polars.select(
            id=round * self.key_count + order.gather(place),
            timestamp=FIRST_MS + round * 3 * self.round_ms + place // RECORDS_PER_MS,
        ).with_columns(key=key_of(_id % self.key_count))
