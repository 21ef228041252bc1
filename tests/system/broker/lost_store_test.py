"""Records survive when the store of a crashed broker is deleted or damaged."""

from __future__ import annotations

import random
import shutil
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

import pabal
from support.clients_world import eventually, read
from support.wire import Wire
from support.wire_requests import settled


@pytest.mark.parametrize("fate", ["deleted", "overwritten"])
def test_the_journal_is_not_replayed_into_compacted_segments(fate: str) -> None:
    config = {"cleanup.policy": "compact", "flush.messages": 1, "segment.ms": 3500}
    with pabal.Cluster() as cluster:
        broker = cluster.brokers[0]
        cluster.create_topic("prices", config=config)
        start = int(time.time() * 1000) - 60_000
        with cluster.producer() as producer:
            for number in range(9):
                at = start + 1000 * number
                producer.send("prices", "1", key=str(number % 3), timestamp=at).result(30)
        cluster.clock.advance(minutes=1)
        eventually((broker.directory / "cleaner-offset-checkpoint").exists)
        broker.kill()
        store = broker.directory / "__cluster_metadata-0" / "pabal-store"
        for path in store.iterdir():
            path.write_bytes(b"garbage")
        if fate == "deleted":
            shutil.rmtree(store)
        broker.start()
        with cluster.consumer("prices", auto_offset_reset="earliest") as consumer:
            assert [record.offset for record in read(consumer, 4)] == [5, 6, 7, 8]


@pytest.mark.parametrize("fate", ["deleted", "overwritten"])
def test_deleted_records_stay_deleted(fate: str) -> None:
    with pabal.Cluster() as cluster:
        broker = cluster.brokers[0]
        for name in ("people", "renewed"):
            cluster.create_topic(name).write(["ann", "bob", "eve"])
        with cluster.admin() as admin:
            admin.delete_records({("people", 0): 2, ("renewed", 0): 2})
            admin.delete_topic("renewed")
        cluster.create_topic("renewed").write(["joe"])
        for loses_store in (True, False, True):
            broker.kill()
            store = broker.directory / "__cluster_metadata-0" / "pabal-store"
            for path in store.iterdir() if loses_store else ():
                path.write_bytes(b"garbage")
            if loses_store and fate == "deleted":
                shutil.rmtree(store)
            broker.start()
            for name, first in (("people", 2), ("renewed", 0)):
                with cluster.consumer(name, auto_offset_reset="earliest") as consumer:
                    assert [record.offset for record in read(consumer, 1)] == [first]


def harmed(content: bytes) -> Iterator[tuple[str, bytes | None]]:
    yield "missing", None
    if content:
        yield "empty", b""
        yield "cut", content[: len(content) // 2]
        for at in (0, len(content) * 2 // 3, len(content) - 1):
            yield f"flipped at {at}", content[:at] + bytes([content[at] ^ 1]) + content[at + 1 :]


def fill_until_a_table_is_written(broker: pabal.Broker) -> None:
    chance = random.Random(0)
    with Wire(int(broker.address.rpartition(":")[2])) as wire:

        def has_table() -> bool:
            noise = chance.randbytes(15_000).hex()  # The store compresses its values.
            offsets = [{"partition_index": 0, "committed_offset": 1, "committed_metadata": noise}]
            topics = [{"name": "orders", "partitions": offsets}]
            group = {"group_id": noise[:8], "generation_id_or_member_epoch": -1}
            answer = settled(wire, "offset_commit", 8, topics=topics, **group)
            assert answer["topics"][0]["partitions"][0]["error_code"] == "none"
            return any(broker.directory.glob("*/pabal-store/*.sst"))

        eventually(has_table)


@pytest.mark.slow
@pytest.mark.parametrize("ending", [pytest.param("stop", marks=pytest.mark.exhaustive), "kill"])
def test_any_one_file_of_the_store_may_be_missing_or_damaged(ending: str, tmp_path: Path) -> None:
    config = {
        "pabal.coordinator.cache.bytes": 1000,
        "offsets.topic.num.partitions": 1,
        "offset.metadata.max.bytes": 30_000,
    }
    orders, groups = ("orders", 0), [f"group-{number}" for number in range(20)]
    with pabal.Cluster(config=config) as cluster:
        (broker,) = cluster.brokers
        cluster.create_topic("orders").write([b"tea"] * 10)
        with cluster.admin() as admin:
            for group in groups:
                admin.alter_group_offsets(group, {orders: 2})
            admin.delete_records({orders: 1})
        fill_until_a_table_is_written(broker)
        broker.restart()
        with cluster.admin() as admin:
            admin.delete_records({orders: 2})
        getattr(broker, ending)()
        intact = shutil.copytree(broker.directory, tmp_path / "intact")
        files = sorted(intact.glob("*/pabal-store/*"))
        assert {".sst", ".log"} <= {path.suffix for path in files}
        for path in files:
            for harm, content in harmed(path.read_bytes()):
                print(path.name, harm)
                shutil.rmtree(broker.directory)
                shutil.copytree(intact, broker.directory)
                victim = broker.directory / path.relative_to(intact)
                victim.unlink()
                if content is not None:
                    victim.write_bytes(content)
                broker.start()
                with cluster.admin() as admin:
                    found = admin.list_offsets_by_group(groups)
                    assert {found[group][orders] for group in groups} == {2}
                    admin.delete_records({orders: 5})
                assert cluster.topic("orders").offsets() == ((5, 10),)
                broker.kill()
