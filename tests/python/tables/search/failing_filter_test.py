"""A filter that cannot work raises an error in every reader, and an ordinary one does not."""

import json
from datetime import UTC, datetime

import polars as pl
import pytest

from pabal.registry_client import RegistryClient
from pabal.schemas import AvroSerializer
from pabal.search import FilterError
from pabal.serializers import SerializationError
from pabal.streams import col

ORDERS = [
    {"amount": 150, "status": "paid", "unit_price": 9, "tags": ["tea"], "line1": "a", "date": 1},
    {"amount": 50, "status": "open", "unit_price": 1, "tags": [], "line1": "b", "date": 2},
]
READERS = {
    "read": lambda topic, where, **options: len(topic.read(where, **options)),
    "head": lambda topic, where, **options: len(topic.read(where, limit=1, **options)),
    "count": lambda topic, where, **options: topic.count(where, **options),
    "frame": lambda topic, where, **options: len(topic.to_arrow(where, **options)),
    "assert": lambda topic, where, **options: len(
        topic.assert_count(1, where=where, timeout=0, **options)
    ),
}


@pytest.fixture(scope="module")
def orders(cluster):
    topic = cluster.create_topic("failing")
    topic.write(ORDERS)
    return topic


@pytest.mark.parametrize("reader", READERS)
@pytest.mark.parametrize(
    ("where", "words"),
    [
        ("amuont > 100", "did you mean 'amount'"),
        ("amount > 0 or unitPrice > 5", "did you mean 'unit_price'"),
        ("state == 'paid'", "field 'state'.* write value.state,"),
        ("refund > 0", "they have 'amount', 'status'"),
        ("line2 != 'a'", "field 'line2'"),
        ("amount != refund", "field 'refund'"),
        ("value['a b'] > 0", "field 'a b'.* absent, also compare it with None"),
        ("headers['try'] == '1'", "header 'try'"),
        (col("refund") > 0, "field 'refund'"),
        ("timestmap > 5", "did you mean 'timestamp'"),
        ("status == paid", 'as in "paid"'),
        ("status != paid", 'as in "paid"'),
        ("status in (paid, 'open')", 'as in "paid"'),
        ("status.startswith(pa)", 'as in "pa"'),
        ("status == AB-12", 'as in "AB"'),
        ("tea in tags", 'as in "tea"'),
        ("key == ann", 'as in "ann"'),
    ],
)
def test_a_mistake_in_a_name_is_refused(orders, reader, where, words):
    with pytest.raises(FilterError, match=words):
        READERS[reader](orders, where)


@pytest.mark.parametrize(
    ("where", "count"),
    [
        ("coupon is None", 2),
        ("statsu != None", 0),
        ("coupon is None or coupon.code == 7", 2),
        ("coupon.code is not None and coupon.code > 7", 0),
        ("value.state == 'paid'", 0),
        ("value.to.country != 'KR'", 2),
        ("status != value.paid", 2),
        ("'try' in headers and headers['try'] == '1'", 0),
        (col("error").is_not_null(), 0),
        (col("tip").fill_null(0) == 0, 2),
    ],
)
def test_a_filter_can_say_that_a_name_may_be_absent(orders, where, count):
    assert orders.count(where) == len(orders.assert_count(count, where)) == count
    assert orders.search(where).report.is_complete


def test_a_name_is_not_absent_without_records(pabal_topic):
    assert pabal_topic.count("state == 'paid'") == 0
    pabal_topic.write([None], keys=["ann"])
    assert pabal_topic.assert_count(0, "state == 'paid'") == []


def test_a_nested_field_is_not_found_by_its_last_name(pabal_topic):
    pabal_topic.write([{"to": {"country": "KR"}}])
    with pytest.raises(FilterError, match="field 'country'; they have 'to'"):
        pabal_topic.count("country == 'KR'")
    with pytest.raises(FilterError, match=r"write value\.to\.city,"):
        pabal_topic.count("to.city == 'Seoul'")
    assert pabal_topic.count("value.to.city == 'Seoul'") == 0


def test_a_limit_does_not_hide_the_record_that_has_a_name(pabal_topic):
    pabal_topic.write([*[{"celsius": 35}] * 500, {"fahrenheit": 99}], partition=0)
    assert len(pabal_topic.read("celsius > 30 or fahrenheit > 86", limit=1)) == 1


def test_new_records_may_lack_a_field_of_a_lazy_frame(topic):
    topic.write([{"n": 1, "tip": 5}])
    assert len(topic.scan_polars("tip > 0").collect()) == 1
    topic.write([{"n": 2}])
    assert len(topic.scan_polars("tip > 0").collect()) == 1


def test_a_lazy_frame_is_refused_and_a_search_is_incomplete(orders):
    with pytest.raises((FilterError, pl.exceptions.ComputeError), match="amount"):
        orders.scan_polars("amuont > 100").collect()
    report = orders.search("amuont > 100").report
    assert not report.is_complete
    assert "did you mean" in report.filter_error
    assert "incomplete" in str(report)


@pytest.mark.parametrize("reader", READERS)
def test_a_value_of_another_type_is_refused_or_skipped(pabal_topic, reader):
    pabal_topic.write([{"amount": "1,500"}, {"amount": 150}], partition=0)
    with pytest.raises(FilterError, match=r'cannot judge .*on_error="skip"'):
        READERS[reader](pabal_topic, "amount > 100")
    with pytest.warns(RuntimeWarning, match="Skipped 1 record"):
        assert READERS[reader](pabal_topic, "amount > 100", on_error="skip") == 1


