"""A cluster to back up, an empty one to restore into, and the folder between them."""

import pytest

from links.clusters import small_cluster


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
