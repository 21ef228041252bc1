"""Replicas that move between the log directories of a broker."""

import os
import random
import re
import shutil
from dataclasses import dataclass
from pathlib import Path

import pytest

import pabal
from pabal import errors
from pabal._cli.cli import main
from support.clients_world import eventually, read
from system.broker.fail_over_test import traffic
from system.broker.log_directories_test import cluster as three_brokers  # noqa: F401
from system.broker.log_directories_test import second_directory

RATE = "replica.alter.log.dirs.io.max.bytes.per.second"
VALUES = [random.Random(seed).randbytes(1000) for seed in range(3000)]


@dataclass
class Disks:
    """One broker with the directories a, b and c, and the partition orders-0 in a."""

    cluster: pabal.Cluster
    admin: pabal.Admin
    root: Path

    def move(self, target):
        self.admin.alter_replica_log_dirs({("orders", 0, 0): str(self.root / target)})

    def throttle(self, rate):
        self.admin.alter_configs("broker", 0, {RATE: rate})

    def replicas(self):
        found = self.admin.describe_log_dirs()[0]
        return {
            Path(one.path).name: one.replicas["orders", 0]
            for one in found
            if ("orders", 0) in one.replicas
        }

    def folders(self):
        paths = [path.relative_to(self.root) for path in self.root.glob("?/orders-*")]
        return sorted(re.sub(r"\.\w{32}", "", str(path)) for path in paths)

    def copy_partly(self, target):
        self.throttle(1000)
        self.move(target)
        eventually(lambda: self.replicas()[target].size > 0)

    def await_only(self, target):
        eventually(lambda: self.folders() == [f"{target}/orders-0"])
        assert list(self.replicas()) == [target]

    def values(self, count):
        with self.cluster.consumer("orders", auto_offset_reset="earliest") as consumer:
            return [record.value for record in read(consumer, count)]


@pytest.fixture
def disks(tmp_path):
    config = {
        "log.dirs": ",".join(str(tmp_path / name) for name in "abc"),
        "log.segment.delete.delay.ms": 0,
        "pabal.deleted.topics.retention.ms": 0,
        "log.segment.bytes": 2**20,
        "log.cleaner.backoff.ms": 10,
        "log.retention.check.interval.ms": 10,
        "replica.high.watermark.checkpoint.interval.ms": 20,
    }
    with pabal.Cluster(config=config) as cluster, cluster.admin() as admin:
        disks = Disks(cluster, admin, tmp_path)
        with pytest.raises(errors.UnknownTopicOrPartitionError, match="will use the directory"):
            disks.move("a")
        cluster.create_topic("orders")
        with cluster.producer() as producer:
            for value in VALUES:
                producer.send("orders", value, key=b"same")
        yield disks


def contents(folder):
    return {path.name: path.read_bytes() for path in folder.glob("*.log")}


def test_a_throttled_move_shows_its_progress_and_keeps_the_files(disks):
    before = contents(disks.root / "a" / "orders-0")
    disks.copy_partly("b")
    current, future = disks.replicas().values()
    assert (current.is_future, current.offset_lag) == (False, 0)
    assert future.is_future and future.size < current.size and 0 < future.offset_lag <= 3000
    assert "pabal_log_directory_moves 1\n" in disks.cluster.broker(0).metrics()
    disks.throttle(None)
    disks.await_only("b")
    assert contents(disks.root / "b" / "orders-0") == before
    assert disks.values(3000) == VALUES


def test_a_move_can_be_redirected_and_cancelled(disks):
    disks.copy_partly("b")
    disks.move("c")
    eventually(lambda: disks.folders() == ["a/orders-0", "c/orders-0-future"])
    disks.move("a")
    disks.await_only("a")


def test_a_deleted_topic_leaves_no_copy(disks):
    disks.copy_partly("b")
    disks.admin.delete_topic("orders")
    eventually(lambda: not disks.folders())


@pytest.mark.parametrize("end", ["stop", "kill"])
def test_a_move_is_resumed_after_a_restart(disks, end):
    disks.copy_partly("b")
    getattr(disks.cluster.broker(0), end)()
    if end == "stop":  # Kafka would trust the files.
        assert not any(disks.root.glob("b/orders-*/*.log"))
    disks.cluster.broker(0).start()
    assert disks.replicas()["b"].is_future
    disks.throttle(None)
    disks.await_only("b")
    assert disks.values(3000) == VALUES


@pytest.mark.parametrize("place", ["b", "c"])
def test_the_metadata_says_whether_a_lone_copy_is_the_replica(disks, place):
    disks.move("b")
    disks.await_only("b")
    disks.cluster.broker(0).kill()
    (disks.root / "b" / "orders-0").rename(disks.root / place / f"orders-0.{'0' * 32}-future")
    disks.cluster.broker(0).start()
    if place == "b":
        disks.await_only("b")
        assert disks.values(3000) == VALUES
    else:
        assert disks.folders() == ["b/orders-0", "c/orders-0-stray"]


