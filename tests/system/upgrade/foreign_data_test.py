"""A server changes no data whose meaning it does not know.

The tests append to the metadata log what only Kafka would store there.
"""

import re
import shutil
import struct
import time
from pathlib import Path

import pytest

import pabal
from pabal.errors import InvalidConfigError, PabalError
from support.batches import record_batch, unsigned_varint
from support.clients_world import eventually
from support.damage import last_batch_at
from support.server_processes import Servers, start

TOPIC, BROKER = 2, 4
DAY_MS = 86_400_000
EAGER = {"log.retention.check.interval.ms": "50", "log.cleaner.backoff.ms": "50"}


def text(value):
    return unsigned_varint(len(value.encode()) + 1) + value.encode()


def frame(record_type, body):
    return bytes([1, record_type, 0]) + body + b"\0"


def setting(kind, resource, name, value):
    return frame(4, bytes([kind]) + text(resource) + text(name) + text(value))


def feature(name, level):
    return frame(12, text(name) + struct.pack(">h", level))


def tiered(value="true"):
    return setting(TOPIC, "orders", "remote.storage.enable", value)


def folder(server):
    return Path(server.properties["log.dirs"])


def store(server, *records):
    """Stops the server, and appends these records to its metadata log as Kafka would."""
    server.stop()
    segment = max(folder(server).glob("__cluster_metadata-0/*.log"))
    content = segment.read_bytes()
    base, _, epoch, *_, last_delta = struct.unpack_from(">qiibIhi", content, last_batch_at(content))
    batch = bytearray(record_batch(list(records), int(time.time() * 1000)))
    struct.pack_into(">qii", batch, 0, base + last_delta + 1, len(batch) - 12, epoch)
    segment.write_bytes(content + batch)
    state = segment.with_name("quorum-state")
    state.write_text(re.sub(r',"pabalChecksum":\d+', "", state.read_text()))


def contents(directory):
    return {path: path.is_file() and path.read_bytes() for path in directory.rglob("*")}


def log(server):
    return server.process.log_tail(1 << 20)


def write_aged(cluster, topic, days):
    with cluster.producer() as producer:
        producer.send(topic, "tea", key="ann", timestamp=int(time.time() * 1000) - days * DAY_MS)


def is_empty(topic):
    return all(first == end for first, end in topic.offsets())


def await_retention(cluster):
    """Returns when retention has visited every topic."""
    witness = cluster.create_topic(
        "witness", partitions=1, config={"retention.ms": 1, "cleanup.policy": "delete"}
    )
    for _ in range(2):
        write_aged(cluster, "witness", 1)
        eventually(lambda: is_empty(witness))


@pytest.fixture
def servers(tmp_path):
    with Servers(tmp_path) as made:
        yield made


@pytest.fixture
def server(servers):
    (made,) = servers.cluster("broker,controller", settings=EAGER)
    start(made)
    with pabal.Cluster.connect(made.address) as cluster:
        cluster.create_topic("orders", partitions=1)
    return made


@pytest.mark.parametrize(
    ("record", "words"),
    [
        (tiered(), "orders, which uses tiered storage.*pabal link"),
        (tiered(" TRUE "), "tiered storage"),
        (feature("share.version", 9), "share.version 9"),
        (feature("vendor.version", 1), "vendor.version 1"),
        (feature("metadata.version", 99), "metadata.version 99"),
        (frame(99, b""), "unknown type 99"),
        (frame(21, b"\1"), "migrating from ZooKeeper"),
        (setting(BROKER, "0", "principal.builder.class", "com.example.Ldap"), "no Java classes"),
    ],
    ids=["tiers", "spelling", "level", "feature", "metadata", "record", "migration", "plug-in"],
)
def test_what_is_not_understood_is_refused_before_a_byte_is_written(server, record, words):
    store(server, record)
    before = contents(folder(server))
    with pytest.raises(PabalError, match=words):
        start(server)
    assert contents(folder(server)) == before


@pytest.mark.parametrize(
    "record", [frame(21, b"\1"), feature("vendor.version", 1)], ids=["migration", "feature"]
)
def test_what_pabal_has_run_on_without_harm_still_starts(server, record):
    server.stop()
    state = folder(server) / "__cluster_metadata-0" / "quorum-state"
    written_by_pabal = state.read_text()
    store(server, record)
    state.write_text(written_by_pabal)
    start(server)
    with pabal.Admin(server.address) as admin:
        assert admin.list_topics() == ["orders"]


