"""A timeline records what happens in a cluster during a ``with`` block."""

from __future__ import annotations

import itertools
from pathlib import Path

import matplotlib
import pytest
from confluent_kafka import Producer

import pabal
from pabal.cluster.timeline import (
    BrokerEvent,
    GroupEvent,
    PartitionEvent,
    Timeline,
    spans_of,
)
from pabal.pytest_plugin import ClusterFactory

matplotlib.use("agg")


def changes(timeline: Timeline, broker: int) -> list[str]:
    """What was done to a broker, without the controller's reactions."""
    events = [event for event in timeline.events if isinstance(event, BrokerEvent)]
    found = [event.change for event in events if event.broker == broker]
    return [change for change in found if "fenced" not in change]


@pytest.mark.parametrize("isolation", ["thread", "process"])
def test_a_killed_leader_leaves_a_gap_until_the_election(
    pabal_cluster_factory: ClusterFactory, isolation: str
) -> None:
    cluster = pabal_cluster_factory(3, isolation=isolation)  # type: ignore[arg-type]
    orders = cluster.create_topic("orders", partitions=2)
    first = orders.leader(1)
    with cluster.timeline("orders") as timeline:
        # Changes within the first millisecond belong to the state at the beginning.
        cluster.wait_until(lambda: timeline.duration > 0.002)
        first.kill()
        cluster.wait_until(lambda: orders.partition(1).leader not in (-1, first.id))
        second = orders.leader(1).id
        first.restart()
        cluster.wait_until_in_sync()
    spans = [span for span in timeline.spans if span.partition == 1]
    assert [*dict.fromkeys(span.leader for span in spans)] == [first.id, -1, second]
    assert spans[0].begin == 0
    assert spans[-1].end == timeline.duration
    assert all(one.end == other.begin for one, other in itertools.pairwise(spans))
    assert {len(span.isr) for span in spans} == {2, 3}
    assert changes(timeline, first.id) == ["killed", "started"]
    assert f"broker {first.id}: killed" in str(timeline)
    assert f"leader {first.id} → {second}" in str(timeline)
    assert "×" in str(timeline)


def test_a_single_broker_leads_nothing_while_it_is_down_or_paused(
    pabal_cluster_factory: ClusterFactory,
) -> None:
    cluster = pabal_cluster_factory()
    cluster.create_topic("orders")
    with cluster.timeline() as timeline:
        cluster.broker(0).pause()
        cluster.broker(0).resume()
        cluster.broker(0).restart()
    assert changes(timeline, 0) == ["paused", "resumed", "stopped", "started"]
    assert [span.leader for span in timeline.spans] == [0, -1, 0, -1, 0]


def test_the_metadata_log_may_have_a_directory_of_its_own(
    pabal_cluster_factory: ClusterFactory, tmp_path: Path
) -> None:
    cluster = pabal_cluster_factory(config={"metadata.log.dir": str(tmp_path / "metadata")})
    with cluster.timeline() as timeline:
        cluster.create_topic("orders")
    assert [span.topic for span in timeline.spans] == ["orders"]


def test_a_change_in_the_last_instant_is_the_state_at_the_end() -> None:
    created = PartitionEvent(2.0, "orders", 0, 0, (0,), (0,))
    killed = BrokerEvent(2.0, 0, "killed")
    assert [span.leader for span in spans_of([created], duration=2.0)] == [0]
    assert [span.leader for span in spans_of([created, killed], duration=2.0)] == [-1]


def test_topics_are_known_from_a_snapshot_of_the_metadata(
    pabal_cluster_factory: ClusterFactory,
) -> None:
    config = {"metadata.log.max.record.bytes.between.snapshots": 1, "metadata.log.segment.ms": 1000}
    cluster = pabal_cluster_factory(config=config)
    cluster.create_topic("orders")
    (broker,) = cluster.brokers

    def begins_with_a_snapshot() -> bool:
        cluster.clock.advance(hours=1)
        cluster.create_topic(f"t{len(cluster.topics())}")
        segments = (broker.directory / "__cluster_metadata-0").glob("*.log")
        return min(int(segment.stem) for segment in segments) > 0

    cluster.wait_until(begins_with_a_snapshot)
    with cluster.timeline("orders") as timeline:
        broker.kill()
    assert [span.leader for span in timeline.spans][-1] == -1


def test_a_timeline_starts_with_the_state_of_the_cluster(
    pabal_cluster_factory: ClusterFactory,
) -> None:
    cluster = pabal_cluster_factory()
    cluster.create_topic("orders", partitions=2)
    cluster.create_topic("gone").delete()
    cluster.broker(0).kill()
    with cluster.timeline() as timeline:
        pass
    assert timeline.events == (
        BrokerEvent(0.0, 0, "killed"),
        PartitionEvent(0.0, "orders", 0, 0, (0,), (0,)),
        PartitionEvent(0.0, "orders", 1, 0, (0,), (0,)),
    )
    assert {span.leader for span in timeline.spans} == {-1}


def test_producers_of_this_process_are_included(pabal_cluster_factory: ClusterFactory) -> None:
    cluster, other = pabal_cluster_factory(), pabal_cluster_factory()
    cluster.create_topic("orders", partitions=2)
    with cluster.producer() as early, cluster.producer() as late:
        early.send("orders", b"before").result()
        with cluster.timeline("orders") as timeline, cluster.producer() as inside:
            early.send("orders", b"tea", partition=0).result()
            inside.send_many("orders", [b"tea"] * 10, partition=1).result()
            inside.send("bills", b"3.50").result()
            with other.producer() as stranger:
                stranger.send("orders", b"elsewhere").result()
        late.send("orders", b"after").result()
    counts = {0: 0, 1: 0}
    for one in timeline.acknowledgements:
        assert one.topic == "orders"
        assert not one.failed
        assert 0 <= one.latency <= one.seconds <= timeline.duration
        counts[one.partition] += one.records
    assert counts == {0: 1, 1: 10}
    assert "records: 11 acknowledged, 0 failed" in str(timeline)


