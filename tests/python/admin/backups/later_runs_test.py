"""What happens between two backups, or during one."""

import shutil

import pytest

import pabal
from pabal.admin._backups import BackupError
from pabal.admin._backups.log_copies import LogCopies
from pabal.admin._backups.repository import Repository
from python.admin.backups.contents import records, table, values
from python.admin.links.clusters import small_cluster

COMPACTED = {"segment.ms": 1, "min.cleanable.dirty.ratio": 0, "delete.retention.ms": 0}


@pytest.fixture
def before(monkeypatch):
    """Runs an action before the next call of a method."""

    def interrupt(owner, name, action):
        method = getattr(owner, name)

        def interrupted(*arguments):
            monkeypatch.setattr(owner, name, method)
            action()
            return method(*arguments)

        monkeypatch.setattr(owner, name, interrupted)

    return interrupt


def put(cluster, key, value):
    with cluster.producer() as producer:
        return producer.send("stock", value, key=key).result().offset


def compact_away(cluster, offset):
    def is_gone():
        put(cluster, b"filler", b"0")
        return all(row.offset != offset for row in cluster.topic("stock").read())

    cluster.wait_until(is_gone)


def test_a_later_run_stores_only_new_batches(shop, empty, folder):
    shop.create_topic("stock", compact=True)
    put(shop, b"tea", b"1")
    first = pabal.backup(shop, folder)
    assert pabal.backup(shop, folder).new_bytes == 0
    shop.topic("orders").write([b"cake"])
    shop.topic("orders").add_partitions(2)
    third = pabal.backup(shop, folder)
    assert 0 < third.new_bytes == third.size_bytes - first.size_bytes
    assert pabal.Backups(folder).prune(keep=1) == [1, 2]
    pabal.restore(folder, empty)
    assert empty.topic("orders").offsets() == shop.topic("orders").offsets()
    assert records(empty, "orders") == records(shop, "orders")


@pytest.mark.parametrize("is_during_the_run", [False, True])
def test_a_key_stays_deleted_although_no_run_saw_its_tombstone(
    shop, empty, folder, before, is_during_the_run
):
    def delete():
        compact_away(shop, put(shop, b"tea", None))

    shop.create_topic("stock", compact=True, config=COMPACTED)
    put(shop, b"tea", b"1")
    if is_during_the_run:
        before(LogCopies, "settle", delete)
    else:
        pabal.backup(shop, folder)
        delete()
    pabal.backup(shop, folder, topics="stock")
    pabal.restore(folder, empty)
    assert table(empty, "stock") == {b"filler": b"0"}


def test_a_restored_tombstone_lives_for_its_whole_retention_again(shop, folder):
    shop.create_topic("stock", compact=True, config=COMPACTED | {"delete.retention.ms": 600_000})
    put(shop, b"tea", b"1")
    put(shop, b"tea", None)
    compact_away(shop, put(shop, b"filler", b"0"))
    pabal.backup(shop, folder)
    with small_cluster() as later, later.admin() as admin:
        later.clock.advance("1h")  # With a short back-off, this would take a step for each round.
        admin.alter_configs("broker", "", {"log.cleaner.backoff.ms": 10})
        later.clock.advance("1m")
        pabal.restore(folder, later)
        compact_away(later, put(later, b"filler", b"0"))
        assert records(later, "stock")[0] == records(shop, "stock")[0]
        assert records(later, "stock")[0][1:4] == (1, b"tea", None)


def test_a_key_is_kept_although_a_record_after_the_cut_replaces_it(shop, empty, folder, before):
    def replace():
        put(shop, b"tea", b"2")
        compact_away(shop, 1)

    shop.create_topic("stock", compact=True, config=COMPACTED)
    put(shop, b"rice", b"1")
    before(
        LogCopies, "_may_lack_tombstone", lambda: put(shop, b"tea", b"1") + put(shop, b"pie", b"1")
    )
    before(LogCopies, "follow", replace)
    pabal.backup(shop, folder, topics="stock")
    pabal.restore(folder, empty)
    assert b"tea" in table(empty, "stock")


