"""Many workers, workers that are stopped or killed, and brokers that fail."""

import signal
import subprocess
import sys
import threading
from collections import Counter
from concurrent.futures import wait

import pytest

import pabal
from python.queues.queue_setup import Office, drain, in_thread, take
from support.clients_world import PATIENCE, eventually

# Prints each job, and finishes it when a line arrives.
WORKER = """
import os, sys, pabal

def work(job):
    print(job.value.decode(), flush=True)
    os.read(0, 1)

with pabal.Queue(sys.argv[1], sys.argv[2], group=sys.argv[3]) as queue:
    queue.run(work)
"""


def start_worker(office):
    """Returns a process that has begun its first job."""
    command = [sys.executable, "-c", WORKER, office.servers, office.topic, office.group]
    pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
    worker = office.enter_context(subprocess.Popen(command, text=True, **pipes))
    office.callback(worker.kill)
    assert worker.stdout.readline() == "first\n"
    return worker


def test_a_killed_worker_loses_no_job(office):
    office.send("first", "second")
    start_worker(office).kill()
    assert sorted(drain(office.queue())) == [("first", 2), ("second", 1)]


@pytest.mark.parametrize(
    ("sent", "status"), [(signal.SIGTERM, 0), (signal.SIGINT, -signal.SIGINT)], ids=["term", "int"]
)
def test_a_signal_lets_the_running_job_finish(own_office, sent, status):
    own_office.send("first", "second")
    worker = start_worker(own_office)
    worker.send_signal(sent)
    with pytest.raises(subprocess.TimeoutExpired):
        worker.wait(0.2)
    assert worker.communicate("\n", PATIENCE)[0] == ""
    assert worker.returncode == status
    assert drain(own_office.queue()) == [("second", 1)]


def test_a_second_ctrl_c_does_not_wait(own_office):
    own_office.send("first")
    worker = start_worker(own_office)
    eventually(lambda: worker.send_signal(signal.SIGINT) or worker.poll() is not None)
    assert drain(own_office.queue()) == [("first", 2)]


@pytest.mark.slow
def test_two_hundred_workers_share_one_partition(own_office):
    queues = [own_office.queue() for _ in range(200)]
    together, counts = threading.Barrier(200, timeout=60), Counter()

    def work(queue):
        for _ in range(3):
            with take(queue)[0] as job:
                counts[job.value, job.delivery_count] += 1
            together.wait()

    workers = [in_thread(work, queue) for queue in queues]
    own_office.send(*map(str, range(600)))
    for worker in workers:
        worker.result(60)
    assert counts == {(b"%d" % number, 1): 1 for number in range(600)}


def test_compacted_offsets_are_no_jobs(cluster, own_office):
    compacting = {"cleanup.policy": "compact", "segment.ms": 1000, "min.cleanable.dirty.ratio": 0}
    own_office.admin.alter_configs("topic", own_office.topic, compacting)
    keys = [b"a", b"b", b"a", b"c", b"b", b"c"]
    own_office.producer.send_many(own_office.topic, [b"old"] * 6, keys=keys).result()
    own_office.producer.send(own_office.topic, b"new", key=b"c").result()
    cluster.clock.advance(minutes=1)
    own_office.producer.send(own_office.topic, b"new", key=b"d").result()
    cluster.clock.advance(minutes=1)
    jobs = []
    own_office.queue().run(jobs.append, until_empty=True)
    assert [job.offset for job in jobs] == [2, 4, 6, 7]


def test_a_queue_goes_on_in_a_topic_that_was_created_again(own_office):
    own_office.send("old")
    queue = own_office.queue()
    (old,) = take(queue)
    own_office.admin.delete_topic(own_office.topic)
    own_office.admin.create_topic(own_office.topic)
    with pabal.Producer(own_office.servers) as producer:
        producer.send(own_office.topic, b"new")
    old.accept()
    assert not queue.flush()
    assert drain(queue) == [("new", 1)]


def test_a_lost_connection_is_reported_with_the_decision(cluster, own_office, caplog):
    own_office.send("tea")
    queue = own_office.queue(client_id="cut")
    (job,) = take(queue)
    cluster.disconnect(client_id="cut")
    job.accept()
    assert not queue.flush()
    # The wording depends on whether the decision was sent before the client noticed.
    assert " accepted, so it may run again" in caplog.text
    assert drain(queue) == [("tea", 2)]


def test_until_empty_outlasts_an_outage(cluster, own_office):
    own_office.send("held")
    take(own_office.queue())
    queue = own_office.queue()
    cluster.brokers[0].stop()
    running = in_thread(drain, queue)
    assert wait([running], 0.2).not_done
    cluster.brokers[0].start()
    assert [value for value, _ in running.result(PATIENCE)] == ["held"]


@pytest.fixture(scope="module")
def three():
    with pabal.Cluster(brokers=3) as cluster:
        yield cluster


def test_a_worker_on_three_leaders_holds_no_more_than_it_asked_for(three):
    with Office(three.bootstrap_servers) as office:
        office.admin.create_partitions(office.topic, 6)
        eventually(lambda: len({one.leader for one in three.topic(office.topic).describe()}) == 3)
        with three.producer() as producer:
            for number in range(30):
                producer.send(office.topic, str(number), partition=number % 6)
        with office.queue() as queue:
            for job in take(queue, 2):
                job.accept()
        assert [count for _, count in drain(office.queue(), concurrency=4)] == [1] * 28


def test_no_job_is_lost_when_the_leader_dies(three):
    topic = three.create_topic("invoices", replication_factor=3)
    with three.producer() as producer:
        producer.send_many("invoices", [b"%d" % number for number in range(300)]).result()
    leader, seen = topic.leader(), []

    def work(job):
        seen.append(int(job.value))
        if len(seen) == 100:
            leader.kill()

    with three.queue("invoices", group="clerks") as queue:
        queue.run(work, until_empty=True)
    leader.start()
    assert set(seen) == set(range(300))
    assert len(seen) <= 302


def test_a_broker_that_hangs_does_not_hold_up_the_others(three):
    topic = three.create_topic("parcels", partitions=3)
    queue = three.queue("parcels", group="drivers", client_id="driver")
    with queue, three.producer() as producer:
        for partition in range(3):
            producer.send("parcels", b"first", partition=partition).result()
        assert len(drain(queue)) == 3
        with three.delay_clients(60, client_id="driver", broker=topic.leader(0).id):
            assert queue.poll(0.2, 1) == []
            producer.send("parcels", b"second", partition=1)
            assert len(queue.poll(10, 1)) == 1
