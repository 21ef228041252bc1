"""Ordinary tests of the planted bugs, with careless clients of their own and the default marker."""

import asyncio
import inspect
import time
import uuid
from contextlib import closing

import pytest
import services
import with_aiokafka as aiokafka
import with_confluent as confluent
import with_kafka_python as kafka_python
from confluent_kafka import Consumer, KafkaError, Producer

pytestmark = [
    pytest.mark.pabal_faults,
    pytest.mark.parametrize("wrong", [True, False], ids=["wrong", "corrected"]),
]
VALUES = [b"1", b"2", b"3", b"4"]


def each(*applications):
    return pytest.mark.parametrize("application", applications)


@pytest.fixture
def servers(pabal_cluster, pabal_topic_factory):
    pabal_topic_factory("in")
    pabal_topic_factory("out")
    return pabal_cluster.bootstrap_servers


def call(application, *arguments):
    result = application(*arguments)
    return asyncio.run(result) if inspect.iscoroutine(result) else result


def put_in(servers, idempotent=False):
    producer = Producer({"bootstrap.servers": servers, "enable.idempotence": idempotent})
    producer.list_topics("in", timeout=30)
    for value in VALUES:
        producer.produce("in", value)
    assert producer.flush(30) == 0


def take_out(servers, until_last=False):
    settings = {"group.id": str(uuid.uuid4()), "auto.offset.reset": "earliest"}
    settings |= {"enable.partition.eof": not until_last, "fetch.wait.max.ms": 100}
    with closing(Consumer({"bootstrap.servers": servers, **settings})) as consumer:
        consumer.subscribe(["out"])
        values = []
        while (message := consumer.poll(20)) is not None:
            if not message.error():
                values.append(message.value())
            elif message.error().code() == KafkaError._PARTITION_EOF:
                break
            if until_last and VALUES[-1] in values:
                break
        return values


@each(
    confluent.no_idempotence,
    confluent.impatient_flush,
    confluent.ignored_delivery_errors,
    confluent.abort_without_retry,
    kafka_python.retry_by_hand,
    kafka_python.aborted_and_forgotten,
    aiokafka.resending_after_a_time_out,
)
def test_writes_once(servers, application, wrong):
    call(application, servers, VALUES, wrong)
    assert take_out(servers) == VALUES


@each(
    confluent.reordering,
    kafka_python.too_few_retries,
    aiokafka.no_acknowledgement,
    pytest.param(confluent.leader_alone, marks=pytest.mark.pabal_cluster(brokers=3)),
)
def test_writes_in_order(servers, application, wrong):
    call(application, servers, VALUES, wrong)
    assert list(dict.fromkeys(take_out(servers))) == VALUES


@each(
    confluent.silence_as_the_end,
    confluent.buffer_kept_over_rebalance,
    confluent.buffer_dropped_after_auto_commit,
    kafka_python.one_poll_for_everything,
    kafka_python.unhandled_commit_error,
    aiokafka.counting_twice_with_auto_commit,
)
def test_reads_once(servers, application, wrong):
    put_in(servers)
    assert call(application, servers, len(VALUES), wrong) == VALUES


@each(confluent.offsets_forgotten)
def test_reads_once_in_an_unclear_role(servers, application, wrong):
    put_in(servers, idempotent=True)
    assert application(servers, len(VALUES), wrong) == VALUES


@each(aiokafka.reading_uncommitted)
def test_reads_its_own_records(servers, application, wrong):
    assert call(application, servers, VALUES, wrong) == VALUES


@each(confluent.abort_without_rewind)
def test_copies_once(servers, application, wrong):
    put_in(servers)
    call(application, servers, len(VALUES), wrong)
    assert take_out(servers) == VALUES


@each(confluent.commit_before_delivery, confluent.auto_commit_before_delivery)
def test_a_child_copies_all(servers, pabal_application, application, wrong):
    put_in(servers)
    pabal_application(application, servers, wrong)
    assert set(take_out(servers, until_last=True)) == set(VALUES)


@each(aiokafka.offsets_outside_the_transaction)
def test_a_child_copies_once(servers, pabal_application, application, wrong):
    put_in(servers)
    pabal_application(application, servers, wrong, restarts=3)
    assert take_out(servers, until_last=True) == VALUES


@each(
    confluent.auto_commit_with_a_buffer,
    kafka_python.duplicates_known_only_in_memory,
    aiokafka.commit_before_processing,
)
def test_a_child_stores_once(
    servers, pabal_cluster, pabal_application, tmp_path, application, wrong
):
    put_in(servers)
    (file := tmp_path / "stored").touch()
    child = pabal_application(application, servers, len(VALUES), file, wrong)
    pabal_cluster.wait_until(lambda: VALUES[-1] in file.read_bytes())
    child.kill()
    assert file.read_bytes().split() == VALUES


