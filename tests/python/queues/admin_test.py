"""Admin and Group with share groups, on pabal and on Apache Kafka."""

import pytest

import pabal
import pabal.aio
from pabal import errors
from pabal.admin._reset import Shift
from support.clients_world import eventually, fresh
from support.share_workers import busy_group, take, worker


@pytest.fixture
def admin(servers):
    with pabal.Admin(servers) as admin:
        yield admin


@pytest.fixture
def topic(servers, admin):
    """A topic with five records in each of two partitions."""
    name = fresh()
    admin.create_topic(name, 2)
    with pabal.Producer(servers) as producer:
        for number in range(10):
            producer.send(name, b"job", partition=number % 2)
    return name


def test_a_share_group_is_listed_and_described(servers, admin, topic):
    group = fresh("group")
    with worker(servers, group, "first", topic) as first:
        assert (group, "share", "Stable") in [(g.id, g.type, g.state) for g in admin.list_groups()]
        described = admin.describe_group(group)
        assert (described.type, described.state, described.assignor) == (
            "share",
            "Stable",
            "simple",
        )
        (member,) = described.members
        assert (member.id, member.instance_id, member.host) == ("first", None, "127.0.0.1")
        assert member.assignment == ((topic, 0), (topic, 1))
        # The group has no position before its first fetch.
        assert admin.list_group_offsets(group) == {}
        found = [(one.committed, one.end, one.lag) for one in admin.group(group).partitions()]
        assert found == [(None, 5, None)] * 2
        first.leave()
    assert admin.group(group).state == "Empty"


def test_finished_records_after_the_start_offset_are_no_lag(servers, admin):
    with busy_group(servers) as (name, _):
        group = admin.group(name)
        assert admin.list_group_offsets(name) == {(name, 0): 1}
        assert group.lag == 8
        busy = group.partitions()[0]
        assert (busy.committed, busy.end, busy.lag) == (1, 10, 8)
        assert [member.id for member in busy.members] == ["first"]
        assert f"{name}-0: start 1, log end 10, lag 8, " in group.summary()
        assert "in flight" in group._repr_html_()


def test_records_in_flight_and_tries_are_counted(servers, admin, request):
    with busy_group(servers) as (name, _):
        busy = admin.group(name).partitions()[0]
    if "kafka" in request.node.callspec.id:  # It stores no acquisitions.
        assert (busy.in_flight, busy.retrying, busy.tries) == (None, 2, 1)
        assert "only by pabal's brokers" in busy.note
    else:
        assert (busy.in_flight, busy.retrying, busy.tries, busy.note) == (3, 1, 2, "")


def test_a_group_with_members_cannot_be_changed(servers, admin):
    with busy_group(servers) as (name, _):
        for change in (
            lambda: admin.alter_group_offsets(name, {(name, 0): 0}),
            lambda: admin.group(name).reset(to="earliest"),
            lambda: admin.delete_group_offsets(name, [(name, 0)]),
            lambda: admin.delete_group(name),
        ):
            with pytest.raises(errors.NonEmptyGroupError, match=r"still has members|not empty"):
                change()
        assert admin.list_group_offsets(name) == {(name, 0): 1}


def test_a_reset_delivers_finished_records_again(servers, admin):
    with busy_group(servers) as (name, member):
        member.leave()
    assert admin.reset_group_offsets(name, to=Shift(2), dry_run=True) == {(name, 0): 3}
    assert admin.list_group_offsets(name) == {(name, 0): 1}
    assert admin.reset_group_offsets(name, to=Shift(2)) == {(name, 0): 3}
    assert admin.group(name).type == "share"
    with worker(servers, name, "second", name) as member:
        assert take(member, 2) == [[3, 4, 1]]


def test_a_new_group_is_a_share_group_on_request(admin, topic):
    shared, plain = fresh("group"), fresh("group")
    assert admin.group(shared).reset(topic, to=2, share=True) == {(topic, 0): 2, (topic, 1): 2}
    admin.alter_group_offsets(shared, {(topic, 1): 4})
    assert admin.list_group_offsets(shared) == {(topic, 0): 2, (topic, 1): 4}
    assert (admin.group(shared).type, admin.group(shared).lag) == ("share", 4)
    admin.alter_group_offsets(plain, {(topic, 0): 1})
    with pytest.raises(errors.GroupIdNotFoundError, match=f"group {plain} is not a share group"):
        admin.alter_group_offsets(plain, {(topic, 0): 2}, share=True)
    assert admin.list_group_offsets(plain) == {(topic, 0): 1}


