"""Groups, their members and their lag."""

import time

import pytest

import pabal
from pabal._health.groups import read_groups
from pabal._health.history import LagHistory
from pabal._health.lag import Lag
from pabal._health.layout import read_layout
from python.health.inspection import WAIT, groups_of, lag_of, write_transactions
from support.clients_world import eventually
from support.streams_member import StreamsMember, counting
from support.wire import Wire


def fill(cluster, count, size=3, **settings):
    with cluster.producer(**settings) as producer:
        producer.send_many("orders", [bytes(size)] * count, partition=0).result()


def test_markers_and_aborted_records_are_no_lag(cluster, admin):
    with cluster.producer(transactional_id="till") as producer:
        write_transactions(producer, "orders")
    eventually(lambda: admin.list_offsets("orders")["orders", 0] == 7)
    for offset in range(8):
        admin.alter_group_offsets(f"at-{offset}", {("orders", 0): offset})
    lags = [one.lag for one in groups_of(admin).groups.values()]
    assert [lag.records for lag in lags] == [3, 2, 1, 0, 0, 0, 0, 0]
    assert all(lag.is_exact for lag in lags) and lags[3] == Lag(0)


def test_records_of_an_open_transaction_are_an_upper_bound(cluster, admin):
    admin.alter_group_offsets("kitchen", {("orders", 0): 0})
    with cluster.producer(transactional_id="till") as producer:
        producer.begin_transaction()
        producer.send_many("orders", [b"tea"] * 2, partition=0).result()
        first = groups_of(admin)
        assert str(first.groups["kitchen"].lag) == "at most 2 records"
        producer.abort_transaction()
    eventually(lambda: groups_of(admin, first).groups["kitchen"].lag == Lag(0))


def test_a_large_lag_is_not_counted_but_has_an_age(cluster, admin):
    fill(cluster, 5000, size=100, batch_size=20_000)
    admin.alter_group_offsets("kitchen", {("orders", 0): 10})
    lag = lag_of(admin, "kitchen")
    assert str(lag) == "at most 4,990 records" and lag.seconds is not None


