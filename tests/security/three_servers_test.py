"""Follows docs/guides/three-servers.md on hosts that are namespaces, with its own commands."""

from __future__ import annotations

import json
import re
import time
from collections.abc import Iterator, Set
from pathlib import Path

import pytest

from security.hosts import PATIENCE, Host, may_make_hosts, network

PAGE = (Path(__file__).parents[2] / "docs/guides/three-servers.md").read_text(encoding="utf-8")
NODES = ("node1", "node2", "node3")
RECOVER = "pabal-server server.properties --recover-quorum --yes"
DISK_MIB = 48


class Operator:
    """Types the commands of the page, on the hosts that their first line names."""

    def __init__(self, hosts: list[Host]) -> None:
        self.own, *nodes = hosts
        self.nodes = dict(zip(NODES, nodes, strict=True))
        self.unread = dict(re.findall(r"^## (.*)\n((?:(?!## ).*\n)*)", PAGE, re.MULTILINE))

    def follow(self, section: str) -> str:
        printed = ""
        blocks = re.findall(r"```sh\n# On (.*?)\n(.*?)```", self.unread.pop(section), re.DOTALL)
        assert blocks
        for place, commands in blocks:
            names = NODES if place == "each node" else re.findall(r"node\d", place)
            for host in [self.nodes[name] for name in names] or [self.own]:
                printed += host.run(commands, typed="secret of admin\n")
        return printed

    def await_three_voters(self, other_than: Set[str] = frozenset()) -> Set[str]:
        """Returns their directory ids."""
        deadline = time.monotonic() + PATIENCE
        while True:
            nodes = json.loads(self.own.run("pabal quorum describe --json"))["nodes"]
            voters = {node["directory_id"] for node in nodes if node["role"] != "observer"}
            if len(voters) == 3 and voters != other_than:
                return voters
            assert time.monotonic() < deadline, nodes

    def assert_orders_on_all_disks(self, count: int) -> None:
        assert self.own.run("pabal consume orders | wc -l") == f"{count}\n"
        digests = {node.run("cat data/orders-*/*.log | cksum") for node in self.nodes.values()}
        assert len(digests) == 1


@pytest.fixture
def operator(tmp_path: Path) -> Iterator[Operator]:
    if not may_make_hosts():
        pytest.skip("NOT TRIED ON THREE HOSTS: this user may not create network namespaces")
    with network(tmp_path, ["own", *(f"{name}.example.com" for name in NODES)]) as hosts:
        operator = Operator(hosts)
        for number, host in enumerate(operator.nodes.values(), 1):
            (host.folder / "data").mkdir()
            host.run(
                f"N={number}; mount -t tmpfs none /srv; mkdir /srv/pabal\n"
                "mount --bind . /srv/pabal\n"
                f"mount -t tmpfs -o size={DISK_MIB}m none /srv/pabal/data"
            )
        operator.own.run('scp() { cp "$1" "$2" "../${3%%.*}"; }; echo tea > shop-password.txt')
        yield operator


@pytest.mark.slow
def test_the_page_leads_to_a_cluster_that_survives_its_incidents(operator: Operator) -> None:
    own, first = operator.own, operator.nodes["node1"]
    for section in ("Make certificates", "Configure the hosts", "Start them"):
        operator.follow(section)
    assert "one coffee" in operator.follow("Add users and a topic")
    assert "not authorized" in own.run("! as_shop pabal topic delete orders")
    founders = operator.await_three_voters()

    own.run("seq 20000 | pabal produce orders")
    operator.follow("A rolling restart or upgrade")
    operator.assert_orders_on_all_disks(20_001)

    first.run("kill -KILL $(cat server.pid); tail -s 0.1 --pid=$(cat server.pid) -f /dev/null")
    first.run("rm -r data/*; mkdir data/lost+found")
    own.run("echo tea | as_shop pabal produce orders")
    operator.follow("A lost disk")
    assert len(operator.await_three_voters(other_than=founders) & founders) == 2
    operator.assert_orders_on_all_disks(20_002)

    for name, node in operator.nodes.items():
        node.run("kill -KILL $(cat server.pid); tail -s 0.1 --pid=$(cat server.pid) -f /dev/null")
        node.run(RECOVER if name == "node2" else "find data -mindepth 1 -delete")
    for step in ("start", "wait"):
        for name in ("node2", "node1", "node3"):
            operator.nodes[name].run(f"sh {step}.sh")
    assert len(operator.await_three_voters() & founders) == 1
    operator.assert_orders_on_all_disks(20_002)

    own.run("pabal topic create clicks")
    flood = f"-n {DISK_MIB * 1100} -s 1000 --acks 1 -X retries=0"
    assert "space" in own.run(f"! pabal perf produce clicks {flood}")
    first.run("sh stop.sh; sh start.sh")
    assert "clicks" in operator.follow("A full disk")
    own.run("head -c 900000 /dev/zero | as_shop pabal produce orders")
    first.run("sh wait.sh")
    operator.assert_orders_on_all_disks(20_003)

    assert not operator.unread, "the test has to follow every section"
