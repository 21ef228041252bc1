"""Reaches running programs from outside: with confluent-kafka, over HTTP and as processes."""

from __future__ import annotations

import json
import subprocess
import sys
import uuid
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any, TypeVar
from urllib.error import HTTPError
from urllib.request import ProxyHandler, Request, build_opener

import confluent_kafka

import pabal
from pabal._base.real_time import attempts, monotonic, since_1970

T = TypeVar("T")

BROKERS = {
    "offsets.topic.num.partitions": 2,
    "transaction.state.log.num.partitions": 2,
    "group.min.session.timeout.ms": 1000,
}
PATIENCE = 90.0
MINUTE = 60_000
# A full hour of yesterday: brokers keep its records, and it is not in the future.
START = (int(since_1970()) // 3600 - 24) * 3_600_000
PROGRAMS = Path(__file__).with_name("live_programs.py")

_DIRECT = build_opener(ProxyHandler({}))


def eventually(condition: Callable[[], object]) -> None:
    """Waits for a condition that stays true. Frequent requests would slow the instances down."""
    assert any(condition() for _ in attempts(monotonic() + PATIENCE, longest=0.05))


class Topics:
    """Writes and reads JSON with another client than pabal's."""

    def __init__(self, servers: str, partitioner: str = "murmur2_random") -> None:
        self.servers = servers
        self.producer = confluent_kafka.Producer(
            {
                "bootstrap.servers": servers,
                "partitioner": partitioner,
                "enable.idempotence": True,
                "linger.ms": 1,
                "topic.metadata.refresh.fast.interval.ms": 10,
                "log_level": 0,
            }
        )

    def create(self, *names: str, partitions: int = 3) -> None:
        with pabal.Admin(self.servers) as admin:
            for name in names:
                admin.create_topic(name, partitions)

    def send(
        self,
        topic: str,
        values: Iterable[Any],
        *,
        key: Callable[[Any], object] | None = None,
        at: Callable[[Any], int] | None = None,
        **options: Any,
    ) -> None:
        """Sends texts as they are, and other values as JSON."""
        errors = []
        self.producer.list_topics(topic, PATIENCE)
        for value in values:
            self.producer.produce(
                topic,
                value if isinstance(value, str) else json.dumps(value),
                key and str(key(value)),
                timestamp=at(value) if at else 0,
                on_delivery=lambda error, _: error and errors.append(error),
                **options,
            )
        assert self.producer.flush(PATIENCE) == 0 and errors == []

    def records(self, topic: str) -> list[confluent_kafka.Message]:
        """The committed records of a topic, once the transactions that are open now have ended."""
        with pabal.Admin(self.servers) as admin:
            ends = {at.partition: end for at, end in admin.list_offsets(topic).items() if end}
        consumer = confluent_kafka.Consumer(
            {
                "bootstrap.servers": self.servers,
                "group.id": f"checker-{uuid.uuid4()}",
                "isolation.level": "read_committed",
                "enable.auto.commit": False,
                "enable.partition.eof": True,
                "fetch.wait.max.ms": 10,
                "log_level": 0,
            }
        )
        consumer.assign([confluent_kafka.TopicPartition(topic, index, 0) for index in ends])
        deadline, records = monotonic() + PATIENCE, []
        while ends:
            assert monotonic() < deadline, f"{topic} was not read up to {ends}"
            for message in consumer.consume(10_000, 0.01):
                if message.error() is None:
                    records.append(message)
                elif message.offset() >= ends.get(message.partition(), 2**63):
                    del ends[message.partition()]
        consumer.close()
        return records

    def values(self, topic: str) -> list[Any]:
        return [json.loads(record.value()) for record in self.records(topic)]

    def newest(self, topic: str) -> dict[str, Any]:
        return {one.key().decode(): json.loads(one.value()) for one in self.records(topic)}


def http(url: str, method: str = "GET") -> tuple[int, Any]:
    """The status and the body of a response, parsed if it is JSON."""
    try:
        response = _DIRECT.open(Request(url, method=method), None, PATIENCE)
    except HTTPError as error:
        response = error
    with response:
        is_json = response.headers["Content-Type"] == "application/json"
        return response.status, json.load(response) if is_json else response.read().decode()


def metric(text: str, name: str) -> float:
    """The sum of the samples with this name."""
    lines = [line for line in text.splitlines() if line.startswith(name + "{")]
    assert lines, f"there is no {name}"
    return sum(float(line.rpartition(" ")[2]) for line in lines)


def command(*words: object) -> list[str]:
    return [sys.executable, "-m", "pabal", "streams", *map(str, words)]


class Instance:
    """A process that runs a program of live_programs.py."""

    def __init__(self, name: str, servers: str, folder: Path, *settings: str) -> None:
        self._log = folder.with_suffix(".log")
        options = [word for one in (f"state.dir={folder}", *settings) for word in ("-X", one)]
        with self._log.open("wb") as log:
            self.process = subprocess.Popen(
                command("run", f"{PROGRAMS}:{name}", "-b", servers, *options), stderr=log
            )

    @property
    def log(self) -> str:
        return self._log.read_text(encoding="utf-8")

    @property
    def url(self) -> str:
        eventually(lambda: " runs at " in self.log or self.process.poll() is not None)
        assert " runs at " in self.log, self.log
        return self.log.split(" runs at ")[1].split()[0]

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()