@pytest.mark.parametrize("codec", ["none", "zstd"])
def test_the_age_is_that_of_the_first_unread_record_within_a_batch(cluster, admin, codec):
    now = time.time()
    with cluster.producer(linger_ms=60_000, compression_type=codec) as producer:
        for hours in (9, 5, 7):
            producer.send("orders", b"tea", partition=0, timestamp=int(now - hours * 3600) * 1000)
        producer.flush()
    admin.alter_group_offsets("kitchen", {("orders", 0): 1})
    lag = lag_of(admin, "kitchen")
    assert (lag.records, int(lag.seconds // 3600)) == (2, 5)


def test_batches_larger_than_the_first_fetch_are_counted(cluster, admin):
    with cluster.producer() as producer:
        for partition in (0, 1, 0, 1):
            producer.send("orders", bytes(300_000), partition=partition).result()
    admin.alter_group_offsets("kitchen", {("orders", 0): 0, ("orders", 1): 0})
    assert str(lag_of(admin, "kitchen")) == "4 records"


def test_what_was_counted_is_not_fetched_again(cluster, admin):
    fill(cluster, 5)
    admin.alter_group_offsets("kitchen", {("orders", 0): 0})
    first = groups_of(admin)
    cluster.clear_requests()
    second = groups_of(admin, first)
    assert not cluster.requests("Fetch")
    fill(cluster, 2)
    third = groups_of(admin, second)
    assert str(third.groups["kitchen"].lag) == "7 records"
    assert third.history.of("kitchen")[-1].records == 7


def test_offsets_outside_the_log_give_no_negative_or_invented_lag(cluster, admin):
    fill(cluster, 10)
    admin.alter_group_offsets("late", {("orders", 0): 2})
    admin.alter_group_offsets("ahead", {("orders", 0): 2**63 - 1})
    admin.delete_records({("orders", 0): 6})
    groups = groups_of(admin).groups
    (late,), (ahead,) = groups["late"].positions, groups["ahead"].positions
    assert (late.lag.records, late.deleted) == (4, 4)
    assert ahead.lag is None and "beyond the end" in ahead.note


def test_a_deleted_topic_does_not_hide_the_others(cluster, admin):
    fill(cluster, 1)
    admin.create_topic("gone")
    admin.alter_group_offsets("kitchen", {("orders", 0): 0, ("gone", 0): 0})
    stale = read_layout(admin, WAIT)
    admin.delete_topic("gone")
    assert read_groups(admin, stale, WAIT).groups["kitchen"].topics["orders"].records == 1
    assert list(groups_of(admin).by_topic) == ["orders"]


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_members_are_described_as_by_the_call_for_one_group(cluster, admin, protocol):
    with cluster.consumer("orders", group="kitchen", group_protocol=protocol) as consumer:
        eventually(lambda: consumer.poll(timeout=0.01) or len(consumer.assignment()) == 2)
        eventually(lambda: admin.describe_group("kitchen").state == "Stable")
        group = groups_of(admin).groups["kitchen"]
        assert group.description == admin.describe_group("kitchen")
        assert [one.members for one in group.positions] == [group.description.members] * 2


def test_members_of_a_streams_group(cluster, admin):
    admin.alter_group_offsets("sums", {("orders", 0): 0})
    with Wire(int(cluster.bootstrap_servers.rpartition(":")[2])) as wire:
        member = StreamsMember(wire, "sums", "adder")
        member.join(counting("sums", "orders"))
        member.settle()
    assert groups_of(admin).groups["sums"].description == admin.describe_group("sums")


def test_a_queue_has_records_in_flight(cluster, admin):
    fill(cluster, 5)
    with cluster.queue("orders", group="cooks") as queue:
        jobs = cluster.wait_until(lambda: queue.poll(timeout=0.1, max_records=2))
        group = groups_of(admin).groups["cooks"]
        work = group.positions[0].queue
        assert (group.description.type, str(group.lag)) == ("share", "5 records")
        assert work.in_flight >= len(jobs) and work.tries == 1


def test_many_groups_take_one_request_of_each_kind(cluster, admin):
    for number in range(20):
        admin.create_topic(f"topic-{number}")
        admin.alter_group_offsets(f"group-{number}", {(f"topic-{number}", 0): 0})
    cluster.clear_requests()
    assert len(groups_of(admin).groups) == 20
    kinds = ("ListGroups", "OffsetFetch", "ListOffsets", "FindCoordinator")
    assert [len(cluster.requests(kind)) for kind in kinds] == [1, 1, 2, 0]


def test_a_user_who_may_not_read_gets_an_upper_bound_and_the_reason():
    with pabal.Cluster(security=pabal.Security(users=["viewer"])) as cluster:
        cluster.create_topic("orders")
        fill(cluster, 3)
        cluster.group("kitchen").reset("orders", to="earliest")
        cluster.group("secret").reset("orders", to="earliest")
        cluster.allow("viewer", "describe", topic="orders", group="kitchen")
        with cluster.admin(user="viewer") as admin:
            (group,) = groups_of(admin).groups.values()
    assert (str(group.lag), group.lag.seconds) == ("at most 3 records", None)
    assert group.positions[0].note == "not authorized for READ on topic orders"


def test_the_history_keeps_an_hour_in_few_samples():
    history = LagHistory()
    for second in range(0, 5000, 3):
        history = history.after(second, {"kitchen": (second, None)})
    points = history.of("kitchen")
    assert len(points) <= 330 and points[-1] == (4998, 4998, None)
    assert 3500 < points[-1].time - points[0].time <= 3600
    assert [one.time for one in points] == sorted(one.time for one in points)


def test_records_without_a_committed_offset_are_lag(cluster, admin):
    fill(cluster, 5)
    admin.alter_group_offsets("kitchen", {("orders", 1): 0})
    group = groups_of(admin).groups["kitchen"]
    assert str(group.lag) == "5 records"
    assert [one.committed for one in group.positions] == [None, 0]


def test_a_compacted_topic_has_fewer_records_than_offsets(cluster, admin):
    admin.create_topic("prices", config={"cleanup.policy": "compact", "segment.ms": 1000})
    with cluster.producer() as producer:
        for _ in range(3):
            producer.send_many("prices", [b"1"] * 4, keys=[b"tea"] * 4).result()
            cluster.clock.advance(minutes=5)
    admin.alter_group_offsets("kitchen", {("prices", 0): 1})
    eventually(lambda: lag_of(admin, "kitchen")[:2] == (5, True))
