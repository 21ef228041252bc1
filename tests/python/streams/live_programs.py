"""The programs that the tests run against clusters, some of them in processes of their own."""

from __future__ import annotations

import threading
from collections import Counter
from dataclasses import asdict, dataclass
from datetime import timedelta
from typing import Any

import pabal
from pabal.streams import col, session, tumbling


@dataclass
class Order:
    id: int
    shop: str
    customer: str
    country: str
    item: str
    amount: int


@dataclass
class Customer:
    name: str


@dataclass
class Click:
    visitor: str
    ad: str
    page: str


@dataclass
class View:
    ad: str
    site: str


@dataclass
class Payment:
    payment_id: int


@dataclass
class Movement:
    item: str
    quantity: int


@dataclass
class Invoice:
    order: int
    gross: int


def invoice(order: Order) -> Invoice:
    if order.amount == 0:
        raise ValueError("nothing to pay")
    return Invoice(order.id, order.amount * 2)


def eight_programs() -> pabal.Streams:
    shop = pabal.Streams("shop", dead_letters="shop-dead")
    orders, clicks = shop.stream("orders", Order), shop.stream("clicks", Click)

    words = shop.stream("lines", str).select(
        word=col("value").str.to_lowercase().str.extract_all(r"\w+")
    )
    words.explode("word").group_by("word").agg(count=col("word").count()).to("word-counts")

    windows = orders.group_by("shop").window(tumbling(minutes=5), grace=timedelta(seconds=30))
    windows.agg(revenue=col("amount").sum(), largest=col("amount").max()).to("revenue")

    customers = shop.table("customers", Customer)
    orders.join(customers, on="customer").select("id", "name").to("orders-by-name")

    views = shop.stream("views", View)
    clicks.join(views, on="ad", within=600, grace=0, how="left").to("attributed-clicks")

    payments = shop.stream("payments", Payment)
    payments.unique("payment_id", within=timedelta(days=1)).to("payments-once")

    visits = clicks.group_by("visitor").window(session(timedelta(minutes=30)), grace=0)
    visits.agg(pages=col("page").count(), entry=col("page").first(), exit=col("page").last()).to(
        "visits"
    )

    large, foreign, rest = orders.split(col("amount") >= 1000, col("country") != "DE")
    large.to("to-review")
    foreign.merge(rest).map(invoice).to("invoices")

    movements = shop.stream("movements", Movement)
    stock = movements.group_by("item").agg(left=col("quantity").sum()).table("stock")
    orders.join(stock, on="item", how="left").to("orders-with-stock")
    return shop


@dataclass
class Entry:
    id: int
    account: str
    amount: int


def entries(first: int, count: int, accounts: int = 20) -> list[dict[str, Any]]:
    return [asdict(Entry(n, f"a{n % accounts}", n % 7)) for n in range(first, first + count)]


def balances(sent: list[dict[str, Any]]) -> dict[str, dict[str, Any]]:
    """The rows that `ledger` must end with."""
    totals: Counter[str] = Counter()
    for entry in sent:
        totals[entry["account"]] += entry["amount"]
    counts = Counter(entry["account"] for entry in sent)
    return {
        name: {"account": name, "total": totals[name], "count": counts[name]} for name in counts
    }


def new_ledger(**more: pabal.streams.Expr) -> pabal.Streams:
    """Copies each entry, and keeps the balance of each account."""
    program = pabal.Streams("ledger")
    booked = program.stream("entries", Entry)
    booked.to("copies")
    sums = {"total": col("amount").sum(), "count": col("amount").count(), **more}
    booked.group_by("account").agg(name="sums", **sums).table("balances").to("balances")
    return program


def windowed(idle: float) -> pabal.Streams:
    shop = pabal.Streams("shop")
    accounts = shop.stream("entries", Entry, idle=idle).group_by("account")
    minutes = accounts.window(tumbling(minutes=1), grace=0)
    minutes.agg(n=col("id").count(), name="minutes").to("counts")
    return shop


def hang(entry: Entry) -> Entry:
    threading.Event().wait()
    return entry


ledger = new_ledger()
retyped = new_ledger(total=col("account").max())
distinct = pabal.Streams("distinct")
distinct.table("names", int)
hanging = pabal.Streams("hanging")
hanging.stream("entries", Entry).map(hang).to("copies")
