"""The move from a running Apache Kafka to pabal, with the clients that its users have."""

import threading
import uuid
from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from itertools import count
from pathlib import Path

import confluent_kafka
import kafka as kafka_python
import pytest
from confluent_kafka import KafkaError, TopicPartition

import pabal
from pabal.admin._links import LinkError
from pabal.admin._links.link import Link
from python.admin.links.clusters import small_cluster
from support.clients_world import eventually, read
from support.kafka import KafkaBroker, KafkaReference
from support.propagation import await_applied_at

pytestmark = [pytest.mark.reference, pytest.mark.slow]

PATIENCE = 60.0
CODECS = ("none", "gzip", "snappy", "lz4", "zstd")
CONSOLE_CONSUMER = "org.apache.kafka.tools.consumer.ConsoleConsumer"
KAFKA_SETTINGS = {
    "group.initial.rebalance.delay.ms": "0",
    "log.cleaner.backoff.ms": "100",
    "offsets.topic.num.partitions": "1",
    "share.coordinator.state.topic.num.partitions": "1",
    "transaction.state.log.num.partitions": "1",
}

Records = list[tuple[int, bytes | None]]  # Offsets and values.


class Move:
    """A topic in Kafka, and the cluster to which it moves. Its groups have the topic's name."""

    def __init__(self, source: KafkaBroker, admin: pabal.Admin, copy: pabal.Cluster) -> None:
        self.source, self.admin, self.copy = source, admin, copy
        self.old, self.new = source.bootstrap_servers, copy.bootstrap_servers
        self.topic = f"orders-{uuid.uuid4().hex}"

    def create(self, partitions: int = 1, config: Mapping[str, object] | None = None) -> None:
        self.admin.create_topic(self.topic, partitions, config=config)
        await_applied_at(self.source.port)

    def link(self) -> Link:
        link = self.copy.link(self.old, topics=self.topic, groups=f"{self.topic}.*")
        link.wait_until_in_sync()
        return link

    def assert_equal_logs(self, partition: int = 0) -> None:
        folder = f"{self.topic}-{partition}"
        original = log_bytes(self.source.log_dir / folder)
        assert original
        assert log_bytes(self.copy.brokers[0].directory / folder) == original


@pytest.fixture(scope="module")
def source(kafka: KafkaReference) -> Iterator[KafkaBroker]:
    with kafka.broker(KAFKA_SETTINGS) as broker:
        yield broker


@pytest.fixture
def move(source: KafkaBroker) -> Iterator[Move]:
    with pabal.Admin(source.bootstrap_servers) as admin, small_cluster() as copy:
        yield Move(source, admin, copy)


def log_bytes(partition: Path) -> bytes:
    return b"".join(segment.read_bytes() for segment in sorted(partition.glob("*.log")))


def numbers(first: int, end: int) -> list[bytes]:
    return [b"%d" % number for number in range(first, end)]


def values(records: Records) -> list[bytes | None]:
    return [value for _, value in records]


def producer_for(servers: str, **settings: object) -> confluent_kafka.Producer:
    config = {name.replace("_", "."): value for name, value in settings.items()}
    producer = confluent_kafka.Producer(
        {"bootstrap.servers": servers, "enable.idempotence": True, **config}
    )
    if "transactional_id" in settings:
        producer.init_transactions(PATIENCE)
    return producer


def send(
    producer: confluent_kafka.Producer, topic: str, payloads: list[bytes], **fields: object
) -> None:
    errors = []
    # Without the metadata, librdkafka looks for a new topic only once a second.
    producer.list_topics(topic, PATIENCE)
    for value in payloads:
        producer.produce(topic, value, on_delivery=lambda error, _: errors.append(error), **fields)
    assert producer.flush(PATIENCE) == 0
    assert errors == [None] * len(payloads)


def write(servers: str, topic: str, payloads: list[bytes]) -> None:
    with pabal.Producer(servers) as producer:
        producer.send_many(topic, payloads, partition=0).result(PATIENCE)


def transact(
    producer: confluent_kafka.Producer, topic: str, payloads: list[bytes], *, commit: bool = True
) -> None:
    producer.begin_transaction()
    send(producer, topic, payloads)
    (producer.commit_transaction if commit else producer.abort_transaction)(PATIENCE)


