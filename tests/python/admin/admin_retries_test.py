"""The one loop of the admin client: what it repeats, for whom, and which error it reports."""

import pytest

import pabal
from pabal import errors
from pabal._client import requests
from pabal.admin._admin import client_of

ENDS = {("orders", 0): 10, ("orders", 1): 10}


@pytest.fixture
def cluster():
    with pabal.Cluster() as running:
        running.create_topic("orders", 2)
        with running.producer() as producer:
            for partition in range(2):
                producer.send_many("orders", [b"tea"] * 10, partition=partition)
        yield running


@pytest.fixture
def admin(cluster):
    with cluster.admin() as client:
        yield client


@pytest.mark.parametrize(
    "error",
    [
        "NotLeaderOrFollower",
        "UnknownTopicOrPartition",
        "OffsetNotAvailable",
        "LeaderNotAvailable",
        "ReplicaNotAvailable",
    ],
)
def test_offsets_are_asked_for_again_while_the_leader_changes(cluster, admin, error):
    cluster.fail("ListOffsets", error=error, times=3)
    assert admin.list_offsets("orders") == ENDS
    assert len(cluster.requests("ListOffsets")) == 4


def test_offsets_are_asked_for_again_when_the_connection_breaks(cluster, admin):
    cluster.lose_response("ListOffsets", times=2)
    assert admin.list_offsets("orders") == ENDS
    assert len(cluster.requests("ListOffsets")) == 3


def test_a_timeout_reports_the_last_error_and_who_gave_it(cluster, admin):
    cluster.fail("ListOffsets", error="OffsetNotAvailable")
    with pytest.raises(errors.OffsetNotAvailableError, match=r"broker 0 at .* for orders-0: "):
        admin.list_offsets("orders", timeout=1)


def test_a_permanent_error_is_not_retried(cluster, admin):
    for name in ("ListOffsets", "DeleteRecords"):
        cluster.fail(name, error="TopicAuthorizationFailed")
    with pytest.raises(errors.TopicAuthorizationFailedError, match="DESCRIBE on topic orders"):
        admin.list_offsets("orders")
    with pytest.raises(errors.TopicAuthorizationFailedError, match="DELETE on topic orders"):
        admin.delete_records(ENDS)
    assert len(cluster.requests("ListOffsets") + cluster.requests("DeleteRecords")) == 2


def test_only_the_failed_partitions_are_asked_about_again(cluster, admin):
    cluster.fail("DeleteRecords", error="NotLeaderOrFollower", partition=1, times=3)
    starts = {("orders", 0): 7, ("orders", 1): 8}
    assert admin.delete_records(starts) == starts
    asked = [sorted(one.offsets) for one in cluster.requests("DeleteRecords")]
    assert asked == [list(starts)] + [[("orders", 1)]] * 3


@pytest.mark.parametrize(
    ("request_name", "call"),
    [
        ("FindCoordinator", lambda admin: admin.list_group_offsets("kitchen")),
        ("OffsetFetch", lambda admin: admin.list_offsets_by_group(["kitchen", "bar"])),
        ("OffsetCommit", lambda admin: admin.alter_group_offsets("kitchen", ENDS)),
        ("OffsetDelete", lambda admin: admin.delete_group_offsets("kitchen", ENDS)),
        ("DescribeGroups", lambda admin: admin.describe_group("kitchen")),
        ("DeleteGroups", lambda admin: admin.delete_group("kitchen")),
        ("ListGroups", lambda admin: admin.list_groups()),
        ("ListTransactions", lambda admin: admin.list_transactions()),
    ],
)
def test_a_coordinator_is_awaited(cluster, admin, request_name, call):
    admin.alter_group_offsets("kitchen", ENDS)
    cluster.clear_requests()
    cluster.fail(request_name, error="CoordinatorNotAvailable", times=2)
    call(admin)
    assert [one.outcome == "ok" for one in cluster.requests(request_name)] == [False, False, True]


def test_a_view_without_retries_returns_the_rest(cluster, admin):
    cluster.fail("ListOffsets", error="NotLeaderOrFollower", partition=1)
    results = requests.offsets.spans(client_of(admin).without_retries(30), ENDS)
    assert (results.found, list(results.errors)) == ({("orders", 0): (0, 10)}, [("orders", 1)])


def test_pages_of_partitions_are_followed(cluster, admin, monkeypatch):
    monkeypatch.setattr(requests.topics, "_PAGE_PARTITIONS", 3)
    admin.create_topic("bills", 8)
    assert list(requests.topics.eligible_leaders(client_of(admin), "bills")) == list(range(8))
    assert len(cluster.requests("DescribeTopicPartitions")) == 3


@pytest.mark.parametrize("share", [False, True])
def test_no_offset_is_stored_if_a_partition_does_not_exist(admin, share):
    with pytest.raises(errors.UnknownTopicOrPartitionError, match="no partition orders-9"):
        admin.alter_group_offsets("kitchen", {("orders", 0): 1, ("orders", 9): 1}, share=share)
    assert admin.list_group_offsets("kitchen") == {}


def test_offsets_that_cannot_be_deleted_are_named(admin):
    admin.alter_group_offsets("kitchen", ENDS)
    with pytest.raises(errors.UnknownTopicOrPartitionError, match="no partition ordres-0"):
        admin.delete_group_offsets("kitchen", [("ordres", 0)])


@pytest.mark.parametrize("name", ["state", "lag"])
def test_the_properties_of_a_group_have_the_clients_timeout(cluster, admin, name):
    admin.alter_group_offsets("kitchen", ENDS)
    # So many attempts take about ten seconds, after which the request would succeed.
    cluster.fail("DescribeGroups", error="CoordinatorLoadInProgress", times=100)
    with cluster.admin(default_api_timeout_ms=100) as hasty, pytest.raises(errors.KafkaError):
        getattr(hasty.group("kitchen"), name)
