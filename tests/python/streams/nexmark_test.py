"""The queries of docs/examples/nexmark.py, compared with SQL in DuckDB."""

import doctest
import json
import re
import runpy
from collections import Counter
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from functools import cache
from pathlib import Path
from random import Random
from types import SimpleNamespace

import duckdb
import pyarrow
import pytest

import pabal
from pabal.streams import Table, TestDriver
from python.streams.live import Topics

nexmark = SimpleNamespace(
    **runpy.run_path(str(Path(__file__).parents[3] / "docs" / "examples" / "nexmark.py"))
)

START = datetime(2025, 3, 1, 23, 59, tzinfo=UTC)
NOW = "2026-01-01T00:00"
PARTITIONS = {"persons": 2, "auctions": 3, "bids": 4, "labels": 2}
LABELS = {key: f"label {key}" for key in range(0, 10_000, 82)}
PRICES = (7, 9_999, 10_000, 999_999, 1_000_000, 1_101_321, 1_101_322, 55_066_079, 55_066_080)
URLS = ("https://a.example/b/c/d/item.htm?q=1", "https://a.example/b", "channel_id=7&other_")

VIEWS = """
    create view valid as
        select a.*, bidder, price, b.t as bid_t, b.extra as bid_extra
        from auctions a join bids b on id = auction and b.t between a.t and expires;
    create view sales as
        select id, seller, category, max(price) as price, max(bid_t) as t from valid group by all;
    create macro start_of(t) as time_bucket(interval 10 second, t);
"""
RANKS = ("true", "price < 1e4", "price >= 1e4 and price < 1e6", "price >= 1e6")
BIDS, BIDDERS, AUCTIONS = (
    ", ".join(f"count({what}) filter ({rank})" for rank in RANKS)
    for what in ("*", "distinct bidder", "distinct auction")
)
SQL = {
    "q0": "select auction, bidder, price, t, extra from bids",
    "q1": "select auction, bidder, 0.908 * price, t, extra from bids",
    "q2": "select auction, price from bids where auction % 123 = 0",
    "q3": """select name, city, state, a.id from auctions a join persons p on seller = p.id
        where category = 10 and state in ('OR', 'ID', 'CA')""",
    "q4": "select category, avg(price) from sales group by all",
    "q5": """select auction, n from (
            select auction, time_bucket(interval 2 second, t) - to_seconds(back) as w, count(*) as n
            from bids, range(0, 10, 2) r(back) group by all)
        qualify n = max(n) over (partition by w)""",
    "q6": "select seller, avg(price) over (partition by seller order by t rows 9 preceding) "
    "from sales",
    "q7": """select auction, price, bidder, t, extra from bids
        qualify price = max(price) over (partition by start_of(t))""",
    "q8": """select distinct p.id, name, start_of(p.t)
        from persons p join auctions a on p.id = seller and start_of(p.t) = start_of(a.t)""",
    "q9": "from valid qualify row_number() over (partition by id order by price desc, bid_t) = 1",
    "q10": """select auction, bidder, price, t, extra, t::date::text, strftime(t, '%H:%M')
        from bids""",
    "q11": """select bidder, min(t), max(t), count(*) from (
            select *, count_if(is_new) over (partition by bidder order by t) as session from (
                select *, coalesce(t - lag(t) over w > interval 10 second, true) as is_new
                from bids window w as (partition by bidder order by t)))
        group by bidder, session""",
    # The clock of the test driver stands still.
    "q12": f"""select bidder, '{NOW}'::datetime as w, w + interval 10 second, count(*)
        from bids group by bidder""",
    "q13": "select auction, bidder, price, t, value from bids join labels on auction % 10000 = key",
    "q14": """select auction, bidder, 0.908 * price as euros, t, extra,
            case when hour(t) between 8 and 18 then 'dayTime'
                when hour(t) in (7, 19) then 'otherTime' else 'nightTime' end,
            len(extra) - len(replace(extra, 'c', ''))
        from bids where euros > 1e6 and euros < 5e7""",
    "q15": f"select t::date::text, {BIDS}, {BIDDERS}, {AUCTIONS} from bids group by all",
    "q16": f"""select channel, t::date::text, max(strftime(t, '%H:%M')),
            {BIDS}, {BIDDERS}, {AUCTIONS}
        from bids group by all""",
    "q17": f"""select auction, t::date::text, {BIDS}, min(price), max(price), avg(price), sum(price)
        from bids group by all""",
    "q18": "from bids qualify row_number() over (partition by bidder, auction order by t desc) = 1",
    "q19": """select auction,
            list((bidder, price, channel, url, t, extra) order by price desc, t)[:10]
        from bids group by all""",
    "q20": "select b.*, a.* exclude id from bids b join auctions a on auction = id "
    "where category = 10",
    "q21": """select auction, bidder, price, channel, coalesce(
            (list_position(['apple', 'google', 'facebook', 'baidu'], lower(channel)) - 1)::text,
            regexp_extract_all(url, '(&|^)channel_id=([^&]*)', 2)[1]) as id
        from bids where id is not null""",
    "q22": """select auction, bidder, price, channel, dirs[4], dirs[5], dirs[6]
        from (select *, split(url, '/') as dirs from bids)""",
}


