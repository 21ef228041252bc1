"""A cluster in which Apache Kafka or pabal runs each node, on the same file and directories."""

import signal
import subprocess
import time
from collections.abc import Mapping
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field

import pabal
from pabal._host import watchdog
from pabal._protocol.properties import properties_text
from pabal.cluster._process import server_program
from support.kafka import CLUSTER_ID, FEW_PARTITIONS, SMALL_BROKER, VERSION, free_ports
from support.kdc import Realm
from system.passage.logins import KerberosLogins, Logins, NoLogins
from system.passage.releases import Release

PATIENCE = 240.0
COMBINED = ("broker,controller",) * 3
SEPARATE = ("broker",) * 3 + ("controller",) * 3


@dataclass(frozen=True)
class Layout:
    """How Kafka was set up. ``groups`` are the kinds of group that it serves."""

    version: str = VERSION
    metadata_version: str | None = None
    groups: tuple[str, ...] = ("classic", "consumer", "share")
    roles: tuple[str, ...] = COMBINED
    dynamic_voters: bool = False
    secured: bool = False
    kerberos: bool = False
    log_dir_count: int = 1
    settings: Mapping[str, str] = field(default_factory=dict)


class Node:
    """A folder with ``server.properties``, the log directories, and the output of each start."""

    def __init__(self, node_id, roles, directory, release):
        self.id = node_id
        self.roles = roles.split(",")
        self.directory = directory
        self.file = directory / "server.properties"
        self.addresses = {role: f"127.0.0.1:{free_ports(1)[0]}" for role in self.roles}
        self.program = "kafka"
        self._release = release
        self._process = None
        self._start_count = 0
        directory.mkdir()

    def start(self, program):
        """Starts "kafka" or "pabal", and does not wait for it."""
        assert self._process is None
        self.program = program
        self._start_count += 1
        log = self.directory / f"{self._start_count}-{program}.log"
        if program == "kafka":
            command = [*self._release.java(log), "kafka.Kafka", self.file]
            log = log.with_suffix(".out")
        else:
            command = [server_program(), self.file]
        with log.open("wb") as output:
            self._process = subprocess.Popen(
                command, stdout=output, stderr=output, start_new_session=True
            )
        watchdog.watch_process(self._process.pid)

    def stop(self):
        self.assert_alive()
        assert self._end(signal.SIGTERM) == (0 if self.program == "pabal" else 128 + signal.SIGTERM)

    def kill(self):
        if self._process:
            self._end(signal.SIGKILL)

    def assert_alive(self):
        has_exited = self._process and self._process.poll() is not None
        assert not has_exited, f"{self.program} has exited; see {self.directory}"

    def port(self, role):
        return int(self.addresses[role].rpartition(":")[2])

    def segments(self, topic, partition=0):
        return sorted(self.directory.glob(f"data-*/{topic}-{partition}/*.log"))

    def _end(self, sent):
        self._process.send_signal(sent)
        status = self._process.wait(PATIENCE)
        self._process = None
        return status


