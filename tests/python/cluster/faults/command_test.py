"""``pabal fault`` on a cluster in the background."""

import json
import os
import subprocess
import sys

import pytest

import pabal
from pabal._cli.cli import main
from pabal._cli.fault_socket import serving_faults
from pabal.cluster._cluster import parts_of
from pabal.cluster._process import server_program


@pytest.fixture
def run(tmp_path, monkeypatch, capsys):
    """Runs a command; returns its JSON, or its error if ``fails``."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))

    def running(words, fails=False):
        status = main([*words.split(), "--json"])
        output = capsys.readouterr()
        assert status == int(fails), output.err
        return output.err if fails else json.loads(output.out)

    yield running
    main(["cluster", "down"])


def test_faults_are_set_listed_and_ended(run):
    servers = run("cluster up --brokers 3 --port 0 --faults")["bootstrap_servers"]
    fault = run("fault fail Produce NOT_ENOUGH_REPLICAS --topic orders --times 2")
    idle = run("fault lose-response EndTxn")
    with pabal.Producer(servers, client_id="shop") as producer:
        producer.send("orders", b"tea").result()
        assert [one["fired"] for one in run("fault list")] == [2, 0]
        assert run(f"fault end {fault['id']}") == [{**fault, "fired": 2}]
        assert "never fired" in run(f"fault end {idle['id']}", fails=True)
        sent = run("fault requests Produce --client-id shop --clear")
        assert [one["outcome"] for one in sent] == ["NotEnoughReplicas"] * 2 + ["ok"]
        assert sent[-1]["offsets"] == [{"topic": "orders", "partition": 0, "offset": 0}]
        assert run("fault requests Produce") == []

        leader = run("fault move-leader orders 0")["broker"]
        assert run("fault disconnect")["connections"] > 0
        others = ",".join(str(one) for one in range(3) if one != leader)
        for words in ("cut-clients", f"partition {leader} {others}", "delay 600", "fill-disk"):
            run(f"fault {words}")
            waiting = producer.send("orders", b"coffee")
            with pytest.raises(TimeoutError):
                waiting.result(timeout=0.1)
            assert len(run("fault heal")) == 1
            waiting.result()
    with pabal.Consumer("orders", bootstrap_servers=servers, group="cooks") as consumer:
        while not consumer.assignment():
            consumer.poll(timeout=0.01)
        assert run("fault rebalance cooks") == {}
        assert run("fault expel cooks") == {"members": 1}


def test_bad_input_is_refused(run):
    run("cluster up --port 0 --faults")
    assert "did you mean Produce?" in run("fault fail Prodcue 19", fails=True)
    assert "cannot have the error" in run("fault fail Heartbeat 19", fails=True)
    assert "no broker 4" in run("fault cut-clients --broker 4", fails=True)
    assert "no fault 7" in run("fault end 7", fails=True)
    assert "no producer" in run("fault fence nobody", fails=True)
    assert run("fault list") == []


def test_only_a_cluster_that_was_started_for_faults_accepts_them(run, tmp_path):
    run("cluster up --port 0")
    assert "pabal cluster up default --faults" in run("fault cut-clients", fails=True)
    assert "running without --faults" in run("cluster up --faults", fails=True)
    run("cluster down")
    run("cluster up --faults")
    run("fault cut-clients")
    assert os.stat(tmp_path / "pabal" / "default" / "faults").st_mode & 0o077 == 0
    run("cluster down")
    run("cluster up --faults")
    assert run("fault list") == []


def test_the_server_leaves_another_file_alone(tmp_path):
    path = tmp_path / "notes"
    path.write_text("my notes")
    done = subprocess.run(
        [server_program(), "--faults", path],
        capture_output=True,
        text=True,
        check=False,
        timeout=30,
    )
    assert (done.returncode, path.read_text()) == (2, "my notes")
    assert "neither empty nor a file of faults" in done.stderr


@pytest.mark.parametrize("security", [None, pabal.Security(users=["alice"])])
def test_the_cluster_of_pabal_run_takes_faults(run, monkeypatch, security):
    assert "pabal run --faults" in run("fault list", fails=True)
    with pabal.Cluster(security=security) as cluster, serving_faults(parts_of(cluster)) as path:
        monkeypatch.setenv("PABAL_FAULT_SOCKET", path)
        fault = run("fault fail Produce NotEnoughReplicas --times 1")
        with cluster.producer() as producer:
            producer.send("orders", b"tea").result()
            assert run("fault disconnect")["connections"] > 0
        assert run(f"fault end {fault['id']}") == [{**fault, "fired": 1}]
        assert "no group cooks" in run("fault expel cooks", fails=True)
    assert "cannot reach the cluster" in run("fault list", fails=True)


def test_pabal_run_passes_its_socket_on():
    command = [sys.executable, "-m", "pabal"]
    words = [*command, "run", "--faults", "--", *command, "fault", "fill-disk"]
    assert "fault 1 is set" in subprocess.check_output(words, text=True)