def test_a_lone_copy_is_not_used_while_a_directory_is_offline(disks):
    disks.move("b")
    disks.await_only("b")
    broker = disks.cluster.broker(0)
    broker.stop()
    # As after a crash between the change of the metadata and that of the folders.
    (disks.root / "b" / "orders-0").rename(disks.root / "c" / "orders-0")
    (disks.root / "b" / f"orders-0.{'0' * 32}-future").mkdir()
    (disks.root / "c").rename(disks.root / "away")
    (disks.root / "c").write_text("no directory")
    broker.start()
    assert not disks.replicas()
    broker.stop()
    (disks.root / "c").unlink()
    (disks.root / "away").rename(disks.root / "c")
    broker.start()
    disks.await_only("b")
    assert disks.values(3000) == VALUES


def test_a_failed_target_ends_the_move_and_not_the_replica(disks):
    disks.copy_partly("b")
    shutil.move(disks.root / "b", disks.root / "away")
    metrics = disks.cluster.broker(0).metrics
    eventually(lambda: "pabal_offline_log_directories 1\n" in metrics())
    eventually(lambda: "pabal_log_directory_failed_moves_total 1\n" in metrics())
    assert disks.values(3000) == VALUES
    with pytest.raises(errors.KafkaStorageError, match="offline or full"):
        disks.move("b")


def test_the_copy_of_a_replica_that_cannot_be_opened_is_kept(disks):
    disks.copy_partly("b")
    disks.cluster.broker(0).kill()
    os.truncate(next((disks.root / "a" / "orders-0").glob("*.log")), 2**31 + 5)
    disks.cluster.broker(0).start()
    eventually(lambda: disks.folders() == ["a/orders-0", "b/orders-0-stray"])


def test_records_that_are_deleted_during_a_move_stay_deleted(disks):
    disks.copy_partly("b")
    disks.admin.delete_records({("orders", 0): 2500})
    eventually(lambda: disks.replicas()["a"].size < 1_500_000)
    disks.throttle(None)
    disks.await_only("b")
    disks.cluster.broker(0).kill()
    disks.cluster.broker(0).start()
    assert disks.values(500) == VALUES[2500:]


@pytest.mark.parametrize("target", ["a", "b"])
def test_compaction_continues_after_a_move_or_its_cancellation(disks, target):
    disks.copy_partly("b")
    disks.admin.alter_configs("topic", "orders", {"cleanup.policy": "compact"})
    disks.move(target)
    disks.throttle(None)
    disks.await_only(target)
    eventually(lambda: disks.replicas()[target].size < 1_500_000)


def test_errors_name_the_replica_and_the_reason(disks):
    with pytest.raises(errors.LogDirNotFoundError, match=r"orders-0 to .*d on broker 0: .*log"):
        disks.move("d")
    with pytest.raises(TypeError, match=r"\(topic, partition, broker\)"):
        disks.admin.alter_replica_log_dirs({("orders", 0): "/a"})
    with pytest.raises(errors.BrokerNotAvailableError, match="broker 7"):
        disks.admin.alter_replica_log_dirs({("orders", 0, 7): "/a"})


def test_leaders_and_followers_move_under_traffic(three_brokers):  # noqa: F811
    orders = three_brokers.create_topic("orders", partitions=4, replication_factor=3)
    before = orders.describe()
    with three_brokers.admin() as admin, traffic(three_brokers, orders) as under_way:
        for place in (1, 0, 1):
            paths = {one: found[place].path for one, found in admin.describe_log_dirs().items()}
            admin.alter_replica_log_dirs(
                {("orders", index, one): paths[one] for one in paths for index in range(4)}
            )
            eventually(
                lambda other=1 - place: (
                    not any(found[other].replicas for found in admin.describe_log_dirs().values())
                )
            )
            under_way.wait_for_more()
    after = orders.describe()
    assert [(one.leader, one.isr) for one in after] == [(one.leader, one.isr) for one in before]


def test_the_tool_puts_a_new_replica_into_its_directory(three_brokers, tmp_path):  # noqa: F811
    with three_brokers.admin() as admin:
        admin.create_topic("orders", replicas=[[0]])
        target = second_directory(three_brokers.broker(1))
        plan = tmp_path / "plan.json"
        entry = f'"topic": "orders", "partition": 0, "replicas": [1], "log_dirs": ["{target}"]'
        plan.write_text(f'{{"partitions": [{{{entry}}}]}}')
        # Nothing can be copied between the directories.
        options = ["--execute", "--replica-alter-log-dirs-throttle", "0"]
        options += ["--reassignment-json-file", str(plan)]
        servers = ["--bootstrap-server", three_brokers.bootstrap_servers]
        assert main(["kafka-reassign-partitions", *options, *servers]) == 0
        assert not admin.describe_log_dirs([1])[1][1].replicas["orders", 0].is_future
