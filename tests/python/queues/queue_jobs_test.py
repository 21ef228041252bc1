"""Taking jobs and deciding on them, on pabal and on Apache Kafka."""

import pickle
import threading
from concurrent.futures import wait

import pytest

import pabal
from pabal.serializers import json_deserializer
from python.queues.queue_setup import drain, in_thread, take, tried
from support.clients_world import PATIENCE, eventually, fresh


def test_a_job_has_the_fields_of_its_record(office):
    headers = [("trace", b"7"), ("empty", None)]
    office.producer.send(office.topic, b'{"to":"ann"}', key=b"1", headers=headers).result()
    office.producer.send(office.topic, None, key=b"2").result()
    queue = office.queue(key_deserializer=int, value_deserializer=json_deserializer)
    job, tombstone = take(queue, 2)
    assert (job.topic, job.partition, job.offset, job.delivery_count) == (office.topic, 0, 0, 1)
    assert (job.key, job.value, job.headers) == (1, {"to": "ann"}, headers)
    assert (job.timestamp > 0, job.timestamp_type) == (True, "create")
    assert (tombstone.key, tombstone.value) == (2, None)
    assert "offset=0 delivery_count=1 key=1" in repr(job)
    with pytest.raises(TypeError, match="cannot be pickled"):
        pickle.dumps(job)


def test_only_released_jobs_come_again(office, caplog):
    office.send("accepted", "released", "rejected")
    queue = office.queue(dead_letters=False)
    accepted, released, rejected = take(queue, 3)
    accepted.accept()
    released.release()
    rejected.reject("no address")
    assert queue.flush()
    assert drain(queue) == [("released", 2)]
    assert "offset 2 is dropped, as its group has no dead letters: no address" in caplog.text
    with pytest.raises(RuntimeError, match="offset 0 is accepted already"):
        accepted.release()


def test_a_loop_goes_on_after_an_exception_and_releases_what_it_skips(office, caplog):
    office.send("raises", "skipped")
    queue, seen = office.queue(), []
    for job in queue:
        seen.append(job)
        if len(seen) == 4:
            queue.stop()
        if tried([job]) == [("skipped", 1)]:
            continue
        with job:
            if tried([job]) == [("raises", 1)]:
                raise OSError("mail server is down")
    assert sorted(tried(seen)) == [("raises", 1), ("raises", 2), ("skipped", 1), ("skipped", 2)]
    assert "offset 0 failed on try 1 of 5: OSError: mail server is down" in caplog.text
    assert "offset 1 failed on try 1 of 5: the loop went on without a decision" in caplog.text
    assert queue.flush()


def test_ctrl_c_in_a_job_releases_it_and_ends_the_loop(office):
    office.send("interrupted")
    queue = office.queue()
    with pytest.raises(KeyboardInterrupt), take(queue)[0]:
        raise KeyboardInterrupt
    assert drain(queue) == [("interrupted", 2)]


def test_a_busy_worker_keeps_no_job_from_the_others(office):
    office.send("long", "short 1", "short 2")
    busy = office.queue()
    assert tried([next(iter(busy))]) == [("long", 1)]
    assert tried(take(office.queue(), 2)) == [("short 1", 1), ("short 2", 1)]


def test_closing_sends_the_decisions_and_releases_the_rest(office, caplog):
    office.send("done", "undecided")
    queue = office.queue()
    done, undecided = take(queue, 2)
    done.accept()
    queue.close()
    undecided.accept()
    assert "offset 1 could not be accepted: its queue was closed" in caplog.text
    assert office.admin.describe_group(office.group).members == ()
    assert drain(office.queue()) == [("undecided", 2)]
    with pytest.raises(RuntimeError, match="the queue is closed"):
        queue.poll()


def test_run_has_as_many_jobs_at_a_time_as_it_was_told(office):
    office.send(*map(str, range(24)))
    together, seen = threading.Barrier(8, timeout=PATIENCE), []

    def work(job):
        seen.append(job)
        together.wait()
        assert sum(job._outcome is None for job in seen) <= 8

    office.queue().run(work, concurrency=8, until_empty=True)
    assert sorted(tried(seen)) == sorted((str(number), 1) for number in range(24))


