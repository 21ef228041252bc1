"""Two clusters: seoul is the source, tokyo holds the copies."""

import pytest

from pabal._cli.cli import main
from python.admin.links.clusters import small_cluster
from python.admin.links.inspection import QUICK_CLEANER


@pytest.fixture
def seoul():
    with small_cluster(config=QUICK_CLEANER) as cluster:
        cluster.create_topic("orders", partitions=2)
        yield cluster


@pytest.fixture
def tokyo():
    with small_cluster() as cluster:
        yield cluster


@pytest.fixture
def link(seoul, tokyo):
    """A link that is in sync."""
    made = tokyo.link(seoul, topics=".*", groups=".*")
    made.wait_until_in_sync()
    return made


@pytest.fixture
def run(capsys):
    """Runs the command against a cluster, and returns what it printed."""

    def running(cluster, words, status=0):
        ended = main(["link", *words.split(), "-b", cluster.bootstrap_servers])
        output = capsys.readouterr()
        assert ended == status, output.err
        return output.out + output.err

    return running
