"""What waiting jobs cost the others, what a worker is sent, and what outlives a leader."""

import random
import time
from contextlib import closing

import pytest

import pabal
from pabal._queues.backlog import Backlog
from python.queues.queue_setup import Office, drain, take, tried


def sent_bytes(cluster):
    lines = cluster.broker(0).metrics().splitlines()
    (line,) = [one for one in lines if one.startswith("pabal_network_sent_bytes_total")]
    return int(line.split()[1])


def test_waiting_jobs_hold_up_no_others(cluster, own_office):
    own_office.admin.alter_configs(
        "group", own_office.group, {"share.partition.max.record.locks": 100}
    )
    own_office.send(*map(str, range(600)))
    queue = own_office.queue(retry_delay=3600)
    for _ in range(6):
        for job in take(queue, 100):
            if job.offset % 3:
                job.accept()
            else:
                job.release()
    assert queue.flush()
    cluster.clock.advance(hours=1)
    assert sorted(drain(queue)) == sorted((str(number), 2) for number in range(0, 600, 3))


@pytest.mark.parametrize("compression", ["none", "zstd"])
def test_a_worker_is_sent_only_its_own_records_of_a_batch(cluster, own_office, compression):
    seeded, now = random.Random(1), int(time.time() * 1000)
    values = [seeded.randbytes(seeded.randrange(2000)) for _ in range(200)]
    with cluster.producer(compression_type=compression, linger_ms=1000, batch_size=1 << 20) as bulk:
        for number, value in enumerate(values):
            bulk.send(own_office.topic, value, key=str(number), timestamp=now - number)
    queue = own_office.queue()
    before, jobs = sent_bytes(cluster), []
    while len(jobs) < len(values):
        jobs += take(queue, min(seeded.randint(1, 5), len(values) - len(jobs)))
    assert sent_bytes(cluster) - before < 2 * sum(map(len, values))
    assert [(job.offset, job.key, job.value, job.timestamp) for job in jobs] == [
        (number, b"%d" % number, value, now - number) for number, value in enumerate(values)
    ]


def test_each_job_of_a_fetch_has_headers_of_its_own(own_office):
    sent = [[], [("a", b"1")], [("a", b"1")], [("a", None)], [], [("a", b"1"), ("b", b"")]]
    for headers in sent:
        own_office.producer.send(own_office.topic, b"tea", headers=headers)
    own_office.producer.flush()
    jobs = take(own_office.queue(), len(sent))
    assert [job.headers for job in jobs] == sent
    assert jobs[1].headers is not jobs[2].headers


def test_a_run_checks_for_its_end_once_it_has_taken_all_unfinished_jobs(own_office):
    own_office.send("tea", "milk", "honey")
    queue = own_office.queue()
    take(queue)[0].accept()
    with closing(Backlog(queue._client)) as backlog:
        assert not backlog.is_empty()
        for is_last in (False, True):
            take(queue)[0].accept()
            backlog.note_poll(1, wanted_count=1)
            assert backlog.may_be_empty == is_last
        assert queue.flush()
        assert backlog.is_empty()


def test_a_restart_keeps_a_delay_and_costs_no_try():
    with pabal.Cluster() as cluster, Office(cluster.bootstrap_servers) as office:
        office.send("delayed", "held")
        queue = office.queue(retry_delay=3600)
        take(queue, 2)[0].release()
        assert queue.flush()
        cluster.broker(0).restart()
        other = office.queue()
        (held,) = take(other)
        assert tried([held]) == [("held", 1)]
        held.accept()
        cluster.clock.advance(minutes=50)
        assert other.poll(0.02) == []
        cluster.clock.advance(minutes=10)
        assert tried(take(other)) == [("delayed", 2)]
