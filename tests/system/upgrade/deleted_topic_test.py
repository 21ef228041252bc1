"""Checks that a deleted topic of format 8 returns, with its checksums of offsets.

``python tests/system/upgrade/deleted_topic_test.py`` wrote the sample, with ``PYTHONPATH=tests``.
"""

import tempfile
from pathlib import Path

import pytest

import pabal
from support.archives import unpack
from system.upgrade.write import pack

FOLDER = Path(__file__).parent / "operations"
KEEPING = {"pabal.deleted.topics.retention.ms": 2**62}


def offsets_in(cluster):
    return [record.offset for record in cluster.topic("stock").read()]


def write(directory):
    with pabal.Cluster(data_dir=directory, config=KEEPING) as cluster:
        config = {"cleanup.policy": "compact", "max.compaction.lag.ms": 60_000}
        cluster.create_topic("stock", config=config)
        with cluster.producer(enable_idempotence=False) as producer:
            for key in "abbb":
                producer.send("stock", "tea", key=key).result()
            cluster.clock.advance("10m")
            producer.send("stock", "tea", key="c").result()
        cluster.clock.advance("10m")
        cluster.wait_until(lambda: offsets_in(cluster) == [0, 3, 4])
        cluster.delete_topic("stock")


@pytest.mark.filterwarnings("ignore:stock-0 ended at")
@pytest.mark.parametrize("has_moved", [False, True])
def test_a_deleted_topic_returns(tmp_path, has_moved):
    directory = unpack(FOLDER / "deleted_topic.tar.xz", tmp_path) / "deleted_topic"
    segment = min(directory.rglob("stock-0.*/*.log"))
    segment.write_bytes(int(has_moved).to_bytes(8, "big") + segment.read_bytes()[8:])
    with pabal.Cluster(data_dir=directory, config=KEEPING) as cluster, cluster.admin() as admin:
        admin.undelete_topic("stock")
        if has_moved:
            with pytest.raises(pabal.errors.CorruptMessageError):
                offsets_in(cluster)
        else:
            assert offsets_in(cluster) == [0, 3, 4]


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        write(Path(temporary))
        pack(Path(temporary), FOLDER, "deleted_topic")
