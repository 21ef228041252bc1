"""With default settings, unsorted rows give the result of SQLite, or are in the dead letters."""

import json
import sqlite3
from collections import Counter
from contextlib import closing, nullcontext
from dataclasses import dataclass
from random import Random

import pytest

import pabal
from pabal.streams import (
    FailedRecordError,
    TestDriver,
    col,
    hopping,
    record,
    session,
    sliding,
    tumbling,
)
from support.seed import SEED

HOUR = 3_600_000
START = 1_699_920_000_000  # A midnight.
SHOPS = "abcde"


@dataclass
class Sale:
    id: int
    shop: str
    at: int


@dataclass
class Rate:
    rate: int
    at: int


@dataclass
class Town:
    town: str


IDS = col("id").sum()
# The newest version that is not after the sale, or else the first one.
RATE = """coalesce(
    (select rate from rates r where r.shop = s.shop and r.at <= s.at order by r.at desc),
    (select rate from rates r where r.shop = s.shop order by r.at))"""
WINDOWS = {
    "tumbling": (
        lambda sales, **grace: sales.group_by("shop").window(tumbling("1d"), **grace).agg(IDS),
        f"select shop, sum(id) from sales group by shop, at / {24 * HOUR}",
    ),
    "hopping": (
        lambda sales, **grace: sales.group_by("shop").window(hopping("2d", "1d"), **grace).agg(IDS),
        "select shop, sum(id) from sales, (select 0 shift union select 1) "
        f"group by shop, at / {24 * HOUR} - shift",
    ),
    "sliding": (
        lambda sales, **grace: sales.group_by("shop").window(sliding("9h"), **grace).agg(IDS),
        "select shop, sum(id) over (partition by shop order by at "
        f"range {9 * HOUR - 1} preceding) from sales",
    ),
    "session": (
        lambda sales, **grace: sales.group_by("shop").window(session("9h"), **grace).agg(IDS),
        "select shop, sum(id) from (select *, total(is_new) over (partition by shop order by at) n "
        f"from (select *, at - lag(at) over (partition by shop order by at) > {9 * HOUR} is_new "
        "from sales)) group by shop, n",
    ),
    "over": (
        lambda sales, **grace: sales.with_columns(IDS.over("shop", window=tumbling("1d"), **grace)),
        f"select shop, sum(id) over (partition by shop, at / {24 * HOUR}) from sales",
    ),
    "join": (
        lambda sales, **grace: sales.join(
            sales.filter(col("id") % 2 == 0), on="shop", within="9h", how="left", **grace
        ).with_columns(id=col("id_right")),
        "select a.shop, b.id from sales a left join sales b "
        f"on a.shop = b.shop and b.id % 2 = 0 and abs(a.at - b.at) <= {9 * HOUR}",
    ),
}
LOOK_UPS = {
    f"select id, {RATE} found from sales s where found is not null": (
        lambda sales, rates, _: sales.join(rates, on="shop").select("id", "rate")
    ),
    f"select id, {RATE} from sales s": (
        lambda sales, rates, _: sales.join(rates, on="shop", how="left").select("id", "rate")
    ),
    "select id, town from sales join towns using (shop)": (
        lambda sales, _, towns: sales.join(towns, on="shop").select("id", "town")
    ),
    "select id, a.town from sales join towns a using (shop) join towns b using (shop)": (
        lambda sales, _, towns: sales.join(towns.join(towns), on="shop").select("id", "town")
    ),
}


@pytest.fixture(scope="module")
def cluster():
    with pabal.Cluster() as started:
        yield started


@pytest.fixture
def rows(request):
    """Ten days in no order. The last shop is in no table."""
    draw = Random(f"{SEED} {request.node.name}")
    times = [START + hour * HOUR for hour in draw.sample(range(240), 80)]
    sales = [{"id": n, "shop": draw.choice(SHOPS), "at": at} for n, at in enumerate(times[:60])]
    rates = [{"shop": SHOPS[n % 4], "rate": n, "at": at} for n, at in enumerate(times[60:])]
    towns = [{"shop": shop, "town": shop.upper()} for shop in SHOPS[:-1]]
    return {"sales": sales, "rates": rates, "towns": towns}


def answer(query, rows):
    with closing(sqlite3.connect(":memory:")) as database:
        for name, listed in rows.items():
            database.execute(f"create table {name} ({', '.join(listed[0])})")
            places = ", ".join(f":{column}" for column in listed[0])
            database.executemany(f"insert into {name} values ({places})", listed)
        return Counter(database.execute(query))


def counted(results):
    return Counter(tuple(row.values()) for row in results)


