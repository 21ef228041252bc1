"""What a start checks and creates, and how it treats the state of earlier starts."""

from __future__ import annotations

import asyncio
import json
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from operator import itemgetter
from pathlib import Path
from typing import Any

import pytest

import pabal
from pabal.streams import IncompatibleProgramError, StreamsError, UnsuitableTopicError, col
from pabal.streams._building.changes import StoreDescription, compare
from python.streams.live import BROKERS, Topics, eventually, metric
from python.streams.live_programs import Customer, Entry, balances, entries, new_ledger, retyped


def joining(**options: Any) -> pabal.Streams:
    shop = pabal.Streams("shop")
    accounts = shop.table("accounts", Customer, **options)
    shop.stream("entries", Entry).join(accounts).to("named")
    return shop


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        (
            {"comit_interval_ms": 5},
            "no setting 'comit_interval_ms'; did you mean commit_interval_ms",
        ),
        ({"num_stream_threads": 0}, "num_stream_threads must be between 1 and 256, not 0"),
        ({"memory": "1G"}, "memory must be a number, not '1G'"),
        ({"processing_guarantee": "once"}, "must be one of exactly_once_v2, at_least_once"),
        ({"commit_interval": 70_000}, "must be less than transaction_timeout_ms, 60000, not 70000"),
        ({"application_server": "here"}, "application_server must be host:port, not 'here'"),
        ({"application_server": "0.0.0.0:80"}, "cannot be 0.0.0.0, because the other instances"),
        ({"until": "noon"}, "until must be 'end' or None, not 'noon'"),
    ],
)
def test_settings_are_checked_before_a_broker_is_asked(settings: Any, message: str) -> None:
    with pytest.raises((TypeError, ValueError), match=message):
        new_ledger().run("127.0.0.1:1", **settings)


def test_a_missing_source_is_named(cluster: pabal.Cluster) -> None:
    with pytest.raises(UnsuitableTopicError, match="entries, which does not exist; create it: "):
        new_ledger().start(cluster)
    cluster.create_topic("entrie")
    with pytest.raises(UnsuitableTopicError, match="did you mean entrie"):
        new_ledger().start(cluster)
    assert list(cluster.topics()) == ["entrie"]


def test_joined_topics_need_the_same_number_of_partitions(topics: Topics) -> None:
    topics.create("accounts", partitions=2)
    with pytest.raises(UnsuitableTopicError, match=r"(?=.*accounts.* 2)(?=.*entries.* 3)"):
        joining().start(topics.servers)


def test_keys_of_another_hash_are_refused_or_repartitioned(topics: Topics) -> None:
    topics.create("accounts")
    accounts = [{"name": f"a{n}"} for n in range(20)]
    Topics(topics.servers, "consistent").send("accounts", accounts, key=itemgetter("name"))
    topics.send("entries", entries(0, 20), key=itemgetter("account"))
    with pytest.raises(UnsuitableTopicError) as refusal:
        joining().start(topics.servers)
    assert refusal.match("accounts is not partitioned by Kafka's default hash: the key 'a")
    assert refusal.match("partitioner=murmur2_random.*repartition=True")
    joining(repartition=True).run(topics.servers, until="end")
    assert sorted(row["id"] for row in topics.values("named")) == list(range(20))


def test_instances_that_start_at_once_create_the_topics(
    cluster: pabal.Cluster, topics: Topics, tmp_path: Path
) -> None:
    with cluster.admin() as admin, ThreadPoolExecutor(3) as pool:
        admin.alter_configs("topic", "entries", {"retention.ms": -1})
        folders = [tmp_path / name for name in "abc"]
        instances = list(pool.map(lambda one: new_ledger().start(cluster, state_dir=one), folders))
        list(pool.map(pabal.streams.Running.stop, instances))
        configs = {name: admin.describe_configs("topic", name) for name in admin.list_topics()}
    kinds = {
        (name.rpartition("-")[2], config["cleanup.policy"].value, config["retention.ms"].value)
        for name, config in configs.items()
    }
    assert kinds == {
        *((name, "delete", "-1") for name in ("entries", "copies", "repartition", "letters")),
        *((name, "compact", "-1") for name in ("balances", "changelog", "program")),
    }
    assert cluster.topic("copies").partitions == 3


