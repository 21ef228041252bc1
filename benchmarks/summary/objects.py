"""Python's objects through the calls of the README, beside the fastest way with other libraries.

Both sides run in this process, on one broker in another. The rows have five fields and a key, and
the topics six partitions. Each run checks the records that it has written or read.
"""

import asyncio
import os
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from operator import attrgetter, itemgetter
from typing import Any
from uuid import uuid4

import aiokafka
import confluent_kafka
import orjson
import pydantic
from google.protobuf.type_pb2 import Field

import pabal
from benchmarks.servers import Pabal
from benchmarks.summary.turns import PABAL, Run, Sides, Stage, charged
from pabal.schemas import ProtobufDeserializer, ProtobufSerializer

CONFLUENT, AIOKAFKA = "confluent-kafka", "aiokafka"
PARTITIONS = 6
_BYTES = b"x" * 100


@dataclass
class _Order:
    guest: str
    cups: int
    price: float
    shop: str
    paid: bool


_Model = pydantic.create_model("Order", guest=str, cups=int, price=float, shop=str, paid=bool)


def _message(guest: str, cups: int, price: float, shop: str, paid: bool) -> Field:
    """Returns a message of five fields. Its class comes with Protobuf, so protoc is not needed."""
    return Field(name=guest, number=cups, oneof_index=int(8 * price), json_name=shop, packed=paid)


@dataclass(frozen=True)
class Kind:
    """A kind of object: how one is made, its key, and the peer's fastest way to bytes and back."""

    make: Callable[..., Any]
    key: Callable[[Any], str]
    dumps: Callable[[Any], bytes | str]
    loads: Callable[[bytes], Any] = orjson.loads

    def objects(self, count: int) -> list[Any]:
        """Returns that many orders."""
        return [
            self.make(guest=f"g{n % 5000}", cups=n % 7, price=n / 8, shop="seoul", paid=n % 2 == 0)
            for n in range(count)
        ]


DICTS = Kind(dict, itemgetter("guest"), orjson.dumps)
DATACLASSES = Kind(_Order, attrgetter("guest"), orjson.dumps)
MODELS = Kind(_Model, attrgetter("guest"), _Model.model_dump_json)
MESSAGES = Kind(_message, attrgetter("name"), Field.SerializeToString, Field.FromString)

Write = Callable[[str, str, list[Any]], object]  # Gets the address, the topic and the objects.
Read = Callable[[str, str], list[Any]]


def write_list(address: str, topic: str, rows: list[Any]) -> None:
    """`Topic.write` of a list."""
    pabal.Cluster.connect(address).topic(topic).write(rows, key="guest")


def write_iterator(address: str, topic: str, rows: list[Any]) -> None:
    """`Topic.write` of an iterator."""
    pabal.Cluster.connect(address).topic(topic).write(iter(rows), key="guest")


def send_dicts(address: str, topic: str, rows: list[Any]) -> None:
    """One `Producer.send` for each dict."""
    with pabal.Producer(address) as producer:
        for row in rows:
            producer.send(topic, row, key=row["guest"])


def send_messages(address: str, topic: str, messages: list[Any]) -> None:
    """One `Producer.send` for each message, with the serializer."""
    with pabal.Producer(address, value_serializer=ProtobufSerializer(Field)) as producer:
        for message in messages:
            producer.send(topic, message, key=message.name)


def read_values(address: str, topic: str) -> list[Any]:
    """`Topic.read`."""
    return pabal.Cluster.connect(address).topic(topic).read().values


def loop_over_topic(address: str, topic: str) -> list[Any]:
    """A loop over the topic."""
    return [row.value for row in pabal.Cluster.connect(address).topic(topic)]


def _consume(address: str, topic: str, deserializer: Any) -> list[Any]:
    with pabal.Consumer(
        topic, bootstrap_servers=address, value_deserializer=deserializer
    ) as reader:
        return [record.value for record in reader.read()]


def consume_json(address: str, topic: str) -> list[Any]:
    """A consumer with the deserializer ``"json"``."""
    return _consume(address, topic, "json")


def consume_messages(address: str, topic: str) -> list[Any]:
    """A consumer with the deserializer for Protobuf."""
    return _consume(address, topic, ProtobufDeserializer(Field))


def run_handler(address: str, topic: str) -> list[Any]:
    """`Consumer.run` in a new group, which commits what the handler has finished."""
    values: list[Any] = []
    settings: dict[str, Any] = {"group": str(uuid4()), "value_deserializer": "json"}
    with pabal.Consumer(topic, bootstrap_servers=address, since="earliest", **settings) as consumer:
        consumer.run(lambda record: values.append(record.value), until_empty=True)
    return values


