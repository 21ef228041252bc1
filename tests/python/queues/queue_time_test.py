"""Locks and retry delays, which follow the cluster's clock."""

from concurrent.futures import wait

import pytest

import pabal
from python.queues.queue_setup import Office, drain, in_thread, take
from support.clients_world import PATIENCE, eventually


@pytest.mark.parametrize(
    ("longest", "delays"), [(None, [600, 600, 600, 600]), (2000, [600, 1200, 2000, 2000])]
)
def test_five_tries_take_no_real_time(cluster, own_office, longest, delays):
    own_office.send("bad")
    queue = own_office.queue(tries=5, retry_delay=600, max_retry_delay=longest, dead_letters=True)
    for count, delay in enumerate([*delays, None], 1):
        with take(queue)[0] as job:
            raise OSError(f"failure {count}")
        assert job.delivery_count == count
        if delay is not None:
            cluster.clock.advance(delay - 100)
            assert queue.poll(0.02) == []
            cluster.clock.advance(100)
    assert own_office.reasons(1) == {"bad": "OSError: failure 5"}


def test_a_delayed_job_is_not_an_empty_queue(cluster, own_office):
    own_office.send("tea")
    queue = own_office.queue(retry_delay=3600)
    take(queue)[0].release()
    running = in_thread(drain, queue)
    assert wait([running], 0.1).not_done
    cluster.clock.advance(hours=1)
    assert running.result(PATIENCE) == [("tea", 2)]


def test_one_job_gets_a_delay_of_its_own(cluster, own_office):
    own_office.send("later", "at once")
    queue = own_office.queue(retry_delay=600)
    later, at_once = take(queue, 2)
    with pytest.raises(ValueError, match="delay must be 0, or between 1 ms and 24 days"):
        later.release(delay=10**9)
    later.release(delay=7200)
    at_once.release(delay=0)
    (job,) = take(queue)
    assert job.value == b"at once"
    job.accept()
    cluster.clock.advance(hours=1)
    assert queue.poll(0.02) == []
    cluster.clock.advance(hours=1)
    assert drain(queue) == [("later", 2)]


def test_short_jumps_leave_a_running_job_its_lock(cluster, own_office):
    own_office.send("long")
    queue = own_office.queue()
    (job,) = take(queue)
    for _ in range(10):
        cluster.clock.advance(20)
    assert own_office.queue().poll(0.05) == []
    job.accept()
    assert queue.flush()


def test_an_expired_lock_costs_only_its_own_job(cluster, own_office, caplog):
    own_office.send("expired")
    queue, other = own_office.queue(), own_office.queue()
    (expired,) = take(queue)
    cluster.clock.advance(seconds=30)
    (again,) = take(other)
    own_office.send(*["fresh"] * 20)
    jobs = take(queue, 20)
    for job in (*jobs[:10], expired, *jobs[10:]):
        job.accept()
    assert not queue.flush()
    assert caplog.text.count("could not be accepted, so it may run again: its lock has") == 1
    again.release()
    assert drain(queue) == [("expired", 3)]


def test_a_late_decision_does_not_apply_to_the_next_try(cluster, own_office):
    own_office.send("tea")
    queue = own_office.queue()
    (first,) = take(queue)
    cluster.clock.advance(minutes=5)
    (second,) = take(queue)
    first.accept()
    assert not queue.flush()
    second.release()
    assert drain(queue) == [("tea", 3)]


def test_a_job_that_outlasts_its_lock_runs_once():
    short_locks = {
        "group.share.min.record.lock.duration.ms": 1000,
        "group.share.record.lock.duration.ms": 1000,
    }
    with pabal.Cluster(config=short_locks) as cluster, Office(cluster.bootstrap_servers) as office:
        office.send("long")
        queue = office.queue()
        (job,) = take(queue)
        assert office.queue().poll(1.5) == []
        job.accept()
        assert queue.flush()
        eventually(lambda: office.admin.list_group_offsets(office.group) == {(office.topic, 0): 1})
