"""Reads and writes which records a share group has finished or is working on (KIP-932)."""

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from pabal._client.requests import configs
from pabal._client.requests.client import Client
from pabal._client.requests.group_offsets import GroupOffsets
from pabal._client.requests.results import Message, Results
from pabal._client.requests.routes import SHARE_COORDINATOR
from pabal._client.requests.sending import Api, ask, require
from pabal._protocol.partitions import TopicDescription, TopicPartition
from pabal.errors import KafkaError

__all__ = ["Work", "read_states", "require_queues", "work", "write_states"]

_READ = Api("ReadShareGroupState", "share groups", "4.1", "CLUSTER_ACTION", SHARE_COORDINATOR)
_WRITE = _READ._replace(name="WriteShareGroupState")
# The preview in Kafka 4.1 can neither limit the records of a fetch nor renew their locks.
_FETCH = Api("ShareFetch", "queues", "4.2", lowest_version=2)
_LIVE_EPOCH = -2  # With it, pabal's partition leaders answer from their memory.
_AVAILABLE, _ACQUIRED = 0, 1
_LIMIT, _LOWEST_LIMIT = "pabal.share.max.unfinished.records", 100
_NOT_LIVE = (
    "records in flight are reported only by pabal's brokers, to users with DESCRIBE_CONFIGS on "
    "the cluster; those in a later try count as retrying"
)


class Work(NamedTuple):
    """The last fields of a `pabal.admin.SharePartition`."""

    in_flight: int | None = None
    retrying: int | None = None
    tries: int | None = None
    note: str = ""
    is_full: bool = False

    @classmethod
    def unknown(cls, reason: object) -> Work:
        """Return no figures, with the reason."""
        return cls(note=f"records in flight and tries are unknown: {reason}")


def work(
    client: Client, group: str, starts: GroupOffsets, topics: Mapping[str, TopicDescription]
) -> dict[TopicPartition, Work]:
    """Ask each partition's leader if that is a pabal broker, and otherwise its share coordinator.

    That has stored no acquisitions. The figures are an extra, so a failure is only noted.
    """
    client = client.without_retries(client.left / 2)
    partitions = {_key(group, topics[one.topic].id, one): one for one in starts}
    leaders = {key: topics[t].partitions[index].leader for key, (t, index) in partitions.items()}
    names = {str(one) for one in leaders.values() if one >= 0}
    is_pabal = configs.values(client, "broker", names, [configs.LINK_STATUS]).found
    live = {key: leader for key, leader in leaders.items() if is_pabal.get(str(leader))}

    # Kafka refuses negative epochs. The stored one fences no leader.
    fields = {
        key: {"leaderEpoch": _LIVE_EPOCH if key in live else max(starts[one].leader_epoch, 0)}
        for key, one in partitions.items()
    }
    brokers = {**SHARE_COORDINATOR.find(client, partitions.keys() - live, False), **live}
    results = _ask(client, _READ, group, fields, brokers)
    found = {
        one: _work(results.found[key], is_live=key in live)
        if key in results.found
        else Work.unknown(results.errors[key])
        for key, one in partitions.items()
    }
    return found | _full(client, group, found)


def read_states(
    client: Client, group: str, starts: GroupOffsets, topic_ids: Mapping[str, str]
) -> dict[TopicPartition, Message]:
    """Return what the share coordinators have stored for these partitions."""
    keys = {at: _key(group, topic_ids[at.topic], at) for at in starts}
    fields = {key: {"leaderEpoch": max(starts[at].leader_epoch, 0)} for at, key in keys.items()}
    found = _ask(client, _READ, group, fields).all()
    return {at: found[key] for at, key in keys.items()}


def write_states(
    client: Client,
    group: str,
    states: Mapping[TopicPartition, Message],
    topic_ids: Mapping[str, str],
) -> None:
    """Add to the stored states of a group without members."""
    fields = {
        _key(group, topic_ids[at.topic], at): {"stateEpoch": -1, "leaderEpoch": -1, **state}
        for at, state in states.items()
    }
    _ask(client, _WRITE, group, fields).all()


def _key(group: str, topic_id: str, partition: TopicPartition) -> str:
    return f"{group}:{topic_id}:{partition.partition}"


def _ask(
    client: Client,
    api: Api,
    group: str,
    fields: Mapping[str, Message],
    brokers: Mapping[str, int | KafkaError] | None = None,
) -> Results[str, Message]:
    def request(keys: list[str]) -> Message:
        by_id: dict[str, list[Message]] = {}
        for key in keys:
            _, topic_id, index = key.rsplit(":", 2)
            by_id.setdefault(topic_id, []).append({"partition": int(index), **fields[key]})
        listed = [{"topicId": topic, "partitions": own} for topic, own in by_id.items()]
        return {"groupId": group, "topics": listed}

    def parts(response: Message, _: object) -> Iterator[tuple[str, Message]]:
        for topic in response["results"]:
            for one in topic["partitions"]:
                yield f"{group}:{topic['topicId']}:{one['partition']}", one

    return ask(client, api, fields, request, parts, known=brokers)


def _full(
    client: Client, group: str, found: Mapping[TopicPartition, Work]
) -> dict[TopicPartition, Work]:
    """The partitions that have reached the group's limit of unfinished records."""
    counts = {
        place: one.in_flight + (one.retrying or 0)
        for place, one in found.items()
        if one.in_flight is not None
    }
    if max(counts.values(), default=0) < _LOWEST_LIMIT:
        return {}
    limit = configs.values(client, "group", [group], [_LIMIT]).found.get(group, {}).get(_LIMIT)
    return {
        place: found[place]._replace(is_full=True)
        for place, count in counts.items()
        if limit and count >= int(limit)
    }


def _work(state: Message, *, is_live: bool) -> Work:
    sizes, tries = {_AVAILABLE: 0, _ACQUIRED: 0}, 0
    for run in state["stateBatches"]:
        size = run["lastOffset"] + 1 - max(run["firstOffset"], state["startOffset"])
        if size > 0 and run["deliveryState"] in sizes and run["deliveryCount"] > 0:
            sizes[run["deliveryState"]] += size
            tries = max(tries, run["deliveryCount"])
    if is_live:
        return Work(sizes[_ACQUIRED], sizes[_AVAILABLE], tries)
    return Work(None, sizes[_AVAILABLE], tries, _NOT_LIVE)


def require_queues(client: Client) -> None:
    """Raise `UnsupportedVersionError` unless the brokers serve the requests of a queue."""
    require(client, _FETCH)
