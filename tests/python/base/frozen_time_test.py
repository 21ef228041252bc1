"""Time-outs count real time in tests that freeze the time."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator

import freezegun
import pytest

import pabal
from pabal import aio


@pytest.fixture(autouse=True)
def frozen_time(cluster: pabal.Cluster) -> Iterator[None]:
    """The cluster starts first, then time stands still."""
    with freezegun.freeze_time("2026-03-01"):
        yield


def test_waiting_for_a_condition_ends(cluster: pabal.Cluster) -> None:
    with pytest.raises(TimeoutError, match="never did not become true"):
        cluster.wait_until(lambda: False, what="never", timeout=0.1)


def test_waiting_for_replicas_and_controllers_ends() -> None:
    with pabal.Cluster(brokers=3) as three:
        three.create_topic("orders")
        three.broker(0).kill()
        with pytest.raises(TimeoutError, match="not in sync"):
            three.wait_until_in_sync(timeout=0.1)
        three.broker(1).kill()
        three.broker(2).kill()
        with pytest.raises(TimeoutError, match="no active controller"):
            three.controller(timeout=0.1)


def test_a_poll_in_a_coroutine_ends(cluster: pabal.Cluster) -> None:
    async def poll() -> list[pabal.Record]:
        async with aio.Consumer("empty", bootstrap_servers=cluster.bootstrap_servers) as consumer:
            return await consumer.poll(timeout=0.2)

    assert asyncio.run(poll()) == []


def test_a_group_commits_automatically(cluster: pabal.Cluster) -> None:
    with cluster.producer() as producer:
        producer.send("commits", b"tea", partition=0).result()
    with cluster.consumer(
        "commits", group="automatic", auto_offset_reset="earliest", auto_commit_interval_ms=10
    ) as consumer:
        while not consumer.poll(timeout=1):
            pass

        def is_committed() -> bool:
            consumer.poll()
            return cluster.group("automatic").partitions()[0].committed == 1

        cluster.wait_until(is_committed)


def test_a_process_that_does_not_end_is_an_error() -> None:
    with pabal.Cluster(isolation="process") as cluster:
        run = cluster.broker(0)._live()
        run.pause()
        with pytest.raises(TimeoutError, match="still running 0.1 s after SIGTERM"):
            run.stop(0.1)
        run.resume()


def test_a_timeline_has_real_times(cluster: pabal.Cluster) -> None:
    with cluster.timeline() as timeline:
        topic = cluster.create_topic("timeline")
    created = [event for event in timeline.events if getattr(event, "topic", "") == topic.name]
    assert created
    assert all(0 <= event.seconds <= timeline.duration for event in created)
