"""Services on ``run`` are deployed again and again, and end in every way, from a seed."""

import os
import random
import signal
import subprocess
import sys
from collections import Counter
from contextlib import ExitStack
from pathlib import Path

import pytest

import pabal
from support.clients_world import eventually, fresh
from support.seed import SEED

PARTITIONS, BACKLOG = 4, 100
ENDINGS = [signal.SIGINT, signal.SIGUSR1, signal.SIGUSR2]


class Deployments(ExitStack):
    """A topic that gets records all the time, its copy, and the services in between."""

    program = "service.py"

    def __init__(self, servers, folder, draw, *, is_clean):
        super().__init__()
        self.servers, self.folder, self.draw, self.is_clean = servers, folder, draw, is_clean
        self.topic, self.protocol = fresh(), draw.choice(["classic", "consumer"])
        self.admin = self.enter_context(pabal.Admin(servers))
        self.admin.create_topic(self.topic, PARTITIONS)
        self.admin.create_topic(f"{self.topic}-copy")
        self.producer = self.enter_context(pabal.Producer(servers))
        self.sent, self.services = [], []

    def feed(self):
        """Keeps a backlog of some records, however slow the machine is."""
        calls = sum(path.stat().st_size for path in self.folder.iterdir())
        for _ in range(min(20, calls + BACKLOG - len(self.sent))):
            key = str(int(self.draw.paretovariate(0.4)) % 40)
            self.sent.append(self.producer.send(self.topic, str(len(self.sent)), key=key))

    def start(self, form):
        calls = self.folder / fresh()
        arguments = [self.servers, self.topic, form, self.protocol, str(self.draw.random())]
        service = subprocess.Popen(
            [sys.executable, Path(__file__).with_name(self.program), *arguments],
            stdout=self.enter_context(calls.open("wb")),
            env=os.environ | {"FLAKY": "" if self.is_clean else "yes"},
        )
        self.callback(self.enter_context(service).kill)
        self.services.append(service)
        count = self.draw.randint(1, 60)
        eventually(lambda: self.feed() or calls.stat().st_size >= count, "it does not get on", 60)

    def end(self, number):
        service = self.services.pop(0)
        assert service.poll() is None
        service.send_signal(number)
        eventually(lambda: self.feed() or service.poll() is not None, "it does not end", 60)
        expected = {signal.SIGTERM: [0], signal.SIGUSR1: [1], signal.SIGUSR2: [0, 1]}
        assert service.returncode in expected.get(number, [-number])

    def committed(self):
        return self.admin.list_group_offsets(self.topic)

    def check(self):
        committed = self.committed()
        with pabal.Consumer(self.servers, f"{self.topic}-copy") as reader:
            copies = Counter((record.key, int(record.value)) for record in reader.read())
        copied = {number for _, number in copies}
        for number, future in enumerate(self.sent):
            if future.result().offset < committed.get((self.topic, future.partition), 0):
                assert number in copied, "committed, but not copied"
        for key in {key for key, _ in copies}:
            first_copies = [number for own, number in copies if own == key]
            assert first_copies == sorted(first_copies), key
        if self.is_clean:
            assert [copy for copy, count in copies.items() if count > 1] == []


class Troubles(Deployments):
    """Partition 0 also gets large records that hang, fail or crawl. The others must go on."""

    program = "troubled_service.py"

    def plant(self):
        troubles = [("hangs", 2), ("fails", 20), ("crawls", 40), ("overtakes", 40)]
        keys = [key for key, count in troubles for _ in range(count)]
        for key in self.draw.sample(keys, len(keys)):
            self.send(key, 0, self.draw.choice([0, 50_000]))

    def send(self, key, partition, size=0):
        value = str(len(self.sent)).ljust(size)
        self.sent.append(self.producer.send(self.topic, value, key=key, partition=partition))

    def feed(self):
        if self.draw.random() < 0.3:
            partition = self.draw.randrange(PARTITIONS)
            self.send(f"{partition}-{self.draw.randrange(5)}", partition)

    def await_other_partitions(self):
        count = sum(future.result().partition != 0 for future in self.sent)
        eventually(
            lambda: sum((self.committed() | {(self.topic, 0): 0}).values()) == count,
            "they wait",
            60,
        )


def deploy(servers, folder, seed, endings):
    draw = random.Random(f"{SEED} {seed}")
    forms = draw.sample(["threads", "tasks", "aio"], 3) * 2
    with Deployments(servers, folder, draw, is_clean=set(endings) == {signal.SIGTERM}) as world:
        if signal.SIGKILL in endings:
            world.protocol = "classic"  # Its members choose their session's time-out.
        world.start(forms.pop())
        for number in draw.sample(endings, len(endings)):
            world.start(forms.pop())
            world.end(number)
            world.check()
        eventually(lambda: sum(world.committed().values()) == len(world.sent), "some are left", 60)
        world.end(signal.SIGTERM)
        world.check()


@pytest.fixture(scope="module")
def distant():
    with pabal.Cluster() as cluster, cluster.delay_clients(0.002):
        yield cluster.bootstrap_servers


SEEDS = [0, *(pytest.param(seed, marks=pytest.mark.exhaustive) for seed in range(1, 8))]


@pytest.mark.parametrize("seed", SEEDS)
def test_sigterm_and_rebalances_neither_lose_nor_repeat_a_record(distant, tmp_path, seed):
    deploy(distant, tmp_path, seed, [signal.SIGTERM] * 3)


@pytest.mark.parametrize("seed", SEEDS)
def test_no_ending_loses_a_record_or_the_order_of_a_key(distant, tmp_path, seed):
    deploy(distant, tmp_path, seed, ENDINGS)


@pytest.mark.exhaustive
@pytest.mark.parametrize("endings", [[signal.SIGTERM] * 2, [signal.SIGKILL, *ENDINGS]])
def test_the_same_holds_with_kills_and_on_kafka(servers, tmp_path, endings):
    deploy(servers, tmp_path, 0, endings)


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
def test_bad_records_stop_no_other_partition_and_cause_no_repeat(
    servers, tmp_path, seed, monkeypatch
):
    draw, trouble = random.Random(f"{SEED} {seed}"), tmp_path / "trouble"
    monkeypatch.setenv("TROUBLE", str(trouble))
    trouble.touch()
    with Troubles(servers, tmp_path, draw, is_clean=True) as world:
        for form in draw.sample(["threads", "tasks"] * 2, 3):
            world.plant()
            world.start(form)
            world.await_other_partitions()
            if len(world.services) > 1:
                world.end(signal.SIGTERM)
        trouble.unlink()
        eventually(lambda: sum(world.committed().values()) == len(world.sent), "some are left", 60)
        world.end(signal.SIGTERM)
        world.check()
