"""Gives a broker the partitions that Kafka 0.10 wrote, and lists what it does with them."""

from __future__ import annotations

import os
import shutil
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pabal
from pabal.data_files import Batch, read_batches
from system.upgrade.listing import KEPT, PATIENCE

FOLDER = Path(__file__).with_name("kafka_0_10")
PARTITION_COUNTS = {"magic0": 4, "magic1": 4, "stamped": 1, "table": 1, "cleaned": 1}
OFFSETS = "__consumer_offsets"
FIRST_TIMESTAMP = 1_500_000_000_000
SETTINGS = {
    **KEPT,
    "offsets.topic.num.partitions": 1,
    "log.index.interval.bytes": 200,
    "log.cleaner.backoff.ms": 100,
    "log.retention.check.interval.ms": 100,
    "log.initial.task.delay.ms": 0,
}


def create_topics(servers: str, broker_id: int) -> None:
    """Creates the topics, empty, on one broker."""
    with pabal.Admin(servers) as admin:
        for topic, count in {**PARTITION_COUNTS, OFFSETS: 1}.items():
            admin.create_topic(topic, replicas=[[broker_id]] * count)
            admin.list_offsets(topic, "latest")  # Waits until the broker has created the logs.


def plant(old: Path, directory: Path) -> None:
    """Replaces the partitions and checkpoints of a stopped broker by those in `old`."""
    for own in directory.glob("pabal-*"):
        shutil.rmtree(own) if own.is_dir() else own.unlink()
    for checkpoint in old.glob("*-checkpoint"):
        shutil.copy(checkpoint, directory)
    for file in old.glob("*/0*"):
        copy = shutil.copy(file, directory / file.parent.name)
        # Brokers take this for the time of records without a timestamp.
        os.utime(copy, (FIRST_TIMESTAMP / 1000 - 3600,) * 2)
    for partition in old.glob("*-[0-9]"):
        (directory / partition.name / "leader-epoch-checkpoint").unlink(missing_ok=True)


def consumed(servers: str, place: tuple[str, int], start: int = 0) -> list[pabal.Record]:
    """The records of a partition from `start` to its end."""
    records: list[pabal.Record] = []
    with pabal.Admin(servers) as admin, pabal.Consumer(bootstrap_servers=servers) as consumer:
        (end,) = admin.list_offsets([place], "latest").values()
        consumer.assign([place])
        consumer.seek(place, start)
        deadline = time.monotonic() + PATIENCE
        while consumer.position(place) != end:
            assert time.monotonic() < deadline, f"{place} cannot be read to its end, {end}"
            records += consumer.poll(timeout=0.1)
    return records


def offset_lines(servers: str) -> Iterator[str]:
    """The answers to ListOffsets and OffsetFetch."""
    times = [FIRST_TIMESTAMP + second * 1000 for second in (0, 7, 24, 39, 46, 58, 79, 80)]
    with pabal.Admin(servers) as admin:
        for topic in PARTITION_COUNTS:
            for at in ("earliest", "latest", "max_timestamp", *times):
                found = admin.list_offsets(topic, at)  # type: ignore[arg-type]
                yield f"{topic} at {at}: {[found[place] for place in sorted(found)]}"
        for group in ("early", "late"):
            yield f"group {group}: {list(admin.list_group_offsets(group).values())}"


def compacted_lines(servers: str, directory: Path, topic: str) -> Iterator[str]:
    """Has a topic compacted, and lists its batches afterwards."""
    with pabal.Admin(servers) as admin:
        admin.alter_configs("topic", topic, {"cleanup.policy": "compact"})
    _wait_for(lambda: f"{topic} 0 " in (directory / "cleaner-offset-checkpoint").read_text())
    for batch in stored_batches(directory / f"{topic}-0"):
        records = " ".join(f"{record.offset}@{record.timestamp}" for record in batch.records())
        yield (
            f"{topic} {batch.base_offset}-{batch.last_offset} magic={batch.magic} {batch.codec} "
            f"epoch={batch.leader_epoch} horizon={batch.delete_horizon is not None}: {records}"
        )


def stored_batches(partition: Path) -> list[Batch]:
    """The batches in the directory of a partition."""
    return [batch for log in sorted(partition.glob("*.log")) for batch in read_batches(log)]


def _wait_for(condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.02)
