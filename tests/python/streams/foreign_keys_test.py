"""Tables that are joined on a foreign key and aggregated, compared with the query in SQLite."""

import json
import random
import sqlite3
from collections.abc import Iterable, Iterator
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Literal

import pytest

import pabal
from pabal.streams import Failure, TableView, TestDriver, col
from python.streams.live import START, Topics
from support.seed import seeds

How = Literal["inner", "left"]
Row = dict[str, Any]
Change = tuple[str, int, Row | None]  # A table, a key, and the new row or None.

JOINED = """
    select orders.id, customer_id, amount, country
    from orders {how} join customers on customers.id = customer_id"""
SUMS = f"""
    select coalesce(country, '?') as country, sum(amount) as total, count(*) as n
    from ({JOINED}) group by 1"""


@dataclass
class Order:
    id: int
    customer_id: int | None
    amount: int


@dataclass
class Customer:
    id: int
    country: str | None


def shop_with(how: How = "inner", **options: Any) -> pabal.Streams:
    shop = pabal.Streams("shop", on_error="stop")
    orders = shop.table("orders", Order, **options)
    customers = shop.table("customers", Customer, **options)
    joined = orders.join(customers, on="customer_id", how=how).drop("id_right")
    joined.to("joined")
    sums = joined.group_by(col("country").fill_null("?"))
    sums.agg(total=col("amount").sum(), n=pabal.streams.len()).table("sums").to("sums")
    return shop


@pytest.fixture
def database() -> Iterator[sqlite3.Connection]:
    with closing(sqlite3.connect(":memory:")) as opened:
        opened.row_factory = sqlite3.Row
        opened.execute("create table orders (id integer primary key, customer_id, amount)")
        opened.execute("create table customers (id integer primary key, country)")
        yield opened


def changes(database: sqlite3.Connection, chance: random.Random, count: int) -> Iterator[Change]:
    """Apply random changes to the database, and yield them."""
    for _ in range(count):
        row: Row
        if chance.random() < 0.7:
            table, customer = "orders", chance.choice([None, *range(7)])
            row = {"id": chance.randrange(12), "customer_id": customer}
            row["amount"] = chance.randrange(-5, 100)
        else:
            table = "customers"
            row = {"id": chance.randrange(6), "country": chance.choice([None, "DE", "FR", "IT"])}
        if chance.random() < 0.25:
            database.execute(f"delete from {table} where id = :id", row)
            yield table, row["id"], None
        else:
            database.execute(f"replace into {table} values (:{', :'.join(row)})", row)
            yield table, row["id"], row


def selected(database: sqlite3.Connection, query: str, how: How) -> dict[str, Row]:
    return {str(row[0]): dict(row) for row in database.execute(query.format(how=how))}


def newest(updates: Iterable[tuple[Any, Any]]) -> dict[str, Row]:
    texts = {key.decode() if isinstance(key, bytes) else str(key): row for key, row in updates}
    return {key: row for key, row in texts.items() if row is not None}


def rows_of(table: TableView) -> dict[str, Row]:
    keys = [next(iter(row.values())) for row in table.scan().to_pylist()]
    return {key: table[key] for key in keys}


def updates(test: TestDriver, topic: str) -> list[tuple[Any, Any]]:
    return [(record.key, record.value) for record in test.read_records(topic)]


@pytest.mark.parametrize("how", ["inner", "left"])
@pytest.mark.parametrize("seed", seeds(2, of=8))
def test_a_join_and_its_sums_equal_sql(database: sqlite3.Connection, how: How, seed: int) -> None:
    chance = random.Random(seed)
    # Without history, timestamps may go back. The table of the sums must not mind.
    shop = shop_with(how, history=None) if seed % 2 else shop_with(how)
    test = TestDriver(shop, partitions={"orders": 3, "customers": 2}, seed=seed, crashes=True)
    joined, sums = [], []
    for batch in range(25):
        for table, key, row in changes(database, chance, chance.choice([1, 3, 30])):
            test.send(table, row, key=key, at=START + (chance.randrange(99) if seed % 2 else batch))
        joined += test.read_records("joined")
        sums += updates(test, "sums")
        assert newest((one.key, one.value) for one in joined) == selected(database, JOINED, how)
        assert newest(sums) == selected(database, SUMS, how)
    for key in {one.key for one in joined}:
        times = [one.timestamp for one in joined if one.key == key]
        assert times == sorted(times)


