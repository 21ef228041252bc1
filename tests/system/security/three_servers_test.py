"""Follows docs/guides/three-servers.md on hosts that are namespaces, with its own commands."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from system.security.guide import DISK_MIB, Operator, operating

RECOVER = "pabal-server server.properties --recover-quorum --yes"
PROCEDURES = {"Renew the certificates", "Add a server"}  # See procedures_test.py.


@pytest.fixture
def operator(tmp_path: Path) -> Iterator[Operator]:
    with operating(tmp_path) as operator:
        yield operator


@pytest.mark.slow
def test_the_page_leads_to_a_cluster_that_survives_its_incidents(operator: Operator) -> None:
    own, first = operator.own, operator.nodes["node1"]
    assert "one coffee" in operator.set_up()
    assert "not authorized" in own.run("! as_shop pabal topic delete orders")
    founders = operator.await_voters()

    own.run("seq 20000 | pabal produce orders")
    operator.follow("A rolling restart or upgrade")
    operator.assert_orders_on_all_disks(20_001)

    first.run("kill -KILL $(cat server.pid); tail -s 0.1 --pid=$(cat server.pid) -f /dev/null")
    first.run("rm -r data/*; mkdir data/lost+found")
    own.run("echo tea | as_shop pabal produce orders")
    operator.follow("A lost disk")
    assert len(operator.await_voters(other_than=founders) & founders) == 2
    operator.assert_orders_on_all_disks(20_002)

    for name, node in operator.nodes.items():
        node.run("kill -KILL $(cat server.pid); tail -s 0.1 --pid=$(cat server.pid) -f /dev/null")
        node.run(RECOVER if name == "node2" else "find data -mindepth 1 -delete")
    for step in ("start", "wait"):
        for name in ("node2", "node1", "node3"):
            operator.nodes[name].run(f"sh {step}.sh")
    assert len(operator.await_voters() & founders) == 1
    operator.assert_orders_on_all_disks(20_002)

    own.run("pabal topic create clicks")
    flood = f"-n {DISK_MIB * 1100} -s 1000 --acks 1 -X retries=0"
    assert "space" in own.run(f"! pabal perf produce clicks {flood}")
    first.run("sh stop.sh; sh start.sh")
    assert "clicks" in operator.follow("A full disk")
    own.run("head -c 900000 /dev/zero | as_shop pabal produce orders")
    first.run("sh wait.sh")
    operator.assert_orders_on_all_disks(20_003)

    assert operator.unread == PROCEDURES, "the test has to follow every section"
