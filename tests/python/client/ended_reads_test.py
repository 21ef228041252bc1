"""When a read is committed, and that it never ends early in silence."""

import asyncio
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest

import pabal
from support.clients_world import eventually, fresh


class WorkError(Exception):
    pass


@pytest.fixture
def topic(cluster):
    """Each of its two partitions has three records, and its name is also that of its group."""
    created = cluster.create_topic(fresh(), partitions=2)
    for partition in range(2):
        created.write(["tea"] * 3, partition=partition)
    return created


def committed(cluster, topic):
    with cluster.admin() as admin:
        return sum(admin.list_group_offsets(topic.name).values())


@pytest.mark.parametrize("limit", [None, 4])
@pytest.mark.parametrize("protocol", ["consumer", "classic"])
def test_collected_records_outlast_a_failure(cluster, topic, limit, protocol):
    for _ in range(2):
        consumer = cluster.consumer(topic, group=topic.name, group_protocol=protocol)
        with suppress(WorkError), consumer:
            assert len(list(consumer.read(limit=limit))) == (limit or 6)
            raise WorkError


async def test_records_that_a_task_has_collected_outlast_a_failure(cluster, topic):
    for _ in range(2):
        with suppress(WorkError):
            async with cluster.aio.consumer(topic, group=topic.name) as consumer:
                assert len([record async for record in consumer.read()]) == 6
                raise WorkError


def test_a_long_read_commits_its_progress_and_takes_that_back_at_its_end(cluster, topic):
    with cluster.consumer(topic, group=topic.name, auto_commit_interval_ms=0) as consumer:
        topic.write(["tea"] * 10_000, partition=0)
        has_progress = False
        for _ in consumer.read():
            has_progress = has_progress or committed(cluster, topic) > 0
        assert (has_progress, committed(cluster, topic)) == (True, 0)
    assert cluster.group(topic.name).lag == 0


@pytest.mark.parametrize(
    "go_on", [lambda one: list(one.read()), lambda one: one.poll(), lambda one: one.commit()]
)
def test_the_next_call_finishes_a_read(cluster, topic, go_on):
    with suppress(WorkError), cluster.consumer(topic, group=topic.name) as consumer:
        list(consumer.read())
        go_on(consumer)
        raise WorkError
    assert committed(cluster, topic) == 6


def test_a_commit_within_a_read_stays(cluster, topic):
    with suppress(WorkError), cluster.consumer(topic, group=topic.name) as consumer:
        for count, _ in enumerate(consumer.read(), 1):
            if count == 4:
                consumer.commit()
        raise WorkError
    assert committed(cluster, topic) == 4


def collect_and_fail(consumer):
    raise WorkError(list(consumer.read()))


def test_a_close_leaves_the_read_of_another_thread_unfinished(cluster, topic, caplog):
    with cluster.consumer(topic, group=topic.name) as consumer, ThreadPoolExecutor() as pool:
        assert isinstance(pool.submit(collect_and_fail, consumer).exception(), WorkError)
    assert committed(cluster, topic) == 0
    assert "call commit() before the end" in caplog.text


def test_a_commit_finishes_the_read_of_another_thread(cluster, topic):
    with cluster.consumer(topic, group=topic.name) as consumer, ThreadPoolExecutor() as pool:
        assert len(pool.submit(lambda: list(consumer.read())).result()) == 6
        consumer.commit()
    assert committed(cluster, topic) == 6


@pytest.mark.parametrize("is_done", [False, True])
async def test_a_close_commits_the_read_of_a_task_that_has_returned(cluster, topic, is_done):
    async def work():
        collected.set_result([record async for record in consumer.read()])
        if not is_done:
            await asyncio.Event().wait()

    collected = asyncio.Future()
    async with cluster.aio.consumer(topic, group=topic.name) as consumer:
        task = asyncio.create_task(work())
        await collected
    task.cancel()
    assert committed(cluster, topic) == (6 if is_done else 0)


