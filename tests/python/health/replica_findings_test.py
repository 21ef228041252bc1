"""The advice for damaged replicas and partitions without a leader never leads into a loss."""

from dataclasses import replace

import pytest

from pabal._health.disks import Disks
from pabal._health.findings import findings_of
from pabal._health.layout import Layout
from pabal._protocol.descriptions import (
    BrokerNode,
    DamagedRange,
    LogDir,
    PartitionState,
    ReplicaLog,
    TopicDescription,
    TopicPartition,
)

WHOLE = ReplicaLog(0, 100, 100, 3)
SHORT = ReplicaLog(0, 15, 15, 2)
WIPED = ReplicaLog(0, 0, 0, -1, is_incomplete=True)
DOWN = None


def damaged(first, end):
    return replace(WHOLE, damage=(DamagedRange(first, end, "0.log", "it is missing"),))


def findings(*partitions, leader=-1):
    """Each partition is given as its log on each broker."""
    ids = tuple(range(len(partitions[0])))
    brokers = tuple(BrokerNode(i, "host", 1, None, partitions[0][i] is DOWN) for i in ids)
    states = tuple(PartitionState(i, leader, 3, ids, (leader,)) for i in range(len(partitions)))
    layout = Layout("id", 0, brokers, {"orders": TopicDescription("orders", "", False, states)}, {})
    directories = {}
    for broker in layout.running:
        logs = {TopicPartition("orders", i): own[broker] for i, own in enumerate(partitions)}
        directories[broker] = (LogDir("/data", None, None, None, {}, logs),)
    return findings_of(layout, disks=Disks(directories, {}))


def only(check, found):
    (finding,) = (finding for finding in found if finding.check == check)
    return finding


@pytest.mark.parametrize(
    ("other", "severity", "advice"),
    [
        (WHOLE, "warning", "The broker copies"),
        (damaged(20, 30), "warning", "The broker copies"),
        (damaged(19, 30), "problem", "No replica has these records intact"),
        (SHORT, "problem", "No replica has these records intact"),
        (DOWN, "problem", "Start broker 1 with the old data"),
    ],
)
def test_giving_up_is_advised_only_without_an_intact_copy(other, severity, advice):
    finding = only("damaged", findings([damaged(10, 20), other], leader=0))
    assert "on broker 0 at offsets 10 to 19 (0.log: it is missing)" in finding.text
    assert finding.severity == severity
    assert finding.advice.startswith(advice)


def test_a_partition_without_a_leader_shows_what_each_replica_has():
    finding = only("no-leader", findings([SHORT, WIPED, DOWN]))
    assert finding.text.endswith(
        "broker 0 has offsets 0 to 14 (last epoch 2); broker 1 has no records (incomplete); "
        "broker 2 is down."
    )
    assert finding.advice.startswith("Start broker 2 with the old data.")


def test_no_unclean_election_is_advised_while_a_more_complete_replica_heals():
    assert "--unclean" not in only("no-leader", findings([damaged(10, 20), SHORT])).advice


def test_the_command_for_many_partitions_spares_those_that_need_a_choice():
    waiting = [[SHORT, WIPED]] * 5
    assert "--unclean to go on" in only("no-leader", findings(*waiting)).advice
    first, second, *_ = findings(*waiting, [SHORT, replace(WHOLE, contradicts_leader=True)])
    assert "--unclean orders:0 orders:1 orders:2 to go on" in first.advice
    assert "--unclean orders:5 --replica BROKER" in second.advice


@pytest.mark.parametrize(
    ("follower", "check"),
    [
        (SHORT, "under-replicated"),
        (WIPED, "incomplete"),
        (damaged(10, 20), "damaged"),
        (replace(SHORT, cannot_write=True), "cannot-write"),
    ],
)
def test_a_slow_disk_is_suspected_only_if_the_replica_gives_no_reason(follower, check):
    assert [finding.check for finding in findings([WHOLE, follower], leader=0)] == [check]
