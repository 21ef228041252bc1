"""Reads and changes the offsets of groups.

Share groups have start offsets instead of committed offsets, and requests of their own (KIP-932).
To the other requests, brokers answer as if such a group did not exist. `read`, `write` and `delete`
work for a group of any type.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from functools import cache
from typing import NamedTuple

from pabal import errors
from pabal._client.requests import groups, topics
from pabal._client.requests.client import Client
from pabal._client.requests.results import Message, Results, error_in
from pabal._client.requests.routes import GROUP_COORDINATOR, by_topic, of_group, singly_before
from pabal._client.requests.sending import Api, ask
from pabal._protocol.partitions import TopicDescription, TopicPartition
from pabal.errors import KafkaError

__all__ = [
    "GroupOffset",
    "GroupOffsets",
    "commit",
    "committed",
    "committed_of_each",
    "delete",
    "delete_committed",
    "delete_starts",
    "read",
    "read_each",
    "set_starts",
    "starts",
    "starts_of_each",
    "write",
]

_FETCH = Api(
    "OffsetFetch",
    "listing a group's offsets",
    "2.1",
    "DESCRIBE",
    GROUP_COORDINATOR,
    5,
    explain=of_group,
)
_COMMIT = Api(
    "OffsetCommit",
    "committing offsets",
    "0.9",
    "READ",
    GROUP_COORDINATOR,
    # The topics were just described, but the coordinator may not know a new one yet.
    passing=(errors.UnknownTopicIdError, errors.UnknownTopicOrPartitionError),
    explain=of_group,
)
_DELETE = Api(
    "OffsetDelete", "deleting offsets", "2.4", "DELETE", GROUP_COORDINATOR, explain=of_group
)
_DELETE_STARTS = Api(
    "DeleteShareGroupOffsets", "the offsets of share groups", "4.1", "DELETE", GROUP_COORDINATOR
)
# The coordinator asks share coordinators and leaders, which may be moving or lack a new topic.
_SET_STARTS = _DELETE_STARTS._replace(
    name="AlterShareGroupOffsets", right="READ", passing=(errors.RetriableError,), explain=of_group
)
_FETCH_STARTS = _SET_STARTS._replace(name="DescribeShareGroupOffsets", right="DESCRIBE")


class GroupOffset(NamedTuple):
    """A group's position in a partition. A figure that is not known is -1.

    Only share groups have ``unfinished``: the offsets after the start that are not finished.
    pabal's brokers also count the unfinished ones that were ``deleted`` from the log since the last
    reset, and note when that last happened, in milliseconds since 1970.
    """

    offset: int
    leader_epoch: int = -1
    unfinished: int = -1
    deleted: int = 0
    deleted_at: int = -1
    metadata: str = ""

    def deleted_before(self, log_start: int) -> int:
        """Return how many more a share group has lost at most, of which its leader is unaware."""
        behind = max(log_start - self.offset, 0) if self.offset >= 0 else 0
        return behind if self.unfinished < 0 else min(behind, self.unfinished)


GroupOffsets = dict[TopicPartition, GroupOffset]


def read(client: Client, group: str) -> dict[TopicPartition, int]:
    """Return the committed offsets of a group, or the start offsets of a share group."""
    return read_each(client, [group])[group]


def read_each(
    client: Client, names: Collection[str], *ignored: type[KafkaError]
) -> dict[str, dict[TopicPartition, int]]:
    """Return the same for many groups, except those with an ``ignored`` error."""
    client = client.within()
    results = committed_of_each(client, names)
    found = results.all(*ignored)
    empty = [name for name in results.brokers if name in found and not found[name]]
    shares = starts_of_each(client, empty, results.brokers)
    found |= shares.all(errors.UnsupportedVersionError, *ignored)
    return {
        name: {partition: one.offset for partition, one in found[name].items() if one.offset >= 0}
        for name in names
        if name in found
    }


def write(
    client: Client, group: str, offsets: Mapping[TopicPartition, int], *, share: bool = False
) -> None:
    """Store offsets for a group without members. With ``share``, a new group is a share group."""
    client = client.within()
    if not share:
        try:
            commit(client, group, offsets)
            return
        except errors.GroupIdNotFoundError:
            if groups.describe(client, group).type != "share":
                raise
    set_starts(client, group, offsets)


def delete(client: Client, group: str, partitions: Iterable[tuple[str, int]]) -> None:
    """Delete a group's offsets of these partitions; for a share group, of whole topics."""
    client, wanted = client.within(), by_topic(partitions)
    try:
        for topic, indexes in wanted.items():
            delete_committed(client, group, topic, indexes)
        return
    except errors.GroupIdNotFoundError:
        if groups.describe(client, group).type != "share":
            raise
    stored = {one: at for one, at in starts(client, group).items() if one.topic in wanted}
    for (topic, index), start in stored.items():
        if start.offset >= 0 and index not in wanted[topic]:
            raise ValueError(
                f"the offsets of share group {group} can only be deleted for whole topics: "
                f"add partition {index} of {topic}"
            )
    for topic in by_topic(stored):
        delete_starts(client, group, topic)


