"""Joins compare the values of keys, however a topic spells them."""

import json
import struct
from dataclasses import dataclass
from datetime import date
from decimal import Decimal
from uuid import UUID

import pytest

import pabal
from pabal import serializers
from pabal.schemas import AvroDeserializer, AvroSerializer
from pabal.streams import IncompatibleProgramError, Streams, TestDriver, col, record
from pabal.streams import struct as structure
from python.streams.live import Topics


@dataclass
class Customer:
    id: int
    country: str


@dataclass
class Order:
    customer: int


def joined(**options):
    shop = Streams("shop", dead_letters="dead")
    customers = shop.table("customers", Customer, **options)
    shop.stream("orders", Order).join(customers, on="customer").select("country").to("out")
    return shop


def envelope(number):
    schema = {"type": "struct", "fields": [{"field": "id", "type": "int32"}]}
    return json.dumps({"schema": schema, "payload": {"id": number}}).encode()


SPELLINGS = {
    "text": lambda number: b"%d" % number,
    "object": lambda number: b'{"id":%d}' % number,
    "object with spaces": lambda number: b'{ "id": %d }' % number,
    "string": lambda number: b'"%d"' % number,
    "JsonConverter": envelope,
    "Java's long": lambda number: struct.pack(">q", number),
    "Java's integer": lambda number: struct.pack(">i", number),
}


@pytest.mark.parametrize("everywhere", [False, True])
@pytest.mark.parametrize("spell", SPELLINGS.values(), ids=SPELLINGS)
def test_a_join_finds_keys_and_their_deletions(spell, everywhere):
    test = TestDriver(joined(everywhere=everywhere), partitions=3, seed=1)
    test.send("orders", Order(1))
    for number in range(1, 9):
        test.send("customers", Customer(number, f"c{number}"), key=spell(number))
    test.send("customers", None, key=spell(8))
    test.read("out")
    test.clock.advance(seconds=5)
    test.send("orders", *map(Order, range(1, 10)))
    test.clock.advance(seconds=5)
    assert sorted(row["country"] for row in test.read("out")) == [f"c{n}" for n in range(1, 8)]
    assert test.read("dead") == []


@pytest.mark.parametrize("key", ["id", ["id"], {"id": int}])
def test_a_declared_key_may_be_an_object_or_bare_and_is_written_as_an_object(key):
    shop = Streams("shop")
    shop.table("customers", Customer, key=key).to("copy")
    test = TestDriver(shop, partitions=3)
    test.send("customers", Customer(7, "DE"), key=b'{"id": 7}')
    test.send("customers", Customer(7, "FR"), key=7)
    assert test.table("customers")[7] == {"country": "FR"}
    test.send("customers", None, key=b'{"id":7}')
    assert [(one.key, one.value) for one in test.read_records("copy")][-1] == ('{"id":7}', None)


@pytest.mark.parametrize("key", [b'{"id":7,"tenant":1}', b'{"other":7}', b"seven", b'{"id":"x"}'])
def test_a_key_that_is_not_as_declared_fails_its_record(key):
    test = TestDriver(joined(key="id"))
    test.send("customers", Customer(7, "DE"), key=key)
    (letter,) = test.read_records("dead")
    assert "its key" in letter.headers["__streams.errors.message"]
    assert letter.key == key.decode()


@pytest.mark.parametrize("declared", [None, ["day", "shop"]])
def test_the_columns_of_a_key_are_matched_by_name(declared):
    @dataclass
    class Sale:
        shop: int
        day: date

    @dataclass
    class Target(Sale):
        target: int

    program = Streams("sales")
    targets = program.table("targets", Target, key=declared)
    program.stream("sales", Sale).join(targets, on=["shop", "day"]).select("target").to("out")
    test = TestDriver(program, partitions=2)
    test.send("targets", Target(1, date(2026, 1, 31), 5), key=b'{"day":"2026-01-31","shop":1}')
    test.send("sales", Sale(1, date(2026, 1, 31)), Sale(2, date(2026, 1, 31)))
    assert test.read("out") == [{"target": 5}]


