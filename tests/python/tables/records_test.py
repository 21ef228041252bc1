"""Writing Python's values to a topic, and reading and counting its records."""

import random
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

import pytest

import pabal
from pabal import Cluster, Topic
from pabal.schemas import AvroSerializer
from pabal.serializers import SerializationError
from support.seed import SEED


def test_values_come_back_as_they_were(topic: Topic) -> None:
    values = [{"city": "서울", "n": [1, None]}, "tea", "42", 42, 2.5, True, b"\xff", None, "", [1]]
    assert topic.write(values) == len(topic) == 10
    assert topic.read().values == [row.value for row in topic] == values
    assert (
        topic.read(value_deserializer="bytes")[0].value.decode() == '{"city":"서울","n":[1,null]}'
    )


def test_an_empty_topic_is_true(topic: Topic) -> None:
    assert topic
    assert (topic.write([]), len(topic), topic.tail(), list(topic)) == (0, 0, [], [])


def test_keys_go_where_partition_for_says(wide: Topic) -> None:
    @dataclass
    class Order:
        id: int
        guest: str

    orders = [Order(n, f"손님{n}") for n in range(12)]
    wide.write(orders, key="id")
    wide.write(orders, key=["id", "guest"])
    wide.write(orders, key=lambda order: order.guest)
    assert all(row.partition == wide.partition_for(row.key) for row in wide)
    for key in (7, {"id": 7, "guest": "손님7"}, "손님7"):
        (row,) = wide.read(key=key)
        assert (row["id"], row.partition) == (7, wide.partition_for(key))


def test_choices_agree_with_a_list(wide: Topic) -> None:
    draw = random.Random(SEED)
    written = [
        {"n": n, "k": draw.randrange(20), "at": draw.randrange(50) * 1000} for n in range(400)
    ]
    wide.write(written, key="k", time="at")
    rows = wide.read()
    assert sorted(rows.values, key=lambda row: row["n"]) == written
    for _ in range(12):
        low, high, part = draw.randrange(30), draw.randrange(20, 60), draw.randrange(4)
        since, until = (datetime.fromtimestamp(one, UTC) for one in (low, high))
        choices: list[tuple[dict[str, Any], list[Any]]] = [
            ({"since": low, "until": high}, [r for r in rows if low <= r.offset < high]),
            ({"since": since, "until": until}, [r for r in rows if low <= r["at"] / 1000 < high]),
            ({"partition": part}, [r for r in rows if r.partition == part]),
            ({"where": f"k > {low}"}, [r for r in rows if r["k"] > low]),
            ({"latest": True}, list({r.key: r for r in rows}.values())),
        ]
        chosen = draw.sample(choices[draw.randrange(2) :: 2], 1) + draw.sample(choices[2:4], 1)
        options = chosen[0][0] | chosen[1][0]
        expected = sorted(row["n"] for row in chosen[0][1] if row in chosen[1][1])
        assert sorted(row["n"] for row in wide.read(**options)) == expected, options
        assert wide.count(**options) == len(expected), options


