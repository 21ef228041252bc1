"""A scrape may take any time while it makes progress, but a stalled one is disconnected."""

import socket
import time
from contextlib import closing
from http.client import HTTPConnection, IncompleteRead

import psutil
import pytest

import pabal
from support.kafka import free_ports

pytestmark = pytest.mark.slow

TOPIC = "orders-" * 30
PIECE_TIMEOUT_SECONDS = 10  # Of cpp/broker/metrics_endpoint.cc.


def begin_scrape(port):
    """The receive buffer is small, as on a slow line."""
    connection = HTTPConnection("127.0.0.1", port)
    connection.sock = socket.socket()
    connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 64 << 10)
    connection.sock.connect(("127.0.0.1", port))
    connection.request("GET", "/metrics")
    return connection.getresponse()


def open_scrape_count(port):
    ends = psutil.net_connections("tcp4")
    return sum(end.laddr.port == port and end.status == psutil.CONN_ESTABLISHED for end in ends)


def test_a_slow_scrape_outlasts_a_stalled_one():
    (port,) = free_ports(1)
    config = {
        "pabal.metrics.listener": f"127.0.0.1:{port}",
        "pabal.metrics.max.group.offsets": 100_000,
    }
    with pabal.Cluster(config=config) as cluster, cluster.admin() as admin:
        admin.create_topic(TOPIC, partitions=20)
        offsets = {(TOPIC, partition): 0 for partition in range(20)}
        for number in range(200):  # Long names make the response larger than the send buffer.
            admin.alter_group_offsets(f"{number}-" + "billing-" * 400, offsets)
        with closing(begin_scrape(port)) as slow, closing(begin_scrape(port)) as stalled:
            slow_until = time.monotonic() + 1.2 * PIECE_TIMEOUT_SECONDS
            while time.monotonic() < slow_until or open_scrape_count(port) > 1:
                assert slow.read(20_000)
                time.sleep(0.25)  # Too slow for Linux to report room in the buffer in time.
            assert slow.read().endswith(b"} 0\n")
            with pytest.raises(IncompleteRead):
                stalled.read()
