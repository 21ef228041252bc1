"""A program finds a row by a key of any type that `Topic.write` takes."""

from dataclasses import make_dataclass
from datetime import datetime, timedelta
from decimal import Decimal
from enum import Enum
from uuid import UUID, uuid4
from zoneinfo import ZoneInfo

import polars as pl
import pytest

import pabal
from pabal.errors import PabalError
from python.streams.live import BROKERS

NOON = datetime(2026, 1, 31, 12, 0, 0, 500_000)
Size = Enum("Size", {"SMALL": "S"})
TIMES = [NOON, NOON.replace(tzinfo=ZoneInfo("Asia/Seoul")), NOON.date(), NOON.time()]
KEYS = [*TIMES, timedelta(seconds=90), 7.0, True, Decimal("9.50"), UUID(int=5), b"\xff", Size.SMALL]


@pytest.fixture(scope="module")
def cluster():
    with pabal.Cluster(config=BROKERS) as started:
        yield started


@pytest.fixture
def program(cluster):
    return cluster.streams(uuid4().hex, application_server="off", on_error="stop")


@pytest.fixture
def topics(cluster, program):
    return [cluster.create_topic(f"{program.id}.{name}", 2) for name in ("prices", "sales", "out")]


def class_of(row):
    return make_dataclass("Row", [(name, type(value)) for name, value in row.items()])


@pytest.mark.parametrize("value", KEYS, ids=lambda value: type(value).__name__)
@pytest.mark.parametrize("others", [{}, {"shop": 1}], ids=["alone", "pair"])
@pytest.mark.parametrize("has_class", [False, True])
def test_a_join_and_a_query_find_the_row(program, topics, value, others, has_class):
    (prices, sales, _), key = topics, {"id": value, **others}
    prices.write(price := key | {"price": 5}, key=[*key])
    sales.write(key)
    table = program.table(prices.name, class_of(price) if has_class else None)
    rows = program.stream(sales.name, class_of(key) if has_class else None)
    assert rows.join(table, on=[*key]).select("price").head() == [{"price": 5}]
    with program.start() as running:
        running.wait_until_caught_up()
        for sought in [(value, 1), others | key] if others else [value]:
            assert running.table(prices.name)[sought]["price"] == 5


@pytest.mark.parametrize("left", ["stream", "table"])
@pytest.mark.parametrize("key", [None, "at"])
def test_frames_are_joined_by_their_times(program, topics, left, key):
    prices, sales, out = topics
    frame = pl.DataFrame({"at": [NOON + timedelta(seconds=n / 2) for n in range(20)]})
    prices.write(frame.with_row_index("price"), key="at")
    sales.write(frame.with_row_index("id"), key="id")
    rows = getattr(program, left)(sales.name)
    rows.join(program.table(prices.name, key=key), on="at").to(out.name)
    program.run(until="end")
    expected = [(n, n, at) for n, at in enumerate(frame["at"])]
    assert sorted(out.to_polars().select("id", "price", "at").rows()) == expected


@pytest.mark.parametrize("value", [NOON, 7.0], ids=str)
def test_declared_keys_may_be_written_after_the_start(program, topics, value):
    (prices, sales, out), sale = topics, {"id": value}
    table = program.table(prices.name, class_of(sale | {"price": 0}), key="id")
    program.stream(sales.name, class_of(sale)).join(table, on="id").to(out.name)
    for price in (5, 6):
        with program.start() as running:
            prices.write(sale | {"price": price}, key="id")
            running.wait_until_caught_up()
            sales.write(sale)
            running.wait_until_caught_up()
    assert sorted(row["price"] for row in out.read().values) == [5, 6]


def test_a_join_asks_for_the_key_of_an_empty_topic_of_times(program, topics):
    (prices, sales, out), row = topics, class_of({"at": NOON})
    program.stream(sales.name, row).join(program.table(prices.name, row), on="at").to(out.name)
    with pytest.raises(PabalError, match="with key="), program.start() as running:
        prices.write({"at": NOON}, key="at")
        running.wait_until_caught_up()
