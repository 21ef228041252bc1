"""An unreadable block costs one segment of one replica, whoever meets it."""

import os
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

import pabal
from pabal._health.findings import check_cluster
from pabal.cluster._process import ServerProcess
from support import damage
from support.clients_world import PATIENCE, eventually
from support.server_processes import Server, Servers, start
from system.chaos.slow_disk import SlowDisk

pytestmark = [pytest.mark.slow, pytest.mark.skipif(sys.platform != "linux", reason="needs /proc")]

VALUES = [b"%05d" % number * 4000 for number in range(120)]
BAD_BATCH = 20


class World:
    """Broker 1 leads `orders`, which has three segments, and the only replica of `other`."""

    def __init__(self, disk: SlowDisk, servers: list[Server], replicas: list[int]) -> None:
        self.disk = disk
        self.peer, self.server = servers
        self.folder = Path(self.server.properties["log.dirs"]) / "orders-0"
        with pabal.Admin(self.peer.address) as admin:
            config = {"segment.bytes": 1 << 20, "min.insync.replicas": 1}
            admin.create_topic("orders", replicas=[replicas], config=config)
            admin.create_topic("other", replicas=[[1]])
        self.write("orders", VALUES)

    def write(self, topic: str, values: list[bytes]) -> None:
        with pabal.Producer(self.peer.address) as producer:
            for value in values:
                producer.send(topic, value, key=value[:5]).result(PATIENCE)

    def read(self, topic: str = "orders", start: int = 0) -> list[bytes | None]:
        with pabal.Consumer(self.peer.address, topic) as consumer:
            consumer.seek((topic, 0), start)
            return [record.value for record in consumer.read()]

    def spoil(self, segment: int = 0, position: int = BAD_BATCH * 20_100) -> None:
        self.disk.spoil(damage.files(self.folder)[segment], position)

    def has_logged(self, text: str) -> bool:
        return text in self.server.process.log_tail(1 << 20)

    def assert_healed(self) -> None:
        eventually(lambda: self.has_logged("replaced a damaged segment"))
        eventually(lambda: self.has_logged("a replica is back in service"))
        assert damage.stored_values(self.folder) == VALUES == self.read()
        self.assert_rest_works()

    def assert_rest_works(self) -> None:
        self.write("other", [b"alive"])
        assert self.read("other") == [b"alive"]


MakeWorld = Callable[[list[int]], World]


@pytest.fixture
def disk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> SlowDisk:
    disk = SlowDisk(tmp_path)
    for name, value in disk.environment.items():
        monkeypatch.setenv(name, value)
    return disk


@pytest.fixture
def make_world(tmp_path: Path, disk: SlowDisk) -> Iterator[MakeWorld]:
    settings = {"pabal.scrub.bytes.per.second": "0", "log.cleaner.backoff.ms": "100"}
    settings |= {
        "offsets.topic.num.partitions": "1",
        "share.coordinator.state.topic.num.partitions": "1",
    }
    with Servers(tmp_path) as servers:
        nodes = servers.cluster("broker,controller", "broker", settings=settings)
        start(*nodes)
        yield lambda replicas: World(disk, nodes, replicas)


# The broker sends the records of the newest segment without reading them first.
@pytest.mark.parametrize("segment", [0, -1], ids=["old", "newest"])
def test_a_consumer_gets_all_records_from_the_other_replica(
    make_world: MakeWorld, segment: int
) -> None:
    world = make_world([1, 0])
    world.spoil(segment, 130_000)
    assert world.read() == VALUES
    world.assert_healed()


@pytest.mark.exhaustive
def test_a_queue_gets_all_records_from_the_other_replica(make_world: MakeWorld) -> None:
    world = make_world([1, 0])
    world.spoil()
    done: list[bytes] = []
    with pabal.Queue(world.peer.address, "orders", group="workers") as queue:
        queue.run(lambda job: done.append(job.value), until_empty=True)
    assert set(done) == set(VALUES)
    world.assert_healed()


@pytest.mark.exhaustive
def test_the_cleaner_leaves_the_block_to_be_healed(make_world: MakeWorld) -> None:
    world = make_world([1, 0])
    world.spoil()
    with pabal.Admin(world.peer.address) as admin:
        admin.alter_configs("topic", "orders", {"cleanup.policy": "compact"})
    world.assert_healed()


