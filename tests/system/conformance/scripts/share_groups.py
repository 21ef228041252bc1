"""Share groups (KIP-932): members, settings, start offsets, and groups of other types."""

from support.clients_world import eventually
from support.propagation import await_applied
from support.share_member import ACCEPT, DELETE, GROUP, RELEASE, ShareGroup, alter_group
from support.streams_member import StreamsMember, subtopology
from support.wire_requests import create, settled
from system.conformance.scripts import script

# The number of steps to an assignment is the coordinator's choice.
EPOCHS = ("member_epoch", "group_epoch", "assignment_epoch")
BOUNDS = {
    "share.session.timeout.ms": (5_999, 45_000, 60_000, 60_001),
    "share.heartbeat.interval.ms": (0, 5000, 15_000, 15_001),
    "share.record.lock.duration.ms": (14_999, 15_000, 60_000, 60_001, "long"),
    "share.delivery.count.limit": (1, 2, 10, 11),
    "share.partition.max.record.locks": (99, 100, 4000, 4001),
    "share.auto.offset.reset": (
        *("earliest", "latest", "none", "EARLIEST", "by_duration", "by_duration:"),
        *("by_duration:PT1H", "by_duration:P1DT2H3M4.5S", "by_duration:-PT1H", "by_duration:1h"),
    ),
    "share.isolation.level": ("read_committed", "read_uncommitted", "READ_COMMITTED", "other"),
    "share.renew.acknowledge.enable": ("false", "perhaps"),
    "errors.deadletterqueue.topic.name": ("", "dlq.absent", "other", "__dlq", "dlq.in valid"),
    "errors.deadletterqueue.copy.record.enable": ("true", "perhaps"),
}


def comparable(response):
    """The response with the signs of its epochs, and with sorted partitions."""
    if isinstance(response, list):
        return [comparable(item) for item in response]
    if not isinstance(response, dict):
        return response
    result = {key: comparable(item) for key, item in response.items()}
    for key in result.keys() & EPOCHS:
        result[key] = min(result[key], 1)
    for key in result.keys() & {"partitions", "subscribed_topic_names"}:
        result[key] = sorted(result[key], key=str)
    return result


def described(wire, *groups):
    fields = {"group_ids": groups, "include_authorized_operations": True}
    return comparable(settled(wire, "share_group_describe", 1, **fields)["groups"])


def listed(group, version=5, **filters):
    groups = settled(group.wire, "list_groups", version, **filters)["groups"]
    return [each for each in groups if each["group_id"] == group.id]