CLOSED_AT_EXIT = """
import atexit, sys, pabal
cluster = pabal.Cluster(data_dir=sys.argv[1])
cluster.create_topic("orders").write(["tea", "coffee"])
consumer = cluster.consumer("orders", group="tills")
atexit.register({owner}.close)
orders = list(consumer.read())
{ending}
"""


@pytest.mark.parametrize("owner", ["cluster", "consumer"])
@pytest.mark.parametrize(("ending", "left"), [("1 / 0", 2), ("sys.exit(1)", 2), ("pass", 0)])
def test_an_exit_handler_commits_only_if_the_script_has_returned(tmp_path, owner, ending, left):
    script = CLOSED_AT_EXIT.format(owner=owner, ending=ending)
    subprocess.run([sys.executable, "-c", script, tmp_path], capture_output=True, check=False)
    with pabal.Cluster(data_dir=tmp_path) as reopened:
        assert len(list(reopened.consumer("orders", group="tills").read())) == left


@pytest.fixture
def slow(cluster, topic):
    """A producer whose transaction is open at offset 3 of the first partition."""
    with cluster.producer(transactional_id=topic.name) as producer:
        producer.begin_transaction()
        producer.send(topic, "pending", partition=0).result()
        yield producer
        with suppress(RuntimeError):
            producer.abort_transaction()


def write_behind(cluster, topic, way):
    if way == "plain":
        topic.write(["mate"], partition=0)
        return
    with cluster.producer(transactional_id=fresh()) as producer:
        producer.begin_transaction()
        producer.send(topic, "mate", partition=0).result()
        (producer.commit_transaction if way == "committed" else producer.abort_transaction)()
    eventually(lambda: topic.offsets()[0][1] == 6)


@pytest.mark.parametrize("way", ["plain", "committed"])
def test_hidden_records_are_an_error_that_consumes_nothing(cluster, topic, slow, way):
    write_behind(cluster, topic, way)
    with cluster.consumer(topic, group=topic.name) as consumer:
        with pytest.raises(TimeoutError, match=f"{topic.name}-0 .* transaction at offset 3 hides"):
            consumer.read()
        slow.commit_transaction()
        assert len(list(consumer.read())) == 8


@pytest.mark.usefixtures("slow")
def test_a_transaction_that_hides_nothing_committed_is_no_error(cluster, topic):
    write_behind(cluster, topic, "aborted")
    with cluster.consumer(topic) as consumer:
        assert len(list(consumer.read())) == 6


@pytest.mark.usefixtures("slow")
def test_a_limit_before_the_transaction_is_no_error(cluster, topic):
    write_behind(cluster, topic, "plain")
    with cluster.consumer(topic) as consumer:
        with pytest.raises(TimeoutError, match="hides committed records"):
            list(consumer.read(limit=7))
        assert len(list(consumer.read(limit=6))) == 6


@pytest.mark.usefixtures("slow")
def test_hidden_records_are_an_error_in_asyncio_and_in_a_run(cluster, topic):
    async def read():
        async with cluster.aio.consumer(topic) as consumer:
            return [record async for record in consumer.read()]

    write_behind(cluster, topic, "plain")
    with pytest.raises(TimeoutError, match="hides committed records"):
        asyncio.run(read())
    with (
        pytest.raises(TimeoutError, match="hides committed records"),
        cluster.consumer(topic, group=topic.name) as consumer,
    ):
        consumer.run(id, until_empty=True)
    assert committed(cluster, topic) == 6


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(("options", "status"), [("", 1), ("--limit 6", 0), ("--until 3", 0)])
def test_the_command_prints_what_it_can_read(cluster, topic, options, status):
    write_behind(cluster, topic, "plain")
    line = f"-m pabal consume {topic.name} -b {cluster.bootstrap_servers} {options}"
    done = subprocess.run(
        [sys.executable, *line.split()], capture_output=True, text=True, check=False
    )
    assert (done.stdout.split(), done.returncode) == (["tea"] * 6, status)
    assert ("hides committed records" in done.stderr) == bool(status)
