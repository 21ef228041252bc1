"""The records of a deleted topic do not come back, and leave every disk."""

import contextlib

import pytest

import pabal
from python.health.inspection import findings
from support.clients_world import eventually

SECRET = b"ann-has-a-cold"
KEEPING = {"pabal.deleted.topics.retention.ms": 3_600_000}
SNAPSHOTS = {"metadata.log.max.record.bytes.between.snapshots": 1}


def files_with_the_secret(broker):
    while True:
        # If the broker renames or removes a folder meanwhile, the listing starts again.
        with contextlib.suppress(FileNotFoundError):
            paths = list(broker.directory.rglob("*"))
            return [one.name for one in paths if not one.is_dir() and SECRET in one.read_bytes()]


def create(cluster, *brokers, values=(SECRET,)):
    with cluster.admin() as admin:
        admin.create_topic("patients", replicas=[[broker.id for broker in brokers]])
    topic = cluster.topic("patients")
    for value in values:
        topic.write([value])
    return topic


@pytest.mark.parametrize("config", [{}, SNAPSHOTS], ids=["log", "snapshot"])
@pytest.mark.parametrize("ending", ["stop", "kill"])
@pytest.mark.parametrize("is_created_again", [False, True])
def test_a_broker_that_was_down_removes_them_like_the_others(config, ending, is_created_again):
    with pabal.Cluster(config=KEEPING | config) as cluster:
        present, absent = cluster.broker(0), cluster.add_broker()
        topic = create(cluster, present, absent)
        getattr(absent, ending)()
        topic.delete()
        if is_created_again:
            create(cluster, present, absent, values=[b"new"])
        for number in range(5):
            cluster.create_topic(f"filler-{number}")
        absent.start()
        assert files_with_the_secret(absent)
        cluster.clock.advance("61m")
        eventually(lambda: not files_with_the_secret(absent))


def test_the_folder_of_a_moved_replica_stays_until_its_topic_is_deleted():
    with pabal.Cluster() as cluster, cluster.admin() as admin:
        present, absent = cluster.broker(0), cluster.add_broker()
        topic = create(cluster, present, absent)
        absent.stop()
        admin.alter_partition_reassignments({("patients", 0): [present.id]})
        absent.start()
        cluster.clock.advance(days=60)
        (folder,) = absent.directory.glob("patients-0.*-stray")
        assert str(folder) in findings(admin)["stray"].text
        assert admin.describe_log_dirs()[absent.id][0].strays[str(folder)] > len(SECRET)
        topic.delete()
        eventually(lambda: not files_with_the_secret(absent))


@pytest.mark.parametrize("content", [None, b"", bytes(43)], ids=["missing", "empty", "zeroed"])
def test_a_folder_without_an_id_is_not_taken_for_the_next_topic(content):
    with pabal.Cluster(3) as cluster:
        present, absent = cluster.broker(0), cluster.broker(2)
        topic = create(cluster, present, absent, values=["old 0", "old 1"])
        absent.stop()
        topic.delete()
        with cluster.admin() as admin:
            admin.alter_configs("broker", "", {"min.insync.replicas": 1})
        topic = create(cluster, present, absent, values=["new 0", "new 1", "new 2"])
        file = absent.directory / "patients-0" / "partition.metadata"
        file.unlink() if content is None else file.write_bytes(content)
        absent.start()
        cluster.wait_until_in_sync()
        present.stop()
        assert topic.read().values == ["new 0", "new 1", "new 2"]


def test_the_commit_journal_keeps_no_copy():
    config = {"pabal.sync.replicas": "lone", "log.segment.delete.delay.ms": 0}
    with pabal.Cluster(config=config) as cluster:
        broker, other = cluster.broker(0), cluster.create_topic("orders")
        topic = create(cluster, broker, values=[b"first", SECRET])
        for value in ("tea", "rice"):
            other.write([value])
        assert "pabal-journal" in files_with_the_secret(broker)
        topic.delete()
        eventually(lambda: not files_with_the_secret(broker))
        other.write(["soup"])
        broker.kill()
        broker.start()
        assert other.read().values == ["tea", "rice", "soup"]
