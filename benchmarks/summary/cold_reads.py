"""The rows in which a backlog is read from the disk, while other clients work at a fixed rate."""

import json
import os
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from statistics import quantiles
from uuid import uuid4

import pabal
from benchmarks.clients import LONGEST, send_by_confluent
from benchmarks.clusters import wait_until
from benchmarks.damage import cached_megabytes
from benchmarks.latency import JAVA_SOURCE
from benchmarks.raw import started
from benchmarks.summary.brokers import (
    KAFKA,
    PARTITIONS,
    SMALL_FETCH_BYTES,
    Side,
    one_broker,
    start_broker,
    start_three,
    three_brokers,
)
from benchmarks.summary.turns import PABAL, Run, Sides, Stage, charged

PROBE = JAVA_SOURCE.with_name("endless.py")
PROBE_RATE = 500
PROBE_RECORD_BYTES = 1024
SETTLING_SECONDS = 1
ALONE_SECONDS = 4
# With smaller records, the consumer would limit the rate.
RECORD_BYTES = 8192
COLD_COUNT = 3_000_000_000 // RECORD_BYTES
BATCH_BYTES = 64 << 10
SEGMENT_BYTES = 64 << 20
# pabal verifies a stored batch once between two retention checks. Each run has to pay for that.
FORGETFUL = {"log.retention.check.interval.ms": "1000"}
# Keys of `Run.controls`: the p99 before the backlog is read, and that of the bystander meanwhile.
ALONE, BYSTANDER = "p99 alone", "p99 of the bystander"


@dataclass
class Delays:
    """When each record of a probe was due, and when it arrived."""

    times: list[tuple[float, float]] = field(default_factory=list)

    def p99(self, began: float, ended: float) -> float:
        """In milliseconds, for the records that were due in this time."""
        delays = [arrived - due for due, arrived in self.times if began <= due <= ended]
        return 1000 * quantiles(delays, n=100, method="inclusive")[-1]


@contextmanager
def _topic(side: Side, partitions: int, replicas: Sequence[int]) -> Iterator[str]:
    name, config = str(uuid4()), {"segment.bytes": SEGMENT_BYTES}
    config["min.insync.replicas"] = min(2, len(replicas))
    with pabal.Admin(side.address) as admin:
        admin.create_topic(name, replicas=[replicas] * partitions, config=config)
        yield name
        admin.delete_topic(name)


@contextmanager
def _probing(side: Side) -> Iterator[Delays]:
    """Runs a producer and a consumer, whose delays are known after the block."""
    delays = Delays()
    with _topic(side, 1, list(side.brokers.ports)) as topic:
        arguments = [side.address, topic, str(PROBE_RATE), str(PROBE_RECORD_BYTES)]
        with started([sys.executable, str(PROBE), *arguments]) as probe:
            probe.receive()
            yield delays
            probe.send("stop")
            delays.times = json.loads(probe.receive())


def _files(folder: Path, topic: str) -> list[Path]:
    paths = folder.glob(f"{topic}-*/*")
    return [path for path in paths if path.suffix in (".log", ".index", ".timeindex")]


def _drop_from_page_cache(paths: Sequence[Path]) -> None:
    for path in paths:
        with path.open("rb") as file:
            os.fsync(file.fileno())
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    cached = cached_megabytes(paths)
    assert cached < 1, f"{cached} MB of {paths[0].parent} stay in memory; is TMPDIR on a disk?"


