"""The share consumers of confluent-kafka and Java run against pabal, with ACLs and quotas."""

import re
from pathlib import Path

import pytest
from confluent_kafka import AcknowledgeType, KafkaError, KafkaException, ShareConsumer

import pabal
from support.clients_world import eventually

CONFIG = {
    "offsets.topic.num.partitions": 1,
    "share.coordinator.state.topic.num.partitions": 1,
    "transaction.state.log.num.partitions": 1,
    "group.share.delivery.count.limit": 3,
    "quota.window.num": 2,
    "pabal.metrics.max.group.offsets": 1000,  # With ACLs, only this lets metrics name groups.
}


@pytest.fixture(scope="module")
def cluster():
    security = pabal.Security(users={"alice": "secret"}, mechanism="PLAIN", tls=False)
    with pabal.Cluster(config=CONFIG, security=security) as running:
        running.allow("alice", "consume", topic="*", group="*")
        yield running


@pytest.fixture
def name(cluster, request):
    """The name of a new topic, and of a group that reads it from the start."""
    name = re.sub(r"\W", "-", request.node.name)
    cluster.create_topic(name)
    configure(cluster, "group", name, {"share.auto.offset.reset": "earliest"})
    return name


def configure(cluster, kind, name, settings):
    with cluster.admin() as admin:
        admin.alter_configs(kind, name, settings)


def send(cluster, topic, *values, **settings):
    with cluster.producer(**settings) as producer:
        producer.send_many(topic, values).result()


def worker(cluster, name, mode="explicit"):
    settings = {"group.id": name, "share.acknowledgement.mode": mode, "fetch.wait.max.ms": 50}
    consumer = ShareConsumer(cluster.client_settings("alice", "librdkafka") | settings)
    consumer.subscribe([name])
    return consumer


def take(consumer, count, decide=None):
    """Returns the values and delivery counts of so many jobs; ``decide`` acknowledges each."""
    taken = []

    def has_enough():
        for job in consumer.poll(0.1):
            assert job.error() is None
            taken.append((job.value().decode(), job.delivery_count()))
            if decide:
                consumer.acknowledge(job, decide(job))
        if decide:
            assert not any(consumer.commit_sync().values())
        return len(taken) >= count

    eventually(has_enough, "the jobs do not arrive")
    return taken


def accept(_job):
    return AcknowledgeType.ACCEPT


def test_confluent_kafka_accepts_releases_and_rejects(cluster, name):
    send(cluster, name, "ACCEPT", "RELEASE", "REJECT")
    with worker(cluster, name) as consumer:
        taken = take(consumer, 5, lambda job: AcknowledgeType[job.value().decode()])
        assert taken == [
            ("ACCEPT", 1),
            ("RELEASE", 1),
            ("REJECT", 1),
            ("RELEASE", 2),
            ("RELEASE", 3),
        ]
        send(cluster, name, "next")
        assert take(consumer, 1, accept) == [("next", 1)]


def test_confluent_kafka_accepts_with_its_next_poll_and_releases_when_it_closes(cluster, name):
    with worker(cluster, name, "implicit") as consumer:
        for value in ("done", "left"):
            send(cluster, name, value)
            assert take(consumer, 1) == [(value, 1)]
    with worker(cluster, name) as consumer:
        assert take(consumer, 1, accept) == [("left", 2)]


def test_confluent_kafka_learns_that_its_lock_has_expired(cluster, name):
    send(cluster, name, "slow")
    with worker(cluster, name) as slow, worker(cluster, name) as other:
        take(slow, 1)
        cluster.clock.advance(30)
        assert take(other, 1) == [("slow", 2)]
        slow.acknowledge_offset(name, 0, 0)
        (failure,) = slow.commit_sync().values()
        assert failure.args[0].code() == KafkaError.INVALID_RECORD_STATE


