"""A partition with one replica waits for a disk that is absent at a start."""

import shutil

import pytest

import pabal
from pabal._health.findings import check_cluster
from support.clients_world import eventually

PARTITIONS = range(4)


class Server:
    """A stopped broker whose second disk has been taken away, with the odd partitions."""

    def __init__(self, cluster, folder, end):
        self.cluster, self.broker = cluster, cluster.broker(0)
        self.disk, self.away = folder / "second", folder / "away"
        self.broker.stop()
        self.broker._config["log.dirs"] = f"{self.broker.directory},{self.disk}"
        self.broker.start()
        with cluster.admin() as admin:
            admin.create_topic("orders", replicas=[[0]] * len(PARTITIONS))
            disks = str(self.broker.directory), str(self.disk)
            admin.alter_replica_log_dirs({("orders", at, 0): disks[at % 2] for at in PARTITIONS})
        eventually(lambda: sorted(path.name[-1] for path in self.disk.glob("orders-?")) == [*"13"])
        self.orders = cluster.topic("orders")
        for index in PARTITIONS:
            self.orders.write([index], partition=index)
        self.end = getattr(self.broker, end)
        self.end()
        self.disk.rename(self.away)

    def start(self, *leaderless):
        self.broker.start()
        expected = [index not in leaderless for index in PARTITIONS]
        eventually(lambda: [state.leader == 0 for state in self.orders.describe()] == expected)


@pytest.fixture(params=[(1, "stop"), (1, "kill"), (3, "stop")], ids=str)
def server(request, tmp_path):
    count, end = request.param
    with pabal.Cluster(brokers=count, data_dir=tmp_path / "data") as cluster:
        yield Server(cluster, tmp_path, end)


@pytest.mark.parametrize("absence", ["mkdir", "touch"], ids=["unmounted", "unreadable"])
def test_the_records_return_with_the_disk(server, tmp_path, absence):
    getattr(server.disk, absence)()
    for _ in range(2):  # The second start finds the mount point formatted.
        server.start(1, 3)
        assert server.orders.read(partition=2).values == [2]
        with server.cluster.admin() as admin:
            assert any("unmounted disk" in finding.advice for finding in check_cluster(admin, 30))
        server.end()
    server.disk.rename(tmp_path / "mount-point")
    server.away.rename(server.disk)
    server.start()
    assert sorted(server.orders.read().values) == [*PARTITIONS]


def test_an_empty_folder_gives_the_records_up(server):
    server.start(1, 3)
    server.end()
    (server.disk / "orders-1").mkdir()
    server.start(3)
    server.orders.write(["new"], partition=1)
    assert server.orders.read(partition=1).values == ["new"]


def test_a_topic_that_waits_for_its_disk_can_be_replaced(server):
    server.start(1, 3)
    orders = server.cluster.create_topic("orders", len(PARTITIONS), replace=True)
    orders.write(["new"], partition=1)
    assert orders.read().values == ["new"]


@pytest.mark.parametrize("server", [(1, "stop")], indirect=True)
def test_neither_of_two_folders_is_called_dispensable(server):
    server.away.rename(server.disk)
    shutil.copytree(server.disk / "orders-1", server.broker.directory / "orders-1")
    with pytest.raises(pabal.errors.PabalError, match="Each folder may have the only copy"):
        server.broker.start()
