"""What is fetched, handed out and finished: a model, and the limits of prefetching."""

import copy
import pickle
import random
import re
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from itertools import islice

import pytest

import pabal
from pabal.serializers import SerializationError
from support.clients_world import PATIENCE, eventually, fresh, read
from support.interrupting import Interruption, TimeLimitError
from support.seed import seeds

INTERRUPTIONS = (KeyboardInterrupt, TimeLimitError)


class WorkError(Exception):
    """Ends a ``with`` block."""


def passed_on(records):
    for record in records:  # noqa: UP028 - `yield from` would close the records
        yield record


def raising(records, work):
    for record in records:
        work(record)


def breaking(records, work):
    for record in records:
        with suppress(KeyError):
            try:
                work(record)
            except WorkError:
                break


def going_on(records, work):
    for record in records:
        with suppress(WorkError):
            work(record)


# Each of these ends at a record whose work fails.
FAILING_LOOPS = [
    raising,
    breaking,
    lambda records, work: [work(record) for record in records],
    lambda records, work: any(work(record) for record in records),
    lambda records, work: list(map(work, records)),
]
WRAPPERS = [
    lambda records: records,
    passed_on,
    lambda records: (record for record in passed_on(records)),
    lambda records: filter(None, records),
]


def write_transactions(
    cluster: pabal.Cluster, topic: str, choices: random.Random
) -> list[list[int]]:
    """Return the committed offsets of three partitions. Aborted records lie between them."""
    visible: list[list[int]] = [[], [], []]
    with cluster.producer(transactional_id=topic, compression="zstd") as producer:
        for number in range(13):
            producer.begin_transaction()
            sent = [producer.send(topic, bytes(9000), partition=at % 3) for at in range(60)]
            producer.flush()
            if number < 12 and choices.random() < 0.3:
                producer.abort_transaction()
                continue
            producer.commit_transaction()
            for future in sent:
                visible[future.partition].append(future.result().offset)
    return visible


@pytest.mark.parametrize("seed", seeds(6, of=100))
def test_loops_polls_and_reads_share_one_position(cluster: pabal.Cluster, seed: int) -> None:
    choices, topic = random.Random(seed), cluster.create_topic(fresh(), partitions=3).name
    visible = write_transactions(cluster, topic, choices)
    handed, finished = [0, 0, 0], [0, 0, 0]  # Indexes into `visible`.
    paused: set[int] = set()
    failures, signals = random.Random(f"failures {seed}"), random.Random(f"signals {seed}")
    shapes = random.Random(f"shapes {seed}")

    def deserialize(value: bytes) -> bytes:
        if any(handed) and failures.random() < 0.02:
            raise ValueError("a bad record")
        return value

    consumer = cluster.consumer(
        topic,
        group=topic,
        since="earliest",
        isolation_level="read_committed",
        buffer_memory=choices.choice([1024, 400_000, 1 << 25]),
        max_poll_records=choices.choice([1, 7, 500]),
        auto_commit_interval_ms=choices.choice([0, 5000]),
        fetch_max_wait_ms=20,
        value_deserializer=deserialize,
    )
    loop = iter(consumer)

    def take(records: list[pabal.Record]) -> None:
        assert records
        finished[:] = handed
        for record in records:
            assert record.partition not in paused
            assert record.offset == visible[record.partition][handed[record.partition]]
            handed[record.partition] += 1

    @contextmanager
    def passing_bad_record() -> Iterator[None]:
        nonlocal loop
        try:
            yield
        except SerializationError as error:
            assert error.offset == visible[error.partition][handed[error.partition]]
            if failures.random() < 0.7:  # Otherwise the next step tries the record again.
                consumer.seek((topic, error.partition), error.offset + 1)
                handed[error.partition] += 1
            finished[:] = handed
            loop = iter(consumer)

    def commit_with_interruption() -> None:
        """A second commit makes up for one that is interrupted at any step."""
        interruption = Interruption(signals.randrange(120), signals.choice(INTERRUPTIONS))
        with suppress(*INTERRUPTIONS), interruption.armed():
            consumer.commit(wait=signals.random() < 0.7)
        consumer.commit()
        finished[:] = handed
        assert stored() == handed, interruption

    def fail_in_a_loop(count: int) -> None:
        """The work on the last of some records fails, in any shape of loop."""
        source = shapes.choice(["loop", "read", "poll"])
        if source == "poll":
            records = consumer.poll(20, max_records=count)
            take(polled := list.copy(records))  # The consumer does not notice this copy.
            count = shapes.randint(1, len(records))
            unseen = polled[count:]
        else:
            records, unseen = consumer if source == "loop" else consumer.read(), []

        def work(record: pabal.Record) -> None:
            nonlocal count
            if source != "poll":
                take([record])
            if not (count := count - 1):
                raise WorkError

        if source == "poll" and shapes.random() < 0.3:
            going_on(shapes.choice(WRAPPERS)(records), work)
            return
        kept = shapes.choice(WRAPPERS)(records)
        with suppress(WorkError):
            shapes.choice(FAILING_LOOPS)(kept, work)
        if shapes.random() < 0.3:
            consumer.skip_failed()
            finished[:] = handed
            for record in unseen:
                finished[record.partition] -= 1
        if shapes.random() < 0.5:
            consumer.commit()
            assert stored() == finished
        handed[:] = finished
        if any(handed[at] < len(visible[at]) for at in {0, 1, 2} - paused):
            take([next(loop)])

    def stored() -> list[int]:
        with cluster.admin() as admin:
            offsets = admin.list_group_offsets(topic)
        return [sum(at < offsets[topic, i] for at in visible[i]) for i in range(3)]

    def work() -> None:
        take([next(loop)])
        for _ in range(60):
            if signals.random() < 0.2:
                commit_with_interruption()
            index, action = choices.randrange(3), choices.randrange(8)
            left = sum(len(visible[at]) - handed[at] for at in range(3) if at not in paused)
            count = min(left, choices.randrange(1, 30))
            if action == 0:
                (consumer.resume if index in paused else consumer.pause)((topic, index))
                paused.symmetric_difference_update({index})
            elif action == 1:
                handed[index] = finished[index] = choices.randrange(len(visible[index]))
                consumer.seek((topic, index), visible[index][handed[index]])
            elif count and action == 2:
                with passing_bad_record():
                    take(consumer.poll(20, max_records=count))
            elif count and action > 5:
                with passing_bad_record():
                    fail_in_a_loop(count)
            elif count:
                records = consumer.read() if action == 3 else choices.choice([loop, consumer])
                with passing_bad_record():
                    for record in islice(records, count):
                        take([record])
        raise WorkError

    with pytest.raises(WorkError), consumer:
        work()
    assert stored() == finished


