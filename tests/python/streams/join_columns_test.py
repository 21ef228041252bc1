"""A join on a column that is not a table's key gives SQL's rows, or is refused."""

import json
from dataclasses import dataclass, replace

import pytest

from pabal.streams import FailedRecordError, Streams, TestDriver, col, lit, record


@dataclass
class Customer:
    customer_id: int
    name: str


@dataclass
class Order:
    order_id: int
    customer_id: int


CUSTOMERS = [Customer(1, "ann"), Customer(2, "bob")]
ORDERS = [Order(1, 2), Order(2, 2), Order(3, 1)]
AS_IN_SQL = [(1, "bob"), (2, "bob"), (3, "ann")]
NOT_THE_KEY = "a table is looked up by its key"


@pytest.fixture
def shop():
    return Streams("shop")


@pytest.fixture
def customers(shop):
    return shop.table("customers", Customer, key="customer_id")


@pytest.fixture
def orders(shop):
    return shop.table("orders", Order, key="order_id")


def pairs(shop, joined, order_key=b'{"order_id":%d}'):
    joined.to("out")
    test = TestDriver(shop)
    test.send_many("customers", CUSTOMERS, key="customer_id")
    for order in ORDERS:
        test.send("orders", order, key=order_key % order.order_id)
    test.finish()
    return sorted((row["order_id"], row["name"]) for row in test.read("out"))


@pytest.mark.parametrize("how", ["inner", "left"])
@pytest.mark.parametrize(
    ("left", "key"), [("stream", "order_id"), ("stream", None), ("table", None)]
)
def test_a_join_on_another_column_than_the_key_is_refused(shop, left, how, key):
    customers = getattr(shop, left)("customers", Customer, key="customer_id")
    joined = customers.join(shop.table("orders", Order, key=key), on="customer_id", how=how)
    with pytest.raises(ValueError, match=f"{NOT_THE_KEY}.*swap the sides.*left_on='customer_id'"):
        pairs(shop, joined)


def test_a_table_that_is_kept_everywhere_is_checked(shop, customers):
    orders = shop.table("orders", Order, key="order_id", everywhere=True)
    with pytest.raises(ValueError, match=NOT_THE_KEY):
        pairs(shop, customers.to_stream().join(orders, on="customer_id"))


@pytest.mark.parametrize(
    "derive",
    [
        lambda orders: orders.filter(col("order_id") > 0).select("customer_id", "order_id"),
        lambda orders: orders.with_columns(col("customer_id").cast(int)),
        lambda orders: orders.to_stream().with_key("order_id").table("newest"),
        lambda orders: orders.to_stream().group_by("order_id").agg(col("customer_id").last()),
    ],
)
@pytest.mark.parametrize("left", ["stream", "table"])
def test_the_column_is_followed_through_steps(shop, customers, orders, derive, left):
    if left == "table":
        assert pairs(shop, customers.join(derive(orders), on="customer_id")) == AS_IN_SQL
    else:
        with pytest.raises(ValueError, match=NOT_THE_KEY):
            pairs(shop, customers.to_stream().join(derive(orders), on="customer_id"))


def test_the_columns_of_a_group_may_have_another_order(shop, customers, orders):
    counts = orders.group_by("order_id", "customer_id").agg(n=col("order_id").len())
    joined = customers.with_columns(order_id=1).join(counts, on=["customer_id", "order_id"])
    assert pairs(shop, joined) == [(1, "bob")]


def test_a_column_that_has_taken_the_name_of_the_key_is_not_the_key(shop, customers, orders):
    buyers = orders.select(number="order_id", order_id="customer_id")
    with pytest.raises(ValueError, match="its column order_id no longer holds"):
        customers.to_stream().join(buyers, left_on="customer_id", right_on="order_id")
    joined = buyers.join(customers, left_on="order_id").select("name", order_id="number")
    swapped = customers.join(buyers, left_on="customer_id", right_on="order_id", name="swapped")
    swapped.select("name", order_id="number").to("out")
    assert pairs(shop, joined) == sorted(2 * AS_IN_SQL)