@cache
def events(seed, count=500):
    """Return topics and rows in the order of their times, which all differ.

    Some auctions come before their seller, and some bids before or after their auction.
    """
    draw, at, found = Random(seed), START, []
    persons = auctions = 0
    for number in range(count):
        at += timedelta(seconds=draw.choice((0.25, 0.25, 0.5, 1)))
        if number % 50 == 49:
            at += timedelta(hours=number // 50 % 2 * 6 + (number == 249), seconds=9)
        kind, extra = draw.random(), "".join(draw.choices("abc", k=5))
        person = abs(draw.choice((0, persons - 1, persons - 1, persons)))
        if kind < 0.08:
            state = draw.choice(("OR", "ID", "CA", "WA"))
            row = nexmark.Person(
                persons, f"name {persons}", "mail", "card", "city", state, at, extra
            )
            found.append(("persons", row))
            persons += 1
        elif kind < 0.28:
            expires = at + timedelta(seconds=draw.choice((1, 5, 60)))
            category = draw.randrange(10, 13)
            row = nexmark.Auction(
                auctions * 205, "item", "", 1, 2, at, expires, person, category, extra
            )
            found.append(("auctions", row))
            auctions += 1
        else:
            auction = draw.choice((auctions // 10 * 10, auctions - 1, auctions - 2, auctions))
            price = draw.choice((*PRICES, *draw.sample(range(60_000_000), 2)))
            channel = draw.choice(("Apple", "Google", "facebook", "BAIDU", "other", "another"))
            url = draw.choice(URLS) + draw.choice(("", f"&channel_id={number}"))
            row = nexmark.Bid(abs(auction) * 205, person, price, channel, url, at, extra)
            found.append(("bids", row))
    return found


def rows_of(topic, seed):
    return [vars(row) for its_topic, row in events(seed) if its_topic == topic]


@cache
def database(seed):
    connection = duckdb.connect(config={"threads": 1})
    tables = {topic: rows_of(topic, seed) for topic in ("persons", "auctions", "bids")}
    tables["labels"] = [{"key": key, "value": value} for key, value in LABELS.items()]
    for name, rows in tables.items():
        # AT is a keyword of DuckDB, whose times are simpler without a zone.
        renamed = [
            {
                "t" if column == "at" else column: (
                    value.replace(tzinfo=None) if isinstance(value, datetime) else value
                )
                for column, value in row.items()
            }
            for row in rows
        ]
        connection.from_arrow(pyarrow.Table.from_pylist(renamed)).create(name)
    return connection.execute(VIEWS)


def comparable(value):
    """Return the same for a value of DuckDB, of the test driver and of JSON."""
    if isinstance(value, dict | list | tuple):
        return tuple(map(comparable, value.values() if isinstance(value, dict) else value))
    if isinstance(value, str) and re.match(r"\d{4}-..-..T", value):
        value = datetime.fromisoformat(value.removesuffix("Z"))
    if isinstance(value, str) and re.fullmatch(r"\d+\.\d+", value):
        value = Decimal(value)
    if isinstance(value, datetime):
        return value.replace(tzinfo=None)
    return round(float(value), 4) if isinstance(value, float | Decimal) else value


def assert_agrees(query, records, seed):
    """Compare keys and values with SQL. Of a table, only the newest row of each key counts."""
    if isinstance(query(nexmark.Site(pabal.Streams("kind"))), Table):
        records = dict(records).items()
    found = Counter(comparable(row) for _, row in records if row is not None)
    expected = Counter(map(comparable, database(seed).sql(SQL[query.__name__]).fetchall()))
    assert len(expected) > 2
    assert found == expected, query.__name__


def driver(query, **options):
    """Return a driver with the labels, and the topics that the query reads."""
    program = nexmark.program(query)
    topics = {topic.name for topic in program.plan().topics} & PARTITIONS.keys()
    partitions = {topic: PARTITIONS[topic] for topic in topics}
    test = TestDriver(program, partitions=partitions, now=NOW, **options)
    for key, value in LABELS.items() if "labels" in topics else ():
        test.send("labels", value, key=key)
    return test, topics - {"labels"}


def finish_and_compare(test, query, seed):
    test.finish()
    assert {reason for _, reason in test.dropped()} <= {"unmatched"}
    records = test.read_records(query.__name__)
    assert_agrees(query, [(record.key, record.value) for record in records], seed)


@pytest.mark.parametrize("query", nexmark.QUERIES)
def test_live(query):
    test, topics = driver(query, seed=3)
    draw = Random(0)
    for topic, row in events(0):
        if topic in topics:
            test.send(topic, row, partition=draw.randrange(PARTITIONS[topic]))
    finish_and_compare(test, query, 0)


@pytest.mark.parametrize("query", nexmark.QUERIES)
def test_replayed_with_crashes(query, seed=1):
    test, topics = driver(query, seed=seed, crashes=True)
    for topic in sorted(topics):
        test.send_many(topic, rows_of(topic, seed), key="extra", process=False)
    finish_and_compare(test, query, seed)


def test_all_as_one_program_on_a_cluster(cluster, tmp_path):
    topics = Topics(cluster.bootstrap_servers)
    topics.create(*PARTITIONS, partitions=2)
    topics.create(*SQL, partitions=1)
    topics.send("labels", LABELS.values(), key=lambda label: label.split()[1])
    for topic in ("persons", "auctions", "bids"):
        values = [json.dumps(row, default=datetime.isoformat) for row in rows_of(topic, 0)]
        topics.send(topic, values, key=lambda value: json.loads(value)["extra"])
    nexmark.program(*nexmark.QUERIES).run(cluster, until="end", state_dir=tmp_path)
    for query in nexmark.QUERIES:
        records = [
            (one.key(), json.loads(one.value() or "null")) for one in topics.records(query.__name__)
        ]
        if query is not nexmark.q12:
            assert_agrees(query, records, 0)
    # Here the clock decides where the windows of q12 end.
    bidders = [row["bidder"] for row in topics.values("q12") for _ in range(row["bids"])]
    assert Counter(bidders) == Counter(row["bidder"] for row in rows_of("bids", 0))


def test_the_example_of_the_docstring():
    example = doctest.DocTestParser().get_doctest(nexmark.__doc__, vars(nexmark), "nexmark", "", 0)
    assert doctest.DocTestRunner().run(example) == (0, 1)
