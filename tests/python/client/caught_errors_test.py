"""An exception that ends a loop leaves its record unfinished, even if the program catches it."""

import asyncio
from contextlib import aclosing, closing, suppress
from itertools import islice

import pytest

from support.clients_world import PATIENCE, fresh

COUNT = 5
FAILING = 2


class WorkError(Exception):
    pass


@pytest.fixture
def topic(cluster):
    """Its records are in one batch, and its name is also that of its group."""
    created = cluster.create_topic(fresh(), partitions=1)
    with cluster.producer(linger_ms=3_600_000) as producer:
        producer.send_many(created, [b"tea"] * COUNT)
    return created.name


def committed(cluster, topic):
    return COUNT - cluster.group(topic).lag


def work(record):
    if record.offset == FAILING:
        raise WorkError


def passed_on(records):
    for record in records:  # noqa: UP028 - `yield from` would close the records
        yield record


def in_a_loop(records):
    for record in records():
        work(record)


def in_a_variable(records):
    kept = records()
    for record in kept:
        work(record)


def numbered(records):
    for _, record in enumerate(islice(records(), COUNT)):
        work(record)


def raised_again(records):
    for record in passed_on(records()):
        try:
            work(record)
        except WorkError:
            assert record.offset == FAILING
            raise


def behind_a_kept_generator(records):
    kept = passed_on(records())
    for record in kept:
        work(record)


def caught_by_name(records):
    try:
        list(work(record) for record in records())  # noqa: C400
    except WorkError as error:
        assert not error.args


def worked_on(records):
    for record in passed_on(records()):
        yield work(record)


def caught_with_a_break(records):
    for record in records():
        try:
            work(record)
        except WorkError:
            break


def caught_with_a_return(records):
    for record in records():
        try:
            work(record)
        except WorkError as error:
            return repr(error)
    return None


def behind_a_kept_wrapper(records):
    kept = enumerate(records())
    for _, record in kept:
        work(record)


FAILURES = {
    "loop": in_a_loop,
    "variable": in_a_variable,
    "numbered": numbered,
    "map": lambda records: list(map(work, records())),
    "comprehension": lambda records: [work(record) for record in records()],
    "in an expression": lambda records: any(work(record) for record in records()),
    "behind an expression": lambda records: in_a_loop(lambda: (one for one in records())),
    "behind a generator": lambda records: in_a_loop(lambda: passed_on(records())),
    "caught by name": caught_by_name,
    "raised again": raised_again,
    "behind a kept generator": behind_a_kept_generator,
    "behind a kept wrapper": behind_a_kept_wrapper,
    "in a later generator": lambda records: list(worked_on(records)),
    "map of a generator": lambda records: list(map(work, passed_on(records()))),
    "caught with a break": caught_with_a_break,
    "caught with a return": caught_with_a_return,
}
SOURCES = {
    "iter": lambda consumer: consumer,
    "read": lambda consumer: consumer.read(),
    "poll": lambda consumer: consumer.poll(PATIENCE),
}


def first_unfinished(source):
    return 0 if source == "poll" else FAILING


@pytest.mark.parametrize("source", SOURCES)
@pytest.mark.parametrize("form", FAILURES)
def test_closing_does_not_commit_the_failed_record(cluster, topic, source, form):
    with cluster.consumer(topic, group=topic) as consumer, suppress(WorkError):
        FAILURES[form](lambda: SOURCES[source](consumer))
    assert committed(cluster, topic) == first_unfinished(source)


@pytest.mark.parametrize("source", SOURCES)
@pytest.mark.parametrize("form", FAILURES)
def test_the_consumer_goes_on_with_the_failed_record(cluster, topic, source, form):
    with cluster.consumer(topic, group=topic) as consumer:
        with suppress(WorkError):
            FAILURES[form](lambda: SOURCES[source](consumer))
        assert next(iter(SOURCES[source](consumer))).offset == first_unfinished(source)


@pytest.mark.parametrize("source", ["iter", "read"])
def test_a_kept_iterator_goes_on_with_the_failed_record(cluster, topic, source, caplog):
    with cluster.consumer(topic, group=topic) as consumer:
        records = iter(SOURCES[source](consumer))
        with suppress(WorkError):
            in_a_loop(lambda: records)
        assert [record.offset for record in islice(records, 3)] == [2, 3, 4]
    assert f"reads {topic}-0 from offset 2 again" in caplog.text


@pytest.mark.parametrize("source", SOURCES)
def test_a_commit_without_offsets_stays_before_the_failed_record(cluster, topic, source):
    with cluster.consumer(topic, group=topic) as consumer:
        with suppress(WorkError):
            in_a_loop(lambda: SOURCES[source](consumer))
        consumer.commit()
        assert committed(cluster, topic) == first_unfinished(source)


@pytest.mark.parametrize("source", SOURCES)
def test_a_seek_skips_the_failed_record(cluster, topic, source):
    with cluster.consumer(topic, group=topic) as consumer:
        try:
            in_a_loop(lambda: SOURCES[source](consumer))
        except WorkError:
            consumer.seek((topic, 0), FAILING + 1)
        assert [record.offset for record in consumer.read()] == [3, 4]


