"""The work of the rows of ``calls``, done in the usual way with other libraries."""

import json
import sys
from collections.abc import Callable, Iterable, Iterator
from contextlib import closing
from operator import attrgetter
from pathlib import Path
from typing import Any

import aiokafka
import confluent_kafka
import orjson
import polars
from confluent_kafka import admin
from confluent_kafka.schema_registry import Schema, SchemaRegistryClient, avro, protobuf
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf.type_pb2 import Field

import pabal
from benchmarks.summary.call_inputs import AVRO, Given
from benchmarks.summary.objects import PARTITIONS

# With the defaults, librdkafka would idle at the end of a topic, and whenever its queue is full.
_BRISK = {"fetch.wait.max.ms": 10, "fetch.queue.backoff.ms": 5}
_SCRIPT = """import confluent_kafka, sys
producer = confluent_kafka.Producer({"bootstrap.servers": sys.argv[1]})
for line in sys.stdin.buffer:
    producer.produce(sys.argv[2], line[:-1])
producer.flush()"""


def _produce(given: Given, records: Iterable[tuple[Any, Any]]) -> None:
    producer, topic = given.confluent_producer, given.target.name
    for key, value in records:
        producer.produce(topic, value, key)
    assert producer.flush(60) == 0


def _consumer(given: Given, topic: str) -> closing[confluent_kafka.Consumer]:
    settings = {"bootstrap.servers": given.address, "group.id": given.group, **_BRISK}
    consumer = confluent_kafka.Consumer(settings)
    consumer.assign([confluent_kafka.TopicPartition(topic, n, 0) for n in range(PARTITIONS)])
    return closing(consumer)


def _records(given: Given, topic: str) -> Iterator[Any]:
    with _consumer(given, topic) as consumer:
        left = given.count
        while left:
            records = consumer.consume(min(5000, left), 1)
            left -= len(records)
            yield from records


def _registry(given: Given) -> SchemaRegistryClient:
    given.confluent_registry.clear_caches()
    return given.confluent_registry


def _encode(given: Given, make: Callable[..., Any], rows: list[Any]) -> None:
    encode = make(_registry(given))
    context = SerializationContext(given.target.name, MessageField.VALUE)
    _produce(given, ((None, encode(row, context)) for row in rows))


def _decode(given: Given, topic: str, decode: Callable[..., Any]) -> list[Any]:
    context = SerializationContext(topic, MessageField.VALUE)
    return [decode(record.value(), context) for record in _records(given, topic)]


def write(given: Given) -> None:
    """Sends the dicts as JSON."""
    _produce(given, ((row["guest"], orjson.dumps(row)) for row in given.dicts))


def write_avro(given: Given) -> None:
    """Sends the dicts as Avro."""
    _encode(given, lambda client: avro.AvroSerializer(client, json.dumps(AVRO)), given.dicts)


def write_protobuf(given: Given) -> None:
    """Sends the messages."""
    _encode(given, lambda client: protobuf.ProtobufSerializer(Field, client), given.messages)


def read(given: Given) -> list[Any]:
    """Reads the values of JSON."""
    return [orjson.loads(record.value()) for record in _records(given, given.topic.name)]


def read_avro(given: Given) -> list[Any]:
    """Reads the values of Avro."""
    decode = avro.AvroDeserializer(_registry(given))
    return _decode(given, given.avro.name, decode)


def read_protobuf(given: Given) -> list[Any]:
    """Reads the messages."""
    return _decode(given, given.protobuf.name, protobuf.ProtobufDeserializer(Field))


def frame_of_protobuf(given: Given) -> polars.DataFrame:
    """Reads the messages, and makes a column of each field that they set."""
    messages = read_protobuf(given)
    names = ("name", "number", "oneof_index", "json_name", "packed")
    return polars.DataFrame({name: list(map(attrgetter(name), messages)) for name in names})


def copy(given: Given) -> None:
    """Sends the keys and values of one topic to another."""
    _produce(given, ((one.key(), one.value()) for one in _records(given, given.topic.name)))


def transact(given: Given) -> pabal.Topic:
    """Sends each dict in a transaction of its own."""
    producer = given.confluent_till
    for row in given.dicts:
        producer.begin_transaction()
        producer.produce(given.target.name, orjson.dumps(row))
        producer.commit_transaction()
    return given.target