def read_all(servers: str, topic: str, isolation: str = "read_committed") -> Records:
    config = {
        "bootstrap.servers": servers,
        "group.id": "reader",
        "enable.auto.commit": False,
        "enable.partition.eof": True,
        "fetch.wait.max.ms": 10,
        "check.crcs": True,
        "isolation.level": isolation,
    }
    records: Records = []
    with closing(confluent_kafka.Consumer(config)) as consumer:
        consumer.assign([TopicPartition(topic, 0, confluent_kafka.OFFSET_BEGINNING)])
        while (message := consumer.poll(PATIENCE)).error() is None:
            records.append((message.offset(), message.value()))
    assert message.error().code() == KafkaError._PARTITION_EOF
    return records


def await_end(move: Move, offset: int) -> None:
    """Kafka writes the markers of a transaction after it has answered the producer."""
    eventually(lambda: move.admin.list_offsets(move.topic)[move.topic, 0] == offset)


def test_batches_of_all_codecs_are_copied_byte_for_byte(move: Move) -> None:
    def send_with_each_codec() -> None:
        for codec in CODECS:
            producer = producer_for(move.old, compression_type=codec)
            for partition in (0, 1):
                fields = {"key": codec, "headers": {"shop": b"seoul"}, "partition": partition}
                send(producer, move.topic, [b"tea" * 100] * 20, **fields)

    move.create(partitions=2)
    send_with_each_codec()
    link = move.link()
    send_with_each_codec()
    link.wait_until_in_sync()

    for partition in (0, 1):
        move.assert_equal_logs(partition)
    assert len(read_all(move.new, move.topic)) == 200
    with move.copy.admin() as admin:
        assert admin.describe_topic(move.topic).id == move.admin.describe_topic(move.topic).id
    status = link.status(patience=PATIENCE)
    assert (status.state, str(status.lag), status.problems) == ("copying", "none", ())


def test_a_fail_over_aborts_only_the_open_transaction(move: Move) -> None:
    move.create()
    producer = producer_for(move.old, transactional_id=move.topic)
    transact(producer, move.topic, [b"committed"])
    transact(producer, move.topic, [b"aborted"], commit=False)
    producer.begin_transaction()
    send(producer, move.topic, [b"open"])
    write(move.old, move.topic, [b"plain"])
    link = move.link()

    move.assert_equal_logs()
    assert read_all(move.new, move.topic) == [(0, b"committed")]
    everything = read_all(move.new, move.topic, "read_uncommitted")
    assert values(everything) == [b"committed", b"aborted", b"open", b"plain"]
    with pytest.raises(LinkError, match="has an open transaction"):
        link.promote(writers_stopped=True)

    assert [one.first_offset for one in link.fail_over().aborted] == [4]
    producer.commit_transaction(PATIENCE)
    transact(producer_for(move.new, transactional_id=move.topic), move.topic, [b"new"])
    eventually(lambda: values(read_all(move.new, move.topic)) == [b"committed", b"plain", b"new"])
    eventually(lambda: b"open" in values(read_all(move.old, move.topic)))
    assert [record.value for record in link.lost_records()] == [b"open"]


def test_a_transaction_that_ends_later_ends_in_the_copy(move: Move) -> None:
    move.create()
    producer = producer_for(move.old, transactional_id=move.topic)
    producer.begin_transaction()
    send(producer, move.topic, [b"late"])
    link = move.link()
    assert read_all(move.new, move.topic) == []

    producer.commit_transaction(PATIENCE)
    await_end(move, 2)
    assert link.promote(writers_stopped=True).aborted == ()
    assert read_all(move.new, move.topic) == [(0, b"late")]


def test_a_topic_that_kafka_has_compacted_keeps_its_gaps(move: Move) -> None:
    config = {"cleanup.policy": "compact", "segment.ms": 1, "min.cleanable.dirty.ratio": 0}
    move.create(config=config)
    producer = producer_for(move.old, compression_type="lz4")
    for number in range(20):
        for key in ("hot", f"key-{number % 3}"):
            producer.produce(move.topic, b"%d" % number, key=key, timestamp=1000 * (number + 1))
        assert producer.flush(PATIENCE) == 0
    producer.produce(move.topic, None, key="key-0", timestamp=30_000)
    assert producer.flush(PATIENCE) == 0
    send(producer, move.topic, [b"last"], key="last")
    compacted = [(35, b"17"), (38, b"19"), (39, b"19"), (40, None), (41, b"last")]
    eventually(lambda: read_all(move.old, move.topic) == compacted, seconds=PATIENCE)

    link = move.link()
    assert read_all(move.new, move.topic) == compacted
    link.promote(writers_stopped=True)
    send(producer_for(move.new), move.topic, [b"new"], key="new")
    assert values(read_all(move.new, move.topic)) == [*values(compacted), b"new"]


