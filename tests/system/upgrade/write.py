"""Writes the archives of a data format, with the installed build::

    PYTHONPATH=tests python tests/system/upgrade/write.py tests/system/upgrade/format_N

The archives of a released format are never written again.
"""

from __future__ import annotations

import sys
import tarfile
import tempfile
from contextlib import suppress
from pathlib import Path
from typing import Literal

import pabal
from pabal._protocol.records import OffsetAndMetadata
from system.upgrade.listing import KEPT, listing, opened

START = 1_750_000_000_000  # The records' timestamps do not depend on when this runs.
DAY = 86_400_000
SMALL = {
    **KEPT,
    "log.cleaner.backoff.ms": 10,
    "log.index.size.max.bytes": 4096,
    "min.insync.replicas": 1,
    "offsets.topic.num.partitions": 2,
    "pabal.journal.bytes": 65_536,
    "pabal.coordinator.cache.bytes": 0,  # Groups and transactions are in the store.
    "pabal.shards": 2,
    "pabal.shards.balance.interval.ms": 0,
    "transaction.state.log.num.partitions": 2,
}


def write(cluster: pabal.Cluster) -> pabal.Producer:
    """Fills a cluster; returns a producer with an open transaction."""
    with cluster.admin() as admin:
        admin.alter_configs("broker", "", {"message.max.bytes": 2_000_000})
        write_codecs(cluster)
        write_orders(cluster)
        write_compacted(cluster)
        write_synced(cluster)
        commit_positions(cluster, "classic")
        commit_positions(cluster, "consumer")
        admin.alter_configs("group", "readers-consumer", {"consumer.session.timeout.ms": 50_000})
    return write_transactions(cluster)


def write_codecs(cluster: pabal.Cluster) -> None:
    """A topic for each codec."""
    for codec in ("none", "gzip", "snappy", "lz4", "zstd"):
        topic = f"codec-{codec}"
        cluster.create_topic(topic, config={"compression.type": "producer"})
        with cluster.producer(compression=codec) as producer:
            for number in range(10):
                producer.send(
                    topic,
                    f"{codec} {number} " + "tea " * number,
                    key=f"table-{number % 3}",
                    timestamp=START + number,
                    headers=[("number", str(number)), ("empty", None)],
                )


def write_orders(cluster: pabal.Cluster) -> None:
    """Several partitions and segments, records without keys or values, deleted records."""
    cluster.create_topic("orders", 3, config={"retention.ms": -1, "segment.ms": DAY})
    with cluster.producer() as producer:
        for day in range(3):
            for number in range(6):
                at = START + day * DAY * 2 + number
                producer.send("orders", f"order {day}-{number}", partition=number % 3, timestamp=at)
            producer.flush(30)
        producer.send("orders", None, key=b"\x00\xff", partition=2, timestamp=START + 7 * DAY)
    with cluster.admin() as admin:
        admin.delete_records({("orders", 1): 2})


def write_compacted(cluster: pabal.Cluster) -> None:
    """Keys with several values, a deleted one, and a log that was compacted."""
    config = {"cleanup.policy": "compact", "segment.ms": DAY, "min.cleanable.dirty.ratio": 0.01}
    cluster.create_topic("prices", config=config)
    with cluster.producer() as producer:
        for day in range(4):
            for item in ("tea", "coffee", "milk"):
                price = None if (day, item) == (2, "milk") else f"{day}.50"
                if day < 3 or item == "tea":
                    at = START + 2 * day * DAY
                    producer.send("prices", price, key=item, timestamp=at)
            producer.flush(30)
    cluster.wait_until(lambda: count_records(cluster, "prices") < 10)


def count_records(cluster: pabal.Cluster, topic: str) -> int:
    with cluster.consumer(topic, auto_offset_reset="earliest") as consumer:
        return len(consumer.poll(timeout=1))


def write_synced(cluster: pabal.Cluster) -> None:
    """A topic whose acknowledged records are in the commit journal."""
    cluster.create_topic("payments", 2, config={"flush.messages": 1})
    with cluster.producer() as producer:
        for number in range(5):
            at = START + number
            producer.send("payments", f"{number} euros", partition=number % 2, timestamp=at).result(
                30
            )


def commit_positions(cluster: pabal.Cluster, protocol: Literal["classic", "consumer"]) -> None:
    """A group of each protocol that has read a part."""
    with cluster.consumer(
        "orders", group=f"readers-{protocol}", group_protocol=protocol, enable_auto_commit=False
    ) as consumer:
        cluster.wait_until(lambda: consumer.poll(0.05) or len(consumer.assignment()) == 3)
        consumer.commit({("orders", 0): 2, ("orders", 2): OffsetAndMetadata(3, "half way")})


def write_transactions(cluster: pabal.Cluster) -> pabal.Producer:
    """A committed, an aborted and an open transaction."""
    cluster.create_topic("served", 2)
    for end in ("commit", "abort"):
        with cluster.producer(transactional_id=end) as producer:
            producer.begin_transaction()
            for partition in (0, 1):
                producer.send("served", f"to {end}", partition=partition, timestamp=START)
            getattr(producer, f"{end}_transaction")()
    left = cluster.producer(transactional_id="left open", transaction_timeout_ms=20_000)
    left.begin_transaction()
    left.send("served", "left open", partition=0, timestamp=START + 1).result(30)
    with cluster.producer() as producer:
        producer.send("served", "behind it", partition=0, timestamp=START + 2)
    return left


def pack(directory: Path, folder: Path, name: str) -> None:
    """Archives the current state of a data directory."""

    def anonymous(member: tarfile.TarInfo) -> tarfile.TarInfo | None:
        member.uname = member.gname = ""
        return None if member.name.endswith("/.reserve") else member  # It only takes up space.

    with tarfile.open(folder / f"{name}.tar.xz", "w:xz") as archive:
        archive.add(directory, name, filter=anonymous)


def main(folder: Path) -> None:
    folder.mkdir()
    for kind, brokers in (("single", 1), ("cluster", 3)):
        with tempfile.TemporaryDirectory() as temporary:
            directory = Path(temporary)
            cluster = pabal.Cluster(brokers, isolation="process", data_dir=directory, config=SMALL)
            producer = write(cluster)
            for broker in cluster.brokers:
                broker.kill()
            pack(directory, folder, f"{kind}-killed")
            cluster.start()
            cluster.wait_until_in_sync()
            for broker in cluster.brokers:
                broker.stop()
            pack(directory, folder, f"{kind}-stopped")
            with suppress(pabal.errors.PabalError, TimeoutError):
                producer.close(0)
            with opened(directory) as again:
                (folder / "expected.txt").write_text(listing(again), encoding="utf-8")


if __name__ == "__main__":
    main(Path(sys.argv[1]))