def committed(client: Client, group: str) -> GroupOffsets:
    """Return the committed offsets of a group, in the order of their partitions."""
    return committed_of_each(client, [group]).one()


def committed_of_each(
    client: Client,
    names: Iterable[str],
    coordinators: Mapping[str, int] | None = None,
    topic_names: Mapping[str, str] | None = None,
) -> Results[str, GroupOffsets]:
    """Return the same for many groups. ``topic_names`` by their ids save a request."""

    @cache
    def listed() -> Mapping[str, str]:
        by_id = {at: name for name, at in client.topic_ids(internal=True).items()}
        client.topic_names.clear()
        client.topic_names.update(by_id)
        return by_id

    def name_of(topic: Message) -> str:
        if name := topic.get("name"):
            return str(name)
        if topic_names is not None:
            return topic_names.get(topic["topicId"], "")
        return client.topic_names.get(topic["topicId"]) or listed().get(topic["topicId"], "")

    def parts(response: Message, own: list[str]) -> Iterator[tuple[str, Message | KafkaError]]:
        for group in response.get("groups", [response]):
            # Offsets outlast their topic for a while.
            group["topics"] = [one for one in group["topics"] if name_of(one) and _exists(one)]
            yield group.get("groupId", own[0]), _checked(group, "DESCRIBE", name_of)

    results = ask(client, _FETCH, names, _all_of, parts, known=coordinators, split=singly_before(8))
    return _with_absent_groups(results).map(
        lambda group: _in_order(
            (name_of(topic), one, _committed_in(one))
            for topic in group["topics"]
            for one in topic["partitions"]
        )
    )


def commit(client: Client, group: str, offsets: Mapping[TopicPartition, int | GroupOffset]) -> None:
    """Commit offsets for a group without members."""
    if not offsets:
        return
    client = client.within()
    parts = _parts_by_topic(
        offsets,
        lambda one: {
            "committedOffset": one.offset,
            "committedLeaderEpoch": one.leader_epoch,
            "committedMetadata": one.metadata,
        },
    )
    described = _topics_of(client, offsets)
    names = {one.id: name for name, one in described.items()}
    listed = [{"name": t, "topicId": described[t].id, "partitions": p} for t, p in parts.items()]
    try:
        _change(client, _COMMIT, group, listed, lambda t: t.get("name") or names[t["topicId"]])
    except errors.UnknownMemberIdError:  # Only members can commit for a group that has members.
        raise of_group(group, errors.NonEmptyGroupError()) from None


def delete_committed(client: Client, group: str, topic: str, indexes: Iterable[int]) -> None:
    """Delete committed offsets in a topic that no member reads."""
    listed = [{"name": topic, "partitions": [{"partitionIndex": one} for one in indexes]}]
    try:
        _change(client, _DELETE, group, listed, lambda _: topic)
    except errors.GroupSubscribedToTopicError as error:
        raise type(error)(f"group {group} is still subscribed to {topic}") from None


def starts(client: Client, group: str) -> GroupOffsets:
    """Return the start offsets of a share group, and nothing for other groups."""
    return starts_of_each(client, [group]).one()


def starts_of_each(
    client: Client, names: Iterable[str], coordinators: Mapping[str, int] | None = None
) -> Results[str, GroupOffsets]:
    """Return the same for many groups."""

    def parts(response: Message, _: object) -> Iterator[tuple[str, Message | KafkaError]]:
        for group in response["groups"]:
            if client.silent is not None:  # A retry would tell a deleted topic from a new one.
                group["topics"] = list(filter(_exists, group["topics"]))
            yield group["groupId"], _checked(group, "DESCRIBE", _topic_name)

    def request(own: list[str]) -> Message:
        return {"groups": _all_of(own)["groups"], "isExtended": True}

    def start(one: Message) -> GroupOffset:
        deletions = one.get("deletedCount", 0), one.get("deletedAt", -1)
        return GroupOffset(one["startOffset"], one["leaderEpoch"], one.get("lag", -1), *deletions)

    results = ask(client, _FETCH_STARTS, names, request, parts, known=coordinators)
    return _with_absent_groups(results).map(
        lambda group: _in_order(
            (topic["topicName"], one, start(one))
            for topic in group["topics"]
            for one in topic["partitions"]
        )
    )


