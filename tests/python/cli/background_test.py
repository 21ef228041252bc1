"""`pabal cluster`: later commands find the brokers that an earlier one started."""

from __future__ import annotations

import json
import os
import re
import shlex
import shutil
import signal
import socket
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

import pabal
from pabal._cli.background import BackgroundCluster, clusters
from pabal._cli.cli import main
from pabal.registry_client import RegistryClient, RegistryUnavailableError
from support.clients_world import eventually
from support.manual import read_page

Run = Callable[..., str]


@pytest.fixture
def run(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> Iterator[Run]:
    """Runs a command line and returns its output, or its error message if it fails."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))

    def run(line: str, status: int = 0) -> str:
        assert main(line.split()) == status, capsys.readouterr()
        printed = capsys.readouterr()
        return printed.err if status and printed.err else printed.out

    yield run
    for name in clusters():
        BackgroundCluster.load(name).stop(30)


def test_a_cluster_is_started_stopped_and_deleted(run: Run, tmp_path: Path) -> None:
    assert run("cluster status") == ""
    printed = run("cluster up --port 0 -c num.partitions=3")
    address = re.fullmatch(r"default runs: (127\.0\.0\.1:\d+)\n", printed)
    assert address
    assert run(f"topic create orders -b {address[1]}") == "orders has 3 partitions\n"
    (status,) = json.loads(run("cluster status --json"))
    (broker,) = status["brokers"]
    assert broker["running"]
    assert (tmp_path / "pabal" / "default" / "broker-0" / "orders-0").is_dir()

    assert run("cluster up") == printed  # It was already running.
    os.kill(broker["pid"], signal.SIGKILL)
    eventually(lambda: not BackgroundCluster.load("default").is_running)
    assert "down" in run("cluster status", 1)
    assert run("cluster up") == printed
    assert run(f"topic list -b {address[1]}") == "orders\n"
    assert "runs" in run("cluster status default")

    assert run("cluster down") == "default is down\n"
    assert run("cluster down") == "default was down\n"
    assert run("cluster up") == printed
    assert run(f"topic list -b {address[1]}") == "orders\n"
    assert run("cluster down --delete") == "default is down, its data are deleted\n"
    assert run("cluster status --names") == ""
    assert "there is no cluster default" in run("cluster down", 1)


def test_a_paused_broker_is_shut_down_too(run: Run) -> None:
    run("cluster up --port 0")
    ((broker,),) = (status["brokers"] for status in json.loads(run("cluster status --json")))
    os.kill(broker["pid"], signal.SIGSTOP)
    assert run("cluster down") == "default is down\n"


def test_errors_of_cluster_up(run: Run, tmp_path: Path) -> None:
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        taken.listen()
        port = taken.getsockname()[1]
        assert f"port {port} is taken" in run(f"cluster up --port {port}", 1)
    assert run("cluster status --names") == ""
    assert "num.partitions" in run("cluster up --port 0 -c num.partitions=many", 1)
    assert "letters, digits" in run("cluster up a/b", 1)
    with pytest.raises(SystemExit, match="2"):
        run("cluster up -n 0 other", 2)
    run("cluster up --port 0 -c num.partitions=2")
    assert "is running with other settings" in run("cluster up -c num.partitions=4", 1)
    assert "--like-kafka can only be set" in run("cluster up --like-kafka", 1)
    assert "exists with --brokers 1" in run("cluster up --brokers 3", 1)
    assert "can only be set for a new cluster" in run("cluster up --port 9999", 1)
    (tmp_path / "pabal" / "default" / "cluster.json").rename(tmp_path / "kept")
    (tmp_path / "pabal" / "default" / "cluster.json").write_text("{}")
    assert "cannot be read" in run("cluster status", 1)
    (tmp_path / "kept").rename(tmp_path / "pabal" / "default" / "cluster.json")
    run("cluster down")


def test_users_tls_topics_and_a_registry(
    run: Run, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    equipment = "--tls --user ann:a'b$c:d --user bob --topic orders:6 --registry --faults"
    printed = run(f"cluster up --port 0 {equipment}")
    assert run(f"cluster up {equipment}") == printed
    variables = dict(word.split("=", 1) for word in shlex.split(run("cluster env"))[1::2])
    assert variables["KAFKA_SASL_PASSWORD"] == "a'b$c:d"
    assert variables["KAFKA_SECURITY_PROTOCOL"] == "SASL_SSL"
    assert (tmp_path / "pabal" / "default").stat().st_mode & 0o077 == 0
    url = variables["SCHEMA_REGISTRY_URL"]
    RegistryClient(url).register("cups-value", "long")
    registry = BackgroundCluster.load("default").registry
    run("cluster down")
    assert registry and not registry.is_running

    assert run("cluster up --faults") == printed
    assert RegistryClient(url).register("mugs-value", "int").id == 2
    shown = printed + run("cluster status") + run("cluster status --json")
    assert registry.url in run("cluster status") and registry.password not in shown
    with pytest.raises(RegistryUnavailableError, match="401"):
        RegistryClient(registry.url).request("GET", "/subjects")
    for name, value in json.loads(run("cluster env --user bob --json")).items():
        monkeypatch.setenv(name, value)
    assert "orders" in run("topic list")
    assert "no group kitchen has members" in run("fault rebalance kitchen", 1)
    assert "exists with 6 partitions, not 2" in run("cluster up --topic orders:2", 1)
    assert "only be set for a new cluster" in run("cluster up --user eve", 1)
    assert "not created with --user eve" in run("cluster env --user eve", 1)
    monkeypatch.setenv("PABAL_SASL_PASSWORD", "wrong")
    run("topic list", 1)


def test_a_new_cluster_ends_if_its_registry_cannot_start(run: Run) -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        assert str(port) in run(f"cluster up --port 0 --registry-port {port}", 1)
    assert run("cluster status --names") == ""
    assert "must not be empty" in run("cluster up --port 0 --user ann:", 1)
    run("cluster up --port 0")


def test_one_broker_is_killed_and_started(run: Run) -> None:
    def running(line: str) -> list[bool]:
        return [one["running"] for one in json.loads(run(f"{line} --json"))["brokers"]]

    address = run("cluster up --port 0 -n 3 --topic orders").split()[-1]
    assert running("cluster kill 1") == [True, False, True]
    assert "broker 1 is not running" in run("cluster kill 1", 1)
    assert "no broker 3, only 0, 1, 2" in run("cluster start default 3", 1)
    assert running("cluster start 1") == [True, True, True]
    for broker in range(3):
        run(f"cluster kill {broker}")
    assert "needs more than half" in run("cluster start 0")
    assert running("cluster start 2") == [True, False, True]
    run(f"topic create bills --replication-factor 1 -b {address}")
    assert running("cluster start 1") == [True, True, True]


def test_like_kafka(run: Run) -> None:
    printed = run("cluster up --port 0 --like-kafka")
    assert run("cluster up --like-kafka") == printed
    delay = "config get broker 0 group.initial.rebalance.delay.ms"
    assert run(f"{delay} -b {printed.split()[-1]}") == "3000\n"


def test_the_script_of_the_manual(run: Run) -> None:
    page = read_page("guides/other-languages")
    (script,) = re.findall(r"(?s)```sh\n(pabal cluster up.*?)```", page)
    command = f'pabal() {{ {shlex.quote(sys.executable)} -m pabal "$@"; }}\n'
    command += "export PABAL_BOOTSTRAP_SERVER=:\n"  # Never the default address.
    subprocess.run(["sh", "-ec", command + script], check=True)
    assert run("cluster status") == ""


def test_a_data_folder_that_has_become_empty_is_refused(run: Run, tmp_path: Path) -> None:
    disk = tmp_path / "disk"
    address = run(f"cluster up --port 0 --data-dir {disk} --topic orders").split()[-1]
    assert disk.stat().st_mode & 0o777 == 0o700
    assert run(f"config get topic orders retention.ms -b {address}") == "-1\n"
    run("cluster down")
    disk.rename(tmp_path / "unmounted")
    for line in ("cluster up", "cluster start 0"):
        assert "has run before" in run(line, 1)
    (tmp_path / "unmounted").rename(disk)
    run("cluster up")
    assert run(f"topic list -b {address}") == "orders\n"


def test_a_broker_whose_folder_has_become_empty_only_joins(run: Run, tmp_path: Path) -> None:
    address = run(f"cluster up --port 0 --brokers 3 --data-dir {tmp_path} --topic orders")
    run("cluster down")
    shutil.rmtree(tmp_path / "broker-0")
    run("cluster start 0")
    eventually((tmp_path / "broker-0/__cluster_metadata-0/pabal-incomplete").exists)
    run("cluster up")
    assert run(f"topic list -b {address.split()[-1]}") == "orders\n"


def test_a_data_folder_has_the_same_limits_in_python_and_the_shell(
    run: Run, tmp_path: Path
) -> None:
    pabal.Cluster(data_dir=tmp_path / "disk", config={"log.retention.hours": 1}).close()
    address = run(f"cluster up --port 0 --data-dir {tmp_path}/disk --topic orders").split()[-1]
    assert run(f"config get topic orders retention.ms -b {address}") == "3600000\n"


def test_a_retention_replaces_an_earlier_one_in_another_unit(run: Run) -> None:
    run("cluster up --port 0 -c log.retention.ms=60000 --topic orders")
    run("cluster down")
    address = run("cluster up -c log.retention.hours=-1").split()[-1]
    assert run(f"config get topic orders retention.ms -b {address}") == "-1\n"


def test_deleting_takes_the_log_dirs_but_not_the_users_files(
    run: Run, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    options = "-c log.dirs=a,b -c metadata.log.dir=m -c pabal.shards=2 --registry"
    address = run(f"cluster up streams --port 0 {options} --topic orders --topic old").split()[2]
    run(f"topic delete old -b {address}")
    others = [tmp_path / "a/notes.txt", tmp_path / "pabal/streams/ledger/identity"]
    for path in others:
        path.parent.mkdir(exist_ok=True)
        path.touch()
    monkeypatch.chdir(tmp_path / "pabal")
    assert "its data are deleted" in run("cluster down streams --delete")
    left = {path for path in tmp_path.rglob("*") if path.is_file()}
    assert left == {*others, tmp_path / "pabal/.lock"}


def test_deleting_spares_the_data_of_another_cluster(run: Run, tmp_path: Path) -> None:
    disk = tmp_path / "disk"
    for name in ("first", "second"):
        run(f"cluster up {name} --port 0 --data-dir {disk} --topic orders")
        run(f"cluster down {name}")
    assert "forgotten" in run("cluster down first --delete")
    with pabal.Cluster(data_dir=disk) as cluster:
        assert "another broker uses" in run("cluster down second --delete", 1)
        assert list(cluster.topics()) == ["orders"]
    shutil.rmtree(disk)
    with pabal.Cluster(data_dir=disk) as cluster:
        cluster.create_topic("orders")
    assert "forgotten" in run("cluster down second --delete")
    assert (disk / "broker-0/orders-0").is_dir()
