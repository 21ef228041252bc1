"""`pabal.explore` predicts the partitions that real clients choose, for keys in every form."""

import asyncio
import random
from collections.abc import Callable
from pathlib import Path
from typing import Any, get_args

import aiokafka
import confluent_kafka
import kafka as kafka_python
import numpy as np
import pandas as pd
import polars as pl
import pyarrow as pa
import pytest

import pabal
from pabal import explore
from pabal._client.settings import PartitionerName
from pabal._partitioning.key_counts import tally
from pabal.serializers import (
    double_serializer,
    json_serializer,
    long_serializer,
    string_serializer,
)
from support.kafka import KafkaReference

PARTITIONS = 7
pytestmark = pytest.mark.pabal_topic(partitions=PARTITIONS)

# The repeats show whether a client scatters a key.
KEYS: list[bytes | None] = [
    *(random.Random(length).randbytes(1 + length % 40) for length in range(200)),
    *[None, b""] * 40,
]
LIBRDKAFKA = (
    *("consistent", "consistent_random", "murmur2", "murmur2_random"),
    *("fnv1a", "fnv1a_random", "random"),
)
JAVA = """
import java.nio.file.*;
import java.util.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.ByteArraySerializer;
public class Send {
    public static void main(String[] arguments) throws Exception {
        // With batches of one byte, the sticky partition changes after each record.
        Map<String, Object> config = Map.of("bootstrap.servers", arguments[0], "batch.size", 1);
        var bytes = new ByteArraySerializer();
        try (var producer = new KafkaProducer<>(config, bytes, bytes)) {
            for (String line : Files.readAllLines(Path.of(arguments[2]))) {
                byte[] key = line.equals("-") ? null : HexFormat.of().parseHex(line);
                producer.send(new ProducerRecord<>(arguments[1], key, new byte[1]));
            }
        }
    }
}
"""


def stored(cluster: pabal.Cluster, topic: pabal.Topic) -> list[pabal.Record]:
    count = sum(end for _, end in topic.offsets())
    with cluster.consumer(topic.name, auto_offset_reset="earliest") as consumer:
        return [record for _, record in zip(range(count), consumer, strict=False)]


def check_prediction(cluster: pabal.Cluster, topic: pabal.Topic, partitioner: Any) -> None:
    records = stored(cluster, topic)
    assert len(records) == len(KEYS)
    real: dict[object, set[int]] = {}
    for record in records:
        real.setdefault(record.key, set()).add(record.partition)
    predicted = explore.partitions_for(KEYS, PARTITIONS, partitioner=partitioner)
    for key, place in zip(KEYS, predicted, strict=True):
        if place is not None:
            assert real[key] == {place}, key
        elif not key:
            assert len(real[key]) > 1, key
    decided = {key for key, place in zip(KEYS, predicted, strict=True) if place is not None}
    lying = [record.partition for record in records if record.key in decided]
    advice = explore.advise({"id": KEYS}, "id", partitions=PARTITIONS, partitioner=partitioner)
    assert advice.option().counts == tuple(map(lying.count, range(PARTITIONS)))


@pytest.mark.parametrize("name", ["librdkafka", "confluent-kafka", *LIBRDKAFKA])
def test_librdkafka(pabal_cluster: pabal.Cluster, pabal_topic: pabal.Topic, name: str) -> None:
    config = {
        "bootstrap.servers": pabal_cluster.bootstrap_servers,
        "sticky.partitioning.linger.ms": "0",
    }
    producer = confluent_kafka.Producer(
        {**config, "partitioner": name} if name in LIBRDKAFKA else {**config}
    )
    producer.list_topics(pabal_topic.name, timeout=30)
    for key in KEYS:
        producer.produce(pabal_topic.name, b"v", key)
    assert producer.flush(30) == 0
    check_prediction(pabal_cluster, pabal_topic, name)


def test_kafka_python(pabal_cluster: pabal.Cluster, pabal_topic: pabal.Topic) -> None:
    producer = kafka_python.KafkaProducer(bootstrap_servers=pabal_cluster.bootstrap_servers)
    for key in KEYS:
        producer.send(pabal_topic.name, b"v", key)
    producer.flush(30)
    producer.close()
    check_prediction(pabal_cluster, pabal_topic, "kafka-python")


def test_aiokafka(pabal_cluster: pabal.Cluster, pabal_topic: pabal.Topic) -> None:
    async def send() -> None:
        servers = pabal_cluster.bootstrap_servers
        async with aiokafka.AIOKafkaProducer(bootstrap_servers=servers) as producer:
            await asyncio.gather(*[await producer.send(pabal_topic.name, b"v", k) for k in KEYS])

    asyncio.run(send())
    check_prediction(pabal_cluster, pabal_topic, "aiokafka")


