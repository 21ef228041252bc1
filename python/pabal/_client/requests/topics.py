"""Creates, describes, enlarges and deletes topics."""

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from functools import lru_cache
from itertools import starmap
from typing import NamedTuple

from pabal import errors
from pabal._base.arguments import MAX_STRING_BYTES
from pabal._client.requests.client import Client
from pabal._client.requests.results import Message, Results, error_in
from pabal._client.requests.sending import Api, attempts, send
from pabal._client.topic_changes import Audience, Deleted, Grown
from pabal._protocol.partitions import PartitionState, TopicDescription
from pabal.errors import KafkaError
lazy from pabal._client.requests import topic_notices

__all__ = [
    "NO_ID",
    "EligibleLeaders",
    "add_partitions",
    "await_creation",
    "create",
    "defaults",
    "delete",
    "describe",
    "describe_all",
    "describe_each",
    "eligible_leaders",
    "leaderless_replicas",
    "refused",
    "setting",
]

NO_ID = "A" * 22  # Where an old broker has no id for a topic or a directory.
_PAGE_PARTITIONS = 2000


def _of_topic(topic: str, error: KafkaError) -> KafkaError:
    if isinstance(error, errors.UnknownTopicOrPartitionError):
        return type(error)(f"there is no topic {topic}")
    if isinstance(error, errors.TopicAuthorizationFailedError):
        return error
    return type(error)(f"{topic}: {error}")


_CREATE = Api("CreateTopics", "creating topics", "0.11", "CREATE")
_DELETE = Api("DeleteTopics", "deleting topics", "0.11", "DELETE")
_ADD_PARTITIONS = Api("CreatePartitions", "adding partitions", "1.0", "ALTER")
_DESCRIBE = Api("DescribeTopicPartitions", "eligible leaders", "3.8", explain=_of_topic)

# Most partitions of a large cluster look alike, and few change between two requests.
_state = lru_cache(maxsize=2**14)(PartitionState)


class EligibleLeaders(NamedTuple):
    """The replicas that may lead although they are not in sync, and the last known ones."""

    eligible: list[int]
    last_known: list[int]


def describe_each(client: Client, names: Iterable[str] | None) -> Results[str, TopicDescription]:
    """Describe these topics, or all, in the order of their names."""
    wanted = None if names is None else list(dict.fromkeys(names))
    client = client.within()
    for _attempt in client.attempts():
        *_, topics = client.metadata(wanted, with_partitions=True)
        codes = (topic[0] for topic in topics)
        if not client.is_patient or errors.LeaderNotAvailableError.code not in codes:
            break
    results: Results[str, TopicDescription] = Results()
    for code, name, topic_id, is_internal, partitions in sorted(topics):
        if code:
            results.errors[name] = _of_topic(name, error_in({"errorCode": code}, "DESCRIBE", name))
        else:
            states = tuple(starmap(_state, partitions))
            results.found[name] = TopicDescription(name, topic_id, is_internal, states)
    for name in wanted or ():
        if name not in results.found:
            results.errors.setdefault(name, _of_topic(name, errors.UnknownTopicOrPartitionError()))
    return results


def refused(client: Client, names: Iterable[str]) -> list[str]:
    """Return the names that the client may not describe, whether or not such topics exist."""
    failed = describe_each(client, names).errors
    return [one for one in failed if isinstance(failed[one], errors.TopicAuthorizationFailedError)]


def describe(client: Client, name: str) -> TopicDescription:
    """Return a topic's id, and the leaders and replicas of its partitions."""
    return describe_each(client, [name]).one()


def describe_all(client: Client) -> list[TopicDescription]:
    """Return all topics that this user may describe, including the internal ones."""
    return list(describe_each(client, None).found.values())


def leaderless_replicas(client: Client, name: str) -> set[int]:
    """Return the brokers with those partitions of a topic that have no leader, if it exists."""
    return {
        broker
        for topic in describe_each(client, [name]).found.values()
        for one in topic.partitions
        if one.leader < 0
        for broker in one.replicas
    }


def eligible_leaders(client: Client, name: str) -> dict[int, EligibleLeaders]:
    """Return the eligible leaders by partition (KIP-966); empty if the broker is too old."""
    found: dict[int, EligibleLeaders] = {}
    request: Message = {"topics": [{"name": name}], "responsePartitionLimit": _PAGE_PARTITIONS}
    with suppress(errors.UnsupportedVersionError):
        while True:
            page = send(client, _DESCRIBE, request, name, depth=1)
            partitions = [one for topic in page["topics"] for one in topic["partitions"]]
            for one in partitions:
                found[one["partitionIndex"]] = EligibleLeaders(
                    one["eligibleLeaderReplicas"] or [], one["lastKnownElr"] or []
                )
            # A page without partitions would return the same cursor for ever.
            if not page["nextCursor"] or not partitions:
                break
            request["cursor"] = page["nextCursor"]
    return found


