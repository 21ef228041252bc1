"""Describes many groups of all types, with one request for each coordinator and type."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from pabal.admin_batches import Brokers
from pabal.admin_requests import Message
from pabal.descriptions import GroupDescription, GroupListing, GroupMember
from pabal.errors import KafkaError
from pabal.record_codec import Cursor, Malformed, decode
from pabal.record_layouts import DATA

__all__ = ["describe_groups"]

_APIS = {
    "consumer": "ConsumerGroupDescribe",
    "share": "ShareGroupDescribe",
    "streams": "StreamsGroupDescribe",
}


def describe_groups(
    brokers: Brokers, groups: Iterable[tuple[int, GroupListing]]
) -> dict[str, tuple[GroupDescription, str]]:
    """Return each group, and why its members are unknown if they are."""
    found: dict[str, tuple[GroupDescription, str]] = {}
    ids: dict[tuple[int, str], list[str]] = {}
    for broker, one in groups:
        plain = GroupDescription(one.id, one.type or "classic", one.state, "", broker, -1, ())
        found[one.id] = plain, ""
        if refusal := brokers.refusal(_subject(one.id)):
            found[one.id] = plain, str(refusal)
        elif one.state != "Empty":
            ids.setdefault((broker, _APIS.get(one.type, "DescribeGroups")), []).append(one.id)
    answers = brokers.ask([(*key, {"groups": own, "groupIds": own}) for key, own in ids.items()])
    for own, answer in zip(ids.values(), answers, strict=True):
        if isinstance(answer, KafkaError):
            found |= {name: (found[name][0], str(answer)) for name in own}
            continue
        for part in answer["groups"]:
            plain, _ = found[part["groupId"]]
            if error := brokers.error_of(part, _subject(plain.id)):
                found[plain.id] = plain, str(error)
            else:
                found[plain.id] = _described(plain, part), ""
    return found


def _subject(group: str) -> str:
    return f"group {group} and its topics"


def _described(plain: GroupDescription, group: Message) -> GroupDescription:
    members = [
        GroupMember.told(
            one["memberId"],
            one.get("instanceId") or one.get("groupInstanceId"),
            one["clientId"],
            one["clientHost"],
            sorted(_assignment(plain.type, group, one)),
        )
        for one in group["members"]
    ]
    return GroupDescription(
        plain.id,
        plain.type,
        group["groupState"],
        group.get("assignorName") or group.get("protocolData") or "",
        plain.coordinator,
        group.get("groupEpoch", -1),
        tuple(sorted(members, key=lambda one: (one.client_id, one.id))),
    )


def _assignment(kind: str, group: Message, member: Message) -> Iterator[tuple[str, int]]:
    if kind == "streams":
        parts = (group["topology"] or {}).get("subtopologies") or ()
        sources = {
            one["subtopologyId"]: one["sourceTopics"]
            + [topic["name"] for topic in one["repartitionSourceTopics"]]
            for one in parts
        }
        for tasks in member["assignment"]["activeTasks"]:
            for topic in sources.get(tasks["subtopologyId"], ()):
                yield from ((topic, index) for index in tasks["partitions"])
    elif kind in _APIS:
        for topic in member["assignment"]["topicPartitions"]:
            yield from ((topic["topicName"], index) for index in topic["partitions"])
    elif group["protocolType"] == "consumer":
        # Later versions only append fields to version 0.
        cursor = Cursor(member["memberAssignment"], at=2)
        try:
            assigned = decode(DATA["ConsumerProtocolAssignment"], 0, cursor)
        except Malformed:
            return  # It is empty during a rebalance.
        for topic in assigned["assignedPartitions"]:
            yield from ((topic["topic"], index) for index in topic["partitions"])
