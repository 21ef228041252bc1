"""A script moves to a running cluster by changing one line."""

import gc
import inspect
import os
import re
from annotationlib import Format
from collections.abc import Iterator

import confluent_kafka
import pytest

import pabal
from pabal import errors
from pabal.cluster import ConnectedCluster
from support.clients_world import PATIENCE, fresh
from support.kafka import free_ports

# What needs the brokers' processes, files, keys or faults, or would disturb a real cluster.
OWNED = {
    *("connect", "data_dir", "like_kafka", "clock", "listeners", "start", "rack", "racks"),
    *("add_broker", "remove_broker", "add_controller", "remove_controller"),
    *("controller", "controllers", "renew_certificate", "expire_certificate"),
    *("application", "timeline", "requests", "clear_requests", "faults", "heal", "before", "after"),
    *("fail", "lose_response", "delay_response", "shorten_fetches", "fill_disk"),
    *("disconnect", "cut_clients", "delay_clients", "partition", "delay"),
    *("rebalance", "expel", "fence", "time_out_transaction"),
    *("move_coordinator", "move_leader", "crash_leader", "stall_disk", "delay_disk"),
}


@pytest.fixture
def connected(servers: str) -> Iterator[ConnectedCluster]:
    with pabal.Cluster.connect(servers) as opened:
        yield opened


@pytest.fixture(scope="module")
def secured() -> Iterator[pabal.Cluster]:
    with pabal.Cluster(security=pabal.Security(users={"alice": "secret"})) as running:
        yield running


def parameters_of(method):
    return inspect.signature(method, annotation_format=Format.STRING).parameters


def test_each_member_has_the_same_arguments_or_is_refused_by_name(cluster: pabal.Cluster) -> None:
    with pabal.Cluster.connect(cluster) as connected:
        for name, member in inspect.getmembers(pabal.Cluster):
            if name in OWNED:
                with pytest.raises(AttributeError, match=rf"Cluster\.{name} needs brokers that"):
                    getattr(connected, name)
            elif isinstance(member, property):
                assert type(getattr(connected, name)) is type(getattr(cluster, name))
            elif not name.startswith("_"):
                assert parameters_of(getattr(ConnectedCluster, name)) == parameters_of(member)
        with pytest.raises(AttributeError, match=re.escape("write cluster.topics()")):
            connected.list_topics()


def test_brokers_can_be_seen_but_not_controlled(connected: ConnectedCluster) -> None:
    leader = connected.create_topic(fresh()).leader(0)
    assert connected.brokers == (leader,) == (connected.broker(leader.id),)
    assert (leader.address, leader.is_running) == (connected.bootstrap_servers, True)
    with pytest.raises(AttributeError, match=r"Broker\.kill needs brokers that"):
        leader.kill()
    assert leader.address in connected._repr_html_()
    with pytest.raises(IndexError, match="no running broker 9"):
        connected.broker(9)


def test_a_change_of_topics_is_visible_at_once(connected: ConnectedCluster) -> None:
    name = fresh()
    for _ in range(3):
        assert connected.create_topic(name).id == connected.topics()[name].id
        connected.delete_topic(name)
        assert name not in connected.topics()


def test_closing_closes_the_clients_and_deletes_nothing(servers: str) -> None:
    name, group, program_id = fresh(), fresh(), fresh()
    with pabal.Cluster.connect(servers) as connected:
        topic = connected.create_topic(name)
        topic.write(["tea"])
        consumer, admin = connected.consumer(topic, group=group), connected.admin()
        assert len(list(consumer.read())) == 1
        program = connected.streams(program_id)
        program.stream(topic, str).to(fresh())
        program.start().wait_until_caught_up()
        producer = connected.producer(linger="20s")
        producer.send(topic, "coffee")
    assert all("closed" in repr(one) for one in (connected, consumer, producer, admin))
    for call in (connected.producer, connected.topics, topic.read, lambda: pabal.Admin(connected)):
        with pytest.raises(RuntimeError, match="the cluster is closed"):
            call()
    connected.close()
    with pabal.Cluster.connect(servers) as again:
        assert again.topic(name).read().values == ["tea", "coffee"]
        assert again.group(group).lag == 1
        assert again.group(group).members == again.group(program_id).members == ()


def test_an_exception_leaves_its_record_unfinished(cluster: pabal.Cluster) -> None:
    topic, group = cluster.create_topic(fresh()), fresh()
    topic.write(["1", "two", "3"])
    connected = pabal.Cluster.connect(cluster)
    consumer = connected.consumer(topic, group=group)
    with pytest.raises(ValueError, match="two"), connected:
        sum(int(record.value) for record in consumer.read())
    assert cluster.group(group).lag == 2


def test_a_lost_record_is_raised_after_everything_is_closed(cluster: pabal.Cluster) -> None:
    connected = pabal.Cluster.connect(cluster)
    topic = connected.create_topic(fresh(), config={"max.message.bytes": 100})
    producers = [connected.producer(), connected.producer()]
    for producer in producers:
        producer.send(topic, os.urandom(1000))
    with pytest.raises(errors.KafkaError):
        connected.close()
    assert all("closed" in repr(one) for one in (connected, *producers))


