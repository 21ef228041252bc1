"""Whatever else is in a topic, a call puts a key where it put it before, or raises."""

import json
import random

import polars as pl
import pytest

from pabal import explore
from pabal.serializers import key_bytes, key_like, long_serializer
from support.seed import SEED, seeds

KEYS = {
    "integer": ("id", lambda number: {"id": number}),
    "digits": ("id", lambda number: {"id": str(number)}),
    "text": ("id", lambda number: {"id": f"user-{number}"}),
    "pair": (["id", "shop"], lambda number: {"id": number, "shop": "a"}),
    "text pair": (["id", "shop"], lambda number: {"id": str(number), "shop": "a"}),
}
ARGUMENTS = [
    {},
    {},
    {"partitioner": "librdkafka"},
    {"key_serializer": key_like('{"id": 1}')},
    {"key_serializer": key_bytes, "partitioner": "java"},
]
OTHER_SPELLINGS = [str, long_serializer, lambda n: json.dumps({"id": n}), lambda n: f'"{n}"']


@pytest.mark.parametrize("seed", seeds(6, of=100, first=SEED))
def test_a_call_does_the_same_or_raises(cluster, seed):
    dice = random.Random(seed)
    topic = cluster.create_topic("mixed", dice.randint(1, 6), replace=True)
    for _ in range(25):
        numbers = dice.sample(range(300), dice.choice([1, 3, 40, 250]))
        match dice.choice(["write"] * 4 + ["send"] * 3 + ["grow", "retention", "clear"]):
            case "send":
                keys = list(map(dice.choice(OTHER_SPELLINGS), numbers))
                with cluster.producer(partitioner=dice.choice(["java", "librdkafka"])) as producer:
                    producer.send_many(topic, ["{}"] * len(keys), keys=keys)
            case "grow":
                topic.add_partitions(topic.partitions + dice.randint(1, 3))
            case "retention":
                spans = enumerate(topic.offsets())
                with cluster.admin() as admin:
                    admin.delete_records({("mixed", at): dice.randint(*log) for at, log in spans})
            case "clear":
                topic.clear()
            case _:
                write_and_check(dice, cluster.topic("mixed"), numbers)


def write_and_check(dice, topic, numbers):
    """The oracle is `explore`, which sees no topic."""
    key, row_of = dice.choice(list(KEYS.values()))
    rows, options = list(map(row_of, numbers)), dice.choice(ARGUMENTS)
    ends = {at: end for at, (_, end) in enumerate(topic.offsets())}
    try:
        topic.write(dice.choice([list, iter, pl.DataFrame])(rows), key=key, **options)
    except ValueError as refusal:
        offers = {name for name in ("partitioner", "key_serializer") if f"{name}=" in str(refusal)}
        assert offers
        assert offers.isdisjoint(options)
        assert topic.count(since=ends) == 0
        return
    keys = [row[key] for row in rows] if isinstance(key, str) else rows
    spelled = map(options.get("key_serializer", key_bytes), keys)
    homes = explore.partitions_for(keys, len(ends), **options)
    found = topic.read(since=ends, key_deserializer="bytes")
    assert {(row.key, row.partition) for row in found} == set(zip(spelled, homes, strict=True))
