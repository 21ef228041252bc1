"""`Topic.write` sends the rows of an iterator as they come."""

import itertools
import random
import weakref
from datetime import UTC, date, datetime

import polars as pl
import pytest

from pabal import errors
from pabal.tables._writing.chunks import Recipe
from pabal.tables._writing.writing import chunks_of
from support.seed import SEED

WAYS = {
    "plain": {},
    "key": {"key": "n"},
    "keys": {"keys": range(5)},
    "serializer": {"value_serializer": "json"},
    "partitioner": {"partitioner": "round_robin"},
}


@pytest.fixture
def topic(cluster):
    return cluster.create_topic("orders", 3, replace=True)


@pytest.mark.parametrize("way", WAYS)
def test_each_row_arrives_before_the_next_is_made_and_has_its_own_time(topic, way):
    def rows():
        for n in range(5):
            yield {"n": n, "day": date.min if n == 2 else None}
            topic.wait_for(n + 1)

    assert topic.write(rows(), **WAYS[way]) == 5
    stored = topic.read()
    assert [row["n"] for row in stored] == list(range(5))
    assert len({row.timestamp for row in stored}) == 5  # Each has waited for linger_ms.


def test_rows_are_not_kept(topic):
    class Payload(bytearray):
        pass

    made = []

    def rows():
        for _ in range(50):
            assert sum(ref() is not None for ref in made) <= 2
            made.append(weakref.ref(payload := Payload(100_000)))
            yield payload

    assert topic.write(rows(), value_serializer=lambda payload: payload) == 50


@pytest.mark.parametrize("options", [{}, {"partitioner": "round_robin"}])
def test_a_bad_row_comes_after_the_earlier_ones(topic, options):
    rows = [{"n": 0}, {"n": 1}, {"n": 2}, {"n": {3}}, {"n": 4}]
    with pytest.raises(TypeError, match="index 3"):
        topic.write(rows, **options)
    assert len(topic) == 0
    with pytest.raises(TypeError, match=r"index 3 .*\(after 3 rows had been sent\)"):
        topic.write(iter(rows), **options)
    assert sorted(row["n"] for row in topic) == [0, 1, 2]


@pytest.mark.parametrize("day", [None, date.min], ids=["like the others", "with other headers"])
def test_a_record_that_is_too_large_names_its_index(topic, day):
    rows = iter([{"text": ""}, {"text": ""}, {"text": "x" * 5000, "day": day}, {"text": ""}])
    with pytest.raises(errors.MessageTooLargeError, match="from index 2 on were not sent"):
        topic.write(rows, max_request_size=2000)
    assert len(topic) == 2


def test_a_refusal_of_the_brokers_ends_a_slow_stream(cluster):
    topic = cluster.create_topic("orders", 1, config={"max.message.bytes": 200}, replace=True)
    taken = []

    def rows():
        for n in itertools.count():
            assert n < 5000
            taken.append(n)
            yield {"n": n, "text": "x" * 500 * (n == 1)}
            topic.wait_for(1)

    with pytest.raises(errors.MessageTooLargeError, match=r"refused row at index 1$") as raised:
        topic.write(rows())
    taken.remove(1)
    assert [*itertools.chain(*raised.value.arrived)] == [row["n"] for row in topic] == taken


@pytest.mark.parametrize("given", [list, iter, pl.DataFrame])
@pytest.mark.parametrize("partitioner", ["java", "round_robin"])
def test_a_failed_write_names_exactly_the_rows_that_have_arrived(cluster, given, partitioner):
    topic = cluster.create_topic("orders", 3, config={"max.message.bytes": 900}, replace=True)
    large = set(random.Random(SEED).sample(range(300), 7))
    rows = [{"n": n, "text": "x" * 1000 * (n in large)} for n in range(300)]
    with pytest.raises(errors.MessageTooLargeError, match=rf"at index {min(large)}\b") as raised:
        topic.write(given(rows), key="n", partitioner=partitioner, batch_size=500)
    assert [*itertools.chain(*raised.value.arrived)] == sorted(row["n"] for row in topic)


@pytest.mark.parametrize("given", [list, iter])
def test_a_missing_partition_names_its_row(topic, given):
    def choose(_topic, key, _value, _count):
        return 3 if key == b"5" else 0

    with pytest.raises(ValueError, match=r"at index 5; .*after 5 rows") as raised:
        topic.write(given([{"n": n} for n in range(9)]), key="n", partitioner=choose)
    assert (raised.value.arrived, len(topic)) == ([range(5)], 5)


