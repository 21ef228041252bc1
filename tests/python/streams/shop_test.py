"""The programs of `shop.py`, on the test driver and on frames."""

from __future__ import annotations

import random
import subprocess
from dataclasses import asdict
from datetime import datetime, timedelta, timezone
from pathlib import Path
from typing import Any

import pandas
import polars
import pyarrow
import pytest

from pabal.streams import TestDriver
from python.streams.shop import Click, Movement, Order, Payment, View, shop

TEN = datetime(2026, 1, 1, 10, tzinfo=timezone.utc)
MINUTE = timedelta(minutes=1)


@pytest.fixture
def test(pabal_streams: type[TestDriver]) -> TestDriver:
    return pabal_streams(shop, partitions=3, now="2026-01-03")


def test_word_count(test: TestDriver) -> None:
    test.send("lines", "Tea for two,", "two for TEA")
    counts = {record.key: record.value["count"] for record in test.read_records("word-counts")}
    assert counts == {"tea": 2, "for": 2, "two": 2}
    test.send("lines", "tea")
    assert test.read("word-counts") == [{"word": "tea", "count": 3}]


def test_revenue_needs_no_further_order(test: TestDriver) -> None:
    test.send("orders", Order(shop="a", amount=3), at="2026-01-01T10:00")
    test.crash()
    test.clock.advance(minutes=5)
    assert test.read("revenue") == []
    test.clock.advance(minutes=1)
    window = {"window_start": TEN, "window_end": TEN + 5 * MINUTE}
    assert test.read("revenue") == [{"shop": "a", **window, "revenue": 3, "largest": 3}]


def test_an_order_meets_a_customer_who_was_entered_later(test: TestDriver) -> None:
    test.send("customers", {"name": "Ann", "country": "DE"}, key="ann", at=TEN + MINUTE)
    test.send("orders", Order(id=1), at=TEN)
    test.send("orders", Order(id=2), Order(id=3, customer="bob"), at=TEN + MINUTE)
    expected = [{"id": number, "amount": 1, "country": "DE"} for number in (1, 2)]
    assert test.read("orders-by-country") == expected


def test_a_click_without_a_view_comes_when_its_window_closes(test: TestDriver) -> None:
    test.send("views", View("tea", "news"), at=TEN)
    test.send("clicks", Click(TEN + MINUTE, ad="tea"), Click(TEN + MINUTE, ad="jam"))
    assert [(row["ad"], row["site"]) for row in test.read("attributed-clicks")] == [("tea", "news")]
    test.clock.advance(minutes=12)
    assert [(row["ad"], row["site"]) for row in test.read("attributed-clicks")] == [("jam", None)]


def test_a_payment_passes_once_a_day(test: TestDriver) -> None:
    for cents, hours in enumerate((0, 23, 24, 25)):
        test.send("payments", Payment("p", cents), at=TEN + timedelta(hours=hours))
    assert [row["cents"] for row in test.read("payments-once")] == [0, 2]


def test_a_visit_ends_after_half_an_hour(test: TestDriver) -> None:
    for minutes, page in ((0, "/"), (20, "/tea"), (50, "/cart"), (81, "/again")):
        test.send("clicks", Click(TEN + minutes * MINUTE, page=page))
    test.clock.advance(minutes=31)
    visits = [(row["pages"], row["entry"], row["exit"]) for row in test.read("visits")]
    assert visits == [(3, "/", "/cart"), (1, "/again", "/again")]


def test_fan_out_with_a_dead_letter(test: TestDriver) -> None:
    orders = [Order(id=1, amount=1000), Order(id=2, country="FR"), Order(id=3, amount=0), Order()]
    test.send("orders", *orders, partition=2)
    assert test.read("to-review") == [asdict(orders[0])]
    assert sorted(row["order"] for row in test.read("invoices")) == [0, 2]
    (letter,) = test.read_records("shop-dead")
    assert b'"id":3' in letter.value
    assert letter.headers["__streams.errors.exception"] == "ZeroDivisionError"
    assert str(letter.headers["__streams.errors.message"]).startswith(
        "map(invoice) failed for orders-2 at offset 2"
    )


def test_a_table_enriches_orders_and_answers_queries(test: TestDriver) -> None:
    test.send("movements", Movement("tea", 15), Movement("tea", -3), Movement("jam", 1), at=TEN)
    test.send("orders", Order(item="tea"), Order(item="salt"), at=TEN + MINUTE)
    test.clock.advance(minutes=2)
    left = {row["item"]: row["left"] for row in test.read("orders-with-stock")}
    assert left == {"tea": 12, "salt": None}
    assert test.table("stock")["tea"] == {"left": 12}
    assert sorted(polars.DataFrame(test.table("stock").scan()).rows()) == [("jam", 1), ("tea", 12)]


