"""Advertised addresses that lead to another node or cluster, for a while or for good."""

from contextlib import suppress
from itertools import islice

import pytest

import pabal
from support.kafka import free_ports
from support.port_forward import PortForward
from support.server_processes import PATIENCE, Servers, start


@pytest.fixture
def other():
    with pabal.Cluster() as cluster:
        cluster.create_topic("orders", partitions=2)
        yield cluster


@pytest.fixture
def brokers(tmp_path):
    """Two brokers, each behind its `forward`. Broker N has partition N of `orders`."""
    with Servers(tmp_path) as stack:
        servers = stack.cluster("broker,controller", "broker")
        for server in servers:
            server.forward = stack.enter_context(PortForward(server.address))
            server.properties["advertised.listeners"] = f"PLAINTEXT://{server.forward.address}"
        start(*servers)
        with pabal.Admin(servers[0].address) as admin:
            admin.create_topic("orders", replicas=[[0], [1]])
        yield servers


@pytest.mark.parametrize("was_connected", [True, False])
@pytest.mark.parametrize("heir", ["node", "cluster"])
def test_a_producer_waits_for_the_right_broker(brokers, other, heir, was_connected):
    wrong = brokers[1].address if heir == "node" else other.bootstrap_servers
    forward = brokers[0].forward
    with pabal.Producer(brokers[1].address) as producer:
        producer.send("orders", "before", partition=0 if was_connected else 1).result()
        forward.move(wrong)
        sent = producer.send("orders", "during", partition=0)
        forward.await_connection()
        forward.target = brokers[0].address
        assert sent.result(PATIENCE).offset == int(was_connected)
    assert other.topic("orders").read().values == []


def test_a_login_that_only_the_wrong_server_demands_fails_no_record(brokers):
    forward = brokers[0].forward
    with (
        pabal.Cluster(security=pabal.Security(tls=False, users=["till"])) as secured,
        pabal.Producer(brokers[1].address) as producer,
    ):
        producer.send("orders", "before", partition=0).result()
        forward.move(secured.bootstrap_servers)
        sent = producer.send("orders", "during", partition=0)
        # One attempt takes two connections: the second asks why the first was closed.
        secured.wait_until(lambda: forward.targets_reached.count(forward.target) > 2)
        forward.target = brokers[0].address
        assert sent.result(PATIENCE).offset == 1


def test_a_consumer_reads_nothing_of_another_cluster(brokers, other):
    with other.producer() as producer:
        producer.send("orders", "foreign", partition=0)
    with pabal.Producer(brokers[0].address) as producer:
        producer.send("orders", "own", partition=0)
    forward = brokers[0].forward
    forward.move(other.bootstrap_servers)
    with pabal.Consumer(
        "orders", bootstrap_servers=brokers[1].address, auto_offset_reset="earliest"
    ) as consumer:
        while other.bootstrap_servers not in forward.targets_reached:
            assert not consumer.poll(0.05)
        forward.target = brokers[0].address
        assert [record.value for record in consumer.poll(PATIENCE)] == [b"own"]


def test_an_admin_stays_while_its_cluster_answers(brokers, other, caplog):
    with pabal.Admin([broker.forward.address for broker in brokers]) as admin:
        admin.list_topics()
        brokers[0].forward.move(brokers[0].address)
        brokers[1].forward.move(other.bootstrap_servers)
        admin.delete_topic("orders")
    with other.admin() as admin:
        assert admin.list_topics() == ["orders"]
    assert "this client stays with its own" in caplog.text


def test_an_admin_stays_when_the_address_of_its_first_broker_is_reused(brokers, other):
    other.create_topic("foreign")
    with pabal.Admin(brokers[1].forward.address) as admin:
        admin.list_topics()
        brokers[1].forward.move(other.bootstrap_servers)
        assert "foreign" not in admin.list_topics()


