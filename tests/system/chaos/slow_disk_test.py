"""Races that are brought about on purpose, by holding one call of a server to its disk."""

import re
import resource
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager

import pytest

import pabal
from support.clients_world import PATIENCE, eventually
from support.server_processes import Servers, start
from system.chaos.slow_disk import SlowDisk

pytestmark = [pytest.mark.slow, pytest.mark.skipif(sys.platform != "linux", reason="needs /proc")]

SETTINGS = {
    "log.segment.delete.delay.ms": "0",
    "log.cleaner.backoff.ms": "10",
    "broker.session.timeout.ms": "600000",  # A held call must not count as a sick disk.
    "pabal.journal.bytes": "0",
}


class World:
    """A server with a slow disk, and the partition orders-0 in the log directory `source`."""

    def __init__(self, root, disk, stack, topic_config, settings):
        self.disk = disk
        self.source, self.target = root / "source", root / "target"
        directories = {"log.dirs": f"{root / 'metadata'},{self.source},{self.target}"}
        servers = stack.enter_context(Servers(root))
        (self.server,) = servers.cluster(
            "broker,controller", settings=SETTINGS | directories | settings
        )
        start(self.server)
        self.admin = stack.enter_context(pabal.Admin(self.server.address))
        self.producer = stack.enter_context(pabal.Producer(self.server.address))
        stack.callback(disk.heal)
        with pytest.raises(pabal.errors.UnknownTopicOrPartitionError, match="will use"):
            self.move(self.source)
        self.admin.create_topic("orders", config=topic_config)

    def write(self, *values):
        """Sends a batch for each value, with rising timestamps."""
        now = time.time_ns() // 1_000_000
        for number, value in enumerate(values):
            sent = self.producer.send("orders", value, key=b"key", timestamp=now + 10 * number)
            sent.result(PATIENCE)

    def values(self):
        with pabal.Consumer(self.server.address, "orders") as consumer:
            return [record.value for record in consumer.read()]

    def move(self, directory):
        self.admin.alter_replica_log_dirs({("orders", 0, 0): str(directory)})

    def lies_in(self, directory):
        return [*directory.parent.glob("*/orders-*")] == [directory / "orders-0"]

    def hold_last_step_of_move(self):
        """Returns when the old folder has lost the partition's name, and the copy lacks it."""
        self.disk.hold_one("sync", self.target / "orders-0.*-future")
        self.move(self.target)
        eventually(self.disk.is_holding)
        while (self.source / "orders-0").exists():
            self.disk.hold_next()
            eventually(self.disk.is_holding)

    def logged(self, pattern):
        return re.findall(f".*(?:{pattern}).*", self.server.process.log_tail(1 << 20))

    def scrubbed_bytes(self):
        return self.server.metric("pabal_log_scrubbed_bytes_total")

    @contextmanager
    def without_descriptors(self):
        pid = self.server.process.pid
        limits = resource.prlimit(pid, resource.RLIMIT_NOFILE)
        resource.prlimit(pid, resource.RLIMIT_NOFILE, (0, limits[1]))
        yield
        resource.prlimit(pid, resource.RLIMIT_NOFILE, limits)

    def resume_without_descriptors(self):
        """Lets the held call go on. No file can be opened until a sync has failed for that."""
        with self.without_descriptors():
            self.disk.heal()
            eventually(lambda: self.logged("a sync cannot open|directory is offline"))
        assert self.logged("directory is offline") == []


@pytest.fixture
def make_world(tmp_path, monkeypatch):
    disk = SlowDisk(tmp_path)
    for name, value in disk.environment.items():
        monkeypatch.setenv(name, value)
    with ExitStack() as stack:
        yield lambda config=None, settings=None: World(
            tmp_path, disk, stack, config, settings or {}
        )


def test_a_deletion_in_the_last_step_of_a_move_can_be_undone(make_world):
    world = make_world()
    world.write(b"tea", b"coffee")
    world.hold_last_step_of_move()
    with ThreadPoolExecutor() as pool, pabal.Admin(world.server.address) as admin:
        deletion = pool.submit(admin.delete_topic, "orders")
        eventually(lambda: world.server.metric("pabal_shard_partitions") == 0)
        world.disk.heal()
        deletion.result()
    eventually(lambda: world.admin.list_deleted_topics() or world.logged("cannot keep"))
    world.admin.undelete_topic("orders")
    assert world.values() == [b"tea", b"coffee"]
    eventually(lambda: world.lies_in(world.target))
    assert world.logged("level=(warning|error)") == []


def test_a_flush_waits_for_a_descriptor(make_world):
    world = make_world({"flush.messages": 1})
    world.disk.hold_one("sync", world.source / "orders-0")
    sent = world.producer.send("orders", b"tea")
    eventually(world.disk.is_holding)
    world.resume_without_descriptors()
    assert sent.result(PATIENCE).offset == 0
    assert world.values() == [b"tea"]


def test_a_compaction_waits_for_a_descriptor(make_world):
    world = make_world({"segment.ms": 1})
    world.write(b"tea", b"coffee", b"mate")
    world.disk.hold_one("sync", world.source / "orders-0" / "*.cleaned")
    world.admin.alter_configs("topic", "orders", {"cleanup.policy": "compact"})
    eventually(world.disk.is_holding)
    world.resume_without_descriptors()
    eventually(lambda: world.values() == [b"coffee", b"mate"])


def test_the_last_step_of_a_move_waits_for_a_descriptor(make_world):
    world = make_world()
    world.write(b"tea")
    world.hold_last_step_of_move()
    world.resume_without_descriptors()
    eventually(lambda: world.lies_in(world.target))
    assert world.values() == [b"tea"]


@pytest.mark.parametrize("batches_per_segment", [1, 2])
def test_an_index_that_is_first_read_during_its_check_is_not_damaged(
    make_world, batches_per_segment
):
    """No batch has an entry in the offset index. After the restart, each second one needs one."""
    config = {"segment.ms": 10 * batches_per_segment - 1, "index.interval.bytes": 1 << 20}
    world = make_world(config)
    world.write(*[bytes(5000)] * (batches_per_segment + 1))
    world.admin.alter_configs("topic", "orders", {"index.interval.bytes": 4096})
    world.server.stop()
    time_index = world.source / "orders-0" / f"{0:020}.timeindex"
    entries = time_index.read_bytes()

    world.server.properties["pabal.scrub.interval.ms"] = "10"
    world.disk.hold_one("read", time_index)
    start(world.server)
    eventually(world.disk.is_holding)
    assert len(world.values()) == batches_per_segment + 1
    scrubbed = world.scrubbed_bytes()
    world.disk.heal()
    eventually(lambda: world.scrubbed_bytes() > scrubbed + 50_000)
    assert world.logged("damaged") == []
    if batches_per_segment == 1:
        assert time_index.read_bytes() == entries


def test_a_segment_that_moves_away_and_back_during_its_check_is_not_missing(make_world):
    world = make_world({"segment.ms": 1}, {"pabal.scrub.interval.ms": "10"})
    world.write(b"tea", b"coffee")
    world.disk.hold_one("read", world.source / "orders-0" / "*.timeindex")
    eventually(world.disk.is_holding)
    for directory in (world.target, world.source):
        world.move(directory)
        eventually(lambda directory=directory: world.lies_in(directory))
    scrubbed = world.scrubbed_bytes()
    world.disk.heal()
    eventually(lambda: world.scrubbed_bytes() > scrubbed + 500)
    assert world.logged("damaged") == []
