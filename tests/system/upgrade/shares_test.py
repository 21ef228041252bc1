"""Checks that the data of share groups, brokers' format 5, can be read and written.

``python tests/system/upgrade/shares_test.py`` wrote the archive, with ``PYTHONPATH=tests``.
"""

import tempfile
from pathlib import Path

import pabal
from support.archives import unpack
from system.upgrade.listing import KEPT, PATIENCE, opened
from system.upgrade.write import pack

FOLDER = Path(__file__).parent / "shares"
SMALL = {
    **KEPT,
    "offsets.topic.num.partitions": 1,
    "share.coordinator.state.topic.num.partitions": 1,
    "share.coordinator.snapshot.update.records.per.snapshot": 2,
    "pabal.journal.bytes": 65_536,
    "pabal.coordinator.cache.bytes": 0,  # Idle state is in the store.
}


def write(directory):
    """A killed cluster whose worker has accepted, released, rejected and still holds jobs."""
    with pabal.Cluster(isolation="process", data_dir=directory, config=SMALL) as cluster:
        cluster.create_topic("mails")
        decisions = ["accept", "release", "accept", "reject", "accept"]
        with cluster.producer() as producer:
            producer.send_many("mails", [*decisions, "hold"]).result()
        queue = cluster.queue("mails", group="senders", tries=2, retry_delay=0, dead_letters=False)
        for job, decision in zip(queue.poll(PATIENCE), decisions, strict=False):
            getattr(job, decision)()
            assert queue.flush()
        cluster.broker(0).kill()
        pack(directory, FOLDER, "format_5")
        queue.close(0)


def finish(cluster, topic, **settings):
    """Releases every job until the group has none left, and returns the deliveries."""
    deliveries = []

    def release(job):
        deliveries.append((job.value.decode(), job.delivery_count))
        job.release()

    with cluster.queue(topic, group="senders", **settings) as queue:
        queue.run(release, until_empty=True)
    return sorted(deliveries)


def extract(archive, directory):
    unpack(archive, directory)
    return directory / archive.name.removesuffix(".tar.xz")


def test_a_share_group_of_an_earlier_release_goes_on(tmp_path):
    directory = extract(FOLDER / "format_5.tar.xz", tmp_path)
    with opened(directory) as cluster:
        assert finish(cluster, "mails") == [("hold", 1), ("hold", 2), ("release", 2)]
    with opened(directory) as cluster:
        with cluster.producer() as producer:
            producer.send("mails", "new")
        assert finish(cluster, "mails") == [("new", 1), ("new", 2)]


def test_a_cluster_from_before_share_groups_gets_them_with_the_feature(tmp_path):
    archive = FOLDER.with_name("format_3") / "single-stopped.tar.xz"
    with opened(extract(archive, tmp_path)) as cluster:
        with cluster.admin() as admin:
            admin.update_features({"share.version": 2})
        assert finish(cluster, "payments", retry_delay=0.01) == [
            (f"{number} euros", count) for number in range(5) for count in range(1, 6)
        ]


if __name__ == "__main__":
    FOLDER.mkdir()
    with tempfile.TemporaryDirectory() as temporary:
        write(Path(temporary))