def test_a_compressed_backlog_stays_within_the_buffer(cluster: pabal.Cluster) -> None:
    topic, limit = cluster.create_topic(fresh(), partitions=12).name, 1 << 20
    with cluster.producer(compression="zstd", partitioner="round_robin") as producer:
        producer.send_many(topic, [bytes(10_000)] * 2400)
    with cluster.consumer(topic, since="earliest", buffer_memory=limit) as consumer:
        eventually(lambda: consumer.metrics()["buffered_bytes"] > limit)
        # Brokers that have not answered yet are missing from the sum.
        assert consumer.metrics()["lag"] in range(200, 2401, 200)
        for _ in islice(consumer, 2400):
            assert consumer.metrics()["buffered_bytes"] < 1.5 * limit
        assert consumer.metrics()["records_total"] == 2400


def test_a_pause_keeps_what_was_fetched(cluster: pabal.Cluster) -> None:
    topic = cluster.create_topic(fresh(), partitions=1)
    topic.write(["tea"] * 50)
    with cluster.consumer(topic, since="earliest") as consumer:
        for _ in islice(consumer, 50):
            consumer.pause(consumer.assignment())
            assert consumer.paused() == [(topic.name, 0)]
            consumer.resume(consumer.paused())
    fetches = cluster.requests("Fetch", topic=topic.name)
    assert {fetch.offsets[topic.name, 0] for fetch in fetches} <= {0, 50}


def test_fetches_wait_longer_while_a_partition_stays_full(cluster: pabal.Cluster) -> None:
    topic = cluster.create_topic(fresh(), partitions=2).name
    with cluster.producer() as producer:
        producer.send_many(topic, [bytes(1000)] * 100, partition=0)
    with cluster.consumer(topic, since="earliest", client_id=topic, max_partition_fetch_bytes=1):
        eventually(lambda: any(r.duration > 0.2 for r in cluster.requests(client_id=topic)))
    assert len(cluster.requests("Fetch", client_id=topic)) < 20


def test_a_partition_that_is_paused_before_its_first_record(cluster: pabal.Cluster) -> None:
    topic = cluster.create_topic(fresh(), partitions=1)
    topic.write(["tea"])

    def assigned(_: object) -> None:
        consumer.seek_to_beginning()
        consumer.pause(consumer.assignment())

    with cluster.consumer(topic, group=topic.name, on_assigned=assigned) as consumer:
        for too_early in consumer.seek_to_end, lambda: consumer.seek_to_time("1h"):
            with pytest.raises(RuntimeError, match="in an on_assigned listener"):
                too_early()
        eventually(lambda: consumer.poll() or consumer.paused())
        consumer.resume(consumer.paused())
        assert len(read(consumer, 1)) == 1


