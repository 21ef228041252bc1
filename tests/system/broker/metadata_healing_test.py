"""Servers whose copy of the metadata is lost or damaged."""

import shutil

import pytest

import pabal
from support.clients_world import eventually
from support.server_processes import Servers, start

pytestmark = pytest.mark.slow

BOTH = "broker,controller"
FOLDER = "__cluster_metadata-0"


def wait_until_ready(*servers):
    eventually(lambda: all(server.get("/ready")[0] == 200 for server in servers))


def create_topic(server, name, **options):
    with pabal.Admin(server.address) as admin:
        admin.create_topic(name, exist_ok=True, **options)


def topics(server):
    with pabal.Admin(server.address) as admin:
        return set(admin.list_topics())


def leader_of(servers):
    return [server.metric("pabal_active_controller") for server in servers].index(1)


def flip(path):
    with path.open("r+b") as file:
        byte = file.read(71)[70]
        file.seek(70)
        file.write(bytes([byte ^ 1]))


@pytest.mark.parametrize("lost", ["", FOLDER], ids=["disk", "folder"])
def test_a_voter_without_its_metadata_waits_for_the_voter_that_has_it(tmp_path, lost):
    with Servers(tmp_path) as world:
        whole, wiped, behind = servers = world.cluster(BOTH, BOTH, BOTH)
        start(*servers)
        behind.stop()
        create_topic(whole, "orders", replicas=[[0, 1]])
        wiped.kill()
        whole.kill()
        shutil.rmtree(tmp_path / "1" / lost)

        wiped.begin()
        behind.begin()
        eventually(lambda: "waits for a majority" in wiped.get("/ready")[1])
        eventually(lambda: "lacks metadata" in behind.get("/ready")[1])
        assert wiped.metric("pabal_metadata_incomplete") == 1

        start(whole)
        wait_until_ready(*servers)
        assert wiped.metric("pabal_metadata_incomplete") == 0
        assert "orders" in topics(wiped)


@pytest.mark.parametrize("suffix", ["log", "checkpoint"])
def test_a_leader_replaces_the_damaged_file_that_a_wiped_voter_asks_for(tmp_path, suffix):
    settings = {"metadata.log.max.record.bytes.between.snapshots": "20000"}
    with Servers(tmp_path) as world:
        servers = world.cluster(BOTH, BOTH, BOTH, settings=settings)
        start(*servers)
        leader = leader_of(servers)
        folder = tmp_path / str(leader) / FOLDER
        create_topic(servers[leader], "orders", replication_factor=3)
        if suffix == "checkpoint":
            replicas = ",".join(f"{partition}:9" for partition in range(4000))
            long_value = {"leader.replication.throttled.replicas": replicas}
            create_topic(servers[leader], "long", replication_factor=3, config=long_value)
            eventually(lambda: "snapshot written" in servers[leader].process.log_tail(1 << 20))
        wiped = (leader + 1) % 3
        servers[wiped].stop()
        shutil.rmtree(tmp_path / str(wiped))
        damaged = max(folder.glob(f"*.{suffix}"))
        flip(damaged)
        content = damaged.read_bytes()

        start(servers[wiped])
        wait_until_ready(*servers)
        assert "orders" in topics(servers[wiped])
        assert (folder / "damaged-1" / damaged.name).read_bytes().startswith(content)

        servers[leader].kill()
        start(servers[leader])
        assert not (folder / "damaged-2").exists()


def test_a_running_voter_fetches_the_log_again_if_unapplied_records_are_damaged(tmp_path):
    with Servers(tmp_path) as world:
        damaged, *others = servers = world.cluster(BOTH, BOTH, BOTH)
        start(*servers)
        create_topic(damaged, "orders")
        for server in servers:
            server.kill()
        # The start checks the log, but nothing is applied without a leader.
        damaged.begin()
        eventually(lambda: "refused" in damaged.get("/ready")[1])
        flip(tmp_path / "0" / FOLDER / f"{0:020}.log")

        start(*others)
        wait_until_ready(*servers)
        assert "orders" in topics(damaged)
        assert (tmp_path / "0" / FOLDER / "damaged-1").exists()


def test_an_only_voter_does_not_start_without_its_metadata(tmp_path):
    with Servers(tmp_path) as world:
        (server,) = world.cluster(BOTH)
        start(server)
        create_topic(server, "orders")
        with pabal.Producer(server.address) as producer:
            producer.send("orders", b"value")
        server.stop()
        shutil.rmtree(tmp_path / "0" / FOLDER)
        for _ in range(2):
            with pytest.raises(pabal.errors.PabalError, match=r"no other voter.*from a backup"):
                start(server)
        assert (tmp_path / "0/orders-0").exists()
