"""A cluster that Kafka 3.9 has migrated from ZooKeeper goes to pabal and back."""

import re
import subprocess

import pytest

from pabal._protocol.acls import Acl
from pabal._protocol.properties import properties_text
from support.kafka import free_ports
from support.ledger import Ledger
from system.passage.guide import Operator
from system.passage.nodes import Layout, MixedCluster

pytestmark = [pytest.mark.exhaustive, pytest.mark.timeout(1800)]

OPEN_TO_ALL = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
    # ZooKeeper's client yields more than four partitions in the order of their hashes.
    "offsets.topic.num.partitions": "7",
}
FREQUENT_SNAPSHOTS = {"metadata.log.max.record.bytes.between.snapshots": "2000"}


class ZooKeeperCluster(MixedCluster):
    """Three brokers that begin on ZooKeeper, and the controller to which they migrate."""

    def __init__(self, directory, settings):
        roles = ("broker", "broker", "broker", "controller")
        super().__init__(Layout("3.9.1", roles=roles, settings=OPEN_TO_ALL | settings), directory)
        (self._controller,) = self.voters
        (self._port,) = free_ports(1)
        self._connect = {
            "zookeeper.connect": f"127.0.0.1:{self._port}",
            "zookeeper.connection.timeout.ms": "120000",
        }
        self._migrating = self._connect | {"zookeeper.metadata.migration.enable": "true"}

    def start(self):
        file = self.directory / "zookeeper.properties"
        settings = {"dataDir": str(self.directory / "zookeeper"), "admin.enableServer": "false"}
        settings |= {"clientPortAddress": "127.0.0.1", "clientPort": str(self._port)}
        file.write_text(properties_text(settings))
        java = self._release.java(self.directory / "zookeeper.log")
        main = "org.apache.zookeeper.server.ZooKeeperServerMain"
        self._zookeeper = self.enter_context(subprocess.Popen([*java, main, file]))
        self.callback(self._zookeeper.kill)
        for node in self.nodes.values():
            self.callback(node.kill)
        for node in self.brokers:
            settings = self._with_zookeeper(node)
            del settings["controller.quorum.voters"], settings["controller.listener.names"]
            self._run(node, settings)
        self.until(lambda: len(self.admin.describe_cluster().brokers) == 3, "brokers are missing")

    def begin_migration(self):
        """Copies the metadata to the controller, which goes on writing it to ZooKeeper too."""
        controller = self._controller
        cluster_id = self.admin.describe_cluster().cluster_id
        controller.file.write_text(properties_text(self._properties(controller)))
        formatting = ("format", f"--cluster-id={cluster_id}", "-c", str(controller.file))
        assert self._release.tool("kafka.tools.StorageTool", *formatting).returncode == 0
        self._run(controller, self._properties(controller) | self._migrating)
        self._restart_brokers(lambda node: self._with_zookeeper(node) | self._migrating)
        log = controller.directory / "1-kafka.log"
        self.until(lambda: log.exists() and "to DUAL_WRITE" in log.read_text(), "not migrated")

    def write_final_settings(self, node):
        node.file.write_text(properties_text(self._properties(node)))

    def finish_migration(self):
        self._restart_brokers(self._properties)
        self.await_in_sync()
        self._controller.stop()
        self._run(self._controller, self._properties(self._controller))
        self.await_in_sync()
        self._zookeeper.kill()

    def _with_zookeeper(self, node):
        settings = self._properties(node) | self._connect
        del settings["process.roles"], settings["node.id"]
        return settings | {
            "broker.id": str(node.id),
            "authorizer.class.name": "kafka.security.authorizer.AclAuthorizer",
            "inter.broker.protocol.version": "3.9",
        }

    def _restart_brokers(self, settings_of):
        for node in self.brokers:
            node.stop()
        for node in self.brokers:
            self._run(node, settings_of(node))

    def _run(self, node, settings):
        node.file.write_text(properties_text(settings))
        node.start("kafka")


def make_history(cluster):
    admin = cluster.admin
    admin.create_topic(
        "orders", 13, 3, config={"retention.ms": -1, "message.format.version": "3.0"}
    )
    admin.create_topic("gone", 6, 2)
    admin.delete_topic("gone")
    admin.create_topic("grown", 2, 3)
    admin.create_partitions("grown", 9)
    admin.create_acls([Acl("ann", "read", "topic", "orders")])
    admin.alter_quotas({"user": "ann"}, {"producer_byte_rate": 1000})
    admin.alter_quotas({"ip": None}, {"connection_creation_rate": 1000})
    admin.alter_configs("broker", 1, {"log.cleaner.backoff.ms": 3000})
    admin.set_user("ann", "secret")
    orders = Ledger(cluster.bootstrap_servers, "orders", 13, transactional=True)
    orders.write()
    orders.write(aborts=True)
    admin.alter_group_offsets("billing", {("orders", 12): 1})
    return orders


def facts_of(admin):
    topics = {name: admin.describe_topic(name) for name in admin.list_topics(internal=True)}
    return {
        "replicas": {
            (topic.id, state.index): state.replicas
            for topic in topics.values()
            for state in topic.partitions
        },
        "retention": admin.describe_configs("topic", "orders")["retention.ms"].value,
        "offsets": admin.list_group_offsets("billing"),
        "acls": admin.describe_acls(),
        "quotas": admin.describe_quotas(),
        "users": admin.describe_users(),
    }


@pytest.mark.parametrize("has_snapshot", [False, True], ids=["at once", "after a snapshot"])
def test_a_migrated_cluster_goes_there_and_back(tmp_path, has_snapshot):
    with ZooKeeperCluster(tmp_path, FREQUENT_SNAPSHOTS if has_snapshot else {}) as cluster:
        operator = Operator(cluster)
        cluster.start()
        orders = make_history(cluster)
        facts = facts_of(cluster.admin)
        for advance in (cluster.begin_migration, cluster.finish_migration):
            cluster.write_final_settings(cluster.brokers[0])
            with pytest.raises(AssertionError, match="metadata is in ZooKeeper"):
                operator.dry_run(cluster.brokers[0])
            advance()

        for node in cluster.nodes.values():
            assert any(node.directory.glob("*/__cluster_metadata-0/*.checkpoint")) == has_snapshot
            operator.dry_run(node)
        for program in ("pabal", "kafka"):
            while node := operator.next_node(program):
                operator.replace(node, program)
                orders.write()
                # A commit is answered before its markers are replicated, which readers wait for.
                cluster.until(lambda: orders.read() == orders.expected, "records are missing")
                assert facts_of(cluster.admin) == facts
        for log in tmp_path.glob("*/*-pabal.log"):
            assert re.findall(".*(?:level=error|damaged).*", log.read_text()) == []
