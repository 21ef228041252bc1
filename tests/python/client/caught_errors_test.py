"""A record has failed if an exception reaches its loop, and the loop does not go on."""

import asyncio
import signal
import subprocess
import sys
from contextlib import aclosing, closing, suppress
from itertools import islice
from unittest.mock import patch

import pytest

from pabal._client.consuming.holders import Holders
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


def caught_within_a_block(records):
    for record in records():
        with suppress(KeyError):
            try:
                work(record)
            except WorkError:
                break
            finally:
                str(record)


def suppressed_before_a_break(records):
    for record in passed_on(records()):
        with suppress(WorkError):
            work(record)
        if record.offset == FAILING:
            break


def handed_on(records):
    kept = passed_on(records())
    next(kept)
    caught_with_a_break(lambda: kept)


class Stepper:
    def __init__(self, records):
        self.records = iter(records)

    def __iter__(self):
        return self

    def __next__(self):
        return next(self.records)


def out_of_items(records):
    with suppress(StopIteration):
        for record in records():
            next(iter([record] * (record.offset != FAILING)))


FAILURES = {
    "caught within a block": caught_within_a_block,
    "suppressed before a break": suppressed_before_a_break,
    "handed on": handed_on,
    "behind a class": lambda records: in_a_loop(lambda: Stepper(records())),
    "out of items": out_of_items,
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


WRAPPERS = {"plain": lambda records: records, "slice": lambda records: islice(records, COUNT)}
WRAPPERS["generator"] = passed_on


@pytest.mark.parametrize("source", SOURCES)
@pytest.mark.parametrize("wrapper", WRAPPERS)
@pytest.mark.parametrize("place", ["handler", "after a break"])
def test_a_commit_after_the_loop_holds_back(cluster, topic, source, wrapper, place):
    with cluster.consumer(topic, group=topic) as consumer:
        kept = WRAPPERS[wrapper](SOURCES[source](consumer))
        try:
            for record in kept:
                try:
                    work(record)
                except WorkError:
                    if place == "handler":
                        raise
                    break
        except WorkError:
            consumer.commit()
        else:
            consumer.commit()
        assert committed(cluster, topic) == first_unfinished(source)


@pytest.mark.parametrize("source", SOURCES)
@pytest.mark.parametrize("wrapper", WRAPPERS)
def test_a_commit_within_the_loop_finishes_its_record(cluster, topic, source, wrapper, caplog):
    with cluster.consumer(topic, group=topic) as consumer:
        kept = WRAPPERS[wrapper](SOURCES[source](consumer))
        for record in kept:
            with suppress(WorkError):
                work(record)
            if record.offset == FAILING:
                consumer.commit()
                break
    assert committed(cluster, topic) == (COUNT if source == "poll" else FAILING + 1)
    assert not caplog.messages


def test_a_commit_in_a_handler_of_the_loop_finishes_its_record(cluster, topic):
    with cluster.consumer(topic, group=topic) as consumer:
        for _, record in enumerate(consumer):
            try:
                work(record)
            except WorkError:
                consumer.commit()
                break
    assert committed(cluster, topic) == FAILING + 1


@pytest.mark.parametrize("source", ["iter", "read"])
def test_a_commit_in_doubt_lets_the_loop_go_on(cluster, topic, source):
    with cluster.consumer(topic, group=topic) as consumer:
        offsets = []
        for record in islice(passed_on(SOURCES[source](consumer)), COUNT):
            offsets.append(record.offset)
            try:
                work(record)
            except WorkError:
                consumer.commit()
    assert (offsets, committed(cluster, topic)) == (list(range(COUNT)), COUNT)


def test_a_poll_within_the_loop_goes_on(cluster, topic):
    with cluster.consumer(topic, group=topic) as consumer:
        for record in consumer.poll(PATIENCE):
            with suppress(WorkError):
                work(record)
            assert consumer.poll() == []
        assert consumer.position((topic, 0)) == COUNT


@pytest.mark.parametrize("source", SOURCES)
@pytest.mark.parametrize("form", ["loop", "behind a kept generator", "caught with a break"])
def test_failed_records_can_be_given_up(cluster, topic, source, form, caplog):
    with cluster.consumer(topic, group=topic) as consumer:
        with suppress(WorkError):
            FAILURES[form](lambda: SOURCES[source](consumer))
        consumer.skip_failed()
    assert committed(cluster, topic) == FAILING + 1
    assert "skip_failed" not in caplog.text


@pytest.mark.parametrize("source", SOURCES)
def test_the_records_behind_skipped_ones_come_next(cluster, topic, source, caplog):
    with cluster.consumer(topic, group=topic) as consumer:
        caught_with_a_break(lambda: SOURCES[source](consumer))
        consumer.skip_failed()
        consumer.commit()
        assert committed(cluster, topic) == FAILING + 1
        assert [record.offset for record in consumer.poll(PATIENCE)] == [3, 4]
    assert not caplog.messages


@pytest.mark.parametrize("source", SOURCES)
def test_a_loop_that_skips_and_goes_on_repeats_nothing(cluster, topic, source):
    with cluster.consumer(topic, group=topic) as consumer:
        for record in islice(SOURCES[source](consumer), COUNT):
            try:
                work(record)
            except WorkError:
                consumer.skip_failed()
        assert not list(consumer.read())


def test_a_batch_that_was_set_aside_is_skipped_whole(cluster, topic):
    with cluster.consumer(topic, group=topic) as consumer:
        batch = consumer.poll(PATIENCE)
        caught_with_a_break(lambda: batch)
        assert len(list(batch)) == COUNT
        consumer.skip_failed()
    assert committed(cluster, topic) == COUNT


def test_each_repeat_names_the_ways_out(cluster, topic, caplog):
    with cluster.consumer(topic, group=topic) as consumer:
        for _ in range(3):
            caught_with_a_break(consumer.read)
    assert len(caplog.messages) == 3
    for message in caplog.messages:
        assert f"{topic}-0 from offset 2 again" in message
        assert "commit() within the loop, or skip_failed()" in message


@pytest.mark.parametrize("source", SOURCES)
def test_a_seek_skips_the_failed_record(cluster, topic, source):
    with cluster.consumer(topic, group=topic) as consumer:
        try:
            in_a_loop(lambda: SOURCES[source](consumer))
        except WorkError:
            consumer.seek((topic, 0), FAILING + 1)
        assert [record.offset for record in consumer.read()] == [3, 4]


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


def broken_off_after_inner_loops(records):
    for record in passed_on(records()):
        for _ in Stepper([record]):
            assert any(one for one in [0, 1])
        return record
    return None


def broken_off_before_an_error(records):
    for record in records():  # noqa: B007 - it is returned
        break
    with suppress(KeyError):
        return {}[record.offset]
    return record


TAKE_ONE = {
    "break": broken_off,
    "next": lambda records: next(iter(records())),
    "slice": lambda records: [record for record in islice(records(), 1)][0],  # noqa: C416, RUF015
    "zip": lambda records: {n: it for n, it in zip([0], records(), strict=False)}[0],  # noqa: C416
    "expression": lambda records: next(record for record in records() if record.value),
    "behind a generator": lambda records: broken_off(lambda: passed_on(records())),
    "behind an expression": lambda records: broken_off(lambda: (one for one in records())),
    "after inner loops": broken_off_after_inner_loops,
    "before an error": broken_off_before_an_error,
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


def test_a_generator_that_outlasts_the_consumer_advances(cluster, topic):
    for offset in range(2):
        with cluster.consumer(topic, group=topic) as consumer:
            offsets = (record.offset for record in consumer)
            assert next(offsets) == offset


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


async def timed_out(consumer):
    with suppress(TimeoutError):
        async with asyncio.timeout(None) as limit, aclosing(relayed(consumer)) as records:
            async for record in records:
                if record.offset == FAILING:
                    limit.reschedule(0)
                    await asyncio.Event().wait()


@pytest.mark.parametrize("goes_on", [False, True])
@pytest.mark.parametrize(
    "form", [in_a_task, in_a_read, in_a_batch, behind_an_async_generator, timed_out]
)
async def test_asyncio_repeats_the_failed_record(cluster, topic, form, goes_on):
    async with cluster.aio.consumer(topic, group=topic) as consumer:
        with suppress(WorkError):
            await form(consumer)
        await consumer.commit()
        assert committed(cluster, topic) == FAILING
        if goes_on:
            assert [record.offset async for record in consumer.read()] == [2, 3, 4]
    assert committed(cluster, topic) == (COUNT if goes_on else FAILING)


async def survive_a_timeout():
    with suppress(TimeoutError):
        await asyncio.wait_for(asyncio.Event().wait(), 0.001)


@pytest.mark.parametrize("source", ["iter", "read"])
async def test_a_task_that_takes_one_record_advances(cluster, topic, source):
    for offset in range(2):
        async with cluster.aio.consumer(topic, group=topic) as consumer:
            async for record in SOURCES[source](consumer):
                assert record.offset == offset
                await survive_a_timeout()
                break
    assert committed(cluster, topic) == 2


async def test_a_task_commits_within_its_loop(cluster, topic):
    async with cluster.aio.consumer(topic, group=topic) as consumer:
        async for record in relayed(consumer):
            try:
                work(record)
            except WorkError:
                await consumer.commit()
                break
    assert committed(cluster, topic) == FAILING + 1


async def test_another_task_leaves_a_loop_alone_that_may_go_on(cluster, topic):
    async with cluster.aio.consumer(topic, group=topic) as consumer:
        async for record in consumer:
            with suppress(WorkError):
                work(record)
            if record.offset == FAILING:
                polled = await asyncio.create_task(consumer.poll(PATIENCE))
                assert polled[0].offset == FAILING + 1
                break


def test_the_tool_ids_of_monitoring_are_taken(cluster):
    code = f"""
import sys, pabal
sys.monitoring.use_tool_id(3, "tracer"), sys.monitoring.use_tool_id(4, "sampler")
pabal.Consumer({cluster.bootstrap_servers!r}, group="g", enable_auto_commit=False).close()
print("manual", flush=True)
pabal.Consumer({cluster.bootstrap_servers!r}, group="g")
"""
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=False)
    assert done.stdout == "manual\n"
    assert "but tracer and sampler have them" in done.stderr


@pytest.mark.parametrize("source", ["iter", "read"])
def test_a_commit_does_not_pass_a_record_that_ctrl_c_has_withheld(cluster, topic, source):
    with cluster.consumer(topic, group=topic) as consumer:
        ctrl_c = patch.object(Holders, "note", side_effect=KeyboardInterrupt)
        with suppress(KeyboardInterrupt), ctrl_c:
            in_a_loop(lambda: SOURCES[source](consumer))
        consumer.commit()
        assert committed(cluster, topic) == 0


def test_a_transaction_does_not_pass_a_record_that_ctrl_c_has_withheld(cluster, topic):
    with (
        cluster.consumer(topic, group=topic, enable_auto_commit=False) as consumer,
        cluster.producer(transactional_id=topic) as producer,
        producer.transaction(),
    ):
        ctrl_c = patch.object(Holders, "note", side_effect=KeyboardInterrupt)
        with suppress(KeyboardInterrupt), ctrl_c:
            in_a_loop(consumer.read)
        producer.send_offsets(consumer)
    assert committed(cluster, topic) == 0


PRESSED = """
import itertools, signal, sys, pabal
signal.signal(signal.SIGINT, signal.default_int_handler)
def passed_on(records):
    for record in records:
        yield record
seen = set()
with pabal.Consumer(*sys.argv[1:3], group=sys.argv[2]) as consumer:
    consumer.assign([(sys.argv[2], 0)])
    for _ in range(20):
        try:
            print("ready", flush=True)
            while True:
                {loop}
                    seen.add(record.offset)
        except KeyboardInterrupt:
            pass
    consumer.commit()
    print(consumer.committed((sys.argv[2], 0)).offset, len(seen))
"""


@pytest.mark.parametrize(
    "loop",
    [
        "for record in itertools.islice(passed_on(consumer), 3):",
        "for record in consumer.poll(1, limit=3):",
    ],
)
def test_no_ctrl_c_is_swallowed_and_none_skips_a_record(cluster, topic, loop):
    with cluster.producer() as producer:
        producer.send_many(topic, [b""] * 200_000)
    command = [sys.executable, "-c", PRESSED.format(loop=loop), cluster.bootstrap_servers, topic]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as child:
        try:
            for _ in range(20):
                assert child.stdout.readline() == "ready\n"
                cluster.topic(topic).offsets()  # The child gets into its loops meanwhile.
                child.send_signal(signal.SIGINT)
            passed, seen = map(int, child.communicate(timeout=PATIENCE)[0].split())
        finally:
            child.kill()
    assert passed <= seen