@script
def share_members(wire):
    with ShareGroup(wire, "members", {"share.heartbeat.interval.ms": 6000}, partitions=2) as group:
        yield "topic ids", group.names
        first, second, third = map(group.member, ("first", "second", "third"))
        yield "no group", [first.beat(member_epoch=1), first.leave(), described(wire, group.id, "")]
        for label, fields in {
            "no member id": {"member_id": ""},
            "long member id": {"member_id": "m" * 37},
            "no group id": {"group_id": ""},
            "blank group id": {"group_id": " "},
            "empty rack": {"rack_id": ""},
            "no topics": {"subscribed_topic_names": None},
            "empty topics": {"subscribed_topic_names": []},
            "invalid epoch": {"member_epoch": -2},
        }.items():
            yield label, comparable(first.join(**fields))
        yield "unknown topic", comparable(first.join(subscribed_topic_names=["later"], rack_id="a"))
        yield "nothing changes", comparable(first.beat())
        yield "without partitions", described(wire, group.id)
        first.beat(subscribed_topic_names=["members", "later"])
        first.settle(2)
        yield "assigned", described(wire, group.id)
        yield "initialized before that", group.offsets()
        yield "topic ids", create(wire, "later")
        first.settle(3)
        grown = [{"name": "later", "count": 2, "assignments": None}]
        wire.ask("create_partitions", 3, topics=grown, timeout=10_000)
        first.settle(4)
        yield "new partitions", described(wire, group.id)
        yield "new partitions start at zero", group.offsets()
        wire.ask("delete_topics", 5, topic_names=["later"], timeout=10_000)
        first.settle(2)
        yield "joined again", comparable(first.join())
        yield "unknown member", [second.beat(member_epoch=1), second.leave()]
        yield "later epoch", first.beat(member_epoch=first.epoch + 1)
        yield "much earlier epoch", first.beat(member_epoch=1)
        second.join()
        previous = first.epoch
        eventually(lambda: first.beat()["member_epoch"] > previous)
        yield "previous epoch", first.beat(member_epoch=previous)["error_code"]
        second.settle()  # Kafka gives each member one partition, and pabal both.
        third.join()
        third.settle()
        for version in range(6):
            yield f"listed v{version}", listed(group, version)
        for kind in ("share", "Share", "consumer"):
            yield f"listed as {kind}", listed(group, types_filter=[kind])
        for state in ("Stable", "Empty"):
            yield f"listed as {state}", listed(group, states_filter=[state])
        yield "deleted in use", wire.ask("delete_groups", 3, groups_names=[group.id])
        yield "left", [member.leave() for member in (first, second, third)]
        yield "empty", [described(wire, group.id), listed(group)]
        yield "deleted", wire.ask("delete_groups", 3, groups_names=[group.id])
        yield "after deletion", [described(wire, group.id), listed(group), group.offsets()]
        yield "state after deletion", group.state()


@script
def share_group_size(wire):
    with ShareGroup(wire, "crowded") as group:
        member = group.member("last")
        names = [f"member-{number}" for number in range(200)]
        yield "fit", sorted({member.join(member_id=name)["error_code"] for name in names})
        yield "one more", member.join()
        yield "joins again", member.join(member_id=names[0])["error_code"]
        for name in names:
            member.beat(member_id=name, member_epoch=-1)


def other_protocols(group):
    """Yields the responses to requests that are meant for other types of groups."""
    wire, ids = group.wire, {"group_id": group.id, "member_id": "other"}
    topics = [
        {"name": group.topic, "partitions": [{"partition_index": 0}], "partition_indexes": [0]}
    ]
    classic = {"session_timeout": 10_000, "rebalance_timeout": 10_000, "protocol_type": "consumer"}
    classic["protocols"] = [{"name": "range", "metadata": b""}]
    consumer = {
        "rebalance_timeout": 10_000,
        "subscribed_topic_names": ["a"],
        "topic_partitions": [],
    }
    simple = {"member_id": "", "generation_id_or_member_epoch": -1, "topics": topics}
    wanted = [{"group_id": group.id, "member_id": None, "topics": topics}]
    for api, version, fields in (
        ("describe_groups", 5, {"groups": [group.id]}),
        ("describe_groups", 6, {"groups": [group.id]}),
        ("consumer_group_describe", 1, {"group_ids": [group.id]}),
        ("streams_group_describe", 0, {"group_ids": [group.id]}),
        ("offset_commit", 8, simple),
        ("offset_commit", 9, simple),
        ("offset_fetch", 7, {"topics": topics}),
        ("offset_fetch", 9, {"groups": wanted}),
        ("offset_delete", 0, {"topics": topics}),
        ("heartbeat", 4, {}),
        ("join_group", 5, classic | {"member_id": ""}),
        ("consumer_group_heartbeat", 1, consumer),
    ):
        yield f"{api} v{version}", wire.ask(api, version, **ids | fields)
    thread = StreamsMember(wire, group.id, "other")
    yield "streams_group_heartbeat", thread.join([subtopology("0", "a")])["error_code"]


def delete_offsets(group, *topics, **fields):
    fields = {"group_id": group.id, "topics": [{"topic_name": each} for each in topics]} | fields
    return settled(group.wire, "delete_share_group_offsets", 0, **fields)


