"""Restores the backups of earlier releases. As a script, it writes such an archive to a path."""

import sys
import tarfile
import tempfile
from pathlib import Path

import pytest

import pabal
from support.archives import unpack

ARCHIVES = sorted(Path(__file__).parent.glob("backup_samples/format_*.tar.xz"))


def secured(**options):
    return pabal.Cluster(security=pabal.Security(tls=False, mechanism="PLAIN"), **options)


def write(folder):
    with secured() as cluster, cluster.admin() as admin:
        cluster.create_topic("orders", retention="1h").write(["gone", "tea", "rice"])
        admin.delete_records({("orders", 0): 1})
        pabal.backup(cluster, folder)
        with cluster.consumer("orders", group="billing") as consumer:
            next(consumer.read())
        with cluster.queue("orders", group="cooks", retry_delay=0) as queue:
            tea, rice = queue.poll(30, 2)
            tea.release(), rice.accept()
        cluster.allow("ann", "read", topic="orders")
        admin.alter_quotas({"user": "ann"}, {"producer_byte_rate": 1e6})
        with cluster.producer(transactional_id="till") as till:
            with till.transaction():
                till.send("orders", "soup")
            till.begin_transaction()
            till.send("orders", "open").result()
            pabal.backup(cluster, folder)
            till.abort_transaction()


@pytest.mark.parametrize("archive", ARCHIVES, ids=lambda path: path.name)
def test_a_backup_is_verified_pruned_and_restored(archive, tmp_path):
    backups = pabal.Backups(unpack(archive, tmp_path))
    assert (backups.verify(), backups.prune(keep=1)) == ([1, 2], [1])
    with secured(restore=backups) as cluster, cluster.admin() as admin:
        cluster.topic("orders").write(["new"])
        found = {row.offset: row.value for row in cluster.topic("orders").read()}
        assert found == {1: "tea", 2: "rice", 3: "soup", 7: "new"}
        assert cluster.group("billing").lag == 3
        jobs = []
        with cluster.queue("orders", group="cooks") as queue:
            queue.run(lambda job: jobs.append((job.value, job.delivery_count)), until_empty=True)
        assert jobs[:2] == [(b"tea", 2), (b"soup", 1)]
        assert pabal.Acl("ann", "read", "topic", "orders") in admin.describe_acls()
        assert admin.describe_quotas()[0].limits == {"producer_byte_rate": 1e6}


@pytest.mark.parametrize("archive", ARCHIVES, ids=lambda path: path.name)
def test_a_restored_cluster_continues_the_path(archive, tmp_path):
    backups = pabal.Backups(unpack(archive, tmp_path))
    with secured(restore=backups) as cluster:
        cluster.topic("orders").write(["new"])
        pabal.backup(cluster, backups)
    assert (backups.verify(), backups.prune(keep=1)) == ([1, 2, 3], [1, 2])
    with secured(restore=backups) as cluster:
        assert cluster.topic("orders").read().values == ["tea", "rice", "soup", "new"]


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as home, tarfile.open(sys.argv[1], "w:xz") as packed:
        write(home)
        packed.add(home, ".")
