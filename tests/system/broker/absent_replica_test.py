"""A replica that was away while the others compacted revives no deleted key or aborted record."""

import shutil

import pytest

import pabal
from support.clients_world import eventually
from support.damage import stored_values

SETTINGS = {
    "cleanup.policy": "compact",
    "delete.retention.ms": 0,
    "segment.ms": 1,
    "min.cleanable.dirty.ratio": 0,
}
COPIED_ANEW = "copying a compacted log anew"


@pytest.fixture
def cluster():
    with pabal.Cluster(brokers=3, config={"log.cleaner.backoff.ms": 10}) as started:
        started.create_topic("table", replication_factor=3, config=SETTINGS)
        yield started


def clean_end(broker):
    path = broker.directory / "cleaner-offset-checkpoint"
    lines = path.read_text().splitlines() if path.exists() else []
    return max((int(line.split()[2]) for line in lines if line.startswith("table ")), default=0)


def compact(cluster):
    """Waits for enough cleanings to remove records, then stamp their markers, then remove those."""
    running = [broker for broker in cluster.brokers if broker.is_running]
    with cluster.producer() as producer:

        def write():
            return producer.send("table", b"1", key=b"other").result(30).offset

        for _ in range(4):
            end = write()
            eventually(lambda end=end: write() and min(map(clean_end, running)) > end)


def records(cluster):
    """What a read_committed consumer gets, apart from the key that drives the compaction."""
    with cluster.producer() as producer:
        last = producer.send("table", b"1", key=b"other").result(30).offset
    options = {"auto_offset_reset": "earliest", "isolation_level": "read_committed"}
    found = []
    with cluster.consumer("table", **options) as consumer:
        eventually(lambda: found.extend(consumer.poll(0.1)) or (found and found[-1].offset >= last))
    return [(record.key, record.value) for record in found if record.key != b"other"]


def delete_and_decide_without(cluster, absent):
    with (
        cluster.producer() as plain,
        cluster.producer(transactional_id="aborts") as aborts,
        cluster.producer(transactional_id="commits") as commits,
    ):
        plain.send("table", b"1", key=b"deleted").result(30)
        for producer, key in [(aborts, b"aborted"), (commits, b"committed")]:
            producer.begin_transaction()
            producer.send("table", b"1", key=key).result(30)
        absent.stop()
        plain.send("table", None, key=b"deleted").result(30)
        aborts.abort_transaction()
        commits.commit_transaction()
        with aborts.transaction():
            aborts.send("table", b"1", key=b"later")


def table_after_return(cluster, absent):
    absent.start()
    cluster.wait_until_in_sync()
    others = [broker.id for broker in cluster.brokers if broker is not absent]
    with cluster.admin() as admin:
        admin.alter_partition_reassignments({("table", 0): [absent.id, *others]})
        admin.elect_leaders([("table", 0)])
    eventually(lambda: cluster.topic("table").leader() is absent)
    return {key for key, value in dict(records(cluster)).items() if value}


@pytest.mark.slow
@pytest.mark.parametrize("meanwhile", ["nothing", "a new leader", "restarts"])
def test_tombstones_and_markers_wait_for_every_replica(cluster, meanwhile):
    absent, *others = cluster.brokers
    delete_and_decide_without(cluster, absent)
    compact(cluster)
    if meanwhile == "a new leader":
        cluster.move_leader("table")
    for broker in others if meanwhile == "restarts" else []:
        broker.restart()
    compact(cluster)
    assert (b"deleted", None) in records(cluster)
    assert table_after_return(cluster, absent) == {b"committed", b"later"}
    assert (COPIED_ANEW in "".join(absent.log_tail(1000))) == (meanwhile == "restarts")
    compact(cluster)
    assert [key for key, _ in records(cluster)] == [b"committed", b"later"]


def test_an_old_copy_of_a_disk_is_copied_anew(cluster, tmp_path):
    absent = cluster.brokers[0]
    delete_and_decide_without(cluster, absent)
    shutil.copytree(absent.directory, tmp_path / "backup")
    absent.start()
    cluster.wait_until_in_sync()
    compact(cluster)
    absent.stop()
    assert (b"deleted", None) not in records(cluster)
    shutil.rmtree(absent.directory)
    shutil.copytree(tmp_path / "backup", absent.directory)
    assert table_after_return(cluster, absent) == {b"committed", b"later"}
    (aside,) = absent.directory.glob("table-0.*-replaced-stray")
    assert stored_values(aside) == stored_values(tmp_path / "backup" / "table-0") != []
    assert "pabal_log_set_aside_total 0" in absent.metrics()
    cluster.clock.advance(minutes=2)
    cluster.wait_until(lambda: not aside.exists())