@pytest.mark.parametrize("key", [None, int])
def test_a_row_fails_if_its_key_without_a_name_is_not_its_column(shop, customers, key):
    joined = customers.join(shop.table("orders", Order, key=key), on="customer_id")
    with pytest.raises(FailedRecordError, match=NOT_THE_KEY):
        pairs(shop, joined, b"%d")


@pytest.mark.parametrize(("argument", "partner"), [("on", 3), ("left_on", 1)])
def test_a_table_is_joined_with_itself_by_the_column_or_the_key(shop, orders, argument, partner):
    joined = orders.join(orders, **{argument: "customer_id"}).filter(col("order_id") == 3)
    joined.select("order_id_right").to("out")
    rows = shop.apply(orders=ORDERS, key={"orders": "order_id"})["out"]
    assert rows == [{"order_id_right": partner}]


@pytest.mark.parametrize("key", [None, int, "customer_id", {"id": int}])
@pytest.mark.parametrize(
    "derive",
    [
        lambda table: table.rename({"customer_id": "buyer"}),
        lambda table: table.with_columns(buyer="customer_id"),
        lambda table: table.with_columns(buyer=record.key.cast(int)),
        lambda table: table.map(replace, returns=Customer).with_columns(buyer="customer_id"),
        lambda table: table.group_by(id="customer_id").agg(
            col("name").max(), buyer=col("customer_id").max()
        ),
    ],
)
def test_a_copy_of_the_key_is_joined_without_a_word(shop, orders, key, derive, caplog):
    customers = derive(shop.table("customers", Customer, key=key))
    joined = orders.rename({"customer_id": "buyer"}).join(customers, on="buyer")
    assert pairs(shop, joined) == AS_IN_SQL
    assert NOT_THE_KEY not in caplog.text


@pytest.mark.parametrize(
    ("join", "key"),
    [
        (lambda a, b: a.join(b, left_on="order_id", right_on="customer_id"), ["order_id_right"]),
        (
            lambda a, b: a.join(b.drop("order_id"), left_on="order_id", right_on="customer_id"),
            ["order_id_key"],
        ),
        (
            lambda a, b: a.drop("order_id").join(b, left_on="customer_id", right_on="customer_id"),
            ["order_id_key", "match_index"],
        ),
    ],
)
def test_the_key_of_a_join_is_not_named_like_another_column(shop, orders, join, key):
    join(orders, orders).to("out")
    test = TestDriver(shop)
    test.send_many("orders", ORDERS, key="order_id")
    assert {one.headers["key_columns"] for one in test.read_records("out")} == {
        json.dumps(key, separators=(",", ":"))
    }


def test_a_key_without_known_columns_is_not_passed_on_with_the_wrong_name(shop, orders):
    others = shop.table("others", Order)
    orders.join(others, left_on="order_id", right_on="customer_id").to("out")
    test = TestDriver(shop)
    test.send_many("orders", ORDERS, key="order_id")
    test.send("others", Order(7, 1), key=b'{"order_id":7}')
    assert [one.key for one in test.read_records("out")] == ["[1,0]"]


JOINS_OF_A_CHANGED_TABLE = [
    lambda customers, changed: changed.join(customers, on="customer_id"),
    lambda customers, changed: customers.join(changed, on="customer_id", how="full"),
    lambda customers, changed: customers.to_stream().join(changed, on="customer_id"),
    lambda customers, changed: changed.join(customers, left_on="customer_id", right_on=lit(1)),
    lambda customers, changed: customers.join(changed, left_on=lit(1), right_on="customer_id"),
]


@pytest.mark.parametrize("shift", [0, 1])
@pytest.mark.parametrize("join", JOINS_OF_A_CHANGED_TABLE)
def test_a_row_fails_and_matches_nothing_if_a_function_changes_its_key(join, shift):
    failures = []
    shop = Streams("shop", on_error=failures.append)
    customers = shop.table("customers", Customer, key="customer_id")
    changed = customers.map(lambda one: Customer(one.customer_id + shift, "new"), returns=Customer)
    join(customers, changed).to("out")
    rows = shop.apply(customers=CUSTOMERS, key={"customers": "customer_id"})["out"]
    assert [NOT_THE_KEY in one.message for one in failures] == [True] * 2 * shift
    assert sum("new" in row.values() for row in rows) == (0 if shift else 2)


