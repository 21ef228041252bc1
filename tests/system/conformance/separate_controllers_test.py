"""Which node's settings count when controllers and brokers have different files."""

import pytest

import pabal
from support.clients_world import eventually
from support.server_processes import start
from support.wire import Wire
from system.conformance.layouts import controller_port, log_of

PARTITIONS, REPLICAS = "num.partitions", "default.replication.factor"
BROKER_RESOURCE = 4


def started(servers, of_controller, of_brokers):
    controller, *brokers = servers.cluster("controller", "broker", "broker")
    controller.properties |= of_controller
    for broker in brokers:
        broker.properties |= of_brokers
    start(controller, *brokers)
    return brokers[0]


def shape(admin, topic):
    eventually(lambda: topic in admin.list_topics())
    partitions = admin.describe_topic(topic).partitions
    return len(partitions), len(partitions[0].replicas)


@pytest.mark.parametrize(
    ("of_controller", "of_brokers", "on_first_use", "on_request"),
    [
        ({}, {PARTITIONS: "4", REPLICAS: "2"}, (4, 2), (1, 1)),
        ({PARTITIONS: "4", REPLICAS: "2"}, {}, (4, 2), (4, 2)),
        ({PARTITIONS: "4", REPLICAS: "2"}, {PARTITIONS: "1"}, (1, 2), (4, 2)),
    ],
)
def test_the_defaults_of_new_topics(servers, of_controller, of_brokers, on_first_use, on_request):
    broker = started(servers, of_controller, of_brokers)
    with pabal.Producer(broker.address) as producer, pabal.Admin(broker.address) as admin:
        producer.send("used", b"a").result()
        admin.create_topic("requested")
        assert shape(admin, "used") == on_first_use
        assert shape(admin, "requested") == on_request


def test_a_broker_names_its_settings_that_the_controller_overrules(servers):
    broker = started(servers, {}, {"min.insync.replicas": "2", "delete.topic.enable": "false"})
    assert "a lower dynamic min.insync.replicas overrides" in log_of(broker)
    assert "setting=delete.topic.enable" in log_of(broker)


def test_a_controller_takes_a_dynamic_setting(servers):
    (controller,) = servers.cluster("controller")
    start(controller)
    name = "max.connections.per.ip"

    def alter(wire, node):
        configs = [{"name": name, "value": "1"}]
        resource = {"resource_type": BROKER_RESOURCE, "resource_name": node, "configs": configs}
        response = wire.ask("incremental_alter_configs", 1, resources=[resource])
        return response["responses"][0]["error_code"]

    with Wire(controller_port(controller)) as wire:
        assert alter(wire, "7") == "broker_id_not_registered"
        assert alter(wire, "0") == "none"
        with Wire(wire.port):
            eventually(lambda: f"reached {name}" in log_of(controller))
