"""Finds the broker that answers a request: a given one, a coordinator, or a partition's leader."""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from functools import partial
from typing import Any

from pabal import errors
from pabal._client.requests import topics
from pabal._client.requests.client import Client
from pabal._client.requests.results import Message, Results
from pabal._client.requests.sending import Api, Route, Split, ask
from pabal._protocol.partitions import TopicPartition
from pabal.errors import KafkaError
lazy from pabal._protocol.explanations import with_cause

__all__ = [
    "BROKER",
    "GROUP_COORDINATOR",
    "LEADER",
    "LIST_GROUPS",
    "MOVING",
    "OFFSETS_TOPIC",
    "SHARE_COORDINATOR",
    "TRANSACTION_COORDINATOR",
    "ask_leaders",
    "by_topic",
    "of_broker",
    "of_group",
    "of_partition",
    "singly_before",
]

OFFSETS_TOPIC = "__consumer_offsets"
MOVING = (
    errors.CoordinatorNotAvailableError,
    errors.CoordinatorLoadInProgressError,
    errors.NotCoordinatorError,
)
_FIND = Api("FindCoordinator", "finding coordinators", "0.11", lowest_version=1, passing=MOVING)


def singly_before(lowest_version: int) -> Split[Any]:
    """Split requests for an API that takes several subjects only from this version on."""
    return lambda own, version: [own] if version >= lowest_version else [[one] for one in own]


def by_topic(partitions: Iterable[tuple[str, int]]) -> dict[str, list[int]]:
    """Return the indexes of each topic, because a request names each topic once."""
    indexes: dict[str, list[int]] = {}
    for topic, index in partitions:
        indexes.setdefault(topic, []).append(index)
    return indexes


def _learn_addresses(client: Client) -> None:
    if client.silent is None:
        client.metadata([])


def _given(client: Client, brokers: Collection[Any], _: bool) -> dict[Any, int | KafkaError]:
    _learn_addresses(client)
    absent = errors.BrokerNotAvailableError
    return {
        one: absent(f"broker {one} is not alive") if int(one) < 0 else int(one) for one in brokers
    }


def _coordinators(
    key_type: int, right: str, client: Client, keys: Collection[str], is_retry: bool
) -> dict[str, int | KafkaError]:
    results = ask(
        client,
        _FIND._replace(right=right),
        keys,
        lambda own: {"keyType": key_type, "key": own[0], "coordinatorKeys": own},
        lambda response, own: [
            (one.get("key", own[0]), one) for one in response.get("coordinators", [response])
        ],
        split=singly_before(4),
    )
    named = {(one["nodeId"], (one["host"], one["port"])) for one in results.found.values()}
    if named and (is_retry or not named <= client.addresses.items()):
        _learn_addresses(client)
    return {key: one["nodeId"] for key, one in results.found.items()} | results.errors


def _group_coordinators(
    client: Client, groups: Collection[str], is_retry: bool
) -> Mapping[str, int | KafkaError]:
    """Return the coordinator of each group.

    FindCoordinator creates `OFFSETS_TOPIC` if it is missing. A read-only client must change
    nothing, so it first makes sure that the topic exists.
    """
    if client.is_read_only and groups and OFFSETS_TOPIC not in client.proven_topics:
        _, _, brokers, [(code, *_)] = client.metadata([OFFSETS_TOPIC])
        if code == errors.UnknownTopicOrPartitionError.code:
            return {group: of_group(group, errors.GroupIdNotFoundError()) for group in groups}
        if code:  # This user may not describe the topic, but it exists if any group does.
            lists = ask(client, LIST_GROUPS, [broker for broker, *_ in brokers], lambda _: {})
            if not any(response["groups"] for response in lists.found.values()):
                lists.all()
                unseen = errors.GroupAuthorizationFailedError
                return {
                    group: unseen(f"there is no group {group} that this user may see")
                    for group in groups
                }
        client.proven_topics.add(OFFSETS_TOPIC)
    return _coordinators(0, "DESCRIBE", client, groups, is_retry)