def test_a_changed_program_keeps_its_state_or_is_refused(topics: Topics) -> None:
    topics.send("entries", entries(0, 10, accounts=1))
    first = new_ledger(least=col("amount").min()).start(topics.servers)
    assert {change.kind for change in first.changes} == {"new"}
    first.wait_until_caught_up()

    with pytest.raises(IncompatibleProgramError) as refusal:
        retyped.start(topics.servers)
    assert refusal.match("the state sums would be lost: total was .*sum.* and is now .*max")
    assert refusal.match("another name=.*pabal streams reset")
    assert first.state == "running"

    edited = new_ledger(newest=col("id").max())
    with pytest.raises(IncompatibleProgramError, match="keep_results=True"):
        edited.start(topics.servers)
    with edited.start(topics.servers, keep_results=True) as second:
        assert first.state == "stopped"
        assert "sums: kept; newest starts empty, least is dropped" in map(str, second.changes)
        topics.send("entries", entries(10, 1, accounts=1))
        second.wait_until_caught_up()
        assert second.table("balances")["a0"] == {"total": 27, "count": 11, "newest": 10}


def test_stores_are_compared_by_name_and_definition() -> None:
    old = [StoreDescription("a", "by shop"), StoreDescription("b", "by item")]
    new = [StoreDescription("c", "by item"), StoreDescription("a", "by city")]
    assert list(map(str, compare(old, new))) == [
        "c: new",
        "a: incompatible; it was by shop and is now by city",
        "b: unused",
    ]


def test_a_foreign_topic_with_the_name_of_the_programs_is_refused(topics: Topics) -> None:
    topics.create("ledger-program", partitions=1)
    topics.send("ledger-program", ["tea"])
    with pytest.raises(pabal.errors.PabalError, match="at offset 0 that describes no program"):
        new_ledger().start(topics.servers)


def test_a_reset_starts_over_and_voids_state_elsewhere(topics: Topics, tmp_path: Path) -> None:
    ledger = new_ledger()
    topics.send("entries", sent := entries(0, 30))
    with ledger.start(topics.servers, state_dir=tmp_path) as running:
        running.wait_until_caught_up()
        with pytest.raises(pabal.errors.NonEmptyGroupError, match="stop its 1 instance first"):
            ledger.reset()
    assert ledger.reset(dry_run=True) == ledger.reset()
    assert ledger.reset().topics == ()
    # The reset did not know this folder, like one on another machine.
    with ledger.start(state_dir=tmp_path) as running:
        running.wait_until_caught_up()
        rows = running.table("balances").scan().to_pylist()
    assert {row["account"]: row for row in rows} == balances(sent)


def test_state_without_positions_is_refused(cluster: pabal.Cluster, topics: Topics) -> None:
    topics.send("entries", entries(0, 3))
    (ledger := new_ledger()).run(cluster, until="end")
    cluster.group("ledger").delete()
    with pytest.raises(UnsuitableTopicError, match="has state, but the group ledger has no comm"):
        ledger.start()
    ledger.reset()

    # An aborted first transaction is no state.
    cluster.create_topic("ledger-sums-changelog", partitions=3)
    with cluster.producer(transactional_id="first") as producer:
        producer.begin_transaction()
        producer.send("ledger-sums-changelog", b"state", key=b"a0").result()
        producer.abort_transaction()
    ledger.run(until="end")
    assert topics.newest("balances") == balances(entries(0, 3))