class MixedCluster(ExitStack):
    """Nodes with ids from 1, which are killed at the end of a ``with`` block."""

    def __init__(self, layout, directory):
        super().__init__()
        self.layout = layout
        self.directory = directory
        if layout.kerberos:
            self.logins = KerberosLogins(directory, self.enter_context(Realm(directory / "realm")))
        else:
            self.logins = Logins(directory) if layout.secured else NoLogins()
        self._release = Release(layout.version)
        self.nodes = {
            node_id: Node(node_id, roles, directory / f"node-{node_id}", self._release)
            for node_id, roles in enumerate(layout.roles, 1)
        }
        self.brokers = [node for node in self.nodes.values() if "broker" in node.roles]
        self.voters = [node for node in self.nodes.values() if "controller" in node.roles]
        self.bootstrap_servers = ",".join(node.addresses["broker"] for node in self.brokers)
        self.admin = self.enter_context(self.admin_as("admin"))

    def start(self):
        """Lets Kafka format and run every node."""
        for node in self.nodes.values():
            node.file.write_text(properties_text(self._properties(node)))
            self._format(node)
        for node in self.nodes.values():
            self.callback(node.kill)
            node.start("kafka")
        self.await_in_sync()
        self.logins.add_user(self.admin, "shop")

    def admin_as(self, user):
        return pabal.Admin(self.bootstrap_servers, **self.logins.for_pabal(user))

    def create_topic(self, name, config=None):
        """Creates a topic of which each broker leads one partition."""
        self.admin.create_topic(name, replicas=[[1, 2, 3], [2, 3, 1], [3, 1, 2]], config=config)

    def active_controller(self):
        return self.nodes[self.until(self.admin.describe_quorum, "no active controller").leader]

    def until(self, condition, failure):
        """Returns the first true result. It asks rarely, because the nodes need the processors."""
        deadline = time.monotonic() + PATIENCE
        while time.monotonic() < deadline:
            for node in self.nodes.values():
                node.assert_alive()
            with suppress(pabal.errors.PabalError, TimeoutError):
                if result := condition():
                    return result
            time.sleep(0.5)
        result = condition()
        assert result, failure
        return result

    def await_in_sync(self):
        """Waits until every node has fetched the metadata anew, and every replica is in sync."""
        since = time.time()

        def is_in_sync():
            quorum = self.admin.describe_quorum(timeout=5)
            caught_up = {
                replica.id
                for replica in quorum.voters + quorum.observers
                if replica.last_caught_up and replica.last_caught_up.timestamp() > since
            }
            return (
                caught_up == self.nodes.keys()
                and len(self.admin.describe_cluster().brokers) == len(self.brokers)
                and all(len(state.isr) == len(state.replicas) for state in self._partitions())
            )

        self.until(is_in_sync, "a node does not catch up")

    def elect_preferred_leaders(self):
        def are_elected():
            self.admin.elect_leaders()
            return all(state.leader == state.replicas[0] for state in self._partitions())

        self.until(are_elected, "a preferred replica does not lead")

    def _partitions(self):
        for topic in self.admin.list_topics(internal=True):
            yield from self.admin.describe_topic(topic).partitions

    def _properties(self, node):
        voters = {voter.id: voter.addresses["controller"] for voter in self.voters}
        if self.layout.dynamic_voters:
            quorum = {"controller.quorum.bootstrap.servers": ",".join(voters.values())}
        else:
            quorum = {"controller.quorum.voters": ",".join(f"{n}@{voters[n]}" for n in voters)}
        log_dir_count = self.layout.log_dir_count if "broker" in node.roles else 1
        return {
            **SMALL_BROKER,
            **dict.fromkeys(FEW_PARTITIONS, "3"),
            **quorum,
            "node.id": str(node.id),
            "process.roles": ",".join(node.roles),
            "listeners": ",".join(f"{role.upper()}://{at}" for role, at in node.addresses.items()),
            "controller.listener.names": "CONTROLLER",
            "inter.broker.listener.name": "BROKER",
            "log.dirs": ",".join(f"{node.directory}/data-{n}" for n in range(log_dir_count)),
            "min.insync.replicas": "2",
            "log.cleaner.backoff.ms": "2000",
            **self.logins.for_nodes(),
            **self.layout.settings,
        }

    def _format(self, node):
        arguments = ["-t", CLUSTER_ID, "-c", str(node.file), *self.logins.format_arguments]
        if self.layout.metadata_version:
            arguments += ["--release-version", self.layout.metadata_version]
        if self.layout.dynamic_voters and node in self.voters:
            voters = (
                f"{voter.id}@{voter.addresses['controller']}:{voter.id}{CLUSTER_ID[1:]}"
                for voter in self.voters
            )
            arguments += ["--initial-controllers", ",".join(voters)]
        done = self._release.tool("kafka.tools.StorageTool", "format", *arguments)
        assert done.returncode == 0, done.stdout + done.stderr
