"""Nights of the guide's commands amid faults. Each leaves a backup that restores, or says so."""

import re
import time
import warnings
from contextlib import closing
from random import Random

import pytest

from pabal._cli.cli import main
from pabal.admin._backups import collection
from pabal.cluster import _local_backend
from python.admin.backups.contents import PATIENCE, committed, records
from python.admin.links.clusters import small_cluster
from support.bucket import PATH
from support.manual import read_page
from support.seed import SEED

SECTION = read_page("guides/backups").partition("## Back up regularly")[2]
NIGHTLY = re.findall(r"^\$ pabal (.*)", SECTION, re.MULTILINE)[:3]
REPLICAS = {"orders": [[0, 1, 2], [1, 2, 0], [2, 0, 1]], "scratch": [[2]]}
GUIDE_SECONDS = 30 * 86_400
REQUESTS = ("Metadata", "ListOffsets", "Fetch", "OffsetFetch", "ListGroups", "DescribeConfigs")


class Shop:
    """A cluster, a model of its contents, and what may happen to it in a night."""

    def __init__(self, bucket):
        self.bucket, self.random = bucket, Random(SEED)
        self.logs = {name: [] for name in REPLICAS}  # Partition, offset and value.
        self.saved = {}
        self.offset = self.saved_offset = 0
        self.rotten = []
        self.cluster = self._new_cluster()
        with self.cluster.admin() as admin:
            for name, replicas in REPLICAS.items():
                admin.create_topic(name, replicas=replicas)

    def _new_cluster(self):
        return small_cluster(3, config={"default.replication.factor": 1})

    def close(self):
        self.cluster.close()

    def trade(self):
        with self.cluster.producer(transactional_id="till") as till:
            for is_committed in (False, True):
                till.begin_transaction()
                for name in ["scratch", *["orders"] * self.random.randrange(5)]:
                    index = self.random.randrange(len(REPLICAS[name]))
                    value = self.random.randbytes(self.random.choice([5, 50, 5000]))
                    offset = till.send(name, value, partition=index).result(PATIENCE).offset
                    self.logs[name] += [(index, offset, value)] * is_committed
                till.commit_transaction() if is_committed else till.abort_transaction()
        self.offset = max((at for index, at, _ in self.logs["orders"] if index == 0), default=0)
        with self.cluster.admin() as admin:
            admin.alter_group_offsets("billing", {("orders", 0): self.offset})
            if self.random.random() < 0.1:
                admin.delete_records({("orders", 0): self.offset})
                self.logs["orders"] = [
                    row for row in self.logs["orders"] if row >= (0, self.offset)
                ]

    def run(self, line):
        return main(
            [*line.replace("shop", PATH).split(), "--endpoint", self.bucket.login["endpoint"]]
        )

    def night(self, options=""):
        """Returns the statuses of the backup, the pruning and the verification."""
        status = self.run(f"{NIGHTLY[0]} -b {self.cluster.bootstrap_servers} {options}")
        self.bucket.fault = lambda _: None
        if status != 1:
            names = REPLICAS if status == 0 else ["orders"]
            self.saved |= {name: sorted(self.logs[name]) for name in names}
            self.saved_offset = self.offset
        return status, *map(self.run, NIGHTLY[1:])

    def check_latest(self):
        with warnings.catch_warnings():
            warnings.filterwarnings("ignore", "scratch-0 cannot be read")
            restored = small_cluster(restore=self.bucket.backups)
        with restored:
            for name, log in self.saved.items():
                assert [(*row[:2], row.value) for row in records(restored, name)] == log
            assert committed(restored, "billing", "orders") == self.saved_offset

    def calm(self, options=""):
        statuses = self.night(options)
        assert statuses == (0, 0, int(any(key in self.bucket.objects for key in self.rotten)))

    def store_stumbles(self):
        faults = [503, 503, 503, 500, 429, 409, "lose", "hang", *[None] * 12]
        self.random.shuffle(faults)
        self.bucket.fault = lambda _: faults.pop() if faults else None
        self.calm("--timeout 16")

    def store_refuses(self):
        self.bucket.fault = lambda sent: 403 if sent.size_bytes and ".json" in sent.key else None
        assert self.night()[0] == 1

    def brokers_stumble(self):
        cluster, (lost, silent) = self.cluster, self.random.sample(REQUESTS, 2)
        with (
            cluster.fail("Fetch", error="NotLeaderOrFollower", times=3),
            cluster.lose_response(lost, times=3),
            cluster.delay_response(silent, 600, times=1),
        ):
            self.calm("--timeout 8")

    def brokers_throttle(self):
        job, size = {"client-id": "pabal-admin"}, sum(len(row[2]) for row in self.logs["scratch"])
        with self.cluster.admin() as admin:
            admin.alter_quotas(job, {"consumer_byte_rate": size // 8 + 1000})
            self.calm("--full")
            admin.alter_quotas(job, {"consumer_byte_rate": None})

    def partition_is_offline(self):
        with self.cluster.admin() as admin:  # Or else the last transaction could not end.
            self.cluster.wait_until(
                lambda: admin.describe_transactions(["till"])["till"].state == "CompleteCommit"
            )
        self.cluster.topic("scratch").leader(0).stop()
        assert self.night("--timeout 4")[:2] == (3, 0)
        self.cluster.start(timeout=PATIENCE)
        self.cluster.wait_until_in_sync(timeout=PATIENCE)

    def object_rots(self):
        self.calm()
        self.rotten.append(self.bucket.chunks()[-1])
        self.bucket.rot(self.rotten[-1])
        assert self.night()[2] == 1
        self.calm("--full")

    def cluster_is_replaced(self):
        self.calm()
        self.cluster.close()
        self.cluster = self._new_cluster()
        assert self.night()[0] == 1
        assert self.run(f"restore shop -b {self.cluster.bootstrap_servers}") == 0
        self.calm()


@pytest.mark.filterwarnings("ignore:backup .* has data but no manifest")
@pytest.mark.parametrize(
    ("nights", "kept", "rounds"),
    [
        pytest.param(20, 4, 1, marks=pytest.mark.slow),
        pytest.param(365, 30, 4, marks=[pytest.mark.exhaustive, pytest.mark.timeout(1800)]),
    ],
)
def test_each_night_leaves_a_backup_or_says_so(bucket, monkeypatch, nights, kept, rounds):
    evenings = [0.0] * kept
    monkeypatch.setattr(collection, "since_1970", lambda: evenings[-kept] + GUIDE_SECONDS)
    monkeypatch.setattr(_local_backend, "new_cluster_id", lambda: "MkU3OEVBNTcwNTJENDM2Qg")
    with closing(Shop(bucket)) as shop:
        events = rounds * [
            *(shop.store_stumbles, shop.store_refuses, shop.brokers_stumble, shop.brokers_throttle),
            *(shop.partition_is_offline, shop.object_rots, shop.cluster_is_replaced),
        ]
        events += [shop.calm] * (nights - len(events) - 1)
        shop.random.shuffle(events)
        for event in (shop.calm, *events):
            evenings.append(time.time())
            shop.trade()
            event()
            shop.check_latest()
    assert bucket.backups.list()[0].time.timestamp() >= evenings[-kept]
