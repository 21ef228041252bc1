"""The 23 queries of Nexmark, a benchmark about an online auction, written with expressions.

Nexmark is by Tucker, Tufte, Papadimos and Maier. The queries mean what those of its version for
Flink mean (github.com/nexmark/nexmark), except where a docstring or comment says otherwise.

>>> program(q2).apply(bids=[Bid(123, 7, 50, "Apple", "", datetime(2026, 1, 1), "")])["q2"]
[{'auction': 123, 'price': 50}]
"""

import math
from collections.abc import Callable
from dataclasses import dataclass
from datetime import datetime, timedelta
from decimal import Decimal
from typing import Any

import pabal
from pabal.streams import (
    Expr,
    Flow,
    Stream,
    Table,
    col,
    hopping,
    lit,
    record,
    session,
    struct,
    tumbling,
    when,
)

Row = dict[str, Any]

GRACE = timedelta(seconds=4)  # How far events may be out of order.
LONGEST_AUCTION = timedelta(minutes=1)


@dataclass
class Person:
    """Someone who has registered, to sell or to bid."""

    id: int
    name: str
    email: str
    credit_card: str
    city: str
    state: str
    at: datetime
    extra: str


@dataclass
class Auction:
    """An item that is for sale from ``at`` until ``expires``."""

    id: int
    item: str
    description: str
    initial_bid: int
    reserve: int
    at: datetime
    expires: datetime
    seller: int
    category: int
    extra: str


@dataclass
class Bid:
    """An offer in an auction, in dollars."""

    auction: int
    bidder: int
    price: int
    channel: str
    url: str
    at: datetime
    extra: str


class Site:
    """The topics of the auction site, as a program reads them."""

    def __init__(self, streams: pabal.Streams) -> None:
        self.persons = streams.stream("persons", Person, time="at")
        self.auctions = streams.stream("auctions", Auction, time="at")
        self.bids = streams.stream("bids", Bid, time="at")
        self.arriving_bids = streams.stream("bids", Bid, time=record.processing_time)
        self.labels = streams.table("labels", str, key=int, everywhere=True)


EUROS = col("price") * Decimal("0.908")
DAY = col("at").dt.strftime("%Y-%m-%d")
MINUTE = col("at").dt.strftime("%H:%M")
RANKS = {
    "rank1": col("price") < 10_000,
    "rank2": col("price").is_between(10_000, 1_000_000, closed="left"),
    "rank3": col("price") >= 1_000_000,
}


def by_rank(name: str, values: Expr, aggregate: Callable[[Expr], Expr]) -> dict[str, Expr]:
    """Return an aggregate of all bids, and of those in each range of prices."""
    ranks = {f"{rank}_{name}": aggregate(values.filter(is_in)) for rank, is_in in RANKS.items()}
    return {f"total_{name}": aggregate(values), **ranks}


BIDS = by_rank("bids", col("price"), Expr.count)
BIDDERS = by_rank("bidders", col("bidder"), Expr.n_unique)
AUCTIONS = by_rank("auctions", col("auction"), Expr.n_unique)


def valid_bids(site: Site) -> Stream[Row]:
    """Return each auction with each bid that was made while it was open."""
    pairs = site.auctions.join(
        site.bids,
        left_on="id",
        right_on="auction",
        within=(0, LONGEST_AUCTION),
        grace=GRACE,
        suffix="_bid",
    )
    return pairs.filter(col("at_bid") <= col("expires"))


def q0(site: Site) -> Stream[Row]:
    """Pass the bids through."""
    return site.bids.select("auction", "bidder", "price", "at", "extra")


def q1(site: Site) -> Stream[Row]:
    """Convert each bid to euros."""
    return site.bids.select("auction", "bidder", EUROS, "at", "extra")


def q2(site: Site) -> Stream[Row]:
    """Select the bids of some auctions."""
    return site.bids.filter(col("auction") % 123 == 0).select("auction", "price")


def q3(site: Site) -> Stream[Row]:
    """Find who sells in category 10 and lives in Oregon, Idaho or California."""
    locals_ = site.persons.filter(col("state").is_in(["OR", "ID", "CA"]))
    offers = site.auctions.filter(col("category") == 10)
    sellers = offers.join(locals_, left_on="seller", right_on="id", within=math.inf)
    return sellers.select("name", "city", "state", "id")


def q4(site: Site) -> Table[Row]:
    """Average the winning prices of each category."""
    winners = valid_bids(site).group_by("id", "category").agg(col("price").max())
    return winners.group_by("category").agg(col("price").mean())


def q5(site: Site) -> Stream[Row]:
    """Find the auctions with the most bids in the last ten seconds, every two seconds."""
    windows = site.bids.group_by("auction").window(hopping("10s", every="2s"), grace=GRACE)
    counts = windows.agg(bids=col("price").count())
    hottest = counts.filter(col("bids") == col("bids").max().over("window_end"))
    return hottest.select("auction", "bids")


def q6(site: Site) -> Stream[Row]:
    """Average the prices of each seller's last ten sales, in the order of their last bids."""
    # Flink cannot run its q6. Here an auction counts once, when no further bid can be valid.
    auctions = valid_bids(site).group_by("id", "seller")
    sales = auctions.window(session(LONGEST_AUCTION), grace=GRACE).agg(col("price").max())
    return sales.select("seller", col("price").rolling_mean(10, min_samples=1).over("seller"))