def test_a_misspelling_is_noticed_although_few_records_have_the_field(pabal_topic):
    pabal_topic.write([*[{"n": 1}] * 500, {"amount": 5}])
    with pytest.raises(FilterError, match="did you mean"):
        pabal_topic.count("amuont > 1")


@pytest.mark.parametrize("reader", READERS)
def test_a_record_that_cannot_be_decoded_is_named_or_skipped(pabal_topic, reader):
    schema = {"type": "record", "name": "Payment", "fields": [{"name": "cents", "type": "int"}]}
    pabal_topic.write([{"cents": -5}], partition=0, value_serializer=AvroSerializer(schema, 99))
    pabal_topic.write([{"cents": -7}], partition=0, value_serializer="json")
    with pytest.raises(SerializationError, match=r'offset 0 .*on_error="skip"'):
        READERS[reader](pabal_topic, "cents < 0")
    with pytest.warns(RuntimeWarning, match="Skipped 1 record"):
        assert READERS[reader](pabal_topic, "cents < 0", on_error="skip") == 1
    assert not pabal_topic.search("cents < 0").report.is_complete


def test_a_filter_sees_what_the_deserializer_returns(pabal_topic):
    pabal_topic.write([{"price": 2, "item": "tea"}, {"price": 1, "item": "tea"}])
    rows = pabal_topic.read(
        "price > 100 and item == 'tea'",
        value_deserializer=lambda data: {"price": json.loads(data)["price"] * 100},
    )
    assert rows.values == [{"price": 200}]


def test_a_field_wins_over_the_part_of_the_record(pabal_topic):
    times = [datetime(year, 1, 1, tzinfo=UTC) for year in (2020, 2021, 2022)]
    rows = [{"timestamp": at, "key": "own", "value": n} for n, at in enumerate(times)]
    pabal_topic.write(rows, keys=["a", "b", "c"])
    for where in ("timestamp < '2021-06-01T00:00Z'", "value < 2", "key == 'own' and _key > 'a'"):
        assert pabal_topic.count(where) == 2
    assert pabal_topic.count("_timestamp < '2021-06-01T00:00Z'") == 0
    assert pabal_topic.count("'own' in value and offset >= 0") == 3


@pytest.mark.parametrize("reader", READERS)
@pytest.mark.parametrize("step", [1, -1], ids=["late", "early"])
def test_a_name_of_a_part_is_ambiguous_if_only_some_rows_have_the_field(pabal_topic, reader, step):
    pabal_topic.write([{"n": 1}, {"n": 2, "offset": 7}][::step], partition=0)
    with pytest.raises(FilterError, match=r"write value\.offset for the field, or _offset"):
        READERS[reader](pabal_topic, "offset >= 0", on_error="skip")
    assert READERS[reader](pabal_topic, "value.offset >= 0") == 1
    assert pabal_topic.count("_offset >= 0") == 2


def test_tombstones_and_texts_are_no_rows_that_lack_a_field(pabal_topic):
    rows = [None, "oops", {"value": 7, "timestamp": 1}, None]
    pabal_topic.write(rows, keys=list("abcd"), partition=0)
    with pytest.warns(RuntimeWarning, match="Skipped 1 record"):
        assert pabal_topic.count("value > 5", on_error="skip") == 1
    assert pabal_topic.count("timestamp > 0", since=2) == 1
    with pytest.raises(FilterError, match="only some records have a field 'timestamp'"):
        pabal_topic.count("timestamp > 0", on_error="skip")


def test_nan_is_judged_as_in_python(pabal_topic):
    pabal_topic.write([b'{"x": NaN, "all": [NaN]}', b'{"x": 7.5, "all": [1]}'])
    for where in ("x > 5", "x == 7.5", "x != 7.5", "not x < 9", "x * 2 > 5", "1 in all"):
        assert pabal_topic.count(where) == 1, where


SCHEMAS = {
    "AVRO": [
        {"type": "record", "name": "Pay", "fields": fields}
        for cents in [{"name": "cents", "type": "int"}]
        for fields in ([cents], [cents, {"name": "tip", "type": ["null", "int"], "default": None}])
    ],
    "JSON": [
        {"properties": {"cents": {"type": "integer"}}},
        {"$ref": "#/$defs/pay", "$defs": {"pay": {"properties": {"cents": {}, "tip": {}}}}},
    ],
    "PROTOBUF": [
        f'syntax = "proto3"; message Pay {{ int32 cents = 1; {more} }}'
        for more in ("", "optional int32 tip = 2;")
    ],
}
PAYLOADS = {"AVRO": b"\x0e", "JSON": b'{"cents": 7}', "PROTOBUF": b"\0\x08\x07"}


@pytest.mark.parametrize("kind", SCHEMAS)
def test_a_field_that_a_schema_knows_may_be_absent(cluster, topic, kind):
    registry, subject = RegistryClient(cluster.registry().url), f"{topic.name}-value"
    old, new = (one if kind == "PROTOBUF" else json.dumps(one) for one in SCHEMAS[kind])
    value = b"\0" + registry.register(subject, old, schema_type=kind).id.to_bytes(4)
    topic.write([value + PAYLOADS[kind]], value_serializer="bytes")
    with pytest.raises(FilterError, match="field 'tip'"):
        topic.count("tip > 0")
    registry.register(subject, new, schema_type=kind)
    assert (topic.count("tip > 0"), topic.count("cents == 7 or tip > 0")) == (0, 1)
    with pytest.raises(FilterError, match="field 'fee'"):
        topic.count("fee > 0")