def register_schemas(given: Given) -> list[int]:
    """Registers each schema under its subject."""
    client, schemas = _registry(given), given.schemas().items()
    return [client.register_schema(name, Schema(json.dumps(one))) for name, one in schemas]


def look_up_schemas(given: Given) -> list[Any]:
    """Fetches each schema by its id."""
    return list(map(_registry(given).get_schema, given.schema_ids))


def poll_in_a_group(given: Given) -> list[Any]:
    """Handles one record at a time in a new group, and commits at the end."""
    settings = {"group.protocol": "consumer", "auto.offset.reset": "earliest", **_BRISK}
    values: list[Any] = []
    place = {"bootstrap.servers": given.address, "group.id": given.group}
    with closing(confluent_kafka.Consumer(place | settings)) as consumer:
        consumer.subscribe([given.topic.name])
        while len(values) < given.count:
            if (record := consumer.poll(1)) is not None:
                values.append(orjson.loads(record.value()))
    return values


def work(given: Given) -> list[Any]:
    """Accepts each job with the share consumer, which has no time limits or dead letters."""
    settings = {"share.acknowledgement.mode": "explicit", "fetch.wait.max.ms": 10, "log_level": 3}
    values: list[Any] = []
    place = {"bootstrap.servers": given.address, "group.id": given.group}
    with closing(confluent_kafka.ShareConsumer(place | settings)) as consumer:
        consumer.subscribe([given.topic.name])
        while len(values) < given.count:
            for job in consumer.poll(0.2):
                values.append(orjson.loads(job.value()))
                consumer.acknowledge(job, confluent_kafka.AcknowledgeType.ACCEPT)
        consumer.commit_sync()
    return values


def lag(given: Given) -> int:
    """Subtracts the committed offsets from the end offsets."""
    client = given.confluent_admin
    group = confluent_kafka.ConsumerGroupTopicPartitions(given.late_group)
    (future,) = client.list_consumer_group_offsets([group]).values()
    committed = future.result().topic_partitions
    ends = client.list_offsets(dict.fromkeys(committed, admin.OffsetSpec.latest())).values()
    return int(sum(end.result().offset for end in ends) - sum(one.offset for one in committed))


def count_keys(given: Given) -> polars.DataFrame:
    """Counts the records of each key, and then those of twelve partitions."""
    counts = given.keys.to_frame().group_by("key").len()
    return counts.group_by(polars.col("key").hash() % 12).agg(polars.col("len").sum())


async def write_in_asyncio(given: Given) -> None:
    """Sends the dicts as JSON."""
    topic = given.target.name
    async with aiokafka.AIOKafkaProducer(bootstrap_servers=given.address, acks="all") as producer:
        for row in given.dicts:
            await producer.send(topic, orjson.dumps(row), row["guest"].encode())


async def transact_in_asyncio(given: Given) -> pabal.Topic:
    """Sends each dict in a transaction of its own."""
    settings = {"bootstrap_servers": given.address, "transactional_id": given.group}
    async with aiokafka.AIOKafkaProducer(retry_backoff_ms=1, **settings) as producer:
        for row in given.dicts:
            async with producer.transaction():
                await producer.send(given.target.name, orjson.dumps(row))
    return given.target


async def read_in_asyncio(given: Given) -> list[Any]:
    """Handles one record at a time, and joins no group."""
    values = []
    settings = {"bootstrap_servers": given.address, "auto_offset_reset": "earliest"}
    async with aiokafka.AIOKafkaConsumer(given.topic.name, **settings) as consumer:
        async for record in consumer:
            values.append(orjson.loads(record.value))
            if len(values) == given.count:
                break
    return values


def script(given: Given) -> None:
    """Sends the lines from a new Python process."""
    words = (sys.executable, "-c", _SCRIPT, given.address, given.target.name)
    given.run(*words, stdin=given.json_lines)


def kcat_produce(given: Given) -> None:
    """Sends the lines."""
    given.run("kcat", "-P", "-b", given.address, "-t", given.target.name, stdin=given.json_lines)


def kcat_consume(given: Given, *words: str) -> Path:
    """Prints the records."""
    place = ("-b", given.address, "-t", given.topic.name, "-X", "fetch.wait.max.ms=10")
    return given.run("kcat", "-C", "-e", "-q", *place, *words)