@pytest.mark.parametrize("level", ["read_committed", "read_uncommitted"])
def test_confluent_kafka_reads_transactions(cluster, name, level):
    configure(cluster, "group", name, {"share.isolation.level": level})
    with cluster.producer(transactional_id=name) as producer:
        for end in ("abort", "commit") * 2:
            producer.begin_transaction()
            producer.send(name, end).result()
            getattr(producer, f"{end}_transaction")()
    expected = ["commit"] * 2 if level == "read_committed" else ["abort", "commit"] * 2
    with worker(cluster, name) as consumer:
        assert take(consumer, len(expected), accept) == [(value, 1) for value in expected]


def test_transaction_markers_do_not_stay_in_flight(cluster, name):
    """librdkafka reports no gaps for a response without records."""

    def is_finished():
        assert not consumer.poll(0.05)
        return f'lag_records{{group="{name}",topic="{name}"}} 0\n' in cluster.broker(0).metrics()

    with worker(cluster, name) as consumer:
        with cluster.producer(transactional_id=name) as producer, producer.transaction():
            producer.send(name, "job")
            take(consumer, 1, accept)
        with cluster.admin() as admin:
            eventually(lambda: admin.list_offsets(name)[name, 0] == 2)
        eventually(is_finished, "the marker holds up the partition")


def test_compacted_offsets_do_not_stall_a_partition(cluster, name):
    """The holes within and between batches are wider than the limit of locks."""
    configure(cluster, "group", name, {"share.partition.max.record.locks": 100})
    configure(cluster, "topic", name, {"cleanup.policy": "compact", "segment.ms": 600_000})
    kept = [f"kept-{number}" for number in range(3)]
    with cluster.producer() as producer:
        for value in kept:
            for values in (["old"] * 150, ["old"] * 150 + [value] + ["old"] * 150):
                producer.send_many(name, values, keys=values).result()
        cluster.clock.advance(minutes=20)
        producer.send(name, "last", key="last")
    cluster.clock.advance(minutes=10)
    with worker(cluster, name) as consumer:
        assert take(consumer, 5, accept) == [(value, 1) for value in [*kept, "old", "last"]]


@pytest.mark.parametrize("resource", ["group", "topic"])
def test_confluent_kafka_reports_a_missing_right(cluster, name, resource):
    send(cluster, name, "secret")
    cluster.deny("alice", "read", **{resource: name})
    with worker(cluster, name) as consumer, pytest.raises(KafkaException) as raised:
        take(consumer, 1)
    assert raised.value.args[0].name() == f"{resource.upper()}_AUTHORIZATION_FAILED"


def test_confluent_kafka_gets_each_job_once_under_a_quota(cluster, name):
    values = [str(number) * 100_000 for number in range(8)]
    send(cluster, name, *values, batch_size=1)
    with cluster.admin() as admin:
        admin.alter_quotas({"user": "alice"}, {"consumer_byte_rate": 500_000})
        with worker(cluster, name) as consumer:
            assert take(consumer, len(values), accept) == [(value, 1) for value in values]
        admin.alter_quotas({"user": "alice"}, {"consumer_byte_rate": None})
    assert re.search(r'quota="consumer_byte_rate"} [1-9]', cluster.broker(0).metrics())


def run_java(kafka, cluster, name, count, *settings):
    program = Path(__file__).with_name("ShareJobs.java")
    arguments = [program, cluster.client_properties("alice"), name, name, count, *settings]
    return kafka.tool(*map(str, arguments))


@pytest.mark.reference
@pytest.mark.parametrize("mode", ["batch_optimized", "record_limit"])
def test_java_accepts_releases_rejects_and_renews(kafka, cluster, name, mode):
    send(cluster, name, "accept", "release", "reject", "renew", compression="zstd")
    done = run_java(kafka, cluster, name, 7, f"share.acquire.mode={mode}", "max.poll.records=1")
    assert done.returncode == 0, done.stderr
    expected = "accept 1, reject 1, release 1, release 2, release 3, renew 1, renew 1"
    assert sorted(done.stdout.splitlines()) == expected.split(", ")


@pytest.mark.reference
def test_java_reports_a_missing_right(kafka, cluster, name):
    send(cluster, name, "accept")
    cluster.deny("alice", "read", topic=name)
    assert "TopicAuthorizationException" in run_java(kafka, cluster, name, 1).stderr
