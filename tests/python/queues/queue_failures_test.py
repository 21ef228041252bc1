"""Trouble in a worker, which must not cost healthy jobs their tries."""

import asyncio
import subprocess
import sys
import threading

import pytest

import pabal
from pabal import aio
from pabal.serializers import RegistryUnavailableError
from python.queues.queue_setup import drain, in_thread, take, tried
from support.clients_world import PATIENCE, eventually

# Dies in the job "bad". The others take a moment, so that they would run beside it.
POISONED = """
import asyncio, os, sys, time, pabal, pabal.aio
servers, topic, group, kind = sys.argv[1:]

def work(job):
    os._exit(1) if job.value == b"bad" else time.sleep(0.1)

async def main():
    async with pabal.aio.Queue(servers, topic, group=group) as queue:
        await queue.run(awaited, concurrency=16, until_empty=True)

async def awaited(job):
    await asyncio.to_thread(work, job)

if kind == "tasks":
    asyncio.run(main())
else:
    with pabal.Queue(servers, topic, group=group) as queue:
        queue.run(work, concurrency=16, until_empty=True)
"""

both_runners = pytest.mark.parametrize("kind", ["threads", "tasks"])


def run_script(office, script, *words):
    line = [sys.executable, "-c", script, office.servers, office.topic, office.group, *words]
    return subprocess.run(line, capture_output=True, text=True, timeout=60, check=False)


def run(kind, office, function, concurrency=4, **arguments):
    """Works off the jobs with one of the two runners."""

    async def awaited(job):
        return await asyncio.to_thread(function, job)

    async def main():
        queue = aio.Queue(
            office.servers, office.topic, group=office.group, retry_delay=0, **arguments
        )
        async with queue:
            await queue.run(awaited, concurrency=concurrency, until_empty=True)

    if kind == "tasks":
        asyncio.run(main())
    else:
        with office.queue(**arguments) as queue:
            queue.run(function, concurrency=concurrency, until_empty=True)


def registry_that_is_down(count):
    failures = [RegistryUnavailableError("no answer")] * count

    def deserialize(data):
        if failures:
            raise failures.pop()
        return data

    return deserialize


@both_runners
def test_a_job_that_kills_its_worker_is_the_only_dead_letter(own_office, kind):
    own_office.send("first", "bad", "last")
    with own_office.queue(tries=2, dead_letters=True) as queue:
        take(queue, 3)  # As in a first crash.
    assert run_script(own_office, POISONED, kind).returncode == 1
    assert drain(own_office.queue()) == [("last", 2)]
    assert list(own_office.reasons(1)) == ["bad"]


@pytest.mark.parametrize("concurrency", [1, 8])
def test_quick_jobs_outlast_one_among_them_that_kills_its_workers(own_office, concurrency):
    own_office.send(*["good"] * 100, "bad", *["good"] * 600)
    own_office.queue(tries=3).close()
    script = POISONED.replace("time.sleep(0.1)", "None").replace("=16", f"={concurrency}")
    assert [run_script(own_office, script, "threads").returncode for _ in range(4)] == [1, 1, 1, 0]
    assert list(own_office.reasons(1)) == ["bad"]


@both_runners
def test_a_suspects_last_try_waits_for_the_running_jobs_without_timing_out(own_office, kind):
    own_office.send("slow", "suspect", "suspect")
    with own_office.queue(tries=2) as crashing:
        holder = own_office.queue()
        (slow,) = take(holder)
        take(crashing, 2)
    slow.release()
    assert holder.flush()
    running, company = set(), []

    def work(job):
        running.add(job)
        threading.Event().wait(0.3)
        if job.value == b"suspect":
            company.append(len(running))
        running.remove(job)

    run(kind, own_office, work, job_timeout=0.55)
    assert company == [1, 1]


@both_runners
def test_the_last_try_of_a_job_that_only_fails_holds_up_no_other(office, kind):
    office.send("long", "fails")
    short_has_run, overtaken = threading.Event(), []

    def work(job):
        if job.value == b"long":
            overtaken.append(short_has_run.wait(PATIENCE))
        elif job.value == b"short":
            short_has_run.set()
        else:
            if job.delivery_count == 2:
                office.send("short")
            job.release()

    run(kind, office, work, tries=2)
    assert overtaken == [True]


