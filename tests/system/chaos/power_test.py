"""A lone server loses its power under load, on a real file system. `make check-power` runs this."""

import os
import random
import threading
from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from dataclasses import replace
from itertools import count, islice
from pathlib import Path

import pytest
from confluent_kafka import KafkaError, Message, Producer

import pabal
from pabal.cluster._process import ServerProcess
from support.clients_world import eventually
from support.kafka import with_listeners
from support.seed import SEED
from system.chaos.history import History
from system.chaos.loop_disk import loop_disk, mounted
from system.chaos.workload import PATIENCE_SECONDS, consumer_of

pytestmark = [
    pytest.mark.exhaustive,
    pytest.mark.skipif(not os.getenv("PABAL_POWER"), reason="`make check-power` runs it, as root"),
]

CUTS = 5
DISK_BYTES = 2 << 30
TOPIC, PARTITIONS = "orders", 6
VALUE = random.Random(0).randbytes(4000)  # A record's name is its key.
# Each producer's records in a batch, and its batches that may wait. Large batches skip the journal.
PRODUCERS = {"small": (1, 30), "medium": (16, 30), "large": (80, 1)}
# Where a journal's first frame has its number: see cpp/log/commit_journal.h.
SEQUENCE_POSITION = 4096 + 32


@contextmanager
def serving(disk: Path, settings: Mapping[str, str]) -> Iterator[str]:
    properties = {
        "process.roles": "broker,controller",
        "node.id": "1",
        "controller.listener.names": "CONTROLLER",
        "log.dirs": str(disk / "data"),
        **with_listeners(settings, 0, 0),
    }
    server = ServerProcess(properties)
    try:
        server.wait(PATIENCE_SECONDS)
        yield f"127.0.0.1:{server.port}"
    finally:
        server.kill()


def produce(name: str, address: str, history: History, over: threading.Event) -> None:
    def delivered(error: KafkaError | None, message: Message) -> None:
        key = message.key().decode()
        if error is None:
            history.acknowledged.append((message.partition(), message.offset(), key))
        else:
            history.failed.append((key, str(error)))

    settings = {"bootstrap.servers": address, "acks": "all", "enable.idempotence": True}
    numbers, (batch_count, most_batches) = count(), PRODUCERS[name]
    producer = Producer({**settings, "batch.num.messages": batch_count})
    while not over.is_set():
        for number in islice(numbers, max(0, most_batches * batch_count - len(producer))):
            partition, key = number // batch_count % PARTITIONS, f"{name}-{number}"
            history.sent.append((partition, key))
            producer.produce(TOPIC, VALUE, key, partition, on_delivery=delivered)
        producer.poll(0.1)
    producer.flush(PATIENCE_SECONDS)


@contextmanager
def under_load(address: str) -> Iterator[History]:
    history, over = History(), threading.Event()
    with pabal.Admin(address) as admin:
        admin.create_topic(TOPIC, partitions=PARTITIONS)
    with ThreadPoolExecutor(len(PRODUCERS)) as pool:
        producers = [pool.submit(produce, name, address, history, over) for name in PRODUCERS]
        try:
            yield history
        finally:
            over.set()
            for producer in producers:
                producer.result()


def stored(address: str) -> Iterator[tuple[int, int, str]]:
    settings, ended = {"bootstrap.servers": address, "fetch.queue.backoff.ms": 5}, set()
    with closing(consumer_of(settings, TOPIC, PARTITIONS)) as consumer:
        while len(ended) < PARTITIONS:
            message = consumer.poll(PATIENCE_SECONDS)
            assert message is not None, f"only the partitions {ended} were read to their end"
            if error := message.error():
                assert error.code() == KafkaError._PARTITION_EOF, error
                ended.add(message.partition())
            else:
                assert message.value() == VALUE, f"{message.key()} has another value"
                yield message.partition(), message.offset(), message.key().decode()


def has_a_journal_wrapped(disk: Path) -> bool:
    """Not all need to: the partitions may gather on one shard, and leave the others idle."""

    def first_sequence(journal: Path) -> int:
        with journal.open("rb") as file:
            return int.from_bytes(os.pread(file.fileno(), 8, SEQUENCE_POSITION))

    return any(first_sequence(journal) > 1 for journal in disk.glob("data/pabal-journal*"))


def lose_power(
    root: Path, settings: Mapping[str, str], is_ready: Callable[[Path], bool], more_count: int
) -> History:
    """Cuts the power `more_count` acknowledgements after `is_ready`, and restarts the server."""
    copy = root / "copy.img"
    try:
        with (
            loop_disk(root, DISK_BYTES) as disk,
            serving(disk.folder, settings) as address,
            under_load(address) as history,
        ):
            eventually(lambda: is_ready(disk.folder), "no journal has wrapped", 120)
            wanted = len(history.acknowledged) + more_count
            eventually(lambda: len(history.acknowledged) >= wanted, "the load has stopped", 120)
            with disk.cut_off(copy):
                # This includes what the server has acknowledged since its disk stopped.
                promised = list(history.acknowledged)
        assert history.failed == []
        with mounted(copy, root / "copy") as folder, serving(folder, settings) as address:
            return replace(history, acknowledged=promised, final=list(stored(address)))
    finally:
        copy.unlink(missing_ok=True)


@pytest.mark.parametrize("seed", range(SEED, SEED + CUTS))
def test_each_acknowledged_record_survives_once_and_in_order(tmp_path: Path, seed: int) -> None:
    more_count = random.Random(seed).randrange(1, 20_000)
    history = lose_power(tmp_path, {}, has_a_journal_wrapped, more_count)
    print(f"{len(history.acknowledged):,} records acknowledged, {len(history.final):,} found")
    assert history.complaints()[:10] == []


def test_the_check_notices_a_server_that_does_not_sync(tmp_path: Path) -> None:
    history = lose_power(tmp_path, {"pabal.sync.replicas": "none"}, lambda _: True, 5000)
    print(f"{len(history.acknowledged):,} records acknowledged, {len(history.final):,} found")
    assert any("was acknowledged" in complaint for complaint in history.complaints())
