"""Lists the deleted topics that brokers keep, and brings one back.

Each kept replica has a note on how its partition stood. These notes decide which replicas are
complete, and become the request that creates the topic again.
"""

import secrets
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from pabal import errors
from pabal._client.requests import cluster, configs, replicas, topics
from pabal._client.requests.client import Client
from pabal._client.requests.kafka_nodes import why_mixed
from pabal._client.requests.results import Message
from pabal._client.requests.sending import Api, attempts, send
from pabal._protocol.descriptions import DeletedTopic
from pabal._protocol.ids import id_bytes, id_text

__all__ = ["Undeleted", "listed", "undelete"]

_UNDELETE = Api("CreateTopics", "undeleting topics", "2.8", "CREATE", lowest_version=7)
# A broker may have missed the last elections.
_SKIPPED_EPOCHS = 10

Notes = Mapping[int, Message]  # The kept replicas of a partition, by broker.


class Undeleted(NamedTuple):
    """The topic that is back, and a sentence on each loss of records."""

    topic: DeletedTopic
    losses: list[str]


def listed(client: Client) -> list[DeletedTopic]:
    """Return the topics of which a running broker keeps replicas, the oldest first."""
    return replicas.deleted_topics(_unused(client, _notes(client)))


def undelete(
    client: Client, name: str, *, new_name: str | None, topic_id: str | None, force: bool
) -> Undeleted:
    """Create a deleted topic again from the kept replicas, and wait for its leaders."""
    client = client.within()
    notes = _notes(client)
    unused = _unused(client, notes)
    copies = replicas.kept_copies(unused)
    deleted = dict(zip(copies, replicas.deleted_topics(unused), strict=True))
    key = _chosen(deleted, name, topic_id)
    if refusal := why_mixed(client, "an undeletion"):
        raise errors.UnsupportedVersionError(refusal)
    topic, own = deleted[key], copies[key]
    partitions: list[dict[int, Message]] = [{} for _ in range(topic.partition_count)]
    for note in own:
        partitions[note["partitionIndex"]][note["broker"]] = note
    losses = list(_shortfalls(name, partitions))
    if losses and not force:
        raise errors.ReplicaNotAvailableError(
            f"{losses[0]} ({len(losses)} of {len(partitions)} partitions are affected): start the "
            "brokers that are down, or pass --force (force=True) to take what is left"
        )
    latest, old_id = own[-1], own[-1]["topicId"]
    # Clients remember the epochs of a restored topic with this id, and ignore lower ones.
    epoch = max(note["leaderEpoch"] for note in notes if note["topicId"] == old_id)
    target = new_name or name
    request = {
        "name": target,
        "numPartitions": -1,
        "replicationFactor": -1,
        "configs": latest["configs"],
        "undeletedId": old_id if target == name else _renamed_id(old_id),
        "undeleted": [_planned(kept, latest, epoch + _SKIPPED_EPOCHS) for kept in partitions],
    }
    _create(client, request)
    losses += _losses_since(client, target, partitions)
    return Undeleted(topic, losses)


def _notes(client: Client) -> list[Message]:
    answers = replicas.ask_log_dirs(client, cluster.running_brokers(client), with_logs=True)
    return [
        note | {"broker": broker}
        for broker, response in answers.some("deleted topics").items()
        for directory in response["results"]
        for note in directory.get("deleted", ())
    ]


def _unused(client: Client, notes: Sequence[Message]) -> list[Message]:
    """Leaves out the topics that are back, without the replicas that were out of sync."""
    kept = {note["topicId"] for note in notes}
    ids = {name: one for name, one in client.topic_ids(internal=True).items() if one in kept}
    settings = configs.values(client, "topic", ids).found
    in_use = {ids[name] + replicas.restore_suffix(settings.get(name, {})) for name in ids}
    copies = replicas.kept_copies(notes)
    return [note for key, own in copies.items() if key not in in_use for note in own]


def _chosen(deleted: Mapping[str, DeletedTopic], name: str, topic_id: str | None) -> str:
    found = [
        key
        for key, topic in deleted.items()
        if topic.name == name and topic_id in (None, key, topic.id)
    ]
    if not found:
        subject = f"{name} with the id {topic_id}" if topic_id else name
        raise errors.UnknownTopicOrPartitionError(
            f"no running broker keeps a deleted topic {subject}: `pabal topic list --deleted` "
            "shows what they keep. Servers of pabal do so for pabal.deleted.topics.retention.ms "
            "while the disk has room, a pabal.Cluster only if that is set, and Kafka never"
        )
    # Clients often create a deleted topic again, empty.
    found = [key for key in found if deleted[key].size_bytes] or found[:1]
    if len(found) > 1:
        raise errors.InvalidRequestError(
            f"{name} was deleted {len(found)} times: choose with --id (topic_id=) among "
            + ", ".join(f"{deleted[key].id} ({deleted[key].deleted_at:%F %T %Z})" for key in found)
        )
    return found[0]


