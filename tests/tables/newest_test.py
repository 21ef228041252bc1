"""``latest=True`` compares the values of keys, however their writers have spelled them."""

import random
from datetime import datetime
from decimal import Decimal

import pytest

from pabal import Topic

ENVELOPE = '{"schema":null,"payload":{"id":%d}}'


@pytest.mark.parametrize(
    "spellings",
    [
        ["%d", '{"id":%d}', ENVELOPE],
        ['{"id":%d}', '{"id": %d}'],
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
        wide.write([*rows.values()], keys=keys, timestamp=datetime(2020, 1, 1, 0, 0, second))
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
    assert topic.read(latest=True).keys == keys


def test_a_program_deletes_only_the_old_spelling_of_a_key(topic: Topic) -> None:
    topic.write([{"id": 1}] * 2, keys=[1, {"id": 1}], headers={"key_columns": '["id"]'})
    topic.write([None], keys=[1])
    assert topic.read(latest=True).keys == ['{"id":1}']
