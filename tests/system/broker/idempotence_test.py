"""An idempotent producer's batches are stored once and in order, whatever is refused or deleted."""

import random

import confluent_kafka
import pytest

import pabal
from support.batches import record_batch
from support.clients_world import eventually, read
from support.seed import SEED
from support.wire import Wire

DAY = 86_400_000
RETRY = "not_enough_replicas"


@pytest.fixture(scope="module")
def cluster():
    with pabal.Cluster(brokers=2, config={"pabal.shards": 2}) as started:
        yield started


def connect(broker):
    return Wire(int(broker.address.rpartition(":")[2]))


def batch(cluster, sequence, *, count=1, size=1, age=0, **fields):
    values = [b"%*d" % (size, sequence + index) for index in range(count)]
    fields = {"producer_id": 7_000, "producer_epoch": 0, "sequence": sequence, **fields}
    return record_batch(values, cluster.clock.timestamp() - age, **fields)


def send(wire, topic, *batches):
    """Has all batches in flight at once, and returns their errors."""
    with wire.together():
        for records in batches:
            data = [{"name": topic, "partition_data": [{"index": 0, "records": records}]}]
            wire.post("produce", 9, acks=-1, timeout=30_000, topic_data=data)
    answers = [wire.answer("produce", 9, later=later) for later in reversed(range(len(batches)))]
    return [each["responses"][0]["partition_responses"][0]["error_code"] for each in answers]


def create(cluster, name, *, replicas=1, config=None):
    """A topic that the first broker leads, with a record of another producer."""
    with cluster.admin() as admin:
        ids = [broker.id for broker in cluster.brokers[:replicas]]
        admin.create_topic(name, replicas=[ids], config=config)
    with cluster.producer() as producer:
        producer.send(name, b"-1").result(30)


def stored(cluster, topic):
    ((_, end),) = cluster.topic(topic).offsets()
    with cluster.consumer(topic, auto_offset_reset="earliest") as consumer:
        values = [int(record.value) for record in read(consumer, end)]
    return [value for value in values if value >= 0]


def test_a_batch_for_an_unknown_topic_is_not_overtaken(cluster):
    first, second = batch(cluster, 0), batch(cluster, 1)
    with connect(cluster.brokers[0]) as wire:
        assert send(wire, "late", first) == ["unknown_topic_or_partition"]
        create(cluster, "late")
        assert send(wire, "late", second) == ["unknown_topic_or_partition"]
        assert send(wire, "late", first, second) == ["none", "none"]
    assert stored(cluster, "late") == [0, 1]


def test_a_batch_that_a_follower_refused_is_not_overtaken_on_another_connection(cluster):
    create(cluster, "moved", replicas=2)
    first, second = batch(cluster, 0), batch(cluster, 1)
    with connect(cluster.brokers[1]) as wire:
        assert send(wire, "moved", first) == ["not_leader_or_follower"]
        cluster.move_leader("moved")
        wire.reconnect()
        assert send(wire, "moved", second) == ["not_leader_or_follower"]
        assert send(wire, "moved", first, second) == ["none", "none"]
    assert stored(cluster, "moved") == [0, 1]


def test_a_refusal_is_forgotten_once_another_leader_has_taken_the_batch(cluster):
    create(cluster, "taken", replicas=2)
    with connect(cluster.brokers[0]) as leader, connect(cluster.brokers[1]) as follower:
        assert send(follower, "taken", batch(cluster, 0)) == ["not_leader_or_follower"]
        assert send(leader, "taken", batch(cluster, 0)) == ["none"]
        cluster.move_leader("taken")
        assert send(follower, "taken", batch(cluster, 1)) == ["none"]


@pytest.mark.parametrize("replicated", [1, 2, 3])
def test_refusals_are_remembered_until_all_their_batches_have_arrived(cluster, replicated):
    topic = f"partly-taken-{replicated}"
    create(cluster, topic, replicas=2)
    batches = [batch(cluster, sequence) for sequence in range(5)]
    with connect(cluster.brokers[0]) as leader, connect(cluster.brokers[1]) as follower:
        assert set(send(follower, topic, *batches[:4])) == {"not_leader_or_follower"}
        assert set(send(leader, topic, *batches[:replicated])) == {"none"}
        cluster.move_leader(topic)
        assert send(follower, topic, batches[4]) == ["not_leader_or_follower"]
        assert set(send(follower, topic, *batches[replicated:])) == {"none"}
        assert send(follower, topic, batch(cluster, 6)) == ["out_of_order_sequence_number"]
    assert stored(cluster, topic) == [0, 1, 2, 3, 4]


def test_a_batch_that_is_split_for_its_size_is_not_overtaken(cluster):
    create(cluster, "split", config={"max.message.bytes": 1000})
    large = batch(cluster, 0, count=2, size=600)
    with connect(cluster.brokers[0]) as wire:
        assert send(wire, "split", large, batch(cluster, 2)) == ["message_too_large", RETRY]
        send(wire, "split", *(batch(cluster, sequence) for sequence in range(3)))
    assert stored(cluster, "split") == [0, 1, 2]