def test_a_start_after_a_kill_passes_the_block(make_world: MakeWorld) -> None:
    world = make_world([1, 0])
    world.server.kill()
    world.spoil(-1, 30_000)
    start(world.server)
    assert world.read() == VALUES
    eventually(lambda: world.has_logged("replaced a damaged segment"))
    world.assert_rest_works()


def test_a_log_whose_end_is_unreadable_copies_it_from_the_new_leader(make_world: MakeWorld) -> None:
    world = make_world([1, 0])
    world.server.kill()
    world.spoil(-1, damage.files(world.folder)[-1].stat().st_size - 1)
    start(world.server)
    eventually(lambda: world.has_logged("truncated a log"))
    world.disk.heal()  # A disk replaces a bad block when it is written.
    assert world.has_logged("the end of the log is unknown")
    with pabal.Admin(world.peer.address) as admin:
        eventually(lambda: len(admin.describe_topic("orders").partitions[0].isr) == 2)
    assert damage.stored_values(world.folder) == VALUES
    world.assert_rest_works()


def test_an_only_replica_whose_end_is_unreadable_waits_for_the_disk(make_world: MakeWorld) -> None:
    world = make_world([1])
    world.server.kill()
    world.spoil(-1, damage.files(world.folder)[-1].stat().st_size - 1)
    start(world.server)
    eventually(lambda: world.has_logged("the end of the log is unknown"))
    world.assert_rest_works()
    world.disk.heal()
    assert world.read() == VALUES


@pytest.mark.exhaustive
def test_an_only_replica_loses_one_batch_until_the_block_can_be_read(make_world: MakeWorld) -> None:
    world = make_world([1])
    world.spoil()
    with pytest.raises(pabal.errors.CorruptMessageError, match="orders-0"):
        world.read()
    assert world.has_logged("input/output error")
    assert world.read(start=BAD_BATCH + 1) == VALUES[BAD_BATCH + 1 :]
    world.assert_rest_works()

    world.disk.heal()
    with pabal.Admin(world.peer.address) as admin:
        eventually(lambda: not admin.describe_log_dirs([1])[1][0].logs["orders", 0].damage)
    assert world.read() == VALUES


def test_an_only_controller_replaces_unreadable_metadata_with_a_snapshot(
    tmp_path: Path, disk: SlowDisk
) -> None:
    with Servers(tmp_path) as servers:
        controller, broker = servers.cluster("broker,controller", "broker")
        start(controller)
        with pabal.Admin(controller.address) as admin:
            admin.create_topic("orders", replicas=[[0]])
        (segment,) = damage.files(tmp_path / "0" / "__cluster_metadata-0")
        disk.spoil(segment, 1)  # In the header of a batch.
        broker.begin()
        eventually(lambda: "the metadata can be read again" in controller.process.log_tail(1 << 20))
        broker.process.wait(PATIENCE)
        with pabal.Admin(broker.address) as admin:
            assert len(admin.describe_topic("orders").partitions) == 1


def test_a_segment_that_is_given_up_is_kept_with_its_bad_block(make_world: MakeWorld) -> None:
    world = make_world([1])
    before = damage.files(world.folder)[0].read_bytes()
    world.spoil()
    with pytest.raises(pabal.errors.CorruptMessageError):
        world.read()
    with pabal.Admin(world.peer.address) as admin:
        admin.give_up_damage("orders", 0)
    eventually(lambda: world.has_logged("replaced a damaged segment"))
    assert world.read() == VALUES[:BAD_BATCH] + VALUES[BAD_BATCH + 1 :]
    (kept,) = world.folder.parent.glob("orders-0.*-removed-stray/*.log")
    assert kept.read_bytes() == before


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can give up its rights")
@pytest.mark.parametrize("finder", ["consumer", "scan"])
def test_a_file_with_the_wrong_mode_is_not_damaged(make_world: MakeWorld, finder: str) -> None:
    world = make_world([1])
    world.server.stop()
    segment = damage.files(world.folder)[1]
    segment.chmod(0)
    scan = {"pabal.scrub.bytes.per.second": "100000000", "pabal.scrub.interval.ms": "1000"}
    properties = world.server.properties | (scan if finder == "scan" else {})
    launcher = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"]
    world.server.process = ServerProcess(properties, None, (), launcher)
    world.server.process.wait(PATIENCE)
    with pabal.Consumer(world.peer.address) as consumer:
        consumer.assign([("orders" if finder == "consumer" else "other", 0)])
        if finder == "consumer":
            consumer.seek(("orders", 0), int(segment.stem))
        eventually(lambda: not consumer.poll(0.1) and world.has_logged("this node failed"))
    assert world.has_logged("permission denied")
    assert not world.has_logged("is damaged")
    world.server.kill()
    segment.chmod(0o644)
    start(world.server)
    assert world.read() == VALUES


