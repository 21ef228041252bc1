"""What a kill or a full disk leaves for Kafka, and what the exit status says about it."""

import os
import shutil
import signal
import socket
import subprocess

import pytest

import pabal
from pabal.cluster._process import properties_text, server_program
from support.clients_world import eventually
from support.server_processes import Servers, start
from support.volume import small_volume, take_the_last_bytes

MARKER = ".kafka_cleanshutdown"
COMPLAINT = 'level=error event="a log directory is not marked as cleanly shut down'


@pytest.fixture
def servers(tmp_path):
    with Servers(tmp_path) as made:
        yield made


def start_with_deleted_records(server, partition_count=1):
    start(server)
    with pabal.Cluster.connect(server.address) as cluster:
        people = cluster.create_topic("people", partitions=partition_count)
        for partition in range(partition_count):
            people.write(["ann", "bob", "eve"], partition=partition)
        cluster.admin().delete_records({("people", index): 2 for index in range(partition_count)})


def log_starts(directory):
    file = directory / "log-start-offset-checkpoint"
    return file.read_text().splitlines()[2:] if file.exists() else []


def stop(server):
    """Returns the exit status and the output."""
    with open(os.dup(server.process._log.fileno())) as output:
        server.stop()
        output.seek(0)
        return server.process.exit_code, output.read()


@pytest.mark.parametrize("shard_count", [1, 3])
def test_a_kill_leaves_the_log_start_offsets(servers, tmp_path, shard_count):
    (server,) = servers.cluster("broker,controller", settings={"pabal.shards": str(shard_count)})
    start_with_deleted_records(server, 3)
    for ending in (server.kill, server.stop, server.kill):
        ending()
        assert log_starts(tmp_path / "0") == ["people 0 2", "people 1 2", "people 2 2"]
        start(server)


def test_a_new_topic_does_not_inherit_the_log_start_offset_of_its_name(servers, tmp_path):
    (server,) = servers.cluster("broker,controller")
    start_with_deleted_records(server)
    with pabal.Cluster.connect(server.address) as cluster:
        cluster.admin().delete_topic("people")
        cluster.create_topic("people").write(["joe"])
    server.kill()
    assert log_starts(tmp_path / "0") == []


def test_a_follower_keeps_its_log_start_offsets_too(servers, tmp_path):
    settings = {
        "default.replication.factor": "2",
        "replica.high.watermark.checkpoint.interval.ms": "50",
    }
    both = servers.cluster("broker,controller", "broker", settings=settings)
    start(*both)
    with pabal.Cluster.connect(both[0].address) as cluster:
        cluster.admin().create_topic("people", replicas=[[0, 1]])
        cluster.topic("people").write(["ann", "bob", "eve"])
        cluster.admin().delete_records({("people", 0): 2})
    eventually(lambda: log_starts(tmp_path / "1") == ["people 0 2"])


@pytest.mark.parametrize("full", ["first", "second"])
def test_a_stop_on_a_full_disk_uses_the_reserve_and_takes_it_back(servers, tmp_path, full):
    directories = [tmp_path / name / "data" for name in ("first", "second")]
    settings = {"log.dirs": ",".join(map(str, directories))}
    with small_volume(tmp_path / full, 64) as volume:
        (server,) = servers.cluster("broker,controller", settings=settings)
        start_with_deleted_records(server, 2)
        for _ in range(2):
            take_the_last_bytes(volume / "ballast")
            status, output = stop(server)
            assert status == 0, output
            assert all((directory / MARKER).exists() for directory in directories)
            take_the_last_bytes(volume / "ballast")
            start(server)
            (volume / "ballast").unlink()
            server.stop()
            start(server)


def test_a_stop_on_a_full_disk_without_a_reserve_fails(servers, tmp_path):
    with small_volume(tmp_path / "volume", 64) as volume:
        (server,) = servers.cluster("broker,controller", settings={"log.dirs": f"{volume}/data"})
        start_with_deleted_records(server)
        (volume / "data/.reserve").unlink()
        take_the_last_bytes(volume / "ballast")
        status, output = stop(server)
        assert (status, COMPLAINT in output) == (1, True), output
        assert log_starts(volume / "data") == ["people 0 2"]