def setting(name: str, value: str | None) -> Message:
    """Return a setting as requests have it, if the protocol can carry its value."""
    if value and (size := len(value.encode())) > MAX_STRING_BYTES:
        raise errors.InvalidConfigError(
            f"the value of {name} has {size} bytes, but Kafka's protocol allows only "
            f"{MAX_STRING_BYTES}"
        )
    return {"name": name, "value": value}


def create(
    client: Client,
    name: str,
    partitions: int = -1,
    replication_factor: int = -1,
    config: Mapping[str, str] | None = None,
    *,
    replicas: Sequence[Sequence[int]] = (),
    validate_only: bool = False,
) -> str:
    """Create a topic, wait for its leaders, and return its id. -1 is the brokers' default."""
    if not -(2**15) <= replication_factor < 2**15:
        raise ValueError(f"the replication factor is out of range: {replication_factor}")
    client = client.within()
    topic = {
        "name": name,
        "numPartitions": partitions,
        "replicationFactor": replication_factor,
        "assignments": [
            {"partitionIndex": at, "brokerIds": one} for at, one in enumerate(replicas)
        ],
        "configs": list(starmap(setting, (config or {}).items())),
    }
    response = send(client, _CREATE, {"topics": [topic], "validateOnly": validate_only}, name)
    if not validate_only:
        # The settings may be the brokers' defaults, which only the response shows (KIP-525).
        given, reported = config or {}, _settings_in(response["topics"][0])
        replica_count = response["topics"][0].get("replicationFactor", -1)
        topic_notices.log_unused_retention(name, given, reported)
        topic_notices.log_short_retention(client, name, {**given, **reported})
        topic_notices.log_no_spare_replica(name, replica_count, given, reported)
        # The right to create a topic does not include the right to describe it.
        with suppress(errors.TopicAuthorizationFailedError):
            return await_creation(client, name)
    return str(response["topics"][0].get("topicId", NO_ID))


def defaults(client: Client, name: str) -> tuple[int, dict[str, str]]:
    """Return the replication factor and the settings that a new topic would get (KIP-525)."""
    topic = {"name": name, "numPartitions": 1, "replicationFactor": -1}
    (result,) = send(client, _CREATE, {"topics": [topic], "validateOnly": True}, name)["topics"]
    return result["replicationFactor"], _settings_in(result)


def _settings_in(result: Message) -> dict[str, str]:
    return {one["name"]: one["value"] for one in result.get("configs") or ()}


def await_creation(client: Client, name: str) -> str:
    """Wait for the leaders of a new topic, tell the clients of this process, and return its id."""
    created = _with_leaders(client, name, 1)
    if audience := Audience.of(client.servers, name):
        audience.tell(Grown(name, created.id, range(len(created.partitions))))
    return created.id


def add_partitions(
    client: Client,
    name: str,
    total: int,
    replicas: Sequence[Sequence[int]] = (),
    *,
    validate_only: bool = False,
) -> None:
    """Add partitions up to ``total``, and wait for their leaders."""
    client = client.within()
    assignments = [{"brokerIds": one} for one in replicas] or None
    topic = {"name": name, "count": total, "assignments": assignments}
    audience = Audience.of(client.servers, name)
    before = describe_each(client, [name]).found.get(name) if audience else None
    send(client, _ADD_PARTITIONS, {"topics": [topic], "validateOnly": validate_only}, name)
    if validate_only:
        return
    _with_leaders(client, name, total)
    if audience and before:
        audience.tell(Grown(name, before.id, range(len(before.partitions), total)))


def delete(client: Client, name: str) -> None:
    """Delete a topic and its records."""
    client = client.within()
    audience = Audience.of(client.servers, name)
    before = describe_each(client, [name]).found.get(name) if audience else None
    send(client, _DELETE, {"topics": [{"name": name}], "topicNames": [name]}, name)
    if audience and before:
        audience.tell(Deleted(name, before.id))


def _with_leaders(client: Client, name: str, count: int) -> TopicDescription:
    for _ in attempts(client):
        with suppress(errors.RetriableError):
            topic = describe(client, name)
            if len(topic.partitions) >= count and all(one.leader >= 0 for one in topic.partitions):
                return topic
    raise errors.RequestTimedOutError(
        f"the partitions of {name} were created, but some have no leader yet"
    )
