"""Apache Kafka and pabal take turns on one directory, and each must agree with a model of it.

A turn ends with a stop or a kill, on a disk that has room or is full.
"""

import os
import random
import re
import shutil
import signal
import subprocess
import time
from contextlib import nullcontext
from dataclasses import dataclass, field

import pytest

import pabal
from pabal._protocol.properties import read_properties
from support.batches import record_batch
from support.clients_world import eventually
from support.dry_run import assert_agree, dry_run
from support.kafka import QuickKafka
from support.ledger import Ledger
from support.seed import SEED
from support.volume import small_volume, take_the_last_bytes
from support.wire import Wire
from support.wire_requests import create, settled

pytestmark = pytest.mark.reference

# The records' timestamps are whole ticks apart, so a slow machine does not change what has expired.
TICK_MS = 600_000
SETTINGS = {
    "log.retention.ms": "-1",
    "log.retention.check.interval.ms": "100",
    "log.initial.task.delay.ms": "0",
    "producer.id.expiration.ms": str(2**31 - 1),
    "group.initial.rebalance.delay.ms": "0",
}
# The number of batches in a turn, and the size of a value. An index entry is due every 4 KB.
LOADS = {"quiet": ((0, 1, 1), 5), "busy": ((0, 1, 30), 700), "large": ((0, 1, 2), 9000)}
PARTITION_COUNT = 4


@dataclass
class Log:
    """The model of a partition."""

    topic: str
    index: int
    tick: int
    start: int = 0
    records: list[tuple[int, bytes]] = field(default_factory=list)  # Timestamps and values.
    # Each producer's last batch, its base offset, and the next sequence number.
    producers: dict[int, tuple[bytes, int, int]] = field(default_factory=dict)

    def forget_deleted_producers(self):
        """Kafka may forget a producer whose batches are deleted, above all after a crash."""
        self.producers = {
            producer: last for producer, last in self.producers.items() if last[1] >= self.start
        }


class Turn:
    """What clients do while one of the programs runs."""

    def __init__(self, wire, cluster, directory, rng):
        self._wire, self._cluster, self._directory, self._rng = wire, cluster, directory, rng

    def play(self, topics, orders, may_delete):
        for logs in topics:
            for log in logs:
                self.verify(log)
            if self._rng.random() < 0.6:
                self.expire(logs)
            for log in logs:
                self.write(log)
                if may_delete and self._rng.random() < 0.3:
                    self.delete(log)
        eventually(lambda: orders.read() == orders.expected)  # Markers come later.
        for _ in range(self._rng.randint(1, 3)):
            orders.write(aborts=self._rng.random() < 0.5)

    def write(self, log):
        counts, size = LOADS[log.topic]
        for _ in range(self._rng.choice(counts)):
            log.tick += self._rng.choice((1, 2, 3))
            timestamp = (log.tick - self._rng.choice((0, 0, 0, 5))) * TICK_MS
            values = [self._rng.randbytes(size) for _ in range(self._rng.randint(1, 3))]
            producer = self._rng.choice([*log.producers, self._new_producer(), -1])
            if producer == -1:
                batch = record_batch(values, timestamp)
            else:
                sequence = log.producers.get(producer, (b"", 0, 0))[2]
                batch = record_batch(
                    values, timestamp, producer_id=producer, producer_epoch=0, sequence=sequence
                )
                log.producers[producer] = (batch, len(log.records), sequence + len(values))
            assert self._produce(log, batch) == len(log.records)
            log.records += [(timestamp + delta, value) for delta, value in enumerate(values)]

    def verify(self, log):
        assert self._offset(log, -2) == log.start
        assert self._offset(log, -1) == len(log.records)
        kept = list(enumerate(log.records))[log.start :]
        read = self._cluster.topic(log.topic).read(partition=log.index, value_deserializer="bytes")
        assert read.values == [value for _, (_, value) in kept]

        # Kafka's search ends in the first segment with such a time, even if that record is deleted.
        deleted_time = max((timestamp for timestamp, _ in log.records[: log.start]), default=0)
        times = sorted(timestamp for _, (timestamp, _) in kept if timestamp > deleted_time)
        for wanted in [*times[-2:], *self._rng.sample(times, min(len(times), 5))]:
            first = next(offset for offset, (timestamp, _) in kept if timestamp >= wanted)
            assert self._offset(log, wanted) == first, (log.topic, log.index, wanted)

        # A broker that knows a producer's sequence takes its last batch for a repetition.
        for batch, offset, _ in log.producers.values():
            assert self._produce(log, batch) == offset, (log.topic, log.index)

    def delete(self, log):
        log.start = self._rng.randint(log.start, len(log.records))
        with self._cluster.admin() as admin:
            admin.delete_records({(log.topic, log.index): log.start})
        log.forget_deleted_producers()

    def expire(self, logs):
        """Lets retention delete from a topic, up to half a tick before one of its records."""
        times = [timestamp for log in logs for timestamp, _ in log.records[log.start :][-3:]]
        if not times:
            return
        limit = self._rng.choice(times) // TICK_MS * TICK_MS - TICK_MS // 2
        starts = [self._start_after_retention(log, limit) for log in logs]
        config = self._cluster.topic(logs[0].topic).config
        config["retention.ms"] = int(time.time() * 1000) - limit
        self._await_retention()
        config["retention.ms"] = -1
        for log, start in zip(logs, starts, strict=True):
            log.start = start
            if start == len(log.records):
                log.producers.clear()  # Kafka ignores the producer snapshot of an empty log.
            assert self._offset(log, -2) == start, (log.topic, log.index)

    def _start_after_retention(self, log, limit):
        files = (self._directory / f"{log.topic}-{log.index}").glob("*.log")
        bases = sorted(int(file.stem) for file in files)
        first = max(base for base in bases if base <= log.start)
        kept = [n for n in range(first, len(log.records)) if log.records[n][0] >= limit]
        if not kept:
            return len(log.records)
        return max(log.start, *(base for base in bases if base <= kept[0]))

    def _await_retention(self):
        """Retention visits the witness three times, so one whole pass has had the new setting."""
        witness = Log("witness", 0, tick=0)
        self._offset(witness, -1)  # Waits for its leader.
        for _ in range(3):
            offset = self._produce(witness, record_batch([b"old"], TICK_MS))
            eventually(lambda offset=offset: self._offset(witness, -2) > offset)

    def _new_producer(self):
        fresh = {"transactional_id": None, "producer_id": -1, "producer_epoch": -1}
        return settled(self._wire, "init_producer_id", 4, **fresh)["producer_id"]

    def _produce(self, log, batch):
        data = [{"name": log.topic, "partition_data": [{"index": log.index, "records": batch}]}]
        answer = self._wire.ask("produce", 9, acks=-1, timeout=60_000, topic_data=data)
        (partition,) = answer["responses"][0]["partition_responses"]
        assert partition["error_code"] == "none", partition
        return partition["base_offset"]

    def _offset(self, log, timestamp):
        asked = {"partition_index": log.index, "current_leader_epoch": -1, "timestamp": timestamp}
        topics = [{"name": log.topic, "partitions": [asked]}]

        partition = {}

        def is_answered():
            answer = self._wire.ask("list_offsets", 8, replica_id=-1, topics=topics)
            partition.update(*answer["topics"][0]["partitions"])
            return partition["error_code"] == "none"

        eventually(is_answered, "the partition has no leader")
        return partition["offset"]