@pytest.mark.reference
def test_java(
    pabal_cluster: pabal.Cluster, pabal_topic: pabal.Topic, kafka: KafkaReference, tmp_path: Path
) -> None:
    (tmp_path / "Send.java").write_text(JAVA, encoding="utf-8")
    lines = "".join("-\n" if key is None else f"{key.hex()}\n" for key in KEYS)
    (tmp_path / "keys").write_text(lines, encoding="utf-8")
    arguments = [pabal_cluster.bootstrap_servers, pabal_topic.name, str(tmp_path / "keys")]
    done = kafka.tool(str(tmp_path / "Send.java"), *arguments)
    assert done.returncode == 0, done.stderr
    check_prediction(pabal_cluster, pabal_topic, "java")


@pytest.mark.parametrize("name", get_args(PartitionerName))
def test_pabal(pabal_cluster: pabal.Cluster, pabal_topic: pabal.Topic, name: Any) -> None:
    with pabal_cluster.producer(partitioner=name, batch_size=100) as producer:
        values = [b"v" * 100] * 100
        producer.send_many(pabal_topic.name, values, keys=KEYS[:100])
        rest = pa.table({"key": KEYS[100:], "value": values[:1] * len(KEYS[100:])})
        producer.send_arrow(pabal_topic.name, rest)
    check_prediction(pabal_cluster, pabal_topic, name)


WORDS = ["AA", "", None, "Zoë", "AA"]
ENCODED = [b"AA", b"", None, "Zoë".encode(), b"AA"]
NUMBERS = [1, -2, None, 2**53 + 1, 1]
LONGS = list(map(long_serializer, NUMBERS))
# How to make the keys, their serializer, and the bytes that the topic has to get.
FORMS: dict[str, tuple[Callable[[], Any], Any, list[bytes | None]]] = {
    "generator": (lambda: (word for word in WORDS), None, ENCODED),
    "buffers": (lambda: [bytearray(b"a"), memoryview(b"b"), "a"], None, [b"a", b"b", b"a"]),
    "numpy text": (lambda: np.array(["AA", ""]), None, ENCODED[:2]),
    "numpy rows": (lambda: np.array([[1, 2], [3, 4]], "uint8"), None, [b"\1\2", b"\3\4"]),
    "numpy integers": (lambda: np.array(NUMBERS[:2]), long_serializer, LONGS[:2]),
    "pandas": (lambda: pd.Series(WORDS, index=[4, 3, 2, 1, 0]), None, ENCODED),
    "pandas categories": (lambda: pd.Categorical(WORDS), string_serializer, ENCODED),
    "pandas index": (lambda: pd.Index(WORDS), None, ENCODED),
    "pandas integers": (lambda: pd.array(NUMBERS, "Int64"), long_serializer, LONGS),
    "pandas without values": (lambda: pd.Series([np.nan]), None, [None]),
    "pandas floats": (lambda: pd.Series([np.nan]), double_serializer, [b"\x7f\xf8" + bytes(6)]),
    "polars": (lambda: pl.Series(WORDS, dtype=pl.Categorical), None, ENCODED),
    "polars integers": (lambda: pl.Series(NUMBERS), long_serializer, LONGS),
    "arrow": (lambda: pa.chunked_array([WORDS[:2], WORDS[2:]]), None, ENCODED),
    "arrow integers": (lambda: pa.array(NUMBERS), long_serializer, LONGS),
    "dicts": (lambda: [{"id": 1}, {"id": 1.0}], json_serializer, [b'{"id":1}', b'{"id":1.0}']),
}


@pytest.mark.parametrize("dtype", ["string[pyarrow]", "string[python]", None])
@pytest.mark.parametrize("keys", [[], [None], ["b", None, "a\0x", "", "a\0y", "서울", None, "b"]])
def test_a_pandas_column_of_texts_is_counted_like_a_list(
    keys: list[str | None], dtype: str | None
) -> None:
    assert tally(pd.Series(keys, dtype=dtype), None, "topic") == tally(keys, None, "topic")


@pytest.mark.parametrize("form", FORMS)
def test_keys_in_every_form(
    pabal_cluster: pabal.Cluster, pabal_topic: pabal.Topic, form: str
) -> None:
    make, serializer, expected = FORMS[form]
    options: dict[str, Any] = {"partitioner": "fnv1a", "key_serializer": serializer}
    with pabal_cluster.producer(**options) as producer:
        producer.send_many(pabal_topic.name, map(str, range(len(expected))), keys=make())
    records = sorted(stored(pabal_cluster, pabal_topic), key=lambda record: record.value)
    assert [record.key for record in records] == expected
    places = explore.partitions_for(make(), PARTITIONS, **options)
    assert places == [record.partition for record in records]
    counts = explore.spread(make(), PARTITIONS, **options).counts
    assert counts == tuple(end for _, end in pabal_topic.offsets())
