"""An imitated release accepts and refuses the settings and writes that the real one does.

``make check-releases`` runs the same tests on real brokers.
"""

import os
import uuid
from contextlib import nullcontext

import pytest

import pabal
from pabal import errors
from support.clients_world import eventually
from system.conformance.releases import SETTINGS, real_broker

NO_LIMIT = str(2**63 - 1)
# For a value of a topic's setting, the first and the last release that accept it.
ACCEPTED = {
    ("segment.bytes", "14"): ("3.3", "4.0"),
    ("segment.bytes", "13"): None,
    ("remote.storage.enable", "false"): ("3.3", "4.4"),
    ("local.retention.ms", "-2"): ("3.3", "4.4"),
    ("local.retention.bytes", "1000"): ("3.3", "4.4"),
    ("local.retention.ms", "-3"): None,
    ("local.retention.ms", "soon"): None,
    ("remote.log.copy.disable", "false"): ("3.9", "4.4"),
    ("remote.copy.lag.ms", "0"): ("4.4", "4.4"),
    ("message.format.version", "3.0-IV1"): ("3.3", "3.9"),
    ("message.downconversion.enable", "true"): ("3.3", "3.9"),
    ("message.downconversion.enable", "maybe"): None,
    ("message.timestamp.difference.max.ms", NO_LIMIT): ("3.3", "3.9"),
}
RELEASES = ["3.3", "3.6", "3.7", "3.9", "4.0", "4.1", "4.4"]
REAL = [
    pytest.mark.exhaustive,
    pytest.mark.reference,
    pytest.mark.skipif("PABAL_RELEASES" not in os.environ, reason="run make check-releases"),
]


@pytest.fixture(
    scope="module",
    params=[
        *(pytest.param((release, False), id=release) for release in RELEASES),
        *(pytest.param((release, True), id=f"real {release}", marks=REAL) for release in RELEASES),
    ],
)
def broker(request):
    """The release, and a connection to a broker of it."""
    release, is_real = request.param
    if is_real:
        with real_broker(release) as port, pabal.Cluster.connect(f"127.0.0.1:{port}") as cluster:
            yield release, cluster
    else:
        with pabal.Cluster(like_kafka=release, config=SETTINGS) as cluster:
            yield release, cluster


def new_topic(cluster, config):
    return cluster.create_topic(f"orders-{uuid.uuid4()}", replication_factor=1, config=config)


def is_accepted(change, *arguments, **options):
    try:
        change(*arguments, **options)
    except errors.InvalidConfigError, errors.InvalidRequestError:
        return False
    return True


def test_the_settings_of_topics(broker):
    release, cluster = broker
    topic = new_topic(cluster, {})
    with cluster.admin() as admin:
        for (name, value), span in ACCEPTED.items():
            expected = span is not None and span[0] <= release <= span[1]
            created = is_accepted(new_topic, cluster, {name: value})
            changed = is_accepted(admin.alter_configs, "topic", topic, {name: value}, dry_run=True)
            assert created == changed == expected, (name, value)


def test_brokers_take_small_segments_before_4_0(broker):
    release, cluster = broker
    small = {"log.segment.bytes": 100}
    with cluster.admin() as admin:
        changed = is_accepted(admin.alter_configs, "broker", "1", small, dry_run=True)
    assert changed == (release < "4.0")


def test_a_topic_with_too_few_replicas_takes_acks_all_from_3_7(broker):
    release, cluster = broker
    topic = new_topic(cluster, {"min.insync.replicas": 2})
    with cluster.producer(acks=1, enable_idempotence=False) as producer:
        producer.send(topic.name, b"tea").result()
    outcome = pytest.raises(errors.NotEnoughReplicasError) if release < "3.7" else nullcontext()
    with outcome, cluster.producer(retries=2) as producer:
        producer.send(topic.name, b"mate").result()
    assert len(topic.read()) == (1 if release < "3.7" else 2)


def test_the_refusal_names_the_release_and_ends_with_the_setting():
    with pabal.Cluster(like_kafka="3.6", config={"min.insync.replicas": 2}) as cluster:
        cluster.create_topic("orders")
        refusal = pytest.raises(errors.NotEnoughReplicasError, match=r"factor is 1, so Kafka 3\.6")
        with refusal, cluster.producer(retries=0, enable_idempotence=False) as producer:
            producer.send("orders", b"tea").result()
        cluster.topic("orders").config["min.insync.replicas"] = 1
        cluster.topic("orders").write(["tea"])
        cluster.group("tills").reset("orders", to="latest")  # The internal topics keep working.


@pytest.mark.parametrize("is_of_broker", [False, True])
def test_small_segments_are_compacted(is_of_broker):
    own, general = (
        ({}, {"log.segment.bytes": 100}) if is_of_broker else ({"segment.bytes": 100}, {})
    )
    with pabal.Cluster(like_kafka="3.7", config=general) as cluster:
        prices = cluster.create_topic("prices", compact=True, config=own)
        for price in "1234":
            prices.write([price], keys=["tea"])
        cluster.clock.advance(minutes=1)
        assert prices.read().values == ["3", "4"]
        with pytest.raises(errors.KafkaError, match="segment"):
            prices.write(["5" * 100], keys=["tea"])
        assert "cannot be used" not in "".join(cluster.broker(0).log_tail(1000))


def test_a_setting_without_effect_is_stored_only_if_ignoring_it_changes_nothing():
    with pabal.Cluster() as cluster:
        orders = cluster.create_topic("orders", config={"remote.storage.enable": False})
        assert orders.config["remote.storage.enable"] == "false"
        orders.write(["tea"])
        with pytest.raises(errors.InvalidConfigError, match=r"only be false\. pabal has no tiered"):
            orders.config["remote.storage.enable"] = True
        with pytest.raises(errors.InvalidConfigError, match=r"Kafka 4\.4 lacks this setting"):
            orders.config["message.format.version"] = "3.0-IV1"
        del orders.config["remote.storage.enable"]
        assert "remote.storage.enable" not in orders.config


@pytest.mark.parametrize(
    ("kind", "subject", "name", "value"),
    [
        ("broker", "", "group.consumer.assignment.interval.ms", "0"),
        ("broker", "0", "share.coordinator.cached.buffer.max.bytes", "2097152"),
        ("broker", "0", "log.local.retention.ms", "-2"),
        ("broker", "0", "listener.name.plaintext.ssl.protocol", "TLSv1.3"),
        ("group", "tills", "consumer.assignment.interval.ms", "0"),
        ("group", "tills", "streams.num.warmup.replicas", "0"),
    ],
)
def test_tuning_settings_can_be_changed_and_read_back(pabal_cluster, kind, subject, name, value):
    with pabal_cluster.admin() as admin:
        admin.alter_configs(kind, subject, {name: value})
        eventually(lambda: name in admin.describe_configs(kind, subject))
        assert admin.describe_configs(kind, subject)[name].value == value