def test_the_default_folder_belongs_to_the_cluster(
    cluster: pabal.Cluster, topics: Topics, tmp_path: Path
) -> None:
    running = new_ledger().start(topics.servers)
    assert running.state_dir.is_relative_to(cluster.data_dir)
    # The interpreter's exit stops instances that are still running.
    script = (
        "from python.streams.live_programs import *; import sys\n"
        "print(ledger.start(sys.argv[1]).state_dir, flush=True); sys.stdin.read()"
    )
    options: Any = {
        "cwd": Path(__file__).parents[2],
        "env": os.environ | {"XDG_STATE_HOME": str(tmp_path)},
        "text": True,
        **dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE),
    }
    words = [sys.executable, "-W", "error", "-c", script, topics.servers]
    with subprocess.Popen(words, **options) as one, subprocess.Popen(words, **options) as two:
        folders = {Path(process.stdout.readline().strip()) for process in (one, two)}
        assert [(*each.communicate(), each.wait()) for each in (one, two)] == [("", "", 0)] * 2
    home = tmp_path / "pabal" / "streams" / f"cluster-{cluster.cluster_id}" / "ledger"
    assert folders == {home / "instance-0", home / "instance-1"}
    assert len(cluster.group("ledger").members) == 1
    cluster.close()
    assert running.state == "stopped" and not running.state_dir.exists()


def test_a_state_directory_of_another_program_is_refused(topics: Topics, tmp_path: Path) -> None:
    other = pabal.Streams("other")
    other.table("entries", Entry)
    other.start(topics.servers, state_dir=tmp_path).stop()
    (tmp_path / "other").rename(tmp_path / "ledger")
    with pytest.raises(StreamsError, match="belongs to the application other, not to ledger"):
        new_ledger().start(topics.servers, state_dir=tmp_path)
    assert new_ledger().reset(topics.servers, state_dir=tmp_path).folders == ()


def test_latest_skips_the_records_before_the_first_start(topics: Topics) -> None:
    topics.send("entries", entries(0, 5))
    with new_ledger().start(topics.servers, auto_offset_reset="latest") as running:
        running.wait_until_caught_up()
        topics.send("entries", sent := entries(5, 1))
        running.wait_until_caught_up()
    assert topics.values("copies") == sent


def test_with_a_login_and_the_rights_of_the_manual() -> None:
    with pabal.Cluster(config=BROKERS, security=pabal.Security(users=["alice"])) as cluster:
        cluster.create_topic("entries", partitions=2)
        with cluster.producer() as producer:
            producer.send("entries", json.dumps(entries(1, 1)[0]).encode())
        login = cluster.client_settings("alice")
        servers = login.pop("bootstrap_servers")
        with pytest.raises(pabal.errors.SaslAuthenticationFailedError):
            new_ledger().start(servers, **login | {"sasl_plain_password": "wrong"})
        with pytest.raises(pabal.errors.TopicAuthorizationFailedError, match="copies"):
            new_ledger().start(servers, **login)

        cluster.allow("alice", "read", topic="entries", group="ledger")
        cluster.allow("alice", "write", "create", topic=["copies", "balances"])
        cluster.allow("alice", "all", topic="ledger-", transactional_id="ledger-", prefixed=True)
        for given, settings in ((servers, login), (cluster, {})):
            with new_ledger().start(given, **settings) as running:
                running.wait_until_caught_up()
                assert running.table("balances")["a1"] == {"total": 1, "count": 1}


async def test_in_an_event_loop(cluster: pabal.Cluster, topics: Topics) -> None:
    topics.send("entries", entries(1, 1))
    starting = pabal.aio.start(new_ledger(), cluster)
    async with starting as running:
        await running.wait_until_caught_up()
        table = running.table("balances")
        assert await table["a1"] == {"total": 1, "count": 1}
        assert (await table.get("a2"), len(await table.scan())) == (None, 1)
        assert (await running.lag())["entries", 0] == 0
        assert len((await running.time()).partitions) == 3
        assert metric(running.metrics(), "pabal_streams_instances") == 1
        with pytest.raises(asyncio.TimeoutError):
            await asyncio.wait_for(running.wait(), 0.01)
    await running.wait()

    cancelled = pabal.aio.start(new_ledger(), cluster)
    with pytest.raises(asyncio.TimeoutError):
        await asyncio.wait_for(cancelled, 1e-6)
    eventually(lambda: cancelled._starting.result().state == "stopped")
