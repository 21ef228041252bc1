"""Clients reconnect by the last answers while DNS is down, whatever glibc makes of the outage.

Each test has its own network and mount namespaces, with a name server on their loopback.
"""

import socket
import struct
import subprocess
from socketserver import UDPServer
from threading import Thread

import pytest

import pabal
from support.server_processes import PATIENCE, Servers, start
from system.chaos.network import NetworkMissing
from system.chaos.pods import on_site

pytestmark = pytest.mark.slow

NAME = "broker.test"
HEADER = struct.Struct(">2s5H")
ANSWERED, SERVER_FAILURE = 0x8180, 0x8182
TYPE_A = b"\0\1\0\1"
# A pointer to the question's name, its type, no time to live, and four bytes of an address.
LOOPBACK = b"\xc0\x0c" + TYPE_A + bytes(4) + b"\0\4" + socket.inet_aton("127.0.0.1")


class NameServer(UDPServer):
    """Resolves every name to 127.0.0.1, or fails like a cache that has lost its upstream."""

    is_down = False

    def finish_request(self, request, client_address):
        query, _ = request
        question = query[HEADER.size :]
        answers = [LOOPBACK] if question.endswith(TYPE_A) and not self.is_down else []
        flags = SERVER_FAILURE if self.is_down else ANSWERED
        header = HEADER.pack(query[:2], flags, 1, len(answers), 0, 0)
        self.socket.sendto(b"".join([header, question, *answers]), client_address)


def restart_during_an_outage(site, order):
    (site.directory / "nsswitch.conf").write_text(f"hosts: {order}\n")
    (site.directory / "resolv.conf").write_text("nameserver 127.0.0.1\n")
    bind = ["mount", "--bind", site.directory / "resolv.conf", "/etc/resolv.conf"]
    subprocess.run(bind, check=True)
    dns = site.stack.enter_context(NameServer(("127.0.0.1", 53), None))
    Thread(target=dns.serve_forever).start()
    site.stack.callback(dns.shutdown)

    (server,) = site.stack.enter_context(Servers(site.directory)).cluster("broker,controller")
    address = server.address.replace("127.0.0.1", NAME)
    server.properties["advertised.listeners"] = f"PLAINTEXT://{address}"
    start(server)
    with (
        pabal.Admin(address) as admin,
        pabal.Producer(address) as producer,
        pabal.Consumer(bootstrap_servers=address, since="earliest") as consumer,
    ):
        admin.create_topic("orders", 1)
        producer.send("orders", b"before").result()
        consumer.assign([("orders", 0)])
        values = [record.value for record in consumer.read()]
        dns.is_down = True
        with pytest.raises(socket.gaierror):
            socket.getaddrinfo(NAME, None)
        server.stop()
        start(server)
        producer.send("orders", b"during").result(PATIENCE)
        return values + [record.value for record in consumer.read()], admin.list_topics()


# glibc reports the failure of the last source. So unless that is DNS, the name seems not to exist.
@pytest.mark.parametrize(
    "order",
    [
        "dns files",
        pytest.param("files dns", marks=pytest.mark.exhaustive),
        pytest.param("files dns myhostname", marks=pytest.mark.exhaustive),
    ],
)
def test_clients_survive_the_restart_of_a_broker(order):
    try:
        found = on_site(restart_during_an_outage, order)
    except NetworkMissing as missing:
        pytest.skip(f"NO CHAOS ON REAL PROCESSES: {missing}")
    assert found == ([b"before", b"during"], ["orders"])
