"""Upgrades three servers one at a time under load. PABAL_OLDER_SERVER names the older program."""

import os
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

import pabal
from python.health.inspection import findings
from support import damage
from support.clients_world import eventually
from support.ledger import PATIENCE, Ledger
from support.server_processes import Servers, start

OLDER = os.environ.get("PABAL_OLDER_SERVER")
SETTINGS = {
    **damage.FAST_SCRUB,
    "default.replication.factor": 3,
    "min.insync.replicas": 2,
    "offsets.topic.num.partitions": 3,
    "transaction.state.log.num.partitions": 3,
    "log.index.interval.bytes": 0,
    "log.index.size.max.bytes": 240,
    "log.cleaner.backoff.ms": 100,
}


class Load:
    """Plain, transactional and compacted records, and commits. Any error of a client ends it."""

    def __init__(self, servers):
        self.orders = Ledger(servers, "orders", 3)
        self.payments = Ledger(servers, "payments", 3, transactional=True)
        self.prices = Ledger(servers, "prices", 3)
        self.turn = 0
        self.is_over = threading.Event()

    def run(self):
        while not self.is_over.is_set():
            self.turn += 1
            self.orders.write()
            self.payments.write(aborts=self.turn % 3 == 0)
            self.prices.write([b"%d" % (self.turn % 7)])

    def assert_exact(self):
        assert self.orders.read() == self.orders.expected
        eventually(lambda: self.payments.read() == self.payments.expected)  # Markers come later.
        for found, written in zip(self.prices.read(), self.prices.expected, strict=True):
            assert found[-7:] == written[-7:]
            assert set(found) <= set(written)


@pytest.mark.slow
@pytest.mark.skipif(not OLDER, reason="NO ROLLING UPGRADE: PABAL_OLDER_SERVER is not set")
@pytest.mark.parametrize("ending", ["stop", "kill"])
@pytest.mark.parametrize("controller", ["first", "last"])
def test_a_cluster_is_upgraded_one_server_at_a_time(ending, controller, tmp_path):
    settings = {name: str(value) for name, value in SETTINGS.items()}
    with Servers(tmp_path) as world:
        servers = world.cluster(*["broker,controller"] * 3, settings=settings)
        for server in servers:
            server.program = Path(OLDER)
        start(*servers)
        addresses = ",".join(server.address for server in servers)
        admin = world.enter_context(pabal.Admin(addresses))
        admin.create_topic("orders", 3)
        admin.create_topic("payments", 3, config={"flush.messages": 1})
        admin.create_topic("prices", 3, config={"cleanup.policy": "compact"})
        load = Load(addresses)
        load.orders.commit(1)
        running = world.enter_context(ThreadPoolExecutor()).submit(load.run)
        world.callback(load.is_over.set)

        def settle():
            eventually(lambda: all(each.get("/ready")[0] == 200 for each in servers))
            eventually(lambda: findings(admin) == {})
            admin.elect_leaders()  # Each version then leads for the other.
            goal = load.turn + 30
            eventually(lambda: load.turn > goal or running.done(), seconds=PATIENCE)

        settle()
        if not admin.describe_log_dirs([0])[0][0].logs:
            with pytest.raises(pabal.errors.UnsupportedVersionError, match="older version"):
                admin.elect_leaders(unclean=True, replica=1)
        active = servers[admin.describe_quorum().leader]
        for server in sorted(servers, key=lambda each: (each is active) == (controller == "last")):
            getattr(server, ending)()
            server.program = None
            start(server)
            settle()
        load.is_over.set()
        running.result()
        load.assert_exact()
        assert load.orders.committed() == 1
        assert findings(admin) == {}  # No file of the older version was taken for damage.

        folder = tmp_path / "0" / "orders-0"
        servers[0].stop()
        damage.spoil(damage.files(folder)[0], "deleted")
        start(servers[0])
        eventually(lambda: damage.stored_values(folder) == load.orders.values())