class Shop:
    """A program whose topics have a prefix of their own."""

    def __init__(self, **options):
        self.id = f"shop{Random().getrandbits(64)}"
        self.program = pabal.Streams(self.id, application_server="off", **options)
        self.sales = self.program.stream(f"{self.id}.sales", Sale, time="at")

    def with_window(self, kind, **grace):
        WINDOWS[kind][0](self.sales, **grace).select("shop", "id").to(f"{self.id}.out")
        return self

    def with_look_up(self, query):
        rates = self.program.table(f"{self.id}.rates", Rate, time="at")
        towns = self.program.table(f"{self.id}.towns", Town)
        LOOK_UPS[query](self.sales, rates, towns).to(f"{self.id}.out")
        return self

    def apply(self, rows):
        inputs = {f"{self.id}.{name}": listed for name, listed in rows.items()}
        keys = {name: "shop" for name in inputs if not name.endswith("sales")}
        return counted(self.program.apply(inputs, key=keys)[f"{self.id}.out"])

    def load(self, cluster, rows):
        for name, listed in rows.items():
            topic = cluster.create_topic(f"{self.id}.{name}", partitions=3, exist_ok=True)
            topic.write(listed, key="id" if name == "sales" else "shop")
        return self.program

    def results(self, cluster):
        return counted(cluster.topic(f"{self.id}.out").read().values)

    def letters(self, cluster):
        return cluster.topic(f"{self.id}-dead-letters").read(value_deserializer="json")


@pytest.mark.parametrize("kind", WINDOWS)
def test_apply_needs_no_order_and_no_grace(kind, rows):
    found = Shop().with_window(kind).apply({"sales": rows["sales"]})
    assert found == answer(WINDOWS[kind][1], rows)


@pytest.mark.parametrize("kind", WINDOWS)
def test_a_cluster_asks_for_the_grace(kind, rows, cluster):
    shop = Shop().with_window(kind)
    with pytest.raises(ValueError, match="needs grace="):
        shop.load(cluster, rows).run(cluster, until="end")
    assert f"{shop.id}-program" not in cluster.topics()


@pytest.mark.parametrize("kind", WINDOWS)
def test_runs_within_the_grace_give_the_result(kind, rows, cluster):
    shop = Shop().with_window(kind, grace="10d")
    shop.load(cluster, {"sales": rows["sales"][:30]}).run(cluster, until="end", close_windows=False)
    shop.load(cluster, {"sales": rows["sales"][30:]}).run(cluster, until="end")
    assert shop.results(cluster) == answer(WINDOWS[kind][1], rows)


@pytest.mark.parametrize("kind", WINDOWS)
def test_a_second_run_says_that_its_windows_were_closed(kind, rows, cluster):
    shop, (*first, last) = Shop().with_window(kind, grace="10d"), rows["sales"]
    shop.load(cluster, {"sales": first}).run(cluster, until="end")
    with pytest.raises(FailedRecordError, match=r"-dead-letters.*late.*close_windows=False"):
        shop.load(cluster, {"sales": [last]}).run(cluster, until="end")
    assert {letter["id"] for letter in shop.letters(cluster).values} == {last["id"]}


@pytest.mark.parametrize("kind", ["tumbling", "sliding", "over"])
def test_the_results_lack_only_the_dead_letters(kind, rows, cluster):
    shop = Shop().with_window(kind, grace="3d")
    with pytest.raises(FailedRecordError, match="late"):
        shop.load(cluster, rows).run(cluster, until="end")
    late = shop.letters(cluster).values
    rows["sales"] = [sale for sale in rows["sales"] if sale not in late]
    assert shop.results(cluster) == answer(WINDOWS[kind][1], rows)
    shop.program.run(cluster, until="end")  # This run writes none.


@pytest.mark.parametrize("kind", WINDOWS)
def test_the_test_driver_has_a_dead_letter_for_each_late_row(kind, rows):
    shop = Shop().with_window(kind)
    test = TestDriver(shop.program, partitions=3, seed=SEED)
    test.send_many(f"{shop.id}.sales", rows["sales"])
    test.finish()
    late = [json.loads(letter) for letter in test.read(f"{shop.id}-dead-letters")]
    assert len(late) == test.dropped().total("late", "partly_late") > 0
    assert all(sale in rows["sales"] for sale in late)


@pytest.mark.parametrize("query", LOOK_UPS)
@pytest.mark.parametrize("order", [("sales", "rates", "towns"), ("towns", "rates", "sales")])
def test_a_table_may_be_loaded_at_any_time(query, order, rows, cluster):
    shop = Shop().with_look_up(query)
    for _ in range(2):
        shop.load(cluster, {name: rows[name] for name in order}).run(cluster, until="end")
        assert shop.results(cluster) == answer(query, rows)
        order = ()
    used = ("sales", "rates" if "rates" in query else "towns")
    assert shop.apply({name: rows[name] for name in used}) == answer(query, rows)


def failing(cluster, **options):
    shop = Shop(**options)
    shop.sales.select(share=(6.0 / col("id")).cast(int)).to(f"{shop.id}.out")
    shop.load(cluster, {"sales": [{"id": n, "shop": "a", "at": START} for n in range(3)]})
    return shop


@pytest.mark.parametrize("on_error", [None, print, "skip"])
def test_a_run_with_a_failed_row_raises_unless_it_is_to_skip_it(on_error, cluster):
    shop = failing(cluster, on_error=on_error)
    with nullcontext() if on_error == "skip" else pytest.raises(FailedRecordError, match="failed"):
        shop.program.run(cluster, until="end")
    assert (shop.results(cluster), len(shop.letters(cluster))) == ({(6,): 1, (3,): 1}, 1)


