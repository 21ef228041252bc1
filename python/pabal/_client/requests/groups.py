"""Lists, describes and deletes groups of all types, and removes their members."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from pabal import errors
from pabal._client.requests import cluster, topics
from pabal._client.requests.client import Client
from pabal._client.requests.results import Message, Results
from pabal._client.requests.routes import GROUP_COORDINATOR, LIST_GROUPS, OFFSETS_TOPIC, of_group
from pabal._client.requests.sending import Api, ask, send
from pabal._protocol.descriptions import GroupDescription, GroupListing, GroupMember
from pabal._protocol.record_codec import Cursor, Malformed, decode
from pabal._protocol.record_layouts import DATA
from pabal.errors import KafkaError

__all__ = [
    "OFFSETS_TOPIC",
    "MemberTarget",
    "authorized_operations",
    "delete",
    "describe",
    "describe_each",
    "list_all",
    "list_by_broker",
    "remove_members",
    "streams_details",
    "target_assignment",
]

_LEAVE_EPOCH = -1
_CLASSIC_MEMBER = 0

_DELETE = Api(
    "DeleteGroups", "deleting groups", "1.1", "DELETE", GROUP_COORDINATOR, explain=of_group
)
_DESCRIBE = {
    "classic": Api("DescribeGroups", "describing groups", "0.9", route=GROUP_COORDINATOR),
    "consumer": Api("ConsumerGroupDescribe", "consumer groups", "4.0", route=GROUP_COORDINATOR),
    "streams": Api("StreamsGroupDescribe", "streams groups", "4.2", route=GROUP_COORDINATOR),
    "share": Api("ShareGroupDescribe", "share groups", "4.1", route=GROUP_COORDINATOR),
}
_LEAVE = Api("LeaveGroup", "removing members", "2.4", "READ", GROUP_COORDINATOR, 3)
_HEARTBEATS = {  # LeaveGroup does not apply to these types.
    "share": Api("ShareGroupHeartbeat", "share groups", "4.1", "READ", GROUP_COORDINATOR),
    "streams": Api("StreamsGroupHeartbeat", "streams groups", "4.2", "READ", GROUP_COORDINATOR),
}


class MemberTarget(NamedTuple):
    """A member's epoch, and the assignment that it is moving towards (KIP-848)."""

    epoch: int = -1
    assignment: Sequence[tuple[str, int]] = ()
    uses_classic_protocol: bool = False


def list_by_broker(client: Client, brokers: Iterable[int]) -> Results[int, list[GroupListing]]:
    """Return the groups that each broker coordinates. This does not create `OFFSETS_TOPIC`."""
    return ask(client, LIST_GROUPS, brokers, lambda _: {}).map(
        lambda response: [
            GroupListing(
                one["groupId"],
                one.get("groupType", "").lower(),
                one["protocolType"],
                one.get("groupState", ""),
            )
            for one in response["groups"]
        ]
    )


def list_all(client: Client) -> list[GroupListing]:
    """Return the groups in order, with a warning for each broker whose groups are missing."""
    client = client.within()

    def ask_all(brokers: list[int]) -> Results[int, list[GroupListing]]:
        # Metadata leaves out fenced brokers. Their groups are missing unless a replica took over.
        away = topics.leaderless_replicas(client, OFFSETS_TOPIC)
        results = list_by_broker(client, brokers)
        for broker in sorted(away):
            message = f"broker {broker}: its partitions of {OFFSETS_TOPIC} have no leader"
            results.errors.setdefault(broker, errors.CoordinatorNotAvailableError(message))
        return results

    results = cluster.ask_running(client, ask_all)
    # A group that moves meanwhile is in two responses.
    groups = {one.id: one for own in results.some("groups").values() for one in own}
    return [groups[name] for name in sorted(groups)]


def describe(client: Client, group: str) -> GroupDescription:
    """Return the state and the members of a group of any type."""
    return _description(*_find(client, group))


def describe_each(
    client: Client, types: Mapping[str, str], coordinators: Mapping[str, int]
) -> Results[str, GroupDescription]:
    """Describe groups whose types are known, with one request for each coordinator and type."""
    results: Results[str, GroupDescription] = Results()
    for kind in dict.fromkeys(types.values()):
        own = _ask(client, kind, [one for one in types if types[one] == kind], coordinators)
        results.errors |= own.errors
        for group, part in own.found.items():
            results.found[group] = _description(kind, own.brokers[group], part)
    return results


def target_assignment(client: Client, group: str) -> tuple[int, dict[str, MemberTarget]]:
    """Return the epoch of a group's target assignment or -1, and each member's part by its id."""
    kind, _, part = _find(client, group)
    if kind == "classic":
        return -1, {one["memberId"]: MemberTarget() for one in part["members"]}
    return part["assignmentEpoch"], {
        one["memberId"]: MemberTarget(
            one["memberEpoch"],
            sorted(_partitions(part, one.get("targetAssignment", one["assignment"]))),
            one.get("memberType") == _CLASSIC_MEMBER,
        )
        for one in part["members"]
    }


