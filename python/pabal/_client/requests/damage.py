"""Reads what the replicas of a partition hold, and gives up the records that none has intact."""

from collections.abc import Iterable

from pabal import errors
from pabal._client.requests import cluster, replicas, topics
from pabal._client.requests.client import Client
from pabal._client.requests.routes import BROKER, of_broker
from pabal._client.requests.sending import Api, attempts, send
from pabal._protocol.descriptions import DamagedRange, ReplicaLog
from pabal._protocol.partitions import TopicPartition

__all__ = ["give_up", "logs_of", "ranges"]

_GIVE_UP = Api("DeleteRecords", "giving up damage", "2.6", "", BROKER, 2, explain=of_broker)


def logs_of(
    client: Client, partition: TopicPartition, brokers: Iterable[int]
) -> dict[int, ReplicaLog]:
    """Return the log of the partition on each of these brokers that can open it."""
    found = replicas.log_dirs(client, brokers, with_logs=True)
    replicas.require_logs(found, "reporting damage")
    return {
        broker: directory.logs[partition]
        for broker, directories in found.items()
        for directory in directories
        if partition in directory.logs
    }


def ranges(
    client: Client, partition: TopicPartition, *, force: bool
) -> dict[int, tuple[DamagedRange, ...]]:
    """Return the damage by broker. Unless forced, raise if an absent replica may still heal it."""
    topic, index = partition
    states = topics.describe(client, topic).partitions
    if index >= len(states):
        message = f"{topic} has no partition {index}; it has {len(states)}"
        raise errors.UnknownTopicOrPartitionError(message)
    assigned = set(states[index].replicas)
    logs = logs_of(client, partition, sorted(assigned & set(cluster.running_brokers(client))))
    if (absent := assigned - logs.keys()) and not force:
        raise errors.ReplicaNotAvailableError(
            f"the replica of {topic}-{index} on broker {min(absent)} is offline, and may have the "
            "damaged records: bring it back, or pass --force (force=True) if its data is lost"
        )
    return {broker: log.damage for broker, log in logs.items() if log.damage}


def give_up(client: Client, partition: TopicPartition, brokers: Iterable[int]) -> None:
    """Let these brokers drop what no replica can supply, and wait until they report no damage."""
    client = client.within()
    topic, index = partition
    # Offset 0 deletes nothing on a broker that does not know the flag.
    parts = [{"name": topic, "partitions": [{"partitionIndex": index, "offset": 0}]}]
    waiting = list(brokers)
    for broker in waiting:
        try:
            send(client, _GIVE_UP, {"topics": parts, "givesUpDamage": True}, broker)
        except errors.TopicAuthorizationFailedError as error:
            raise type(error)(f"not authorized for DELETE on topic {topic}") from None
    for _ in attempts(client):
        logs = logs_of(client, partition, waiting)
        waiting = [broker for broker in waiting if broker not in logs or logs[broker].damage]
        if not waiting:
            return
    raise errors.RequestTimedOutError(
        f"{topic}-{index} is still damaged on broker {waiting[0]}: read that broker's log, and "
        "run pabal cluster check to see whether it has finished since"
    )
