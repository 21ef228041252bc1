"""Fixtures of the schema registry's tests."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

import pabal
from pabal.registry import Registry
from pabal.registry_client import RegistryClient
from support.clients_world import fresh


@pytest.fixture(scope="module")
def cluster() -> Iterator[pabal.Cluster]:
    with pabal.Cluster() as running:
        yield running


@pytest.fixture
def topic() -> str:
    """The topic of this test's registry."""
    return fresh()


@pytest.fixture
def registry(cluster: pabal.Cluster, topic: str) -> Iterator[Registry]:
    with Registry(cluster.bootstrap_servers, topic=topic) as running:
        yield running


@pytest.fixture
def client(registry: Registry) -> RegistryClient:
    return RegistryClient(registry.url)