def test_a_row_without_an_answer_may_have_arrived(cluster, topic):
    settings = {"delivery_timeout_ms": 300, "request_timeout_ms": 200, "client_id": "till"}
    with (
        cluster.delay_response("Produce", 1),
        pytest.raises(errors.KafkaError, match="perhaps the unacknowledged rows at index 0-1"),
    ):
        topic.write(["tea", "mate"], **settings)


def test_an_empty_stream_does_not_collect_endless_keys(topic):
    keys = itertools.count()
    with pytest.raises(ValueError, match="too many keys for 0 rows"):
        topic.write(iter([]), keys=keys)
    assert next(keys) == 1


@pytest.mark.parametrize("given", [list, pl.DataFrame])
def test_large_values_come_in_chunks_of_bounded_size(given):
    made = chunks_of(given([{"text": "x" * 500_000}] * 80), Recipe("orders"), {})
    sizes = [sum(map(len, chunk.values)) for chunk in made]
    assert max(sizes) < 18 << 20 < 40_000_000 < sum(sizes)


def test_keys_are_paired_as_the_rows_come(topic):
    assert topic.write(iter([{"n": 0}, "tea", {"n": 2}]), keys=iter("abc"), partition=0) == 3
    assert topic.read().keys == ["a", "b", "c"]
    with pytest.raises(ValueError, match=r"2 keys, but more rows \(after 2 rows had been sent"):
        topic.write(iter([{}, {}, {}]), keys=["a", "b"])
    with pytest.raises(ValueError, match=r"3 keys for 2 rows \(after 2 rows had been sent"):
        topic.write(iter([{}, {}]), keys=["a", "b", "c"])
    with pytest.raises(ValueError, match="1 key for 0 rows"):
        topic.write(iter([]), keys=["a"])


def test_times_come_from_the_rows_or_the_caller(topic):
    topic.config["retention.ms"] = -1
    topic.write(({"at": n} for n in range(3)), time="at")
    topic.write(({"at": n} for n in range(2)), time=datetime.fromtimestamp(1, UTC))
    assert sorted(row.timestamp for row in topic) == [0, 1, 2, 1000, 1000]


def test_a_transaction_still_writes_all_rows_or_none(topic):
    with pytest.raises(TypeError, match=r"JSON$"):
        topic.write(iter([{"n": 0}, {"n": 1}, {"n": {2}}]), transactional_id="till")
    assert topic.write(iter([{"n": 3}, {"n": 4}]), transactional_id="till") == 2
    assert sorted(row["n"] for row in topic) == [3, 4]


def test_a_transaction_does_not_begin_while_the_rows_are_made(topic):
    def rows():
        for n in range(20):
            yield {"n": n}
            assert topic.offsets() == ((0, 0),) * 3

    assert topic.write(rows(), transactional_id="till", linger_ms=0) == 20


@pytest.mark.parametrize("error", [KeyError("n"), UnicodeDecodeError("ascii", b"", 0, 1, "bad")])
def test_any_error_of_the_generator_says_how_many_rows_were_sent(topic, error):
    def rows():
        yield from [{"n": 0}, {"n": 1}]
        raise error

    arguments = error.args
    with pytest.raises(type(error), match="after 2 rows had been sent"):
        topic.write(rows())
    assert (error.args, len(topic)) == (arguments, 2)


@pytest.mark.filterwarnings("error")
def test_one_time_for_all_rows_is_not_taken_for_an_expired_one(topic):
    assert topic.write(({"n": n} for n in range(3)), time=datetime.now(UTC)) == 3


def test_a_small_topic_is_checked_whole_before_it_is_copied(cluster, topic):
    source = cluster.create_topic("source", 1, replace=True)
    source.write([{"id": 1}, {"id": 2}, {"name": "tea"}])
    with pytest.raises(ValueError, match="id"):
        topic.write(source, key="id")
    assert len(topic) == 0


def test_a_copy_of_a_small_topic_without_keys_keeps_its_order(cluster, topic):
    source = cluster.create_topic("source", 1, replace=True)
    source.write([{"id": n} for n in range(3000)])
    topic.write(source)
    assert topic.read().values == source.read().values
