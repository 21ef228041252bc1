"""A member gets on after faults of its group, and says what has happened."""

import asyncio
import logging
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from itertools import islice
from typing import Any

import pytest

import pabal
from pabal import errors
from support.clients_world import eventually, fresh, read

Log = pytest.LogCaptureFixture
PROTOCOLS = [("ConsumerGroupHeartbeat", {}), ("Heartbeat", {"heartbeat_interval_ms": 50})]


@pytest.fixture(scope="module")
def cluster() -> Iterator[pabal.Cluster]:
    config = {f"group.consumer.{kind}heartbeat.interval.ms": 100 for kind in ("", "min.")}
    with pabal.Cluster(config=config) as running:
        yield running


@pytest.fixture
def topic(cluster: pabal.Cluster) -> str:
    created = cluster.create_topic(fresh(), partitions=1)
    created.write(["tea"] * 100)
    return created.name


def member(cluster: pabal.Cluster, topic: str, **settings: Any) -> pabal.Consumer:
    return cluster.consumer(topic, group=topic, since="earliest", **settings)


def committed(cluster: pabal.Cluster, topic: str) -> int:
    with cluster.admin() as admin:
        return sum(admin.list_group_offsets(topic).values())


def test_a_slow_loop_stays_in_its_group(cluster: pabal.Cluster, topic: str, caplog: Log) -> None:
    caplog.set_level(logging.INFO, "pabal")
    with member(cluster, topic, max_poll_interval_ms=1500, auto_commit_interval_ms=20) as consumer:
        for offset, record in enumerate(islice(consumer, 100)):
            assert record.offset == offset
            time.sleep(0.02)  # The work.
        assert 0 < committed(cluster, topic) < 100
        assert consumer.metrics()["errors_total"] == 0
    for event in "joined group", f"assigned {topic}-0", "starts at offset 0", "left group":
        assert caplog.text.count(event) == 1
    assert {record.levelname for record in caplog.records} == {"INFO"}


@pytest.mark.parametrize(("heartbeat", "settings"), PROTOCOLS)
def test_a_refused_member_joins_again(
    cluster: pabal.Cluster, topic: str, heartbeat: str, settings: dict[str, int]
) -> None:
    refusal = errors.GroupAuthorizationFailedError
    with member(cluster, topic, **settings) as consumer:
        read(consumer, 100)
        consumer.commit()
        with cluster.fail(heartbeat, error=refusal, times=1), pytest.raises(refusal):
            consumer.poll(20)
        cluster.topic(topic).write(["mate"])
        assert read(consumer, 1)[0].offset == 100


def test_a_member_that_cannot_join_raises_in_each_poll(cluster: pabal.Cluster, topic: str) -> None:
    with member(cluster, topic, group_remote_assignor="none") as consumer:
        for _ in range(3):
            with pytest.raises(errors.UnsupportedAssignorError):
                consumer.poll(20)


def test_a_member_that_is_still_joining_leaves(cluster: pabal.Cluster, topic: str) -> None:
    with cluster.admin() as admin:
        with cluster.delay_response("ConsumerGroupHeartbeat", 0.2), member(cluster, topic):
            eventually(lambda: any(group.id == topic for group in admin.list_groups()))
        assert not admin.describe_group(topic).members


def test_leaving_follows_the_coordinator(cluster: pabal.Cluster, topic: str) -> None:
    moved = cluster.fail("LeaveGroup", error=errors.NotCoordinatorError, times=2)
    with moved, member(cluster, topic, group_protocol="classic") as consumer:
        read(consumer, 1)
    with cluster.admin() as admin:
        assert not admin.describe_group(topic).members


def test_an_idle_member_says_why_it_repeats(
    cluster: pabal.Cluster, topic: str, caplog: Log
) -> None:
    with member(cluster, topic, max_poll_interval_ms=500) as consumer:
        read(consumer, 2)
        eventually(lambda: not consumer.assignment())
        assert read(consumer, 1)[0].offset == 0
    assert "raise max_poll_interval_ms" in caplog.text


@pytest.mark.parametrize("ending", ["close", "unsubscribe"])
@pytest.mark.parametrize("protocol", ["consumer", "classic"])
def test_the_end_reports_lost_partitions_once(cluster, topic, protocol, ending):
    lost, revoked = [], []
    settings = {"on_lost": lost.extend, "on_revoked": revoked.extend, "group_protocol": protocol}
    with member(cluster, topic, max_poll_interval_ms=500, **settings) as consumer:
        read(consumer, 2)
        eventually(lambda: not consumer.assignment())
        lost.clear()  # A slow machine may have caused an earlier loss.
        getattr(consumer, ending)()
        assert lost == [(topic, 0)]
    assert (lost, revoked) == ([(topic, 0)], [])


@pytest.mark.parametrize("ending", ["close", "unsubscribe"])
def test_the_end_logs_a_commit_that_fails_for_lost_partitions(cluster, topic, ending, caplog):
    def revoked(partitions):
        consumer.commit({(topic, 0): 2})

    with member(cluster, topic, max_poll_interval_ms=500, on_revoked=revoked) as consumer:
        read(consumer, 2)
        eventually(lambda: not consumer.assignment())
        getattr(consumer, ending)()
    (logged,) = (record.exc_info[1] for record in caplog.records if record.exc_info)
    assert isinstance(logged, errors.UnknownMemberIdError)


