"""A stopped cluster whose store is deleted, damaged or swapped starts with its own metadata."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

import pabal

FROM_STORE = "metadata image read from the store"


def store_of(directory: Path) -> Path:
    (store,) = directory.rglob("pabal-store")
    return store


def create(directory: Path) -> None:
    """Leaves a cluster whose metadata log is long enough for its image to be stored."""
    with pabal.Cluster(data_dir=directory) as cluster, cluster.admin() as admin:
        cluster.create_topic("orders")
        names = ("retention.ms", "retention.bytes", "segment.ms", "flush.ms", "flush.messages")
        for value in range(200):
            admin.alter_configs("topic", "orders", dict.fromkeys(names, 10**9 + value))


def add_topic(directory: Path, name: str) -> None:
    with pabal.Cluster(data_dir=directory) as cluster:
        cluster.create_topic(name)


def start(directory: Path, topics: set[str]) -> str:
    """Runs the cluster, checks its topics, and returns what its broker has logged."""
    with pabal.Cluster(data_dir=directory) as cluster:
        assert set(cluster.topics()) == topics
        return "\n".join(cluster.brokers[0].log_tail(100))


def expect_rebuild(directory: Path, topics: set[str], reason: str = "") -> None:
    logged = start(directory, topics)
    assert FROM_STORE not in logged and reason in logged
    assert FROM_STORE in start(directory, topics)


def replace_store(directory: Path, *, by: Path) -> None:
    store = store_of(directory)
    shutil.rmtree(store)
    shutil.copytree(store_of(by), store)


@pytest.fixture(scope="module")
def original(tmp_path_factory: pytest.TempPathFactory) -> Path:
    directory = tmp_path_factory.mktemp("original")
    create(directory)
    return directory


@pytest.fixture
def ours(original: Path, tmp_path: Path) -> Path:
    return Path(shutil.copytree(original, tmp_path / "ours"))


@pytest.fixture
def twin(original: Path, tmp_path: Path) -> Path:
    return Path(shutil.copytree(original, tmp_path / "twin"))


def test_an_older_store_is_completed_from_the_log(ours: Path, twin: Path) -> None:
    add_topic(ours, "later")
    replace_store(ours, by=twin)
    assert FROM_STORE in start(ours, {"orders", "later"})


def test_a_deleted_store_is_rebuilt(ours: Path) -> None:
    shutil.rmtree(store_of(ours))
    expect_rebuild(ours, {"orders"})


def test_a_store_with_damaged_data_is_rebuilt(ours: Path) -> None:
    for file in store_of(ours).iterdir():
        file.write_bytes(file.read_bytes().replace(b"orders", b"ordeal"))
    expect_rebuild(ours, {"orders"})


def test_a_store_that_cannot_be_opened_is_rebuilt(ours: Path) -> None:
    (store_of(ours) / "CURRENT").write_text("damaged")
    expect_rebuild(ours, {"orders"})


def test_a_store_ahead_of_the_log_is_rebuilt(ours: Path, twin: Path) -> None:
    add_topic(twin, "twin")
    replace_store(ours, by=twin)
    expect_rebuild(ours, {"orders"}, "ahead of the metadata log")


def test_the_store_of_another_history_is_rebuilt(ours: Path, twin: Path) -> None:
    add_topic(ours, "ours")
    add_topic(twin, "twin")
    replace_store(ours, by=twin)
    expect_rebuild(ours, {"orders", "ours"}, "another metadata log")


def test_the_store_of_another_cluster_is_rebuilt(ours: Path, tmp_path: Path) -> None:
    create(tmp_path / "other")
    replace_store(ours, by=tmp_path / "other")
    expect_rebuild(ours, {"orders"}, "another cluster")