def test_functions_of_batches_and_coroutines(test: TestDriver) -> None:
    test.send("orders", Order(amount=1), Order(amount=2, item="jam"), key="k")
    assert [row["amount"] for row in test.read("scored")] == [2, 4]
    assert [row["item"] for row in test.read("looked-up")] == ["TEA", "JAM"]


def test_a_reminder_survives_a_crash(test: TestDriver) -> None:
    test.send("clicks", Click(TEN, items=2), Click(TEN, items=1))
    test.clock.advance(minutes=59)
    test.crash()
    assert test.read("mails") == []
    test.clock.advance(minutes=2)
    assert test.read("mails") == [{"visitor": "ann", "items": 3}]


@pytest.mark.parametrize("make", [polars.DataFrame, pandas.DataFrame, pyarrow.Table.from_pylist])
def test_apply_returns_the_kind_of_frame_that_it_got(make: Any) -> None:
    orders = make([asdict(Order(amount=3)), asdict(Order(amount=0))])
    customers = make([{"login": "ann", "name": "Ann", "country": "DE"}])
    results = shop.apply(orders=orders, customers=customers, key={"customers": "login"})
    assert {type(frame) for frame in results.values()} == {type(orders)}
    rows = {name: pyarrow.table(frame).to_pylist() for name, frame in results.items()}
    assert [row["revenue"] for row in rows["revenue"]] == [3]
    assert [row["amount"] for row in rows["orders-by-country"]] == [3, 0]
    assert [(row["step"], row["offset"]) for row in rows["shop-dead"]] == [("map(invoice)", 1)]
    assert rows["visits"] == []


def replayed(seed: int | None) -> dict[str, list[tuple[object, ...]]]:
    """The final results of the same records, which are out of order and partly late."""
    draw = random.Random(7)

    def rows(make: Any) -> list[dict[str, Any]]:
        times = [TEN + (n + draw.randrange(-12, 1)) * MINUTE for n in range(0, 240, 3)]
        return [{**asdict(make(at)), "sent": at, "from": draw.choice("uvwxyz")} for at in times]

    def pick() -> str:
        return draw.choice("abcdefg")

    test = TestDriver(shop, partitions=3, seed=seed, crashes=seed is not None, now="2026-01-03")
    people = rows(lambda at: Order(customer=pick()))
    customers = [{**row, "name": row["from"]} for row in people]
    test.send_many("customers", customers, key="customer", time="sent", process=False)
    for topic, make in {
        "movements": lambda at: Movement(pick(), draw.randrange(9)),
        "orders": lambda at: Order(pick(), draw.randrange(9), draw.randrange(999), pick(), pick()),
        "views": lambda at: View(pick(), pick()),
        "clicks": lambda at: Click(at, pick(), pick(), pick(), draw.randrange(3)),
        "payments": lambda at: Payment(pick(), draw.randrange(999)),
    }.items():
        test.send_many(topic, rows(make), key="from", time="sent", process=False)
    test.finish()
    topics = "revenue orders-by-country attributed-clicks payments-once visits invoices mails"
    return {
        topic: sorted((r.key, r.data, r.timestamp, r.partition) for r in test.read_records(topic))
        for topic in [*topics.split(), "orders-with-stock"]
    }


@pytest.mark.parametrize(
    "seeds", [range(3), pytest.param(range(3, 12), marks=pytest.mark.exhaustive)], ids=str
)
def test_every_seed_gives_the_same_bytes(seeds: range) -> None:
    expected = replayed(None)
    assert all(expected.values())
    for seed in seeds:
        assert replayed(seed) == expected, f"seed {seed}"


USES = """
from typing import assert_type
from pabal.streams import Stream, Table

assert_type(orders.filter(col("amount") > 0).map(invoice), Stream[Invoice])
assert_type(orders.map_async(look_up).flat_map(lambda order: [order.id]), Stream[int])
assert_type(large.select(order="id", share="amount").typed(Invoice), Stream[Invoice])
assert_type(customers.filter(lambda customer: customer["name"]), Table[Customer])
payments.map(invoice)  # type: ignore[arg-type]
pabal.Streams("shop", num_stream_treads=2)  # type: ignore[call-arg]
with shop.start("localhost:9092") as running:
    running.table("stock")["tea"]
    polars.DataFrame(running.table("stock").scan())
"""


@pytest.mark.slow
def test_types_flow_through_the_steps(tmp_path: Path, mypy: list[str]) -> None:
    program = Path(__file__).with_name("shop.py").read_text(encoding="utf-8")
    (tmp_path / "shop.py").write_text(program + USES, encoding="utf-8")
    command = [*mypy, "shop.py"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