def test_what_was_taken_back_is_no_obstacle(server):
    store(
        server, tiered(), feature("share.version", 9), tiered("false"), feature("share.version", 2)
    )
    server.properties["remote.log.storage.system.enable"] = "true"
    start(server)
    with pabal.Cluster.connect(server.address) as cluster:
        cluster.topic("orders").write(["tea"])
        assert cluster.topic("orders").read().values == ["tea"]


@pytest.mark.parametrize("is_running", [True, False])
def test_a_topic_that_becomes_tiered_is_left_alone(servers, is_running):
    controller, broker = servers.cluster("controller", "broker", settings=EAGER)
    start(controller, broker)
    with pabal.Cluster.connect(broker.address) as cluster:
        cluster.create_topic("orders", partitions=1)
        write_aged(cluster, "orders", 1)
    if not is_running:
        broker.stop()
    before = contents(folder(broker) / "orders-0")
    store(controller, tiered(), setting(TOPIC, "orders", "retention.ms", "1"))
    start(controller, *[broker] * (not is_running))
    with pabal.Cluster.connect(broker.address) as cluster, cluster.admin() as admin:
        await_retention(cluster)
        eventually(lambda: admin.describe_topic("orders").partitions[0].leader == -1)
        assert admin.describe_configs("topic", "orders")["remote.storage.enable"].value == "true"
        with pytest.raises(InvalidConfigError, match="tiered storage"):
            admin.alter_configs("topic", "orders", {"remote.storage.enable": None})
        admin.alter_configs("topic", "orders", {"leader.replication.throttled.replicas": "*"})
    assert "this replica stays offline" in log(broker)
    broker.stop()
    assert contents(folder(broker) / "orders-0") == before
    assert not any("orders" in path.read_text() for path in folder(broker).glob("*-checkpoint"))


@pytest.mark.parametrize(
    ("kind", "name", "value", "is_usable"),
    [
        (TOPIC, "cleanup.policy", "", True),
        (TOPIC, "cleanup.policy", "compact,compact", True),
        (TOPIC, "cleanup.policy", "archive", False),
        (TOPIC, "retention.ms", "\f-1", False),
        (BROKER, "log.cleanup.policy", "", True),
        (BROKER, "log.retention.ms", "-2", False),
    ],
)
def test_a_stored_value_never_becomes_a_default_that_deletes(server, kind, name, value, is_usable):
    store(server, setting(kind, "orders" if kind == TOPIC else "", name, value))
    start(server)
    with pabal.Cluster.connect(server.address) as cluster:
        write_aged(cluster, "orders", 30)
        await_retention(cluster)
        assert cluster.topic("orders").read().values == ["tea"]
    assert ("a stored setting cannot be used" in log(server)) != is_usable


def test_an_unusable_value_of_another_setting_does_not_stop_retention(server):
    store(server, setting(TOPIC, "orders", "segment.bytes", "1000"))
    start(server)
    with pabal.Cluster.connect(server.address) as cluster:
        write_aged(cluster, "orders", 30)
        eventually(lambda: is_empty(cluster.topic("orders")))
    assert "pabal uses '1073741824' instead" in log(server)


@pytest.mark.parametrize("hours", ["168 ", "+168"])
def test_hours_are_never_taken_for_milliseconds(servers, hours):
    (server,) = servers.cluster("broker,controller", settings={"log.retention.hours": hours})
    start(server)
    with pabal.Cluster.connect(server.address) as cluster:
        assert int(cluster.create_topic("orders").config["retention.ms"]) == 7 * DAY_MS


def test_the_empty_policy_reaches_copies_and_backups(tmp_path):
    with pabal.Cluster() as source, pabal.Cluster() as copy:
        source.create_topic("orders", config={"cleanup.policy": ""}).write(["tea"])
        with pytest.raises(ValueError, match="retention has no effect"):
            source.topic("orders").config.update(retention="1h")
        copy.link(source, topics=["orders"]).wait_until_in_sync()
        assert copy.topic("orders").config["cleanup.policy"] == ""
        pabal.backup(source, tmp_path / "backup")
    with pabal.Cluster(restore=tmp_path / "backup") as restored:
        assert restored.topic("orders").config["cleanup.policy"] == ""


