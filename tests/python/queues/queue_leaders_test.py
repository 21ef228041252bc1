"""A moved leader or a clean stop neither costs a try nor runs a job twice in one worker."""

import threading

import pytest

import pabal
from python.queues.queue_setup import Office, drain, in_thread, take, tried
from support.clients_world import PATIENCE, eventually


@pytest.fixture(scope="module")
def two():
    with pabal.Cluster(brokers=2) as cluster:
        yield cluster


@pytest.fixture
def moving(two):
    with Office(two.bootstrap_servers) as office:
        yield office


def move_leader(office):
    def leader():
        return office.admin.describe_topic(office.topic).partitions[0].leader

    other = 1 - leader()
    office.admin.alter_partition_reassignments({(office.topic, 0): [other]})
    eventually(lambda: leader() == other)


def test_running_jobs_go_on_under_the_new_leader(moving, caplog):
    moving.send("first", "second")
    queue, seen, may_end = moving.queue(), [], threading.Event()
    moving.callback(may_end.set)

    def work(job):
        seen.append(job)
        may_end.wait()

    running = in_thread(queue.run, work, concurrency=8, until_empty=True)
    eventually(lambda: len(seen) == 2)
    move_leader(moving)
    moving.send("third")
    eventually(lambda: b"third" in [job.value for job in seen])
    may_end.set()
    running.result(PATIENCE)
    assert sorted(tried(seen)) == [("first", 1), ("second", 1), ("third", 1)]
    assert queue.flush()
    assert "may run again" not in caplog.text


def test_a_running_job_that_goes_to_another_worker_loses_no_try(moving):
    moving.send("long")
    first, second = moving.queue(), moving.queue()
    (running,) = take(first)
    move_leader(moving)
    (repeated,) = take(second)
    move_leader(moving)
    moving.send("next")
    (following,) = take(first)  # It gets the long job too, and goes on with that.
    assert tried([running, repeated, following]) == [("long", 1), ("long", 1), ("next", 1)]
    for job in (running, following, repeated):
        job.accept()
    assert first.flush()
    assert drain(first) == drain(second) == []


def test_decisions_that_the_old_leader_refused_are_repeated(moving):
    moving.send("accepted", "released", "rejected")
    queue = moving.queue()
    accepted, released, rejected = take(queue, 3)
    move_leader(moving)
    accepted.accept()
    released.release()
    rejected.reject("no address")
    assert drain(queue) == [("released", 2)]
    assert moving.reasons(1) == {"rejected": "no address"}


def test_a_job_that_outlives_its_connection_does_not_run_beside_itself(cluster, own_office):
    own_office.send("long")
    queue, seen, may_end = own_office.queue(client_id="cut"), [], threading.Event()
    own_office.callback(may_end.set)

    def work(job):
        seen.append(job)
        may_end.wait()

    running = in_thread(queue.run, work, concurrency=2, until_empty=True)
    eventually(lambda: seen)
    cluster.disconnect(client_id="cut")
    eventually(lambda: seen[-1].delivery_count == 2)
    may_end.set()
    running.result(PATIENCE)
    assert len(seen) == 1


def test_finished_jobs_run_again_after_a_reset(cluster, own_office):
    own_office.send("tea")
    queue = own_office.queue(job_timeout=0.5)
    take(queue)[0].accept()
    assert queue.flush()
    eventually(lambda: not own_office.admin.describe_group(own_office.group).members)
    cluster.group(own_office.group).reset(to="earliest")
    own_office.send("cake")  # A leader that has missed the reset would begin with this one.
    assert tried(take(queue)) == [("tea", 1)]


def test_a_worker_warns_if_its_group_is_beyond_the_end_of_the_log(own_office, caplog):
    own_office.send("tea")
    with own_office.queue() as first:
        drain(first)
    own_office.admin.alter_group_offsets(own_office.group, {(own_office.topic, 0): 2})
    queue = own_office.queue()
    eventually(lambda: not queue.poll(0.01) and "the log ends before offset 2" in caplog.text)
    own_office.send("skipped", "cake")
    assert tried(take(queue)) == [("cake", 1)]
    assert caplog.text.count("the log ends before") == 1


def test_workers_that_stop_early_cost_no_try(two, moving):
    moving.admin.create_partitions(moving.topic, 2)
    with two.producer() as producer:
        eventually(lambda: len(two.topic(moving.topic).describe()) == 2)
        for number in range(24):
            producer.send(moving.topic, str(number), partition=number % 2)
    seen = []
    while len(seen) < 24:
        with moving.queue() as queue:
            queue.run(lambda job: (seen.append(job), queue.stop()), concurrency=4)
    assert sorted(tried(seen)) == sorted((str(number), 1) for number in range(24))
