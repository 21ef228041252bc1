"""The server's processor time for a heartbeat and for an offset commit.

With ``--baseline``, both servers run on one core and take turns every few milliseconds, so that the
load of the machine affects them alike. Each run starts new servers.
"""

import time
from collections import Counter
from contextlib import ExitStack
from typing import Any

from benchmarks.options import Options
from benchmarks.raw import CORES
from benchmarks.report import spread, table
from benchmarks.servers import cpu_seconds
from benchmarks.targets import pinned_pabal
from benchmarks.wire import Connection, frame
from pabal._protocol import record_codec
from pabal._protocol.record_layouts import APIS

TURN = 200  # Requests.
KINDS = ("classic heartbeat", "KIP-848 heartbeat of a static member", "offset commit")
COORDINATOR_NOT_READY = (14, 15, 16)


def accepted(connection: Connection, api: str, **fields: Any) -> tuple[bytes, dict[str, Any]]:
    """Sends a request until it is accepted, and returns its frame and its response."""
    key, request, response = APIS[api]
    version = min(request.high, 9)  # Later commits name topics by id.
    sent = frame(key, version, b"\0" + record_codec.encode(request, version, fields))
    while True:
        connection.send_frame(sent)
        cursor = record_codec.Cursor(bytes(connection.receive()[1:]))
        answer = record_codec.decode(response, version, cursor)
        error = (answer["topics"][0]["partitions"][0] if "topics" in answer else answer)[
            "errorCode"
        ]
        if error not in COORDINATOR_NOT_READY:
            assert error == 0, answer
            return sent, answer
        time.sleep(0.01)


def prepare(connection: Connection) -> dict[str, bytes]:
    """Joins two groups, and returns a frame of each kind."""
    connection.create_topic("orders", 1)
    connection.find_coordinator("classic")
    _, joined = accepted(
        connection,
        "JoinGroup",
        groupId="classic",
        groupInstanceId="i",
        sessionTimeoutMs=45_000,
        protocolType="consumer",
        protocols=[{"name": "range"}],
    )
    classic = {"groupId": "classic", "memberId": joined["memberId"], "generationId": 1}
    accepted(connection, "SyncGroup", **classic, protocolType="consumer", protocolName="range")
    member = {"groupId": "consumer", "memberId": "m"}
    first = {"rebalanceTimeoutMs": 1000, "subscribedTopicNames": ["orders"], "topicPartitions": []}
    accepted(connection, "ConsumerGroupHeartbeat", **member, **first, instanceId="i")
    topics = [{"name": "orders", "partitions": [{"committedOffset": 1}]}]
    requests = (
        accepted(connection, "Heartbeat", **classic),
        accepted(connection, "ConsumerGroupHeartbeat", **member, memberEpoch=1, instanceId="i"),
        accepted(connection, "OffsetCommit", **member, generationIdOrMemberEpoch=1, topics=topics),
    )
    return {kind: sent for kind, (sent, _) in zip(KINDS, requests, strict=True)}


def microseconds(options: Options) -> Counter[tuple[str, str]]:
    """The processor time per request, by kind and server."""
    programs = {"pabal": None} | ({"baseline": options.baseline} if options.baseline else {})
    turns = max(1, (options.records or 40_000) // TURN)
    spent: Counter[tuple[str, str]] = Counter()
    with ExitStack() as stack:
        servers = []
        for name, program in programs.items():
            brokers = stack.enter_context(pinned_pabal(CORES[:1], program=program))
            connection = stack.enter_context(Connection(brokers.ports[1]))
            servers.append((name, brokers.pids[0], connection, prepare(connection)))
        for kind in KINDS * turns:
            servers.reverse()
            for name, pid, connection, frames in servers:
                before = cpu_seconds(pid)
                connection.send_frame(frames[kind] * TURN)
                for _ in range(TURN):
                    connection.receive()
                spent[kind, name] += (cpu_seconds(pid) - before) * 1e6 / (turns * TURN)
    return spent


def run(options: Options) -> None:
    """Prints the table."""
    runs = [microseconds(options) for _ in range(options.runs)]
    compared = runs if options.baseline else []
    rows = [
        [
            kind,
            spread(figures[kind, "pabal"] for figures in runs),
            spread(figures[kind, "baseline"] for figures in compared),
            spread(figures[kind, "pabal"] / figures[kind, "baseline"] for figures in compared),
        ]
        for kind in KINDS
    ]
    header = ["µs of processor time", "pabal", "baseline", "pabal / baseline"]
    print(f"\n## Requests to a coordinator\n\n{table(header, rows)}")
