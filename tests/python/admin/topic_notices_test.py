"""A default that defeats a first lesson is logged once, with a remedy that works."""

import re
import subprocess
import sys
import uuid

import pytest

import pabal


@pytest.fixture(scope="module")
def three():
    with pabal.Cluster(brokers=3) as cluster:
        yield cluster


@pytest.fixture
def name():
    return f"orders-{uuid.uuid4().hex}"  # A process logs each notice once.


def test_two_replicas_inherit_a_minimum_of_two(three, name, caplog):
    three.create_topic(f"{name}-1", replication_factor=1)
    three.create_topic(f"{name}-3", replication_factor=3)
    three.create_topic(f"{name}-2", replication_factor=2, config={"min.insync.replicas": 2})
    three.create_topic(name, replication_factor=2, dry_run=True)
    assert caplog.messages == []
    for _ in range(2):
        three.create_topic(name, replication_factor=2, replace=True)
    (message,) = caplog.messages
    assert name in message and "set min.insync.replicas=1 on the topic" in message


@pytest.mark.slow
def test_a_read_that_fails_for_the_minimum_names_it():
    with pabal.Cluster(brokers=3) as cluster:
        topic = cluster.create_topic("orders", replication_factor=2)
        leader, follower = map(cluster.broker, topic.partition(0).replicas)
        # Whether the follower learns the high watermark before the crash is a race.
        for count in range(1, 30):
            topic.write(["tea"])
            leader.kill()
            cluster.wait_until(lambda new=follower.id: topic.partition(0).leader == new)
            if topic.plot(replicas=True).lanes[0].high_watermark < count:
                break
            leader.start()
            cluster.wait_until_in_sync()
            leader, follower = follower, leader
        with cluster.consumer("orders") as consumer:
            for read in (topic.read, topic.offsets, lambda timeout: [*consumer.read(timeout=1)]):
                with pytest.raises(pabal.errors.PabalError, match=r"lower min\.insync\.replicas"):
                    read(timeout=1)
        topic.config["min.insync.replicas"] = 1
        assert topic.count() == count


def test_a_short_retention_names_the_interval_and_a_jump_that_deletes(name, caplog):
    with pabal.Cluster() as cluster:
        for retention in ("5m", "7d"):
            cluster.create_topic(f"{name}-{retention}", retention=retention)
        cluster.create_topic(f"{name}-ever", config={"retention.ms": -1})
        cluster.create_topic(f"{name}-keys", compact=True).config["retention.ms"] = 1000
        assert caplog.messages == []
        topic = cluster.create_topic(name, retention="2s")
        topic.write(["tea"])
        topic.config.update(retention="2s")
        (message,) = caplog.messages
        assert "retention of 2 s" in message and "every 5 min" in message
        cluster.clock.advance(seconds=int(re.search(r"advance\(seconds=(\d+)\)", message)[1]))
        assert topic.count() == 0
        topic.config.update(retention="3s")
        assert "retention of 3 s" in caplog.messages[1]


def test_the_notice_on_retention_uses_up_no_fault(name, caplog):
    with pabal.Cluster(config={"log.retention.check.interval.ms": 9000}) as cluster:
        cluster.fail("DescribeConfigs", error="ClusterAuthorizationFailed", times=1)
        with cluster.admin() as admin:
            admin.create_topic(name, config={"retention.ms": 2000})
            admin.alter_configs("topic", name, {"retention.ms": 3000})
            with pytest.raises(pabal.errors.ClusterAuthorizationFailedError):
                admin.describe_configs("topic", name)
    assert ["every 9 s" in message for message in caplog.messages] == [True, True]


def test_the_brokers_own_interval_and_retention_count(name, caplog):
    config = {"log.retention.check.interval.ms": 1000, "log.retention.ms": 500}
    with pabal.Cluster(config=config) as cluster:
        cluster.create_topic(f"{name}-long", retention="2s")
        cluster.create_topic(f"{name}-compact", compact=True)
        cluster.create_topic(name)
    (message,) = caplog.messages
    assert "retention of 500 ms" in message and "every 1 s" in message


@pytest.mark.parametrize(
    "command",
    [
        "topic create {} --replication-factor 2 --retention 2s",
        "kafka-topics --create --topic {} --replication-factor 2 --config retention.ms=2000",
    ],
)
def test_commands_print_one_line_for_each(three, name, command):
    words = [*command.format(name).split(), "--bootstrap-server", three.bootstrap_servers]
    done = subprocess.run(
        [sys.executable, "-m", "pabal", *words], capture_output=True, text=True, check=True
    )
    retention, replicas = done.stderr.splitlines()
    assert "log.retention.check.interval.ms" in retention and "min.insync.replicas" in replicas