def _broker(stage: Stage) -> str:
    return f"127.0.0.1:{stage.enter_context(closing(Pabal())).port}"


def _new_topic(address: str) -> str:
    with pabal.Admin(address) as admin:
        admin.create_topic(topic := str(uuid4()), partitions=PARTITIONS)
    return topic


@contextmanager
def _measured(count: int) -> Iterator[Run]:
    with charged(os.getpid()) as run:
        yield run
    run.cost = run.cpu_seconds / count * 1e6


def _writer(address: str, write: Write, objects: list[Any]) -> Callable[[], Run]:
    def measure() -> Run:
        topic = pabal.Cluster.connect(address).topic(_new_topic(address))
        with _measured(len(objects)) as run:
            write(address, topic.name, objects)
        assert sum(end for _, end in topic.offsets()) == len(objects)
        topic.delete()
        return run

    return measure


def _confluent_writer(kind: Kind) -> Write:
    def write(address: str, topic: str, objects: list[Any]) -> None:
        settings = {"enable.idempotence": True, "queue.buffering.max.messages": 10**7}
        producer = confluent_kafka.Producer({"bootstrap.servers": address, **settings})
        dumps, key = kind.dumps, kind.key
        for each in objects:
            producer.produce(topic, dumps(each), key(each))
        assert producer.flush(60) == 0

    return write


def writing(write: Write, kind: Kind, stage: Stage, count: int) -> Sides:
    """confluent-kafka has no delivery callback here, and a queue that is never full."""
    address, objects = stage.shared(_broker), kind.objects(count)
    works = {PABAL: write, CONFLUENT: _confluent_writer(kind)}
    return {name: _writer(address, work, objects) for name, work in works.items()}


def reading(read: Read, kind: Kind, stage: Stage, count: int) -> Sides:
    """confluent-kafka takes 5,000 records in a call, joins no group and commits nothing."""
    address = stage.shared(_broker)
    _confluent_writer(kind)(address, topic := _new_topic(address), objects := kind.objects(count))
    last = objects[-1]

    def read_with_confluent(address: str, topic: str) -> list[Any]:
        settings = {"group.id": "none", "enable.auto.commit": False, "fetch.queue.backoff.ms": 5}
        values: list[Any] = []
        loads = kind.loads
        with closing(confluent_kafka.Consumer({"bootstrap.servers": address, **settings})) as peer:
            peer.assign([confluent_kafka.TopicPartition(topic, n, 0) for n in range(PARTITIONS)])
            while len(values) < count:
                records = peer.consume(min(5000, count - len(values)), 1)
                values += [loads(record.value()) for record in records]
        return values

    def reader(work: Read) -> Callable[[], Run]:
        def measure() -> Run:
            with _measured(count) as run:
                values = work(address, topic)
            assert len(values) == count
            assert last in values
            return run

        return measure

    return {PABAL: reader(read), CONFLUENT: reader(read_with_confluent)}


def handling(stage: Stage, count: int) -> Sides:
    """`Consumer.run`. No call of another library also runs a handler and commits."""
    return {PABAL: reading(run_handler, DICTS, stage, count)[PABAL]}


def awaited_sends(stage: Stage, count: int) -> Sides:
    """One awaited ``send`` of 100 bytes for each record, which returns a future."""

    def writer(producer_class: Any) -> Write:
        async def send_all(address: str, topic: str, values: list[Any]) -> None:
            async with producer_class(bootstrap_servers=address, acks="all") as producer:
                for value in values:
                    await producer.send(topic, value)

        return lambda *arguments: asyncio.run(send_all(*arguments))

    address, classes = stage.shared(_broker), (pabal.aio.Producer, aiokafka.AIOKafkaProducer)
    own, other = (_writer(address, writer(kind), [_BYTES] * count) for kind in classes)
    return {PABAL: own, AIOKAFKA: other}


def small_read(stage: Stage, count: int) -> Sides:
    """The cost is the median of some calls by the clock, in microseconds."""
    count = min(count, 50)
    address = stage.shared(_broker)
    topic = pabal.Cluster.connect(address).topic(_new_topic(address))
    topic.write(DICTS.objects(3), key="guest")

    def read() -> float:
        began = time.perf_counter()
        assert len(topic.read()) == 3
        return time.perf_counter() - began

    return {PABAL: lambda: Run(cost=sorted(read() for _ in range(count))[count // 2] * 1e6)}
