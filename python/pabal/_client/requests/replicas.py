"""Elects leaders, and moves replicas between brokers and between log directories."""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from datetime import UTC, datetime

from pabal import errors
from pabal._base.notices import warn
from pabal._client.requests import cluster
from pabal._client.requests.client import Client
from pabal._client.requests.configs import RESTORE_LINK
from pabal._client.requests.results import Message, Results, error_in
from pabal._client.requests.routes import BROKER, by_topic, of_broker
from pabal._client.requests.sending import Api, ask, send
from pabal._protocol.descriptions import (
    DamagedRange,
    DeletedTopic,
    LogDir,
    Reassignment,
    ReplicaLog,
    ReplicaSize,
)
from pabal._protocol.partitions import TopicDescription, TopicPartition
from pabal.errors import KafkaError

__all__ = [
    "Replica",
    "ask_log_dirs",
    "deleted_topics",
    "elect_leaders",
    "kept_copies",
    "log_dirs",
    "log_dirs_of_each",
    "move_to_directories",
    "reassign",
    "reassignments",
    "require_logs",
    "restore_suffix",
    "size_of_topic",
]

Partitions = Iterable[tuple[str, int]]
Replica = tuple[str, int, int]  # Topic, partition and broker.

_ELECT = Api("ElectLeaders", "electing leaders", "2.4", "ALTER", lowest_version=1)
_REASSIGN = Api("AlterPartitionReassignments", "reassigning partitions", "2.4", "ALTER")
_LIST = Api("ListPartitionReassignments", "listing reassignments", "2.4")
_LOG_DIRS = Api(
    "DescribeLogDirs", "describing log directories", "2.0", route=BROKER, explain=of_broker
)
_MOVE = Api(
    "AlterReplicaLogDirs", "moving replicas between log directories", "2.0", "ALTER", BROKER
)

_LATER = "it will use the directory if it gets the replica before its next restart"
# The response has only error codes.
_REASONS: dict[type[KafkaError], str] = {
    errors.LogDirNotFoundError: "the directory is not in the broker's log.dirs",
    errors.KafkaStorageError: "the directory is offline or full, or the replica is offline; "
    "the broker's log has the details",
    errors.InvalidReplicaAssignmentError: "the directory is in the broker's cordoned.log.dirs",
    errors.ReplicaNotAvailableError: f"the broker has no such replica; {_LATER}",
    errors.UnknownTopicOrPartitionError: f"the broker knows no such partition; {_LATER}",
    errors.InvalidTopicError: "the name of the topic is too long for the folder of its copy",
    errors.PolicyViolationError: "too many directories are reserved for future replicas",
}


def elect_leaders(
    client: Client,
    partitions: Partitions | None = None,
    *,
    unclean: bool = False,
    replica: int | None = None,
) -> dict[TopicPartition, KafkaError | None]:
    """Hold elections in these partitions or in all (KIP-460), and return the outcome of each.

    That is None if it has a new leader, and `ElectionNotNeededError` if nothing had to change.
    """
    request: Message = {"electionType": int(unclean), "topicPartitions": None}
    if replica is not None:
        # A controller that does not know the field would elect another replica.
        require_logs(log_dirs(client, with_logs=True), "choosing the replica to elect")
        request["replica"] = replica
    if partitions is not None:
        topics = by_topic(partitions).items()
        request["topicPartitions"] = [{"topic": name, "partitions": own} for name, own in topics]
    return {
        TopicPartition(topic["topic"], one["partitionId"]): _outcome(one)
        for topic in send(client, _ELECT, request, depth=0)["replicaElectionResults"]
        for one in topic["partitionResult"]
    }


def reassign(
    client: Client, replicas: Mapping[TopicPartition, Sequence[int] | None]
) -> dict[TopicPartition, KafkaError]:
    """Start to move partitions, or cancel a move with None (KIP-455). Return those that fail."""
    topics: dict[str, list[Message]] = {}
    for (name, index), brokers in replicas.items():
        topics.setdefault(name, []).append({"partitionIndex": index, "replicas": brokers})
    if not topics:
        return {}
    request = {"topics": [{"name": name, "partitions": own} for name, own in topics.items()]}
    return {
        TopicPartition(topic["name"], one["partitionIndex"]): error
        for topic in send(client, _REASSIGN, request, depth=0)["responses"]
        for one in topic["partitions"]
        if (error := _outcome(one))
    }


