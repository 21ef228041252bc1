"""What pabal says and refuses while some nodes of its cluster still run Apache Kafka."""

import json
import shutil
from contextlib import suppress
from pathlib import Path

import pytest

import pabal
from pabal._cli.cli import main
from pabal._health.findings import check_cluster
from pabal.errors import PabalError, PreferredLeaderNotAvailableError
from support.clients_world import eventually
from support.damage import flipped
from support.kafka import FEW_PARTITIONS, KafkaNode
from support.server_processes import CLUSTER_ID, PATIENCE, Servers, start

pytestmark = pytest.mark.reference

SETTINGS = FEW_PARTITIONS | {
    "offsets.topic.replication.factor": "1",
    "share.coordinator.state.topic.replication.factor": "1",
    "share.coordinator.state.topic.min.isr": "1",
    "broker.heartbeat.interval.ms": "200",
}


def as_kafka(kafka, server, settings=()):
    own = {name: value for name, value in server.properties.items() if "pabal" not in name}
    return KafkaNode(kafka, own | dict(settings), cluster_id=CLUSTER_ID)


def port_of(server):
    return int(server.address.rpartition(":")[2])


@pytest.fixture(scope="module")
def beside_a_broker(kafka, tmp_path_factory):
    """Broker 1 is pabal. Node 0 is Kafka, and also the controller."""
    with Servers(tmp_path_factory.mktemp("mixed")) as servers:
        first, second = servers.cluster("broker,controller", "broker", settings=SETTINGS)
        with as_kafka(kafka, first) as node:
            node.wait(port_of(first))
            start(second)
            yield second


@pytest.fixture(scope="module")
def under_a_controller(kafka, tmp_path_factory):
    """Broker 1 is pabal. Node 0 is Kafka, and only the controller."""
    with Servers(tmp_path_factory.mktemp("mixed")) as servers:
        first, second = servers.cluster("controller", "broker", settings=SETTINGS)
        with as_kafka(kafka, first, {"controlled.shutdown.enable": "false"}):
            start(second)
            yield second


@pytest.fixture(params=["beside_a_broker", "under_a_controller"])
def mixed(request):
    with pabal.Cluster.connect(request.getfixturevalue(request.param).address) as cluster:
        yield cluster


def check(capsys, address, *arguments):
    status = main(["cluster", "check", "--replace", "-b", address, "--json", *arguments])
    report = json.loads(capsys.readouterr().out)
    lines = [f"{finding['severity']}: {finding['text']}" for finding in report["findings"]]
    return status, "\n".join(lines), report


def test_what_needs_all_nodes_to_be_pabal_is_refused_by_name(mixed, tmp_path):
    refusal = "needs all nodes to be pabal, but Apache Kafka runs on (broker|controller) 0"
    with pabal.Cluster() as other:
        other.create_topic("bills").write(["tea"])
        pabal.backup(other, tmp_path)
        with pytest.raises(PabalError, match=f"a link {refusal}"):
            mixed.link(other, topics=["bills"])
        with pytest.raises(PabalError, match=f"a restore {refusal}"):
            pabal.restore(tmp_path, mixed)
        with mixed.admin() as admin:
            admin.create_topic("drafts", replicas=[[1]])
            mixed.topic("drafts").write(["tea"])
            with pytest.raises(PabalError, match=f"sealing the source {refusal}"):
                other.link(mixed, topics=["drafts"]).promote()
            admin.delete_topic("drafts")
            eventually(admin.list_deleted_topics)
            with pytest.raises(PabalError, match=f"an undeletion {refusal}"):
                admin.undelete_topic("drafts")


def test_a_new_queue_gets_only_the_settings_of_kafka(mixed, caplog):
    mixed.create_topic("mails", partitions=1).write(["hello"])
    with pytest.raises(PabalError, match=r"retry_delay.* pabal"):
        mixed.queue("mails", group="patient", retry_delay=5).close()
    jobs = []
    with mixed.queue("mails", group="senders") as queue:
        queue.run(jobs.append, until_empty=True)
    assert [job.value for job in jobs] == [b"hello"]
    assert "without a delay" in caplog.text


def test_the_advice_on_damage_brings_the_records_back(beside_a_broker):
    server, values = beside_a_broker, [f"order {number}" for number in range(5)]
    folder = Path(server.properties["log.dirs"]) / "orders-0"
    with pabal.Cluster.connect(server.address) as cluster, cluster.admin() as admin:

        def is_leader():
            with suppress(PreferredLeaderNotAvailableError):
                admin.elect_leaders()
            return admin.describe_topic("orders").partitions[0].leader == 1

        admin.create_topic("orders", replicas=[[1, 0]])
        for value in values:
            cluster.topic("orders").write([value])
        segment = next(folder.glob("*.log"))
        with segment.open("r+b") as file:
            content = segment.read_bytes()
            file.write(flipped(content, content.index(b"order 1")))
        with pytest.raises((PabalError, TimeoutError)):
            cluster.topic("orders").read(timeout=1)
        eventually(
            lambda: "sends no repairs" in server.process.log_tail(1 << 20), seconds=2 * PATIENCE
        )
        (damaged,) = (found for found in check_cluster(admin, 10) if found.check == "damaged")
        assert "Stop broker 1" in damaged.advice

        server.stop()
        shutil.rmtree(folder)
        start(server)
        eventually(is_leader, seconds=2 * PATIENCE)
        assert cluster.topic("orders").read().values == values


def test_the_check_reads_a_separate_controller(under_a_controller, capsys):
    status, findings, report = check(capsys, under_a_controller.address)
    assert (status, report["order"], report["pabal"]) == (0, [1, 0], [1]), findings
    assert "warning: Node 0: controlled.shutdown.enable is ignored" in findings
    assert check(capsys, under_a_controller.address, "--strict")[0] == 1


def test_the_check_names_each_obstacle_and_what_it_may_not_see(kafka, capsys):
    settings = {
        "log.preallocate": "true",
        "log.retention.hours": "-5",
        "listener.name.other.plain.sasl.server.callback.handler.class": "java.lang.Object",
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "allow.everyone.if.no.acl.found": "true",
        "log.segment.bytes": str(1 << 20),
    }
    with kafka.broker(settings) as broker, pabal.Admin(broker.bootstrap_servers) as admin:
        admin.create_topic("eager", config={"preallocate": "true"})
        admin.create_topic("salaries")
        admin.alter_configs("group", "report", {"streams.num.warmup.replicas": 1})
        admin.create_acls(pabal.Acl("ann", "read", "topic", "salaries"))
        eventually(lambda: "salaries" not in admin.list_topics())
        status, findings, _ = check(capsys, broker.bootstrap_servers)
    assert status == 1
    for line in (
        "problem: Node 1: log.preallocate cannot be 'true'",
        "problem: Node 1: log.retention.hours cannot be '-5'",
        "problem: Could not read the settings of topic salaries",
        "problem: Node 1: listener.name.other.plain.sasl.server.callback.handler.class is java",
        "warning: Topic eager: preallocate cannot be 'true'",
        "warning: Group report: streams.num.warmup.replicas is ignored",
    ):
        assert line in findings


def test_the_check_names_zookeeper(old_kafka, capsys):
    status, findings, _ = check(capsys, old_kafka.bootstrap_servers)
    assert (status, findings) == (1, "problem: This cluster keeps its metadata in ZooKeeper.")
