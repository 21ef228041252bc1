"""Writes `files.tar.xz`: a small log directory of the reference release of Apache Kafka.

Usage: PYTHONPATH=tests python tests/system/conformance/dump_log/write.py
"""

from __future__ import annotations

import contextlib
import tarfile
from pathlib import Path

import pabal
from support.kafka import KafkaReference

SETTINGS = {
    "offsets.topic.num.partitions": "1",
    "transaction.state.log.num.partitions": "1",
    "share.coordinator.state.topic.num.partitions": "1",
    "group.initial.rebalance.delay.ms": "0",
    "metadata.max.idle.interval.ms": "0",
    "log.index.interval.bytes": "100",
}


def fill(servers: str) -> None:
    """Writes every codec, odd bytes, transactions, and groups of both protocols."""
    for codec in ("none", "gzip", "snappy", "lz4", "zstd"):
        with pabal.Producer(servers, compression_type=codec) as producer:
            producer.send("orders", "thé " * 20, key=codec, headers=[("h", b"1"), ("i", None)])
    with pabal.Producer(servers) as producer:
        producer.send("orders", None, key=b"\xff \xed\xa0\x80 \xe2\x82 \xf0\x9f\x8d\xb5")
        producer.send("orders", b"", key=b"")
        producer.send("orders", None)
        producer.send("numbers", (-5).to_bytes(8, "big", signed=True), key=b"\0\0\1\0 and more")
    with pabal.Producer(servers, transactional_id="till\x1f\\ubeef é") as producer:
        with producer.transaction():
            producer.send("orders", b"kept")
        with contextlib.suppress(InterruptedError), producer.transaction():
            producer.send("orders", b"dropped").result()
            raise InterruptedError
    for protocol in ("classic", "consumer"):
        with pabal.Consumer(
            "orders",
            bootstrap_servers=servers,
            group=protocol,
            group_protocol=protocol,
            auto_offset_reset="earliest",
        ) as consumer:
            assert consumer.poll(timeout=60)
            consumer.commit()


def main() -> None:
    kafka = KafkaReference()
    with kafka.broker(SETTINGS) as broker:
        servers = ("--bootstrap-server", broker.bootstrap_servers)
        fill(broker.bootstrap_servers)
        quotas = "producer_byte_rate=10000000,consumer_byte_rate=12345678,request_percentage=0.5"
        kafka.tool(
            "org.apache.kafka.tools.ConfigCommand",
            *servers,
            "--alter",
            "--client=c",
            f"--add-config={quotas}",
        ).check_returncode()
        with pabal.Admin(broker.bootstrap_servers) as admin:
            admin.alter_configs("group", "share", {"share.auto.offset.reset": "earliest"})
        kafka.tool(
            "org.apache.kafka.tools.consumer.ConsoleShareConsumer",
            *(*servers, "--group=share", "--topic=orders", "--max-messages=2"),
        ).check_returncode()
        broker.stop()
        with tarfile.open(Path(__file__).with_name("files.tar.xz"), "w:xz") as archive:
            archive.add(broker.log_dir, ".")


if __name__ == "__main__":
    main()
