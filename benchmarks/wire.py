"""A minimal client for raw requests, so that the broker dominates the results.

It uses versions without flexible encoding that both Apache Kafka 4.4 and pabal support.
"""

from __future__ import annotations

import socket
import struct
import time
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Self

from support import batches

PRODUCE, METADATA, CREATE_TOPICS = 0, 3, 19
OFFSET_COMMIT, FIND_COORDINATOR, DELETE_TOPICS = 8, 10, 20


def record_batch(record_count: int, value: bytes) -> bytes:
    """An uncompressed batch of equal records without keys, with the current time."""
    return batches.record_batch([value] * record_count, int(time.time() * 1000))


def text(value: str | None) -> bytes:
    """A string in the encoding of versions that are not flexible."""
    if value is None:
        return struct.pack(">h", -1)
    encoded = value.encode()
    return struct.pack(">h", len(encoded)) + encoded


def frame(api: int, version: int, body: bytes, correlation: int = 0) -> bytes:
    """The frame of a request."""
    header = struct.pack(">hhi", api, version, correlation) + text("benchmark")
    return struct.pack(">i", len(header) + len(body)) + header + body


def produce_body(topic: str, partitions: int | Sequence[int], batch: bytes, acks: int) -> bytes:
    """Body of Produce version 7, with the batch for one partition or for each of several."""
    indexes = [partitions] if isinstance(partitions, int) else partitions
    return (
        text(None)
        + struct.pack(">hii", acks, 30_000, 1)
        + text(topic)
        + struct.pack(">i", len(indexes))
        + b"".join(struct.pack(">ii", index, len(batch)) + batch for index in indexes)
    )


@dataclass(frozen=True)
class PartitionState:
    """The metadata of a partition."""

    index: int
    leader: int  # -1 if there is none.
    in_sync_count: int


class Connection:
    """One connection to a broker.

    Raises
    ------
    ConnectionError
        If the broker closes it.
    """

    def __init__(self, port: int, *, timeout: float = 60.0) -> None:
        self._socket = socket.create_connection(("127.0.0.1", port), timeout)
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._correlation = 0

    def send(self, api: int, version: int, body: bytes) -> None:
        """Sends a request without reading its response."""
        self._socket.sendall(self.frame(api, version, body))

    def frame(self, api: int, version: int, body: bytes) -> bytes:
        """Builds the frame of a request."""
        self._correlation += 1
        return frame(api, version, body, self._correlation)

    def send_frame(self, frame: bytes | memoryview) -> None:
        """Sends a frame that was built before."""
        self._socket.sendall(frame)

    def receive(self) -> memoryview:
        """Returns the body of the next response."""
        (size,) = struct.unpack(">i", self._exactly(4))
        return self._exactly(size)[4:]

    def request(self, api: int, version: int, body: bytes) -> memoryview:
        """Sends a request and returns the body of its response."""
        self.send(api, version, body)
        return self.receive()

    def _exactly(self, count: int) -> memoryview:
        buffer = bytearray(count)
        view = memoryview(buffer)
        position = 0
        while position < count:
            received = self._socket.recv_into(view[position:])
            if received == 0:
                raise ConnectionError("the broker closed the connection")
            position += received
        return view

    def create_topic(
        self,
        name: str,
        partitions: int,
        config: dict[str, str] | None = None,
        replicas: int = 1,
    ) -> int:
        """Creates a topic (version 4) and returns the error code."""
        entries = (config or {}).items()
        body = (
            struct.pack(">i", 1)
            + text(name)
            + struct.pack(">ihi", partitions, replicas, 0)
            + struct.pack(">i", len(entries))
            + b"".join(text(key) + text(value) for key, value in entries)
            + struct.pack(">ib", 60_000, 0)
        )
        reply = self.request(CREATE_TOPICS, 4, body)
        position = 8
        (length,) = struct.unpack_from(">h", reply, position)
        return int(struct.unpack_from(">h", reply, position + 2 + length)[0])

    def delete_topic(self, name: str) -> int:
        """Deletes a topic (version 3) and returns the error code."""
        body = struct.pack(">i", 1) + text(name) + struct.pack(">i", 60_000)
        return int(struct.unpack(">h", self.request(DELETE_TOPICS, 3, body)[-2:])[0])

    def find_coordinator(self, group: str) -> int:
        """Asks for the coordinator of a group (version 0) and returns the error code."""
        return int(struct.unpack_from(">h", self.request(FIND_COORDINATOR, 0, text(group)))[0])

    def commit_offset(self, group: str, topic: str, partition: int, offset: int) -> int:
        """Commits an offset without being a member (version 2) and returns the error code."""
        body = text(group) + struct.pack(">i", -1) + text("") + struct.pack(">qi", -1, 1)
        body += text(topic) + struct.pack(">iiq", 1, partition, offset) + text("")
        return int(struct.unpack(">h", self.request(OFFSET_COMMIT, 2, body)[-2:])[0])

    def produce(self, topic: str, partition: int, batch: bytes, acks: int = -1) -> int:
        """Produces a batch and returns the error code."""
        return self.produce_error(
            self.request(PRODUCE, 7, produce_body(topic, partition, batch, acks))
        )

    @staticmethod
    def produce_error(reply: memoryview) -> int:
        """The error code in a response to Produce version 7 with one partition."""
        (length,) = struct.unpack_from(">h", reply, 4)
        return int(struct.unpack_from(">h", reply, 4 + 2 + length + 8)[0])

    def partitions(self, topic: str) -> list[PartitionState]:
        """The state of each partition (Metadata version 1); empty if the topic is unknown."""
        reply = self.request(METADATA, 1, struct.pack(">i", 1) + text(topic))
        (brokers,) = struct.unpack_from(">i", reply, 0)
        position = 4
        for _ in range(brokers):
            (host,) = struct.unpack_from(">h", reply, position + 4)
            position += 4 + 2 + host + 4
            (rack,) = struct.unpack_from(">h", reply, position)
            position += 2 + max(0, rack)
        position += 4 + 4
        (error, name) = struct.unpack_from(">hh", reply, position)
        position += 4 + name + 1
        (count,) = struct.unpack_from(">i", reply, position)
        if error:
            return []
        position += 4
        states = []
        for _ in range(count):
            error, index, leader, replicas = struct.unpack_from(">hiii", reply, position)
            position += 14 + 4 * replicas
            (in_sync,) = struct.unpack_from(">i", reply, position)
            position += 4 + 4 * in_sync
            states.append(PartitionState(index, -1 if error else leader, in_sync))
        return states

    def has_leaders(self, topic: str, partitions: int) -> bool:
        """Whether every partition of the topic has a leader."""
        states = self.partitions(topic)
        return len(states) >= partitions and all(state.leader >= 0 for state in states)

    def close(self) -> None:
        """Closes the connection."""
        self._socket.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
