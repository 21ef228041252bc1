"""Runs the eight programs of the manual against pabal and against Apache Kafka."""

from __future__ import annotations

import random
from collections import Counter, defaultdict
from collections.abc import Iterable
from datetime import datetime
from operator import itemgetter
from pathlib import Path
from typing import Any

import polars
import pytest

import pabal
from python.streams.live import MINUTE, START, Topics
from python.streams.live_programs import eight_programs
from support.kafka import KafkaReference

Rows = list[dict[str, Any]]

ITEMS = ["tea", "mate", "coffee"]
LINES = ["Tea or coffee?", "tea, TEA and mate"] * 5


def sample() -> dict[str, Rows]:
    """Rows in the order of their times, "at"."""
    choose = random.Random(8).choice
    orders = [
        {
            "id": n,
            "shop": choose("ab"),
            "customer": f"c{n % 6}",
            "country": choose(["DE", "FR"]),
            "item": choose([*ITEMS, "cocoa"]),
            "amount": choose([0, 3, 40, 500, 1500]),
            "at": START + n * 20_000,
        }
        for n in range(100)
    ]
    clicks = [
        {"visitor": choose("uvwxyz"), "ad": choose("pqr"), "page": f"/{n}"}
        | {"at": START + n * 7 * MINUTE}
        for n in range(60)
    ]
    return {
        "orders": orders,
        "clicks": clicks,
        "customers": [{"key": f"c{n}", "name": f"name {n}", "at": START - 1} for n in range(5)],
        "views": [
            {"ad": choose("pq"), "site": f"s{n}", "at": START + n * 13 * MINUTE} for n in range(30)
        ],
        "payments": [{"payment_id": choose(range(15)), "at": START + n} for n in range(40)],
        "movements": [
            {"item": choose(ITEMS), "quantity": choose([-1, 5]), "at": START + n * MINUTE + 1}
            for n in range(30)
        ],
    }


def same(
    rows: Iterable[dict[str, Any]], expected: Iterable[tuple[object, ...]], *names: str
) -> None:
    assert Counter(tuple(row[name] for name in names) for row in rows) == Counter(expected)


def stock_at(movements: Rows, item: str, at: float) -> int | None:
    moved = [one["quantity"] for one in movements if one["item"] == item and one["at"] <= at]
    return sum(moved) if moved else None


def check_windows(topics: Topics, sent: dict[str, Rows]) -> None:
    amounts = defaultdict(list)
    for order in sent["orders"]:
        amounts[order["shop"], order["at"] - order["at"] % (5 * MINUTE)].append(order["amount"])
    revenue = topics.values("revenue")
    for row in revenue:
        start = datetime.fromisoformat(row["window_start"].replace("Z", "+00:00"))
        row["at"] = start.timestamp() * 1000
    expected = [(*window, sum(found), max(found)) for window, found in amounts.items()]
    same(revenue, expected, "shop", "at", "revenue", "largest")

    visits: list[Rows] = []
    for click in sorted(sent["clicks"], key=itemgetter("visitor", "at")):
        last = visits[-1][-1] if visits else {"visitor": None}
        if last["visitor"] != click["visitor"] or click["at"] - last["at"] > 30 * MINUTE:
            visits.append([])
        visits[-1].append(click)
    expected = [(one[0]["visitor"], len(one), one[0]["page"], one[-1]["page"]) for one in visits]
    same(topics.values("visits"), expected, "visitor", "pages", "entry", "exit")


def check_joins(topics: Topics, sent: dict[str, Rows]) -> None:
    orders = sent["orders"]
    names = {customer["key"]: customer["name"] for customer in sent["customers"]}
    known = [(one["id"], names[one["customer"]]) for one in orders if one["customer"] in names]
    same(topics.values("orders-by-name"), known, "id", "name")

    pairs = []
    for click in sent["clicks"]:
        near = [view for view in sent["views"] if abs(view["at"] - click["at"]) <= 10 * MINUTE]
        sites = [view["site"] for view in near if view["ad"] == click["ad"]]
        pairs += [(click["page"], site) for site in sites or [None]]
    same(topics.values("attributed-clicks"), pairs, "page", "site")

    stocks = [(one["id"], stock_at(sent["movements"], one["item"], one["at"])) for one in orders]
    same(topics.values("orders-with-stock"), stocks, "id", "left")


def check_others(topics: Topics, sent: dict[str, Rows]) -> None:
    counts = {word: row["count"] for word, row in topics.newest("word-counts").items()}
    assert counts == {"tea": 15, "or": 5, "coffee": 5, "and": 5, "mate": 5}
    distinct = {(payment["payment_id"],) for payment in sent["payments"]}
    same(topics.values("payments-once"), distinct, "payment_id")

    orders = sent["orders"]
    same(topics.values("to-review"), [(o["id"],) for o in orders if o["amount"] >= 1000], "id")
    billed = [(one["id"], one["amount"] * 2) for one in orders if 0 < one["amount"] < 1000]
    same(topics.values("invoices"), billed, "order", "gross")
    same(topics.values("shop-dead"), [(one["id"],) for one in orders if one["amount"] == 0], "id")


def run_and_check(servers: str, **settings: Any) -> None:
    topics, sent = Topics(servers), sample()
    topics.create("lines", *sent)
    topics.send("lines", LINES)
    for topic, rows in sent.items():
        key = itemgetter("key") if topic == "customers" else itemgetter("at")
        topics.send(topic, rows, key=key, at=itemgetter("at"))

    shop = eight_programs()
    with shop.start(servers, **settings) as running:
        running.wait_until_caught_up()
        stock = {item: stock_at(sent["movements"], item, float("inf")) for item in ITEMS}
        assert running.table("stock")["tea"] == {"left": stock["tea"]}
        assert dict(polars.DataFrame(running.table("stock").scan()).rows()) == stock
    shop.run(servers, until="end", **settings)
    for check in (check_windows, check_joins, check_others):
        check(topics, sent)


@pytest.mark.parametrize(
    "settings",
    [{}, {"processing_guarantee": "at_least_once", "num_stream_threads": 2, "compression": "lz4"}],
    ids=["defaults", "at least once"],
)
def test_on_pabal(cluster: pabal.Cluster, settings: dict[str, Any]) -> None:
    run_and_check(cluster.bootstrap_servers, **settings)


@pytest.mark.reference
def test_on_apache_kafka(kafka: KafkaReference, tmp_path: Path) -> None:
    with kafka.broker({"group.initial.rebalance.delay.ms": "0"}) as broker:
        run_and_check(broker.bootstrap_servers, state_dir=tmp_path)
