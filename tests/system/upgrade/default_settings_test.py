"""Checks that a queue and a link that 0.7.0 has made with its default settings keep them.

``python tests/system/upgrade/default_settings_test.py`` wrote the archive, with
``PYTHONPATH=tests`` and the wheel of 0.7.0.
"""

import tempfile
from pathlib import Path

import pytest

import pabal
from python.admin.links.inspection import send, values
from python.queues.queue_setup import drain, take
from system.upgrade.links_test import point
from system.upgrade.shares_test import SMALL, extract
from system.upgrade.write import pack

FOLDER = Path(__file__).parent / "operations"
SIZES = {
    name: value
    for name, value in SMALL.items()
    if name.endswith((".num.partitions", ".journal.bytes"))
}


def write(directory):
    """A queue with an accepted, a rejected and a waiting job, and a link that copies no groups."""
    with (
        pabal.Cluster(data_dir=directory / "seoul", config=SIZES) as seoul,
        pabal.Cluster(data_dir=directory / "tokyo", config=SIZES) as tokyo,
    ):
        seoul.create_topic("mails").write(["to ann", "to bob"])
        with seoul.queue("mails", group="senders") as queue:
            ann, bob = take(queue, 2)
            ann.accept(), bob.reject("no such address")
        send(seoul, "to cyd", topic="mails")
        seoul.create_topic("orders").write(["tea", "rice"])
        seoul.group("billing").reset("orders", to=1)
        tokyo.link(seoul, name="seoul", topics="orders").wait_until_in_sync()
        point(tokyo, "127.0.0.1:1")  # Nobody listens there.
    pack(directory, FOLDER, "default_settings")


@pytest.fixture
def stored(tmp_path):
    return extract(FOLDER / "default_settings.tar.xz", tmp_path)


def test_a_queue_goes_on_with_its_jobs_and_dead_letters(stored):
    with (
        pabal.Cluster(data_dir=stored / "seoul") as seoul,
        seoul.queue("mails", group="senders") as queue,
    ):
        assert (queue.redrive(), queue.redrive()) == (1, 0)
        assert drain(queue) == [("to cyd", 1), ("to bob", 1)]


def test_a_link_goes_on_without_groups(stored):
    with (
        pabal.Cluster(data_dir=stored / "seoul") as seoul,
        pabal.Cluster(data_dir=stored / "tokyo") as tokyo,
    ):
        point(tokyo, seoul.bootstrap_servers)
        send(seoul, "soup")
        tokyo.links()["seoul"].wait_until_in_sync()
        assert values(tokyo) == ["tea", "rice", "soup"]
        assert seoul.group("billing").lag == 2
        assert "billing" not in tokyo.groups()


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        write(Path(temporary))