@dataclass(frozen=True)
class Backlog:
    """A topic whose only replica is on the first broker."""

    side: Side
    topic: str
    count: int

    @property
    def gigabytes(self) -> float:
        """The size of the records' values."""
        return self.count * RECORD_BYTES / 1e9

    def drop_from_page_cache(self) -> None:
        """Also drops the indexes."""
        _drop_from_page_cache(_files(self.side.brokers.log_dirs[0], self.topic))

    def consume(self, *, tls: bool = False, fetch_bytes: int = 1 << 20) -> None:
        """Reads all records with librdkafka."""
        from confluent_kafka import OFFSET_BEGINNING, Consumer, TopicPartition

        config = {"bootstrap.servers": self.side.address, **(self.side.tls_config if tls else {})}
        config |= {"group.id": str(uuid4()), "max.partition.fetch.bytes": str(fetch_bytes)}
        with closing(Consumer({**config, "fetch.queue.backoff.ms": 5})) as consumer:
            consumer.assign(
                [TopicPartition(self.topic, index, OFFSET_BEGINNING) for index in range(PARTITIONS)]
            )
            missing = self.count
            while missing:
                messages = consumer.consume(min(missing, 1000), LONGEST)
                assert messages, f"{missing} records of {self.topic} are missing"
                missing -= sum(message.error() is None for message in messages)

    def reassign(self, replicas: Sequence[int]) -> None:
        """Waits until exactly these replicas are in sync."""
        with pabal.Admin(self.side.address) as admin:

            def is_done() -> bool:
                time.sleep(0.05)  # Describing the topic must not be a load of its own.
                partitions = admin.describe_topic(self.topic).partitions
                return all(sorted(partition.isr) == sorted(replicas) for partition in partitions)

            admin.alter_partition_reassignments(
                {(self.topic, index): replicas for index in range(PARTITIONS)}
            )
            wait_until(is_done, f"{self.topic} does not have the replicas {replicas}")


def _filled(stage: Stage, side: Side, count: int) -> Backlog:
    from confluent_kafka import Producer

    topic = stage.row.enter_context(_topic(side, PARTITIONS, [min(side.brokers.ports)]))
    config = {"bootstrap.servers": side.address, "enable.idempotence": True}
    producer = Producer({**config, "batch.size": BATCH_BYTES, "queue.buffering.max.kbytes": 65536})
    send_by_confluent(producer, topic, count, bytes(RECORD_BYTES))
    backlog = Backlog(side, topic, count)
    backlog.drop_from_page_cache()
    return backlog


def _measure(
    backlog: Backlog, bystander: Side, read: Callable[[], None], *, subtract_probe: bool
) -> Run:
    """With `subtract_probe`, the cost leaves out what the other clients cost alone."""
    pids = backlog.side.brokers.pids
    with _probing(backlog.side) as delays, _probing(bystander) as control:
        time.sleep(SETTLING_SECONDS)
        with charged(*pids) as alone:
            alone_began = time.monotonic()
            time.sleep(ALONE_SECONDS)
        backlog.drop_from_page_cache()
        with charged(*pids) as run:
            began = time.monotonic()
            read()
            ended = time.monotonic()
    probe_share = (alone.cpu_seconds - alone.compiler_seconds) / ALONE_SECONDS
    probe_seconds = probe_share * (ended - began) if subtract_probe else 0
    run.rate = backlog.count / (ended - began)
    run.cost = (run.cpu_seconds - probe_seconds) / backlog.gigabytes
    run.p99 = delays.p99(began, ended)
    run.controls[ALONE] = run.p99, delays.p99(alone_began, alone_began + ALONE_SECONDS)
    run.controls[BYSTANDER] = run.p99, control.p99(began, ended)
    return run


def late_consumer(stage: Stage, count: int, *, tls: bool = False) -> Sides:
    """A consumer reads the backlog."""
    sides, bystander = {}, start_broker(stage.row, PABAL)
    own = start_broker(stage.row, PABAL, FORGETFUL)
    for name, side in {**stage.shared(one_broker), PABAL: own}.items():
        backlog = _filled(stage, side, count)
        if name == KAFKA:  # A usual run has too few requests for the JVM to compile their code.
            backlog.consume(tls=tls, fetch_bytes=SMALL_FETCH_BYTES)
        read = partial(backlog.consume, tls=tls)
        sides[name] = partial(_measure, backlog, bystander, read, subtract_probe=True)
    return sides


def new_replica(stage: Stage, count: int) -> Sides:
    """A second broker copies the backlog, and deletes it after each run."""
    bystander = start_three(stage.row, PABAL)

    def measure(backlog: Backlog) -> Run:
        # Delayed clients send fewer and larger requests, which cost less than they do alone.
        # Subtracting what they cost alone would give Kafka a negative time.
        run = _measure(backlog, bystander, partial(backlog.reassign, [0, 1]), subtract_probe=False)
        backlog.reassign([0])
        folder = backlog.side.brokers.log_dirs[1]
        wait_until(lambda: not any(folder.glob(f"{backlog.topic}-*")), "the copy still exists")
        return run

    sides = stage.shared(three_brokers).items()
    return {name: partial(measure, _filled(stage, side, count)) for name, side in sides}