def test_each_meaning_of_a_pause_has_a_spelling(cluster, caplog):
    topic = cluster.create_topic(fresh(), partitions=2).name
    with cluster.consumer(topic) as consumer:
        for given, count in [([], 0), ([topic, 0], 1), (consumer.assignment(), 2)]:
            consumer.pause(given)
            consumer.resume(set())
            assert len(consumer.paused()) == count
        consumer.resume(iter(consumer.paused()))
        assert (consumer.paused(), caplog.text) == ([], "")
        consumer.pause(*[])
        assert consumer.paused() == []
        consumer.pause(consumer.assignment())
        consumer.resume(*[])
        assert len(consumer.paused()) == 2


def test_offsets_and_seeks_take_a_list_of_partitions(cluster):
    topic = cluster.create_topic(fresh(), partitions=2)
    topic.write(["tea"], partition=0)
    first = (topic.name, 0)
    with cluster.consumer(topic) as consumer:
        assert consumer.end_offsets([first]) == consumer.end_offsets(first) == {first: 1}
        assert consumer.beginning_offsets(iter([first])) == {first: 0}
        assert consumer.end_offsets([]) == {}
        for seek, given, position in [
            (consumer.seek_to_beginning, iter([first]), 0),
            (consumer.seek_to_end, [], 0),
            (consumer.seek_to_end, {first}, 1),
            (lambda partitions: consumer.seek_to_time("1h", partitions), [], 1),
            (lambda partitions: consumer.seek_to_time("1h", partitions), [first], 0),
        ]:
            seek(given)
            assert consumer.position(first) == position


def test_back_pressure_works_before_the_first_assignment(cluster):
    topic = cluster.create_topic(fresh(), partitions=1)
    topic.write(["tea"])
    with cluster.consumer(topic, group=topic.name, since="earliest") as consumer:
        consumer.pause(*consumer.assignment())
        consumer.resume(*consumer.paused())
        assert len(read(consumer, 1)) == 1


def test_brokers_get_the_flags_of_a_pattern(cluster: pabal.Cluster) -> None:
    topic = cluster.create_topic(fresh(), partitions=1)
    topic.write(["tea"])
    with cluster.consumer(group=topic.name, since="earliest") as consumer:
        with pytest.raises(ValueError, match="VERBOSE"):
            consumer.subscribe(pattern=re.compile("a b", re.VERBOSE))
        consumer.subscribe(pattern=re.compile(topic.name.upper(), re.IGNORECASE))
        assert len(read(consumer, 1)) == 1


def test_lag_includes_the_open_transactions_that_are_read(cluster: pabal.Cluster) -> None:
    topic = cluster.create_topic(fresh(), partitions=1).name
    with cluster.producer(transactional_id=topic) as producer, producer.transaction():
        producer.send_many(topic, ["tea"] * 5).result()
        with cluster.consumer(topic, since=0, isolation_level="read_uncommitted") as consumer:
            read(consumer, 1)
            assert consumer.lag((topic, 0)) == 4


def test_records_can_be_built_copied_and_pickled(cluster: pabal.Cluster) -> None:
    def fields(record: pabal.Record) -> list[object]:
        return [getattr(record, name) for name in dir(record) if not name.startswith("_")]

    topic, headers = cluster.create_topic(fresh(), partitions=1).name, {"a": b"1", "b": None}
    with cluster.producer() as producer:
        time = producer.send(topic, {"cups": 2}, key=b"k", headers=headers).result().timestamp
    with cluster.consumer(topic, value_deserializer="json") as consumer:
        (record,) = consumer.read()
    built = pabal.Record(
        topic, {"cups": 2}, key=b"k", timestamp=time, headers=headers, leader_epoch=0
    )
    pickled = [pickle.loads(pickle.dumps(record, protocol)) for protocol in range(6)]
    for other in built, copy.copy(built), copy.deepcopy(record), *pickled:
        assert fields(other) == fields(record)
    assert copy.deepcopy(record).value is not record.value
    with pytest.raises(ValueError, match="partition"):
        pabal.Record(topic, partition=-1)
    with pytest.raises(TypeError, match=r"Record\(\).*topic"):
        pabal.Record()


@pytest.mark.parametrize("commits", [False, True])
def test_closing_leaves_what_a_loop_over_a_poll_has_not_reached(cluster, commits):
    topic = cluster.create_topic(fresh())
    with cluster.producer() as producer:
        producer.send_many(topic, [b"tea"] * 10)
    with cluster.consumer(topic, group=topic.name, since="earliest") as consumer:
        records = consumer.poll(PATIENCE)
        for record in records:
            if record.offset == 3:
                break
        if commits:
            consumer.commit()
    assert cluster.group(topic.name).lag == (0 if commits else 6)
    assert type(pickle.loads(pickle.dumps(records))) is list
