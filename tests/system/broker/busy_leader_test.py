"""A follower waits for a leader that is slow to serve a new connection."""

import select
import threading

import pytest

import pabal
from support.clients_world import eventually
from support.kafka import free_ports
from support.port_forward import PortForward
from support.server_processes import PATIENCE, Servers, start


class BusyLeader(PortForward):
    """Accepts connections at once, but serves them only after `may_serve` is set."""

    def __init__(self, target):
        self.waiting = []
        self.may_serve = threading.Event()
        super().__init__(target)

    def finish_request(self, request, address):
        self.waiting.append(request)
        self.may_serve.wait()
        super().finish_request(request, address)

    def server_close(self):
        self.may_serve.set()
        super().server_close()


def is_given_up(connection, seconds):
    """Whether the follower ends the connection in that time. Its request stays unread."""
    poll = select.poll()
    poll.register(connection, select.POLLRDHUP)
    return bool(poll.poll(1000 * seconds))


@pytest.fixture
def waiting(tmp_path):
    """Broker 1 waits for its first connection to broker 0, which leads the topic orders."""
    settings = {
        "replica.socket.timeout.ms": "3600000",
        "inter.broker.listener.name": "INNER",
        "listener.security.protocol.map": ",".join(
            f"{name}:PLAINTEXT" for name in ("PLAINTEXT", "CONTROLLER", "INNER")
        ),
    }
    inner = [f"127.0.0.1:{port}" for port in free_ports(2)]
    with Servers(tmp_path) as servers, BusyLeader(inner[0]) as busy:
        leader, follower = servers.cluster("broker,controller", "broker", settings=settings)
        for server, address in zip((leader, follower), inner, strict=True):
            server.properties["listeners"] += f",INNER://{address}"
        leader.properties["advertised.listeners"] = f"INNER://{busy.address}"
        start(leader, follower)
        with pabal.Admin(leader.address) as admin:
            admin.create_topic("orders", replicas=[[0]])
            admin.alter_partition_reassignments({("orders", 0): [0, 1]})
            eventually(lambda: busy.waiting)
            yield busy, admin, follower


@pytest.mark.slow
def test_the_first_connection_is_kept_until_it_is_served(waiting):
    busy, admin, _ = waiting
    assert not is_given_up(busy.waiting[0], 5)
    busy.may_serve.set()
    eventually(lambda: len(admin.describe_topic("orders").partitions[0].isr) == 2)


def test_the_wait_ends_when_nothing_is_left_to_fetch(waiting):
    busy, admin, _ = waiting
    admin.delete_topic("orders")
    assert is_given_up(busy.waiting[0], PATIENCE)


def test_the_wait_does_not_hold_up_a_shutdown(waiting):
    _, _, follower = waiting
    follower.stop()
    assert follower.process.exit_code == 0
