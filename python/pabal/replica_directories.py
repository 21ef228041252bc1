"""Asks brokers to move replicas between their log directories (KIP-113)."""

from __future__ import annotations

from collections.abc import Mapping

from pabal import _core, errors, real_time
from pabal.admin_requests import send

__all__ = ["Replica", "request_moves"]

#: A topic, a partition and a broker.
Replica = tuple[str, int, int]

_LATER = "it will use the directory if it gets the replica before its next restart"
# The response has only error codes.
_REASONS: dict[type[errors.KafkaError], str] = {
    errors.LogDirNotFoundError: "the directory is not in the broker's log.dirs",
    errors.KafkaStorageError: "the directory is offline or full, or the replica is offline; "
    "the broker's log has the details",
    errors.InvalidReplicaAssignmentError: "the directory is in the broker's cordoned.log.dirs",
    errors.ReplicaNotAvailableError: f"the broker has no such replica; {_LATER}",
    errors.UnknownTopicOrPartitionError: f"the broker knows no such partition; {_LATER}",
    errors.InvalidTopicError: "the name of the topic is too long for the folder of its copy",
    errors.PolicyViolationError: "too many directories are reserved for future replicas",
}


def request_moves(
    admin: _core.Admin, directories: Mapping[Replica, str], seconds: float
) -> dict[Replica, errors.KafkaError]:
    """Start to move each replica to its directory, and return the errors of those that fail."""
    by_broker: dict[int, dict[str, dict[str, list[int]]]] = {}
    for (topic, index, broker), path in directories.items():
        by_broker.setdefault(broker, {}).setdefault(path, {}).setdefault(topic, []).append(index)
    deadline = real_time.monotonic() + seconds
    failures: dict[Replica, errors.KafkaError] = {}
    for broker, paths in sorted(by_broker.items()):
        dirs = [
            {"path": path, "topics": [{"name": t, "partitions": p} for t, p in topics.items()]}
            for path, topics in paths.items()
        ]
        left = max(deadline - real_time.monotonic(), 0)
        response = send(admin, "AlterReplicaLogDirs", {"dirs": dirs}, left, broker=broker)
        for result in response["results"]:
            for partition in result["partitions"]:
                if code := partition["errorCode"]:
                    replica = (result["topicName"], partition["partitionIndex"], broker)
                    failures[replica] = _error(code, replica, directories[replica])
    return dict(sorted(failures.items()))


def _error(code: int, replica: Replica, path: str) -> errors.KafkaError:
    topic, index, broker = replica
    kind = errors.error_class(code)
    if kind is errors.ClusterAuthorizationFailedError:
        raise kind("not authorized for ALTER on the cluster")
    reason = _REASONS.get(kind) or str(kind(None))
    return kind(f"cannot move {topic}-{index} to {path} on broker {broker}: {reason}")
