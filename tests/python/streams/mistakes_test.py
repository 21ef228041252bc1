"""A mistake in a program is reported where it is written, and says what to do."""

from __future__ import annotations

import re
from dataclasses import dataclass
from datetime import timedelta
from typing import Any

import pytest
from pabal.errors import InvalidTopicError

from pabal.streams import Streams, TestDriver, col, hopping, session, tumbling


@dataclass
class Order:
    shop: str
    amount: int


@dataclass
class Invoice:
    total: int


def names() -> dict[str, Any]:
    """What the lines below can use."""
    shop = Streams("shop")
    orders, shops = shop.stream("orders", Order), shop.table("shops", str)
    groups = orders.group_by("shop")
    totals = groups.agg(total=col("amount").sum())
    orders.to("copy")
    test = TestDriver(shop, partitions=2)
    imported = {
        "hopping": hopping,
        "session": session,
        "tumbling": tumbling,
        "timedelta": timedelta,
    }
    return {**globals(), **imported, **locals()}


VALUE_ERRORS = {
    "Streams('my shop')": "invalid id 'my shop': it names topics, so use letters",
    "Streams('s', on_error='ignore')": "on_error must be 'skip', 'stop' or a function, not 'ign",
    "Streams('s', num_stream_threads=0)": "num_stream_threads must be",
    "Streams('s').plan()": "the program s has no result; end a stream with to(topic) or table",
    "shop.stream('o', Order, time='shop')": 'time=col("shop") must be a datetime, or an int of',
    "shop.stream('o', Order, idle=0)": "idle must be between 1 ms and 100 years",
    "shop.table('o', Order, name='a b')": "invalid name 'a b'",
    "shop.table('o', Order, name='shops')": "two tables are named 'shops'; give one another name",
    "orders.select('amuont')": "no column 'amuont' in orders; did you mean 'amount'?",
    "orders.drop('amuont')": "no column 'amuont' in orders; did you mean 'amount'?",
    "orders.rename({'amuont': 'a'})": "no column 'amuont' in orders; did you mean 'amount'?",
    "orders.group_by('shopp')": "no column 'shopp' in orders; did you mean 'shop'?",
    "orders.rename({'amount': 'shop'})": "two columns are named 'shop'",
    "orders.filter('amount')": 'a condition must be true or false, but col("amount") is int',
    "orders.split('amount')": 'a condition must be true or false, but col("amount") is int',
    "orders.explode('shop')": "explode needs a list, but 'shop' is str",
    "orders.merge(orders.drop('shop'))": "merged streams need the same columns, but orders has",
    "orders.merge(shops)": "merge() needs a stream, but shops is a table; call to_stream() first",
    "orders.merge(Streams('b').stream('o', Order))": "merge() combines two programs; take both",
    "orders.unique(within=-1)": "within must be 0 or more, not -1",
    "orders.unique(within=float('inf'))": "within must be at most a hundred years, not inf s",
    "orders.head()": "head() needs a cluster: pass bootstrap_servers= to it or to Streams()",
    "groups.agg(col('shop').count())": "would have two columns 'shop'; give one of them another",
    "groups.agg(total=col('shop').sum())": "cannot compute 'total'",
    "groups.window(tumbling(1), emit='all')": "emit must be 'final' or 'updates', not 'all'",
    "groups.window(session(1)).fold(0, lambda n, row: n)": "fold works without a window or in tum",
    "shops.group_by(k=1).agg(col('value').last())": "last() cannot take back a row of the",
    "tumbling(0)": "the size of a window must be a whole number of milliseconds above 0, not 0 s",
    "session(0.0015)": "the gap of a session must be a whole number of milliseconds above 0",
    "hopping(60, 3600)": "every must not be longer than the window, 1m, but is 1h",
    "orders.join(shops, how='outer')": "how must be 'inner', 'left' or 'full', not 'outer'",
    "orders.join(shops, how='full')": "with a table by how='inner' or 'left', not 'full'",
    "orders.join(totals, on=['shop', 'amount'])": "cannot join orders on (shop: str, amount: int)",
    "orders.join(shops, left_on='shop', right_on='value')": (
        "the table shops can only be joined by its key, which is that of its records, not by "
        'col("value"); leave that out'
    ),
    "totals.to_stream().join(totals, right_on='total')": (
        "can only be joined by its key, which is (shop), not"
    ),
    "totals.join(shops, on='total', how='full')": "on a foreign key by how='inner' or 'left', not",
    "totals.join(totals, left_on=['shop', 'total'])": "on (shop: str, total: int) with",
    "(totals.to('a'), groups.agg(col('amount').max()).to('b'), shop.plan())": "name=",
    "shop.apply(order=[])": "the program has no source 'order'; it has orders, shops",
    "shop.apply(shops=['a'], key={'shops': 'id'})": "the rows have no column 'id' for their key",
    "TestDriver(shop, partitions=0)": "partitions must be between 1 and 1000, not 0",
    "TestDriver(shop, partitions={'order': 2})": "the program has no source 'order'",
    "TestDriver(shop, crashes=True)": "crashes=True needs a seed, which places the crashes",
    "(orders.join(shops).to('a'), TestDriver(shop, partitions={'orders': 2}))": "partitions",
    "test.send('copy', 1)": "the program has no source 'copy'; it has orders, shops",
    "test.send('shops', 'a', partition=2)": "shops has 2 partitions, so there is no partition 2",
    "test.send('shops', 'a', at='noon')": "at must be a time such as '2026-01-01T10:00', not 'no",
    "test.read('coppy')": "the program has no output 'coppy'; it has copy",
    "test.table('shop')": "the program has no table 'shop'; its tables are shops",
    "(b := Streams('b')).table('t', int), test.upgrade(b)": "needs the same id, shop, not b",
}
TYPE_ERRORS = {
    "Streams('s', num_stream_treads=2)": "num_stream_threads",
    "shop.stream('o', Order, idle='1x')": 'idle must be a text such as "500ms"',
    "orders.filter(True)": 'filter() takes conditions such as col("amount") > 0, not bool',
    "orders.split(len)": 'split() takes conditions such as col("amount") > 0, not builtin',
    "orders.typed(Invoice)": "the rows of orders are not of the type Invoice: there is no column",
    "orders.merge([orders])": "merge() takes streams, not list",
    "orders.with_key()": "with_key() needs a column or an expression",
    "orders.group_by()": "group_by() needs a column, an expression or record.key",
    "orders.group_by(lambda order: 1)": "a key is made of columns or expressions, not of a func",
    "groups.agg()": 'agg() needs an aggregate, such as total=col("amount").sum()',
    "groups.window(300)": "hopping(...), sliding(...) or session(...), not 300",
    "shops.group_by('value').window(tumbling(1))": "window() needs a stream, but shops is a table",
    "shops.group_by('value').process(Order)": "process() needs a stream, but shops is a table",
    "tumbling()": "tumbling() needs a duration, or days, hours, minutes or seconds",
    "tumbling(minutes=timedelta(1))": "minutes must be a number, not a timedelta",
    "hopping(60)": "hopping() needs every=, the time between the starts of two windows",
    "orders.join('shops')": "join() takes a stream or a table, not str",
    "orders.join(shops, on='shop', left_on='shop')": "either on=, or left_on= and right_on=",
    "orders.join(shops, within=5)": "within=, grace= and late= are for the join of two streams",
    "orders.join(orders, wait=5)": "wait= is for the join with a table; two streams take grace=",
    "orders.join(orders)": "the join of two streams needs within=",
    "shops.join(orders)": "a table can only be joined with a table, not with Stream; to enrich",
    "shop.apply(shops=['a'])": 'the table shops needs keys: add key={"shops": "COLUMN"}',
    "shop.apply(orders=[], time='sold')": 'names a column for a source: time={"TOPIC": "COLUMN"}',
    "shop.apply(orders={'shop': ['a']})": "expected a list of rows or a frame of polars, pandas",
    "TestDriver(orders)": "a test needs a pabal.Streams, not Stream",
    "test.send('orders')": "send() needs a value; None is a record without one",
    "test.clock.advance()": "advance() needs a duration",
}
CASES = [
    *((line, ValueError, message) for line, message in VALUE_ERRORS.items()),
    *((line, TypeError, message) for line, message in TYPE_ERRORS.items()),
    ("orders.to('a b')", InvalidTopicError, "invalid topic name 'a b'"),
    ("test.table('shops')['x']", KeyError, "x"),
]


@pytest.mark.parametrize(("line", "error", "message"), CASES, ids=[case[0] for case in CASES])
def test_the_message(line: str, error: type[Exception], message: str) -> None:
    scope = names()
    with pytest.raises(error, match=re.escape(message)):
        eval(line, scope)
