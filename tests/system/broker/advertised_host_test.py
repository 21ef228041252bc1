"""The host that a listener advertises if the settings name none. Each server has its own hosts."""

import re
import subprocess
from pathlib import Path

import pytest

from pabal.cluster._process import ServerProcess
from support.dry_run import dry_run
from support.server_processes import PATIENCE
from system.security.hosts import may_make_hosts

pytestmark = pytest.mark.skipif(not may_make_hosts(), reason="needs namespaces")

FULL_NAME = "node1.example.com"
HOSTS = f"127.0.0.1 localhost\n127.0.1.1 {FULL_NAME} node1\n"
OWN_MACHINE = (
    'mount --bind "$0/hosts" /etc/hosts && mount --bind "$0/nsswitch.conf" /etc/nsswitch.conf && '
    'hostname node1 && exec "$@"'
)


class Machine:
    """The machine node1, which has no network and knows only the names in its hosts file."""

    def __init__(self, folder):
        self.hosts = folder / "hosts"
        self.hosts.write_text(HOSTS)
        (folder / "nsswitch.conf").write_text("hosts: files\n")
        self.launcher = ["unshare", "--net", "--uts", "--mount", "sh", "-c", OWN_MACHINE, folder]
        self.properties = {
            "process.roles": "broker,controller",
            "node.id": "1",
            "listeners": "PLAINTEXT://:9092,CONTROLLER://127.0.0.1:9093",
            "controller.listener.names": "CONTROLLER",
            "log.dirs": str(folder / "data"),
            "pabal.shards": "1",
        }
        self.log = ""

    def advertised(self, settings=()):
        """Runs a server. Returns its host, which the dry run must have predicted."""
        properties = self.properties | dict(settings)
        predicted = dry_run(properties, launcher=self.launcher).stdout
        server = ServerProcess(properties, launcher=self.launcher)
        server.wait(PATIENCE)
        self.log = server.log_tail(1 << 16)
        server.stop(PATIENCE)
        host = re.search(r"listener=PLAINTEXT host=(\S+)", self.log)[1]
        assert f"PLAINTEXT://{host}:9092" in predicted
        return host

    def run_as_kafka(self, host):
        self.advertised({"advertised.listeners": f"PLAINTEXT://{host}:9092"})
        state = Path(self.properties["log.dirs"], "__cluster_metadata-0", "quorum-state")
        state.write_text(re.sub(r',"pabalChecksum":\d+', "", state.read_text()))


@pytest.fixture
def machine(tmp_path):
    return Machine(tmp_path)


def test_a_node_that_only_pabal_has_run_keeps_its_host_name(machine):
    assert [machine.advertised(), machine.advertised()] == ["node1", "node1"]


@pytest.mark.parametrize("bound", ["", "0.0.0.0"])
def test_a_node_that_kafka_has_run_keeps_its_domain(machine, bound):
    machine.run_as_kafka(FULL_NAME)
    machine.properties |= {
        "listeners": f"PLAINTEXT://{bound}:9092,CONTROLLER://127.0.0.1:9093",
        "advertised.listeners": "PLAINTEXT://:9092",
    }
    for _ in range(2):
        assert machine.advertised() == FULL_NAME
        assert "level=warn" not in machine.log


def test_a_failed_look_up_does_not_rename_the_node_but_a_new_domain_does(machine):
    machine.run_as_kafka(FULL_NAME)
    assert machine.advertised() == FULL_NAME
    machine.hosts.write_text("127.0.0.1 localhost\n")
    assert machine.advertised() == FULL_NAME
    machine.hosts.write_text(HOSTS.replace(".com", ".org"))
    assert machine.advertised() == "node1.example.org"


def test_a_name_that_differs_from_kafkas_gets_a_warning(machine):
    machine.run_as_kafka("node1.example.org")
    assert machine.advertised() == FULL_NAME
    assert "another name than Kafka advertised" in machine.log


def test_an_address_for_all_interfaces_is_never_advertised(machine):
    everywhere = {
        "listeners": "PLAINTEXT://0.0.0.0:9092,CONTROLLER://127.0.0.1:9093",
        "advertised.listeners": "PLAINTEXT://:9092",
    }
    assert machine.advertised(everywhere) == "node1"


@pytest.mark.reference
@pytest.mark.parametrize(
    "hosts",
    [
        HOSTS,
        "127.0.0.1 localhost node1\n",
        f"127.0.1.1 other.example.com\n127.0.1.1 {FULL_NAME} node1\n",
        f"2001:db8::1 six.example.com node1\n127.0.1.1 {FULL_NAME} node1\n",
    ],
    ids=["usual", "alias of localhost", "address with two names", "IPv6 first"],
)
def test_the_name_is_the_one_that_java_finds(kafka, machine, tmp_path, hosts):
    source = tmp_path / "Name.java"
    source.write_text(
        "class Name { public static void main(String[] arguments) throws Exception {"
        " System.out.print(java.net.InetAddress.getLocalHost().getCanonicalHostName()); } }"
    )
    machine.hosts.write_text(hosts)
    java = [*machine.launcher, "java", "-XX:TieredStopAtLevel=1", source]
    found = subprocess.run(java, capture_output=True, text=True, check=True).stdout
    machine.run_as_kafka(found)
    assert machine.advertised() == found