def test_last_tries_run_together_after_another_worker_has_released_them(own_office):
    own_office.send(*"abcd")
    with own_office.queue(tries=2) as other:
        for job in take(other, 4):
            job.release()
    together, met = threading.Barrier(4, timeout=PATIENCE), []
    run("threads", own_office, lambda job: met.append(together.wait()))
    assert len(met) == 4


async def coroutine(job):
    pass


def generator(job):
    yield job


async def async_generator(job):
    yield job


@both_runners
@pytest.mark.parametrize("body", [coroutine, generator, async_generator])
def test_a_body_that_did_not_run_ends_the_run(own_office, kind, body):
    own_office.send("first", "second")
    with pytest.raises(TypeError, match="function returned"):
        run(kind, own_office, lambda job: body(job), concurrency=1)  # noqa: PLW0108
    assert drain(own_office.queue()) == [("first", 2), ("second", 1)]


@both_runners
def test_run_outlasts_an_outage_of_the_registry(own_office, kind, caplog):
    own_office.send("tea")
    seen = []
    run(kind, own_office, seen.append, job_timeout=0.3, value_deserializer=registry_that_is_down(4))
    assert tried(seen) == [("tea", 1)]
    assert "no answer" in caplog.text


async def test_loops_outlast_an_outage_of_the_registry(own_office):
    own_office.send("first", "second")
    job = next(iter(own_office.queue(value_deserializer=registry_that_is_down(1))))
    arguments = {"group": own_office.group, "value_deserializer": registry_that_is_down(1)}
    async with aio.Queue(own_office.servers, own_office.topic, **arguments) as queue:
        assert tried([job, await anext(aiter(queue))]) == [("first", 1), ("second", 1)]


def test_stopping_ends_the_wait_for_the_registry(own_office, caplog):
    own_office.send("tea")
    queue = own_office.queue(value_deserializer=registry_that_is_down(1000))
    running = in_thread(drain, queue)
    eventually(lambda: "no answer" in caplog.text)
    assert not queue.is_stopped
    queue.stop()
    assert (running.result(PATIENCE), queue.is_stopped) == ([], True)
    assert drain(own_office.queue()) == [("tea", 1)]


@both_runners
def test_a_deserializer_that_hangs_costs_only_its_job(own_office, kind):
    own_office.send("first", "hangs", "last")
    end, seen = threading.Event(), []
    own_office.callback(end.set)

    def deserialize(data):
        if data == b"hangs":
            end.wait(PATIENCE)
        return data

    arguments = {"tries": 2, "dead_letters": True, "job_timeout": 0.3}
    run(kind, own_office, seen.append, value_deserializer=deserialize, **arguments)
    assert sorted(tried(seen)) == [("first", 1), ("last", 1)]
    assert list(own_office.reasons(1)) == ["hangs"]


def test_a_poll_returns_no_job_that_has_timed_out(own_office, caplog):
    def deserialize(data):
        eventually(lambda: "longer than job_timeout" in caplog.text)
        return data

    own_office.send("tea")
    queue = own_office.queue(job_timeout=0.2, value_deserializer=deserialize)
    assert tried(take(queue)) == [("tea", 2)]


def test_a_group_that_starts_at_the_end_gets_the_jobs_after_an_empty_run(own_office):
    office = own_office  # Apache Kafka forgets such a start when the last worker leaves.
    office.send("earlier")
    with office.queue(auto_offset_reset="latest") as queue:
        assert drain(queue) == []
    office.send("later")
    assert tried(take(office.queue())) == [("later", 1)]


def test_until_empty_does_not_guess_where_the_group_starts():
    with pabal.Cluster(security=pabal.Security(users=["ann"])) as cluster:
        cluster.create_topic("mails")
        with cluster.producer() as producer:
            producer.send("mails", b"tea").result()
        cluster.queue("mails", group="senders").close()
        cluster.allow("ann", "read", group="senders")
        cluster.allow("ann", "read", topic="mails")
        queue = cluster.queue("mails", group="senders", user="ann", client_id="slow")
        with queue, cluster.delay_clients(0.02, client_id="slow"):
            assert drain(queue) == [("tea", 1)]


def test_a_job_stays_with_its_worker_when_the_loop_is_left(own_office):
    own_office.send("tea")
    queue = own_office.queue()
    next(iter(queue)).accept()
    assert queue.flush()
    assert drain(queue) == []
