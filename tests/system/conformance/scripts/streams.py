"""Streams groups (KIP-1071): topologies, tasks, positions."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from functools import partial

from support.streams_member import StreamsMember, counting, subtopology
from support.wire import Plain, Wire
from support.wire_requests import create, settled
from system.conformance.scripts import script

MISSING_SOURCES, MISSING_INTERNAL_TOPICS = 1, 3
SETTINGS = {
    "streams.initial.rebalance.delay.ms": "0",
    "streams.assignment.interval.ms": "0",  # Only Kafka has it.
    "streams.heartbeat.interval.ms": "6000",
    "streams.num.standby.replicas": "1",
}


@contextlib.contextmanager
def configured(wire: Wire, group: str) -> Iterator[None]:
    """Gives the group the same settings in both brokers, and deletes it afterwards."""

    def alter(operation: int) -> None:
        for name, value in SETTINGS.items():
            change = {"name": name, "config_operation": operation, "value": value}
            resource = {"resource_type": 32, "resource_name": group, "configs": [change]}
            wire.ask("incremental_alter_configs", 1, resources=[resource])

    settled(wire, "find_coordinator", 2, key=group, key_type=0)
    alter(0)
    create(wire, f"{group}-barrier")  # Kafka applies the settings before this topic.
    yield
    wire.ask("delete_groups", 2, groups_names=[group])
    alter(1)


def comparable(answer: Plain, *, count_tasks: bool = False) -> Plain:
    """The response without its wording, and without what the brokers are free to choose."""
    if isinstance(answer, list):
        return [comparable(item, count_tasks=count_tasks) for item in answer]
    if not isinstance(answer, dict):
        return answer
    # Kafka asks for a description only if it has a plugin that stores it.
    free = ("status_detail", "endpoint_information_epoch", "topology_description_required")
    return {
        key: len(item)
        if count_tasks and key == "partitions" and isinstance(item, list)
        else comparable(item, count_tasks=count_tasks)
        for key, item in answer.items()
        if key not in free
    }


def beat_while(member: StreamsMember, status: int) -> Plain:
    """Returns the first response without this status."""
    while True:
        answer = member.beat()
        assert answer["error_code"] == "none", answer
        if status not in [each["status_code"] for each in answer["status"]]:
            return answer


def described(wire: Wire, version: int, *groups: str) -> Plain:
    flags = {"include_authorized_operations": True, "include_topology_description": True}
    return comparable(settled(wire, "streams_group_describe", version, group_ids=groups, **flags))


def listed(wire: Wire, group: str) -> Plain:
    groups = settled(wire, "list_groups", 5, types_filter=["streams"])["groups"]
    return [each for each in groups if each["group_id"] == group]


@script
def streams_topics(wire: Wire) -> Iterator[tuple[str, Plain]]:
    for version in (0, 1):
        group = f"counts{version}"
        with configured(wire, group):
            member = StreamsMember(wire, group, "first", version)
            joined = member.join(counting(group, f"{group}-in"))
            yield f"v{version} without source", comparable(joined)
            yield f"v{version} not ready", [described(wire, version, group), *listed(wire, group)]
            create(wire, f"{group}-in", 3)
            yield f"v{version} with source", comparable(beat_while(member, MISSING_SOURCES))
            yield f"v{version} ready", comparable(beat_while(member, MISSING_INTERNAL_TOPICS))
            offsets = [{"subtopology_id": "1", "partition": 2, "offset": 7}]
            # Kafka fails if a member has an endpoint while the source topics are missing.
            endpoint = {"host": "first.example", "port": 80}
            stable = member.beat(task_offsets=offsets, user_endpoint=endpoint)
            yield f"v{version} stable", comparable(stable)
            yield f"v{version} described", [described(wire, version, group), *listed(wire, group)]
            changelog = {"resource_type": 2, "resource_name": f"{group}-total-changelog"}
            changelog["configuration_keys"] = ["cleanup.policy"]
            (created,) = wire.ask("describe_configs", 4, resources=[changelog])["results"]
            yield f"v{version} changelog", [each["value"] for each in created["configs"]]
            yield f"v{version} left", comparable(member.leave())
            yield f"v{version} empty", [described(wire, version, group), *listed(wire, group)]
        yield f"v{version} deleted", described(wire, version, group, "")

    with configured(wire, "joins"):
        member = StreamsMember(wire, "joins", "first")
        sources = ["joins-left", "joins-right"]
        member.join([subtopology("0", *sources, copartition_groups=[{"source_topics": [0, 1]}])])
        create(wire, "joins-left", 2)
        create(wire, "joins-right", 3)
        yield "not copartitioned", beat_while(member, MISSING_SOURCES)["status"][0]["status_code"]
        member.leave()


@script
def streams_handover(wire: Wire) -> Iterator[tuple[str, Plain]]:
    shown = partial(comparable, count_tasks=True)
    topology = [subtopology("0", "moves-in", state_changelog_topics=[{"name": "moves-changelog"}])]
    first, second = (StreamsMember(wire, "moves", name) for name in ("first", "second"))

    def commit(member: str, epoch: int, version: int = 9, partition: int = 0) -> Plain:
        offsets = [{"partition_index": partition, "committed_offset": 5}]
        fields = {"member_id": member, "generation_id_or_member_epoch": epoch}
        topics = [{"name": "moves-in", "partitions": offsets}]
        return wire.ask("offset_commit", version, group_id="moves", topics=topics, **fields)

    def fetch(member: str | None, epoch: int) -> Plain:
        group = {"group_id": "moves", "member_id": member, "member_epoch": epoch, "topics": None}
        return wire.ask("offset_fetch", 9, groups=[group])

    def delete_offset() -> Plain:
        topics = [{"name": "moves-in", "partitions": [{"partition_index": 0}]}]
        return wire.ask("offset_delete", 0, group_id="moves", topics=topics)

    with configured(wire, "moves"):
        first.join(topology)
        create(wire, "moves-in", 2)
        beat_while(first, MISSING_SOURCES)
        beat_while(first, MISSING_INTERNAL_TOPICS)
        assigned_in = first.epoch
        yield "commit", commit("first", first.epoch)
        yield "commit with an old version", commit("first", first.epoch, 8)
        yield "commit with a later epoch", commit("first", first.epoch + 1)
        yield "commit before the assignment", commit("first", first.epoch - 1)
        yield "commit of a stranger", [commit("stranger", first.epoch), commit("", -1)]
        yield "fetch", [fetch("first", first.epoch), fetch("first", 1), fetch("stranger", 1)]
        yield "delete an offset in use", delete_offset()
        yield "delete a group in use", wire.ask("delete_groups", 2, groups_names=["moves"])

        yield "second joins", shown(second.join(topology))
        yield "first revokes", shown(first.beat())
        yield "second waits", shown(second.beat())
        yield "reconciling", listed(wire, "moves")
        yield "first confirms", shown(first.beat())
        yield "second takes over", shown(second.beat())
        yield "stable", shown(described(wire, 1, "moves"))
        for name, member in (("kept", first), ("lost", second)):
            (partition,) = member.tasks["active_tasks"][0]["partitions"]
            (topic,) = commit("first", assigned_in, partition=partition)["topics"]
            yield (
                f"commit of a {name} task with an earlier epoch",
                topic["partitions"][0]["error_code"],
            )
        yield "second asks for a shutdown", shown(second.leave(shutdown_application=True))
        yield "first is told", shown(first.beat())
        first.leave()
        yield "commit without members", commit("", -1)
        yield "delete an offset", delete_offset()


@script
def streams_refusals(wire: Wire) -> Iterator[tuple[str, Plain]]:
    topology = [subtopology("0", "absent")]
    member, other = (StreamsMember(wire, "refused", name) for name in ("first", "second"))
    classic = {
        "group_id": "refused",
        "session_timeout": 10_000,
        "rebalance_timeout": 10_000,
        "protocol_type": "consumer",
        "protocols": [{"name": "range", "metadata": b""}],
    }
    consumer = {"group_id": "refused", "member_id": "reader", "rebalance_timeout": 10_000}
    consumer |= {"subscribed_topic_names": ["absent"], "topic_partitions": []}

    with configured(wire, "refused"):
        yield "no group", comparable(member.beat(member_epoch=1))
        for label, fields in {
            "no member id": {"member_id": ""},
            "no group id": {"group_id": ""},
            "empty instance id": {"instance_id": ""},
            "no rebalance timeout": {"rebalance_timeout": -1},
            "no topology": {"topology": None},
            "no tasks": {"standby_tasks": None},
            "tasks": {"active_tasks": [{"subtopology_id": "0", "partitions": [0]}]},
            "late topology": {"member_epoch": 1},
            "invalid epoch": {"member_epoch": -3, "topology": None},
        }.items():
            yield label, comparable(member.join(topology, **fields))
        sized = [{"name": "refused-changelog", "partitions": 2}]
        for label, invalid in {
            "pattern": subtopology("0", source_topic_regex=["a.*"]),
            "sized changelog": subtopology("0", "absent", state_changelog_topics=sized),
            "invalid name": subtopology("0", "in valid"),
            "internal topic": subtopology("0", "__consumer_offsets"),
        }.items():
            yield label, comparable(member.join([invalid]))

        yield "static member", comparable(member.join(topology, epoch=2, instance_id="one"))
        yield "other topology", comparable(other.join([subtopology("0", "other")], epoch=2))
        yield "newer topology", comparable(other.join(topology, epoch=3))
        yield "unknown member", comparable(other.beat(member_epoch=1))
        yield "later epoch", comparable(member.beat(member_epoch=member.epoch + 1))
        yield "instance in use", comparable(other.join(topology, epoch=2, instance_id="one"))
        yield "static member leaves", comparable(member.leave(member_epoch=-2, instance_id="one"))
        replacement = other.join(topology, epoch=2, instance_id="one", process_id="first")
        yield "instance is taken over", comparable(replacement)
        yield "fenced instance", comparable(member.beat(member_epoch=2, instance_id="one"))
        yield "stale topology", comparable(member.join([subtopology("0", "older")], epoch=1))

        yield "classic member", wire.ask("join_group", 5, **classic)["error_code"]
        yield "classic heartbeat", wire.ask("heartbeat", 4, group_id="refused", member_id="first")
        yield "consumer", wire.ask("consumer_group_heartbeat", 1, **consumer)["error_code"]
        for version in (5, 6):
            yield f"describe v{version}", wire.ask("describe_groups", version, groups=["refused"])
        member.leave()
        other.leave(instance_id="one")
        yield (
            "consumer when empty",
            wire.ask("consumer_group_heartbeat", 1, **consumer)["error_code"],
        )
        yield "classic member when empty", wire.ask("join_group", 5, **classic)["error_code"]
        yield "streams member when empty", comparable(member.join(topology))
        member.leave()
