"""The stream program of the stored application, with every kind of state, and its stored input.

It stands for a user's program: later releases have to run it as it is. Few steps have a name,
because a release must also derive the same names.
"""

import json
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from typing import Any

import pabal
from pabal.streams import Context, Stream, Table, col, hopping, record, session, tumbling

START = datetime(2025, 6, 1, 10, tzinfo=UTC)
SOURCES = ("orders", "payments", "calls", "customers", "cards", "menu")
# No source becomes idle, so only records move the time, however old the archive is.
IDLE = timedelta(days=36_000)


@dataclass
class Order:
    id: int
    customer: str
    item: str
    cups: int
    price: Decimal


@dataclass
class Payment:
    order: int
    paid: Decimal


@dataclass
class Customer:
    country: str


@dataclass
class Address:
    town: str
    floor: int | None


@dataclass
class Card:
    """A row with each type of column."""

    credit: Decimal
    is_gold: bool
    rate: float
    code: bytes
    issued: datetime
    valid_for: timedelta
    tags: list[str]
    address: Address
    notes: dict[str, Any]
    phone: str | None


@dataclass
class Bill:
    """Sends a customer's bill ten minutes after the last order."""

    due: Decimal = Decimal(0)
    orders: list[int] = field(default_factory=list)

    def on_record(self, order: Order, context: Context) -> None:
        self.due += order.cups * order.price
        self.orders.append(order.id)
        context.cancel()
        context.call_later(timedelta(minutes=10))

    def on_time(self, context: Context) -> Iterator[str]:
        yield f"{context.key} owes {self.due} for {self.orders} at {context.timestamp:%H:%M}"
        context.forget()


def add_cost(total: Decimal, order: Order) -> Decimal:
    return total + order.cups * order.price


def program(grace: int | None = 0) -> pabal.Streams:
    """Returns the program. Up to format 8, its windows named no grace."""
    shop = pabal.Streams("shop", on_error="stop")
    orders = shop.stream("orders", Order, idle=IDLE)
    customers = shop.table("customers", Customer, idle=IDLE)
    _aggregate(orders, customers)
    _count_in_windows(orders, grace)
    _join(shop, orders, customers, grace)
    orders.unique("customer", "item", within=timedelta(hours=1)).select("id").to("first-orders")
    orders.group_by("customer").process(Bill).to("bills")
    return shop


def _aggregate(orders: Stream[Order], customers: Table[Customer]) -> None:
    cups = col("cups")
    orders.group_by("item").agg(
        count=cups.count(),
        len=cups.len(),
        sum=cups.sum(),
        mean=cups.mean(),
        min=cups.min(),
        max=cups.max(),
        first=col("price").first(),
        last=col("price").last(),
        std=cups.std().round(6),
        var=cups.var().round(6),
        any=(cups == 1).any(),
        all=(cups > 1).all(),
        n_unique=col("customer").n_unique(),
        large=cups.filter(cups > 3).sum(),
    ).table("items")
    orders.group_by("item", "price").agg(cups=cups.sum(), name="price-sums").table("prices")
    spent = orders.group_by("customer").fold(Decimal(0), add_cost).table("spent")
    spent.join(customers, how="left").table("spent-by-country")
    customers.group_by("country").agg(customers=col("country").count()).table("countries")


def _count_in_windows(orders: Stream[Order], grace: int | None) -> None:
    cups, by_item = col("cups").sum(), orders.group_by("item")
    minute = col("window_start").dt.minute()
    (
        by_item.window(tumbling(minutes=5), grace=60, late="late-orders")
        .agg(cups=cups)
        .select("item", minute, "cups")
        .to("tumbling")
    )
    (
        by_item.window(hopping(minutes=20, every=600), grace=grace)
        .agg(cups=cups)
        .select("item", minute, "cups")
        .to("hopping")
    )
    hours = by_item.window(tumbling(hours=1), grace=grace)
    hours.fold(Decimal(0), add_cost).select("item", "value").to("hourly")
    (
        orders.group_by("customer")
        .window(session(minutes=5), grace=grace)
        .agg(cups=cups)
        .select("customer", minute, "cups")
        .to("sessions")
    )


def _join(
    shop: pabal.Streams, orders: Stream[Order], customers: Table[Customer], grace: int | None
) -> None:
    payments = shop.stream("payments", Payment, idle=IDLE)
    calls = shop.stream("calls", str, idle=IDLE)
    cards = shop.table("cards", Card, history=None, idle=IDLE)
    menu = shop.table("menu", str, everywhere=True, idle=IDLE)
    (
        orders.join(customers, on="customer", how="left")
        .select("id", "price", "country")
        .to("orders-by-country")
    )
    calls.join(customers, wait=timedelta(minutes=5)).to("calls-by-country")
    orders.join(cards, on="customer").select("id", "credit").to("orders-by-card")
    orders.join(menu, on="item").select("id", "value").to("orders-by-kind")
    (
        orders.join(payments, left_on="id", right_on="order", within=600, grace=grace, how="full")
        .select("id", "price", "paid")
        .to("orders-paid")
    )
    payments.group_by(record.key).agg(paid=col("paid").last()).table("last-payments")


def send(cluster: pabal.Cluster, rows: Mapping[str, list[tuple[int, Any, Any]]]) -> None:
    """Sends each topic's minutes after `START`, keys and values. An int as key is a partition."""
    with cluster.producer() as producer:
        for topic, listed in rows.items():
            for minute, key, value in listed:
                producer.send(
                    topic,
                    json.dumps(value) if isinstance(value, dict) else value,
                    timestamp=int(START.timestamp() + 60 * minute) * 1000,
                    **{"partition" if isinstance(key, int) else "key": key},
                )


def order(id: int, minute: int, customer: str, item: str, price: str) -> tuple[int, int, Any]:
    """Returns a row for `send`. Order 3 is for three cups, and odd ones are in partition 1."""
    return minute, id % 2, vars(Order(id, customer, item, id, price))


CARD = {
    "credit": "12345678901234567890.10",
    "is_gold": True,
    "rate": 0.25,
    "code": "AP8=",
    "issued": "2024-02-29T12:00:00.000001Z",
    "valid_for": 86400,
    "tags": ["tea", "käse"],
    "address": {"town": "Ulm", "floor": None},
    "notes": {"seen": [1, 2]},
    "phone": None,
}
PROCESSED = {
    "customers": [
        (-10, "ann", {"country": "DE"}),
        (-10, "ben", {"country": "DE"}),
        (-10, "dan", {"country": "IT"}),
        (5, "dan", None),
        (10, "ann", {"country": "FR"}),
    ],
    "cards": [(0, "ann", CARD)],
    "menu": [(0, "tea", "drink"), (0, "cake", "food")],
    "orders": [
        order(1, 0, "ann", "tea", "2.50"),
        order(2, 1, "ben", "tea", "2.50"),
        order(3, 11, "ann", "cake", "4.10"),
        order(4, 12, "ben", "tea", "2.75"),
    ],
    "payments": [
        (3, "ann", {"order": 1, "paid": "2.50"}),
        (12, "ann", {"order": 3, "paid": "12.30"}),
        (12, "ben", {"order": 6, "paid": "24.60"}),  # Before its order.
    ],
}
# The order is still in the repartition topics, and the call waits for updates of its customer.
UNDER_WAY = {"orders": [order(5, 13, "ann", "tea", "2.50")], "calls": [(31, "ben", "hello")]}
