"""``pabal balance``."""

import json
import signal
import subprocess
import sys

import pytest

import pabal
from pabal._cli.cli import main
from python.admin.balancing.inspection import SLOW, held, throttles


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


def test_an_emptied_broker_is_used_again_as_the_command_says(run, cluster, admin):
    run("--remove 1")
    output = run()
    assert "balanced" not in output
    words = output.partition("to use it again, run pabal ")[2].splitlines()[0].split()
    assert main([*words, "-b", cluster.bootstrap_servers]) == 0
    cluster.wait_until(lambda: cluster.balance(dry_run=True).moves)


def test_a_plan_can_be_limited_to_topics(run, cluster, admin):
    def moved(words):
        return {one["topic"] for one in json.loads(run(f"--dry-run --json {words}"))["moves"]}

    admin.create_topic("bills", replicas=[[0], [0]])
    cluster.wait_until(lambda: moved("") == {"bills", "orders"})
    assert moved("--only bills") == moved("--exclude orders") == {"bills"}
    assert "no topic order" in run("--exclude order", 1)
    assert "bills is excluded" in run("--only bills --exclude bills", 1)
    assert "not balanced by this plan: orders" in run("--topic bills --replication-factor 2")
    assert held(admin) == {0: 4, 1: 2}


def test_a_disk_without_replicas_is_reported(tmp_path, capsys):
    disks = [tmp_path / "one", tmp_path / "two"]
    with pabal.Cluster(config={"log.dirs": ",".join(map(str, disks))}) as cluster:
        with cluster.admin() as admin:
            admin.alter_configs("broker", 0, {"cordoned.log.dirs": str(disks[1])})
            cluster.create_topic("orders", partitions=8)
            admin.alter_configs("broker", 0, {"cordoned.log.dirs": None})
        cluster.wait_until(lambda: cluster.balance(dry_run=True).warnings)
        assert main(["balance", "-b", cluster.bootstrap_servers]) == 0
    output = capsys.readouterr().out
    assert f"8 replicas on disk {disks[0]} and 0 on {disks[1]}" in output
    assert output.endswith("nothing was moved\n")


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
