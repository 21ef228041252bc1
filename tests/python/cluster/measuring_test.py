"""A timeline's figures agree with what instrumented clients count, and timelines compare."""

import json
import statistics
import sys
import threading
import time
from contextlib import suppress
from itertools import count

import confluent_kafka
import pytest
from matplotlib.figure import Figure

import pabal
from pabal.cluster.timeline import compare
from pabal.explore import TrialGroup

PROTOCOLS = {
    "eager": {"partition.assignment.strategy": "range", "heartbeat.interval.ms": 100},
    "cooperative": {
        "partition.assignment.strategy": "cooperative-sticky",
        "heartbeat.interval.ms": 100,
    },
    "KIP-848": {"group.protocol": "consumer"},
}
# A client notes a moment a little before or after the broker does, the more so on a busy machine.
SLACK = 0.5

SERVICE = """
import json, os, sys, time
from confluent_kafka import Consumer

def note(kind, *details):
    print(json.dumps([kind, time.time(), *details]))

consumer = Consumer({
    "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "group.id": "billing",
    "auto.offset.reset": "earliest", "enable.auto.commit": False, "log_level": 0,
    **json.loads(sys.argv[1]),
})
consumer.subscribe(["orders"], on_assign=lambda _, own: own and note("assigned"))
while True:
    if message := consumer.poll(0.05):
        note("record", message.offset(), message.timestamp()[1] / 1000)
        if message.value() == b"commit":
            consumer.commit(message, asynchronous=False)
            note("committed", message.offset())
"""


def noted(application, kind):
    lines = [json.loads(line) for line in application.output.split("\n")[:-1] if line[0] == "["]
    return [line[1:] for line in lines if line[0] == kind]


@pytest.mark.slow
@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_a_crash_of_an_application_is_measured_as_the_application_counts_it(protocol):
    command = [sys.executable, "-c", SERVICE, json.dumps(PROTOCOLS[protocol])]
    with pabal.Cluster() as cluster:
        orders = cluster.create_topic("orders")
        copy = cluster.application(command)
        cluster.wait_until(lambda: noted(copy, "assigned"))
        with cluster.timeline() as timeline:
            orders.write(["tea"] * 9 + ["commit"] + ["tea"] * 7)
            cluster.wait_until(lambda: len(noted(copy, "record")) == 17)
            killed = time.time()
            copy.kill()
            player = orders.play(["tea"] * 29 + ["commit"], rate=20, repeat=False)
            player.wait()
            with suppress(ValueError):  # The broker may have removed the member already.
                cluster.expel("billing")
            copy.start()
            cluster.wait_until(lambda: len(noted(copy, "committed")) == 2)
        records, commits = noted(copy, "record"), noted(copy, "committed")
        gap = noted(copy, "assigned")[-1][0] - killed
    sent = {offset: stamp for _, offset, stamp in records}
    fetching = {offset: at - stamp for at, offset, stamp in reversed(records)}.values()
    committing = [next(at for at, last in commits if last >= one) - sent[one] for one in sent]
    [row] = timeline.figures
    assert (row.written, row.refetched, row.skipped, row.lost) == (47, len(records) - 47, 0, 0)
    assert (row.backlog_max, row.unfetched_max, row.backlog_end) == (37, 30, 0)
    assert row.no_reader_total == row.no_reader_max == pytest.approx(gap, abs=SLACK)
    for counted, median, longest in (
        (fetching, row.fetch_delay_p50, row.fetch_delay_max),
        (committing, row.commit_delay_p50, row.commit_delay_max),
    ):
        assert (median, longest) == pytest.approx(
            (statistics.median(counted), max(counted)), abs=SLACK
        )
    assert {"copy 1 was killed", "copy 1 started"} <= {mark.text for mark in timeline.marks}


@pytest.mark.parametrize("assignor", ["range", "cooperative-sticky", None])
def test_the_time_without_a_reader_is_that_between_the_members_callbacks(assignor):
    settings = {"partition_assignment_strategy": assignor, "heartbeat_interval_ms": 50}
    with pabal.Cluster() as cluster:
        cluster.create_topic("orders", partitions=2)
        with (
            TrialGroup(
                cluster, "billing", "orders", members=1, **settings if assignor else {}
            ) as group,
            cluster.timeline() as timeline,
        ):
            group.join("ann")
            group.leave("consumer 1")
            group.leave("ann")
            with pytest.raises(TimeoutError):
                cluster.wait_until(lambda: False, timeout=1)
            group.join("bob")
    [row] = timeline.figures
    pauses = [pause.seconds for pause in group.pauses]
    assert row.no_reader_total == pytest.approx(sum(pauses), abs=2 * SLACK)
    assert row.no_reader_max == pytest.approx(max(pauses), abs=SLACK)


@pytest.mark.parametrize("acks", ["1", "all"])
def test_lost_records_are_those_that_the_producer_misses(acks):
    acknowledged = set()

    def note(error, message):
        if error is None:
            acknowledged.add(message.value().decode())

    with pabal.Cluster(brokers=3) as cluster:
        orders = cluster.create_topic("orders")
        producer = confluent_kafka.Producer(
            {"bootstrap.servers": cluster.bootstrap_servers, "acks": acks, "log_level": 0}
        )

        def send(_, value):
            producer.produce("orders", value, on_delivery=note)
            producer.poll(0)

        with cluster.timeline() as timeline, orders.play(count(), rate=200, producer=send):
            cluster.wait_until(lambda: acknowledged)
            cluster.crash_leader("orders").end()
            enough = len(acknowledged) + 50
            cluster.wait_until(lambda: len(acknowledged) > enough)
        producer.flush()
        missing = acknowledged - set(orders.read(value_deserializer="string").values)
    assert timeline.figures[0].lost == len(missing)
    assert acks == "1" or not missing