@pytest.mark.parametrize("late", [None, "late-sales"])
def test_without_dead_letters_a_late_row_needs_a_topic(late, rows, cluster):
    shop = Shop(dead_letters=False).with_window("tumbling", grace=0, late=late)
    with nullcontext() if late else pytest.raises(pabal.streams.StreamsError, match="has failed"):
        shop.load(cluster, rows).run(cluster, until="end")


def test_the_results_of_old_events_do_not_expire(rows):
    with pabal.Cluster(config={"log.retention.hours": 168}) as cluster:
        shop = Shop()
        shop.sales.to("copy")
        shop.load(cluster, rows).run(cluster, until="end")
        cluster.clock.advance(minutes=10)
        assert len(cluster.topic("copy")) == len(rows["sales"])


def test_unique_finds_the_duplicates_among_unsorted_rows(rows, cluster):
    shop, sales = Shop(), rows["sales"]
    shop.sales.unique("id", within="1h").select("id").to(f"{shop.id}.out")
    shop.load(cluster, {"sales": sales + sales[::2]}).run(cluster, until="end")
    assert shop.results(cluster) == answer("select id from sales", rows)

    oldest = min(sales, key=lambda sale: sale["at"])
    with pytest.raises(FailedRecordError, match=r"partly late.*within="):
        shop.load(cluster, {"sales": [oldest]}).run(cluster, until="end")


@dataclass
class Clerk:
    shop: str


@pytest.mark.parametrize("is_joined", [False, True])
def test_a_join_sees_all_rows_of_an_aggregate_that_were_loaded_later(is_joined, rows, cluster):
    shop = Shop()
    rows["clerks"] = [{"id": n, "shop": SHOPS[n * n % 4]} for n in range(5)]
    clerks = shop.program.table(f"{shop.id}.clerks", Clerk)
    counts = clerks.group_by("shop").agg(n=col("shop").len()).filter(col("n") > 2)
    if is_joined:
        counts = shop.program.table(f"{shop.id}.towns", Town).join(counts)
    shop.sales.join(counts, on="shop").select("id", "n").to(f"{shop.id}.out")
    shop.load(cluster, {name: rows[name] for name in ("sales", "towns")})
    topic = cluster.create_topic(f"{shop.id}.clerks", partitions=3)
    for n, clerk in enumerate(rows["clerks"]):
        topic.write({**clerk, "hired": START + (300 + n) * HOUR}, key="id", time="hired")
    shop.program.run(cluster, until="end")
    counts = "select shop, count(*) n from clerks group by shop having n > 2"
    query = f"select id, n from sales join ({counts}) using (shop)"
    assert shop.results(cluster) == answer(query, rows) != {}


@dataclass
class Running:
    total: int = 0

    def on_record(self, sale: Sale) -> Total:
        self.total += sale.id
        return Total(sale.id, self.total)


@dataclass
class Total:
    id: int
    total: int


def with_earlier_sales(sales):
    firsts = sales.filter(col("id") < 10).group_by("shop").agg(total=IDS)
    return sales.join(firsts, on="shop", how="left").select("id", "total")


SO_FAR = "select id, sum(id) over (partition by {} order by at) from sales"
IN_ORDER = {
    "cum_sum": (
        lambda sales: sales.select("id", total=col("id").cum_sum().over("shop")),
        SO_FAR.format("shop"),
    ),
    "shift": (
        lambda sales: sales.select("id", before=col("id").shift()),
        "select id, lag(id) over (order by at) from sales",
    ),
    "process": (lambda sales: sales.group_by("shop").process(Running), SO_FAR.format("shop")),
    "by key": (lambda sales: sales.group_by(record.key).process(Running), SO_FAR.format("shop")),
    "unique": (
        lambda sales: sales.unique("shop", within="30d").select("id"),
        "select id from (select id, min(at) from sales group by shop)",
    ),
    "join": (
        with_earlier_sales,
        "select id, (select sum(id) from sales a where a.shop = s.shop and a.at <= s.at "
        "and a.id < 10) from sales s",
    ),
}


@pytest.mark.parametrize("kind", IN_ORDER)
def test_steps_take_finished_rows_in_the_order_of_their_times(kind, rows, cluster):
    shop, (steps, query) = Shop(), IN_ORDER[kind]
    steps(shop.sales).to(f"{shop.id}.out")
    name = f"{shop.id}.sales"
    applied = shop.program.apply({name: rows["sales"]}, key={name: "shop"})
    assert counted(applied[f"{shop.id}.out"]) == answer(query, rows)
    topic = cluster.create_topic(name, partitions=3)
    second = START + (220 if kind == "join" else 99) * HOUR  # A table has a day of history.
    for is_first_run in (True, False):
        sales = [sale for sale in rows["sales"] if (sale["at"] < second) == is_first_run]
        topic.write(sales, key="shop")
        shop.program.run(cluster, until="end")
    assert shop.results(cluster) == answer(query, rows)
