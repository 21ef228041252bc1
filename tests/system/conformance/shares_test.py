"""What share groups do that the comparison with Kafka leaves out: Kafka is slower there, loses
records, or would need other settings."""

from contextlib import ExitStack

import pytest

import pabal
from support.clients_world import eventually, read
from support.propagation import await_applied
from support.share_member import ACCEPT, REJECT, RELEASE, RENEW, ShareGroup, alter_group
from support.wire import Wire

CONFIG = {
    "offsets.topic.num.partitions": 1,
    "share.coordinator.state.topic.num.partitions": 1,
    "group.share.max.size": 10,
    "group.share.max.share.sessions": 10,
    "pabal.shards": 2,
    "pabal.shards.balance.interval.ms": 0,
}
FOR_EVER = {"max_wait": 3_600_000}


@pytest.fixture
def cluster():
    with pabal.Cluster(config=CONFIG) as running:
        yield running


@pytest.fixture
def group(cluster):
    with Wire(port_of(cluster.bootstrap_servers)) as wire, ShareGroup(wire, "jobs") as created:
        yield created


def port_of(address):
    return int(address.rpartition(":")[2])


def acquired(partitions):
    return [each for partition in partitions for each in partition["acquired"]]


def waiting(group, name):
    """Returns a member whose fetch the broker holds."""
    member = group.joined(name)
    assert member.fetch() == []
    member.post_fetch(**FOR_EVER)
    assert not member.wire.has_answer(within=0.05)
    return member


@pytest.mark.parametrize("cause", ["release", "closed session", "closed connection", "expiry"])
def test_a_record_that_returns_ends_the_wait_of_another_member(cluster, group, cause):
    group.produce(1)
    holder = group.joined("holder")
    holder.take()
    other = waiting(group, "other")
    {
        "release": lambda: holder.acknowledge((0, 0, RELEASE)),
        "closed session": holder.close_session,
        "closed connection": holder.wire.close,
        "expiry": lambda: cluster.clock.advance(30),
    }[cause]()
    assert acquired(other.receive("share_fetch")) == [[0, 0, 2]]


def test_a_connection_that_closes_during_a_fetch_releases_its_records(group):
    group.produce(1)
    holder = group.joined("holder")
    holder.take()
    holder.post_fetch(**FOR_EVER)
    other = waiting(group, "other")
    holder.wire.close()
    assert acquired(other.receive("share_fetch")) == [[0, 0, 2]]


def test_an_accept_that_frees_locks_ends_the_wait_of_another_member(group):
    group.configure({"share.partition.max.record.locks": 100})
    group.produce(100, 1)
    holder = group.joined("holder")
    holder.take()
    other = waiting(group, "other")
    holder.acknowledge((0, 99, ACCEPT))
    assert acquired(other.receive("share_fetch")) == [[100, 100, 1]]


def test_the_limit_of_locks_cuts_a_batch(group):
    group.configure({"share.partition.max.record.locks": 100})
    group.produce(150)
    member = group.joined("first")
    assert acquired(member.take()) == [[0, 99, 1]]
    assert acquired(member.take((0, 99, ACCEPT))) == [[100, 149, 1]]


def test_waiting_members_are_served_in_turn(group):
    members = [waiting(group, name) for name in "abc"]
    for offset, member in enumerate(members):
        group.produce(1)
        assert acquired(member.receive("share_fetch")) == [[offset, offset, 1]]


@pytest.mark.parametrize("reset", ["latest", "by_duration:PT1H"])
def test_a_group_keeps_its_first_start_offset_when_the_leader_restarts(cluster, group, reset):
    group.configure({"share.auto.offset.reset": reset})
    group.produce(2)
    member = group.joined("first")
    eventually(lambda: member.fetch() == [] and group.stored()["start_offset"] == 2)
    group.produce(1)
    cluster.broker(0).restart()
    group.wire.reconnect()
    assert acquired(group.joined("second").take()) == [[2, 2, 1]]


def test_a_leader_that_lags_learns_the_settings_before_it_chooses_the_start():
    with pabal.Cluster(3, config=CONFIG) as cluster, ExitStack() as stack:
        wires = [stack.enter_context(Wire(port_of(each.address))) for each in cluster.brokers]
        controller = cluster.controller().id
        leader = (controller + 1) % 3
        # The leader is also both coordinators, so only metadata crosses the slow link.
        with cluster.admin() as admin:
            for topic in ("jobs", "__consumer_offsets", "__share_group_state"):
                admin.create_topic(topic, replicas=[[leader]])
        await_applied(*wires)
        (topic,) = wires[leader].ask("metadata", 12, topics=[{"name": "jobs"}])["topics"]
        latest = {"share.auto.offset.reset": "latest"}
        group = ShareGroup(wires[leader], "jobs", latest, topic_id=topic["topic_id"])
        stack.enter_context(group).produce(1)
        member = group.joined("first")
        with cluster.delay(0.05, [controller], [leader]):
            alter_group(wires[controller], group.id, {"share.auto.offset.reset": "earliest"})
            assert acquired(member.take()) == [[0, 0, 1]]