def _newest(notes: Notes) -> Message:
    return max(notes.values(), key=lambda note: (note["leaderEpoch"], note["partitionEpoch"]))


def _committed_end(notes: Notes) -> int:
    return int(max(note["highWatermark"] for note in notes.values()))


def _longest_first(notes: Notes) -> list[int]:
    """Returns the brokers; those with equal logs stay in the order of preference."""
    brokers = dict.fromkeys([*_newest(notes)["replicas"], *notes])
    return sorted(filter(notes.get, brokers), key=lambda broker: -notes[broker]["logEndOffset"])


def _complete(notes: Notes) -> list[int]:
    return [
        broker
        for broker in _longest_first(notes)
        if broker in _newest(notes)["inSync"]
        and broker in notes[broker]["inSync"]
        and notes[broker]["logEndOffset"] >= _committed_end(notes)
    ]


def _in_sync(notes: Notes) -> list[int]:
    """Returns the brokers that take their folders back, the leader first."""
    # The end of a replica that lagged may be records that were never committed.
    return _complete(notes) or sorted(notes, key=lambda broker: notes[broker]["highWatermark"])[-1:]


def _shortfalls(name: str, partitions: Sequence[Notes]) -> Iterator[str]:
    for index, notes in enumerate(partitions):
        if not notes:
            yield f"no running broker has kept any records of {name}-{index}"
        elif not _complete(notes):
            end = _committed_end(notes)
            yield f"the kept replicas of {name}-{index} lagged, and may end early, at offset {end}"


def _planned(notes: Notes, sibling: Message, epoch: int) -> Message:
    """Returns a partition of the request. One without notes gets the brokers of ``sibling``."""
    newest = _newest(notes) if notes else sibling
    in_sync = _in_sync(notes) if notes else newest["replicas"]
    return {
        "replicas": list(dict.fromkeys([*newest["replicas"], in_sync[0]])),
        "inSync": in_sync,
        "leaderEpoch": epoch,
        "uncleanEpoch": newest["uncleanEpoch"] if notes and _complete(notes) else epoch,
    }


def _renamed_id(topic_id: str) -> str:
    """Returns a new id that ends as the old one begins, by which brokers find their folders."""
    fresh = secrets.randbits(63).to_bytes(8, "big")  # Its text does not begin with a dash.
    return id_text(fresh + id_bytes(topic_id)[:8])


def _create(client: Client, request: Message) -> None:
    name = request["name"]
    try:
        # An older version would skip the fields of the undeletion, and create an empty topic.
        for validates in (True, False):
            response = send(
                client, _UNDELETE, {"topics": [request], "validateOnly": validates}, name
            )
            if response["topics"][0]["topicId"] != request["undeletedId"]:
                raise errors.UnsupportedVersionError("upgrade all servers to undelete a topic")
    except errors.ClusterAuthorizationFailedError as error:
        raise type(error)("not authorized for ALTER on the cluster") from None
    except errors.TopicAlreadyExistsError:
        raise errors.TopicAlreadyExistsError(
            f"there is a topic {name}, perhaps because a client has created it again: delete it "
            "first, or choose another name with --as (new_name=)"
        ) from None
    topics.await_creation(client, name)


def _losses_since(client: Client, name: str, partitions: Sequence[Notes]) -> Iterator[str]:
    """Compares the notes with the logs that the leaders have opened."""
    for _ in attempts(client):
        leaders = [state.leader for state in topics.describe(client, name).partitions]
        logs = {
            partition.partition: log
            for broker, own in replicas.log_dirs(
                client, set(leaders) - {-1}, with_logs=True
            ).items()
            for directory in own
            for partition, log in directory.logs.items()
            if partition.topic == name
            and leaders[partition.partition] == broker
            and not log.is_incomplete
        }
        if len(logs) == len(leaders):
            break
    else:
        raise errors.RequestTimedOutError(
            f"{name} is back, but not all its partitions are open: run pabal cluster check"
        )
    for index, notes in enumerate(partitions):
        if not notes:
            continue
        if logs[index].damage or logs[index].end_offset < _committed_end(notes):
            yield f"{name}-{index} ended at {_committed_end(notes)}, but now has {logs[index]}"
        for first in notes[_in_sync(notes)[0]]["openTransactions"]:
            yield (
                f"the transaction from offset {first} of {name}-{index} was open at the deletion, "
                "and is aborted there, however it ended elsewhere"
            )
