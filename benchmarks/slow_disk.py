"""A follower returns while twelve consumers read old records from its leader's slow disk.

The records that it lacks are in the page cache. Only the leader is pabal or Kafka; the controller
and the follower are pabal in both cases.
"""

import os
import tempfile
import time
from contextlib import ExitStack, closing
from pathlib import Path
from unittest import mock

import confluent_kafka

import pabal
from benchmarks.clusters import PATIENCE, wait_until
from benchmarks.options import Options
from benchmarks.report import Report
from support.kafka import FULL_SPEED, KafkaNode, KafkaReference
from support.server_processes import CLUSTER_ID, Server, Servers, start
from system.chaos.slow_disk import SlowDisk

READER_COUNT = 12
OLD_MEGABYTES = 32  # For each reader.
MISSED_MEGABYTES = 40
DISK_MEGABYTES_PER_SECOND = 4
RECORD = os.urandom(8192)


def fill(address: str, topic: str, partition_count: int, megabytes: int) -> None:
    """Writes so much to each partition."""
    with pabal.Producer(address) as producer:
        for partition in range(partition_count):
            for _ in range((megabytes << 20) // len(RECORD)):
                producer.send(topic, RECORD, partition=partition)
            producer.flush()


def start_leader(name: str, leader: Server, stack: ExitStack) -> Path:
    """Runs pabal or Kafka with the settings of `leader`, and returns its log directory."""
    if name == "pabal":
        start(leader)
        return Path(leader.properties["log.dirs"])
    properties = {key: value for key, value in leader.properties.items() if key != "log.dirs"}
    properties["listener.security.protocol.map"] = "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT"
    kafka = KafkaReference(FULL_SPEED)
    node = stack.enter_context(KafkaNode(kafka, properties, cluster_id=CLUSTER_ID))
    node.wait(int(leader.address.rpartition(":")[2]), PATIENCE)
    return node.log_dir


def seconds_until_in_sync(name: str, folder: Path) -> float:
    """One run, counted from the start of the follower's process."""
    disk = SlowDisk(folder)
    with Servers(folder) as stack:
        controller, leader, follower = stack.cluster("broker,controller", "broker", "broker")
        start(controller, follower)
        with mock.patch.dict(os.environ, disk.environment):
            log_directory = start_leader(name, leader, stack)
        admin = stack.enter_context(pabal.Admin(controller.address))
        admin.create_topic("old", replicas=[[1]] * READER_COUNT)
        admin.create_topic("live", replicas=[[1, 2]], config={"min.insync.replicas": 1})
        fill(leader.address, "old", READER_COUNT, OLD_MEGABYTES)
        follower.stop()
        fill(leader.address, "live", 1, MISSED_MEGABYTES)

        disk.limit_reads(log_directory / "old-*", DISK_MEGABYTES_PER_SECOND)
        settings = {"bootstrap.servers": leader.address, "group.id": "unused", "log_level": 0}
        readers = [
            stack.enter_context(
                closing(confluent_kafka.Consumer(settings | {"enable.auto.commit": False}))
            )
            for _ in range(READER_COUNT)
        ]
        stack.callback(disk.heal)
        # They fetch in the background, until they hold 64 MB.
        for partition, reader in enumerate(readers):
            reader.assign([confluent_kafka.TopicPartition("old", partition, 0)])
        wait_until(lambda: any(reader.poll(0) for reader in readers), "the first old record")

        began = time.monotonic()
        start(follower)
        wait_until(lambda: len(admin.describe_topic("live").partitions[0].isr) == 2, "the follower")
        return time.monotonic() - began


def run(options: Options) -> None:
    """Prints the table."""
    report = Report("A returning follower beside twelve readers of a slow disk")
    for _ in range(options.runs):
        for name in map(str.lower, options.brokers):
            with tempfile.TemporaryDirectory() as folder:
                seconds = seconds_until_in_sync(name, Path(folder))
            report.add("seconds until it is in sync", name, seconds, "ratio ≤ 0.5")
    report.print()
