"""Checks that the data of links, brokers' format 4, can be read and written.

``python tests/upgrade/links_test.py`` wrote the archive, with ``PYTHONPATH=tests``.
"""

import tarfile
import tempfile
from pathlib import Path

import pytest
from pabal.errors import PolicyViolationError

import pabal
from links.looking import committed, send, values
from pabal.data_files import read_batches
from upgrade.listing import KEPT
from upgrade.write import pack

FOLDER = Path(__file__).parent / "links"
SMALL = {**KEPT, "offsets.topic.num.partitions": 1, "pabal.journal.bytes": 65_536}


def write(directory):
    """A killed cluster with a copy, and a topic that failed over during a transaction."""
    with (
        pabal.Cluster(config=KEPT) as seoul,
        pabal.Cluster(isolation="process", data_dir=directory, config=SMALL) as tokyo,
        seoul.admin() as admin,
    ):
        for topic in ("orders", "payments"):
            seoul.create_topic(topic)
            send(seoul, "tea", topic=topic)
        admin.alter_group_offsets("billing", {("orders", 0): 1})
        with seoul.producer(transactional_id="till") as producer, producer.transaction():
            producer.send("orders", b"open").result()
            link = tokyo.link(seoul, groups=".*", name="seoul")
            link.wait_until_in_sync()
            link.fail_over("orders")
        with tokyo.admin() as own:  # Nobody listens there.
            own.alter_configs("broker", "", {"pabal.link.seoul.bootstrap.servers": "127.0.0.1:1"})
        tokyo.broker(0).kill()
        pack(directory, FOLDER, "format_4")


def test_copies_and_fail_overs_of_an_earlier_release_go_on(tmp_path):
    with tarfile.open(FOLDER / "format_4.tar.xz") as packed:
        packed.extractall(tmp_path, filter="data")
    with pabal.Cluster(data_dir=tmp_path / "format_4", config=KEPT) as tokyo:
        # Its producer has the id and the sequence number of the one that sent the tea.
        assert send(tokyo, "coffee") == [4]
        assert values(tokyo) == ["tea", "coffee"]
        assert committed(tokyo, "billing") == 1
        with pytest.raises(PolicyViolationError, match="only link seoul"):
            send(tokyo, "yen", topic="payments")
        assert tokyo.links()["seoul"].fail_over().topics == ("payments",)
        send(tokyo, "yen", topic="payments")
        assert values(tokyo, "payments") == ["tea", "yen"]
        log = tokyo.broker(0).directory / "orders-0" / f"{0:020}.log"
        controls = [batch for batch in read_batches(log) if batch.control]
        kinds = [batch.control_of(record)[0] for batch in controls for record in batch.records()]
        assert kinds == ["ABORT", "MIRROR_PID_RESET"]


if __name__ == "__main__":
    FOLDER.mkdir()
    with tempfile.TemporaryDirectory() as temporary:
        write(Path(temporary))
