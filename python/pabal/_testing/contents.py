"""Restores the topics and groups of fixtures in a shared cluster, and removes those of tests."""

import re
from collections.abc import Callable, Collection, Iterable
from contextlib import suppress

from pabal import errors
from pabal._client import requests
from pabal._protocol.descriptions import GroupMember
from pabal._protocol.partitions import TopicPartition
from pabal._testing.coordinators import remove_group
from pabal._testing.state import Key, State, of_kind
from pabal._testing.topics import SavedTopic
from pabal.cluster._cluster import Cluster, parts_of

__all__ = ["read_contents", "remove_leftovers", "restore_groups", "restore_topics"]

# The topics in which registries, workers and stream programs keep what they also hold in memory.
_SERVICE_STATE = re.compile(r"_.*|connect-.*|.*-(changelog|repartition|program)")


def read_contents(cluster: Cluster, is_of_fixture: Callable[[Key], bool]) -> State:
    """The names of all topics and groups, with details only of those of fixtures.

    Tests may have left thousands of others, which would take too long to read.
    """
    state: State = {Key("topic name", name): True for name in cluster.topics()}
    types = _group_types(cluster)
    state.update({Key("group name", name): True for name in types})
    for kind, name, _ in list(filter(is_of_fixture, state)):
        if kind == "topic name":
            state[Key("records", name)] = SavedTopic.read(cluster, name)
        else:
            state[Key("offsets", name)] = _offsets(cluster, name)
            state[Key("members", name)] = bool(_members(cluster, name)) or None
            state[Key("share group", name)] = types[name] == "share" or None
    return state


def remove_leftovers(cluster: Cluster, expected: State) -> dict[str, list[str]]:
    """Delete the groups and topics that no fixture made, except those of a fixture's services.

    Returns their names, under "group" and "topic".
    """
    has_services = bool(of_kind(expected, "service"))
    removed: dict[str, list[str]] = {"group": [], "topic": []}
    for name, kind in _group_types(cluster).items():
        is_service = has_services and (kind == "streams" or _SERVICE_STATE.fullmatch(name))
        if Key("group name", name) not in expected and not (is_service and _members(cluster, name)):
            remove_group(cluster, name)
            removed["group"].append(name)
    for name in cluster.topics():
        is_service = has_services and _SERVICE_STATE.fullmatch(name)
        if Key("topic name", name) not in expected and not is_service:
            with suppress(errors.UnknownTopicOrPartitionError):
                cluster.delete_topic(name, force=True)
                removed["topic"].append(name)
    return removed


def restore_topics(
    cluster: Cluster, expected: State, changes: Iterable[State], *, fresh: bool
) -> set[str]:
    """Give the topics of fixtures their records back, and return the names of the new topics.

    Without ``fresh``, a topic is replaced only if records are missing. The committed offsets in
    ``changes`` move with their records.
    """
    committed = [offsets for one in changes for offsets in of_kind(one, "offsets").values()]
    recreated = set()
    for name, saved in of_kind(expected, "records").items():
        if _SERVICE_STATE.fullmatch(name) and (name[0] == "_" or of_kind(expected, "service")):
            continue
        if (fresh and saved != SavedTopic.read(cluster, name)) or saved.has_lost_records(cluster):
            for offsets in committed:
                for place in offsets:
                    if place[0] == name:
                        offsets[place] = saved.renumbered(place[1], offsets[place])
            config = {key.name: one for key, one in expected.items() if key[:2] == ("topic", name)}
            saved.recreate(cluster, config)
            recreated.add(name)
    return recreated


def restore_groups(
    cluster: Cluster, expected: State, recreated: Collection[str], *, fresh: bool
) -> list[str]:
    """Give the groups of fixtures their offsets back; without ``fresh``, only missing ones.

    Returns the groups that were changed.
    """
    restored = []
    for group, saved in of_kind(expected, "offsets").items():
        members = _members(cluster, group)
        if members and (not fresh or Key("members", group) in expected):
            read = {topic for member in members for topic, _ in member.assignment}
            if read.isdisjoint(recreated) or cluster.group(group).type == "streams":
                continue
        found = _offsets(cluster, group)
        wanted = saved if fresh else saved | found
        if members or found != wanted:
            remove_group(cluster, group)  # Its consumers join again, at the restored offsets.
            restored.append(group)
            topics = cluster.topics()
            if offsets := {place: at for place, at in wanted.items() if place[0] in topics}:
                share = Key("share group", group) in expected
                # These mean that a consumer has joined again.
                with suppress(errors.UnknownMemberIdError, errors.NonEmptyGroupError):
                    requests.group_offsets.write(
                        parts_of(cluster).admin(), group, offsets, share=share
                    )
    return restored


def _group_types(cluster: Cluster) -> dict[str, str]:
    return {group.id: group.type for group in requests.groups.list_all(parts_of(cluster).admin())}


def _offsets(cluster: Cluster, group: str) -> dict[TopicPartition, int]:
    return requests.group_offsets.read(parts_of(cluster).admin(), group)


def _members(cluster: Cluster, group: str) -> tuple[GroupMember, ...]:
    with suppress(errors.GroupIdNotFoundError):
        return cluster.group(group).members
    return ()
