"""The findings, and ``pabal cluster check``."""

import json
import time
from dataclasses import replace
from datetime import timedelta

import pytest

import pabal
from pabal import errors
from pabal._cli.cli import main
from pabal._client.requests.transactions import describe_each
from pabal._health.disks import Disks, read_disks
from pabal._health.findings import findings_of
from pabal._health.groups import read_groups
from pabal._health.layout import read_layout
from pabal._health.offsets import read_offsets
from pabal._health.transactions import read_transactions
from pabal._protocol.descriptions import LogDir, Reassignment
from python.health.inspection import WAIT, findings, groups_of, layout_of
from support.clients_world import eventually

GIB = 1 << 30


def send_old(cluster, hours, count=1):
    with cluster.producer() as producer:
        for _ in range(count):
            then = int(time.time() - hours * 3600) * 1000
            producer.send("orders", b"tea", partition=0, timestamp=then)


@pytest.mark.parametrize("brokers", [1, 3])
def test_a_fresh_cluster_has_no_findings_and_looking_creates_nothing(brokers):
    with pabal.Cluster(brokers=brokers) as cluster, cluster.admin() as admin:
        assert findings(admin) == {}
        assert admin.list_transactions() == [] and admin.list_topics(internal=True) == []
        cluster.create_topic("orders", 6, config={"min.insync.replicas": 2})
        cluster.group("kitchen").reset("orders", to="earliest")
        send_old(cluster, 0)
        eventually(lambda: findings(admin) == {})


def test_a_broker_that_is_down_and_what_follows(capsys):
    with pabal.Cluster(brokers=3) as cluster, cluster.admin() as admin:
        admin.create_topic("single", replicas=[[2]] * 30)
        admin.create_topic("pair", replicas=[[0, 2]], config={"min.insync.replicas": 2})
        admin.create_topic("triple", replicas=[[0, 1, 2]])
        admin.alter_group_offsets("kitchen", {("single", 0): 0, ("triple", 0): 0})
        cluster.broker(2).stop()
        expected = {"broker-down", "no-leader", "too-few-replicas", "under-replicated"}
        found = cluster.wait_until(lambda: (now := findings(admin)).keys() >= expected and now)
        assert found["broker-down"][2:5:2] == ("Broker 2 is down.", "broker")
        assert found["no-leader"][2:] == (
            *("30 partitions of single have no leader.", "Start broker 2.", "topic", "single"),
        )
        group = cluster.wait_until(lambda: groups_of(admin).groups.get("kitchen"))
        assert not group.lag.is_complete and "no leader" in group.positions[0].note
        assert main(["cluster", "check", "-b", cluster.bootstrap_servers]) == 1
        assert "problem    Broker 2 is down.\n" in capsys.readouterr().out


def test_a_paused_broker_costs_only_its_own_part():
    config = {"broker.session.timeout.ms": 60_000}
    with pabal.Cluster(brokers=3, config=config) as cluster:
        paused = next(one for one in cluster.brokers if one.id != cluster.controller().id)
        others = [one for one in cluster.brokers if one is not paused]
        with pabal.Admin([paused.address]) as admin:
            admin.create_topic("orders", replicas=[[one.id] for one in (paused, *others)])
            for number in range(9):
                admin.alter_group_offsets(f"group-{number}", {("orders", 1): 0})
            before = groups_of(admin)
            paused.pause()
            layout = layout_of(admin)
            assert layout.running == [0, 1, 2] and layout.controller is not None

            def is_partial():
                offsets = read_offsets(admin, layout, 0.3)
                return (
                    offsets.spans.keys() >= {("orders", 1), ("orders", 2)}
                    and f"broker {paused.id}" in offsets.unknown["orders", 0]
                )

            eventually(is_partial)
            eventually(lambda: list(read_disks(admin, layout, 0.3).unknown) == [paused.id])
            after = read_groups(admin, layout, 1, before)
            assert list(after.groups) == list(before.groups) and after.unknown
            assert any(one.problem and one.lag is None for one in after.groups.values())
            found = [(one.check, one.name) for one in findings_of(layout, groups=after)]
            assert ("broker-silent", str(paused.id)) in found
            paused.resume()


def test_what_a_user_may_not_see_is_named():
    with pabal.Cluster(security=pabal.Security(users=["viewer"])) as cluster:
        cluster.create_topic("orders")
        cluster.allow("viewer", "describe", topic="orders")
        with cluster.admin(user="viewer") as admin:
            found = findings(admin)
    assert set(found) == {"quorum", "disks", "broker-settings", "topic-settings"}
    assert all(
        one.severity == "unchecked" and "not authorized" in one.text for one in found.values()
    )


