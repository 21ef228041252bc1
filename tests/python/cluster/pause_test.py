"""A pause has taken effect when the call returns."""

import pytest

import pabal
from python.cluster.faults.raw_requests import batches, wire_to


@pytest.mark.parametrize("isolation", ["thread", "process"])
def test_a_busy_broker_writes_nothing_after_its_pause(isolation):
    with pabal.Cluster(isolation=isolation, config={"pabal.shards": 2}) as cluster:
        broker = cluster.create_topic("orders", 8).leader(0)
        records = batches(*(("orders", partition) for partition in range(8)))

        with wire_to(cluster, broker.id) as wire, wire_to(cluster, broker.id) as late:
            wire.ask("produce", 9, acks=1, timeout=10_000, topic_data=records)
            segments = list(broker.directory.glob("**/orders-*/*.log"))
            assert len(segments) == 8
            for _ in range(50):
                wire.post("produce", 9, acks=1, timeout=10_000, topic_data=records)
                broker.pause()
                sizes = [segment.stat().st_size for segment in segments]
                broker.pause()  # A second call has nothing to wait for.
                late.post("list_groups", 0)
                assert not late.has_answer(0.005)
                assert [segment.stat().st_size for segment in segments] == sizes
                broker.resume()
                wire.answer("produce", 9)
                late.answer("list_groups", 0)
