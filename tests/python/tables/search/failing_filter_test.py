"""A filter that cannot work raises an error in every reader, and an ordinary one does not."""

import json
import random
from datetime import UTC, datetime

import polars as pl
import pytest

from pabal.schemas import AvroSerializer
from pabal.search import FilterError
from pabal.serializers import SerializationError
from pabal.streams import col
from support.seed import SEED

ORDERS = [
    {"amount": 150, "status": "paid", "unit_price": 9, "tags": ["tea"], "line1": "a", "date": 1},
    {"amount": 50, "status": "open", "unit_price": 1, "tags": [], "line1": "b", "date": 2},
]
READERS = {
    "read": lambda topic, where, **options: len(topic.read(where, **options)),
    "head": lambda topic, where, **options: len(topic.read(where, limit=1, **options)),
    "count": lambda topic, where, **options: topic.count(where, **options),
    "frame": lambda topic, where, **options: len(topic.to_arrow(where, **options)),
    "wait": lambda topic, where, **options: len(topic.wait_for(1, where=where, **options)),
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


@pytest.mark.filterwarnings("ignore:.*No record that was read")
@pytest.mark.parametrize(
    ("where", "count"),
    [
        ("coupon is None", 2),
        ("state == 'paid'", 0),
        ("refund_amount > 0", 0),
        ("line2 != 'a'", 2),
        ("rate > 0", 0),
        ("amount != refund", 2),
        ("status != value.paid", 2),
    ],
)
def test_a_field_that_no_record_has_is_no_mistake(orders, where, count):
    assert orders.count(where) == count


@pytest.mark.filterwarnings("ignore:.*No record that was read")
def test_a_field_that_may_be_missing_is_not_its_plural(pabal_topic):
    pabal_topic.write([{"errors": 0, "note": "a"}])
    assert pabal_topic.count("error is not None") == pabal_topic.count("notes != None") == 0
    assert pabal_topic.count("error is None or error.code == 7") == 1
    assert pabal_topic.count(col("error").is_not_null()) == 0
    for where in ("error > 0", "erorrs is not None"):
        with pytest.raises(FilterError, match="did you mean 'errors'"):
            pabal_topic.count(where)


def test_a_lazy_frame_is_refused_and_a_search_is_incomplete(orders):
    with pytest.raises((FilterError, pl.exceptions.ComputeError), match="amount"):
        orders.scan_polars("amuont > 100").collect()
    report = orders.search("amuont > 100").report
    assert not report.is_complete
    assert "did you mean" in report.filter_error
    assert "incomplete" in str(report)


def test_a_filter_that_can_judge_no_record_is_refused(orders):
    with pytest.raises(FilterError, match="cannot judge any record"):
        orders.count("status > 5")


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


def test_a_field_that_some_rows_lack_is_compared_as_in_polars(cluster):
    dice = random.Random(SEED)
    topic = cluster.create_topic("optional", 3)
    rows = [{"n": n, **({"offset": dice.randrange(20)} if n % 7 == 6 else {})} for n in range(90)]
    topic.write(rows, key="n")
    for least in dice.sample(range(10), 3):
        count, where = topic.count(pl.col("offset") >= least), f"offset >= {least}"
        assert {READERS[name](topic, where) for name in READERS.keys() - {"head"}} == {count}