def test_closing_awaits_the_listener_for_lost_partitions_and_logs_its_error(cluster, topic, caplog):
    async def revoked(partitions):
        await asyncio.sleep(0)
        raise LookupError(partitions)

    async def main():
        settings = {"group": topic, "since": "earliest", "max_poll_interval_ms": 500}
        async with cluster.aio.consumer(topic, on_revoked=revoked, **settings) as consumer:
            await anext(aiter(consumer))
            eventually(lambda: not consumer.assignment())

    asyncio.run(main())
    assert f"LookupError: [TopicPartition(topic='{topic}'" in caplog.text


@pytest.mark.parametrize("is_aborted", [True, False])
def test_a_transaction_does_not_keep_a_dropped_consumer_in_its_group(cluster, topic, is_aborted):
    with cluster.producer(transactional_id=topic) as producer:
        consumer = pabal.Consumer(
            cluster.bootstrap_servers,
            topic,
            group=topic,
            since="earliest",
            enable_auto_commit=False,
        )
        read(consumer, 2)
        producer.begin_transaction()
        producer.send_offsets(consumer)
        if is_aborted:
            producer.abort_transaction()
        del consumer
        eventually(lambda: not cluster.group(topic).members)
        if not is_aborted:
            producer.commit_transaction()
            eventually(lambda: committed(cluster, topic) == 2)


def test_a_skip_to_the_end_is_logged(cluster: pabal.Cluster, topic: str, caplog: Log) -> None:
    with cluster.admin() as admin:
        admin.alter_group_offsets(topic, {(topic, 0): 1})
        admin.delete_records({(topic, 0): 2})
    with cluster.consumer(topic, group=topic, since="latest") as consumer:
        eventually(lambda: not consumer.poll() and "skips to offset 100" in caplog.text)


def test_a_commit_that_fails_in_a_rebalance_stalls_nothing(
    cluster: pabal.Cluster, topic: str, caplog: Log
) -> None:
    with member(cluster, topic, heartbeat_interval_ms=50) as consumer:
        read(consumer, 10)
        consumer.pause(consumer.assignment())
        refused = cluster.fail("OffsetCommit", error=errors.IllegalGenerationError)
        records: list[pabal.Record] = []

        def has_failed() -> bool:
            records.extend(consumer.poll())  # One poll may fail to commit, rejoin and fetch.
            return "a commit has failed" in caplog.text

        with refused, member(cluster, topic, heartbeat_interval_ms=50):
            eventually(has_failed)
        first, *_ = records or read(consumer, 1)
        assert first.offset == 0  # Neither the pause nor the position has stayed.


def test_a_failed_fetch_of_offsets_resets_nothing(cluster: pabal.Cluster, topic: str) -> None:
    with cluster.admin() as admin:
        admin.alter_group_offsets(topic, {(topic, 0): 70})
    loading = cluster.fail("OffsetFetch", error=errors.CoordinatorLoadInProgressError, times=3)
    with loading, member(cluster, topic) as consumer:
        assert read(consumer, 1)[0].offset == 70


def test_a_read_goes_on_if_its_member_is_removed(cluster: pabal.Cluster, topic: str) -> None:
    with member(cluster, topic) as consumer:
        records = consumer.read()
        next(records)
        cluster.expel(topic)
        eventually(lambda: not consumer.assignment())
        assert [record.offset for record in records] == list(range(100))


@pytest.mark.parametrize("is_handled", [False, True])
def test_no_commit_passes_a_lost_send(cluster: pabal.Cluster, topic: str, is_handled: bool) -> None:
    target = cluster.create_topic(fresh(), config={"max.message.bytes": 500})
    too_large = pytest.raises(errors.MessageTooLargeError)
    with too_large, cluster.producer() as producer, member(cluster, topic) as consumer:
        read(consumer, 1)
        sent = producer.send(target, bytes(1000))
        if is_handled:
            with pytest.raises(errors.MessageTooLargeError):
                sent.result()
    assert committed(cluster, topic) == int(is_handled)


def test_a_loop_stops_at_a_lost_send(cluster: pabal.Cluster, topic: str) -> None:
    target = cluster.create_topic(fresh(), config={"max.message.bytes": 500})

    def copy(consumer: pabal.Consumer) -> None:
        with consumer, cluster.producer() as producer:
            for record in consumer:
                producer.send(target, bytes(1000 if record.offset == 50 else 1))

    with pytest.raises(errors.MessageTooLargeError, match="has not committed"):
        copy(member(cluster, topic, auto_commit_interval_ms=0))
    assert committed(cluster, topic) <= 50


@pytest.mark.parametrize("ending", ["stop", "close"])
def test_another_thread_ends_a_loop(cluster: pabal.Cluster, topic: str, ending: str) -> None:
    with ThreadPoolExecutor() as pool, member(cluster, topic) as consumer:
        looped = pool.submit(list, consumer)
        eventually(lambda: consumer.metrics()["records_total"] == 100)
        getattr(consumer, ending)()
        assert len(looped.result(20)) == 100