@pytest.mark.parametrize("join", JOINS_OF_A_CHANGED_TABLE)
def test_a_row_that_fails_in_a_join_stays_in_its_table_and_in_other_joins(join):
    shop = Streams("shop", on_error="skip")
    customers = shop.table("customers", Customer, key="customer_id")
    copies = shop.stream("copies", Customer).with_key("customer_id")
    changed = copies.map(
        lambda row: Customer(row.customer_id + (row.name == "odd"), row.name), returns=Customer
    ).table("changed")
    join(customers, changed).to("joined")
    changed.to("all")
    customers.join(changed, left_on="customer_id", name="by-key").to("by_key")
    test, tables = TestDriver(shop, partitions=2, seed=1, crashes=True), {}
    for name in ("new", "odd", "newer"):
        test.send("copies", Customer(1, name))
        test.send("customers", CUSTOMERS[0], key=1)
        for topic in ("joined", "all", "by_key"):
            rows = tables.setdefault(topic, {})
            rows.update((row.key, row.value) for row in test.read_records(topic))
            assert (repr(name) in repr(rows)) == ((name, topic) != ("odd", "joined"))


@pytest.mark.parametrize("left", ["stream", "table"])
@pytest.mark.parametrize("key", [None, "customer_id"])
@pytest.mark.parametrize("name", ["customer_id", "buyer"])
@pytest.mark.parametrize("kind", [float, str, "decimal(8,2)"])
def test_a_key_that_is_cast_is_still_looked_up(shop, left, key, name, kind):
    customers = shop.table("customers", Customer, key=key)
    orders = getattr(shop, left)("orders", Order, key="order_id")
    cast = customers.select("name", col("customer_id").cast(kind).alias(name))
    joined = orders.select("order_id", col("customer_id").alias(name)).join(cast, on=name)
    assert pairs(shop, joined) == AS_IN_SQL


@pytest.mark.parametrize("how", ["inner", "full"])
@pytest.mark.parametrize("kinds", [(float, int), (int, float), (float, float), (int, str)])
def test_tables_are_joined_by_keys_with_a_part_that_is_cast(shop, customers, orders, how, kinds):
    key = ["order_id", "customer_id"]
    named = orders.join(customers, on="customer_id").group_by(key).agg(col("name").max())
    left, right = (named.with_columns(col("order_id").cast(kind)) for kind in kinds)
    assert {*pairs(shop, left.join(right, on=key, how=how))} == {*AS_IN_SQL}


def test_a_fraction_is_not_rounded_to_the_key(shop, customers, orders):
    halves = customers.with_columns(col("customer_id") + 0.5)
    with pytest.raises(FailedRecordError, match=NOT_THE_KEY):
        pairs(shop, orders.to_stream().join(halves, on="customer_id"))


@pytest.mark.parametrize(
    ("value", "expected"),
    [
        (col("customer_id") + 0, AS_IN_SQL),
        (col("customer_id") + 1, [(1, "ann"), (2, "ann")]),
        (lit(None).cast(int), []),
    ],
)
def test_a_computed_column_with_the_name_of_the_key_is_compared(
    shop, customers, orders, value, expected
):
    joined = orders.join(customers.with_columns(customer_id=value), on="customer_id")
    assert pairs(shop, joined) == expected


def test_each_part_of_a_key_is_checked(shop, customers):
    key = ["customer_id", "name"]
    counts = customers.group_by(key).agg(n=col("name").len())
    shouted = counts.with_columns(col("name").str.to_uppercase())
    shop.stream("visits", Customer).join(shouted, on=key[::-1]).select("n").to("out")
    test = TestDriver(shop)
    for topic in ("customers", "visits"):
        test.send(topic, Customer(1, 'ZO\u00cb "Z"'), key=1)
    assert test.read("out") == [{"n": 1}]
    with pytest.raises(FailedRecordError, match=NOT_THE_KEY):
        test.send("customers", Customer(2, "bob"), key=2)
        test.finish()