@pytest.mark.parametrize("start", [10, 15, 20], ids=["at a batch", "within a batch", "at the end"])
def test_a_copy_starts_where_the_source_does(move: Move, start: int) -> None:
    move.create()
    write(move.old, move.topic, numbers(0, 10))
    write(move.old, move.topic, numbers(10, 20))
    move.admin.delete_records({(move.topic, 0): start})
    link = move.link()
    assert move.copy.topic(move.topic).offsets() == ((start, 20),)

    write(move.old, move.topic, numbers(20, 30))
    link.wait_until_in_sync()
    assert read_all(move.new, move.topic) == list(enumerate(numbers(start, 30), start))


def test_records_that_are_deleted_later_are_deleted_in_the_copy(move: Move) -> None:
    move.create()
    write(move.old, move.topic, numbers(0, 10))
    move.link()
    move.admin.delete_records({(move.topic, 0): 4})
    eventually(lambda: move.copy.topic(move.topic).offsets() == ((4, 10),))


def test_settings_and_partitions_follow_the_source(move: Move) -> None:
    copied = {"retention.ms": "123456789", "message.timestamp.type": "LogAppendTime"}
    local = {"unclean.leader.election.enable": "true", "leader.replication.throttled.replicas": "*"}
    move.create(config=copied | local)
    link = move.link()
    with move.copy.admin() as admin:
        settings = admin.describe_configs("topic", move.topic)
        assert {name: settings[name].value for name in copied} == copied
        assert all(settings[name].value != value for name, value in local.items())

        move.admin.alter_configs("topic", move.topic, {"retention.ms": None, "segment.ms": 99_999})
        move.admin.create_partitions(move.topic, 3)
        await_applied_at(move.source.port)
        write(move.old, move.topic, [b"tea"])
        link.wait_until_in_sync()
        settings = admin.describe_configs("topic", move.topic)
    assert (settings["retention.ms"].value, settings["segment.ms"].value) == ("604800000", "99999")
    assert move.copy.topic(move.topic).offsets() == ((0, 1), (0, 0), (0, 0))
    move.assert_equal_logs()


def test_a_topic_that_sets_everything_is_copied(move: Move) -> None:
    """Each setting of Kafka is either copied, belongs to the cluster, or is named in a note."""
    move.create()
    known = move.admin.describe_configs("topic", move.topic)
    everything = {name: entry.value for name, entry in known.items() if entry.value}
    move.admin.alter_configs("topic", move.topic, everything)
    await_applied_at(move.source.port)
    write(move.old, move.topic, [b"tea"])

    status = move.link().status(patience=PATIENCE)
    assert status.problems == ()
    move.assert_equal_logs()
    with move.copy.admin() as admin:
        here = admin.describe_configs("topic", move.topic)
    for name, value in everything.items():
        if name in here:
            assert here[name].value == value, name
        elif not name.startswith(("remote.", "local.retention.")):
            assert name in str(status.notes)


def test_group_offsets_keep_their_metadata(move: Move) -> None:
    def member_of(servers: str) -> closing[confluent_kafka.Consumer]:
        config = {"bootstrap.servers": servers, "group.id": move.topic}
        return closing(confluent_kafka.Consumer(config))

    move.create()
    write(move.old, move.topic, numbers(0, 10))
    link = move.link()
    move.admin.alter_group_offsets("another", {(move.topic, 0): 1})
    for offset, metadata in ((3, "차"), (3, "tea"), (10, "all")):
        with member_of(move.old) as consumer:
            position = TopicPartition(move.topic, 0, offset, metadata, 0)
            consumer.commit(offsets=[position], asynchronous=False)
        link.wait_until_in_sync()
        with member_of(move.new) as consumer:
            (found,) = consumer.committed([TopicPartition(move.topic, 0)], PATIENCE)
        assert (found.offset, found.metadata, found.leader_epoch) == (offset, metadata, 0)
    assert list(move.copy.groups()) == [move.topic]