def test_a_group_without_members_is_reported_when_it_falls_behind(cluster, admin):
    layout = layout_of(admin)
    admin.alter_group_offsets("kitchen", {("orders", 0): 0})
    first = groups_of(admin)
    send_old(cluster, 0)
    second = groups_of(admin, first)
    assert findings_of(layout, groups=replace(second, time=first.time + 1)) == []
    (found,) = findings_of(layout, groups=replace(second, time=first.time + 60))
    assert found.text == "Group kitchen has no members and is 1 record behind."


def test_a_reader_that_commits_without_joining_is_not_reported(cluster, admin):
    send_old(cluster, 1, count=3)
    admin.alter_group_offsets("kitchen", {("orders", 0): 0})
    first = groups_of(admin)
    admin.alter_group_offsets("kitchen", {("orders", 0): 1})
    assert findings_of(layout_of(admin), groups=groups_of(admin, first)) == []


def test_similar_findings_are_summed_up(cluster, admin, capsys):
    send_old(cluster, 1)
    for name in ("a\x1b", *"bcde"):
        admin.alter_group_offsets(name, {("orders", 0): 0})
    words = ["cluster", "check", "-b", cluster.bootstrap_servers]
    assert main([*words, "--strict"]) == 1
    assert "5 groups have no members and fall behind: a\\x1b, b, c and 2 more." in (
        capsys.readouterr().out
    )
    status = main([*words, "--json"])
    found = {one["check"]: one for one in json.loads(capsys.readouterr().out)}
    assert (found["no-members"]["kind"], found["no-members"]["name"]) == ("group", "")
    assert status == 0 or "disk-full" in found


@pytest.mark.parametrize("limit", [{"retention.ms": 11 * 3600_000}, {"retention.bytes": 100}])
def test_retention_approaches_and_overtakes_a_group(cluster, admin, limit):
    send_old(cluster, 10, count=5)
    admin.alter_group_offsets("kitchen", {("orders", 0): 0})
    admin.alter_configs("topic", "orders", limit)
    assert cluster.wait_until(lambda: findings(admin).get("retention")).name == "kitchen"
    admin.delete_records({("orders", 0): 4})
    assert findings(admin)["overtaken"].text.startswith("At most 4 records of orders were deleted")


def test_a_transaction_is_reported_when_it_has_blocked_readers_for_long(cluster, admin):
    layout = layout_of(admin)
    with cluster.producer(transactional_id="till") as producer, producer.transaction():
        producer.send_many("orders", [b"tea"] * 2, partition=1).result()
        read = read_transactions(admin, layout, WAIT)
        with cluster.fail("ListTransactions", error=errors.CoordinatorNotAvailableError):
            (unlisted,) = read_transactions(admin, layout, WAIT).open
    (one,) = read.open
    assert one.holds == unlisted.holds == ((("orders", 1), 0, 2),) and not unlisted.description
    assert findings_of(layout, transactions=replace(read, open=(replace(one, seconds=5),))) == []
    (found,) = findings_of(layout, transactions=replace(read, open=(replace(one, seconds=200),)))
    assert found.text == (
        "Transaction till has blocked readers of committed records in orders for 3 min."
    )
    eventually(lambda: not read_transactions(admin, layout, WAIT).open)


def test_a_full_disk(admin):
    layout = layout_of(admin)

    def severities(total, free):
        disks = Disks({0: (LogDir("/data", None, total * GIB, free * GIB, {}),)}, {})
        return [one.severity for one in findings_of(layout, disks=disks)]

    assert severities(100, 20) == severities(1000, 100) == []
    assert (severities(50, 5), severities(100, 1)) == (["warning"], ["problem"])


def test_a_failed_disk_and_a_voter_that_is_behind(admin):
    layout = layout_of(admin)
    (leader,) = layout.quorum.voters
    late = leader.last_fetch - timedelta(minutes=1)
    voters = (
        leader,
        replace(leader, id=1, log_end_offset=0),
        replace(leader, id=2, log_end_offset=0, last_caught_up=late),
    )
    layout = replace(layout, quorum=replace(layout.quorum, voters=voters))
    disks = Disks({0: (LogDir("/data", errors.KafkaStorageError(None), None, None, {}),)}, {})
    assert [one.text for one in findings_of(layout, disks=disks)] == [
        "Log directory /data of broker 0 has failed.",
        "Voter 2 is behind the metadata log.",
    ]


def test_a_replica_that_is_being_added_is_not_out_of_sync(admin):
    layout = layout_of(admin)
    topic = layout.topics["orders"]
    growing = replace(topic, partitions=(replace(topic.partitions[0], replicas=(0, 1)),))
    layout = replace(layout, topics={"orders": growing})
    assert [one.check for one in findings_of(layout)] == ["under-replicated"]
    assert findings_of(replace(layout, moves={("orders", 0): Reassignment((0, 1), (1,), ())})) == []


