"""Asks about many partitions, groups or transactions with one request for each broker.

Nothing is retried. What could not be read comes back with its error, beside the rest.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from functools import cache
from typing import Any

from pabal import _core, errors
from pabal.admin_requests import Message, send_each
from pabal.descriptions import GroupListing, TopicPartition
from pabal.errors import KafkaError

__all__ = ["Brokers", "current_leaders", "offsets_of_groups"]

Request = tuple[int, str, Mapping[str, Any]]  # Broker, API, fields.
Failures = dict[TopicPartition, KafkaError]
# The committed or start offset of each partition, and the lag that a share coordinator reports.
GroupOffsets = dict[TopicPartition, tuple[int, int | None]]
Refused = dict[tuple[str, str], type[KafkaError]]  # By right and subject.


class Brokers:
    """A series of requests. A broker that has failed to answer one is not waited for again.

    Parameters
    ----------
    admin : pabal._core.Admin
        A client that has just read metadata, and so knows the brokers' addresses.
    seconds : float
        How long to wait for each answer.
    refused : dict, optional
        The rights and subjects that were refused before, to which this series adds. Brokers log
        each refusal, so it is not provoked again.
    """

    def __init__(self, admin: _core.Admin, seconds: float, refused: Refused | None = None) -> None:
        self._admin = admin
        self._seconds = seconds
        self._refused = {} if refused is None else refused
        self.silent: dict[int, KafkaError] = {}

    def error_of(self, part: Message, subject: str, right: str = "DESCRIBE") -> KafkaError | None:
        """The error in a part of a response. The request needed ``right`` on ``subject``."""
        if not (code := part.get("errorCode")):
            return None
        kind = errors.error_class(code)
        if "AuthorizationFailed" in kind.__name__:
            self._refused[right, subject] = kind
            return self.refusal(subject, right)
        return kind(f"{subject}: {kind(part.get('errorMessage') or None)}")

    def refusal(self, subject: str, right: str = "DESCRIBE") -> KafkaError | None:
        """The error that a request would get which needs ``right`` on ``subject``, if known."""
        kind = self._refused.get((right, subject))
        return kind(f"not authorized for {right} on {subject}") if kind else None

    def ask(self, requests: Sequence[Request]) -> list[Message | KafkaError]:
        """Return the response to each request, or why there is none."""
        sent = [at for at, (broker, _, _) in enumerate(requests) if broker not in self.silent]
        answers = send_each(self._admin, [requests[at] for at in sent], self._seconds)
        for at, answer in zip(sent, answers, strict=True):
            if isinstance(answer, errors.RetriableError | errors.BrokerNotAvailableError):
                self.silent.setdefault(requests[at][0], answer)
        found = dict(zip(sent, answers, strict=True))
        return [
            found[at] if at in found else self.silent[broker]
            for at, (broker, _, _) in enumerate(requests)
        ]

    def ask_each(
        self, api: str, requests: Mapping[int, Mapping[str, Any]]
    ) -> Iterator[tuple[int, Message | KafkaError]]:
        """Yield each broker with its response, or with the error of the whole request."""
        answers = self.ask([(broker, api, request) for broker, request in requests.items()])
        for broker, answer in zip(requests, answers, strict=True):
            if isinstance(answer, KafkaError):
                yield broker, answer
                continue
            is_refused = answer.get("errorCode") == errors.ClusterAuthorizationFailedError.code
            subject = "the cluster" if is_refused else f"broker {broker}"
            yield broker, self.error_of(answer, subject) or answer

    def ask_leaders(
        self,
        api: str,
        leaders: Mapping[TopicPartition, int],
        request: Callable[[Mapping[str, Iterable[int]]], Message],
        right: str = "DESCRIBE",
    ) -> tuple[dict[TopicPartition, Message], Failures]:
        """Return the part of the responses for each partition, and the errors of the others."""
        led: dict[int, dict[str, dict[int, TopicPartition]]] = defaultdict(
            lambda: defaultdict(dict)
        )
        failures: Failures = {}
        for place, leader in leaders.items():
            topic, index = place
            if leader < 0:
                failures[place] = errors.LeaderNotAvailableError("the partition has no leader")
            elif self._refused and (refusal := self.refusal(f"topic {topic}", right)):
                failures[place] = refusal
            else:
                led[leader][topic][index] = place
        parts: dict[TopicPartition, Message] = {}
        reasons: dict[int, KafkaError] = {}
        for broker, answer in self.ask_each(api, {one: request(led[one]) for one in led}):
            if isinstance(answer, KafkaError):
                reasons[broker] = answer
                continue
            for entry in answer["topics"]:
                subject, places = f"topic {entry['name']}", led[broker][entry["name"]]
                for part in entry["partitions"]:
                    place = places[part["partitionIndex"]]
                    if part["errorCode"] and (error := self.error_of(part, subject, right)):
                        failures[place] = error
                    else:
                        parts[place] = part
        if len(parts) + len(failures) < len(leaders):
            omitted = errors.InvalidRequestError("the leader's response omits the partition")
            for place in leaders.keys() - parts.keys() - failures.keys():
                failures[place] = reasons.get(leaders[place], omitted)
        return parts, failures

    def offsets(
        self, leaders: Mapping[TopicPartition, int], timestamp: int, *, committed: bool = False
    ) -> tuple[dict[TopicPartition, int], Failures]:
        """Return the offsets at a time. With ``committed``, the end is the last stable offset."""

        @cache  # Topics share their partitions' numbers.
        def part(index: int) -> Message:
            return {"partitionIndex": index, "timestamp": timestamp}

        def request(topics: Mapping[str, Iterable[int]]) -> Message:
            return {
                "replicaId": -1,
                "isolationLevel": int(committed),
                "timeoutMs": min(int(self._seconds * 1000), 2**31 - 1),
                "topics": [
                    {"name": name, "partitions": list(map(part, own))}
                    for name, own in topics.items()
                ],
            }

        parts, failures = self.ask_leaders("ListOffsets", leaders, request)
        return {place: one["offset"] for place, one in parts.items()}, failures

    def groups(
        self, brokers: Iterable[int]
    ) -> tuple[dict[str, tuple[int, GroupListing]], dict[int, KafkaError]]:
        """Return each group with its coordinator, and the errors of brokers that list none.

        Unlike FindCoordinator, this does not create ``__consumer_offsets``.
        """
        groups: dict[str, tuple[int, GroupListing]] = {}
        failures: dict[int, KafkaError] = {}
        for broker, answer in self.ask_each("ListGroups", {one: {} for one in brokers}):
            if isinstance(answer, KafkaError):
                failures[broker] = answer
                continue
            for one in answer["groups"]:
                kind, state = one.get("groupType", "").lower(), one.get("groupState", "")
                listing = GroupListing(one["groupId"], kind, one["protocolType"], state)
                groups[listing.id] = broker, listing
        return groups, failures

    def group_offsets(
        self, groups: Iterable[tuple[int, GroupListing]], names: Mapping[str, str]
    ) -> dict[str, GroupOffsets | KafkaError]:
        """Return the offsets of these groups. ``names`` has the name for each topic id."""
        ids: dict[tuple[int, str], list[str]] = {}
        parts: dict[str, Message | KafkaError] = {}
        for broker, group in groups:
            if refusal := self.refusal(f"group {group.id}"):
                parts[group.id] = refusal
                continue
            api = "DescribeShareGroupOffsets" if group.type == "share" else "OffsetFetch:groups"
            ids.setdefault((broker, api), []).append(group.id)
        answers = self.ask(
            [(*key, {"groups": list(map(_all_of, own))}) for key, own in ids.items()]
        )
        singles: list[Request] = []  # Before Kafka 3.0, a request has one group.
        for ((broker, api), own), answer in zip(ids.items(), answers, strict=True):
            if isinstance(answer, errors.UnsupportedVersionError) and api.startswith("OffsetFetch"):
                singles += [(broker, "OffsetFetch", _all_of(one)) for one in own]
            elif isinstance(answer, KafkaError):
                parts |= dict.fromkeys(own, answer)
            else:
                parts |= {one["groupId"]: one for one in answer["groups"]}
        parts.update(zip((one["groupId"] for *_, one in singles), self.ask(singles), strict=True))
        return {
            group: part if isinstance(part, KafkaError) else self._offsets_in(group, part, names)
            for group, part in parts.items()
        }

    def _offsets_in(
        self, group: str, part: Message, names: Mapping[str, str]
    ) -> GroupOffsets | KafkaError:
        if error := self.error_of(part, f"group {group}"):
            return error
        offsets: GroupOffsets = {}
        for topic in part["topics"]:
            name = topic.get("name") or topic.get("topicName") or names.get(topic["topicId"], "")
            for one in topic["partitions"] if name else ():  # Without a name, it is deleted.
                if one["errorCode"] not in (0, errors.UnknownTopicOrPartitionError.code):
                    return self.error_of(one, f"topic {name}") or offsets
                offset, lag = one.get("committedOffset", one.get("startOffset")), one.get("lag", -1)
                if offset >= 0:
                    place = TopicPartition(name, one["partitionIndex"])
                    offsets[place] = offset, None if lag < 0 else lag
        return offsets


def _all_of(group: str) -> Message:
    return {"groupId": group, "topics": None}


def current_leaders(admin: _core.Admin, seconds: float) -> dict[TopicPartition, int]:
    """Return the leader of every partition, or -1."""
    return {
        TopicPartition(topic.name, index): leader
        for topic in admin.describe_topics(seconds)
        for index, leader, *_ in topic.partitions
    }


def offsets_of_groups(
    admin: _core.Admin, group_ids: Collection[str], seconds: float
) -> dict[str, dict[TopicPartition, int]]:
    """Return the offsets of those groups that are listed, and for which they could be read."""
    names = {topic_id: name for name, topic_id in admin.list_topics(seconds, True)}
    brokers = Brokers(admin, seconds / 2)  # A silent broker may be replaced meanwhile.
    listed, _ = brokers.groups(one for one, *_ in admin.describe_cluster(timeout=seconds)[2])
    found = brokers.group_offsets((listed[one] for one in group_ids if one in listed), names)
    return {
        group: {place: offset for place, (offset, _) in sorted(offsets.items())}
        for group, offsets in found.items()
        if not isinstance(offsets, KafkaError)
    }
