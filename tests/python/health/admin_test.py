"""The calls of `pabal.Admin` for many groups, and for transactions."""

import pytest

import pabal
from pabal import errors
from pabal._health.layout import read_layout
from pabal._health.transactions import read_transactions
from python.health.inspection import WAIT, findings, groups_of, write_transactions
from support.clients_world import eventually


def test_offsets_of_many_groups_take_one_request(cluster, admin):
    admin.alter_group_offsets("kitchen", {("orders", 0): 7})
    admin.alter_group_offsets("bar", {("orders", 1): 8})
    admin.alter_group_offsets("cooks", {("orders", 1): 0}, share=True)
    cluster.clear_requests()
    assert admin.list_offsets_by_group(["kitchen", "bar", "cooks"]) == {
        "kitchen": {("orders", 0): 7},
        "bar": {("orders", 1): 8},
        "cooks": {("orders", 1): 0},
    }
    assert len(cluster.requests("OffsetFetch")) == 1


def test_mistakes_are_named(admin):
    with pytest.raises(errors.TransactionalIdNotFoundError, match="no transactional id till"):
        admin.describe_transactions(["till"])
    with pytest.raises(ValueError, match="a state must be one of Empty, Ongoing"):
        admin.list_transactions(states=["open"])
    with pytest.raises(errors.UnknownTopicOrPartitionError, match="orders has no partition 2"):
        admin.describe_producers([("orders", 2)])
    with pytest.raises(errors.UnknownTopicOrPartitionError, match="there is no topic mails"):
        admin.describe_producers([("mails", 0)])
    for call in (admin.describe_transactions, admin.list_offsets_by_group):
        with pytest.raises(TypeError):
            call("till")
    assert admin.list_topics(internal=True) == ["orders"]


@pytest.fixture
def servers(request):
    return request.getfixturevalue(request.param).bootstrap_servers


KAFKAS = [pytest.param(name, marks=pytest.mark.reference) for name in ("kafka_broker", "old_kafka")]


@pytest.mark.parametrize("servers", ["cluster", *KAFKAS], indirect=True)
def test_lag_and_transactions(servers, request):
    is_old = request.node.callspec.params["servers"] == "old_kafka"
    with pabal.Admin(servers) as admin, pabal.Producer(servers, transactional_id="health") as till:
        admin.create_topic("health")
        write_transactions(till, "health")
        eventually(lambda: admin.list_offsets("health")["health", 0] == 7)
        admin.alter_group_offsets("health-early", {("health", 0): 1})
        admin.alter_group_offsets("health-done", {("health", 0): 3})
        lags = {one.id: str(one.lag) for one in groups_of(admin).by_topic["health"]}
        assert lags == {"health-done": "0 records", "health-early": "2 records"}
        unchecked = [name for name, one in findings(admin).items() if one.severity == "unchecked"]
        assert unchecked == (["transactions"] if is_old else [])
        if is_old:
            with pytest.raises(errors.UnsupportedVersionError, match=r"Kafka 3\.0"):
                admin.list_transactions()
            return
        with till.transaction():
            till.send("health", b"tea").result()
            described = admin.describe_transactions(["health"])["health"]
            assert (described.state, described.partitions) == ("Ongoing", (("health", 0),))
            assert "health" in [one.id for one in admin.list_transactions(states=["Ongoing"])]
            (state,) = admin.describe_producers([("health", 0)])["health", 0]
            assert (state.producer_id, state.transaction_start) == (described.producer_id, 7)
            found = read_transactions(admin, read_layout(admin, WAIT), WAIT).open
            assert [one.holds for one in found if one.name == "health"] == [
                ((("health", 0), 7, 8),)
            ]
