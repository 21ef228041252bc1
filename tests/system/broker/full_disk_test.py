"""A server with a full disk hands its partitions over, can be started, and can delete a topic."""

import functools
import shutil
import time

import pytest

import pabal
from python.health.inspection import findings
from support.batches import record_batch
from support.clients_world import eventually
from support.damage import stored_values
from support.ledger import Ledger
from support.server_processes import Servers, start
from support.volume import small_volume, take_the_last_bytes
from support.wire import Wire


@pytest.fixture
def volume(tmp_path):
    with small_volume(tmp_path, 16):
        yield tmp_path


@functools.cache
def batch_of(size):
    return record_batch([bytes(size)], int(time.time() * 1000))


def is_accepted(server, topic, size):
    data = [{"name": topic, "partition_data": [{"index": 0, "records": batch_of(size)}]}]
    with Wire(server.process.port) as wire:
        answer = wire.ask("produce", 9, acks=-1, timeout=10_000, topic_data=data)
    error = answer["responses"][0]["partition_responses"][0]["error_code"]
    assert error in ("none", "kafka_storage_error")
    return error == "none"


@pytest.mark.parametrize("is_shared", [False, True])
@pytest.mark.parametrize("ending", ["stop", "kill"])
def test_a_topic_that_filled_the_disk_is_deleted_after_a_restart(volume, ending, is_shared):
    with Servers(volume) as world:
        # A restart would free the room of the commit journal.
        settings = {"log.segment.delete.delay.ms": "0", "pabal.journal.bytes": "0"}
        (server,) = world.cluster("broker,controller", settings=settings)
        start(server)
        with pabal.Admin(server.address) as admin:
            admin.create_topic("noise")
            admin.create_topic("orders")
        assert is_accepted(server, "orders", 10)
        for size in (500_000, 20_000, 500):
            while is_accepted(server, "noise", size):
                pass
        assert "you can delete a topic" in server.process.log_tail()
        assert server.metric("pabal_log_directory_free_bytes") <= (2 << 20) + 4096

        getattr(server, ending)()
        if is_shared:
            take_the_last_bytes(volume / "of another program")
        start(server)
        assert not is_accepted(server, "noise", 500_000)
        with pabal.Admin(server.address) as admin:
            admin.delete_topic("noise")
            eventually(lambda: is_accepted(server, "orders", 500_000))
        assert server.metric("pabal_log_storage_errors_total") > 0


def test_deleted_topics_make_room_the_oldest_first(volume):
    with Servers(volume) as world:
        (server,) = world.cluster("broker,controller")
        start(server)
        admin = world.enter_context(pabal.Admin(server.address))
        for name in ("older", "newer"):
            admin.create_topic(name)
            assert all(is_accepted(server, name, 500_000) for _ in range(4))
            admin.delete_topic(name)
        assert len(admin.list_deleted_topics()) == 2
        (volume / "ballast").write_bytes(bytes(shutil.disk_usage(volume).free - (3 << 20)))
        eventually(lambda: not list(volume.glob("0/older-*")))
        admin.undelete_topic("newer")
        assert len(stored_values(volume / "0" / "newer-0")) == 4


def test_a_leader_with_a_full_disk_hands_over_and_returns(volume, tmp_path_factory):
    with Servers(tmp_path_factory.mktemp("roomy")) as world:
        servers = world.cluster(*["broker,controller"] * 3, settings={"min.insync.replicas": "2"})
        full = servers[0]
        full.properties["log.dirs"] = str(volume / "data")
        start(*servers)
        admin = world.enter_context(pabal.Admin(servers[1].address))
        admin.create_topic("orders", replicas=[[0, 1, 2]])
        ledger = Ledger(servers[1].address, "orders")
        ledger.write()
        ballast = volume / "of another program"
        ballast.write_bytes(bytes(shutil.disk_usage(volume).free - (1 << 20)))

        for _ in range(20):
            ledger.write(size=50_000)
        assert admin.describe_topic("orders").partitions[0].leader != 0
        assert findings(admin)["cannot-write"].text == "Broker 0 cannot write to orders-0."
        assert (full.metric("pabal_unwritable_replicas"), full.get("/ready")[0]) == (1, 503)

        ballast.unlink()
        eventually(lambda: findings(admin) == {})
        assert stored_values(volume / "data" / "orders-0") == ledger.values()


def test_no_record_is_acknowledged_without_its_sync(volume):
    with Servers(volume) as world:
        (server,) = world.cluster("broker,controller", settings={"pabal.journal.bytes": "0"})
        start(server)
        world.enter_context(pabal.Admin(server.address)).create_topic("orders")
        wire = world.enter_context(Wire(server.process.port))

        def send(sequence, timeout):
            producer = {"producer_id": 7, "producer_epoch": 0, "sequence": sequence}
            batch = record_batch([b"tea"], int(time.time() * 1000), **producer)
            data = [{"name": "orders", "partition_data": [{"index": 0, "records": batch}]}]
            answer = wire.ask("produce", 9, acks=1, timeout=timeout, topic_data=data)
            return answer["responses"][0]["partition_responses"][0]["error_code"]

        assert send(0, 60_000) == "none"
        # The segment's last block has room for a record, but the producers' snapshot gets none.
        take_the_last_bytes(ballast := volume / "of another program")
        assert {send(1, 200), send(1, 200)} <= {"request_timed_out", "kafka_storage_error"}
        ballast.unlink()
        eventually(lambda: send(1, 60_000) == "none")
        assert stored_values(volume / "0" / "orders-0") == [b"tea"] * 2
