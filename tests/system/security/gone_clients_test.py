"""Handshakes and logins of clients that have gone are left out, but their writes take effect."""

import re
import socket
import ssl
import time
import urllib.request
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress

import pytest

import pabal
from support.batches import record_batch
from support.clients_world import eventually
from support.kafka import free_ports
from support.logins import log_in_plain
from support.wire import Wire
from system.security.listeners import Serve, Server
from system.security.tls_clients import INLINE, TRUSTED

PLAIN = {"sasl.enabled.mechanisms": "PLAIN", "pabal.sasl.plain.scram.users": "true"}
JAAS = "listener.name.client.plain.sasl.jaas.config"
ANN = 'org.apache.kafka.common.security.plain.PlainLoginModule required user_ann="s3cret";'


@contextmanager
def paused(server: Server) -> Iterator[None]:
    """Lets the server find a client's bytes and its close together, as an overloaded one does."""
    server.process.pause()
    try:
        yield
    finally:
        server.process.resume()


class Handshake:
    """The client's side of TLS, one flight of messages at a time."""

    def __init__(self, line: socket.socket, version: ssl.TLSVersion) -> None:
        context = ssl.create_default_context(cadata=TRUSTED)
        context.maximum_version = version
        self.line, self.incoming, self.outgoing = line, ssl.MemoryBIO(), ssl.MemoryBIO()
        self.tls = context.wrap_bio(self.incoming, self.outgoing, server_hostname="127.0.0.1")

    def next_flight(self) -> bytes:
        """Receives until the client has something to say, and returns that."""
        while True:
            with suppress(ssl.SSLWantReadError):
                self.tls.do_handshake()
            if self.outgoing.pending:
                return self.outgoing.read()
            received = self.line.recv(65536)
            assert received
            self.incoming.write(received)


@contextmanager
def shaking_hands(server: Server, version: ssl.TLSVersion) -> Iterator[Handshake]:
    with socket.create_connection(("127.0.0.1", server.port), 30) as line:
        yield Handshake(line, version)


def send_and_close(server: Server, line: socket.socket, data: bytes) -> None:
    with paused(server):
        line.sendall(data)
        line.shutdown(socket.SHUT_WR)


def post_record(wire: Wire, acks: int) -> None:
    partition = {"index": 0, "records": record_batch([b"tea"], int(time.time() * 1000))}
    data = [{"name": "orders", "partition_data": [partition]}]
    wire.post("produce", 9, acks=acks, timeout=30_000, topic_data=data)


def await_records(server: Server, count: int) -> None:
    with pabal.Cluster.connect(f"127.0.0.1:{server.process.port}") as cluster:
        eventually(lambda: len(cluster.topic("orders").read()) == count, "records are missing")


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])
def test_a_handshake_that_cannot_end_is_not_computed(serve: Serve, version: ssl.TLSVersion) -> None:
    server = serve("SSL", INLINE)
    with shaking_hands(server, version) as client:
        send_and_close(server, client.line, client.next_flight())
        assert client.line.recv(65536) == b""


def test_a_write_that_arrives_with_the_end_of_the_handshake_takes_effect(serve: Serve) -> None:
    server = serve("SSL", INLINE)
    server.admin.create_topic("orders", partitions=1)
    with shaking_hands(server, ssl.TLSVersion.TLSv1_3) as client, Wire(server.port) as encoder:
        client.line.sendall(client.next_flight())
        finished = client.next_flight()
        encoder.send = client.tls.write  # type: ignore[assignment]
        post_record(encoder, acks=0)
        send_and_close(server, client.line, finished + client.outgoing.read())
        await_records(server, 1)