def test_until_empty_waits_for_the_jobs_of_other_workers(office):
    office.send("elsewhere", "here")
    (elsewhere,) = take(office.queue())
    queue, seen = office.queue(), []
    running = in_thread(queue.run, seen.append, until_empty=True)
    eventually(lambda: seen)
    assert wait([running], 0.1).not_done
    elsewhere.release()
    running.result(PATIENCE)
    assert tried(seen) == [("here", 1), ("elsewhere", 2)]


def test_until_empty_returns_from_topics_without_jobs(office):
    assert drain(office.queue()) == []
    office.send("deleted")
    office.admin.delete_records({(office.topic, 0): 1})
    assert drain(office.queue()) == []


def test_a_group_may_start_at_the_end(office):
    office.send("earlier")
    queue = office.queue(auto_offset_reset="latest")
    assert drain(queue) == []


@pytest.mark.parametrize(
    ("isolation_level", "expected"),
    [("read_committed", ["first", "last"]), ("read_uncommitted", ["first", "aborted", "last"])],
)
def test_the_markers_of_transactions_are_no_jobs(office, isolation_level, expected):
    with pabal.Producer(office.servers, transactional_id=fresh(), compression="zstd") as producer:
        for value in ("first", "aborted", "last"):
            producer.begin_transaction()
            producer.send(office.topic, value).result()
            producer.abort_transaction() if value == "aborted" else producer.commit_transaction()
    queue = office.queue(isolation_level=isolation_level)
    assert drain(queue) == [(value, 1) for value in expected]


def test_a_queue_takes_jobs_from_several_topics_and_partitions(office):
    other = fresh()
    office.admin.create_topic(other, 3)
    office.send("0")
    for partition in range(3):
        office.producer.send(other, str(partition + 1), partition=partition).result()
    with pabal.Queue(office.servers, office.topic, other, group=office.group) as queue:
        assert sorted(drain(queue)) == [(value, 1) for value in "0123"]


def test_threads_can_share_a_queue(office):
    office.send(*map(str, range(40)))
    queue, seen = office.queue(), []

    def loop():
        for job in queue:
            with job:
                seen.append(job)

    loops = [in_thread(loop) for _ in range(4)]
    eventually(lambda: len(seen) == 40)
    queue.stop()
    for one in loops:
        one.result(PATIENCE)
    assert sorted(tried(seen)) == sorted((str(number), 1) for number in range(40))


def test_polls_that_do_not_wait_get_jobs_too(office):
    office.send("tea")
    queue, jobs = office.queue(), []
    eventually(lambda: jobs.extend(queue.poll(timeout=0)) or jobs)
    assert tried(jobs) == [("tea", 1)]


def test_a_function_that_would_not_run_accepts_nothing(own_office):
    async def coroutine(job):
        pass

    def generator(job):
        yield job

    own_office.send("tea")
    queue = own_office.queue()
    for function in (coroutine, generator, lambda job: coroutine(job.value), "send"):
        with pytest.raises(TypeError, match="function"):
            queue.run(function, until_empty=True)
    assert drain(queue) == [("tea", 2)]


def test_system_exit_in_a_job_ends_the_run(own_office):
    def leave(job):
        raise SystemExit(3)

    own_office.send("tea")
    queue = own_office.queue()
    with pytest.raises(SystemExit):
        queue.run(leave)
    assert [value for value, _ in drain(queue)] == ["tea"]


def test_a_flush_does_not_wait_for_later_decisions(own_office):
    own_office.send("again")
    queue = own_office.queue()

    def work(job):
        own_office.producer.send(own_office.topic, b"again")
        own_office.producer.send(own_office.topic, b"again")

    running = in_thread(queue.run, work, concurrency=8)
    assert all(queue.flush(PATIENCE) for _ in range(200))
    queue.stop()
    running.result(PATIENCE)