@pytest.mark.parametrize("retried", [[0, 1, 2], [1, 2]], ids=["first is late", "topic is new"])
def test_an_empty_log_takes_a_later_sequence_number_only_as_a_retry(cluster, retried):
    topic = cluster.create_topic(f"empty-{retried[0]}")
    with connect(topic.leader()) as wire:
        assert send(wire, topic.name, batch(cluster, 1), batch(cluster, 2)) == [RETRY, RETRY]
        send(wire, topic.name, *(batch(cluster, sequence) for sequence in retried))
    assert stored(cluster, topic.name) == retried


def test_librdkafka_goes_on_when_its_topic_is_created_again(cluster):
    settings = {"enable.idempotence": True, "retry.backoff.ms": 10}
    producer = confluent_kafka.Producer(settings | {"bootstrap.servers": cluster.bootstrap_servers})
    errors = []
    with cluster.admin() as admin:
        for value in range(2):
            admin.create_topic("again", replicas=[[cluster.brokers[0].id]])
            producer.produce("again", str(value), on_delivery=lambda error, _: errors.append(error))
            assert producer.flush(30) == 0
            assert stored(cluster, "again") == [value]
            cluster.delete_topic("again")
    assert errors == [None, None]


def test_a_producer_that_gives_the_refused_batch_up_goes_on(cluster):
    create(cluster, "given-up")
    with connect(cluster.brokers[0]) as wire:
        send(wire, "given-up", batch(cluster, 0, damage=True))
        assert send(wire, "given-up", *[batch(cluster, 1)] * 4) == [RETRY, RETRY, RETRY, "none"]


def test_producers_that_retry_in_order_leave_no_hole(cluster):
    chance, producer_count, batch_count = random.Random(SEED), 40, 6
    create(cluster, "random")
    with connect(cluster.brokers[0]) as wire:
        for producer in range(8_000, 8_000 + producer_count):
            pending = list(range(batch_count))
            while pending:
                if chance.random() < 0.4:
                    cluster.fail("Produce", error=pabal.errors.NotEnoughReplicasError, times=1)
                flight = pending[: chance.randint(1, 5)]
                batches = [
                    batch(
                        cluster,
                        sequence,
                        size=chance.choice([1, 4200]),
                        producer_id=producer,
                        damage=chance.random() < 0.3,
                    )
                    for sequence in flight
                ]
                errors = send(wire, "random", *batches)
                taken = errors.count("none")
                assert errors[:taken] == ["none"] * taken
                del pending[:taken]
    assert stored(cluster, "random") == list(range(batch_count)) * producer_count


@pytest.mark.parametrize("ending", ["stop", "kill"])
def test_a_backfill_expires_by_the_time_of_its_append(ending):
    config = {"producer.id.expiration.ms": 3_600_000}
    with pabal.Cluster(config=config) as cluster, cluster.admin() as admin:
        (broker,) = cluster.brokers
        cluster.create_topic("old")
        backfill = batch(cluster, 0, age=2 * DAY)
        for _ in range(3):
            with connect(broker) as wire:
                assert send(wire, "old", backfill) == ["none"]
            getattr(broker, ending)()
            broker.start()
            cluster.clock.advance(minutes=10)
        assert stored(cluster, "old") == [0]
        # The replay after a kill counts as an append.
        cluster.clock.advance(minutes=40 if ending == "stop" else 60)
        assert admin.describe_producers([("old", 0)]) == {("old", 0): ()}


@pytest.mark.parametrize("ending", ["stop", "kill"])
@pytest.mark.parametrize("segments", ["kept", "removed"])
def test_a_transaction_stays_open_when_its_records_are_deleted(ending, segments):
    config = {"log.retention.check.interval.ms": 20 if segments == "removed" else 300_000}
    with pabal.Cluster(config=config) as cluster, cluster.admin() as admin:
        (broker,) = cluster.brokers
        cluster.create_topic("open", config={"segment.ms": 1000})
        with cluster.producer(transactional_id="till") as producer, producer.transaction():
            producer.send("open", b"0").result(30)
            with connect(broker) as wire:
                for minutes in (1, 2, 3):
                    plain = record_batch([b"1"], cluster.clock.timestamp() + minutes * 60_000)
                    assert send(wire, "open", plain) == ["none"]
            admin.delete_records({("open", 0): 3})
            if segments == "removed":
                eventually(lambda: len(list(broker.directory.glob("open-0/*.log"))) == 1)
            before = admin.describe_producers([("open", 0)])
            getattr(broker, ending)()
            broker.start()
            assert admin.describe_producers([("open", 0)]) == before
            assert producer.send("open", b"2").result(30).offset == 4


@pytest.mark.parametrize("slots", [1000, 0], ids=["with fetch sessions", "without"])
def test_the_followers_confirm_a_retry_in_a_transaction(slots):
    config = {"max.incremental.fetch.session.cache.slots": slots}
    with pabal.Cluster(brokers=3, config=config) as cluster:
        topic = cluster.create_topic("orders", partitions=1)
        with cluster.producer(transactional_id="shop") as producer, producer.transaction():
            with cluster.lose_response("Produce"):
                assert producer.send("orders", "tea").result().offset == 0
            assert producer.send("orders", "cake").result().offset == 1
        assert topic.read().values == ["tea", "cake"]
