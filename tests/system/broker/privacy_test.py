"""Other users of the machine, and web pages in its browser, do not get at a server's data."""

import http.client
import os
import stat

import pytest

import pabal
from support.dry_run import dry_run
from support.server_processes import Servers, start

SECRET = "open-sesame"


@pytest.fixture
def server(tmp_path):
    umask = os.umask(0o022)
    with Servers(tmp_path) as servers:
        servers.callback(os.umask, umask)
        yield servers.cluster("broker,controller")[0]


def mode(path):
    return stat.S_IMODE(path.stat().st_mode)


def test_the_directories_that_a_server_creates_are_private(server, tmp_path):
    (tmp_path / "mine").mkdir()
    server.properties["log.dirs"] = f"{tmp_path}/new/data,{tmp_path}/mine"
    server.properties["metadata.log.dir"] = f"{tmp_path}/metadata"
    start(server)
    modes = [mode(tmp_path / name) for name in ("new", "new/data", "metadata", "mine")]
    assert modes == [0o700, 0o700, 0o700, 0o755]


@pytest.mark.parametrize(("before", "after"), [(0o755, 0o700), (0o775, 0o770)])
def test_secrets_are_only_in_a_closed_folder(server, tmp_path, before, after):
    folder = tmp_path / "0/__cluster_metadata-0"
    folder.parent.mkdir()
    start(server)
    server.stop()
    folder.chmod(before)
    assert dry_run(server.properties).returncode == 0
    assert mode(folder) == before
    start(server)
    with pabal.Admin(server.address) as admin:
        admin.alter_configs("broker", "", {"pabal.link.far.sasl.password": SECRET})
    server.stop()
    files = [path for path in tmp_path.rglob("*") if path.is_file()]
    holders = [path for path in files if SECRET.encode() in path.read_bytes()]
    assert holders
    assert all(path.is_relative_to(folder) for path in holders)
    assert (mode(folder.parent), mode(folder)) == (0o755, after)


def test_the_metrics_on_loopback_answer_only_to_local_names(server):
    start(server)
    address = server.properties["pabal.metrics.listener"]

    def status(path, host):
        connection = http.client.HTTPConnection(address, timeout=60)
        try:
            connection.request("GET", path, headers={"Host": host})
            return connection.getresponse().status
        finally:
            connection.close()

    for path in ("/metrics", "/health"):
        for host in (address, "LOCALHOST:9644", "localhost", "[::1]:9644"):
            assert status(path, host) == 200
        for host in ("page.example:9644", "localhost.page.example", "127.0.0.1.page.example"):
            assert status(path, host) == 403