def test_a_forgotten_throttle(cluster, admin):
    admin.alter_configs("broker", 0, {"leader.replication.throttled.rate": 1024})
    assert findings(admin) == {}
    admin.alter_configs("topic", "orders", {"leader.replication.throttled.replicas": "*"})
    assert (
        "of orders is throttled to 1"
        in cluster.wait_until(lambda: findings(admin).get("throttle")).text
    )


def test_a_link_whose_source_is_gone(cluster, admin):
    with pabal.Cluster() as source:
        source.create_topic("mails")
        link = cluster.link(source, topics=".*")
        link.wait_until_in_sync()
        assert findings(admin) == {}
    assert cluster.wait_until(lambda: findings(admin).get("link")).name == link.name


def test_topics_that_a_user_may_not_see_are_not_called_healthy():
    with pabal.Cluster(security=pabal.Security(users=["viewer"])) as cluster:
        cluster.create_topic("secret")
        cluster.allow("viewer", "describe", "describe_configs", cluster=True)
        with cluster.admin(user="viewer") as admin:
            (found,) = findings(admin).values()
    assert found.text == "Could not check 1 topic: not authorized for DESCRIBE on topic secret."


def test_what_was_refused_is_not_asked_again_soon():
    with pabal.Cluster(security=pabal.Security(users=["viewer"])) as cluster:
        cluster.create_topic("orders")
        send_old(cluster, 0, count=3)
        cluster.group("kitchen").reset("orders", to="earliest")
        cluster.allow("viewer", "describe", topic="orders", group="kitchen")
        with cluster.admin(user="viewer") as admin:
            first = findings(admin)
            cluster.group("kitchen").reset("orders", to=1)
            cluster.clear_requests()
            assert findings(admin) == first
        sent = {one.name for one in cluster.requests()}
    assert not sent & {"DescribeQuorum", "DescribeLogDirs", "DescribeConfigs", "Fetch"}


def test_a_broker_that_is_cut_off_does_not_speak_for_the_quorum():
    with pabal.Cluster(brokers=3) as cluster:
        odd = next(one for one in cluster.brokers if one.id != cluster.controller().id)
        others = [one for one in cluster.brokers if one is not odd]
        cluster.partition([odd.id], [one.id for one in others])
        with pabal.Admin([one.address for one in (odd, *others)]) as admin:
            assert not read_layout(admin, WAIT, controller_wait=1).is_controller_silent


def test_an_offset_beyond_the_end_is_reported(admin):
    admin.alter_group_offsets("kitchen", {("orders", 0): 9})
    assert findings(admin)["beyond-end"].name == "kitchen"


def test_ages_that_were_not_read_yet_are_unchecked(cluster, admin, monkeypatch):
    cluster.topic("orders").config["retention.ms"] = "7d"
    monkeypatch.setattr("pabal._client.requests.counting._MARKS_AT_FIRST", 1)
    send_old(cluster, 160)
    with cluster.producer() as producer:
        producer.send_many("orders", [b"tea"] * 2, partition=1)
    admin.alter_group_offsets("kitchen", {("orders", 0): 0, ("orders", 1): 0})
    assert [one.check for one in findings_of(layout_of(admin), groups=groups_of(admin))] == ["ages"]
    assert list(findings(admin)) == ["retention"]


def test_the_group_of_a_sink_is_not_told_to_start_consumers(cluster, admin):
    send_old(cluster, 1)
    admin.alter_group_offsets("connect-archive", {("orders", 0): 0})
    assert "connector archive" in findings(admin)["no-members"].advice


def test_a_hanging_transaction_is_not_taken_for_the_next_one_of_its_producer(
    cluster, admin, monkeypatch
):
    def forgetting(client, listed):
        results = describe_each(client, listed)
        return results.map(lambda one: replace(one, partitions=(("orders", 0),)))

    monkeypatch.setattr("pabal._health.transactions.describe_each", forgetting)
    with cluster.producer(transactional_id="till") as producer, producer.transaction():
        producer.send("orders", b"tea", partition=0).result()
        producer.send("orders", b"tea", partition=1, timestamp=1000).result()
        read = read_transactions(admin, layout_of(admin), WAIT)
    (found,) = findings_of(layout_of(admin), transactions=read)
    assert found.severity == "problem" and "hangs" in found.advice


def test_the_kept_files_of_a_deleted_topic_fail_no_strict_check(capsys, monkeypatch):
    monkeypatch.setattr("pabal._health.findings._if_full", lambda *_: [])  # This machine's disk.
    with pabal.Cluster(config={"pabal.deleted.topics.retention.ms": 3_600_000}) as cluster:
        orders = cluster.create_topic("orders")
        orders.write(["tea"])
        orders.delete()
        words = ["cluster", "check", "--strict", "-b", cluster.bootstrap_servers]
        cluster.wait_until(lambda: not main(words) and "deleted topics" in capsys.readouterr().out)