def test_an_unknown_partition_changes_nothing(admin, topic):
    group = fresh("group")
    with pytest.raises(errors.UnknownTopicOrPartitionError, match=f"no partition {topic}-9"):
        admin.alter_group_offsets(group, {(topic, 0): 0, (topic, 9): 0}, share=True)
    assert admin.list_group_offsets(group) == {}


def test_offsets_are_deleted_for_whole_topics(admin, topic):
    group, other = fresh("group"), fresh()
    admin.create_topic(other)
    admin.alter_group_offsets(group, {(topic, 0): 1, (topic, 1): 2, (other, 0): 0}, share=True)
    with pytest.raises(ValueError, match=f"whole topics: add partition 1 of {topic}"):
        admin.delete_group_offsets(group, [(other, 0), (topic, 0)])
    assert len(admin.list_group_offsets(group)) == 3
    for _ in range(2):
        admin.delete_group_offsets(group, [(topic, 0), (topic, 1)])
        assert admin.list_group_offsets(group) == {(other, 0): 0}
    admin.delete_group(group)
    assert admin.list_group_offsets(group) == {}
    with pytest.raises(errors.GroupIdNotFoundError, match=f"there is no group {group}"):
        admin.delete_group_offsets(group, [(other, 0)])


def test_a_deleted_topic_leaves_a_group_whose_member_still_has_it(servers, admin):
    with busy_group(servers) as (name, _):
        group = admin.group(name)
        admin.delete_topic(name)
        eventually(lambda: group.partitions() == ())
        assert group.lag == 0


async def test_asyncio_has_the_same_calls(servers, topic):
    group = fresh("group")
    async with pabal.aio.Admin(servers) as admin:
        await admin.alter_group_offsets(group, {(topic, 0): 3}, share=True)
        assert (await admin.describe_group(group)).type == "share"
        assert await admin.list_group_offsets(group) == {(topic, 0): 3}


def test_each_right_shows_more_figures():
    with pabal.Cluster(security=pabal.Security(users=["ann"])) as cluster:
        cluster.create_topic("mails")
        with cluster.producer() as producer:
            producer.send_many("mails", [b"to ann", b"to bob"]).result()
        with cluster.queue("mails", group="senders") as queue, cluster.admin(user="ann") as admin:
            queue.poll(timeout=20)[0].release()
            queue.flush()
            group = admin.group("senders")
            with pytest.raises(errors.GroupAuthorizationFailedError, match="DESCRIBE on group"):
                group.partitions()
            cluster.allow("ann", "describe", group="senders", topic="mails")
            (found,) = group.partitions()
            assert (found.lag, found.in_flight, found.retrying, found.tries) == (2, *[None] * 3)
            assert "not authorized for CLUSTER_ACTION on the cluster" in found.note
            cluster.allow("ann", "cluster_action", cluster=True)
            (found,) = group.partitions()
            assert (found.in_flight, found.retrying, found.tries) == (None, 1, 1)
            cluster.allow("ann", "describe_configs", cluster=True)
            (found,) = group.partitions()
            assert (found.in_flight, found.retrying, found.tries, found.note) == (1, 1, 1, "")


def test_the_figures_come_from_all_leaders_and_outlast_one():
    with pabal.Cluster(brokers=3) as cluster:
        cluster.create_topic("mails", partitions=6)
        with cluster.producer() as producer:
            for partition in range(6):
                producer.send("mails", b"job", partition=partition)
        group = cluster.group("senders")
        with cluster.queue("mails", group="senders") as queue:
            jobs = []
            eventually(lambda: jobs.extend(queue.poll()) or len(jobs) == 6)
            assert [one.in_flight for one in group.partitions()] == [1] * 6
            for job in jobs[:2]:
                job.accept()
            assert queue.flush()
        cluster.broker(group.coordinator).kill()
        assert group.lag == 4


def test_members_can_be_expelled(cluster):
    with busy_group(cluster.bootstrap_servers) as (name, _):
        with pytest.raises(ValueError, match=f"cannot rebalance the share group {name}"):
            cluster.rebalance(name)
        assert cluster.expel(name) == 1
        assert cluster.group(name).state == "Empty"
