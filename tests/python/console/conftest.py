import pytest

import pabal
from python.console.viewer import Viewer


@pytest.fixture
def cluster():
    with pabal.Cluster() as cluster:
        yield cluster


@pytest.fixture
def viewer(cluster):
    return Viewer(cluster.console(client_id="viewer"))  # So that cluster.requests() has them.
