"""The jobs in pabal. `benchmarks.streams.systems.Application` describes input and output."""

import json
import sys
from dataclasses import dataclass, field
from decimal import Decimal
from typing import TypedDict, get_type_hints

from invoices import Order, invoice

import pabal
from pabal.streams import col, record, session, tumbling


class Customer(TypedDict):
    name: str
    country: str


class Payment(TypedDict):
    id: int
    amount: int


class Price(TypedDict):
    price: int


class Visit(TypedDict):
    count: int
    recent: int


@dataclass
class Regular:
    count: int = 0
    amounts: list[int] = field(default_factory=list)

    def on_record(self, order: Order) -> Visit:
        self.count += 1
        self.amounts = [*self.amounts[-2:], order["amount"]]
        return {"count": self.count, "recent": sum(self.amounts)}


PricedOrder = TypedDict("PricedOrder", {**get_type_hints(Order), "amount": Decimal})


def program(job: str, id: str, source: str) -> pabal.Streams:
    shop = pabal.Streams(id, on_error="stop")
    orders = shop.stream(source, PricedOrder if job == "decimal window" else Order)
    match job:
        case "map":
            orders.filter(col("amount") >= 500).select("id", "amount").to(id)
        case "window" | "decimal window":
            minutes = orders.group_by(record.key).window(tumbling(minutes=1), grace=0)
            totals = minutes.agg(count=col("amount").count(), total=col("amount").sum())
            totals.select("count", "total", start=col("window_start").dt.epoch("ms")).to(id)
        case "join":
            orders.join(shop.table("customers", Customer)).select("id", "amount", "country").to(id)
        case "function":
            orders.map(invoice).to(id)
        case "process":
            orders.group_by(record.key).process(Regular).to(id)
        case "count":
            shop.stream(source, str).group_by(record.key).agg(count=col("value").len()).to(id)
        case "probed map":
            for stream, sink in (orders, id), (shop.stream(f"{id}-probes", Order), f"{id}-echoes"):
                stream.filter(col("amount") >= 500).select("id", "amount").to(sink)
    return shop


def program_with_keys(job: str, id: str, source: str, within_ms: int) -> pabal.Streams:
    shop = pabal.Streams(id, on_error="stop")
    payments, total = shop.stream(source, Payment), col("amount").sum().alias("total")
    by_key = payments.group_by(record.key)
    match job:
        case "keys sum":
            by_key.agg(total).select("total").to(id)
        case "keys window":
            by_key.window(tumbling(hours=1), grace=0).agg(total).select("total").to(id)
        case "keys session":
            by_key.window(session(hours=1), grace=0).agg(total).select("total").to(id)
        case "keys unique":
            payments.unique(within=86_400).to(id)
        case "keys lookup":
            payments.join(shop.table(f"{source}-lookup", Price)).select("id", "price").to(id)
        case "keys join":
            prices = shop.stream(f"{source}-join", Price)
            payments.join(prices, within=within_ms / 1000, grace=0).select("id", "price").to(id)
    return shop


def program_over_table(job: str, id: str, source: str, is_edited: bool) -> pabal.Streams:
    shop = pabal.Streams(id, on_error="stop")
    orders, total = shop.table(source, Order), col("amount").sum().alias("total")
    is_kept = col("paid") if is_edited else col("amount") >= 500
    match job:
        case "table sums by customer":
            kept = orders.filter(col("amount") >= 100) if is_edited else orders
            kept.group_by("customer").agg(total).select("total").to(id)
        case "table filtered rows":
            orders.filter(is_kept).select("id", "amount").to(id)
        case "table sums by order":
            orders.filter(is_kept).group_by("id").agg(total).select("total").to(id)
    return shop


print("ready", flush=True)
for line in sys.stdin:
    task = json.loads(line)
    names = task["job"], task["id"], task["source"]
    if task["job"].startswith("table "):
        shop = program_over_table(*names, task["is_edited"])
        shop.run(sys.argv[1], until="end", **task["settings"])
        sys.stdin.readline()
    else:
        has_keys = task["job"].startswith("keys ")
        shop = program_with_keys(*names, task["within_ms"]) if has_keys else program(*names)
        with shop.start(sys.argv[1], **task["settings"]):
            sys.stdin.readline()
    print("ready", flush=True)