def _leaders(
    client: Client, subjects: Collection[tuple[Any, ...]], _: bool
) -> dict[tuple[Any, ...], int | KafkaError]:
    """Each subject starts with a topic and an index."""
    described = topics.describe_each(client, {one[0] for one in subjects})

    def leader(topic: str, index: int) -> int | KafkaError:
        if topic in described.errors:
            return described.errors[topic]
        partitions = described.found[topic].partitions
        if not 0 <= index < len(partitions):
            message = f"{topic} has no partition {index}; it has {len(partitions)}"
            return errors.UnknownTopicOrPartitionError(message)
        if partitions[index].leader < 0:
            return errors.LeaderNotAvailableError(f"{topic}-{index} has no leader")
        return partitions[index].leader

    return {one: leader(*one[:2]) for one in subjects}


BROKER = Route(_given, (*MOVING, errors.NotControllerError), moves=False)
GROUP_COORDINATOR = Route(_group_coordinators, MOVING)
TRANSACTION_COORDINATOR = Route(partial(_coordinators, 1, "DESCRIBE"), MOVING)
SHARE_COORDINATOR = Route(partial(_coordinators, 2, "CLUSTER_ACTION"), MOVING)
LEADER = Route(
    _leaders,
    (
        errors.NotLeaderOrFollowerError,
        errors.FencedLeaderEpochError,
        errors.UnknownLeaderEpochError,
        errors.OffsetNotAvailableError,  # A new leader lacks the high watermark (KIP-207).
        errors.LeaderNotAvailableError,  # The same, from brokers before Kafka 2.2.
        errors.ReplicaNotAvailableError,  # The partition is moving away from this broker.
        errors.NetworkError,
    ),
)


def of_broker(broker: int, error: KafkaError) -> KafkaError:
    """Return the error with the broker's id."""
    return type(error)(f"broker {broker}: {error}")


LIST_GROUPS = Api("ListGroups", "listing groups", "0.9", route=BROKER, explain=of_broker)


def of_group(group: str, error: KafkaError) -> KafkaError:
    """Return the error with the group's name."""
    if isinstance(error, errors.GroupIdNotFoundError):
        return type(error)(f"there is no group {group}")
    if isinstance(error, errors.NonEmptyGroupError):
        return type(error)(f"group {group} still has members; stop them first")
    return type(error)(f"group {group}: {error}")


def of_partition(subject: tuple[Any, ...], error: KafkaError) -> KafkaError:
    """Return a leader's error with the partition's name."""
    if isinstance(error, errors.UnknownTopicOrPartitionError | errors.UnknownTopicIdError):
        # The metadata has the topic, so either it or this broker is out of date.
        error = errors.NotLeaderOrFollowerError()
    return with_cause(type(error)(f"{subject[0]}-{subject[1]}: {error}"))


def ask_leaders(
    client: Client,
    api: Api,
    partitions: Iterable[TopicPartition],
    request: Callable[[dict[str, list[int]]], Message],
    leaders: Mapping[TopicPartition, int] | None = None,
) -> Results[TopicPartition, Message]:
    """Like `ask`, for the APIs whose messages list topics and their partitions."""

    def parts(response: Message, _: object) -> Iterator[tuple[Any, Message]]:
        for topic in response["topics"]:
            name = topic["name"]
            yield from [((name, one["partitionIndex"]), one) for one in topic["partitions"]]

    known: Mapping[TopicPartition, int | KafkaError] | None = leaders
    if leaders and min(leaders.values()) < 0:
        leaderless = errors.LeaderNotAvailableError("the partition has no leader")
        known = {one: leaderless if leader < 0 else leader for one, leader in leaders.items()}
    results = ask(client, api, partitions, lambda own: request(by_topic(own)), parts, known=known)
    for partition, error in results.errors.items():
        if isinstance(error, errors.BrokerNotAvailableError):  # Callers may wait for a new leader.
            results.errors[partition] = errors.NetworkError(str(error))
    return results