def test_a_stream_cannot_look_up_a_computed_column(shop, customers, orders):
    computed = orders.with_columns(col("customer_id") + 0)
    with pytest.raises(FailedRecordError, match=NOT_THE_KEY):
        pairs(shop, customers.to_stream().join(computed, on="customer_id"))


def test_a_join_that_is_not_used_adds_nothing_to_the_program(shop, customers, orders):
    customers.to("out")
    before = str(shop)
    orders.join(customers.with_columns(col("customer_id") + 1), on="customer_id")
    assert str(shop) == before


@pytest.mark.parametrize("how", ["inner", "left"])
def test_a_column_that_repeats_the_key_is_joined_like_any_other(shop, customers, orders, how):
    grouped = customers.group_by(own="customer_id").agg(
        col("name").min(), copy=col("customer_id").min()
    )
    joined = orders.join(grouped, left_on="customer_id", right_on="copy", how=how)
    assert pairs(shop, joined) == AS_IN_SQL


def test_the_key_that_a_writer_has_named_is_checked_at_the_start(cluster, shop):
    cluster.create_topic("customers").write(CUSTOMERS, key="customer_id")
    cluster.create_topic("orders").write(ORDERS, key="order_id")
    customers, orders = shop.table("customers", Customer), shop.table("orders", Order)
    orders.join(customers, on="customer_id").to("out")
    assert shop.changes(cluster)
    customers.join(orders, on="customer_id").to("swapped")
    with pytest.raises(ValueError, match=NOT_THE_KEY):
        shop.changes(cluster)


@pytest.mark.parametrize(
    "buyer", [col("customer_id").fill_null(0), (col("name") == "bob").cast(int) + 1]
)
def test_a_stream_looks_up_a_computed_column_that_equals_the_key(shop, customers, buyer, caplog):
    orders = shop.stream("orders", Order).rename({"customer_id": "buyer"})
    assert pairs(shop, orders.join(customers.with_columns(buyer=buyer), on="buyer")) == AS_IN_SQL
    assert not caplog.messages


@pytest.mark.parametrize("name", ["customer_id", "buyer"])
@pytest.mark.parametrize("arguments", [["on"], ["left_on"], ["left_on", "right_on"]])
def test_on_a_column_that_is_computed_from_the_key_is_compared(
    shop, customers, orders, name, arguments
):
    computed = col("customer_id").fill_null(0).alias(name)
    left, right = orders.with_columns(computed), customers.with_columns(computed)
    assert pairs(shop, left.join(right, **dict.fromkeys(arguments, name))) == AS_IN_SQL


@pytest.mark.parametrize(
    ("left", "key"), [("table", None), ("stream", "order_id"), ("stream", None)]
)
def test_rows_of_one_kind_are_not_taken_to_refer_to_each_other(shop, left, key):
    orders = shop.table("orders", Order, key=key)
    rows = orders if left == "table" else orders.to_stream()
    rows.join(orders, on="customer_id").to("out")
    with pytest.raises((ValueError, FailedRecordError), match="left_on='customer_id' alone"):
        shop.apply(orders=ORDERS, key={"orders": "order_id"})


@pytest.mark.parametrize("how", ["inner", "left"])
@pytest.mark.parametrize("key", [None, "customer_id"])
@pytest.mark.parametrize(
    ("then", "names"),
    [
        (lambda rows: rows, ["order_id", "customer_id", "name"]),
        (lambda rows: rows.filter(lambda row: True).drop("order_id"), ["customer_id", "name"]),
        (lambda rows: rows.rename({"name": "n"}).to_stream(), ["order_id", "customer_id", "n"]),
    ],
)
def test_a_join_of_tables_has_its_column_once(shop, orders, how, key, then, names):
    rows = then(orders.join(shop.table("customers", Customer, key=key), on="customer_id", how=how))
    rows.to("out")
    rows.table("named")
    keys = {"orders": "order_id", "customers": "customer_id"}
    results = shop.apply(orders=ORDERS, customers=CUSTOMERS, key=keys)
    assert rows.columns == [*results["out"][0]] == [*results["named"][0]][-len(names) :] == names
