"""A topic's size, the groups that read it, and copying a group's offsets."""

import pytest

import pabal
from support.clients_world import fresh


@pytest.fixture
def connected(servers):
    with pabal.Cluster.connect(servers) as cluster:
        yield cluster


def test_the_size_is_that_of_the_segments_of_all_replicas():
    with pabal.Cluster(brokers=3) as cluster:
        orders = cluster.create_topic("orders", partitions=2)
        cluster.create_topic("orders-web").write([bytes(5000)])
        assert orders.size_bytes() == 0
        orders.write([bytes(1000)] * 6, keys=range(6))

        def on_disk(brokers):
            files = (file for broker in brokers for file in broker.directory.rglob("*.log"))
            folders = ("orders-0", "orders-1")
            return sum(file.stat().st_size for file in files if file.parent.name in folders)

        assert orders.size_bytes() == on_disk(cluster.brokers) > 18_000
        cluster.broker(2).stop()
        with pytest.warns(RuntimeWarning, match="size of orders is incomplete: broker 2"):
            assert orders.size_bytes() == on_disk(cluster.brokers[:2])


def test_a_deleted_topic_has_neither_a_size_nor_groups(cluster):
    topic = cluster.create_topic(fresh())
    topic.delete()
    for method in (topic.size_bytes, topic.groups):
        with pytest.raises(pabal.errors.UnknownTopicOrPartitionError):
            method()


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_the_groups_of_a_topic_have_an_offset_or_a_member_there(connected, protocol):
    orders, other = connected.create_topic(fresh()), connected.create_topic(fresh())
    orders.write(["tea"])
    assert orders.size_bytes() > 0
    assert orders.groups() == {}
    stopped, queue, uncommitted, elsewhere = fresh(), fresh(), fresh(), fresh()
    connected.group(stopped).reset(orders, to="earliest")
    connected.group(queue).reset(orders, to="earliest", share=True)
    connected.group(elsewhere).reset(other, to="earliest")
    settings = {"group_protocol": protocol, "enable_auto_commit": False, "since": "earliest"}
    with connected.consumer(orders, group=uncommitted, **settings) as consumer:
        assert consumer.poll(30)
        assert list(orders.groups()) == sorted([stopped, queue, uncommitted])
        assert list(other.groups()) == [elsewhere]
    assert orders.groups()[stopped].lag == 1


def test_a_group_that_the_user_may_not_describe_is_named():
    with pabal.Cluster(security=pabal.Security(tls=False, users=["alice"])) as cluster:
        orders = cluster.create_topic("orders")
        for name in ("kitchen", "secret"):
            cluster.group(name).reset(orders, to="earliest")
        cluster.allow("alice", "consume", topic="orders", group="kitchen")
        seen = pabal.Cluster.connect(**cluster.client_settings("alice")).topic("orders")
        assert list(seen.groups()) == ["kitchen"]
        with pytest.raises(pabal.errors.ClusterAuthorizationFailedError):
            seen.size_bytes()

        cluster.allow("alice", "describe", cluster=True)
        with pytest.warns(RuntimeWarning, match="whether group secret reads orders"):
            assert list(seen.groups()) == ["kitchen"]


def test_a_group_continues_where_another_has_stopped(connected):
    orders, bills = (connected.create_topic(fresh(), partitions=3) for _ in range(2))
    for topic in (orders, bills):
        topic.write(range(30), partitioner="round_robin")
    old, new = connected.group(fresh()), connected.group(fresh())
    offsets = {(orders.name, 0): 4, (orders.name, 1): 7, (bills.name, 2): 1}
    with connected.admin() as admin:
        admin.alter_group_offsets(old, offsets)
        assert new.reset(to=old, dry_run=True) == offsets
        assert new.reset(orders, to=old, partitions=[1, 2], dry_run=True) == {(orders.name, 1): 7}
        assert admin.list_group_offsets(new) == {}

        assert new.reset(bills, to=old) == {(bills.name, 2): 1}
        assert admin.reset_group_offsets(new, to=old) == offsets
        assert admin.list_group_offsets(new) == admin.list_group_offsets(old) == offsets
    with new, old:
        assert orders.read(group=new) == orders.read(group=old)


def test_a_group_without_offsets_is_not_copied(cluster):
    orders, bills = cluster.create_topic(fresh()), cluster.create_topic(fresh())
    old, new = cluster.group(fresh()), cluster.group(fresh())
    with pytest.raises(ValueError, match=f"group {old.id} has no committed offsets to copy"):
        new.reset(to=old)
    old.reset(orders, to="earliest")
    with pytest.raises(ValueError, match=f"no committed offset in {bills.name}"):
        new.reset(orders, bills, to=old)
    assert new.id not in cluster.groups()


def test_a_group_of_another_cluster_is_not_copied(cluster):
    name = fresh()
    cluster.create_topic(name)
    with pabal.Cluster() as other:
        other.group("old").reset(other.create_topic(name), to="earliest")
        with pytest.raises(ValueError, match="group old is in another cluster"):
            cluster.group(fresh()).reset(to=other.group("old"))
        assert (
            pabal.Cluster.connect(other.bootstrap_servers).group("new").reset(to=other.group("old"))
        )