def reassignments(
    client: Client, partitions: Partitions | None = None
) -> dict[TopicPartition, Reassignment]:
    """Return the moves in progress, of these partitions or of all, in their order."""
    request = {}
    if partitions is not None:
        topics = by_topic(partitions).items()
        request["topics"] = [{"name": name, "partitionIndexes": own} for name, own in topics]
    moves = {
        TopicPartition(topic["name"], one["partitionIndex"]): Reassignment(
            tuple(one["replicas"]), tuple(one["addingReplicas"]), tuple(one["removingReplicas"])
        )
        for topic in send(client, _LIST, request)["topics"]
        for one in topic["partitions"]
    }
    return dict(sorted(moves.items()))


def log_dirs(
    client: Client, brokers: Iterable[int] | None = None, *, with_logs: bool = False
) -> dict[int, tuple[LogDir, ...]]:
    """Return the log directories of these brokers, or of all that answer."""
    asked = cluster.running_brokers(client) if brokers is None else brokers
    results = log_dirs_of_each(client, asked, with_logs=with_logs)
    return results.some("log directories") if brokers is None else results.all()


def size_of_topic(client: Client, topic: TopicDescription) -> int:
    """Return the bytes in a topic's replicas, with a warning for those that cannot be measured."""
    client = client.within()
    holders = {broker for partition in topic.partitions for broker in partition.replicas}
    found = cluster.ask_running(
        client, lambda running: log_dirs_of_each(client, holders.intersection(running))
    ).all()
    for broker in sorted(holders):
        if broker not in found or any(directory.error for directory in found[broker]):
            warn(f"the size of {topic.name} is incomplete: broker {broker} or its disk is down")
    return sum(
        replica.size
        for directories in found.values()
        for directory in directories
        for partition, replica in directory.replicas.items()
        if partition.topic == topic.name
    )


def log_dirs_of_each(
    client: Client, brokers: Iterable[int], *, with_logs: bool = False
) -> Results[int, tuple[LogDir, ...]]:
    """Return the log directories of each broker, with the sizes of their replicas."""
    results = ask_log_dirs(client, brokers, with_logs=with_logs)
    return results.map(lambda response: tuple(map(_directory, response["results"])))


def ask_log_dirs(
    client: Client, brokers: Iterable[int], *, with_logs: bool
) -> Results[int, Message]:
    """Return the response of each broker."""

    def parts(response: Message, own: list[int]) -> list[tuple[int, Message]]:
        is_refused = not response["results"] and "errorCode" not in response  # Before Kafka 3.2.
        refusal = {"errorCode": errors.ClusterAuthorizationFailedError.code}
        return [(own[0], refusal if is_refused else response)]

    request = {"topics": None, "isExtended": with_logs}
    return ask(client, _LOG_DIRS, brokers, lambda _: request, parts)


def restore_suffix(settings: Mapping[str, str]) -> str:
    """Return what tells a restored topic from the original, whose id it has."""
    is_restored = settings.get("pabal.link") == RESTORE_LINK
    return f"@{settings.get('pabal.link.since', '')}" if is_restored else ""


def kept_copies(notes: Iterable[Message]) -> dict[str, list[Message]]:
    """Group the notes on kept replicas by topic id and `restore_suffix`, the oldest first."""
    copies: dict[str, list[Message]] = {}
    for note in sorted(notes, key=lambda note: note["deletedAt"]):
        suffix = restore_suffix({each["name"]: each["value"] for each in note["configs"]})
        copies.setdefault(note["topicId"] + suffix, []).append(note)
    return copies


