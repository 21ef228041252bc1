"""A share group on three servers, while workers, leaders and coordinators are killed.

Each job has a value of its own. Workers accept whatever they get a second time, so a job that comes
again after a confirmed accept is confirmed twice.
"""

import itertools
import os
import random
import subprocess
import sys
import time
from collections import Counter
from contextlib import ExitStack
from pathlib import Path

import pytest

import pabal
from pabal._host import watchdog
from support.clients_world import eventually
from support.seed import SEED

pytestmark = pytest.mark.slow

NAME = "jobs"
PARTITIONS = 3
WORKERS = 3
PATIENCE = 60
SECONDS = float(os.environ.get("PABAL_CHAOS_SECONDS", "0"))
CONFIG = {
    "min.insync.replicas": 2,
    "offsets.topic.num.partitions": 1,
    "share.coordinator.state.topic.num.partitions": 1,
    "share.coordinator.snapshot.update.records.per.snapshot": 20,
    "group.share.delivery.count.limit": 10,
    "pabal.shards": 2,
    "pabal.shards.balance.interval.ms": 20,
    "pabal.shards.balance.busy.percent": 0,
}


class World(ExitStack):
    """The servers, the workers, and the jobs that were sent."""

    def __init__(self, directory):
        super().__init__()
        self.chance = random.Random(SEED)
        self.sent = set()
        self._events = directory / "events"
        self._events.touch()

    def start(self):
        self.cluster = self.enter_context(pabal.Cluster(3, isolation="process", config=CONFIG))
        self.cluster.create_topic(NAME, PARTITIONS)
        with self.cluster.admin() as admin:
            admin.alter_configs("group", NAME, {"share.auto.offset.reset": "earliest"})
        self._producer = self.enter_context(self.cluster.producer(batch_size=100))
        self._workers = [self._start_worker() for _ in range(WORKERS)]

    def _start_worker(self):
        arguments = [self.cluster.bootstrap_servers, NAME, self._events]
        command = [sys.executable, "-m", "system.chaos.queue_worker", *arguments]
        worker = self.enter_context(subprocess.Popen(command, cwd=Path(__file__).parents[2]))
        self.callback(worker.kill)
        watchdog.watch_process(worker.pid)
        return worker

    def counts(self, kind):
        lines = (line.partition(" ") for line in self._events.read_text().splitlines())
        return Counter(value for event, _, value in lines if event == kind)

    def keep_busy(self, count=150):
        """Sends jobs, and returns when the workers are in the middle of them."""
        values = {f"job-{len(self.sent) + number}" for number in range(count)}
        for number, value in enumerate(values):
            self._producer.send(NAME, value, partition=number % PARTITIONS)
        self._producer.flush(PATIENCE)
        self.sent |= values
        eventually(lambda: values & self.counts("confirmed").keys(), "no job is done", PATIENCE)

    def await_all_done(self):
        def lost():
            return sorted(self.sent - self.counts("done").keys())

        try:
            eventually(lambda: not lost(), seconds=PATIENCE)
        finally:
            assert lost() == []

    def kill_worker(self):
        victim = self._workers.pop(0)
        assert victim.poll() is None, "a worker has failed"
        victim.kill()
        self._workers.append(self._start_worker())

    def kill_leader(self, topic, partition=0):
        victim = self.cluster.topic(topic).leader(partition)
        victim.kill()
        self.keep_busy()
        victim.start()
        self.cluster.wait_until_in_sync(timeout=PATIENCE)

    def kill_all_brokers(self):
        for broker in self.cluster.brokers:
            broker.kill()
        self.cluster.start()
        self.cluster.wait_until_in_sync(timeout=PATIENCE)


def test_no_job_is_lost_and_no_confirmed_job_comes_again(tmp_path):
    with World(tmp_path) as world:
        world.start()
        faults = [
            world.kill_worker,
            world.kill_all_brokers,
            lambda: world.kill_leader(NAME, world.chance.randrange(PARTITIONS)),
            lambda: world.kill_leader("__consumer_offsets"),
            lambda: world.kill_leader("__share_group_state"),
        ]
        end = time.monotonic() + SECONDS
        for round_number in itertools.count():
            if round_number > 0 and time.monotonic() > end:
                break
            for fault in world.chance.sample(faults, len(faults)):
                world.keep_busy()
                fault()
        world.await_all_done()
        # New leaders know only what was stored, and deliver it before the jobs that follow.
        world.kill_all_brokers()
        world.keep_busy()
        world.await_all_done()
        confirmed = world.counts("confirmed")
    assert [value for value, count in confirmed.items() if count > 1] == []
    assert len(confirmed) > len(world.sent) / 2