def test_a_topic_outlives_the_variable_of_its_cluster(cluster: pabal.Cluster) -> None:
    topic = pabal.Cluster.connect(cluster.bootstrap_servers).create_topic(fresh())
    gc.collect()
    assert topic.write(["tea"]) == len(topic) == 1


def test_a_wrong_address_or_login_fails_at_once(secured: pabal.Cluster) -> None:
    address = f"127.0.0.1:{free_ports(1)[0]}"
    with pytest.raises(errors.KafkaError, match=address):
        pabal.Cluster.connect(address)
    with pytest.raises(errors.SaslAuthenticationFailedError):
        pabal.Cluster.connect(secured, username="alice", password="wrong")
    with pytest.raises(TypeError, match="did you mean username"):
        pabal.Cluster.connect(address, usernme="alice")


def test_the_login_reaches_every_client_and_service(secured: pabal.Cluster) -> None:
    with pabal.Cluster.connect(**secured.client_settings(), client_id="script") as connected:
        topic = connected.create_topic(fresh())
        foreign = confluent_kafka.Producer(connected.client_settings(library="librdkafka"))
        foreign.produce(topic.name, b"tea")
        assert foreign.flush(PATIENCE) == 0
        assert connected.queue(topic, group=fresh()).poll(PATIENCE)[0].value == b"tea"
        assert list(connected.streams(fresh()).stream(topic, str).head()) == ["tea"]
        assert connected.worker().statuses() == {}
        assert not connected.balance().moves
        registry, file = connected.registry(), connected.client_properties()
        assert file.read_text() == secured.client_properties().read_text()
        with pabal.Cluster() as tokyo, pabal.Cluster.connect(tokyo) as copy:
            copy.link(connected, topics=topic).wait_until_in_sync()
            assert copy.topic(topic).read().values == ["tea"]
    assert registry.is_closed
    assert not file.exists()


def test_users_and_their_rights(secured: pabal.Cluster) -> None:
    with pabal.Cluster.connect(secured) as connected:
        topic = connected.create_topic(fresh())
        connected.add_user("bob")
        bob = connected.admin(user="bob")
        rules = connected.allow("bob", "describe", topic=topic)
        assert bob.list_topics() == [topic.name]
        connected.revoke(rules)
        assert bob.list_topics() == []
        connected.set_quota("bob", producer_byte_rate=1000)
        assert [quota.entity for quota in connected.admin().describe_quotas()] == [{"user": "bob"}]
        connected.revoke_user("bob")
        with pytest.raises(errors.SaslAuthenticationFailedError):
            connected.admin(user="bob").list_topics()

        connected.add_user("alice")  # She keeps her password, which this object does not know.
        assert connected.admin(username="alice", password="secret").list_topics() == []
        with pytest.raises(ValueError, match="the password of alice is not known"):
            connected.admin(user="alice")


@pytest.mark.parametrize("iterations", [4096, 8192, 16_384])
def test_a_new_password_keeps_its_strength(cluster: pabal.Cluster, iterations: int) -> None:
    with pabal.Cluster.connect(cluster) as connected, connected.admin() as admin:
        admin.set_user("ann", "first", iterations=iterations)
        connected.add_user("ann", "second")
        assert {abs(count - iterations) for count in admin.describe_users()["ann"].values()} == {1}


def test_a_user_is_not_ignored_where_nobody_logs_in(connected: ConnectedCluster) -> None:
    connected.add_user(user := fresh(), "secret")
    with pytest.raises(ValueError, match="has no SASL"):
        connected.producer(user=user)
    connected.revoke_user(user)


def test_a_login_is_translated_whole_or_not_at_all(secured: pabal.Cluster) -> None:
    with pabal.Cluster.connect(secured, ssl_check_hostname=False) as connected:
        with pytest.raises(ValueError, match=r"cannot translate ssl\.endpoint"):
            connected.client_settings(library="java")
        settings = connected.client_settings()
        assert settings["sasl_password"] not in repr(settings)
        with pabal.Cluster.connect(**settings) as again:
            assert again.cluster_id == secured.cluster_id


def test_topics_and_programs_decode_by_the_given_registry(cluster: pabal.Cluster) -> None:
    schema = {"type": "record", "name": "Order", "fields": [{"name": "cups", "type": "int"}]}
    with (
        pabal.registry.Registry(cluster, port=0, topic=fresh()) as registry,
        pabal.Cluster.connect(cluster, registry=registry.url) as connected,
    ):
        topic, rows = connected.create_topic(fresh()), [{"cups": 2}]
        avro = pabal.schemas.AvroSerializer(schema, registry=registry.url)
        topic.write(rows, value_serializer=avro)
        assert topic.read().values == list(connected.streams(fresh()).stream(topic).head()) == rows


def test_it_goes_on_without_its_first_broker() -> None:
    with pabal.Cluster(brokers=3) as owned, pabal.Cluster.connect(owned) as connected:
        first = connected.broker(0)
        owned.broker(first).stop()
        connected.wait_until(lambda: not first.is_running)
        assert connected.create_topic("orders", replication_factor=2).write(["tea"]) == 1
        owned.start()
        connected.wait_until_in_sync()
