"""The checks of a connection's peer, where that is a node of Apache Kafka."""

import re
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest

import pabal
from pabal.cluster._process import ServerProcess
from support.kafka import CLUSTER_ID, free_ports
from support.port_forward import PortForward
from support.server_processes import PATIENCE

pytestmark = pytest.mark.reference

OTHER_CLUSTER_ID = "b3RoZXItY2x1c3Rlci1pZA"


@pytest.fixture
def stack():
    with ExitStack() as made:
        yield made


@pytest.fixture
def start_server(stack, tmp_path):
    def start(node, role, listener, voter, cluster_id, advertised=None):
        properties = {
            "node.id": str(node),
            "process.roles": role,
            "listeners": listener,
            "advertised.listeners": advertised or listener,
            "controller.listener.names": "CONTROLLER",
            "controller.quorum.voters": f"1@{voter}",
            "log.dirs": str(tmp_path / str(node)),
        }
        server = ServerProcess(properties, cluster_id)
        stack.callback(server.kill)
        server.wait(PATIENCE)

    return start


def controller_of(broker):
    settings = (broker.directory / "server.properties").read_text()
    return re.search(r"controller.quorum.bootstrap.servers=(.+)", settings)[1]


def test_no_request_is_forwarded_to_the_controller_of_another_cluster(kafka, stack, start_server):
    other = stack.enter_context(kafka.broker())
    controller, broker = (f"127.0.0.1:{port}" for port in free_ports(2))
    forward = stack.enter_context(PortForward(controller))
    start_server(1, "controller", f"CONTROLLER://{controller}", controller, OTHER_CLUSTER_ID)
    start_server(2, "broker", f"PLAINTEXT://{broker}", forward.address, OTHER_CLUSTER_ID)
    forward.target = controller_of(other)
    with pabal.Admin(broker) as admin, ThreadPoolExecutor() as pool:
        created = pool.submit(admin.create_topic, "orders")
        forward.await_connection()
        forward.target = controller
        created.result()
        assert admin.list_topics() == ["orders"]
    with pabal.Admin(other.bootstrap_servers) as admin:
        assert admin.list_topics() == []


def test_a_producer_leaves_the_wrong_broker_of_a_mixed_cluster(kafka, stack, start_server):
    peer = stack.enter_context(kafka.broker())
    broker = f"127.0.0.1:{free_ports(1)[0]}"
    forward = stack.enter_context(PortForward(broker))
    advertised = f"PLAINTEXT://{forward.address}"
    start_server(2, "broker", f"PLAINTEXT://{broker}", controller_of(peer), CLUSTER_ID, advertised)
    with pabal.Admin(broker) as admin:
        admin.create_topic("orders", replicas=[[1, 2], [2, 1]], config={"min.insync.replicas": 2})
    with pabal.Producer(broker, acks="all") as producer:
        producer.send("orders", "copied from Kafka", partition=0).result()
        forward.move(peer.bootstrap_servers)
        sent = producer.send("orders", "misled", partition=1)
        forward.await_connection()
        forward.target = broker
        assert sent.result(PATIENCE).offset == 0