def test_instances_that_come_and_go_agree_with_sql(
    database: sqlite3.Connection, topics: Topics, tmp_path: Path
) -> None:
    topics.create("orders", partitions=3)
    topics.create("customers", partitions=2)
    chance, shop = random.Random(1), shop_with("left")

    def change() -> None:
        for table, key, row in changes(database, chance, 300):
            topics.producer.produce(table, row and json.dumps(row), str(key))
        assert topics.producer.flush(60) == 0

    def compare() -> None:
        for topic, query in (("joined", JOINED), ("sums", SUMS)):
            records = topics.records(topic)
            found = newest((one.key(), one.value() and json.loads(one.value())) for one in records)
            assert found == selected(database, query, "left")

    def start(folder: str) -> pabal.streams.Running:
        return shop.start(topics.servers, state_dir=str(tmp_path / folder))

    change()
    with start("first") as first:
        first.wait_until_caught_up()
        compare()
        with start("second"):
            change()
        change()
        first.wait_until_caught_up()
        compare()
    change()
    shop.run(topics.servers, until="end", state_dir=str(tmp_path / "third"))
    compare()


def test_a_change_reaches_more_subscribers_than_fit_into_a_pass(topics: Topics) -> None:
    count = 30_000
    topics.create("orders", "customers")
    topics.send("orders", (vars(Order(n, 1, 1)) for n in range(count)), key=lambda row: row["id"])
    with shop_with().start(topics.servers) as running:
        running.wait_until_caught_up()
        for country in ("DE", "FR"):
            topics.send("customers", [vars(Customer(1, country))], key=lambda row: 1)
            running.wait_until_caught_up()
            assert rows_of(running.table("sums")) == {country: {"total": count, "n": count}}


@pytest.mark.parametrize("seed", seeds(1, of=3))
def test_a_row_may_change_again_while_its_subscribers_are_answered(seed: int) -> None:
    shop = pabal.Streams("shop", on_error="stop")
    joined = shop.table("orders", Order).join(shop.table("customers", Customer), on="customer_id")
    joined.group_by(col("country").str.slice(0, 2)).agg(n=pabal.streams.len()).table("sums")
    test = TestDriver(shop, seed=seed, crashes=True)
    test.send_many("orders", [Order(n, n % 2, 1) for n in range(200)], key="id")
    # The rows are so long that a pass answers few subscribers.
    moves = [Customer(n % 2, f"{n:02}" + "x" * 200_000) for n in range(40)]
    test.send_many("customers", moves, key="id", process=False)
    assert rows_of(test.table("sums")) == {"38": {"n": 100}, "39": {"n": 100}}


def test_an_inner_join_deletes_only_rows_that_it_has_written() -> None:
    test = TestDriver(shop_with())
    for order in (Order(1, 7, 5), Order(1, None, 5), None, Order(1, 7, 5)):
        test.send("orders", order, key=1)
        assert test.read("joined") == []
    test.send("customers", Customer(7, "DE"), key=7)
    assert test.read("joined") == [{"id": 1, "customer_id": 7, "amount": 5, "country": "DE"}]
    test.send("orders", Order(1, 8, 5), key=1)
    assert test.read("joined") == [None]
    test.send("customers", Customer(7, "FR"), key=7)
    assert test.read("joined") == []
    assert test.read("sums") == [{"country": "DE", "total": 5, "n": 1}, None]


def test_a_table_may_refer_to_itself_and_joins_may_follow_each_other() -> None:
    @dataclass
    class Employee:
        name: str
        boss: str | None

    firm = pabal.Streams("firm")
    staff = firm.table("staff", Employee)
    chain = staff.join(staff, left_on="boss", suffix="_2").join(staff, on="boss_2", suffix="_3")
    chain.select("name_2", "name_3").table("chain")
    test = TestDriver(firm, partitions=3, seed=1, crashes=True)
    for name, boss in ("ab", "bc", "cc", ("", ""), ("d", "")):
        test.send("staff", Employee(name, boss), key=name)
    assert test.table("chain")["a"] == {"name_2": "b", "name_3": "c"}
    assert test.table("chain")["d"] == {"name_2": "", "name_3": ""}
    test.send("staff", Employee("b", "a"), key="b")
    assert test.table("chain")["a"] == {"name_2": "b", "name_3": "a"}
    test.send("staff", None, key="b")
    assert set(rows_of(test.table("chain"))) == {"", "c", "d"}


