"""All sinks in real workers, which are killed, or left without disk or database.

PABAL_SINK_KILLS=20 makes the first test longer.
"""

from __future__ import annotations

import json
import os
import re
import resource
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Self

import pytest

import pabal
from pabal._host import watchdog
from python.connect.cases import exhaustive
from python.connect.samples import QUICK_BROKERS
from python.connect.sinks.targets import COLUMNAR, SQL, TEXT, ServerTarget, Target
from python.connect.waiting import wait_for

KILLS = int(os.environ.get("PABAL_SINK_KILLS", "2"))
PARTITIONS = 2


class Orders:
    """A topic of numbered rows. They have no key, so that no upsert can hide a repetition."""

    def __init__(self, cluster: pabal.Cluster) -> None:
        self.cluster, self.admin, self.producer = cluster, cluster.admin(), cluster.producer()
        self.admin.create_topic("orders", partitions=PARTITIONS)
        self.count = 0

    def add(self, count: int) -> None:
        for partition in range(PARTITIONS):
            values = [b'{"id":%d}' % number for number in range(self.count, self.count + count)]
            self.producer.send_many("orders", values, partition=partition).result()
            self.count += count

    @contextmanager
    def arriving(self) -> Iterator[None]:
        def add_until_done() -> None:
            while not done.wait(0.05):
                self.add(10)

        done = threading.Event()
        thread = threading.Thread(target=add_until_done)
        thread.start()
        try:
            yield
        finally:
            done.set()
            thread.join()

    def written(self, connector: str) -> int:
        return sum(self.admin.list_group_offsets(f"connect-{connector}").values())


@pytest.fixture
def orders() -> Iterator[Orders]:
    with pabal.Cluster(config=QUICK_BROKERS) as cluster:
        yield Orders(cluster)


class WorkerProcess:
    """``pabal connect run`` with a connector for each target. SIGKILL ends the ``with`` block."""

    def __init__(self, orders: Orders, targets: dict[str, Target], folder: Path) -> None:
        self.orders, self.names, self.log = orders, list(targets), []
        # Without -B, a limit on the size of files would leave truncated byte code behind.
        command = [sys.executable, "-B", "-m", "pabal", "connect", "run"]
        for name, target in targets.items():
            config = target.config | {"topics": ["orders"]}
            config |= {} if target.kind in SQL else {"batch_seconds": 0.2}
            (folder / f"{name}.json").write_text(json.dumps({"name": name, "config": config}))
            command.append(str(folder / f"{name}.json"))
        command += ["--bootstrap-server", orders.cluster.bootstrap_servers]
        self.process = subprocess.Popen(
            command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
        )
        watchdog.watch_process(self.process.pid)
        self._reader = threading.Thread(target=lambda: self.log.extend(self.process.stdout))
        self._reader.start()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        with self.process:
            self.process.kill()
            self._reader.join()

    def wait_for_all(self, condition: Callable[[str], bool]) -> None:
        for name in self.names:
            wait_for(
                lambda name=name: condition(name) or self.process.poll() is not None, self.output
            )
            assert self.process.poll() is None, self.output()

    def catch_up(self) -> None:
        count = self.orders.count
        self.wait_for_all(lambda name: self.orders.written(name) >= count)

    def output(self) -> str:
        return "".join(self.log)


@pytest.mark.slow
@pytest.mark.parametrize("kills", [1, exhaustive(KILLS)])
def test_killed_workers_write_each_record_once(
    orders: Orders, make_target: Callable[[str], Target], tmp_path: Path, kills: int
) -> None:
    targets = {name: make_target(name) for name in (*SQL, *COLUMNAR, *TEXT, "parquet-s3", "csv-s3")}
    for _ in range(kills):
        orders.add(1000)
        with ExitStack() as beyond_the_kill, WorkerProcess(orders, targets, tmp_path) as worker:
            worker.catch_up()  # Sinks that write all the time would hold up those that start.
            orders.add(10)
            beyond_the_kill.enter_context(orders.arriving())
            worker.catch_up()
    with orders.cluster.worker() as last:
        for name, target in targets.items():
            last.create(name, target.config, topics=["orders"])
        last.wait_until_caught_up(timeout=120)
    assert_complete(orders, targets)


def assert_complete(orders: Orders, targets: dict[str, Target]) -> None:
    expected = list(range(orders.count))
    assert [name for name, target in targets.items() if target.ids() != expected] == []
    assert [topic for topic in orders.admin.list_topics() if "dead" in topic] == []


@pytest.mark.slow
@pytest.mark.skipif(not hasattr(resource, "prlimit"), reason="only Linux limits other processes")
def test_a_full_disk_loses_and_rejects_nothing(
    orders: Orders, make_target: Callable[[str], Target], tmp_path: Path
) -> None:
    targets = {name: make_target(name) for name in ("sqlite", "duckdb", *COLUMNAR, *TEXT)}
    orders.add(100)
    with WorkerProcess(orders, targets, tmp_path) as worker:
        worker.catch_up()
        # Writes beyond this size fail halfway, as they do on a full disk.
        limits = resource.getrlimit(resource.RLIMIT_FSIZE)
        resource.prlimit(worker.process.pid, resource.RLIMIT_FSIZE, (200, limits[1]))
        orders.add(1000)
        worker.wait_for_all(lambda name: bool(re.search(rf"{name}/0: \w+: ", worker.output())))
        resource.prlimit(worker.process.pid, resource.RLIMIT_FSIZE, limits)
        worker.catch_up()
    assert_complete(orders, targets)


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["postgres", "mysql"])
def test_a_database_is_killed_and_comes_back(orders: Orders, target: ServerTarget) -> None:
    with orders.cluster.worker() as worker:
        worker.create("copy", target.config, topics=["orders"], tasks=PARTITIONS)
        with orders.arriving():
            wait_for(lambda: orders.written("copy") > 0, lambda: worker.status("copy"))
            target.server.kill()
            try:
                wait_for(
                    lambda: all(task.failures > 1 for task in worker.status("copy").tasks),
                    lambda: worker.status("copy"),
                )
            finally:
                target.server.start()
        worker.wait_until_caught_up(timeout=120)
    assert_complete(orders, {"copy": target})
