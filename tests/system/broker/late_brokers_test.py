"""The topics of the coordinators, when clients come before all brokers are there."""

import pytest

import pabal
from support.clients_world import eventually
from support.server_processes import Servers, start
from support.wire import Wire

BOTH = "broker,controller"
INTERNAL = ("__consumer_offsets", "__transaction_state")
FEW_PARTITIONS = {"offsets.topic.num.partitions": "6", "transaction.state.log.num.partitions": "6"}


def use_coordinators(address, offset):
    with pabal.Admin(address) as admin:
        if "orders" not in admin.list_topics():
            admin.create_topic("orders")
        admin.alter_group_offsets("kitchen", {("orders", 0): offset})
    with pabal.Producer(address, transactional_id="copier") as producer, producer.transaction():
        producer.send("orders", b"tea")


def wire_to(cluster):
    return Wire(int(cluster.bootstrap_servers.rpartition(":")[2]))


def internal_partitions(admin):
    return [each for topic in INTERNAL for each in admin.describe_topic(topic).partitions]


@pytest.mark.parametrize(
    ("roles", "early", "warns"),
    [
        pytest.param(["controller", "broker", "broker", "broker"], 2, True, id="separate"),
        pytest.param([BOTH, "broker", "broker"], 1, False, id="a single server grows"),
    ],
)
def test_late_brokers_get_their_replicas(tmp_path, roles, early, warns):
    with Servers(tmp_path) as world:
        servers = world.cluster(*roles, settings=FEW_PARTITIONS)
        start(*servers[:early])
        first = servers[early - 1]
        use_coordinators(first.address, 7)
        logs = "".join(server.process.log_tail(1 << 20) for server in servers[:early])
        assert ("lacks replicas until more brokers register" in logs) == warns

        start(*servers[early:])
        with pabal.Admin(servers[-1].address) as admin:
            eventually(lambda: all(len(each.isr) == 3 for each in internal_partitions(admin)))
            assert len({each.replicas[0] for each in internal_partitions(admin)}) == 3
            if warns:  # The only voter of the other cluster cannot go.
                first.kill()
            eventually(lambda: admin.list_group_offsets("kitchen") == {("orders", 0): 7})


@pytest.mark.parametrize(
    "roles", [[BOTH] * 3, ["controller"] * 3 + ["broker"] * 3], ids=["combined", "separate"]
)
def test_a_cluster_with_three_voters_waits_for_its_third_broker(tmp_path, roles):
    with Servers(tmp_path) as world:
        *early, late = world.cluster(*roles, settings=FEW_PARTITIONS)
        start(*early)
        with Wire(early[-1].process.port) as wire:
            answers = [wire.ask("find_coordinator", 3, key="k", key_type=kind) for kind in (0, 1)]
        assert {answer["error_code"] for answer in answers} == {"coordinator_not_available"}
        start(late)
        use_coordinators(late.address, 7)
        with pabal.Admin(late.address) as admin:
            assert {len(each.replicas) for each in internal_partitions(admin)} == {3}


def test_a_replication_factor_that_was_set_is_kept(tmp_path):
    settings = {**FEW_PARTITIONS, "offsets.topic.replication.factor": "1"}
    with Servers(tmp_path) as world:
        first, second = world.cluster(BOTH, "broker", settings=settings)
        start(first)
        use_coordinators(first.address, 7)
        start(second)
        with pabal.Admin(first.address) as admin:
            eventually(lambda: len(internal_partitions(admin)[-1].isr) == 2)
            assert len(internal_partitions(admin)[0].replicas) == 1


def test_clients_are_told_why_there_is_no_coordinator():
    with (
        pabal.Cluster(config={"offsets.topic.replication.factor": 3}) as cluster,
        wire_to(cluster) as wire,
    ):
        answer = wire.ask("find_coordinator", 3, key="kitchen")
    assert answer["error_code"] == "coordinator_not_available"
    assert "or lower offsets.topic.replication.factor" in answer["error_message"]


@pytest.mark.parametrize("shards", [1, 3])
def test_offsets_join_a_transaction_before_any_group_exists(shards):
    with (
        pabal.Cluster(config={"pabal.shards": shards}) as cluster,
        wire_to(cluster) as wire,
    ):

        def once_served(api, **fields):
            answers = []
            eventually(
                lambda: (
                    answers.append(wire.ask(api, 3, **fields))
                    or answers[-1]["error_code"] == "none"
                )
            )
            return answers[-1]

        once_served("find_coordinator", key="copier", key_type=1)
        producer = once_served(
            "init_producer_id", transactional_id="copier", transaction_timeout=10_000
        )
        once_served(
            "add_offsets_to_txn",
            transactional_id="copier",
            producer_id=producer["producer_id"],
            producer_epoch=producer["producer_epoch"],
            group_id="kitchen",
        )
        with cluster.admin() as admin:
            assert len(admin.describe_topic("__consumer_offsets").partitions) == 50
