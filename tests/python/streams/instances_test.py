"""Several instances of a program, and instances and brokers that are killed."""

from __future__ import annotations

import os
import random
import resource
import signal
import subprocess
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

import pytest

import pabal
from pabal.streams import Running, StreamsError
from python.streams.live import (
    BROKERS,
    PROGRAMS,
    Instance,
    Topics,
    command,
    eventually,
    http,
    metric,
)
from python.streams.live_programs import Entry, balances, entries, new_ledger
from support.seed import SEED

Spawn = Callable[..., Instance]
Rows = list[dict[str, Any]]

KILLS = int(os.environ.get("PABAL_TEST_KILLS", "4"))
RESTORED = "pabal_streams_restored_records_total"


def check_each_entry_had_one_effect(topics: Topics, sent: Rows) -> None:
    assert sorted(row["id"] for row in topics.values("copies")) == list(range(len(sent)))
    assert topics.newest("balances") == balances(sent)


def roles(running: Running) -> list[str]:
    return sorted(task["role"] for task in http(f"{running.url}/status")[1]["tasks"])


def table_of(running: Running) -> dict[str, Any]:
    return {row["account"]: row for row in running.table("balances").scan().to_pylist()}


def send_more(topics: Topics, sent: Rows, count: int = 50) -> None:
    topics.send("entries", more := entries(len(sent), count))
    sent += more