@each(confluent.unchecked_delivery, confluent.rarely_unchecked_delivery)
def test_writes_all(servers, pabal_cluster, application, wrong):
    application(servers, VALUES, wrong)
    pabal_cluster.topic("out").assert_count(len(VALUES), timeout=5)


@pytest.fixture
def feed(pabal_cluster, pabal_topic_factory):
    """Writes 1 to 6 into two partitions."""
    numbers = pabal_topic_factory("in", partitions=2)
    pabal_topic_factory("out")

    def write():
        numbers.write(["1", "2", "3"], partition=0)
        numbers.write(["4", "5", "6"], partition=1)

    return write


@pytest.fixture
def copier(pabal_cluster, pabal_application, feed, application, wrong):
    pabal_application(application, pabal_cluster.bootstrap_servers, wrong)
    pabal_cluster.group("app").wait_until_listening()


@each(
    services.rest_of_the_batch_committed_at_shutdown,
    services.commit_in_the_signal_handler,
    services.queue_not_drained_at_shutdown,
    services.delivery_error_only_logged,
    services.commit_in_finally,
    services.going_on_after_three_attempts,
    services.later_delivery_commits_a_failed_one,
    services.early_commit_of_one_record,
    services.empty_poll_not_expected,
    aiokafka.cancelled_work_committed,
    aiokafka.skipped_after_a_new_assignment,
)
def test_the_service_of_a_fixture_copies_all(pabal_cluster, copier, feed):
    feed()
    pabal_cluster.group("app").wait_until_committed()
    assert set(map(int, pabal_cluster.topic("out").read().values)) == set(range(1, 7))


@each(
    services.whole_batch_committed_after_each_record,
    services.buffer_dropped_at_revoke,
    services.buffer_dropped_at_shutdown,
)
def test_a_service_copies_what_trickles_in(
    servers, pabal_cluster, pabal_application, application, wrong
):
    pabal_application(application, servers, wrong)
    pabal_cluster.group("app").wait_until_listening()
    for number in "123":
        pabal_cluster.topic("in").write([number])
        time.sleep(0.1)  # Longer than the service waits for a batch.
    pabal_cluster.group("app").wait_until_committed()
    assert set(map(int, pabal_cluster.topic("out").read().values)) == {1, 2, 3}


@each(services.urgent_record_committed_first)
def test_a_service_copies_slow_input(servers, pabal_cluster, pabal_application, application, wrong):
    pabal_application(application, servers, wrong)
    pabal_cluster.group("app").wait_until_listening()
    for value in VALUES:
        pabal_cluster.topic("in").write([value])
        time.sleep(0.1)  # Longer than the service waits for a batch.
    pabal_cluster.wait_until(lambda: len(set(pabal_cluster.topic("out").read().values)) == 4)


@each(services.position_saved_without_a_flush)
def test_a_job_writes_all(servers, pabal_cluster, pabal_application, tmp_path, application, wrong):
    (path := tmp_path / "position").write_text("1")
    pabal_application(application, servers, path, wrong).wait()
    assert set(map(int, pabal_cluster.topic("out").read().values)) == set(range(1, 7))


@each(
    services.cache_kept_for_a_lost_partition,
    services.offsets_loaded_only_at_the_start,
    services.all_buffers_dropped_with_one_partition,
)
def test_a_service_adds_up(pabal_cluster, pabal_application, feed, tmp_path, application, wrong):
    feed()
    with closing(services.database_at(path := tmp_path / "totals")) as database:
        pabal_application(application, pabal_cluster.bootstrap_servers, path, wrong)
        pabal_cluster.group("app").wait_until_committed()
        assert [services.stored(database, partition)[0] for partition in (0, 1)] == [6, 15]


@each(services.cache_of_alternating_keys)
def test_a_service_adds_up_by_key(pabal_cluster, pabal_application, tmp_path, application, wrong):
    numbers = pabal_cluster.create_topic("in", 2)
    for partition in (0, 1):
        numbers.write(map(str, range(partition, 12, 2)), partition=partition)
    with closing(services.database_at(path := tmp_path / "totals")) as database:
        pabal_application(application, pabal_cluster.bootstrap_servers, path, wrong)
        pabal_cluster.group("app").wait_until_committed()
        assert [services.stored(database, key)[0] for key in range(4)] == [12, 15, 18, 21]
