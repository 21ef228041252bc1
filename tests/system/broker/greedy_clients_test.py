"""Clients that use up memory or descriptors keep out neither other nodes nor probes."""

import resource
import socket
import struct
import sys
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

import pabal
from support.batches import record_batch
from support.clients_world import PATIENCE, eventually
from support.logins import log_in_plain
from support.server_processes import Server, Servers, start
from support.wire import Closed, Wire
from support.wire_requests import NOW
from system.security.guarded import JAAS
from system.security.listeners import serving

MEMORY = 20_000
AN_HOUR = 3_600_000
FILE_LIMIT = 400
SETTINGS = {
    "queued.max.request.bytes": str(MEMORY),
    "max.incremental.fetch.session.cache.slots": "1",
    "broker.session.timeout.ms": "60000",
}
ORDERS = [{"topic": "orders", "partitions": [{"partition": 0, "partition_max_bytes": 1 << 20}]}]


class Pair(ExitStack):
    """The leader of `orders`, which is also the controller, and its follower."""

    def __init__(self, leader: Server, follower: Server) -> None:
        super().__init__()
        self.leader, self.follower = leader, follower

    def connect(self) -> Wire:
        return self.enter_context(Wire(self.leader.process.port))

    def await_full_memory(self) -> None:
        eventually(lambda: self.leader.metric("pabal_request_memory_bytes") >= MEMORY)

    def stop_follower(self) -> None:
        """Leaves it behind by one record, so that it has to fetch before it is in sync again."""
        self.follower.stop()
        writer = self.connect()
        post_record(writer, 200_000)
        assert is_acknowledged(writer)
        eventually(lambda: self.leader.metric("pabal_under_replicated_partitions") == 1)

    def assert_follower_returns(self) -> None:
        start(self.follower)
        eventually(lambda: self.leader.metric("pabal_under_replicated_partitions") == 0)
        eventually(lambda: self.leader.get("/ready")[0] == 200)


@pytest.fixture
def pair(tmp_path: Path) -> Iterator[Pair]:
    with Servers(tmp_path) as servers:
        leader, follower = servers.cluster("broker,controller", "broker", settings=SETTINGS)
        start(leader, follower)
        with pabal.Admin(leader.address) as admin:
            admin.create_topic("orders", replicas=[[0, 1]], config={"retention.ms": -1})
        with Pair(leader, follower) as made:
            yield made


def post_record(wire: Wire, size_bytes: int, topic: str = "orders", index: int = 0) -> None:
    partition = {"index": index, "records": record_batch([bytes(size_bytes)], NOW)}
    data = [{"name": topic, "partition_data": [partition]}]
    wire.post("produce", 9, acks=-1, timeout=AN_HOUR, topic_data=data)


def is_acknowledged(wire: Wire) -> bool:
    (topic,) = wire.answer("produce", 9)["responses"]
    return topic["partition_responses"][0]["error_code"] == "none"


def greet(wire: Wire) -> bool:
    """Sends ApiVersions, and returns False if the connection is closed."""
    try:
        wire.post("api_versions", 0)
        return bool(wire.receive_frame())
    except Closed, ConnectionError:
        return False


def test_writes_do_not_lock_out_the_fetch_that_they_wait_for(pair):
    writer = pair.connect()
    pair.follower.process.pause()
    post_record(writer, MEMORY)
    pair.await_full_memory()
    pair.follower.process.resume()
    assert writer.has_answer(PATIENCE)
    assert is_acknowledged(writer)


def send_half_a_frame(wire: Wire) -> None:
    wire.send(struct.pack(">i", MEMORY) + b"\0")


def read_no_responses(wire: Wire) -> None:
    with wire.together():
        for _ in range(60):
            wire.post("fetch", 4, topics=ORDERS)
        wire.post("fetch", 4, topics=ORDERS, min_bytes=1 << 20, max_wait=AN_HOUR)
        post_record(wire, MEMORY)


@pytest.mark.parametrize("take_memory", [send_half_a_frame, read_no_responses])
def test_a_follower_returns_while_clients_hold_all_memory(pair, take_memory):
    pair.stop_follower()
    client = pair.connect()
    assert greet(client)
    take_memory(pair.connect())
    pair.await_full_memory()
    client.post("api_versions", 0)
    pair.assert_follower_returns()
    assert not client.has_answer(0)


def test_a_client_of_the_controller_listener_cannot_take_the_memory_of_nodes(pair):
    pair.stop_follower()
    port = int(pair.leader.properties["controller.quorum.voters"].rpartition(":")[2])
    send_half_a_frame(pair.enter_context(Wire(port)))
    pair.await_full_memory()
    pair.assert_follower_returns()


@pytest.mark.skipif(sys.platform != "linux", reason="needs prlimit")
@pytest.mark.parametrize("greets", [True, False], ids=["clients", "silent connections"])
def test_a_follower_returns_while_clients_hold_all_descriptors(pair, greets):
    pair.stop_follower()
    writer = pair.connect()
    resource.prlimit(pair.leader.process.pid, resource.RLIMIT_NOFILE, (FILE_LIMIT, FILE_LIMIT))
    with pabal.Admin(pair.leader.address) as admin:
        admin.create_topic("wide", replicas=[[0]] * 40)
    for _ in range(FILE_LIMIT):
        wire = pair.connect()
        if greets:
            greet(wire)
    eventually(lambda: not greet(pair.connect()))
    for index in range(40):  # Log files must leave the reserve alone, too.
        post_record(writer, 1, "wide", index)
        assert is_acknowledged(writer)
    pair.assert_follower_returns()


def test_a_follower_gets_a_fetch_session_although_clients_have_all(pair):
    pair.follower.stop()
    pair.leader.stop()
    start(pair.leader)
    client = pair.connect()
    session = client.ask("fetch", 12, topics=ORDERS, session_epoch=0)["session_id"]
    assert session != 0
    pair.assert_follower_returns()
    response = client.ask("fetch", 12, session_id=session, session_epoch=1)
    assert response["error_code"] == "fetch_session_id_not_found"


def test_silent_connections_do_not_keep_out_a_probe(pair):
    host, port = pair.leader.properties["pabal.metrics.listener"].split(":")
    for _ in range(40):
        pair.enter_context(socket.create_connection((host, int(port))))
    assert pair.leader.get("/health")[0] == 200


class NodeWire(Wire):
    """A connection with the client id of a node."""

    def send_frame(self, content: bytes) -> None:
        super().send_frame(content.replace(b"\x0bconformance", b"\x0cpabal-node-2", 1))


def test_the_memory_of_nodes_needs_their_rights(tmp_path):
    settings = SETTINGS | {
        "pabal.shards": 1,
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:ANONYMOUS;User:ann",
        "inter.broker.listener.name": "CLIENT",
        "sasl.enabled.mechanisms": "PLAIN",
        "sasl.mechanism.inter.broker.protocol": "PLAIN",
        "listener.name.client.plain.sasl.jaas.config": JAAS.replace(
            ";", ' username="ann" password="secret";'
        ),
    }
    with serving(tmp_path, "SASL_PLAINTEXT", settings) as server, ExitStack() as stack:
        holder = stack.enter_context(Wire(server.process.port))
        assert greet(holder)
        send_half_a_frame(holder)
        impostor, node = (stack.enter_context(NodeWire(server.port)) for _ in range(2))
        for wire, user in ((impostor, "eve"), (node, "ann")):
            assert log_in_plain(wire, user, "secret")
            wire.post("api_versions", 0)
        assert node.has_answer(PATIENCE)
        assert not impostor.has_answer(0)