@pytest.mark.parametrize("form", ["loop", "comprehension"])
def test_a_second_loop_over_the_whole_batch_finishes_it(cluster, topic, form):
    with cluster.consumer(topic, group=topic) as consumer:
        batch = consumer.poll(PATIENCE)
        try:
            FAILURES[form](lambda: batch)
        except WorkError:
            for record in batch:
                with suppress(WorkError):
                    work(record)
    assert committed(cluster, topic) == COUNT


@pytest.mark.parametrize("look", [list, lambda batch: [record.offset for record in batch]])
def test_a_look_at_the_failed_batch_does_not_finish_it(cluster, topic, look):
    with cluster.consumer(topic, group=topic) as consumer:
        batch = consumer.poll(PATIENCE)
        try:
            in_a_loop(lambda: batch)
        except WorkError:
            assert len(look(batch)) == COUNT
    assert committed(cluster, topic) == 0


@pytest.mark.parametrize("source", ["iter", "read"])
def test_a_wrapper_that_outlasts_the_consumer_hides_no_failure(cluster, topic, source):
    with cluster.consumer(topic, group=topic) as consumer, suppress(WorkError):
        records = islice(SOURCES[source](consumer), COUNT)
        for record in records:
            work(record)
    assert committed(cluster, topic) == FAILING


def test_closing_within_the_loop_finishes_its_record(cluster, topic):
    consumer = cluster.consumer(topic, group=topic)
    for _ in consumer:
        consumer.close()
    assert committed(cluster, topic) == 1


def broken_off(records):
    for record in records():
        return record
    return None


def generated_first(records):
    for record in records:
        yield record
        break


def broken_off_after_a_handler(records):
    for record in passed_on(records()):
        try:  # noqa: SIM105 - the block's end comes just before the `break`
            work(record)
        except WorkError:
            pass
        break
    return max([record])


TAKE_ONE = {
    "break": broken_off,
    "next": lambda records: next(iter(records())),
    "slice": lambda records: [record for record in islice(records(), 1)][0],  # noqa: C416, RUF015
    "zip": lambda records: {n: it for n, it in zip([0], records(), strict=False)}[0],  # noqa: C416
    "expression": lambda records: next(record for record in records() if record.value),
    "behind a generator": lambda records: broken_off(lambda: passed_on(records())),
    "behind an expression": lambda records: broken_off(lambda: (one for one in records())),
    "after a handler": broken_off_after_a_handler,
    "behind two generators": lambda records: broken_off(lambda: passed_on(passed_on(records()))),
    "in a generator": lambda records: min(generated_first(records())),
}


@pytest.mark.parametrize("source", SOURCES)
@pytest.mark.parametrize("form", TAKE_ONE)
def test_a_job_that_takes_one_record_advances(cluster, topic, source, form, caplog):
    for offset in range(2):
        with cluster.consumer(topic, group=topic, max_poll_records=1) as consumer:
            assert TAKE_ONE[form](lambda: SOURCES[source](consumer)).offset == offset
    assert (committed(cluster, topic), caplog.messages) == (2, [])


@pytest.mark.parametrize("fails", [False, True])
def test_a_generator_that_owns_the_consumer(cluster, topic, fails):
    def batches():
        with cluster.consumer(topic, group=topic) as consumer:
            yield consumer.poll(PATIENCE)

    def directly():
        for _ in batches():
            if fails:
                raise WorkError
            break

    def closed():
        with closing(batches()) as generator:
            next(generator)
            if fails:
                raise WorkError

    for job in (directly, closed):
        cluster.group(topic).reset(topic, to=0)
        with suppress(WorkError):
            job()
        assert committed(cluster, topic) == (0 if fails else COUNT)


async def relayed(records):
    async for record in records:
        yield record


async def in_a_task(consumer):
    async for record in consumer:
        await asyncio.sleep(0)
        work(record)


async def in_a_read(consumer):
    async with aclosing(consumer.read()) as records:
        async for record in records:
            work(record)


async def in_a_batch(consumer):
    await consumer.poll(PATIENCE, limit=FAILING)
    for record in await consumer.poll(PATIENCE):
        work(record)


async def behind_an_async_generator(consumer):
    async for record in relayed(consumer):
        work(record)


@pytest.mark.parametrize("goes_on", [False, True])
@pytest.mark.parametrize("form", [in_a_task, in_a_read, in_a_batch, behind_an_async_generator])
async def test_asyncio_repeats_the_failed_record(cluster, topic, form, goes_on):
    async with cluster.aio.consumer(topic, group=topic) as consumer:
        with suppress(WorkError):
            await form(consumer)
        if goes_on:
            assert [record.offset async for record in consumer.read()] == [2, 3, 4]
    assert committed(cluster, topic) == (COUNT if goes_on else FAILING)


@pytest.mark.parametrize("source", ["iter", "read"])
async def test_a_task_that_takes_one_record_advances(cluster, topic, source):
    for offset in range(2):
        async with cluster.aio.consumer(topic, group=topic) as consumer:
            async for record in SOURCES[source](consumer):
                assert record.offset == offset
                break
    assert committed(cluster, topic) == 2
