"""What compaction and retention do while two logs differ must not cost a record."""

import shutil
from contextlib import contextmanager

import pytest

import pabal
from links.looking import COMPACTED, QUICK_CLEANER, clean, records, saved, send
from pabal.links import LinkError

FORGETFUL = {**COMPACTED, "delete.retention.ms": 0}


@pytest.fixture
def tokyo():
    with pabal.Cluster(config=QUICK_CLEANER) as cluster:
        yield cluster


def configure(cluster, config):
    with cluster.admin() as admin:
        admin.alter_configs("topic", "orders", config)


def delete_before(cluster, offset, partition=0):
    with cluster.admin() as admin:
        admin.delete_records({("orders", partition): offset})


@contextmanager
def forgotten(cluster, link, folder):
    """The link copies what is written within the block, but the source loses it."""
    broker = cluster.broker(0)
    broker.stop()
    shutil.copytree(broker.directory, folder / "backup")
    cluster.start()
    yield
    link.wait_until_in_sync()
    link.pause()
    broker.stop()
    shutil.rmtree(broker.directory)
    shutil.copytree(folder / "backup", broker.directory)
    cluster.start()
    link.resume()
    with pytest.raises(LinkError, match="the source has other records or none"):
        link.wait_until_in_sync()


@pytest.mark.parametrize("removal", ["compaction", "deletion"])
def test_an_aborted_transaction_stays_listed_when_it_is_removed(seoul, tokyo, link, removal):
    with seoul.producer(transactional_id="t") as producer:
        with producer.transaction():
            producer.send("orders", b"copied", key=b"tea", partition=0)
        with producer.transaction():
            producer.send("orders", b"first", key=b"milk", partition=0).result()
            with seoul.producer() as other:
                for _ in range(3500):
                    other.send("orders", b"plain", key=b"tea", partition=0)
            producer.send("orders", b"last", key=b"salt", partition=0).result()
            link.wait_until_in_sync()
            link.fail_over()
    records(seoul)  # Waits for the marker.
    if removal == "compaction":
        configure(tokyo, FORGETFUL)
        send(tokyo, "newer", key=b"milk")
        clean(tokyo)
    else:
        delete_before(tokyo, 10)
    tokyo.broker(0).restart()
    assert [record.value for record in link.lost_records()] == [b"first", b"last"]
    with pytest.raises(LinkError, match="this cluster lacks: 2 in orders-0"):
        link.reverse()


def test_a_transaction_whose_commit_is_truncated_is_saved(seoul, link, tmp_path):
    with seoul.producer(transactional_id="t") as producer:
        producer.begin_transaction()
        producer.send("orders", b"tea", partition=0).result()
        with forgotten(seoul, link, tmp_path):
            producer.commit_transaction()
            records(seoul)  # Waits for the marker.
    with pytest.raises(LinkError, match="resume with truncate"):
        link.resume(skip=True)
    assert saved(link.resume(truncate=True, save_to=tmp_path)) == ["tea"]