def test_a_client_that_closes_its_side_behind_its_login_is_served(serve: Serve) -> None:
    server = serve("SASL_PLAINTEXT", PLAIN | {JAAS: ANN})
    server.admin.create_topic("orders", partitions=1)
    with Wire(server.port) as wire:
        with paused(server):
            wire.post("sasl_handshake", 1, mechanism="PLAIN")
            wire.post("sasl_authenticate", 2, auth_bytes=b"\0ann\0s3cret")
            post_record(wire, acks=-1)
            wire.stop_sending()
        wire.answer("sasl_handshake", 1, later=2)
        assert wire.answer("sasl_authenticate", 2, later=1)["error_code"] == "none"
        (topic,) = wire.answer("produce", 9)["responses"]
        assert topic["partition_responses"][0]["error_code"] == "none"


def test_writes_without_acknowledgements_survive_an_early_close(serve: Serve) -> None:
    server = serve("SASL_PLAINTEXT", PLAIN | {JAAS: ANN})
    server.admin.create_topic("orders", partitions=1)
    endings = [Wire.close, Wire.stop_sending, Wire.reset]
    with ExitStack() as stack:
        wires = [stack.enter_context(Wire(server.port)) for _ in endings]
        assert all(log_in_plain(wire, "ann", "s3cret") for wire in wires)
        with paused(server):
            for wire, end in zip(wires, endings, strict=True):
                with wire.together():
                    for _ in range(200):
                        post_record(wire, acks=0)
                end(wire)
        await_records(server, 200 * len(endings))


def test_requests_behind_a_long_wait_are_served_after_a_half_close(serve: Serve) -> None:
    # With acks=0, nothing would wait for the sync that makes the record visible.
    server = serve("PLAINTEXT", {"pabal.sync.replicas": "none"})
    server.admin.create_topic("orders", partitions=1)
    topics = [{"topic": "orders", "partitions": [{"partition": 0, "partition_max_bytes": 1000}]}]
    by_time = [{"name": "orders", "partitions": [{"timestamp": 0}]}]
    with Wire(server.port) as wire:
        wire.post("fetch", 11, replica_id=-1, max_wait=1200, min_bytes=1, topics=topics)
        post_record(wire, acks=0)
        wire.post("fetch", 11, replica_id=-1, topics=topics)
        wire.post("list_offsets", 7, replica_id=-1, topics=by_time)
        wire.stop_sending()
        answers = [wire.answer("fetch", 11, later=later) for later in (3, 1)]
        (first,) = wire.answer("list_offsets", 7)["topics"][0]["partitions"]
    assert (first["error_code"], first["offset"]) == ("none", 0)
    found = [answer["responses"][0]["partitions"][0]["records"] for answer in answers]
    assert [b"tea" in records for records in found] == [False, True]


def test_passwords_of_clients_that_have_gone_are_not_checked(serve: Serve) -> None:
    address = f"127.0.0.1:{free_ports(1)[0]}"
    server = serve(
        "SASL_PLAINTEXT",
        PLAIN | {JAAS: ANN, "pabal.metrics.listener": address, "pabal.login.timeout.ms": 600_000},
    )

    def total(name: str) -> int:
        with urllib.request.urlopen(f"http://{address}/metrics", timeout=30) as response:
            values = re.findall(rf"^{name}\b.* (\d+)$", response.read().decode(), re.MULTILINE)
        return sum(map(int, values))

    count, open_before = 400, total("pabal_connections")
    with ExitStack() as stack:
        wires = [stack.enter_context(Wire(server.port)) for _ in range(count)]
        for wire in wires:
            wire.ask("sasl_handshake", 1, mechanism="PLAIN")
        with paused(server):
            for wire in wires:
                wire.post("sasl_authenticate", 2, auth_bytes=b"\0bo\0takes milliseconds to hash")
                wire.reset()
    with Wire(server.port) as wire:
        assert log_in_plain(wire, "ann", "s3cret")
    eventually(lambda: total("pabal_connections") <= open_before, "connections stay open")
    # The threads that are idle begin before the resets are read.
    assert 1 <= total("pabal_logins_total") < count / 2
