"""Records survive when the store of a crashed broker is deleted or damaged."""

from __future__ import annotations

import shutil
import time

import pytest

import pabal
from support.clients_world import eventually, read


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
