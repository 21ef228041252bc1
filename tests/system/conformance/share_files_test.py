"""Share groups written by Kafka and continued by pabal in the same log directory, and back."""

from contextlib import ExitStack

import pytest

from support.share_member import ACCEPT, REJECT, RELEASE, ShareGroup
from support.wire import Wire
from support.wire_requests import settled
from system.conformance.answers import normal

# Both brokers write snapshots and updates, and no member's session ends during a restart.
SETTINGS = {
    "offsets.topic.num.partitions": "3",
    "share.coordinator.state.topic.num.partitions": "3",
    "share.coordinator.snapshot.update.records.per.snapshot": "3",
    "group.share.session.timeout.ms": "900000",
    "group.share.max.session.timeout.ms": "900000",
}


def work(member, first):
    """Takes all records, decides on five from ``first`` on, and returns what it has taken."""
    (taken,) = member.take()
    for offset, decision in enumerate((ACCEPT, RELEASE, ACCEPT, REJECT, RELEASE), first):
        assert member.acknowledge((offset, offset, decision)) == []
    return taken["acquired"]


def facts(group):
    """What a broker knows of a group, with the epochs of its members and partitions."""
    (found,) = settled(group.wire, "share_group_describe", 1, group_ids=[group.id])["groups"]
    return normal([found, group.stored(), group.lag(), group.state(1)], {})


def reconnect(member):
    member.group.wire.reconnect()
    member.wire.reconnect()
    member.session_epoch = 0


@pytest.mark.reference
def test_share_groups_survive_a_migration_from_kafka_to_pabal_and_back(kafka):
    with kafka.broker(SETTINGS) as broker, Wire(broker.port) as wire, ExitStack() as stack:
        group = stack.enter_context(ShareGroup(wire, "jobs", partitions=2))
        group.reset(0, partition=1)
        group.produce(5)
        first = group.joined("first")
        first.settle(2)
        assert work(first, 0) == [[0, 4, 1]]
        group.produce(5)
        by_kafka = facts(group)

        with broker.replaced_by_pabal(SETTINGS):
            reconnect(first)
            assert facts(group) == by_kafka
            # Another member takes over, so that pabal writes the group's records.
            second = group.joined("second")
            assert first.leave()["error_code"] == "none"
            second.settle(2)
            assert work(second, 5) == [[1, 1, 2], [4, 4, 2], [5, 9, 1]]
            second.close_session((1, 1, ACCEPT))
            other = stack.enter_context(ShareGroup(wire, "others"))
            other.produce(5)
            other.reset(2)
            by_pabal = facts(group)

        broker.start()
        reconnect(second)
        assert facts(group) == by_pabal
        assert second.beat()["error_code"] == "none"
        assert second.take()[0]["acquired"] == [[4, 4, 3], [6, 6, 2], [9, 9, 2]]
        assert other.joined("first").take()[0]["acquired"] == [[2, 4, 1]]
