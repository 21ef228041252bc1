"""Workers that share connectors, are killed, or both believe that they own a part."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from pabal import Cluster
from pabal.connect import Connectors, Source, SourceRecord, Worker
from python.connect.cases import exhaustive
from python.connect.samples import QUICK_BROKERS, Ledger, Numbers, records_of, values_of
from python.connect.waiting import wait_for

KILLS = int(os.environ.get("PABAL_WORKER_KILLS", "3"))


class Pipeline:
    """Worker processes that copy two endless sequences through a topic into a ledger."""

    def __init__(self, cluster: Cluster, folder: Path, group: str | None) -> None:
        self.cluster = cluster
        self.ledger = Ledger(folder / "ledger.db")
        self.connectors = Connectors(cluster.bootstrap_servers, group=group)
        self.processes: list[subprocess.Popen[bytes]] = []
        self._file, self._until = folder / "pipeline.toml", folder / "until"
        self._file.write_text(f"""
            bootstrap_servers = "{cluster.bootstrap_servers}"
            {f'group = "{group}"' if group else ""}
            client = {{ session_timeout_ms = 1500, heartbeat_interval_ms = 100 }}
            [connectors.in]
            class = "python.connect.samples:Numbers"
            parts = 2
            until = "{self._until}"
            topic_partitions = 3
            [connectors.out]
            class = "python.connect.samples:Ledger"
            path = "{self.ledger.path}"
            topics = ["numbers"]
        """)

    def start(self) -> subprocess.Popen[bytes]:
        command = [sys.executable, "-m", "pabal", "connect", "run", str(self._file)]
        self.processes.append(subprocess.Popen(command, cwd=Path(__file__).parents[2]))
        return self.processes[-1]

    def wait_for_owner(self, process: subprocess.Popen[bytes]) -> None:
        """Wait until this process runs both parts, and they advance."""

        def has_all_parts() -> bool:
            status = self.connectors.statuses().get("in")
            tasks = status.tasks if status else []
            return [f"-{process.pid}-" in task.worker_id for task in tasks] == [True, True]

        wait_for(has_all_parts)
        self.wait_for_progress("in")

    def wait_for_progress(self, name: str) -> None:
        def has_moved() -> bool:
            return self.connectors.offsets(name) != before

        for _ in range(2):
            before = self.connectors.offsets(name)
            wait_for(has_moved)

    def assert_exactly_once(self) -> None:
        self._until.touch()
        self.connectors.wait_until_caught_up("in", "out", timeout=120)
        sent = [(int(one.key), int(one.value)) for one in records_of(self.cluster, "numbers")]
        offsets = self.connectors.offsets("in")
        assert len(offsets) == 2
        for item in offsets:
            part, expected = item["partition"]["part"], list(range(item["offset"]["value"]))
            for rows in (sent, self.ledger.rows()):
                assert [number for key, number in rows if key == part] == expected

    def close(self) -> None:
        self.connectors.close()
        for process in self.processes:
            process.kill()
            process.wait()


@pytest.fixture(params=[None, "shop"], ids=["alone", "group"])
def pipeline(
    request: pytest.FixtureRequest, cluster: Cluster, tmp_path: Path
) -> Iterator[Pipeline]:
    made = Pipeline(cluster, tmp_path, request.param)
    yield made
    made.close()


@pytest.mark.parametrize("kills", [1, exhaustive(KILLS)])
def test_killed_workers_neither_lose_nor_repeat(pipeline: Pipeline, kills: int) -> None:
    for _ in range(kills):
        pipeline.wait_for_owner(process := pipeline.start())
        pipeline.wait_for_progress("out")
        process.kill()
    pipeline.wait_for_owner(process := pipeline.start())
    pipeline.assert_exactly_once()
    process.terminate()
    assert process.wait(60) == 0


def test_a_frozen_worker_wakes_up_and_believes_that_it_owns_everything(pipeline: Pipeline) -> None:
    pipeline.wait_for_owner(frozen := pipeline.start())
    pipeline.wait_for_progress("out")
    frozen.send_signal(signal.SIGSTOP)
    pipeline.wait_for_owner(pipeline.start())
    frozen.send_signal(signal.SIGCONT)
    pipeline.wait_for_progress("out")
    pipeline.assert_exactly_once()


def test_the_former_owner_of_a_part_cannot_commit(cluster: Cluster) -> None:
    has_read, may_go_on, closed = threading.Event(), threading.Event(), threading.Event()

    class Quick(Source[int]):
        def read(self, offset):
            if offset is None:
                yield SourceRecord("orders", "from the new owner", offset=1)

    class Slow(Source[int]):
        def read(self, offset):
            has_read.set()
            may_go_on.wait(60)
            yield SourceRecord("orders", "from the former owner", offset=7)

        def close(self):
            closed.set()

    former, new = cluster.worker(), cluster.worker()
    former.create("in", Slow())
    assert has_read.wait(60)
    new.create("in", Quick())
    new.wait_until_caught_up()
    may_go_on.set()
    assert closed.wait(60)
    assert values_of(cluster) == [b"from the new owner"]
    assert new.offsets("in") == [{"partition": {}, "offset": {"value": 1}}]


def test_killed_brokers_neither_lose_nor_repeat(tmp_path: Path) -> None:
    with Cluster(3, isolation="process", config=QUICK_BROKERS) as cluster:
        pipeline = Pipeline(cluster, tmp_path, None)
        try:
            pipeline.wait_for_owner(pipeline.start())
            for broker in cluster.brokers:
                cluster.wait_until_in_sync(timeout=90)
                broker.kill()
                broker.restart()
                pipeline.wait_for_progress("in")
            pipeline.assert_exactly_once()
        finally:
            pipeline.close()


@pytest.mark.parametrize("settings", [{}, {"group_protocol": "consumer"}], ids=["classic", "848"])
def test_a_group_shares_parts_and_takes_them_back(cluster: Cluster, settings: dict) -> None:
    first, second = (cluster.worker(group="shop", **settings) for _ in range(2))

    def owners() -> list[str]:
        return sorted(task.worker_id for task in second.status("in").tasks)

    first.create("in", Numbers(5, parts=4))
    wait_for(lambda: owners() == sorted([first.id, second.id] * 2))
    second.wait_until_caught_up()
    first.close()
    wait_for(lambda: owners() == [second.id] * 4)
    second.wait_until_caught_up()
    assert len(values_of(cluster, "numbers")) == 20


def test_concurrent_writers_of_configurations_take_turns(cluster: Cluster) -> None:
    workers = [cluster.worker(group="shop") for _ in range(3)]

    def create(number: int) -> None:
        workers[number % 3].create(f"in-{number}", Numbers(1))

    with ThreadPoolExecutor(3) as pool:
        list(pool.map(create, range(6)))
    workers[0].wait_until_caught_up()
    assert len(values_of(cluster, "numbers")) == 6
    assert cluster.topic("connect-shop-tasks").partitions == 6  # No slot was given twice.


@pytest.mark.reference
def test_a_worker_runs_on_apache_kafka(kafka_broker, tmp_path: Path) -> None:
    with Worker(kafka_broker.bootstrap_servers, group="on-kafka", timeout=90) as worker:
        worker.create("numbers-out", ledger := Ledger(tmp_path / "db"), topics=["of-a-worker"])
        for limit in (3, 5):
            worker.create("numbers-in", Numbers(limit, topic="of-a-worker"))
            worker.wait_until_caught_up(timeout=120)
    assert ledger.rows() == [(0, number) for number in range(5)]
