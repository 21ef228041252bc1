"""Offsets and transactional ids survive whatever happens to the store of a stopped broker."""

from __future__ import annotations

import json
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest
from confluent_kafka import ConsumerGroupTopicPartitions, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

import pabal

GROUPS = [f"group-{number}" for number in range(20)]
PATIENCE = 60
CONFIG = {
    "pabal.coordinator.cache.bytes": 0,
    "offsets.topic.num.partitions": 2,
    "transaction.state.log.num.partitions": 1,
}


def keep(store: Path, older: Path) -> None:
    pass


def delete(store: Path, older: Path) -> None:
    shutil.rmtree(store)


def replace_by_older(store: Path, older: Path) -> None:
    shutil.rmtree(store)
    shutil.copytree(older, store)


def damage_data(store: Path, older: Path) -> None:
    files = [path for path in store.iterdir() if b"group-" in path.read_bytes()]
    assert files
    for path in files:
        path.write_bytes(path.read_bytes().replace(b"group-", b"grouq-"))


def overwrite_all_files(store: Path, older: Path) -> None:
    for path in store.iterdir():
        path.write_bytes(b"garbage")


def commit(admin: AdminClient, offset: int) -> None:
    for group in GROUPS:
        request = ConsumerGroupTopicPartitions(group, [TopicPartition("orders", 0, offset)])
        admin.alter_consumer_group_offsets([request])[group].result(PATIENCE)


def committed(admin: AdminClient) -> dict[str, int]:
    offsets = {}
    for group in GROUPS:
        futures = admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions(group)])
        for partition in futures[group].result(PATIENCE).topic_partitions:
            offsets[group] = partition.offset
    listed = admin.list_consumer_groups().result(PATIENCE).valid
    assert sorted(each.group_id for each in listed) == sorted(offsets)
    return offsets


def next_producer(servers: str) -> tuple[int, int]:
    """Starts a transactional producer, and returns its producer id and epoch."""
    reports: list[str] = []
    producer = Producer(
        {
            "bootstrap.servers": servers,
            "transactional.id": "billing",
            "statistics.interval.ms": 10,
            "stats_cb": reports.append,
            "enable.sparse.connections": False,
        }
    )
    producer.list_topics(timeout=PATIENCE)
    producer.init_transactions(PATIENCE)
    while True:
        producer.poll(PATIENCE)
        if reports and (state := json.loads(reports[-1])["eos"])["producer_id"] >= 0:
            return state["producer_id"], state["producer_epoch"]


@pytest.mark.parametrize(
    "change", [keep, delete, replace_by_older, damage_data, overwrite_all_files]
)
def test_the_log_decides(change: Callable[[Path, Path], None], tmp_path: Path) -> None:
    with pabal.Cluster(config=CONFIG) as cluster:
        (broker,) = cluster.brokers
        store = broker.directory / "__cluster_metadata-0" / "pabal-store"
        client = {"bootstrap.servers": cluster.bootstrap_servers}

        def stop_with_current_store() -> None:
            # A coordinator brings the store up to date before it answers.
            broker.restart()
            assert committed(AdminClient(client))
            broker.stop()

        admin = AdminClient(client)
        admin.create_topics([NewTopic("orders", 1)])["orders"].result(PATIENCE)
        commit(admin, 1)
        producer_id, first_epoch = next_producer(cluster.bootstrap_servers)
        stop_with_current_store()
        shutil.copytree(store, tmp_path / "older")

        broker.start()
        admin = AdminClient(client)
        commit(admin, 2)
        admin.delete_consumer_groups(GROUPS[:1])[GROUPS[0]].result(PATIENCE)
        _, second_epoch = next_producer(cluster.bootstrap_servers)
        stop_with_current_store()
        change(store, tmp_path / "older")

        broker.start()
        admin = AdminClient(client)
        assert committed(admin) == dict.fromkeys(GROUPS[1:], 2)
        last_id, last_epoch = next_producer(cluster.bootstrap_servers)
        assert last_id == producer_id
        assert first_epoch < second_epoch < last_epoch
        commit(admin, 3)
        assert committed(admin) == dict.fromkeys(GROUPS, 3)
