"""A consumer does not commit the record at which the user's code has failed."""

import asyncio
import sys
from collections.abc import Callable, Generator, Iterator
from contextlib import closing

import pytest

import pabal
from support.clients_world import fresh


class WorkError(Exception):
    pass


@pytest.fixture
def topic(cluster: pabal.Cluster) -> str:
    """A topic with five records. Its name is also that of its group."""
    created = cluster.create_topic(fresh(), partitions=1)
    created.write(["0", "1", "2", "3", "4"])
    return created.name


def committed(cluster: pabal.Cluster, topic: str) -> int:
    with cluster.admin() as admin:
        return admin.list_group_offsets(topic)[topic, 0]


def fail_at(offset: int, records: Iterator[pabal.Record]) -> None:
    for record in records:
        if record.offset == offset:
            raise WorkError


def fail_in_a_loop(consumer: pabal.Consumer) -> None:
    fail_at(2, iter(consumer))


def fail_in_a_read(consumer: pabal.Consumer) -> None:
    fail_at(2, consumer.read())


def fail_at_the_last_record(consumer: pabal.Consumer) -> None:
    fail_at(4, consumer.read())


def fail_after_a_read(consumer: pabal.Consumer) -> None:
    list(consumer.read())
    raise WorkError


def fail_in_the_second_batch(consumer: pabal.Consumer) -> None:
    consumer.poll(30, max_records=1)
    consumer.poll(30).clear()
    raise WorkError


def fail_in_an_arrow_batch(consumer: pabal.Consumer) -> None:
    consumer.poll(30, max_records=1)
    consumer.poll_arrow(30)
    raise WorkError


def fail_after_a_commit_within_a_batch(consumer: pabal.Consumer) -> None:
    consumer.commit({(consumer.poll(30)[0].topic, 0): 3})
    raise WorkError


def fail_after_a_commit(consumer: pabal.Consumer) -> None:
    next(iter(consumer))
    consumer.commit()
    raise WorkError


def fail_after_a_seek(consumer: pabal.Consumer) -> None:
    consumer.seek((next(iter(consumer)).topic, 0), 3)
    raise WorkError


def fail_after_a_seek_back(consumer: pabal.Consumer) -> None:
    *_, last = consumer.read()
    consumer.commit()
    consumer.seek((last.topic, 0), 1)
    fail_at(2, consumer.read())


def close_in_a_finally_block(consumer: pabal.Consumer) -> None:
    with closing(consumer):
        fail_in_a_loop(consumer)


def exit_with_success(consumer: pabal.Consumer) -> None:
    next(iter(consumer))
    sys.exit()


@pytest.mark.parametrize(
    ("work", "next_offset"),
    [
        (fail_in_a_loop, 2),
        (fail_in_a_read, 2),
        (fail_at_the_last_record, 4),
        (fail_after_a_read, 0),
        (fail_in_the_second_batch, 1),
        (fail_in_an_arrow_batch, 1),
        (fail_after_a_commit_within_a_batch, 3),
        (fail_after_a_commit, 1),
        (fail_after_a_seek, 3),
        (fail_after_a_seek_back, 2),
        (exit_with_success, 0),
        (close_in_a_finally_block, 2),
    ],
)
def test_the_group_continues_at_the_unfinished_work(
    cluster: pabal.Cluster, topic: str, work: Callable[[pabal.Consumer], None], next_offset: int
) -> None:
    with (
        pytest.raises((WorkError, SystemExit)),
        cluster.consumer(topic, group=topic, since="earliest") as consumer,
    ):
        work(consumer)
    assert committed(cluster, topic) == next_offset


def test_a_listener_does_not_commit_the_failed_record(cluster: pabal.Cluster, topic: str) -> None:
    consumer: pabal.Consumer = cluster.consumer(
        topic, group=topic, enable_auto_commit=False, on_revoked=lambda _: consumer.commit()
    )
    with pytest.raises(WorkError), consumer:
        fail_in_a_read(consumer)
    assert committed(cluster, topic) == 2


def test_a_listener_does_not_undo_a_transaction(cluster: pabal.Cluster, topic: str) -> None:
    consumer: pabal.Consumer = cluster.consumer(
        topic,
        group=topic,
        since="earliest",
        enable_auto_commit=False,
        on_revoked=lambda _: consumer.commit(),
    )
    counts = []

    def work() -> None:
        counts.append(len(consumer.poll(30)))
        with cluster.producer(transactional_id=topic) as producer, producer.transaction():
            producer.send_offsets(consumer)
        raise WorkError

    with pytest.raises(WorkError), consumer:
        work()
    assert committed(cluster, topic) == counts[0] > 0


def test_a_generator_that_is_closed_has_not_failed(cluster: pabal.Cluster, topic: str) -> None:
    def records() -> Generator[pabal.Record]:
        with cluster.consumer(topic, group=topic) as consumer:
            yield from consumer.read()

    with closing(records()) as generator:
        next(generator)
    assert committed(cluster, topic) == 1


def test_a_cancelled_task_leaves_its_record_unread(cluster: pabal.Cluster, topic: str) -> None:
    async def work(is_working: asyncio.Event) -> None:
        async with cluster.aio.consumer(topic, group=topic, since="earliest") as consumer:
            async for record in consumer:
                if record.offset == 2:
                    is_working.set()
                    await asyncio.Event().wait()

    async def cancel() -> None:
        is_working = asyncio.Event()
        task = asyncio.create_task(work(is_working))
        await is_working.wait()
        task.cancel()
        await asyncio.wait([task])

    asyncio.run(cancel())
    assert committed(cluster, topic) == 2