def test_head_and_tail_are_the_ends_of_read_also_with_equal_timestamps(wide: Topic) -> None:
    wide.write([{"n": n, "at": n // 150} for n in range(300)], key="n", time="at")
    rows = wide.read()
    for count in (1, 70, 400):
        assert (wide.head(count), wide.tail(count)) == (rows[:count], rows[-count:])
    assert wide.tail(0) == []


def test_a_filter_applies_to_the_newest_row_of_each_key(topic: Topic) -> None:
    topic.write([{"n": 1}, {"n": 1}, {"n": 1}, {"n": 2}, None], keys=list("abcab"))
    assert topic.read(latest=True).keys == ["c", "a"]
    assert topic.read("n == 1", latest=True).keys == ["c"]
    assert topic.count(lambda row: row["n"] == 1, latest=True) == 1
    assert topic.read(latest=True, until=3).keys == ["a", "b", "c"]
    topic.write({"n": 3})
    with pytest.raises(SerializationError, match="at offset 5 is null"):
        topic.read(latest=True)


def test_only_committed_records_count(cluster: Cluster, topic: Topic) -> None:
    with cluster.producer(transactional_id=topic.name) as producer:
        for value, end in ("a", producer.commit_transaction), ("b", producer.abort_transaction):
            producer.begin_transaction()
            producer.send(topic.name, value).result()
            end()
        producer.begin_transaction()
        producer.send(topic.name, "c").result()
        with pytest.warns(RuntimeWarning, match="Open transactions hide"):
            assert (len(topic), topic.tail(1).values) == (1, ["a"])
        assert topic.count(isolation_level="read_uncommitted") == 3
        producer.abort_transaction()


def test_a_compacted_topic_under_the_clock_of_its_cluster() -> None:
    with Cluster() as own:
        config = {"cleanup.policy": "compact", "segment.ms": 1000, "min.cleanable.dirty.ratio": 0}
        topic = own.create_topic("prices", config=config)
        topic.write(range(10), key=lambda n: n % 2)
        own.clock.advance("2h")
        topic.write([10], keys=["new"])
        assert topic.read(since="1h").values == [10]
        while len(topic) > 3:
            own.clock.advance("1m")
        assert (topic.read().values, topic.offsets()) == ([8, 9, 10], ((0, 11),))


def test_a_refused_record_is_named_or_counted(topic: Topic) -> None:
    topic.write(["[1]", "{", "[2]"])
    with pytest.raises(SerializationError, match=f"{topic.name}-0 at offset 1"):
        topic.read(value_deserializer="json")
    with pytest.warns(RuntimeWarning, match="skipped 1 record") as said:
        assert topic.head(2, value_deserializer="json", on_error="skip").values == [[1], [2]]
    assert said[0].filename == __file__
    with pytest.warns(RuntimeWarning, match="skipped 1 record"):
        assert topic.count(value_deserializer="json", on_error="skip") == 2


@pytest.mark.parametrize(
    ("data", "options", "message"),
    [
        ([{"a": 1}, {"b": 1}], {"key": "a"}, "index 1 .* no field 'a' for the key"),
        ([{"a": 1}, {"a": object()}], {}, "index 1 .* cannot be written as JSON"),
        ([1, 2], {"keys": ["a"]}, "1 key for 2 rows"),
        ([{"at": None}], {"time": "at"}, "timestamp must be"),
        ([1], {"delimiter": ";"}, "only be given for a CSV file"),
        ("tea", {}, "no file 'tea'"),
    ],
)
def test_bad_input_writes_nothing(topic: Topic, data: object, options: Any, message: str) -> None:
    with pytest.raises((TypeError, ValueError, FileNotFoundError), match=message):
        topic.write(data, **options)
    assert topic.offsets() == ((0, 0),)


def test_a_copy_keeps_keys_times_and_headers(topic: Topic, wide: Topic) -> None:
    topic.write([{"at": 5}], keys=["k"], time="at", headers={"trace": "x"})
    wide.write(topic)
    wide.write(topic.read())
    copies = [(row.key, row.value, row.timestamp, row.headers) for row in wide]
    assert copies == [("k", {"at": 5}, 5, [("trace", b"x")])] * 2


def test_rows_display_as_a_table(topic: Topic) -> None:
    topic.write([{"도시": "<서울>", "key": "\x1b[2J"}] * 40)
    rows = topic.read()[1:]
    lines = repr(rows).splitlines()
    assert lines[0].split() == ["partition", "offset", "timestamp", "_key", "도시", "key"]
    assert lines[1].split()[-2:] == ["<서울>", r"\x1b[2J"]
    assert (len(lines), lines[-1]) == (33, "(39 records)")
    assert "<td>&lt;서울&gt;</td>" in rows._repr_html_()


def test_a_partition_that_cannot_be_read_is_an_error() -> None:
    with Cluster(brokers=3) as three:
        topic = three.create_topic("orders", partitions=3, replication_factor=1)
        topic.write(range(30), key=str)
        topic.leader(1).stop()
        for read in (topic.count, topic.tail):
            with pytest.raises(pabal.errors.PabalError, match="orders"):
                read(timeout=0.5)


def test_a_key_is_found_as_it_is_shown(cluster: Cluster, topic: Topic, wide: Topic) -> None:
    topic.write([1, 2, 3], keys=['"ann"', '{"b": 2, "a": 1}', None])
    assert topic.read(key={"a": 1, "b": 2}).values == [2]
    assert topic.read(key="ann", key_deserializer="json").values == [1]
    assert topic.count("value > 1", key="ann", key_deserializer="json") == 0
    with pytest.warns(RuntimeWarning, match="Cannot decode 2 keys"):
        assert topic.read(key=7, key_deserializer="long") == []
    url = cluster.registry().url
    avro = AvroSerializer('"string"', registry=url)
    wide.write([1, 2, 3], keys=["ann", "bob", "ann"], key_serializer=avro)
    assert wide.read(key="ann").values == wide.wait_for(key="ann").values == [1, 3]
    assert wide.read(key="ann", latest=True).values == [3]


def test_a_list_is_one_key(topic: Topic) -> None:
    topic.write([1, 2], keys=["ann", ["bob", "cy"]])
    assert topic.read(key=["bob", "cy"]).values == [2]
    assert topic.read(key=["bob", "cy"], latest=True).values == [2]
    with pytest.warns(RuntimeWarning, match="for several keys"):
        assert topic.read(key=["ann", "bob"]) == []
    assert topic.read('key in ["ann", "bob"]').values == [1]


def test_a_number_finds_keys_in_text_and_in_binary(topic: Topic) -> None:
    topic.write([1, 2, 3, 4], keys=["7", b"\0\0\0\7", "70", None])
    assert topic.read(key=7, registry=None).values == [1, 2]
    assert topic.read(key=7, key_deserializer=bytes).values == [1, 2]


def test_nan_is_null_but_no_tombstone(topic: Topic) -> None:
    topic.write([{"a": None}, None])
    topic.write([{"a": [1.5]}, {"a": [float("nan")]}, {"a": [float("nan")]}])
    assert topic.tail(2).values == [{"a": [None]}] * 2
    with pytest.raises(ValueError, match=r"index 1 .* would be a tombstone"):
        topic.write([1.5, float("nan")], keys=["ann", "ann"])
    assert len(topic) == 5


def test_in_does_not_overlook_a_value(topic: Topic) -> None:
    topic.write(["tea"])
    assert topic.head()[0] in topic
    with pytest.raises(TypeError, match=r"in topic.read\(\).values"):
        assert "tea" not in topic


def test_headers_are_pairs_that_can_be_looked_up(topic: pabal.Topic) -> None:
    pairs = [("a", b"1"), ("b", None), ("a", b"2")]
    topic.write(["tea"], headers=pairs)
    topic.write(topic.read())
    rows = topic.wait_for(2)
    headers = rows[1].headers
    assert (headers, headers[0], headers[1:]) == (pairs, pairs[0], pairs[1:])
    assert (headers["a"], headers.get("b", 0), headers.get("c", 0)) == (b"2", None, 0)
    assert [one in headers for one in ("a", "c", pairs[0])] == [True, False, True]
    assert rows.to_polars(columns=["headers"]).equals(topic.to_polars(columns=["headers"]))
    with pytest.raises(KeyError, match="headers: a, b"):
        headers["c"]
