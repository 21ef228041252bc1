"""Checks that the data of links, brokers' format 4, can be read and written.

``python tests/system/upgrade/links_test.py`` writes the archives that are missing, with
``PYTHONPATH=tests``. The build of ``ca39ea2`` wrote ``failed_over``.
"""

import tempfile
from pathlib import Path

import pytest

import pabal
from pabal.data_files import read_batches
from pabal.errors import PolicyViolationError
from python.admin.links.inspection import (
    COMPACTED,
    QUICK_CLEANER,
    clean,
    committed,
    saved,
    send,
    table,
    values,
)
from support.archives import unpack
from system.upgrade.listing import KEPT
from system.upgrade.write import pack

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
        point(tokyo, "127.0.0.1:1")  # Nobody listens there.
        tokyo.broker(0).kill()
        pack(directory, FOLDER, "format_4")


def write_failed_over(directory):
    """Two clusters that have both compacted a topic after its fail-over during a transaction."""
    config = {**SMALL, **QUICK_CLEANER, "transaction.state.log.num.partitions": 1}
    with (
        pabal.Cluster(data_dir=directory / "seoul", config=config) as seoul,
        pabal.Cluster(data_dir=directory / "tokyo", config=config) as tokyo,
    ):
        seoul.create_topic("orders", config={**COMPACTED, "file.delete.delay.ms": 0})
        send(seoul, "copied", key=b"tea")
        with seoul.producer(transactional_id="till") as producer, producer.transaction():
            producer.send("orders", b"lost", key=b"tea").result()
            link = tokyo.link(seoul, name="seoul")
            link.wait_until_in_sync()
            link.fail_over()
        for cluster in (seoul, tokyo, tokyo):
            clean(cluster)
        point(tokyo, "127.0.0.1:1")  # Nobody listens there.
    pack(directory, FOLDER, "failed_over")


def point(tokyo, servers):
    with tokyo.admin() as admin:
        admin.alter_configs("broker", "", {"pabal.link.seoul.bootstrap.servers": servers})


def test_a_fail_over_of_an_earlier_release_is_reversed_without_loss(tmp_path):
    unpack(FOLDER / "failed_over.tar.xz", tmp_path)
    with (
        pabal.Cluster(data_dir=tmp_path / "failed_over/seoul", config=KEPT) as seoul,
        pabal.Cluster(data_dir=tmp_path / "failed_over/tokyo", config=KEPT) as tokyo,
    ):
        point(tokyo, seoul.bootstrap_servers)
        back = tokyo.links()["seoul"].reverse(save_to=tmp_path)
        assert set(saved(back.lost)) == {"lost", "rice"}
        back.promote()
        assert table(seoul) == {b"tea": "copied"}


def test_copies_and_fail_overs_of_an_earlier_release_go_on(tmp_path):
    unpack(FOLDER / "format_4.tar.xz", tmp_path)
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
    for name, writer in {"format_4": write, "failed_over": write_failed_over}.items():
        if not (FOLDER / f"{name}.tar.xz").exists():
            with tempfile.TemporaryDirectory() as temporary:
                writer(Path(temporary))
