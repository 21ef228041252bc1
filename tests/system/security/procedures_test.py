"""After each procedure of the guides, the cluster is whole and can lose a server.

The hosts have equal ports, as real ones do. The short form kills only the active controller after
each procedure; `make check-procedures` kills each server in turn.
"""

import re

import pytest

from system.security.guide import DOCS, operating

CLUSTER_ID = "MkU3OEVBNTcwNTJENDM2Qg"
ADDRESS = "node1.example.com:9092"
AWAIT_EXIT = "tail -s 0.1 --pid=$(cat server.pid) -f /dev/null"
KILL = f"kill -KILL $(cat server.pid); {AWAIT_EXIT}"
START = "nohup pabal-server server.properties {} >> server.log 2>&1 & echo $! > server.pid"
FORMAT = f"pabal kafka-storage format -t {CLUSTER_ID} -c server.properties --no-initial-controllers"
SERIAL = (
    "openssl s_client -connect node$N.example.com:9092 2>/dev/null | openssl x509 -noout -serial"
)
# Writes records one by one, and lists those that were acknowledged.
WRITER = """
for n in $(seq 2000); do
  echo $n | pabal produce orders && echo $n >> acknowledged; sleep 0.5
done > writer.log 2>&1 &
"""

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]


@pytest.fixture
def operator(tmp_path):
    with operating(tmp_path) as operator:
        operator.set_up()
        operator.await_voters()
        operator.own.run(WRITER)
        yield operator


def assert_whole(operator, *, kills_each=False):
    own, nodes = operator.own, operator.nodes
    operator.await_voters()
    for node in nodes.values():
        node.run("sh wait.sh")
    metric = "curl -s http://127.0.0.1:9644/metrics | grep ^pabal_active_controller"
    active = [name for name, node in nodes.items() if node.run(metric).endswith(" 1\n")]
    assert len(active) == 1
    for name in nodes if kills_each else active:
        nodes[name].run(KILL)
        own.run("seq 100 | sed 's/.*/&:trial/' | pabal produce orders -K:")  # To all partitions.
        own.run("pabal topic create trial --replication-factor 2; pabal topic delete trial")
        nodes[name].run("sh start.sh && sh wait.sh")
    acknowledged = own.run("cat acknowledged").split()
    assert acknowledged
    assert set(acknowledged) <= set(own.run("pabal consume orders").split())


def lose_disk(node):
    node.run(KILL)
    node.run("find data -mindepth 1 -delete")


def renew_certificates(operator):
    operator.follow("Renew the certificates")
    for node in operator.nodes.values():
        renewed = "$(openssl x509 -noout -serial -in node$N.pem)"
        node.run(f'until [ "$({SERIAL})" = "{renewed}" ]; do sleep 0.2; done')


def add_server(operator):
    operator.nodes["node4"] = operator.spare
    ((_, configuration),) = operator.blocks("Configure the hosts")
    operator.spare.run(configuration)
    printed = operator.follow("Add a server")
    if advice := re.search("to use it again, run (.*)", printed):  # Its id was removed before.
        operator.own.run(f"{advice[1]}; pabal balance")
    assert "orders-" in operator.spare.run("ls data"), printed


def remove_server(operator, steps):
    """Removes node4 by those steps of the text that come after its partitions have moved."""
    node = operator.nodes.pop("node4")
    found = re.findall(r"[Ss]top it|pabal (?:quorum|kafka-cluster) [^`;\n]*", steps)
    assert len(found) == 3, steps
    for step in found:
        if step.lower() == "stop it":
            node.run("sh stop.sh")
            continue
        operator.own.run(step.replace("HOST:PORT", ADDRESS))
        assert node.run("curl -s 127.0.0.1:9644/ready || true") == "", "it would join again"
    assert "node4" not in operator.own.run("pabal cluster describe")
    node.run("find data -mindepth 1 -delete")


def remove_server_by_the_guide(operator):
    page = (DOCS / "guides/balancing.md").read_text(encoding="utf-8")
    first, rest = re.search(r"^1\. Run `(.*?)`(.*?)\n\n", page, re.MULTILINE | re.DOTALL).groups()
    operator.own.run(first)
    remove_server(operator, rest)


def remove_server_by_the_command(operator):
    remove_server(operator, operator.own.run("pabal balance --remove 4").splitlines()[-1])


def replace_disk(operator):
    lose_disk(operator.nodes["node1"])
    operator.follow("A lost disk")


def replace_disk_as_for_kafka(operator):
    node = operator.nodes["node2"]
    lose_disk(node)
    node.run(f"{FORMAT}; {START.format('')}; sh wait.sh")


def replace_disk_under_systemd(operator):
    unit = (DOCS / "examples/pabal.service").read_text(encoding="utf-8")
    options = re.search("SERVER_OPTIONS=(.*) in this file", unit)[1].replace("ID", CLUSTER_ID)
    node = operator.nodes["node3"]
    lose_disk(node)
    for too_few in ("", f"--cluster-id {CLUSTER_ID}"):
        assert "is empty" in node.run(f"! timeout 60 pabal-server server.properties {too_few}")
    node.run(f"{START.format(options)}; sh wait.sh")


SHORT = [replace_disk_as_for_kafka, renew_certificates, add_server, remove_server_by_the_guide]
ALL = [*SHORT, replace_disk, replace_disk_under_systemd, add_server, remove_server_by_the_command]


@pytest.mark.parametrize(
    "procedures", [SHORT, pytest.param(ALL, marks=pytest.mark.exhaustive)], ids=["short", "all"]
)
def test_the_cluster_is_whole_after_each_procedure(operator, procedures):
    for procedure in procedures:
        procedure(operator)
        assert_whole(operator, kills_each=procedures is ALL)


@pytest.mark.exhaustive
def test_intact_nodes_name_the_node_that_has_founded_a_second_cluster(operator):
    intact, empty = operator.nodes["node1"], operator.nodes["node3"]
    lose_disk(empty)
    for name in ("node1", "node2"):
        operator.nodes[name].run("sh stop.sh")
    # A node follows only a leader whose epoch is newer than its own, and each start begins one.
    empty.run(f"pabal-server server.properties --format --standalone --cluster-id {CLUSTER_ID}")
    for start in ("sh start.sh", *["sh stop.sh; sh start.sh"] * 3):
        empty.run(f"rm server.log; {start}")
        empty.run("until grep -qs role=leader server.log; do sleep 0.1; done")
    intact.run(f"sh start.sh; {AWAIT_EXIT}")
    errors = intact.run("grep level=error server.log")
    assert re.search("node 3.*second cluster with the same id.*To give it up", errors)

    lose_disk(empty)
    for step in ("start", "wait"):
        for node in operator.nodes.values():
            node.run(f"sh {step}.sh")
    assert_whole(operator)
