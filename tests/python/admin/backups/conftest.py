"""A cluster to back up, an empty one to restore into, and the folder between them."""

import pytest

from python.admin.links.clusters import small_cluster
from support.bucket import Bucket


@pytest.fixture
def shop():
    with small_cluster(config={"log.cleaner.backoff.ms": 10}) as cluster:
        cluster.create_topic("orders").write([b"tea", b"rice", b"soup"])
        yield cluster


@pytest.fixture
def empty():
    with small_cluster() as cluster:
        yield cluster


@pytest.fixture
def folder(tmp_path):
    return tmp_path / "backups"


@pytest.fixture
def bucket(monkeypatch):
    """Also gives commands its endpoint and login."""
    monkeypatch.setenv("NO_PROXY", "127.0.0.1")
    with Bucket() as server:
        for name, value in server.login.items():
            monkeypatch.setenv("AWS_" + name.upper().replace("ENDPOINT", "ENDPOINT_URL"), value)
        yield server