def test_failed_records_are_counted_separately(pabal_cluster_factory: ClusterFactory) -> None:
    cluster = pabal_cluster_factory()
    cluster.create_topic("orders")
    with cluster.timeline() as timeline:
        producer = cluster.producer(delivery_timeout_ms=300, request_timeout_ms=200, linger_ms=0)
        producer.partitions_for("orders")
        cluster.broker(0).kill()
        assert producer.send("orders", b"tea").exception() is not None
        with pytest.raises(pabal.errors.PabalError):
            producer.close()
    assert [one.failed for one in timeline.acknowledgements] == [True]
    assert "0 acknowledged, 1 failed" in str(timeline)


def test_confluent_kafka_reports_its_deliveries(pabal_cluster_factory: ClusterFactory) -> None:
    cluster = pabal_cluster_factory()
    cluster.create_topic("orders")
    producer = Producer({"bootstrap.servers": cluster.bootstrap_servers})
    with cluster.timeline("orders") as timeline:
        producer.produce("orders", b"tea", on_delivery=timeline.on_delivery)
        producer.produce("bills", b"3.50", on_delivery=timeline.on_delivery)
        assert producer.flush(10) == 0
    assert [(one.topic, one.failed) for one in timeline.acknowledgements] == [("orders", False)]


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_groups_are_rebalanced(pabal_cluster_factory: ClusterFactory, protocol: str) -> None:
    cluster = pabal_cluster_factory()
    cluster.create_topic("orders", partitions=2)
    settings = {"group": "shop", "group_protocol": protocol}

    def shares(*consumers: pabal.Consumer) -> list[int]:
        for consumer in consumers:
            consumer.poll(timeout=0.01)
        return [len(consumer.assignment()) for consumer in consumers]

    with (
        cluster.timeline(groups=["shop"]) as timeline,
        cluster.consumer("orders", client_id="ann", **settings) as ann,
    ):
        cluster.wait_until(lambda: shares(ann) == [2])
        with cluster.consumer("orders", client_id="bob", **settings) as bob:
            cluster.wait_until(lambda: shares(ann, bob) == [1, 1])
    events = [event for event in timeline.events if isinstance(event, GroupEvent)]
    names = [sorted(one.client_id for one in event.members) for event in events]
    assert ["ann"] in names
    assert ["ann", "bob"] in names
    assert names[-1] == []
    assert [event.epoch for event in events] == sorted({event.epoch for event in events})
    both = events[names.index(["ann", "bob"])]
    assigned = [place for one in both.members for place in one.assignment]
    assert sorted(assigned) == [("orders", 0), ("orders", 1)]


def test_a_timeline_ends_with_its_block_even_after_an_error(
    pabal_cluster_factory: ClusterFactory,
) -> None:
    cluster = pabal_cluster_factory(3)
    cluster.create_topic("orders")
    with pytest.raises(ZeroDivisionError), cluster.timeline() as timeline:
        for broker in cluster.brokers:
            broker.kill()
        raise ZeroDivisionError
    events = timeline.events
    assert [span.leader for span in timeline.spans][-1] == -1
    cluster.close()
    assert timeline.events == events
    assert "orders-0" in str(timeline)


def test_a_cluster_may_be_closed_within_the_block() -> None:
    with pabal.Cluster() as cluster, cluster.timeline() as timeline:
        cluster.create_topic("orders")
        assert [event.topic for event in timeline.events if isinstance(event, PartitionEvent)]
        cluster.close()
    assert changes(timeline, 0) == ["stopped"]
    assert [span.leader for span in timeline.spans] == [0, -1]


def test_times_are_real_even_if_the_cluster_clock_was_advanced(
    pabal_cluster_factory: ClusterFactory,
) -> None:
    cluster = pabal_cluster_factory()
    with cluster.timeline() as timeline:
        cluster.create_topic("before")
        cluster.clock.advance(days=2)
        cluster.create_topic("after")
    times = [event.seconds for event in timeline.events if isinstance(event, PartitionEvent)]
    assert len(times) == 2
    assert 0 <= times[0] <= times[1] <= timeline.duration + 0.01


def test_a_cluster_without_topics_can_be_plotted(pabal_cluster: pabal.Cluster) -> None:
    with pabal_cluster.timeline("none", groups=[]) as timeline:
        pass
    assert timeline.plot().get_yticklabels() == []
    assert str(timeline).splitlines()[1:] == [*timeline.notes]


def test_the_plot_has_a_lane_for_each_partition_and_group(
    pabal_cluster_factory: ClusterFactory,
) -> None:
    cluster = pabal_cluster_factory()
    cluster.create_topic("orders", partitions=2)
    with cluster.timeline() as timeline, cluster.producer() as producer:
        producer.send("orders", b"tea").result()
        with cluster.consumer("orders", group="shop", auto_offset_reset="earliest") as consumer:
            assert consumer.poll(timeout=10)
        cluster.broker(0).restart()
    axes = timeline.plot()
    lanes = [label.get_text() for label in axes.get_yticklabels()]
    assert lanes == ["orders-0", "orders-1", "shop"]
    assert {text.get_text().strip() for text in axes.texts} >= {"broker 0 stopped"}
    assert "<pre>orders-0" in timeline._repr_html_()
