"""`pabal-server --recover-quorum` brings a cluster back from one controller's disk."""

import shutil
import subprocess
from pathlib import Path

import pytest

import pabal
from pabal._cli.cli import main
from support.clients_world import eventually
from support.damage import stored_values
from support.ledger import PATIENCE, Ledger
from support.manual import blocks, matches, read_page
from support.server_processes import Servers, start

SERVER = Path(pabal.__file__).parent / "bin" / "pabal-server"
SETTINGS = {
    "offsets.topic.num.partitions": "1",
    "controller.quorum.election.timeout.ms": "300",
    "controller.quorum.election.backoff.max.ms": "300",
}
RECOVER = "server.properties --recover-quorum --yes"


def data_of(server):
    return Path(server.properties["log.dirs"])


def run_on(server, arguments):
    folder = data_of(server).parent
    lines = [f"{name}={value}\n" for name, value in server.properties.items()]
    (folder / "server.properties").write_text("".join(lines))
    command = [SERVER, *arguments.split()]
    return subprocess.run(
        command, cwd=folder, input="", capture_output=True, text=True, check=False, timeout=PATIENCE
    )


def lose(*servers):
    for server in servers:
        server.kill()
    for server in servers:
        shutil.rmtree(data_of(server))


def test_the_guide_leads_back_to_three_voters(tmp_path):
    with Servers(tmp_path) as world:
        survivor, *others = servers = world.cluster(*["broker,controller"] * 3, settings=SETTINGS)
        start(*servers)
        addresses = ",".join(server.address for server in servers)
        admin = world.enter_context(pabal.Admin(addresses))
        admin.create_topic("clicks", replicas=[[1, 2]])
        admin.create_topic("orders", replicas=[[1, 2, 0]], config={"min.insync.replicas": 2})
        ledger = Ledger(addresses, "orders")
        ledger.write()
        ledger.commit(1)
        assert ".lock" in run_on(survivor, RECOVER).stderr
        lose(*others)
        survivor.kill()
        assert "no intact metadata" in run_on(others[0], RECOVER).stderr

        steps = [
            block
            for block in blocks(read_page("guides/recovery"), "console")
            if "--recover" in block
        ]
        for step, status in zip(steps, (1, 0), strict=True):
            command, _, shown = step.removeprefix("$ pabal-server ").partition("\n")
            ended = run_on(survivor, command)
            assert (ended.returncode, matches(shown, ended.stdout)) == (status, True), ended
        start(survivor)
        start(*others)
        for server in others:
            endpoint = server.properties["listeners"].split(",")[1]
            assert (
                main(["quorum", "add", server.properties["node.id"], endpoint, "-b", addresses])
                == 0
            )
        eventually(lambda: len(admin.describe_topic("orders").partitions[0].isr) == 3)
        assert (ledger.read(), ledger.committed()) == (ledger.expected, 1)
        survivor.kill()
        ledger.write()
        assert stored_values(data_of(others[0]) / "orders-0") == ledger.values()


@pytest.mark.slow
def test_a_survivor_that_lagged_loses_no_records_of_the_brokers(tmp_path):
    with Servers(tmp_path) as world:
        servers = world.cluster(*["controller"] * 3, "broker", "broker", settings=SETTINGS)
        survivor, *others, behind, ahead = servers
        start(*servers)
        admin = world.enter_context(pabal.Admin(ahead.address))
        admin.create_topic("orders", replicas=[[3, 4]], config={"min.insync.replicas": 1})
        eventually(
            lambda: len({voter.log_end_offset for voter in admin.describe_quorum().voters}) == 1
        )
        survivor.stop()
        behind.stop()
        admin.create_topic("later", replicas=[[4]])
        ledger = Ledger(ahead.address, "orders")
        ledger.write()
        ahead.kill()
        lose(*others)

        assert run_on(survivor, RECOVER).returncode == 0
        start(survivor, behind, ahead)
        eventually(lambda: len(admin.describe_topic("orders").partitions[0].isr) == 2)
        # With the same producer id, its records would pass for repetitions.
        newcomer = Ledger(ahead.address, "orders")
        newcomer.expected = ledger.expected
        newcomer.write()
        ledger.write()
        assert ledger.read() == ledger.expected
        assert len(list(data_of(ahead).glob("later-0.*-stray"))) == 1