def test_a_failed_directory_fails_the_stop_but_raises_nothing(servers, tmp_path):
    settings = {
        "log.dirs": f"{tmp_path}/a,{tmp_path}/b",
        "replica.high.watermark.checkpoint.interval.ms": "50",
    }
    (server,) = servers.cluster("broker,controller", settings=settings)
    start(server)
    (tmp_path / "b").rename(tmp_path / "gone")
    eventually(lambda: server.metric("pabal_offline_log_directories") == 1)
    server.stop()
    assert (server.process.exit_code, server.process.unasked_end) == (1, None)
    assert (tmp_path / "a" / MARKER).exists()


@pytest.mark.parametrize(("ending", "status"), [("stop", 0), ("kill", 1)])
def test_a_stop_during_the_start_leaves_the_directory_as_it_was(servers, tmp_path, ending, status):
    controller, broker = servers.cluster("controller", "broker")
    start(controller)
    start_with_deleted_records(broker)
    getattr(broker, ending)()
    controller.kill()
    broker.begin()
    eventually(lambda: "no active controller" in broker.get("/ready")[1])
    found, output = stop(broker)
    assert (found, COMPLAINT in output) == (status, status == 1), output
    assert (tmp_path / "1" / MARKER).exists() == (status == 0)


def test_a_stop_does_not_hide_that_the_start_has_failed(servers):
    def arrange_sigterm():
        signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
        os.kill(os.getpid(), signal.SIGTERM)

    (server,) = servers.cluster("broker,controller")
    start_with_deleted_records(server)
    server.kill()
    with socket.create_server(("127.0.0.1", server.process.port)):
        ended = subprocess.run(
            [server_program(), "/dev/stdin"],
            input=properties_text(server.properties),
            preexec_fn=arrange_sigterm,
            capture_output=True,
            text=True,
            timeout=60,
            check=False,
        )
    assert (ended.returncode, 'event="could not start"' in ended.stderr) == (1, True), ended


def test_a_server_starts_on_a_full_disk_after_kafka_has_removed_its_lock(servers, tmp_path):
    with small_volume(tmp_path / "volume", 64) as volume:
        (server,) = servers.cluster("broker,controller", settings={"log.dirs": f"{volume}/data"})
        start_with_deleted_records(server)
        server.stop()
        (volume / "data/.lock").unlink()
        take_the_last_bytes(volume / "ballast")
        assert shutil.disk_usage(volume).free == 0
        start(server)


def test_a_stop_at_any_moment_of_the_start_is_clean(servers, tmp_path):
    (server,) = servers.cluster("broker,controller", settings={"pabal.shards": "2"})
    start_with_deleted_records(server, 20)
    server.stop()
    expected = log_starts(tmp_path / "0")
    for event in ("metrics", "listening", '"metadata quorum"', "serving") * 2:
        server.begin()
        # A pause would miss the moment.
        while f"event={event}" not in server.process.log_tail(1 << 20):
            assert server.process.running
        status, output = stop(server)
        assert (status, "level=error" in output) == (0, False), output
        assert (tmp_path / "0" / MARKER).exists()
        assert log_starts(tmp_path / "0") == expected


def test_only_a_log_that_starts_within_a_segment_has_a_line(servers, tmp_path):
    settings = {
        "log.retention.check.interval.ms": "50",
        "replica.high.watermark.checkpoint.interval.ms": "50",
    }
    (server,) = servers.cluster("broker,controller", settings=settings)
    start_with_deleted_records(server)
    assert log_starts(tmp_path / "0") == ["people 0 2"]
    with pabal.Admin(server.address) as admin:
        admin.alter_configs("topic", "people", {"retention.ms": "1"})
    eventually(lambda: log_starts(tmp_path / "0") == [])