@pytest.mark.parametrize(
    ("value", "key"),
    [(Decimal("9.5"), b"9.50"), (UUID(int=0xAB), str(UUID(int=0xAB)).upper().encode())],
)
def test_equal_values_match_in_any_spelling(value, key):
    program = Streams("shop")
    names = program.table("names", str).rename({"value": "name"})
    program.stream("ids", type(value)).join(names, on="value").select("name").to("out")
    test = TestDriver(program)
    test.send("names", "tea", key=key)
    test.send("ids", value)
    assert test.read("out") == [{"name": "tea"}]


@pytest.mark.parametrize("key", [b"customer-7", b"Struct{id=7}", b"[7,1]", b'{"id":7,"shop":1}'])
def test_a_join_with_keys_that_can_never_match_is_refused(key):
    with pytest.raises(ValueError, match=r"never match|cannot join"):
        TestDriver(joined()).send("customers", Customer(7, "DE"), key=key)


@pytest.mark.parametrize("kind", [float, date, bool])
def test_a_join_of_types_that_can_never_match_is_refused(kind):
    shop = Streams("shop")
    customers = shop.table("customers", Customer, key="id")
    with pytest.raises(ValueError, match="are not comparable; cast one of them"):
        shop.stream("orders", kind).join(customers, on="value")


def test_tables_whose_keys_have_other_names_are_joined_by_their_values():
    shop = Streams("shop")
    shop.table("customers", Customer, key="id").join(shop.table("vips", Order)).to("out")
    test = TestDriver(shop, partitions=3)
    test.send("customers", Customer(7, "DE"), key=b'{"id":7}')
    test.send("vips", Order(7), key=b'{"customer":7}')
    assert test.read("out") == [{"id": 7, "country": "DE", "customer": 7}]


def test_keys_are_read_and_written_by_functions():
    shop = Streams("shop")
    names = shop.table("names", str, key=int, key_deserializer=serializers.long_deserializer)
    names.select(twice=record.key.cast(int) * 2).to(
        "out", key_serializer=serializers.integer_serializer
    )
    test = TestDriver(shop)
    test.send("names", "tea", key=struct.pack(">q", -7))
    (written,) = test.read_records("out")
    assert (written.key, written.value) == (struct.pack(">i", -7), {"twice": -14})


def test_state_that_is_stored_by_the_bytes_of_keys_is_not_continued_by_their_values():
    with pytest.raises(IncompatibleProgramError, match=r"is now a table with key=\(id: int\)"):
        TestDriver(joined()).upgrade(joined(key="id"))


@pytest.mark.parametrize("how", ["registry", "value_deserializer", "neither"])
def test_keys_in_avro_are_read_through_the_registry(cluster, how):
    url = cluster.registry().url
    fields = [{"name": "id", "type": "long"}, {"name": "country", "type": "string"}]
    key, value = (
        AvroSerializer({"type": "record", "name": f"R{n}", "fields": fields[:n]}, registry=url)
        for n in (1, 2)
    )
    for topic in ("orders", "customers"):
        cluster.create_topic(topic, partitions=3)
    with cluster.producer(key_serializer=key, value_serializer=value) as producer:
        for number in range(9000, 9006):  # These keys have eight bytes, like Java's longs.
            producer.send("customers", {"id": number, "country": "DE"}, key={"id": number})
    with cluster.producer() as producer:
        for number in range(9000, 9007):
            producer.send("orders", json.dumps({"customer": number}))
    options = {"registry": url, "value_deserializer": AvroDeserializer(registry=url)}
    shop = joined(**{name: given for name, given in options.items() if name == how})
    shop.run(cluster, until="end")
    assert sorted(map(int, Topics(cluster.bootstrap_servers).newest("out"))) == [*range(9000, 9006)]


def test_object_keys_that_come_after_the_start_stop_the_join(cluster):
    for topic in ("orders", "customers"):
        cluster.create_topic(topic)
    with (
        pytest.raises(Exception, match="read both sides with key="),
        joined().start(cluster) as running,
    ):
        with cluster.producer() as producer:
            producer.send("customers", '{"id":7,"country":"DE"}', key='{"id":7}')
        running.wait_until_caught_up()