def test_a_lost_disk_loses_the_records_of_an_only_replica():
    with pabal.Cluster(brokers=3) as cluster:
        orders = cluster.create_topic("orders", replication_factor=1)
        with cluster.timeline() as timeline:
            orders.write(range(5))
            orders.leader(0).lose_disk()
            cluster.wait_until(lambda: timeline.figures[0].lost == 5)


def test_an_outage_leaves_no_hole():
    with pabal.Cluster(brokers=3) as cluster:
        orders = cluster.create_topic("orders", partitions=3)
        with (
            TrialGroup(cluster, "billing", orders, members=1, auto_commit_interval_ms=50),
            cluster.timeline() as timeline,
        ):
            with orders.play(range(100), key=str, rate=100) as player:
                cluster.wait_until(lambda: player.sent > 10)
                for broker in cluster.brokers:
                    broker.pause()
                enough = player.sent + 100
                cluster.wait_until(lambda: player.sent > enough and timeline.figures)
                for broker in cluster.brokers:
                    broker.resume()
            cluster.group("billing").wait_until_committed()
    [row] = timeline.figures
    assert (row.written, row.backlog_end) == (player.sent, 0)
    assert row.fetch_delay_max > 0.9  # The records have waited in the producer.
    assert len(timeline.samples) == pytest.approx(timeline.duration * 10, abs=2)
    assert all(sample.backlog is not None for sample in timeline.samples)


def test_the_backlog_is_the_groups_lag_also_from_before_the_timeline():
    release = threading.Event()

    def work(record):
        return 0 * (record.offset < 40 or release.wait())

    with pabal.Cluster() as cluster:
        orders = cluster.create_topic("orders")
        with cluster.producer(linger_ms=0) as producer:
            for _ in range(100):
                producer.send(orders, b"tea" * 20).result()
        cluster.group("billing").reset(orders, to=30)
        with cluster.timeline() as timeline:
            orders.write(range(20))
            options = {"members": 1, "work": work, "max_partition_fetch_bytes": 3000}
            with TrialGroup(cluster, "billing", orders, auto_commit_interval_ms=10, **options):
                try:
                    billing = cluster.group("billing")
                    cluster.wait_until(lambda: timeline.figures[0].backlog_end == billing.lag >= 80)
                finally:
                    release.set()
                cluster.group("billing").wait_until_committed()
    [row] = timeline.figures
    assert (row.backlog_end, row.refetched, row.skipped) == (0, 0, 0)


def test_trial_groups_with_the_same_names_are_told_apart(pabal_cluster, pabal_topic):
    with (
        TrialGroup(pabal_cluster, "audit", pabal_topic, members=1),
        TrialGroup(pabal_cluster, "billing", pabal_topic, members=1),
        pabal_cluster.timeline(pabal_topic) as timeline,
    ):
        pabal_topic.write(range(10))
        pabal_cluster.wait_until(lambda: all(one.unfetched == 0 for one in timeline.samples[-1:]))
    assert [(row.group, row.refetched) for row in timeline.figures] == [
        ("audit", 0),
        ("billing", 0),
    ]


@pytest.mark.parametrize(("like_kafka", "timing"), [(False, "pabal"), (True, "Kafka")])
def test_a_timeline_names_its_timing(like_kafka, timing):
    with pabal.Cluster(like_kafka=like_kafka) as cluster, cluster.timeline() as timeline:
        pass
    assert timeline.timing == timing
    assert f"is {timing}'s" in str(timeline)
    assert ("like_kafka" in timeline._repr_html_()) != like_kafka


def test_runs_compare_in_a_table_a_picture_and_a_file(pabal_cluster, pabal_topic, tmp_path):
    runs = []
    with TrialGroup(pabal_cluster, "kitchen", pabal_topic, members=1, auto_commit_interval_ms=10):
        for name, records in (("<few>", 1), ("$many$", 10), ("$many$", 30)):
            with pabal_cluster.timeline(pabal_topic, name=name) as timeline:
                timeline.mark(r"$\wrong$")
                pabal_topic.write(range(records))
                pabal_cluster.group("kitchen").wait_until_committed()
            runs.append(timeline)
    comparison = compare(runs)
    assert "20 (10 to 30)" in str(comparison)
    assert str(compare({"<few>": runs[0], "$many$": runs[1:]})) == str(comparison)
    assert comparison.to_pandas().written.tolist() == [1, 10, 30]
    assert comparison.to_polars()["run"].to_list() == [1, 1, 2]
    assert timeline.to_polars().rows() == [*timeline.figures]
    page = comparison.save(tmp_path / "runs.html").read_text()
    assert (page.count("<img"), page.count("<few>")) == (4, 0)
    assert len(timeline.plot(Figure().subplots()).figure.axes) >= 3
    with pytest.raises(TypeError, match="takes the results of"):
        compare(["few"])
