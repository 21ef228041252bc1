"""A source that answers as some release of Apache Kafka does, without the cost of a JVM."""

import socket
import struct
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from socketserver import StreamRequestHandler, ThreadingTCPServer
from typing import Any, BinaryIO

import pabal
from support.messages import layouts
from support.wire import decoded, encoded

Edit = Callable[[Any, Any], Any]  # Gets a request and its response, and returns the one to send.

_APIS = {1: "fetch", 3: "metadata", 32: "describe_configs"}


@contextmanager
def stand_in(cluster: pabal.Cluster, **edits: Edit) -> Iterator[str]:
    """Yield the address of a proxy for a cluster of one broker, which edits some responses."""
    host, _, port = cluster.bootstrap_servers.rpartition(":")

    class Handler(StreamRequestHandler):
        def handle(self) -> None:
            with (
                suppress(OSError),
                socket.create_connection((host, int(port))) as broker,
                broker.makefile("rb") as responses,
            ):
                while request := _receive(self.rfile):
                    _send(broker, request)
                    if not (response := _receive(responses)):
                        return
                    _send(self.connection, _edited(request, response, edits))

    def advertise(_: Any, response: Any) -> Any:
        return replace(response, brokers=(replace(response.brokers[0], port=own_port),))

    edits["metadata"] = advertise
    with ThreadingTCPServer(("127.0.0.1", 0), Handler) as server:
        server.daemon_threads = True
        own_port = server.server_address[1]
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        try:
            yield f"127.0.0.1:{own_port}"
        finally:
            server.shutdown()


def _receive(stream: BinaryIO) -> bytes:
    return stream.read(int.from_bytes(stream.read(4), "big"))


def _send(peer: socket.socket, frame: bytes) -> None:
    peer.sendall(struct.pack(">i", len(frame)) + frame)


def _edited(request: bytes, response: bytes, edits: dict[str, Edit]) -> bytes:
    key, version = struct.unpack_from(">hh", request)
    if (api := _APIS.get(key)) not in edits:
        return response
    request_type, response_type = layouts(api, version)
    asked, _ = decoded(
        request_type, request, decoded(request_type.__header_schema__, request, 0)[1]
    )
    _, start = decoded(response_type.__header_schema__, response, 0)
    answer, _ = decoded(response_type, response, start)
    return response[:start] + encoded(response_type, edits[api](asked, answer))
