"""A broker holds no descriptors for what is gone, or for files that it does not need."""

from contextlib import suppress
from pathlib import Path

import pytest

import pabal
from support import damage
from support.clients_world import eventually
from support.server_processes import Servers, start

pytestmark = pytest.mark.skipif(not Path("/proc/self/fd").exists(), reason="needs /proc")


@pytest.fixture
def server(tmp_path):
    settings = {name: str(value) for name, value in damage.FAST_SCRUB.items()}
    with Servers(tmp_path) as servers:
        (server,) = servers.cluster("broker,controller", settings=settings)
        start(server)
        yield server


@pytest.fixture
def orders(server):
    """A topic that is long enough to have index entries."""
    with pabal.Cluster.connect(server.address) as cluster, cluster.producer() as producer:
        topic = cluster.create_topic("orders", partitions=1)
        for _ in range(4):
            producer.send(topic, b"x" * 5000).result()
        yield topic


def open_suffixes(server):
    """The kinds of the topic's files that are open."""
    paths = []
    for descriptor in Path(f"/proc/{server.process.pid}/fd").iterdir():
        with suppress(FileNotFoundError):
            paths.append(descriptor.readlink())
    return {path.suffix for path in paths if path.parent.name.startswith("orders-0")}


def test_the_background_pass_opens_no_indexes_of_a_small_partition(server, orders):
    metric = "pabal_log_scrubbed_bytes_total"
    two_passes_later = server.metric(metric) + 40_000
    eventually(lambda: server.metric(metric) >= two_passes_later, "the topic is not checked")
    assert open_suffixes(server) == {".log"}


def test_a_deleted_topic_has_no_open_files_while_it_is_kept(server, orders):
    assert ".log" in open_suffixes(server)
    orders.delete()
    eventually(lambda: not open_suffixes(server), "files of the topic stay open")