def set_starts(client: Client, group: str, offsets: Mapping[TopicPartition, int]) -> None:
    """Set the start offsets of a share group without members, which is created if need be."""
    if not offsets:
        return
    client = client.within()
    parts = _parts_by_topic(offsets, lambda one: {"startOffset": one.offset})
    _topics_of(client, offsets)
    listed = [{"topicName": name, "partitions": own} for name, own in parts.items()]
    try:
        _change(client, _SET_STARTS, group, listed, _topic_name)
    except errors.GroupIdNotFoundError as error:
        raise type(error)(f"group {group} is not a share group") from None


def create_share_group(client: Client, group: str) -> None:
    """Create a share group without start offsets, as its first member would."""
    _change(client.within(), _SET_STARTS, group, [], _topic_name)


def delete_starts(client: Client, group: str, topic: str) -> None:
    """Delete the start offsets of a share group without members in all partitions of a topic."""
    _change(client, _DELETE_STARTS, group, [{"topicName": topic}], _topic_name)


def _topics_of(
    client: Client, partitions: Collection[TopicPartition]
) -> dict[str, TopicDescription]:
    """Raises if a partition does not exist: the coordinator would still change the others."""
    described = topics.describe_each(client, by_topic(partitions)).all()
    for topic, index in partitions:
        if not 0 <= index < len(described[topic].partitions):
            raise errors.UnknownTopicOrPartitionError(f"there is no partition {topic}-{index}")
    return described


def _with_absent_groups(results: Results[str, Message]) -> Results[str, Message]:
    """Give no offsets to the groups for which there is no coordinator to ask, as it would."""
    for group in results.errors.keys() - results.brokers.keys():
        if isinstance(results.errors[group], errors.GroupIdNotFoundError):
            del results.errors[group]
            results.found[group] = {"topics": []}
    return results


def _all_of(names: list[str]) -> Message:
    each = [{"groupId": name, "topics": None} for name in names]
    return {**each[0], "groups": each}


def _committed_in(part: Message) -> GroupOffset:
    offset, epoch = part["committedOffset"], part["committedLeaderEpoch"]
    return GroupOffset(offset, epoch, metadata=part["metadata"] or "")


def _topic_name(topic: Message) -> str:
    return str(topic["topicName"])


def _exists(topic: Message) -> bool:
    gone = (errors.UnknownTopicOrPartitionError.code, errors.UnknownTopicIdError.code)
    return not any(one["errorCode"] in gone for one in topic["partitions"])


def _in_order(rows: Iterable[tuple[str, Message, GroupOffset]]) -> GroupOffsets:
    return dict(sorted((TopicPartition(name, one["partitionIndex"]), at) for name, one, at in rows))


def _parts_by_topic(
    offsets: Mapping[TopicPartition, int | GroupOffset], fields: Callable[[GroupOffset], Message]
) -> dict[str, list[Message]]:
    parts: dict[str, list[Message]] = {}
    for (topic, index), given in offsets.items():
        one = given if isinstance(given, GroupOffset) else GroupOffset(given)
        if one.offset < 0:
            raise ValueError(f"an offset is 0 or more, not {one.offset}")
        parts.setdefault(topic, []).append({"partitionIndex": index, **fields(one)})
    return parts


def _change(
    client: Client, api: Api, group: str, listed: list[Message], name_of: Callable[[Message], str]
) -> None:
    ask(
        client,
        api,
        [group],
        lambda _: {"groupId": group, "topics": listed},
        lambda response, _: [(group, _checked(response, "READ", name_of))],
    ).all()


def _checked(group: Message, right: str, name_of: Callable[[Message], str]) -> Message | KafkaError:
    """A group's part of a response, or else the first error of its topics, which need ``right``."""
    for topic in group.get("topics") or group.get("responses", ()):
        for part in topic.get("partitions", [topic]):
            if part["errorCode"] == errors.TopicAuthorizationFailedError.code:
                return error_in(part, right, name_of(topic))
            is_unknown = part["errorCode"] == errors.UnknownTopicOrPartitionError.code
            if is_unknown and "errorMessage" not in part:
                place = f"{name_of(topic)}-{part['partitionIndex']}"
                return {**part, "errorMessage": f"there is no partition {place}"}
            if part["errorCode"]:
                return dict(part)
    return group