def test_a_foreign_key_may_have_several_columns() -> None:
    shop = pabal.Streams("shop")
    orders = shop.table("orders", Order)
    alike = orders.group_by("customer_id", "amount").agg(n=pabal.streams.len())
    orders.join(alike, on=["customer_id", "amount"], how="left").table("alike")
    test = TestDriver(shop, partitions=3)
    test.send_many("orders", [Order(1, 7, 5), Order(2, 7, 5), Order(3, None, 5)], key="id")
    assert [test.table("alike")[key]["n"] for key in "123"] == [2, 2, None]
    test.send("orders", Order(2, 7, 6), key=2)
    assert test.table("alike")["1"] == {"id": 1, "customer_id": 7, "amount": 5, "n": 1}


@pytest.mark.parametrize("key", [None, "id"])
def test_a_foreign_key_finds_a_key_that_is_an_object(topics: Topics, key: str | None) -> None:
    topics.create("orders", "customers")
    orders = [Order(n, n % 3, n) for n in range(9)]
    for topic, rows in (("orders", orders), ("customers", [Customer(1, "DE"), Customer(2, "FR")])):
        topics.send(topic, map(vars, rows), key=lambda row: json.dumps({"id": row["id"]}))
    with shop_with(key=key).start(topics.servers) as running:
        running.wait_until_caught_up()
        sums = rows_of(running.table("sums"))
    assert sums == {"DE": {"total": 12, "n": 3}, "FR": {"total": 15, "n": 3}}
    assert {json.loads(key)["id"] for key in topics.newest("joined")} == {1, 2, 4, 5, 7, 8}


def test_a_row_whose_foreign_key_fails_is_reported_and_loses_its_partner() -> None:
    failures: list[Failure] = []
    shop = pabal.Streams("shop", on_error=failures.append)
    customers = shop.table("customers", Customer)
    shop.table("notes", str).join(customers, on=col("value").cast(int)).to("joined")
    test = TestDriver(shop)
    test.send("customers", Customer(7, "DE"), key=7)
    test.send("notes", "7", key="a")
    assert test.read("joined") == [{"value": "7", "id": 7, "country": "DE"}]
    test.send("notes", "seven", key="a")
    assert test.read("joined") == [None]
    assert [failure.step for failure in failures] == ["join(customers)"]


def test_a_stream_finds_no_group_that_has_lost_its_rows() -> None:
    shop = pabal.Streams("shop")
    counts = shop.table("customers", Customer).group_by("country").agg(n=pabal.streams.len())
    shop.stream("visits", str).join(counts, on="value", how="left").select("n").to("found")
    test = TestDriver(shop)
    for second, country in enumerate(["DE", "FR", "DE"]):
        test.send("customers", Customer(1, country), key=1, at=START + 1000 * second)
        test.send("visits", "DE", at=START + 1000 * second + 1)
    test.finish()
    assert test.read("found") == [{"n": 1}, {"n": None}, {"n": 1}]


@pytest.mark.parametrize("function", ["sum", "mean", "std", "var", "count"])
def test_a_row_that_is_taken_back_leaves_no_rounding_error(function: str) -> None:
    shop = pabal.Streams("shop")
    result = getattr(col("value"), function)()
    shop.table("changed", float).group_by(k=1).agg(result).table("of-table")
    shop.stream("final", float).group_by(k=1).agg(result).table("of-stream")
    test = TestDriver(shop)
    test.send("changed", 0.1, key="a")
    test.send("changed", 1e300, float("inf"), 3.5, key="b")
    test.send("final", 0.1, 3.5)
    assert test.table("of-table")[1] == test.table("of-stream")[1]


def test_a_row_without_a_group_is_reported_once() -> None:
    failures: list[Failure] = []
    shop = pabal.Streams("shop", on_error=failures.append)
    by_code = shop.table("customers", Customer).group_by(col("country").cast(int))
    by_code.agg(col("id").mean()).table("means")
    test = TestDriver(shop)
    for country, means in (("49", {49: {"id": 1}}), ("DE", {}), ("33", {33: {"id": 1}})):
        test.send("customers", Customer(1, country), key=1)
        assert rows_of(test.table("means")) == means
    assert ["DE" in failure.message for failure in failures] == [True]
