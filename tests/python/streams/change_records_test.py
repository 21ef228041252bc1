"""What programs make of the records of sources, and what they tell sinks."""

import json
from dataclasses import dataclass
from datetime import date
from decimal import Decimal

import pytest

from pabal.streams import Streams, TestDriver, col

KEY = b'{"id":1}'
LEFT_OUT = {"op": "update", "unchanged": '["body"]', "columns": '{"views":"int64","body":"text"}'}


@dataclass
class Page:
    views: int
    body: str


@dataclass
class Visit:
    page: int


def messages(test):
    return [one.headers["__streams.errors.message"] for one in test.read_records("dead")]


def debezium(op, after):
    return json.dumps({"before": None, "after": after, "source": {}, "op": op}).encode()


@pytest.mark.parametrize("key", [None, {"id": int}])
def test_a_table_keeps_the_columns_that_an_update_leaves_out(key):
    site = Streams("site")
    pages = site.table("pages", Page, key=key)
    pages.to("copy")
    site.stream("visits", Visit).join(pages.select("body"), on="page").to("seen")
    test = TestDriver(site, partitions=2)
    test.send("pages", Page(1, "long"), key=KEY, headers={"op": "insert"})
    test.send("pages", b'{"views":2}', b'{"views":3}', key=KEY, headers=LEFT_OUT)
    test.send("visits", Visit(1))
    last = test.read_records("copy")[-1]
    assert (last.value, "unchanged" in last.headers) == ({"views": 3, "body": "long"}, False)
    assert test.read("seen") == [{"page": 1, "body": "long"}]


def test_an_update_that_leaves_out_what_nobody_has_fails():
    site = Streams("site", dead_letters="dead")
    site.table("pages", Page)
    site.stream("log", Page).to("bodies")
    site.stream("counts", Page).select("views").to("views")
    test = TestDriver(site)
    for topic in ("pages", "log", "counts"):
        test.send(topic, b'{"views":2}', key=KEY, headers=LEFT_OUT)
    table, stream = messages(test)
    assert "field body" in table
    assert "the table has no earlier row" in table
    assert "read the topic as a table" in stream
    (counted,) = test.read_records("views")
    assert counted.headers == {"op": "update", "columns": '{"views":"int64"}'}


def test_changes_of_a_database_count_in_their_order_whatever_their_times():
    site = Streams("site")
    site.table("pages", Page)
    test = TestDriver(site)
    test.send("pages", Page(1, ""), key=KEY, headers={"op": "snapshot"}, at="2026-01-01T10:00")
    test.send("pages", Page(2, ""), key=KEY, headers={"op": "update"}, at="2026-01-01T09:59")
    assert test.table("pages")[KEY]["views"] == 2


@pytest.mark.parametrize("op", ["snapshot", "insert"])
def test_the_first_row_of_a_key_counts_for_earlier_rows(op):
    site = Streams("site")
    site.stream("visits", Visit).join(site.table("pages", Page).drop("body"), on="page").to("seen")
    test = TestDriver(site)
    test.send("pages", Page(1, ""), key=KEY, headers={"op": op}, at="2026-01-01T10:00")
    test.send("pages", Page(2, ""), key=KEY, headers={"op": "update"}, at="2026-01-01T11:00")
    test.send("visits", Visit(1), at="2026-01-01T09:00")
    assert [row["views"] for row in test.read("seen")] == [1]


def test_a_table_opens_debeziums_envelope():
    site = Streams("site")
    site.table("pages", Page)
    test = TestDriver(site)
    test.send("pages", debezium("r", {"views": 1, "body": "long"}), key=KEY)
    test.send("pages", debezium("u", {"views": 2, "body": "__debezium_unavailable_value"}), key=KEY)
    assert test.table("pages")[KEY] == {"views": 2, "body": "long"}
    test.send("pages", debezium("d", None), key=KEY)
    assert KEY not in test.table("pages")


def test_a_class_for_the_envelope_gets_the_envelope():
    @dataclass
    class Change:
        op: str
        after: Page | None

    site = Streams("site")
    site.stream("pages", Change).select("op").to("ops")
    assert site.apply(pages=[debezium("d", None)])["ops"] == [{"op": "d"}]


def test_a_stream_says_why_it_cannot_read_a_deletion():
    site = Streams("site", dead_letters="dead")
    site.stream("pages", Page).to("copy")
    test = TestDriver(site)
    test.send("pages", None, key=KEY)
    assert "only a table reads that as a deletion" in messages(test)[0]


def test_results_declare_the_types_that_json_hides_and_the_key_of_a_table():
    @dataclass
    class Sale:
        day: date
        amount: Decimal

    shop = Streams("shop")
    sales = shop.stream("sales", Sale)
    sales.group_by("day").agg(n=col("amount").count()).to("days")
    sales.select("amount").to("amounts")
    sales.select(year=col("day").dt.year()).to("years")
    test = TestDriver(shop)
    test.send("sales", Sale(date(2026, 1, 31), Decimal("9.50")), headers={"trace": "1"})
    assert [test.read_records(topic)[0].headers for topic in ("days", "amounts", "years")] == [
        {"columns": '{"day":"date","n":"int64"}', "key_columns": '["day"]'},
        {"trace": "1", "columns": '{"amount":"decimal"}'},
        {"trace": "1"},
    ]


def test_a_source_without_a_class_needs_a_record(cluster):
    with pytest.raises(TypeError, match="pass a class after the topic, or bootstrap_servers="):
        Streams("site").table("pages")
    cluster.create_topic("pages")
    with pytest.raises(ValueError, match="because it has no values"):
        Streams("site", bootstrap_servers=cluster).table("pages")


def test_a_source_without_a_class_stops_at_a_new_column(cluster):
    def send(row, types):
        with cluster.producer() as producer:
            headers = {"op": "insert", "columns": json.dumps(types)}
            producer.send("pages", json.dumps(row), key=KEY, headers=headers)

    send({"id": 1}, {"id": "int32"})
    site = Streams("site", bootstrap_servers=cluster)
    pages = site.table("pages")
    send({"id": 1, "body": "new"}, {"id": "int32", "body": "text"})
    assert pages.select("id").head() == [{"id": 1}]
    with pytest.raises(Exception, match="pages has the new column 'body'"):
        pages.head()


@pytest.mark.parametrize("order", [sorted, reversed])
def test_the_members_of_an_envelope_may_have_any_order(order):
    envelope = json.loads(debezium("c", {"views": 1, "body": "long"}))
    site = Streams("site")
    site.stream("pages", Page).select("views").to("views")
    value = json.dumps({name: envelope[name] for name in order(envelope)}, indent=1).encode()
    assert site.apply(pages=[value])["views"] == [{"views": 1}]


def test_a_record_that_is_passed_on_whole_keeps_its_headers():
    site = Streams("site")
    site.stream("pages", dict).to("copy")
    test = TestDriver(site)
    test.send("pages", b'{"views":2}', key=KEY, headers=LEFT_OUT)
    assert test.read_records("copy")[0].headers == LEFT_OUT