def leave_as_if_killed(broker, directory):
    """Gives a Kafka that shares its JVM the files that a kill would leave."""
    image = broker.directory / "image"
    os.kill(broker.pid, signal.SIGSTOP)
    try:
        subprocess.run(["cp", "-a", directory, image], check=True)
    finally:
        os.kill(broker.pid, signal.SIGCONT)
    broker.stop()
    shutil.rmtree(directory)
    image.rename(directory)


def take_turns(kafka, rng, endings, volume=None):
    """Kafka has the first turn. With a ``volume``, each Kafka must have a JVM of its own."""
    first_tick = int(time.time() * 1000) // TICK_MS - 100 * len(endings)
    topics = [[Log(name, index, first_tick) for index in range(PARTITION_COUNT)] for name in LOADS]
    settings = SETTINGS | ({"log.dirs": str(volume / "data")} if volume else {})
    with kafka.broker(settings) as broker:
        directory = volume / "data" if volume else broker.log_dir
        with Wire(broker.port) as wire:
            for name in LOADS:
                create(wire, name, PARTITION_COUNT, **{"segment.ms": str(20 * TICK_MS)})
            create(wire, "witness", **{"retention.ms": "1"})
            create(wire, "orders")
        orders = Ledger(broker.bootstrap_servers, "orders", transactional=True)
        properties = read_properties(broker.directory / "server.properties")

        for number, ending in enumerate(endings):
            is_pabal = number % 2 == 1
            print("turn", number, "of", "pabal" if is_pabal else "Kafka", "ends by", ending)
            with broker.replaced_by_pabal(settings) if is_pabal else nullcontext() as server:
                with (
                    Wire(broker.port) as wire,
                    pabal.Cluster.connect(broker.bootstrap_servers) as cluster,
                ):
                    # Kafka saves its log start offsets only once a minute, and when it stops.
                    may_delete = is_pabal or ending == "stop"
                    Turn(wire, cluster, directory, rng).play(topics, orders, may_delete)
                assert_agree(dry_run(properties), None)
                if is_pabal:
                    # A full disk may have cut Kafka's last write short.
                    output = server.log_tail(1 << 20).replace("at its first damaged batch", "")
                    assert re.findall(".*(?:level=error|damaged).*", output) == []
                if "full" in ending:
                    take_the_last_bytes(volume / "ballast")
                if "kill" not in ending:
                    server.stop(60) if is_pabal else broker.stop()
                elif is_pabal or volume:
                    (server or broker).kill()
                else:
                    leave_as_if_killed(broker, directory)
            if "full" in ending:
                (volume / "ballast").unlink()
            is_clean = (directory / ".kafka_cleanshutdown").exists()
            if is_pabal:
                assert (server.exit_code == 0) == is_clean == ("stop" in ending)
            for log in [] if is_clean else [log for logs in topics for log in logs]:
                log.forget_deleted_producers()
            if is_pabal and number + 1 < len(endings):
                broker.start()


@pytest.mark.parametrize(
    ("seed", "turn_count"),
    [(SEED, 5), *(pytest.param(SEED + n, 17, marks=pytest.mark.exhaustive) for n in (1, 2, 3))],
)
def test_each_program_finds_what_the_other_has_left(kafka, seed, turn_count):
    take_turns(kafka, random.Random(seed), ["stop"] * turn_count)


def test_kills_lose_nothing_and_bring_nothing_back(kafka):
    take_turns(kafka, random.Random(SEED), ["kill", "kill", "stop", "stop"])


@pytest.mark.exhaustive
@pytest.mark.timeout(1800)
@pytest.mark.usefixtures("kafka")
@pytest.mark.parametrize("seed", [SEED + 1, SEED + 2])
def test_no_history_of_accidents_loses_or_revives_a_record(tmp_path, seed):
    rng = random.Random(seed)
    endings = rng.choices(["stop", "kill", "stop on a full disk", "kill on a full disk"], k=14)
    with small_volume(tmp_path, 256) as volume:
        take_turns(QuickKafka(), rng, endings, volume)