@pytest.mark.parametrize("is_during_the_run", [False, True])
def test_a_recreated_topic_has_none_of_its_old_records(
    shop, empty, folder, before, is_during_the_run
):
    def recreate():
        shop.create_topic("orders", replace=True).write([b"new"] * 5)

    pabal.backup(shop, folder)
    if is_during_the_run:
        shop.before("Fetch", do=recreate)
    else:
        recreate()
    assert "backup 1 is the last with these topics" in str(pabal.backup(shop, folder))
    pabal.restore(folder, empty)
    assert values(empty, "orders") == [b"new"] * 5


@pytest.mark.parametrize("count", [0, 1, 3])
def test_a_log_that_lost_its_end_is_copied_anew(empty, folder, tmp_path, count):
    with small_cluster(data_dir=tmp_path / "data") as cluster:
        cluster.create_topic("orders").write([b"kept"])
    shutil.copytree(tmp_path / "data", tmp_path / "copy")
    for name, written in (("data", [b"lost"]), ("copy", [b"next"] * count)):
        with small_cluster(data_dir=tmp_path / name) as cluster:
            cluster.topic("orders").write(written)
            pabal.backup(cluster, folder)
    pabal.restore(folder, empty)
    assert values(empty, "orders") == [b"kept", *written]


def test_deleted_records_leave_with_their_last_backup(shop, folder):
    pabal.backup(shop, folder)
    shop.topic("orders").write([b"never saved"])
    with shop.admin() as admin:
        admin.delete_records({("orders", 0): 4})
    assert "deleted before any backup had them, in orders-0" in str(pabal.backup(shop, folder))
    (folder / "data" / "notes.txt").touch()
    backups = pabal.Backups(folder)
    assert backups.prune(older_than="1h") == []
    with pytest.raises(TypeError, match='"3d"'):
        backups.prune(older_than=3)
    with pytest.raises(TypeError, match='"3d"'):
        backups.prune(older_than="3")
    assert backups.prune(keep=1, dry_run=True) == backups.prune(older_than="0s") == [1]
    assert [path.name for path in (folder / "data").iterdir()] == ["notes.txt"]


def test_a_run_that_dies_leaves_the_earlier_backups_whole(shop, folder, before):
    def die():
        raise SystemExit

    backups = pabal.Backups(folder)
    pabal.backup(shop, backups)
    shop.topic("orders").write([b"cake"])
    before(Repository, "commit", die)
    with pytest.raises(SystemExit):
        pabal.backup(shop, backups)
    with pytest.warns(RuntimeWarning, match="backup 2 has data but no manifest"):
        assert backups.verify() == [1]
    shop.topic("orders").write([b"pie"])
    size = pabal.backup(shop, backups).size_bytes
    assert (backups.prune(keep=2), backups.verify()) == ([], [1, 2])
    assert sum(path.stat().st_size for path in (folder / "data").iterdir()) == size


@pytest.mark.parametrize("others", [0, 1, 2])
def test_other_runs_and_a_prune_may_overtake_a_run(shop, empty, folder, before, others):
    def overtake():
        for _ in range(others):
            shop.topic("orders").write([b"pie"])
            pabal.backup(shop, backups, full=True)
        backups.prune(keep=1)

    backups = pabal.Backups(folder)
    pabal.backup(shop, backups)
    shop.topic("orders").write([b"cake"])
    before(Repository, "commit", overtake)
    pabal.backup(shop, backups)
    assert backups.verify() == [others + 1, others + 2]
    pabal.restore(backups, empty)
    assert records(empty, "orders") == records(shop, "orders")


def test_a_path_belongs_to_one_cluster(shop, empty, folder):
    pabal.backup(shop, folder)
    with pytest.raises(BackupError, match=f"has the backups of cluster {shop.cluster_id}"):
        pabal.backup(empty, folder, full=True)