def test_an_admin_follows_a_port_forward_although_its_cluster_answers(other, caplog):
    with (
        pabal.Cluster() as first,
        PortForward(first.bootstrap_servers) as forward,
        pabal.Admin(forward.address) as admin,
    ):
        assert admin.list_topics() == []
        forward.move(other.bootstrap_servers)
        assert admin.list_topics() == ["orders"]
    assert f"following {forward.address} from cluster" in caplog.text


def test_only_a_bootstrap_address_is_followed(brokers, other):
    with pabal.Admin(brokers[1].address) as admin:
        admin.list_topics()
        for broker in brokers:
            broker.kill()
            broker.forward.move(other.bootstrap_servers)
        with pytest.raises(pabal.errors.BrokerNotAvailableError, match="leads to another cluster"):
            admin.list_topics()


def test_one_port_forward_may_stand_for_all_brokers(brokers, caplog):
    brokers[1].forward.move(brokers[0].address)
    with pabal.Admin(brokers[0].forward.address) as admin:
        assert not admin.list_groups()
    assert f"{brokers[1].forward.address} leads to another broker than 1" in caplog.text


@pytest.mark.parametrize("host", ["127.0.0.1", "localhost"])
def test_a_replaced_cluster_is_followed_at_once_with_a_warning(host, caplog):
    (port,) = free_ports(1)
    with pabal.Cluster(port=port):
        admin = pabal.Admin(f"{host}:{port}")
        admin.create_topic("orders")
    with pabal.Cluster(port=port), admin:
        assert admin.list_topics() == []
    assert f"following {host}:{port} from cluster" in caplog.text


@pytest.mark.parametrize("group", [None, "billing"])
@pytest.mark.parametrize("assigns", [False, True])
def test_a_consumer_takes_no_position_along_to_a_new_cluster(group, assigns):
    (port,) = free_ports(1)
    with pabal.Cluster(port=port) as old:
        old.create_topic("orders").write(["old"] * 3)
        consumer = pabal.Consumer(f"127.0.0.1:{port}", group=group, since="earliest")
        consumer.assign([("orders", 0)]) if assigns else consumer.subscribe("orders")
        assert len(list(islice(consumer, 3))) == 3
    with pabal.Cluster(port=port) as new, consumer:
        new.create_topic("orders").write(["new"] * 5)
        assert [record.offset for record in consumer.poll(PATIENCE, limit=1)] == [0]


@pytest.mark.parametrize(("assigns", "like_kafka"), [(False, True), (True, True), (True, "3.9")])
@pytest.mark.parametrize("commits", [False, True])
def test_a_consumer_commits_no_old_position_in_a_new_cluster(assigns, like_kafka, commits):
    (port,) = free_ports(1)
    with pabal.Cluster(port=port, like_kafka=like_kafka) as old:
        old.create_topic("orders").write(["old"] * 3)
        consumer = pabal.Consumer(f"127.0.0.1:{port}", group="billing")
        consumer.assign([("orders", 0)]) if assigns else consumer.subscribe("orders")
        assert len(list(islice(consumer, 3))) == 3
    with pabal.Cluster(port=port, like_kafka=like_kafka) as new:
        new.create_topic("orders").write(["new"] * 5)
        with suppress(pabal.errors.KafkaError), consumer:
            if commits:
                consumer.commit()
        with new.admin() as admin:
            assert not admin.list_group_offsets("billing")


def test_the_check_takes_none_of_the_time_for_connecting(other):
    limits = {"socket_connection_setup_timeout_ms": 1500, "delivery_timeout_ms": 40_000}
    with (
        other.delay_response("ApiVersions", 0.8, client_id="till"),
        other.producer(client_id="till", **limits) as producer,
    ):
        assert producer.send("orders", "tea").result().offset == 0


def test_a_check_whose_response_is_lost_fails_no_call(other):
    with (
        other.lose_response("Metadata", client_id="operator"),
        pabal.Admin(other.bootstrap_servers, client_id="operator") as admin,
    ):
        assert admin.describe_configs("topic", "orders")["cleanup.policy"].value == "delete"
