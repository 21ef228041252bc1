"""What ``Queue.run`` does about sends, and about functions that are quicker than a fetch."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from pabal import errors
from pabal._queues.schedule import Schedule
from support.clients_world import PATIENCE, fresh


def test_a_job_whose_send_fails_is_tried_again(cluster, topic, producer):
    copy = cluster.create_topic(fresh())
    with (
        cluster.queue(topic, group=topic, retry_delay=0) as queue,
        cluster.fail("Produce", error="TopicAuthorizationFailed", times=1),
    ):
        queue.run(lambda job: producer.send(copy, job.value), until_empty=True)
        assert (queue.metrics()["accepted_total"], queue.metrics()["released_total"]) == (10, 1)
    assert len(copy.read()) == 10
    with pytest.raises(errors.TopicAuthorizationFailedError):
        producer.flush()


def test_jobs_taken_ahead_do_not_wait_for_a_slow_one_nor_lose_a_try(
    cluster, topic, producer, monkeypatch
):
    monkeypatch.setattr("pabal._queues.schedule._AHEAD_SECONDS", 1)
    producer.send_many(topic, [b"v"] * 3000).result()
    jobs = []

    def handle(job):
        jobs.append(job)
        if queue.metrics()["held_jobs"] > 1:
            with cluster.queue(topic, group=topic) as other:
                while len(jobs) < 3010:
                    taken = other.poll(PATIENCE, 500)
                    assert taken
                    jobs.extend(taken)
                    for held in taken:
                        held.accept()
            queue.stop()

    with cluster.queue(topic, group=topic) as queue:
        queue.run(handle, until_empty=True)
        assert queue.is_stopped
    assert sorted((job.offset, job.delivery_count) for job in jobs) == [(n, 1) for n in range(3010)]


def test_a_distant_broker_does_not_keep_a_quick_function_from_taking_jobs_ahead(
    cluster, topic, producer
):
    producer.send_many(topic, [b"v"] * 500).result()
    held_counts = []

    def handle(_):
        held_counts.append(queue.metrics()["held_jobs"])
        if held_counts[-1] > 1:
            queue.stop()

    with cluster.queue(topic, group=topic) as queue, cluster.delay_clients(0.01):
        queue.run(handle, until_empty=True)
    assert max(held_counts) > 1


def test_jobs_that_end_during_a_fetch_count_towards_the_pace():
    schedule, counts = Schedule(SimpleNamespace(rules=SimpleNamespace(tries=5)), 8), []
    for now in range(1, 4):
        counts.append(schedule.begin_fetch(now / 10_000))
        while schedule.can_begin():
            schedule.end(schedule.begin())
        jobs = [Mock(delivery_count=1, _is_suspect=False) for _ in range(counts[-1])]
        schedule.add(jobs[: schedule.safe_count(jobs)], now / 10_000)
    assert counts == [1, 7, 1 + 4]
