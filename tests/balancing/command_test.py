"""``pabal balance``."""

import json
import signal
import subprocess
import sys

import pytest

import pabal
from balancing.inspection import SLOW, held, throttles
from pabal.command.cli import main


@pytest.fixture
def run(cluster, capsys):
    """Runs the command, and returns what it printed."""

    def running(words="", status=0):
        ended = main(["balance", "-b", cluster.bootstrap_servers, *words.split()])
        output = capsys.readouterr()
        assert ended == status, output.err
        return output.out + output.err

    return running


def end_a_slow_run(cluster, admin, ending):
    words = ["balance", "-b", cluster.bootstrap_servers, "--throttle", str(SLOW)]
    with subprocess.Popen([sys.executable, "-m", "pabal", *words]) as process:
        try:
            cluster.wait_until(admin.list_partition_reassignments)
        finally:
            process.send_signal(ending)


def test_it_shows_the_plan_and_runs_it(run, admin):
    plan = json.loads(run("--dry-run --json"))
    assert [(one["before"], one["after"]) for one in plan["moves"]] == [([0], [1])]
    assert held(admin) == {0: 2}
    assert run("--throttle 1GiB").endswith("the cluster is balanced\n")
    assert "nothing has to move" in run()
    run("--topic orders --replication-factor 2 --throttle none")
    assert held(admin) == {0: 2, 1: 2}


def test_a_broker_is_emptied_and_unregistered_as_the_command_says(run, cluster, admin):
    run()
    advice = run("--remove 1").splitlines()[-1]
    assert held(admin) == {0: 2}
    cluster.broker(1).stop()
    words = advice.rpartition("run pabal ")[2].split()
    assert main([*words, "--bootstrap-server", cluster.broker(0).address]) == 0
    cluster.wait_until(lambda: len(admin.describe_cluster(fenced=True).brokers) == 1)


@pytest.mark.parametrize("ending", [signal.SIGTERM, signal.SIGHUP])
def test_a_signal_leaves_nothing_behind(cluster, admin, ending):
    end_a_slow_run(cluster, admin, ending)
    assert (admin.list_partition_reassignments(), throttles(admin)) == ({}, {})


@pytest.mark.parametrize(
    ("words", "result"),
    [("", {0: 1, 1: 1}), ("--throttle none", {0: 1, 1: 1}), ("--cancel", {0: 2})],
)
def test_the_next_run_cleans_up_after_a_killed_one(run, cluster, admin, words, result):
    end_a_slow_run(cluster, admin, signal.SIGKILL)
    assert throttles(admin)
    run(words)
    cluster.wait_until(lambda: held(admin) == result)
    assert (admin.list_partition_reassignments(), throttles(admin)) == ({}, {})


def test_bad_input_changes_nothing(run, admin, capsys):
    assert "no broker 7, only 0, 1" in run("--remove 7", 1)
    assert "no broker would be left" in run("--remove 0 --remove 1", 1)
    assert "no topic order" in run("--topic order --replication-factor 2", 1)
    assert "orders needs 3" in run("--topic orders --replication-factor 3", 1)
    assert "need each other" in run("--topic orders", 1)
    with pytest.raises(SystemExit):
        run("--throttle 50Mbit")
    assert "such as 50MB" in capsys.readouterr().err
    assert held(admin) == {0: 2}


def test_a_cluster_in_the_background_has_racks(tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    try:
        assert main(["cluster", "up", "--brokers=3", "--racks=a,b", "--port=0", "--json"]) == 0
        with pabal.Admin(json.loads(capsys.readouterr().out)["bootstrap_servers"]) as admin:
            assert [node.rack for node in admin.describe_cluster().brokers] == ["a", "b", "a"]
    finally:
        main(["cluster", "down"])
