"""Types the commands of docs/guides/three-servers.md on hosts that are namespaces."""

import json
import re
import time
from collections.abc import Iterator, Set
from contextlib import contextmanager
from pathlib import Path

import pytest

from support.manual import read_page
from system.security.hosts import PATIENCE, Host, may_make_hosts, network

DOCS = Path(__file__).parents[3] / "docs"
PAGE = read_page("guides/three-servers")
SECTIONS = dict(re.findall(r"^## (.*)\n((?:(?!## ).*\n)*)", PAGE, re.MULTILINE))
DISK_MIB = 48


class Operator:
    """Types the commands of the page, on the hosts that their first line names."""

    def __init__(self, hosts: list[Host]) -> None:
        self.own, *nodes, self.spare = hosts
        self.nodes = {node.folder.name: node for node in nodes}
        self.unread = set(SECTIONS)

    def blocks(self, section: str) -> list[tuple[str, str]]:
        self.unread.discard(section)
        blocks = re.findall(r"```sh\n# On (.*?)\n(.*?)```", SECTIONS[section], re.DOTALL)
        assert blocks
        return blocks

    def follow(self, section: str) -> str:
        printed = ""
        for where, commands in self.blocks(section):
            names = self.nodes if where == "each node" else re.findall(r"node\d", where)
            for host in [self.nodes[name] for name in names] or [self.own]:
                printed += host.run(commands, typed="secret of admin\n")
        return printed

    def set_up(self) -> str:
        for section in ("Make certificates", "Configure the hosts", "Start them"):
            self.follow(section)
        return self.follow("Add users and a topic")

    def await_voters(self, other_than: Set[str] = frozenset()) -> Set[str]:
        """Waits until the voters are the nodes in use, and returns their directory ids."""
        deadline = time.monotonic() + PATIENCE
        while True:
            nodes = json.loads(self.own.run("pabal quorum describe --json"))["nodes"]
            voters = [node for node in nodes if node["role"] != "observer"]
            directories = {node["directory_id"] for node in voters}
            names = sorted(f"node{node['id']}" for node in voters)
            if names == sorted(self.nodes) and directories != other_than:
                return directories
            assert time.monotonic() < deadline, nodes

    def assert_orders_on_all_disks(self, count: int) -> None:
        assert self.own.run("pabal consume orders | wc -l") == f"{count}\n"
        digests = {node.run("cat data/orders-*/*.log | cksum") for node in self.nodes.values()}
        assert len(digests) == 1


@contextmanager
def operating(folder: Path) -> Iterator[Operator]:
    """Yields an operator with three empty hosts, and a spare one."""
    if not may_make_hosts():
        pytest.skip("NOT TRIED ON THREE HOSTS: this user may not create network namespaces")
    with network(folder, ["own", *(f"node{n}.example.com" for n in (1, 2, 3, 4))]) as hosts:
        for number, host in enumerate(hosts[1:], 1):
            (host.folder / "data").mkdir()
            host.run(
                f"N={number}; mount -t tmpfs none /srv; mkdir /srv/pabal\n"
                "mount --bind . /srv/pabal\n"
                f"mount -t tmpfs -o size={DISK_MIB}m none /srv/pabal/data"
            )
        scp = hosts[0].folder / "scp"
        scp.write_text('#!/bin/sh\ncp "$1" "$2" "../${3%%.*}"\n', encoding="utf-8")
        scp.chmod(0o755)
        hosts[0].run("PATH=$PWD:$PATH; echo tea > shop-password.txt")
        yield Operator(hosts)