@script
def share_group_types(wire):
    with ShareGroup(wire, "typed") as group:
        yield "topic ids", group.names
        member = group.joined("first")
        yield from other_protocols(group)
        member.leave()
        yield from ((f"empty {label}", response) for label, response in other_protocols(group))

    with ShareGroup(wire, "taken") as group:
        yield "topic ids", group.names
        topics = [{"name": "taken", "partitions": [{"partition_index": 0}]}]
        fields = {"group_id": group.id, "generation_id_or_member_epoch": -1, "topics": topics}
        settled(wire, "offset_commit", 9, **fields)
        yield "joins a classic group", group.member("first").join()
        yield "describes a classic group", [described(wire, group.id), group.offsets()]
        yield "resets a classic group", [group.reset(0), delete_offsets(group, "taken")]


@script
def share_offsets(wire):
    with ShareGroup(wire, "reset", partitions=2) as group:
        yield "topic ids", group.names | create(wire, "unread")
        group.produce(5, 5)
        # Kafka takes half a minute to refuse a partition that does not exist.
        named = [{"topic_name": name, "partitions": [0]} for name in ("reset", "unread", "absent")]
        yield "no group", [group.offsets(), group.offsets(topics=named), group.offsets(topics=[])]
        yield "no group to delete from", delete_offsets(group, "reset")
        yield (
            "no group id",
            [group.offsets(group_id=""), delete_offsets(group, "reset", group_id="")],
        )
        yield "a reset creates the group", [group.reset(3), listed(group), group.offsets()]
        member = group.joined("first")
        member.settle(2)
        yield "starts within a batch", member.take()
        member.acknowledge((3, 4, ACCEPT), (5, 5, RELEASE), (7, 7, ACCEPT))
        member.acknowledge((8, 8, ACCEPT))  # Only now does Kafka store the new start offset.
        for version in (0, 1):
            yield f"v{version} all", group.offsets(version)
            yield f"v{version} named", group.offsets(version, topics=named)
        yield "in use", [group.reset(0), delete_offsets(group, "reset")]
        member.end()  # Kafka keeps the old state in memory while the connection is open.

        before = group.state()["state_epoch"]
        yield "reset", [group.reset(1), group.stored(), group.lag()]
        yield "state epoch is raised", group.state()["state_epoch"] > before
        member = group.joined("second")
        yield "counts start again", member.take()
        member.acknowledge((1, 9, ACCEPT))
        member.end()
        yield "unknown partition", group.reset(0, partition=7)
        yield "beyond the end", [group.reset(99), group.stored()]
        topics = [{"topic_name": "absent", "partitions": [{"partition_index": 0}]}]
        for label, fields in {
            "unknown topic": {"group_id": group.id, "topics": topics},
            "nothing": {"group_id": group.id},
            "without a group id": {"group_id": "", "topics": topics},
        }.items():
            yield f"reset {label}", wire.ask("alter_share_group_offsets", 0, **fields)
        yield "delete nothing", delete_offsets(group)
        yield "delete", [delete_offsets(group, "reset", "unread", "absent"), group.offsets()]
        yield "starts again", group.joined("third").take()


@script
def share_settings(wire):
    def shown():
        resource = {"resource_type": GROUP, "resource_name": "tuned", "configuration_keys": BOUNDS}
        (result,) = wire.ask("describe_configs", 4, resources=[resource])["results"]
        # pabal's members send heartbeats more often (decision 0006).
        return [each for each in result["configs"] if each["name"] != "share.heartbeat.interval.ms"]

    yield "defaults", shown()
    for name, values in BOUNDS.items():
        for value in values:
            yield f"{name}={value}", alter_group(wire, "tuned", {name: value}, validate_only=True)
    changed = {"share.delivery.count.limit": 3, "share.auto.offset.reset": "by_duration:PT1H"}
    alter_group(wire, "tuned", changed)
    await_applied(wire)
    yield "changed", shown()
    alter_group(wire, "tuned", changed, DELETE)
    await_applied(wire)
