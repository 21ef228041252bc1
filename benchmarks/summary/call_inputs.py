"""What the rows of ``calls`` work on: orders of five fields, as objects, files and topics."""

import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from contextlib import ExitStack, closing
from functools import cached_property
from pathlib import Path
from typing import Any
from uuid import uuid4

import polars
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient
from confluent_kafka.schema_registry import SchemaRegistryClient
from google.protobuf.type_pb2 import Field

import pabal
from benchmarks.servers import Pabal
from benchmarks.summary.objects import MESSAGES, PARTITIONS
from pabal.registry_client import RegistryClient
from pabal.schemas import AvroSerializer, ProtobufSerializer

FAR = "far"
_TYPES = {"guest": "string", "cups": "int", "price": "double", "shop": "string", "paid": "boolean"}
AVRO = {
    "type": "record",
    "name": "Order",
    "fields": [{"name": name, "type": kind} for name, kind in _TYPES.items()],
}


class Given:
    """A broker, and ``count`` orders. Each form of them is made in the run that does not count."""

    def __init__(self, stack: ExitStack, count: int) -> None:
        self.count = count
        self.server = stack.enter_context(closing(Pabal()))
        self.address = f"127.0.0.1:{self.server.port}"
        self.cluster = stack.enter_context(pabal.Cluster.connect(self.address))
        self.folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self._stack = stack
        stack.callback(
            vars(self).clear
        )  # A client of confluent-kafka ends with its last reference.

    def renew(self) -> None:
        """Gives the next call a topic, a group and a path that nothing has used."""
        self.group = str(uuid4())
        self.target = self.cluster.create_topic(self.group, PARTITIONS)
        (self.folder / self.group).mkdir()
        self.output = self.folder / self.group / "output"

    def clear(self) -> None:
        """Deletes what the call has written."""
        self.target.delete()
        shutil.rmtree(self.output.parent)

    @cached_property
    def confluent_admin(self) -> AdminClient:
        """A client that stays connected, as `cluster` does."""
        return AdminClient({"bootstrap.servers": self.address})

    @cached_property
    def confluent_producer(self) -> Producer:
        """One for all calls, because a new one idles for half a second before it asks for an id."""
        settings = {"enable.idempotence": True, "queue.buffering.max.messages": 0, "log_level": 3}
        return Producer({"bootstrap.servers": self.address, **settings})

    @cached_property
    def confluent_registry(self) -> SchemaRegistryClient:
        """One for all calls, because a new one loads the certificates for TLS."""
        return SchemaRegistryClient({"url": self.registry})

    @cached_property
    def till(self) -> pabal.Producer:
        """A producer for transactions."""
        return self._stack.enter_context(self.cluster.producer(transactional_id="till"))

    @cached_property
    def confluent_till(self) -> Producer:
        """The same of confluent-kafka."""
        producer = Producer({"bootstrap.servers": self.address, "transactional.id": "other till"})
        producer.init_transactions()
        return producer

    @cached_property
    def frame(self) -> polars.DataFrame:
        """The orders."""
        n = polars.int_range(self.count)
        guest, shop = polars.format("g{}", n % 5000), polars.lit("seoul")
        return polars.select(guest=guest, cups=n % 7, price=n / 8, shop=shop, paid=n % 2 == 0)

    @cached_property
    def dicts(self) -> list[dict[str, Any]]:
        """The orders as dicts."""
        return self.frame.to_dicts()

    @cached_property
    def messages(self) -> list[Field]:
        """The orders as messages of Protobuf."""
        return MESSAGES.objects(self.count)

    @cached_property
    def keys(self) -> polars.Series:
        """Texts, of which a tenth are distinct."""
        numbers = polars.int_range(self.count).hash() % max(1, self.count // 10)
        return polars.select(key=polars.format("g{}", numbers)).to_series()

    @cached_property
    def csv(self) -> Path:
        """The orders in a CSV file."""
        self.frame.write_csv(path := self.folder / "orders.csv")
        return path

    @cached_property
    def json_lines(self) -> Path:
        """The orders in a file of JSON lines."""
        self.frame.write_ndjson(path := self.folder / "orders.jsonl")
        return path

    @cached_property
    def registry(self) -> str:
        """The URL of a schema registry."""
        return self.cluster.registry().url

    @cached_property
    def topic(self) -> pabal.Topic:
        """The orders as JSON."""
        return self._topic("json", self.frame, key="guest")

    @cached_property
    def avro(self) -> pabal.Topic:
        """The orders as Avro."""
        serializer = AvroSerializer(AVRO, registry=self.registry)
        return self._topic("avro", self.dicts, key="guest", value_serializer=serializer)

    @cached_property
    def protobuf(self) -> pabal.Topic:
        """The orders as Protobuf."""
        serializer = ProtobufSerializer(Field, registry=self.registry)
        return self._topic("protobuf", self.messages, value_serializer=serializer)

    @cached_property
    def crowd(self) -> list[str]:
        """The names of ``count`` empty topics."""
        return [self.cluster.create_topic(f"crowd-{n}").name for n in range(self.count)]

    @cached_property
    def late_group(self) -> str:
        """A group that has read none of the ``count`` orders, among as many topics."""
        assert self.crowd
        self.cluster.group("late").reset(self.topic, to="earliest")
        return "late"

    @cached_property
    def source(self) -> str:
        """The address of a second broker, which has the orders as the topic `FAR`."""
        address = f"127.0.0.1:{self._stack.enter_context(closing(Pabal())).port}"
        with pabal.Cluster.connect(address) as cluster:
            cluster.create_topic(FAR, PARTITIONS).write(self.frame, key="guest")
        return address

    @cached_property
    def backups(self) -> Path:
        """A backup of `source`."""
        pabal.backup(self.source, path := self.folder / "backups")
        return path

    @cached_property
    def schema_ids(self) -> list[int]:
        """The ids of ``count`` registered schemas."""
        client = RegistryClient(self.registry)
        return [client.register(name, schema).id for name, schema in self.schemas().items()]

    def schemas(self) -> dict[str, Any]:
        """``count`` new subjects, each with a new schema."""
        return {f"{self.group}-{n}": {**AVRO, "doc": str(uuid4())} for n in range(self.count)}

    def delete_copies(self) -> None:
        """Deletes what a link or a restore has made."""
        if FAR in self.cluster.topics():
            self.cluster.topic(FAR).delete()
        for link in self.cluster.links().values():
            link.delete()

    def new_queue(self) -> None:
        """Stores the settings of `group`, so that a peer starts at the first job too."""
        self.cluster.queue(self.topic, group=self.group).close()

    def run(self, *words: object, stdin: Path | None = None) -> Path:
        """Runs a program, and returns the file with its output."""
        command = list(map(str, words))
        environment = {**os.environ, "PYTHONDONTWRITEBYTECODE": ""}  # Or each run would compile.
        with open(stdin or "/dev/null", "rb") as source, self.output.open("wb") as output:
            subprocess.run(command, stdin=source, stdout=output, env=environment, check=True)
        return self.output

    def shell(self, *words: object, stdin: Path | None = None, then: Sequence[str] = ()) -> Path:
        """Runs the command ``pabal``."""
        command = Path(sys.executable).with_name("pabal")
        return self.run(command, *words, "-b", self.address, *then, stdin=stdin)

    def _topic(self, name: str, rows: Any, **options: Any) -> pabal.Topic:
        topic = self.cluster.create_topic(name, PARTITIONS)
        topic.write(rows, **options)
        return topic
