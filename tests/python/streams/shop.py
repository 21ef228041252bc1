"""A shop with one program of each kind. Tests run it, and check its types with mypy."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import TypedDict

import polars

import pabal
from pabal.streams import Context, col, session, tumbling


@dataclass
class Order:
    shop: str = "a"
    amount: int = 1
    id: int = 0
    customer: str = "ann"
    item: str = "tea"
    country: str = "DE"


class Customer(TypedDict):
    name: str
    country: str


@dataclass
class Click:
    at: datetime
    visitor: str = "ann"
    page: str = "/"
    ad: str = "tea"
    items: int = 0


@dataclass
class View:
    ad: str
    site: str


@dataclass
class Payment:
    payment_id: str
    cents: int


@dataclass
class Movement:
    item: str
    quantity: int


@dataclass
class Invoice:
    order: int
    share: int


@dataclass
class Mail:
    visitor: str
    items: int


def invoice(order: Order) -> Invoice:
    return Invoice(order.id, 100 // order.amount)


def score(batch: polars.DataFrame) -> polars.DataFrame:
    return batch.with_columns(polars.col("amount") * 2)


async def look_up(order: Order) -> Order:
    return replace(order, item=order.item.upper())


@dataclass
class Reminder:
    items: int = 0

    def on_record(self, click: Click, context: Context) -> None:
        self.items += click.items
        context.call_at(click.at + timedelta(hours=1))

    def on_time(self, context: Context) -> Iterator[Mail]:
        yield Mail(context.key, self.items)


shop = pabal.Streams("shop", dead_letters="shop-dead")
orders = shop.stream("orders", Order, idle=1)
customers = shop.table("customers", Customer)
clicks = shop.stream("clicks", Click, time="at", idle=1)
views = shop.stream("views", View, idle=1)
payments = shop.stream("payments", Payment, idle=1)
movements = shop.stream("movements", Movement)

(
    shop.stream("lines", str)
    .select(word=col("value").str.to_lowercase().str.extract_all(r"\w+"))
    .explode("word")
    .group_by("word")
    .agg(count=col("word").count())
    .to("word-counts")
)

(
    orders.group_by("shop")
    .window(tumbling(minutes=5), grace=timedelta(seconds=30))
    .agg(revenue=col("amount").sum(), largest=col("amount").max())
    .to("revenue")
)

orders.join(customers, on="customer").select("id", "amount", "country").to("orders-by-country")

clicks.join(views, on="ad", within=600, grace=0, how="left").to("attributed-clicks")

payments.unique("payment_id", within=timedelta(days=1)).to("payments-once")

(
    clicks.group_by("visitor")
    .window(session(timedelta(minutes=30)), grace=0)
    .agg(pages=col("page").count(), entry=col("page").first(), exit=col("page").last())
    .to("visits")
)

large, foreign, rest = orders.split(col("amount") >= 1000, col("country") != "DE")
large.to("to-review")
foreign.merge(rest).map(invoice).to("invoices")

stock = movements.group_by("item").agg(left=col("quantity").sum()).table("stock")
orders.join(stock, on="item", how="left").to("orders-with-stock")

orders.map_batches(score).to("scored")
orders.map_async(look_up, at_once=100, timeout=2).to("looked-up")
clicks.group_by("visitor").process(Reminder).to("mails")