def deleted_topics(notes: Iterable[Message]) -> list[DeletedTopic]:
    """Add up each of the `kept_copies`. An id keeps its suffix only where it would be ambiguous."""
    copies = kept_copies(notes)
    counts = Counter(own[-1]["topicId"] for own in copies.values())
    return [
        DeletedTopic(
            own[-1]["topic"],
            key if counts[own[-1]["topicId"]] > 1 else own[-1]["topicId"],
            datetime.fromtimestamp(own[-1]["deletedAt"] / 1000, UTC),
            max(note["partitionCount"] for note in own),
            sum(note["sizeBytes"] for note in own),
        )
        for key, own in copies.items()
    ]


def require_logs(directories: Mapping[int, tuple[LogDir, ...]], feature: str) -> None:
    """Raise if a broker was asked for the logs of its replicas, and has reported only sizes."""
    for broker, own in directories.items():
        if any(each.replicas for each in own) and not any(each.logs for each in own):
            raise errors.UnsupportedVersionError(
                f"broker {broker} does not support {feature}: it runs Apache Kafka or an older "
                "version of pabal"
            )


def move_to_directories(
    client: Client, directories: Mapping[Replica, str]
) -> dict[Replica, KafkaError]:
    """Start to move each replica to its log directory (KIP-113). Return those that fail."""
    by_broker: dict[int, dict[str, dict[str, list[int]]]] = {}
    for (topic, index, broker), path in directories.items():
        by_broker.setdefault(broker, {}).setdefault(path, {}).setdefault(topic, []).append(index)

    def request(own: list[int]) -> Message:
        return {
            "dirs": [
                {"path": path, "topics": [{"name": t, "partitions": p} for t, p in topics.items()]}
                for path, topics in by_broker[own[0]].items()
            ]
        }

    failures = {
        (topic["topicName"], one["partitionIndex"], broker): error
        for broker, response in ask(client, _MOVE, sorted(by_broker), request).all().items()
        for topic in response["results"]
        for one in topic["partitions"]
        if (error := _outcome(one))
    }
    return {one: _move_error(failures[one], one, directories[one]) for one in sorted(failures)}


def _move_error(error: KafkaError, replica: Replica, path: str) -> KafkaError:
    if isinstance(error, errors.ClusterAuthorizationFailedError):
        raise error
    topic, index, broker = replica
    reason = _REASONS.get(type(error), error)
    return type(error)(f"cannot move {topic}-{index} to {path} on broker {broker}: {reason}")


def _outcome(part: Message) -> KafkaError | None:
    return error_in(part, "ALTER", "") if part["errorCode"] else None


def _directory(result: Message) -> LogDir:
    code = result["errorCode"]
    total, usable = result.get("totalBytes", -1), result.get("usableBytes", -1)
    replicas = {
        TopicPartition(topic["name"], one["partitionIndex"]): ReplicaSize(
            one["partitionSize"], one["offsetLag"], one["isFutureKey"]
        )
        for topic in result["topics"]
        for one in topic["partitions"]
    }
    logs = {
        TopicPartition(topic["name"], part["partitionIndex"]): _log(part)
        for topic in result["topics"]
        for part in topic["partitions"]
        if "logEndOffset" in part and not part["isFutureKey"]
    }
    return LogDir(
        result["logDir"],
        errors.error_class(code)(None) if code else None,
        None if total < 0 else total,
        None if usable < 0 else usable,
        replicas,
        logs,
        tuple(result.get("setAside", ())),
        tuple(deleted_topics(result.get("deleted", ()))),
        {stray["path"]: stray["sizeBytes"] for stray in result.get("strays", ())},
    )


def _log(part: Message) -> ReplicaLog:
    return ReplicaLog(
        part.get("logStartOffset", -1),
        part["logEndOffset"],
        part.get("highWatermark", -1),
        part.get("lastEpoch", -1),
        tuple(
            DamagedRange(span["firstOffset"], span["endOffset"], span["file"], span["reason"])
            for span in part.get("damage", ())
        ),
        part.get("isIncomplete", False),
        part.get("contradictsLeader", False),
        part.get("cannotWrite", False),
        part.get("repairCount", 0),
    )