def test_a_reset_takes_effect_while_a_former_member_is_still_connected(group):
    group.produce(3)
    former = group.joined("former")
    former.take()
    former.acknowledge((0, 1, ACCEPT, REJECT))
    former.leave()
    assert group.reset(0)["error_code"] == "none"
    assert acquired(group.joined("next").take()) == [[0, 2, 1]]
    assert former.acknowledge((2, 2, ACCEPT)) == [{"index": 0, "error": "invalid_record_state"}]


def test_a_deleted_group_starts_again(group):
    group.produce(3)
    former = group.joined("former")
    former.take()
    former.acknowledge((0, 1, ACCEPT))
    former.leave()
    (result,) = group.wire.ask("delete_groups", 2, groups_names=[group.id])["results"]
    assert result["error_code"] == "none"
    assert acquired(group.joined("next").take()) == [[0, 2, 1]]


def test_the_copy_in_a_dead_letter_keeps_the_headers(cluster, group):
    cluster.create_topic("dlq.jobs", config={"errors.deadletterqueue.group.enable": True})
    prefix = "errors.deadletterqueue"
    group.configure({f"{prefix}.topic.name": "dlq.jobs", f"{prefix}.copy.record.enable": "true"})
    with cluster.producer() as producer:
        producer.send("jobs", b"job", headers=[("origin", b"shop")])
    member = group.joined("first")
    member.take()
    member.acknowledge((0, 0, REJECT))
    with cluster.consumer("dlq.jobs", auto_offset_reset="earliest") as consumer:
        (letter,) = read(consumer, 1)
    assert (letter.value, dict(letter.headers)["origin"]) == (b"job", b"shop")


def test_sessions_are_limited(group):
    *admitted, last = (group.member(f"member-{number}") for number in range(11))
    assert [member.fetch(partitions=[]) for member in admitted] == [[]] * 10
    assert last.fetch(partitions=[]) == "share_session_limit_reached"
    admitted[0].wire.close()
    eventually(lambda: last.fetch(partitions=[]) == [])


@pytest.mark.parametrize("is_deleted", [False, True])
def test_what_a_former_member_leaves_behind_does_not_reach_the_new_state(group, is_deleted):
    group.produce(10)
    former = group.joined("former")
    former.take()
    former.acknowledge((0, 4, ACCEPT))
    former.leave()
    if is_deleted:
        group.wire.ask("delete_groups", 2, groups_names=[group.id])
    assert group.reset(0)["error_code"] == "none"
    assert former.acknowledge((5, 9, RELEASE)) == [{"index": 0, "error": "not_leader_or_follower"}]
    member = group.joined("next")
    assert acquired(member.take()) == [[0, 9, 1]]
    assert member.acknowledge((0, 9, RENEW), is_renew_ack=True) == []


def test_a_record_that_the_log_has_lost_still_gets_its_dead_letter(cluster, group):
    cluster.create_topic("dlq.jobs", config={"errors.deadletterqueue.group.enable": True})
    group.configure({"errors.deadletterqueue.topic.name": "dlq.jobs"})
    member = group.joined("first")
    archiving = {"first_offset": 5, "last_offset": 5, "delivery_state": 3, "delivery_count": 1}
    state = {"partition": 0, "state_epoch": -1, "start_offset": 0, "state_batches": [archiving]}
    topics = [{"topic_id": group.topic_id, "partitions": [state]}]
    group.wire.ask("write_share_group_state", 1, group_id=group.id, topics=topics)
    member.fetch()
    with cluster.consumer("dlq.jobs", auto_offset_reset="earliest") as consumer:
        (letter,) = read(consumer, 1)
    assert dict(letter.headers)["__dlq.errors.offset"] == b"5"


def test_members_that_want_more_bytes_wait_until_there_are_enough(group):
    group.produce(1)
    members = [group.joined(name) for name in "ab"]
    for member in members:
        member.post_fetch(min_bytes=500, max_records=1, share_acquire_mode=1, **FOR_EVER)
        assert not member.wire.has_answer(within=0.05)
    group.produce(100)
    taken = [acquired(member.receive("share_fetch")) for member in members]
    assert sorted(taken) == [[[0, 0, 1]], [[1, 1, 1]]]


def test_a_session_needs_a_group_and_keeps_few_unknown_partitions(group):
    member = group.joined("first")
    assert member.fetch(group_id="") == "invalid_request"
    assert member.fetch(partitions=range(10_002)) == "invalid_request"
