"""Uses pabal while ``bsd_rules.cc`` is preloaded. The arguments name the checks to run."""

import errno
import resource
import socket
import sys
from http.client import HTTPConnection

import pabal
from pabal._http.server import HttpServer, Route


def outcome_of_connecting(port: int) -> int:
    with socket.socket() as client:
        return client.connect_ex(("127.0.0.1", port))


def the_rules_apply() -> None:
    with socket.socket() as bound:
        bound.bind(("127.0.0.1", 0))
        assert outcome_of_connecting(bound.getsockname()[1]) == errno.ETIMEDOUT


def a_reserved_port_refuses_connections_and_takes_its_broker_back() -> None:
    with pabal.Cluster() as cluster:
        broker = cluster.broker(0)
        port = int(broker.address.rpartition(":")[2])
        broker.kill()
        assert outcome_of_connecting(port) == errno.ECONNREFUSED
        broker.restart()
        assert outcome_of_connecting(port) == 0
    with pabal.Cluster(port=port):
        assert outcome_of_connecting(port) == 0


def an_http_server_closes() -> None:
    with HttpServer([Route("GET", "/", lambda _: [])]) as server:
        client = HTTPConnection("127.0.0.1", server.port)
        client.request("GET", "/")
        assert client.getresponse().read() == b"[]"
    assert outcome_of_connecting(server.port) == errno.ECONNREFUSED


def the_limit_of_open_files_rises_as_far_as_it_can() -> None:
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (256, hard))
    with pabal.Cluster():
        assert 500 <= resource.getrlimit(resource.RLIMIT_NOFILE)[0] <= 1000


if __name__ == "__main__":
    for name in sys.argv[1:]:
        globals()[name]()