def q7(site: Site) -> Stream[Row]:
    """Find the highest bids of every ten seconds."""
    # Flink also compares a bid at the very start of a window with the window before.
    highest = col("price").max().over(window=tumbling("10s"), grace=GRACE)
    best = site.bids.filter(col("price") == highest)
    return best.select("auction", "price", "bidder", "at", "extra")


def q8(site: Site) -> Stream[Row]:
    """Find who registered and opened an auction in the same ten seconds."""
    window = tumbling("10s")
    new = site.persons.group_by("id").window(window, grace=GRACE).agg(col("name").first())
    sellers = site.auctions.group_by(id="seller").window(window, grace=GRACE).agg(col("item").len())
    return new.join(sellers, on="id", within=0).select("id", "name", "window_start")


def q9(site: Site) -> Table[Row]:
    """Keep each auction with its winning bid; the earliest wins a tie."""
    bids = valid_bids(site)
    winner = struct(name for name in bids.columns if name != "id").max_by("price")
    return bids.group_by("id").agg(winner=winner).unnest("winner").drop("channel", "url")


def q10(site: Site) -> Stream[Row]:
    """Add the day and minute by which a sink partitions its files."""
    return site.bids.drop("channel", "url").with_columns(day=DAY, minute=MINUTE)


def q11(site: Site) -> Stream[Row]:
    """Count the bids of each bidder's sessions, which end with their last bid."""
    sessions = site.bids.group_by("bidder").window(session("10s"), grace=GRACE)
    return sessions.agg(bids=col("price").count())


def q12(site: Site) -> Stream[Row]:
    """Count the bids of each bidder in every ten seconds of processing time."""
    windows = site.arriving_bids.group_by("bidder").window(tumbling("10s"))
    return windows.agg(bids=col("price").count())


def q13(site: Site) -> Stream[Row]:
    """Enrich the bids from a small table."""
    labelled = site.bids.join(site.labels, on=col("auction") % 10_000)
    return labelled.select("auction", "bidder", "price", "at", "value")


def q14(site: Site) -> Stream[Row]:
    """Convert, filter and classify the bids, and count a letter."""
    hour = col("at").dt.hour()
    time_of_day = (
        when(hour.is_between(8, 18))
        .then(lit("dayTime"))
        .when((hour <= 6) | (hour >= 20))
        .then(lit("nightTime"))
        .otherwise(lit("otherTime"))
    )
    large = q1(site).filter(col("price").is_between(1_000_000, 50_000_000, closed="none"))
    return large.with_columns(time_of_day=time_of_day, c_count=col("extra").str.count_matches("c"))


def q15(site: Site) -> Table[Row]:
    """Count each day's bids, bidders and auctions, by ranges of prices."""
    return site.bids.group_by(day=DAY).agg(**BIDS, **BIDDERS, **AUCTIONS)


def q16(site: Site) -> Table[Row]:
    """Count the same for each channel, with the minute of its last bid."""
    days = site.bids.group_by("channel", day=DAY)
    return days.agg(minute=MINUTE.max(), **BIDS, **BIDDERS, **AUCTIONS)


def q17(site: Site) -> Table[Row]:
    """Sum up each auction's bids of each day."""
    price = col("price")
    return site.bids.group_by("auction", day=DAY).agg(
        **BIDS, lowest=price.min(), highest=price.max(), mean=price.mean(), sum=price.sum()
    )


def q18(site: Site) -> Table[Row]:
    """Keep each bidder's last bid in each auction."""
    last = struct("price", "channel", "url", "at", "extra").max_by("at")
    return site.bids.group_by("auction", "bidder").agg(last=last).unnest("last")


def q19(site: Site) -> Table[Row]:
    """Keep the ten highest bids of each auction, as a list in the order of their ranks."""
    bid = struct("bidder", "price", "channel", "url", "at", "extra")
    return site.bids.group_by("auction").agg(top=bid.top_k_by("price", 10))


def q20(site: Site) -> Stream[Row]:
    """Add its auction to each bid in category 10."""
    offers = site.auctions.filter(col("category") == 10).rename({"id": "auction"})
    return site.bids.join(offers, on="auction", within=math.inf, suffix="_auction")


def q21(site: Site) -> Stream[Row]:
    """Add the id of the channel, which is well known or else part of the URL."""
    channel_id = col("url").str.extract(r"(?:&|^)channel_id=([^&]*)")
    for number, name in enumerate(["apple", "google", "facebook", "baidu"]):
        is_known = col("channel").str.to_lowercase() == name
        channel_id = when(is_known).then(lit(str(number))).otherwise(channel_id)
    bids = site.bids.select("auction", "bidder", "price", "channel", channel_id=channel_id)
    return bids.filter(col("channel_id").is_not_null())


def q22(site: Site) -> Stream[Row]:
    """Take the first three directories from the URL."""
    parts = col("url").str.split("/")
    directories = {f"dir{n}": parts.list.get(n + 2, null_on_oob=True) for n in (1, 2, 3)}
    return site.bids.select("auction", "bidder", "price", "channel", **directories)


Query = Callable[[Site], Flow[Row]]
QUERIES: list[Query] = [globals()[f"q{number}"] for number in range(23)]


def program(*queries: Query) -> pabal.Streams:
    """Return a program that writes the results of each query to the topic of its name."""
    streams = pabal.Streams("nexmark")
    site = Site(streams)
    for query in queries:
        query(site).to(query.__name__)
    return streams


if __name__ == "__main__":
    program(*QUERIES).run()