@pytest.mark.parametrize("retried", [(), (0, 50)], ids=["finished", "unfinished"])
def test_a_queue_moves_with_its_finished_jobs(move: Move, retried: tuple[int, ...]) -> None:
    """Kafka's start offset trails even behind a queue that has finished all its jobs."""
    move.create()
    write(move.old, move.topic, numbers(0, 100))
    with pabal.Queue(move.old, move.topic, group=move.topic) as queue:
        jobs: list[pabal.Job] = []
        eventually(lambda: jobs.extend(queue.poll(0.1, 100)) or len(jobs) == 100, seconds=PATIENCE)
        for job in jobs:
            (job.release if job.offset in retried else job.accept)()
        assert queue.flush()
    move.link().promote(writers_stopped=True)

    again: list[pabal.Job] = []
    with move.copy.queue(move.topic, group=move.topic) as queue:
        queue.run(again.append, until_empty=True)
    assert sorted((job.offset, job.delivery_count) for job in again) == [(n, 2) for n in retried]
    with move.copy.admin() as admin:
        start = admin.describe_configs("group", move.topic)["share.auto.offset.reset"]
    assert start.value == "earliest"


# Joins the topic's group, reads so many values, commits and leaves.
Consume = Callable[[KafkaReference, str, str, int], list[bytes]]


def by_librdkafka(protocol: str) -> Consume:
    def consume(_: KafkaReference, servers: str, topic: str, total: int) -> list[bytes]:
        config = {
            "bootstrap.servers": servers,
            "group.id": topic,
            "group.protocol": protocol,
            "auto.offset.reset": "earliest",
            # At its close, librdkafka may commit the offsets of markers behind unread records.
            "enable.auto.commit": False,
        }
        with closing(confluent_kafka.Consumer(config)) as consumer:
            consumer.subscribe([topic])
            messages = consumer.consume(total, PATIENCE)
            consumer.commit(messages[-1], asynchronous=False)
            return [message.value() for message in messages]

    return consume


def by_kafka_python(_: KafkaReference, servers: str, topic: str, total: int) -> list[bytes]:
    consumer = kafka_python.KafkaConsumer(
        topic,
        bootstrap_servers=servers,
        group_id=topic,
        auto_offset_reset="earliest",
        isolation_level="read_committed",
        consumer_timeout_ms=PATIENCE * 1000,
    )
    with closing(consumer):
        return [next(consumer).value for _ in range(total)]


def by_java(protocol: str) -> Consume:
    def consume(kafka: KafkaReference, servers: str, topic: str, total: int) -> list[bytes]:
        done = kafka.tool(
            CONSOLE_CONSUMER,
            *("--bootstrap-server", servers, "--topic", topic, "--group", topic),
            *("--from-beginning", "--isolation-level", "read_committed"),
            *("--max-messages", str(total), "--timeout-ms", "60000"),
            *("--command-property", f"group.protocol={protocol}"),
        )
        assert done.returncode == 0, done.stderr
        return [line.encode() for line in done.stdout.splitlines() if line.isdigit()]

    return consume


def by_pabal(_: KafkaReference, servers: str, topic: str, total: int) -> list[bytes]:
    with pabal.Consumer(
        topic,
        bootstrap_servers=servers,
        group_id=topic,
        auto_offset_reset="earliest",
        isolation_level="read_committed",
    ) as consumer:
        return [record.value for record in read(consumer, total, PATIENCE)]


CONSUMERS = {
    "librdkafka-classic": by_librdkafka("classic"),
    "librdkafka-consumer": by_librdkafka("consumer"),
    "kafka-python": by_kafka_python,
    "java-classic": by_java("classic"),
    "java-consumer": by_java("consumer"),
    "pabal": by_pabal,
}


@pytest.mark.parametrize("client", CONSUMERS)
def test_a_group_moves_without_repeating_or_skipping(
    kafka: KafkaReference, move: Move, client: str
) -> None:
    consume = CONSUMERS[client]
    move.create()
    producer = producer_for(move.old, transactional_id=move.topic)
    transact(producer, move.topic, numbers(0, 10))
    transact(producer, move.topic, [b"999"], commit=False)
    transact(producer, move.topic, numbers(10, 20))
    await_end(move, 24)
    link = move.link()
    received = consume(kafka, move.old, move.topic, 7)
    assert move.admin.list_group_offsets(move.topic) == {(move.topic, 0): 7}

    link.wait_until_in_sync()
    link.fail_over()
    write(move.new, move.topic, numbers(20, 30))
    # The control record of the fail-over lies between the values 19 and 20.
    assert move.copy.topic(move.topic).offsets() == ((0, 35),)
    received += consume(kafka, move.new, move.topic, 23)
    assert received == numbers(0, 30)