def streams_details(client: Client, group: str, *, with_topology: bool = False) -> Message:
    """Return all that the coordinator says about a streams group, by Kafka's names."""
    request = {"groupIds": [group], "includeTopologyDescription": with_topology}
    details: Message = send(client, _DESCRIBE["streams"], request, group)["groups"][0]
    return details


def authorized_operations(client: Client, group: str) -> int:
    """Return a bit for each operation that the client's user may do on a group (KIP-430)."""
    client = client.within()
    kind, coordinator, _ = _find(client, group)
    found = _ask(client, kind, [group], {group: coordinator}, includeAuthorizedOperations=True)
    return int(found.one().get("authorizedOperations", -1))


def delete(client: Client, group: str) -> None:
    """Delete a group without members, and its offsets."""
    send(client, _DELETE, {"groupsNames": [group]}, group)


def remove_members(client: Client, group: GroupDescription, members: Sequence[GroupMember]) -> None:
    """Remove members from a group, as if they had left."""
    if heartbeat := _HEARTBEATS.get(group.type):
        for one in members:
            request = {"groupId": group.id, "memberId": one.id, "memberEpoch": _LEAVE_EPOCH}
            send(client, heartbeat, request, group.id)
    elif members:
        ids = [{"memberId": one.id, "groupInstanceId": one.instance_id} for one in members]
        send(client, _LEAVE, {"groupId": group.id, "members": ids}, group.id)


def _find(client: Client, group: str) -> tuple[str, int, Message]:
    """The type, coordinator and description. Each API denies that groups of other types exist."""
    client = client.within()
    likely, last = client.groups.pop(group, ("classic", -1))
    # Among several brokers, a former coordinator might hang, or answer with what is out of date.
    coordinators = {group: last} if client.addresses.keys() == {last} else None
    for kind in dict.fromkeys([likely, *_DESCRIBE]):
        results = _ask(client, kind, [group], coordinators)
        if not results.brokers:
            results.all()  # No coordinator was found.
        if results.all(errors.GroupIdNotFoundError, errors.UnsupportedVersionError):
            client.groups[group] = kind, results.brokers[group]
            return kind, results.brokers[group], results.one()
        coordinators = results.brokers
    raise of_group(group, errors.GroupIdNotFoundError())


def _ask(
    client: Client,
    kind: str,
    groups: list[str],
    coordinators: Mapping[str, int] | None,
    **options: object,
) -> Results[str, Message]:
    def parts(response: Message, _: object) -> Iterator[tuple[str, Message | KafkaError]]:
        for part in response["groups"]:
            group, code = part["groupId"], part["errorCode"]
            if code == errors.TopicAuthorizationFailedError.code:
                message = f"not authorized for DESCRIBE on a topic that group {group} reads"
                yield group, errors.TopicAuthorizationFailedError(message)
            elif not code and part["groupState"] == "Dead" and not part["members"]:
                yield group, of_group(group, errors.GroupIdNotFoundError())  # Before KIP-1043.
            else:
                yield group, part

    api = _DESCRIBE.get(kind, _DESCRIBE["classic"])
    field = "groups" if api is _DESCRIBE["classic"] else "groupIds"
    return ask(client, api, groups, lambda own: {field: own, **options}, parts, known=coordinators)


def _description(kind: str, coordinator: int, group: Message) -> GroupDescription:
    members = [
        GroupMember.told(
            one["memberId"],
            one.get("instanceId") or one.get("groupInstanceId"),
            one["clientId"],
            one["clientHost"],
            sorted(_partitions(group, one.get("assignment") or one["memberAssignment"])),
        )
        for one in group["members"]
    ]
    return GroupDescription(
        group["groupId"],
        kind,
        group["groupState"],
        group.get("assignorName") or group.get("protocolData") or "",
        coordinator,
        group.get("groupEpoch", -1),
        tuple(members),
    )


def _partitions(group: Message, assignment: Message | bytes) -> Iterator[tuple[str, int]]:
    if isinstance(assignment, bytes):
        for topic in _classic_assignment(assignment) if group["protocolType"] == "consumer" else ():
            yield from ((topic["topic"], index) for index in topic["partitions"])
    elif "activeTasks" in assignment:
        sources = {
            one["subtopologyId"]: one["sourceTopics"]
            + [topic["name"] for topic in one["repartitionSourceTopics"]]
            for one in (group["topology"] or {}).get("subtopologies") or ()
        }
        for tasks in assignment["activeTasks"]:
            for name in sources.get(tasks["subtopologyId"], ()):
                yield from ((name, index) for index in tasks["partitions"])
    else:
        for topic in assignment["topicPartitions"]:
            yield from ((topic["topicName"], index) for index in topic["partitions"])


def _classic_assignment(content: bytes) -> list[Message]:
    try:  # Later versions only append fields to version 0.
        assigned = decode(DATA["ConsumerProtocolAssignment"], 0, Cursor(content, at=2))
    except Malformed:
        return []  # It is empty during a rebalance.
    return list(assigned["assignedPartitions"])
