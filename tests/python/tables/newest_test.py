"""``latest=True`` compares the values of keys, however their writers have spelled them."""

import random
from datetime import datetime
from decimal import Decimal

import pytest

from pabal import Cluster, Topic
from pabal.errors import PabalError
from pabal.schemas import AvroSerializer
from pabal.serializers import key_bytes
from pabal.streams import col

ENVELOPE = '{"schema":null,"payload":{"id":%d}}'


@pytest.mark.parametrize(
    "spellings",
    [
        ["%d", '{"id":%d}', ENVELOPE],
        ['{"id":%d}', '{"id": %d}'],
        ['{"id":{"a":[%d],"b":null}}', '{"id": {"b": null, "a": [%d.0]}}'],
        ['{"id":%d.5}', '{"id":%d.50}'],
        ['{"id":%d,"at":"a"}', '{"at":"a","id":%d}'],
        ['{"id":%d,"at":"\u00e9"}', r'[%d,"\u00e9"]'],
    ],
)
def test_the_rows_are_those_of_a_dict(wide: Topic, spellings: list[str]) -> None:
    chance, model = random.Random(str(spellings)), {}
    for second in range(12):
        rows = {
            key: chance.choice([None, f"{key} at {second}"]) for key in chance.sample(range(20), 8)
        }
        keys = [chance.choice(spellings) % key for key in rows]
        time = datetime(2020, 1, 1, 0, 0, second)
        wide.write([*rows.values()], keys=keys, time=time, key_serializer=key_bytes)
        model |= rows
    assert sorted(wide.read(latest=True).values) == sorted(filter(None, model.values()))


def test_decimals_are_equal_whatever_their_scale(topic: Topic) -> None:
    prices = ["9.5", "9.50", "100", "100.0", "7.0"]
    topic.write([{"price": Decimal(price)} for price in prices], key="price")
    topic.write([None], keys=[7])
    assert topic.read(latest=True).keys == ["9.50", "100.0"]


def test_keys_that_only_look_alike_stay_apart(topic: Topic) -> None:
    keys = ["1.1", "1.10", "1", '"1"', '{"user":1}', '{"order":1}', "[1]", "{", b"\0\1", "{}"]
    topic.write(range(len(keys)), keys=keys)
    with pytest.raises(PabalError, match="name different fields"):
        topic.read(latest=True)
    assert topic.count(latest=True, key_deserializer="bytes") == len(keys)
    assert topic.read(latest=True, until=5).keys == ["1.1", "1.10", '"1"', '{"user":1}']
    assert topic.read(key=1.1).keys == ["1.1"]


def test_a_text_that_looks_like_json_is_a_text(topic: Topic) -> None:
    texts = ["[1,2]", "[1, 2]", "a", '{"p":"a"}', "[3,4]"]
    topic.write([0], keys=texts[:1])
    topic.write([{"p": text} for text in texts], key="p")
    topic.write([None], keys=texts[-1:])
    assert topic.read(latest=True).keys == texts[:-1]


def test_a_program_deletes_only_the_old_spelling_of_a_key(topic: Topic) -> None:
    topic.write([{"id": 1}] * 2, keys=[1, {"id": 1}], headers={"key_columns": '["id"]'})
    topic.write([None], keys=[1])
    assert topic.read(latest=True).keys == ['{"id":1}']


def test_a_text_does_not_take_the_type_of_other_keys(topic: Topic) -> None:
    topic.write([{"id": key} for key in (Decimal("2.5"), "1.1", "1.10", "007", "7")], key="id")
    assert topic.count(latest=True) == 5


def test_times_are_equal_whatever_their_zone(topic: Topic) -> None:
    topic.write({"at": datetime.fromisoformat("2020-01-01T00:00:00.500+00:00")}, key="at")
    topic.write([1, 2], keys=['"2020-01-01T09:00:00.5+09:00"', "2020-01-01T00:00:00.500000001Z"])
    assert topic.read(latest=True).values == [1, 2]


def test_a_tombstone_has_the_names_of_the_keys_that_are_spelled_like_it(topic: Topic) -> None:
    topic.write({"id": 1}, key="id")
    topic.write([1, None, 5], keys=[{"id": 1}, 1, {"other": 5}], key_serializer=key_bytes)
    assert topic.read(latest=True).values == [5]
    assert topic.count(latest=True, key={"id": 1}) == 0


def test_keys_in_json_and_text_are_compared_in_the_core(
    topic: Topic, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delattr("pabal._keys.values.KeyValues.of")
    topic.write([{"id": n / 4} for n in range(8)], key="id")
    topic.write(range(3), keys=['{"id": 25e-2}', '{"id":1.0}', '{"id":null}'])
    assert topic.count(latest=True) == 9


def test_equal_bytes_are_one_key_whatever_their_writers_declare(topic: Topic) -> None:
    topic.write([{"id": 1}, {"id": 2}, {"id": Decimal("9.50")}], key="id")
    topic.write([{"number": 1}, {"number": "9.50"}], key="number")
    topic.write([None], keys=[2])
    assert topic.read(latest=True).values == [{"number": 1}, {"number": "9.50"}]


def test_a_late_declaration_holds_for_earlier_keys(topic: Topic) -> None:
    topic.write([1, 2], keys=["9.500", "7.0"])
    topic.write([{"id": Decimal(text)} for text in ("9.5", "9.50", "7.00")], key="id")
    assert topic.read(latest=True).keys == ["9.50", "7.00"]
    for key, found in (("9.5", "9.50"), ("9.5000", "9.50"), (7, "7.00"), ({"id": 9.5}, "9.50")):
        assert topic.read(latest=True, key=key).keys == [found]


def test_keys_of_two_schemas_are_compared_by_value(cluster: Cluster, topic: Topic) -> None:
    for kind in ("int", "long"):
        schema = {"type": "record", "name": "Key", "fields": [{"name": "id", "type": kind}]}
        avro = AvroSerializer(schema, registry=cluster.registry().url, subject=f"{topic.name}-key")
        topic.write([kind] * 2, keys=[{"id": 1}, {"id": len(kind)}], key_serializer=avro)
    topic.write([None], keys=[4], key_serializer=lambda key: b"%d" % key)
    assert topic.read(latest=True).keys == [{"id": 3}, {"id": 1}]


def test_a_program_agrees_or_refuses(cluster: Cluster, topic: Topic) -> None:
    topic.write([{"id": Decimal("9.5"), "n": 1}, {"id": Decimal("9.50"), "n": 2}], key="id")
    program = cluster.streams("sums")
    program.table(topic.name).select(col("n").sum()).to("sum")
    program.run(until="end")
    assert cluster.topic("sum").read(latest=True).values == [{"n": 2}]
    topic.write([{"n": 3}], keys=['{"id":1}'])
    with pytest.raises(ValueError, match="two rows for one key"):
        cluster.streams("mixed").table(topic.name).head()