def test_compaction_goes_on_when_the_block_can_be_read(make_world: MakeWorld) -> None:
    world = make_world([1])
    world.write("orders", VALUES)
    world.spoil()
    with pabal.Admin(world.peer.address) as admin:
        admin.alter_configs("topic", "orders", {"cleanup.policy": "compact"})
    eventually(lambda: world.has_logged("a segment is damaged"))
    world.disk.heal()
    with pabal.Admin(world.peer.address) as admin:
        eventually(lambda: not admin.describe_log_dirs([1])[1][0].logs["orders", 0].damage)
    eventually(lambda: world.read().count(VALUES[0]) == 1)


@pytest.mark.parametrize("end", ["passes", "is given up"])
def test_groups_go_on_when_the_damage_is_gone(tmp_path: Path, disk: SlowDisk, end: str) -> None:
    with Servers(tmp_path) as servers:
        settings = {"offsets.topic.num.partitions": "1"}
        (server,) = servers.cluster("broker,controller", settings=settings)
        start(server)
        with pabal.Admin(server.address) as admin:
            admin.create_topic("orders")
            for offset in range(100):
                admin.alter_group_offsets("kitchen", {("orders", 0): offset})
            server.stop()
            disk.spoil(damage.files(tmp_path / "0" / "__consumer_offsets-0")[0], 4096)
            start(server)
            eventually(lambda: "a segment is damaged" in server.process.log_tail(1 << 20))
            assert any("groups may be unavailable" in each.text for each in check_cluster(admin, 2))
            if end == "passes":
                disk.heal()
            else:
                admin.give_up_damage("__consumer_offsets", 0)
            assert admin.list_group_offsets("kitchen", timeout=PATIENCE) == {("orders", 0): 99}


@pytest.fixture
def controllers(tmp_path: Path) -> Iterator[list[Server]]:
    """Three stopped servers with a topic."""
    with Servers(tmp_path) as servers:
        nodes = servers.cluster(*["broker,controller"] * 3)
        start(*nodes)
        with pabal.Cluster.connect(nodes[0].address) as cluster:
            cluster.create_topic("orders", replication_factor=3).write(["tea"])
        for node in nodes:
            node.kill()
        yield nodes


def begin_with_bad_metadata(server: Server, monkeypatch: pytest.MonkeyPatch) -> SlowDisk:
    folder = Path(server.properties["log.dirs"])
    folder.with_suffix(".disk").mkdir()
    disk = SlowDisk(folder.with_suffix(".disk"))
    disk.spoil(damage.files(folder / "__cluster_metadata-0")[0], 100)
    with monkeypatch.context() as patch:
        for name, value in disk.environment.items():
            patch.setenv(name, value)
        server.begin()
    eventually(lambda: "set damaged metadata aside" in server.process.log_tail(1 << 20))
    return disk


def assert_orders_are_back(server: Server) -> None:
    with pabal.Cluster.connect(server.address) as cluster:
        cluster.topic("orders").write(["mate"])
        assert cluster.topic("orders").read().values == ["tea", "mate"]


def test_a_controller_with_a_bad_block_copies_the_metadata(
    controllers: list[Server], monkeypatch: pytest.MonkeyPatch
) -> None:
    begin_with_bad_metadata(controllers[0], monkeypatch)
    start(*controllers[1:])
    controllers[0].process.wait(PATIENCE)
    assert_orders_are_back(controllers[0])


@pytest.mark.parametrize("count", [2, pytest.param(3, marks=pytest.mark.exhaustive)])
def test_a_read_error_that_passes_does_not_end_the_quorum(
    controllers: list[Server], monkeypatch: pytest.MonkeyPatch, count: int
) -> None:
    disks = [begin_with_bad_metadata(server, monkeypatch) for server in controllers[:count]]
    for server in controllers[count:]:
        server.begin()
    for disk in disks:
        disk.heal()
    for server in controllers[:count]:
        with pytest.raises(pabal.errors.PabalError, match="can be read again"):
            server.process.wait(3 * PATIENCE)
    start(*controllers[:count])
    assert_orders_are_back(controllers[0])