def test_instances_come_and_go_and_answer_for_each_other(topics: Topics, tmp_path: Path) -> None:
    sent: Rows = []
    instances: list[Running] = []
    for name in "abca":
        if len(instances) == 2:
            instances.pop(0).stop()
        instances.append(
            new_ledger().start(topics.servers, state_dir=tmp_path / name, session_timeout_ms=3000)
        )
        while not all(roles(one).count("active") == 6 // len(instances) for one in instances):
            send_more(topics, sent)
            instances[0].wait_until_caught_up()
            assert all(table_of(one) == balances(sent) for one in instances)
    for running in instances:
        table = running.table("balances")
        assert {name: {"account": name, **table[name]} for name in balances(sent)} == balances(sent)
        assert len(running.time().partitions) == 3
    for running in instances:
        running.stop()
    check_each_entry_had_one_effect(topics, sent)


def test_a_new_version_takes_over_from_a_running_one(
    topics: Topics, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    topics.send("entries", sent := entries(0, 50))
    changed = new_ledger()
    changed.stream("entries", Entry).unique("id", within=60).to("distinct")
    with new_ledger().start(topics.servers, state_dir=tmp_path / "a") as old:
        old.wait_until_caught_up()
        with changed.start(topics.servers, state_dir=tmp_path / "b", keep_results=True) as new:
            eventually(lambda: "ledger: another version has taken over" in caplog.text)
            send_more(topics, sent)
            new.wait_until_caught_up()
            assert table_of(new) == balances(sent) and roles(old) == []
    check_each_entry_had_one_effect(topics, sent)
    assert sorted(row["id"] for row in topics.values("distinct")) == list(range(50, 100))


def test_a_standby_takes_over_without_reading_the_changelog_again(
    topics: Topics, spawn: Spawn
) -> None:
    topics.send("entries", sent := entries(0, 1000, accounts=1000))
    other = spawn(
        "ledger", topics.servers, "b", "num.standby.replicas=1", "session.timeout.ms=1500"
    )
    with new_ledger().start(
        topics.servers, num_standby_replicas=1, session_timeout=1500
    ) as running:

        def is_warm() -> bool:
            tasks = http(f"{running.url}/status")[1]["tasks"]
            inputs = [one for task in tasks if task["role"] == "standby" for one in task["inputs"]]
            is_shared = running.state == "running" and roles(running).count("active") == 3
            return is_shared and all(one["position"] == one["end_offset"] for one in inputs)

        running.wait_until_caught_up()
        eventually(is_warm)
        assert "standby" in roles(running)
        before = metric(running.metrics(), RESTORED)
        other.kill()
        assert table_of(running) == balances(sent)
        assert metric(running.metrics(), RESTORED) - before < 100


def test_a_query_says_why_it_timed_out(topics: Topics, spawn: Spawn) -> None:
    other = spawn("ledger", topics.servers, "b", "session.timeout.ms=60000")
    with new_ledger().start(topics.servers, session_timeout_ms=3000) as running:
        eventually(lambda: roles(running) == ["active"] * 3)
        eventually(lambda: len(http(f"{running.url}/status")[1]["owners"]) == 6)
        other.kill()
        running._router._timeout = 0.05
        message = f"balances was not available within 0.05 s: the instance at {other.url} cannot be"
        with pytest.raises(TimeoutError, match=message):
            table_of(running)


def test_a_restart_after_sigkill_reads_only_the_tail_of_the_changelog(
    topics: Topics, spawn: Spawn, tmp_path: Path
) -> None:
    topics.send("entries", sent := entries(0, 2000, accounts=2000))
    new_ledger().run(topics.servers, until="end", state_dir=tmp_path / "a")
    killed = spawn("ledger", topics.servers, "a")
    send_more(topics, sent, 10)
    eventually(lambda: http(f"{killed.url}/tables/balances/a0")[1]["count"] == 2)
    with pytest.raises(StreamsError, match="a/ledger is in use by another instance: give each"):
        new_ledger().start(topics.servers, state_dir=tmp_path / "a")
    killed.kill()
    for folder, least, most in (("a", 0, 50), ("new", 2000, 5000)):
        with new_ledger().start(topics.servers, state_dir=tmp_path / folder) as running:
            running.wait_until_caught_up()
            assert table_of(running) == balances(sent)
            assert least <= metric(running.metrics(), RESTORED) <= most


@pytest.mark.slow
@pytest.mark.timeout(300 + 20 * KILLS)
def test_each_input_has_one_effect_while_instances_and_brokers_are_killed(spawn: Spawn) -> None:
    """PABAL_TEST_KILLS sets the number of kills."""
    chance = random.Random(SEED)
    with pabal.Cluster(3, isolation="process", config=BROKERS) as cluster:
        cluster.create_topic("entries", partitions=3, replication_factor=3)
        topics, sent = Topics(cluster.bootstrap_servers), []
        settings = ("replication.factor=3", "commit.interval.ms=20", "session.timeout.ms=3000")
        instances = {name: spawn("ledger", topics.servers, name, *settings) for name in "ab"}
        with cluster.admin() as admin:

            def committed() -> int:
                offsets = admin.list_group_offsets("ledger")
                return sum(offset for (topic, _), offset in offsets.items() if topic == "entries")

            def reaches(goal: int) -> bool:
                assert all(one.process.poll() is None for one in instances.values()), [
                    one.log for one in instances.values()
                ]
                send_more(topics, sent, chance.randint(1, 20))
                return committed() >= goal

            for kill in range(KILLS):
                # Kills while records are on their way.
                eventually(partial(reaches, len(sent) + chance.randint(1, 200)))
                send_more(topics, sent)
                if kill % 4 == 1:
                    (broker := chance.choice(cluster.brokers)).kill()
                    broker.start()
                else:
                    instances[name := chance.choice("ab")].kill()
                    instances[name] = spawn("ledger", topics.servers, name, *settings)

        eventually(lambda: topics.newest("balances") == balances(sent))
        for instance in instances.values():
            assert http(f"{instance.url}/health")[0] == 200
            instance.process.terminate()
        assert [one.process.wait() for one in instances.values()] == [0, 0]
        check_each_entry_had_one_effect(topics, sent)


def test_at_least_once_loses_nothing_in_a_kill(
    topics: Topics, spawn: Spawn, tmp_path: Path
) -> None:
    sent: Rows = []
    killed = spawn("ledger", topics.servers, "a", "processing.guarantee=at_least_once")
    while http(f"{killed.url}/tables/balances/a0")[0] != 200:
        send_more(topics, sent)
    send_more(topics, sent)
    killed.kill()
    new_ledger().run(
        topics.servers, until="end", state_dir=tmp_path / "a", processing_guarantee="at_least_once"
    )
    assert {row["id"] for row in topics.values("copies")} == set(range(len(sent)))
    counted = topics.newest("balances")
    assert all(counted[name]["count"] >= row["count"] for name, row in balances(sent).items())


def test_a_full_disk_stops_the_instance_and_loses_nothing(topics: Topics, tmp_path: Path) -> None:
    topics.send("entries", sent := entries(0, 20_000, accounts=20_000))
    words = ["run", f"{PROGRAMS}:ledger", "-b", topics.servers, "-X", f"state.dir={tmp_path}"]
    # A limit on the size of files makes writes fail as a full disk does.
    for limit in (0, 100_000):
        done = subprocess.run(
            command(*words, "--until", "end"),
            preexec_fn=lambda size=limit: resource.setrlimit(resource.RLIMIT_FSIZE, (size, size)),
            capture_output=True,
            text=True,
            check=False,
            timeout=120,
        )
        last = done.stderr.splitlines()[-1]
        assert done.returncode == 1 and str(tmp_path) in last and "too large" in last, last
    new_ledger().run(topics.servers, until="end", state_dir=tmp_path)
    check_each_entry_had_one_effect(topics, sent)


def test_a_second_signal_ends_an_instance_whose_function_hangs(
    topics: Topics, spawn: Spawn
) -> None:
    topics.send("entries", entries(0, 1))
    instance = spawn("hanging", topics.servers, "a", "session.timeout.ms=1000")
    eventually(lambda: http(f"{instance.url}/health")[0] == 503)
    instance.process.send_signal(signal.SIGTERM)
    eventually(lambda: http(f"{instance.url}/status")[1]["state"] == "stopping")
    instance.process.send_signal(signal.SIGINT)
    assert instance.process.wait(20) == 130 and "Traceback" not in instance.log


@pytest.mark.slow
@pytest.mark.skipif(not Path("/proc/self").exists(), reason="it reads the memory from /proc")
def test_ten_times_the_keys_take_no_more_memory(cluster: pabal.Cluster, spawn: Spawn) -> None:
    """The keys have 5 and 50 MB. PABAL_TEST_KEYS sets the smaller number of them."""
    fewer = int(os.environ.get("PABAL_TEST_KEYS", "10000"))
    names = cluster.create_topic("names")
    instance = spawn("distinct", cluster.bootstrap_servers, "a", f"memory={16 << 20}")
    peaks = []
    for numbers in (range(fewer), range(fewer, 10 * fewer)):
        keys = [(b"%010d" % number)[::-1] * 50 for number in numbers]
        with cluster.producer() as producer:
            producer.send_many(names.name, [b"1"] * len(keys), keys=keys).result()
        last = f"{instance.url}/tables/names/{keys[-1].decode()}"
        eventually(lambda url=last: http(url)[0] == 200)
        status = Path(f"/proc/{instance.process.pid}/status").read_text(encoding="utf-8")
        peaks.append(int(status.split("VmHWM:")[1].split()[0]) << 10)
    print(f"peaks of resident memory: {peaks}")
    assert peaks[1] - peaks[0] < 24 << 20
