"""Describes the metadata quorum, and changes its voters (KIP-853)."""

import re
from collections.abc import Iterable

from pabal import errors
from pabal._base.arguments import address_text
from pabal._client.requests.client import Client
from pabal._client.requests.results import Message, time_of
from pabal._client.requests.sending import Api, send
from pabal._client.requests.topics import NO_ID
from pabal._protocol.descriptions import QuorumDescription, QuorumReplica

__all__ = ["add_voter", "describe", "remove_voter"]

_MOVED = (errors.NotLeaderOrFollowerError,)  # What these APIs answer instead of NOT_CONTROLLER.
_DESCRIBE = Api(
    "DescribeQuorum", "describing the metadata quorum", "3.0 with KRaft", passing=_MOVED
)
_ADD = Api("AddRaftVoter", "changing the voters", "3.9 with KRaft", "ALTER", passing=_MOVED)
_REMOVE = _ADD._replace(name="RemoveRaftVoter")


def describe(client: Client) -> QuorumDescription:
    """Return the quorum as its leader sees it."""
    topic = {"topicName": "__cluster_metadata", "partitions": [{"partitionIndex": 0}]}
    response = send(client, _DESCRIBE, {"topics": [topic]})
    log = response["topics"][0]["partitions"][0]
    # These are the voters' listeners. An observer with a voter's id is its successor.
    listeners = {one["nodeId"]: one["listeners"] for one in response.get("nodes", ())}
    return QuorumDescription(
        log["leaderId"],
        log["leaderEpoch"],
        log["highWatermark"],
        tuple(_replica(one, listeners.get(one["replicaId"], ())) for one in log["currentVoters"]),
        tuple(_replica(one, ()) for one in log["observers"]),
    )


def add_voter(
    client: Client, node: int, directory_id: str, endpoints: Iterable[tuple[str, str, int]]
) -> None:
    """Add a controller once it has caught up. An endpoint has a listener's name, host and port."""
    listeners = [{"name": name, "host": host, "port": port} for name, host, port in endpoints]
    send(client, _ADD, _voter(node, directory_id) | {"listeners": listeners})


def remove_voter(client: Client, node: int, directory_id: str) -> None:
    """Remove a voter, and return when that is committed."""
    send(client, _REMOVE, _voter(node, directory_id))


def _voter(node: int, directory_id: str) -> Message:
    if not re.fullmatch(r"[\w-]{22}", directory_id, re.ASCII):
        raise ValueError(
            "a directory id must have 22 characters, as in 'MkU3OEVBNTcwNTJENDM2Qg', "
            f"not {directory_id!r}"
        )
    return {"voterId": node, "voterDirectoryId": directory_id}


def _replica(state: Message, listeners: Iterable[Message]) -> QuorumReplica:
    return QuorumReplica(
        state["replicaId"],
        state.get("replicaDirectoryId", NO_ID),
        state["logEndOffset"],
        time_of(state.get("lastFetchTimestamp", -1)),
        time_of(state.get("lastCaughtUpTimestamp", -1)),
        tuple(f"{one['name']}://{address_text(one['host'], one['port'])}" for one in listeners),
    )