def test_nothing_is_compacted_without_cleaner_threads():
    with pabal.Cluster(config={"log.cleaner.threads": 0}) as cluster, cluster.admin() as admin:
        config = {"segment.ms": 1000, "min.cleanable.dirty.ratio": 0}
        prices = cluster.create_topic("prices", partitions=1, compact=True, config=config)
        for cents in range(3):
            prices.write([{"item": "tea", "cents": cents}], key="item")
            cluster.clock.advance("1m")
        assert len(prices.read()) == 3
        admin.alter_configs("broker", 0, {"log.cleaner.threads": 1})
        cluster.clock.advance("1m")
        eventually(lambda: len(prices.read()) < 3)


def test_a_directory_of_zookeeper_is_named_as_such(server):
    server.stop()
    (folder(server) / "meta.properties").write_text("version=0\nbroker.id=0\n")
    with pytest.raises(PabalError, match=r"ZooKeeper.*pabal link") as refusal:
        start(server)
    assert "version=1" not in str(refusal.value)


def as_migrated(server):
    """A broker that has used ZooKeeper keeps version 0 of this file for good."""
    file = folder(server) / "meta.properties"
    file.write_text(file.read_text().replace("version=1", "version=0").replace("node.", "broker."))
    return file.read_text()


def test_a_broker_that_was_migrated_from_zookeeper_starts(server):
    store(server, frame(21, b"\1"), frame(21, b"\3"))
    file = folder(server) / "meta.properties"
    as_formatted = file.read_text()
    as_migrated(server)
    for _ in range(2):
        start(server)
        with pabal.Admin(server.address) as admin:
            assert admin.list_topics() == ["orders"]
        server.stop()
    assert file.read_text() == as_formatted  # So it also starts after a loss of its metadata log.


@pytest.mark.parametrize("has_begun", [False, True])
def test_a_broker_whose_migration_is_not_finished_is_refused(servers, has_begun):
    controller, broker = servers.cluster("controller", "broker")
    start(controller, broker)
    store(broker, frame(21, b"\1"))
    if not has_begun:
        shutil.rmtree(folder(broker) / "__cluster_metadata-0")
    left_by_kafka = as_migrated(broker)
    with pytest.raises(PabalError, match="metadata is in ZooKeeper"):
        start(broker)
    assert (folder(broker) / "meta.properties").read_text() == left_by_kafka


def test_the_partitions_of_a_topic_may_come_in_any_order(server):
    topic_id, here = bytes(range(16)), b"\2" + bytes(4)

    def partition(index):
        replicas = here + here + b"\1\1"  # The replicas, those in sync, and no reassignment.
        leader_and_epochs = struct.pack(">iii", 0, 10 * index, 0)
        return frame(3, struct.pack(">i", index) + topic_id + replicas + leader_and_epochs)

    store(server, frame(2, text("migrated") + topic_id), *map(partition, [3, 0, 4, 1, 2]))
    start(server)
    with pabal.Cluster.connect(server.address) as cluster, cluster.admin() as admin:
        states = admin.describe_topic("migrated").partitions
        assert [state.leader_epoch // 10 for state in states] == [0, 1, 2, 3, 4]
        with cluster.producer() as producer:
            assert producer.send("migrated", "tea", partition=2).result().offset == 0


def test_settings_of_zookeeper_are_named_as_such(servers):
    (server,) = servers.cluster("broker,controller", settings={"zookeeper.connect": "127.0.0.1:1"})
    start(server)
    assert "pabal uses no ZooKeeper" in log(server)
    server.stop()
    del server.properties["process.roles"]
    server.properties["authorizer.class.name"] = "kafka.security.authorizer.AclAuthorizer"
    with pytest.raises(PabalError, match="a broker that uses ZooKeeper"):
        start(server)


def test_ignored_settings_warn_only_of_a_consequence(servers):
    harmless = {"controlled.shutdown.enable": "true", "num.io.threads": "8"}
    others = {
        "create.topic.policy.class.name": "com.example.Policy",
        "principal.builder.class": "org.apache.kafka.Missing",
    }
    (server,) = servers.cluster("broker,controller", settings=harmless | others)
    start(server)
    policy, builder = (line for line in log(server).splitlines() if "warn" in line.lower())
    assert "any valid topic can be created" in policy
    assert "org.apache.kafka.Missing" in builder
    assert ",".join(harmless) in log(server)