def test_a_program_that_spells_object_keys_itself_goes_on_doing_so():
    shop = Streams("shop")
    customers = shop.table("customers", Customer)
    shop.stream("orders", Order).join(customers, on=structure(id=col("customer"))).to("out")
    test = TestDriver(shop)
    test.send("customers", Customer(7, "DE"), key=b'{"id":7}')
    test.send("orders", Order(7))
    assert [row["country"] for row in test.read("out")] == ["DE"]


def test_the_members_of_keys_may_have_any_order():
    @dataclass
    class Stock:
        shop: int
        item: int

    def program(**options):
        shop = Streams("shop")
        left = shop.table("a", Stock, key=["shop", "item"])
        left.join(shop.table("b", Stock, **options)).to("out")
        return shop

    test = TestDriver(program())
    test.send("a", Stock(1, 2), key=b'{"shop":1,"item":2}')
    test.send("b", Stock(2, 1), key=b'{"item":1,"shop":2}')
    test.send("b", Stock(1, 2), key=b'{"item":2,"shop":1}')
    assert test.read("out") == [{"shop": 1, "item": 2, "shop_right": 1, "item_right": 2}]
    with pytest.raises(ValueError, match="give both the same order"):
        program(key=["item", "shop"])


def test_a_table_that_one_join_reads_as_values_still_matches_in_another():
    shop = Streams("shop")
    customers = shop.table("customers", Customer)
    shop.stream("orders", Order).join(customers, on="customer").to("out")
    shop.stream("visits", str).join(customers).select("country").to("visited")
    test = TestDriver(shop)
    test.send("customers", Customer(7, "DE"), key=b'{"id":7}')
    test.send("visits", "home", key=b'{"id":7}')
    assert test.read("visited") == [{"country": "DE"}]


def test_a_stray_key_does_not_decide_and_a_copy_keeps_javas_keys():
    shop = joined()
    shop.table("customers", Customer).to("copy")
    test = TestDriver(shop)
    keys = [struct.pack(">q", 7), struct.pack(">q", 8), b'{"stray":1}']
    rows = [{"id": 7, "country": "DE", "key": key} for key in keys]
    test.send_many("customers", rows, key="key")
    test.send("orders", Order(7))
    assert test.read("out") == [{"country": "DE"}]
    assert [one.key.encode() for one in test.read_records("copy")] == keys[:2]
    assert len(test.read("dead")) == 1


@pytest.mark.parametrize("spell", SPELLINGS.values(), ids=SPELLINGS)
def test_an_empty_key_does_not_show_how_keys_are_written(spell):
    test = TestDriver(joined())
    test.send("customers", Customer(0, "FR"), key=b"")
    test.send("customers", Customer(7, "DE"), key=spell(7))
    test.send("orders", Order(7))
    assert test.read("out") == [{"country": "DE"}]


def test_a_decimal_is_not_joined_with_a_text():
    shop = Streams("shop")
    with pytest.raises(ValueError, match="cast one of them"):
        shop.stream("a", Decimal).join(shop.stream("b", str), on="value", within=1)


@pytest.mark.parametrize("number", [1, 10_000])  # The second key is as long as Java's long.
def test_avro_keys_beside_json_values_match_or_are_refused(number):
    def join(cluster):
        bank = cluster.streams("bank")
        bank.table("customers").join(bank.table("accounts")).select("name", "cents").to("both")
        bank.run(until="end")

    with pabal.Cluster() as cluster:
        for name, row in (("customers", {"name": "ann"}), ("accounts", {"cents": 5})):
            fields = [{"name": "id", "type": "int"}]
            schema = {"type": "record", "name": f"{name}.Key", "fields": fields}
            avro = AvroSerializer(schema, registry=cluster.registry().url)
            cluster.create_topic(name).write([row], keys=[{"id": number}], key_serializer=avro)
        if number == 1:
            with (
                pabal.Cluster.connect(cluster.bootstrap_servers) as without_registry,
                pytest.raises(ValueError, match="they are in Avro, so give registry="),
            ):
                join(without_registry)
        join(cluster)
        assert cluster.topic("both").tail(1).values == [{"name": "ann", "cents": 5}]