def test_new_producers_are_not_taken_for_those_of_the_source(kafka: KafkaReference) -> None:
    """Two new clusters give out the same producer ids, and sequences start at zero in both."""
    with kafka.broker(KAFKA_SETTINGS) as broker, small_cluster() as copy:
        for value in numbers(0, 3):
            send(producer_for(broker.bootstrap_servers), "orders", [value])
        copy.link(broker.bootstrap_servers).promote(writers_stopped=True)
        servers = copy.bootstrap_servers
        send(producer_for(servers), "orders", [b"3"])
        transact(producer_for(servers, transactional_id="shop"), "orders", [b"4"])
        with closing(kafka_python.KafkaProducer(bootstrap_servers=servers)) as producer:
            producer.send("orders", b"5").get(PATIENCE)
        eventually(lambda: values(read_all(servers, "orders")) == numbers(0, 6))


@contextmanager
def writing(servers: str, topic: str) -> Iterator[None]:
    """Writes the numbers from zero on while the block runs."""
    ended = threading.Event()

    def write_until_ended() -> None:
        with pabal.Producer(servers) as producer:
            for number in count():
                producer.send(topic, b"%d" % number).result(PATIENCE)
                if ended.is_set():
                    return

    with ThreadPoolExecutor() as pool:
        writer = pool.submit(write_until_ended)
        try:
            yield
        finally:
            ended.set()
            writer.result()


def test_a_promotion_needs_writers_that_have_stopped(move: Move) -> None:
    move.create()
    link = move.link()
    with pytest.raises(LinkError, match=r"cannot be sealed.*writers_stopped"):
        link.promote()
    with writing(move.old, move.topic):
        eventually(lambda: move.copy.topic(move.topic).offsets()[0][1] > 0)
        with pytest.raises(LinkError, match="is still growing"):
            link.promote(writers_stopped=True)
    with pytest.raises(pabal.errors.PolicyViolationError):
        write(move.new, move.topic, [b"too early"])

    assert str(link.promote(writers_stopped=True).missing) == "none"
    write(move.new, move.topic, [b"new"])
    assert values(read_all(move.new, move.topic)) == [
        *values(read_all(move.old, move.topic)),
        b"new",
    ]


def test_the_copy_goes_on_in_a_new_leader_epoch(move: Move) -> None:
    move.create()
    write(move.old, move.topic, numbers(0, 10))
    link = move.link()
    move.source.stop()
    status = link.status()
    move.source.start()
    assert (status.state, status.lag.is_exact) == ("disconnected", False)

    write(move.old, move.topic, numbers(10, 20))
    link.wait_until_in_sync()
    move.assert_equal_logs()
    epochs = move.source.log_dir / f"{move.topic}-0" / "leader-epoch-checkpoint"
    eventually(lambda: epochs.read_text().splitlines()[1] == "2")


def test_kafka_opens_the_directory_of_a_copy(kafka: KafkaReference, move: Move) -> None:
    move.create()
    producer = producer_for(move.old, transactional_id=move.topic, transaction_timeout_ms=600_000)
    transact(producer, move.topic, [b"committed"])
    producer.begin_transaction()
    send(producer, move.topic, [b"open"])
    move.admin.alter_group_offsets(move.topic, {(move.topic, 0): 1})

    # The copy needs another cluster id than the source.
    with kafka.broker(KAFKA_SETTINGS, cluster_id="MkU3OEVBNTcwNTJENDM2Qg", start=False) as broker:
        servers = broker.bootstrap_servers
        with broker.replaced_by_pabal(), pabal.Admin(servers) as admin:
            link = admin.create_link("old", move.old, topics=move.topic, groups=move.topic)
            link.wait_until_in_sync()
        broker.start()
        assert values(read_all(servers, move.topic)) == [b"committed"]
        assert values(read_all(servers, move.topic, "read_uncommitted")) == [b"committed", b"open"]

        with broker.replaced_by_pabal(), pabal.Admin(servers) as admin:
            admin.links()["old"].fail_over()
            write(servers, move.topic, [b"by pabal"])
        broker.start()
        write(servers, move.topic, [b"by Kafka"])
        assert values(read_all(servers, move.topic)) == [b"committed", b"by pabal", b"by Kafka"]
        with pabal.Admin(servers) as admin:
            assert admin.list_group_offsets(move.topic) == {(move.topic, 0): 1}
    producer.abort_transaction(PATIENCE)
