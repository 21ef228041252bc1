"""Fixtures of the tests of connectors."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from pathlib import Path
from typing import TypeVar

import pytest

import pabal
from python.connect.databases import DatabaseMissing, Mariadb, Postgres, Server, mariadb_or_mysql
from python.connect.samples import QUICK_BROKERS
from python.connect.shop_database import Shop

S = TypeVar("S", bound=Server)


def running(kind: type[S], **settings: object) -> Iterator[S]:
    with contextlib.ExitStack() as stack:
        try:
            server = stack.enter_context(kind(**settings))
        except DatabaseMissing as missing:
            pytest.skip(f"NOT TESTED WITH {kind.__name__.upper()}: {missing}")
        yield server


@pytest.fixture(scope="session")
def shared_postgres() -> Iterator[Postgres]:
    yield from running(Postgres, autovacuum="off", shared_buffers="32MB")


@pytest.fixture
def postgres(shared_postgres: Postgres) -> Postgres:
    """The server, without the databases of earlier tests.

    Each has hundreds of files, which take much longer to remove once they have reached the disk.
    """
    shared_postgres.drop_created_databases()
    return shared_postgres


@pytest.fixture(scope="session")
def mariadb() -> Iterator[Mariadb]:
    yield from running(mariadb_or_mysql())


@pytest.fixture
def cluster() -> Iterator[pabal.Cluster]:
    """A broker for one test."""
    with pabal.Cluster(config=QUICK_BROKERS) as started:
        yield started


@pytest.fixture
def shop(postgres: Postgres, cluster: pabal.Cluster, tmp_path: Path) -> Iterator[Shop]:
    with contextlib.closing(Shop(postgres, cluster, tmp_path)) as opened:
        yield opened


@pytest.fixture
def quick_status(monkeypatch: pytest.MonkeyPatch) -> None:
    """Has tasks show what they wait for within a moment, instead of within seconds."""
    monkeypatch.setattr("pabal.connect._tasks.task.REPORT_SECONDS", 0.2)
    monkeypatch.setattr("pabal.connect._tasks.blocked_topics._BRIEF_SECONDS", 0)


@pytest.fixture
def worker(cluster: pabal.Cluster) -> pabal.connect.Worker:
    return cluster.worker()
