"""Neither a replaced cluster, nor damage, nor a restore costs the last good copy."""

import pytest

import pabal
from pabal.admin._backups import BackupError
from pabal.admin._backups.manifest import Origin, decoded, encoded
from python.admin.backups.contents import values
from python.admin.links.clusters import small_cluster
from support.server_processes import Servers, start

ACL = pabal.Acl("ann", "read", "topic", "orders")


@pytest.fixture
def twins(tmp_path):
    """The addresses of two clusters with one id. The first has a topic and an ACL."""
    settings = {
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:ANONYMOUS",
    }
    with Servers(tmp_path / "lost") as lost, Servers(tmp_path / "new") as new:
        servers = [each.cluster("broker,controller", settings=settings)[0] for each in (lost, new)]
        start(*servers)
        with pabal.Admin(servers[0].address) as admin:
            admin.create_topic("orders")
            admin.create_acls([ACL])
        pabal.Cluster.connect(servers[0].address).topic("orders").write([b"tea"])
        yield [server.address for server in servers]


@pytest.mark.parametrize("has_origin", [True, False])
def test_a_replacement_gets_the_acls_and_only_then_continues_the_path(twins, folder, has_origin):
    lost, new = twins
    pabal.backup(lost, folder)
    if not has_origin:
        (path,) = folder.glob("backups/*")
        path.write_bytes(encoded(decoded(path.read_bytes())._replace(origin=Origin([], []))))
    with pabal.Admin(new) as admin:
        admin.create_topic("orders")
        with pytest.raises(BackupError, match="none of the topics of backup 1"):
            pabal.backup(new, folder, full=True)
        admin.delete_topic("orders")
        pabal.restore(folder, new)
        assert admin.describe_acls() == [ACL]
    assert pabal.backup(new, folder).topics == ("orders",)
    assert pabal.Backups(folder).prune(keep=1) == [1]


def test_a_half_restored_replacement_is_refused(twins, folder):
    lost, new = twins
    with pabal.Admin(lost) as admin:
        admin.create_topic("mails")
    pabal.backup(lost, folder)
    pabal.restore(folder, new, topics="orders")
    with pytest.raises(BackupError, match="mails was not restored"):
        pabal.backup(new, folder)


def test_acls_can_follow_their_topics(twins, folder):
    lost, new = twins
    pabal.backup(lost, folder)
    assert "--acls --exclude '.*'" in str(pabal.restore(folder, new, topics="orders"))
    pabal.restore(folder, new, acls=True, exclude=".*")
    with pabal.Admin(new) as admin:
        assert admin.describe_acls() == [ACL]


@pytest.mark.parametrize("is_replaced", [False, True])
def test_backups_without_the_earlier_topics_push_none_out(shop, empty, folder, is_replaced):
    backups = pabal.Backups(folder)
    pabal.backup(shop, backups)
    cluster = empty if is_replaced else shop
    cluster.create_topic("orders", replace=True).write([b"other"])
    for _ in range(2):
        pabal.backup(cluster, backups, force=is_replaced)
    with pytest.raises(BackupError, match=r"any topic of backup 1 \(orders\)"):
        backups.prune(keep=1)
    assert backups.verify() == [1, 2, 3]
    assert backups.prune(keep=1, force=True) == [1, 2]


@pytest.mark.parametrize("full", [False, True])
def test_a_damaged_backup_pushes_no_good_one_out(shop, bucket, full):
    pabal.backup(shop, bucket.backups)
    shop.topic("orders").write([b"cake"])
    pabal.backup(shop, bucket.backups, full=full)
    bucket.rot(bucket.chunks()[-1])
    with pytest.raises(BackupError, match="all backups that would stay are damaged"):
        bucket.backups.prune(keep=1)
    assert bucket.backups.verify(1) == [1]
    pabal.backup(shop, bucket.backups, full=True)
    assert bucket.backups.prune(keep=2) == [1]


@pytest.fixture
def restored(folder):
    """A cluster that keeps the original of a restored topic."""
    with small_cluster(3, config={"pabal.deleted.topics.retention.ms": 3_600_000}) as cluster:
        cluster.create_topic("orders").write([b"saved"])
        pabal.backup(cluster, folder)
        cluster.topic("orders").write([b"original"])
        cluster.delete_topic("orders")
        pabal.restore(folder, cluster)
        cluster.topic("orders").write([b"restored"])
        yield cluster


def test_a_restore_hides_no_kept_copy(restored):
    with restored.admin() as admin:
        admin.undelete_topic("orders", new_name="kept")
    assert values(restored, "kept") == [b"saved", b"original"]
    assert values(restored, "orders") == [b"saved", b"restored"]


@pytest.mark.parametrize("names", [("orders", "other"), ("other", "orders")])
def test_the_original_and_its_restored_topic_are_kept_apart(restored, names):
    restored.delete_topic("orders")
    restored.wait_until(lambda: len([*restored.data_dir.glob("broker-*/*-deleted-stray")]) == 6)
    with restored.admin() as admin:
        restored.wait_until(lambda: len(admin.list_deleted_topics()) == 2)
        with pytest.raises(pabal.errors.InvalidRequestError, match="deleted 2 times"):
            admin.undelete_topic("orders")
        for topic, name in zip(admin.list_deleted_topics(), names, strict=True):
            admin.undelete_topic("orders", topic_id=topic.id, new_name=name)
    assert [values(restored, name)[1] for name in names] == [b"original", b"restored"]
