"""A forked child neither keeps nor disturbs what pabal has opened in its parent."""

import multiprocessing
import os
import signal
import socket
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from urllib.parse import urlsplit

import psutil
import pytest

import pabal
from pabal._http.server import HttpServer, Route
from support.proc import HAS_FULL_PROC
from support.wire import Wire
from support.wire_requests import settled

pytestmark = pytest.mark.filterwarnings("ignore:.*use of fork:DeprecationWarning")
forking = multiprocessing.get_context("fork")


@contextmanager
def child_after(action: Callable[[], object] = os.getpid) -> Iterator[psutil.Process]:
    """A forked child that has carried out ``action``, and lives on."""
    is_done = forking.Event()
    child = forking.Process(target=lambda: (action(), is_done.set(), signal.pause()))
    child.start()
    try:
        assert is_done.wait(60)
        yield psutil.Process(child.pid)
    finally:
        child.kill()
        child.join()


def address_of(url: str) -> tuple[str, int | None]:
    return "127.0.0.1", urlsplit(url).port


def test_a_killed_broker_is_gone_and_can_start_again() -> None:
    with pabal.Cluster() as cluster:
        broker, address = cluster.broker(0), address_of(f"//{cluster.bootstrap_servers}")
        with socket.create_connection(address, 60) as client:
            cluster.create_topic("orders")
            with child_after():
                broker.kill()
                with pytest.raises(ConnectionRefusedError), socket.create_connection(address):
                    pass
                with pytest.raises(ConnectionResetError):
                    client.recv(1)
                broker.start()


@pytest.mark.skipif(psutil.LINUX and not HAS_FULL_PROC, reason="psutil cannot list open files")
def test_a_child_has_no_port_connection_or_lock() -> None:
    earlier = {one.laddr for one in psutil.Process().net_connections()}
    with pabal.Cluster() as cluster, cluster.producer() as producer:
        producer.send("orders", b"tea").result()
        cluster.registry()
        cluster.console()
        with child_after() as child:
            assert {one.laddr for one in child.net_connections()} <= earlier
            assert not {Path(one.path).name for one in child.open_files()} & {".lock", "LOCK"}
            producer.send("orders", b"milk").result()


def test_a_child_cannot_close_a_server_of_its_parent() -> None:
    with (
        HttpServer([Route("GET", "/tea", lambda _: [])], port=0) as server,
        child_after(server.close),
        urllib.request.urlopen(f"{server.url}/tea", timeout=60) as response,
    ):
        assert response.status == 200


def cluster_with_flushed_store() -> pabal.Cluster:
    cluster = pabal.Cluster(
        config={
            "offsets.topic.num.partitions": 1,
            "pabal.coordinator.cache.bytes": 0,
        }
    )
    cluster.create_topic("orders")
    commit = {
        "generation_id_or_member_epoch": -1,
        "topics": [{"name": "orders", "partitions": [{"partition_index": 0}]}],
    }
    with Wire(int(cluster.bootstrap_servers.rpartition(":")[2])) as wire:
        settled(wire, "find_coordinator", 0, key="shop")
        for number in range(100):  # The long ids fill the store's write buffer.
            answer = settled(wire, "offset_commit", 5, group_id=f"{number:030000}", **commit)
            assert answer["topics"][0]["partitions"][0]["error_code"] == "none"
    cluster.wait_until(lambda: any(cluster.data_dir.rglob("*.sst")), what="a flush of the store")
    return cluster


def test_a_child_can_run_a_cluster_of_its_own() -> None:
    with cluster_with_flushed_store(), child_after(lambda: cluster_with_flushed_store().close()):
        pass
