"""Five experiments, measured by instrumented clients of confluent-kafka."""

import json
import random
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory

from confluent_kafka import Producer

import pabal
from benchmarks.clusters import BROKERS, PATIENCE, Cluster, Kafka, Pabal
from benchmarks.experiments.journals import Copy, Journals
from benchmarks.experiments.service import PROTOCOLS, SETTINGS
from benchmarks.options import Options
from benchmarks.report import Report, progress
from support.kafka import QUICK_START

PARTITIONS, COPIES, RATE = 12, 3, 50
# Kafka's default of 50 would triple the time that its brokers need to start.
CONFIG = {"offsets.topic.num.partitions": "5", "min.insync.replicas": "2"}

Figures = Iterator[tuple[str, float]]


class Trial:
    """A new topic with a steady load, and three copies of the service that have settled."""

    def __init__(self, cluster: Cluster, name: str, seed: int, stack: ExitStack) -> None:
        self.cluster, self._stack = cluster, stack
        self._random = random.Random(seed)
        self.connection = stack.enter_context(pabal.Cluster.connect(cluster.bootstrap_servers))
        self.topic = self.connection.create_topic(
            f"{name.replace(' ', '-').replace("'", '')}-{seed}",
            partitions=PARTITIONS,
            replication_factor=BROKERS,
            timeout=PATIENCE,
        )
        stack.callback(self.topic.delete, timeout=PATIENCE)
        self._folder = Path(stack.enter_context(TemporaryDirectory()))
        self._copies: list[Copy] = []
        self.running = [self.new_copy() for _ in range(COPIES)]
        for copy in self.running:
            copy.start()
        self.settle(PARTITIONS)
        self._producer = Producer({"bootstrap.servers": cluster.bootstrap_servers, **SETTINGS})
        self._producer.list_topics(self.topic.name, PATIENCE)
        self._player = stack.enter_context(self.topic.play(count(), rate=RATE, producer=self._send))
        self.pause(5)
        self.begin, self._first = time.monotonic(), self._player.sent

    def new_copy(self) -> Copy:
        """Returns a copy that is ready to start."""
        journal = self._folder / str(len(self._copies))
        self._copies.append(copy := Copy(self.cluster.bootstrap_servers, self.topic.name, journal))
        self._stack.callback(copy.kill)
        return copy

    def pause(self, least: float) -> None:
        """Waits up to five seconds longer, so that runs meet the heartbeats in different phases."""
        time.sleep(least + self._random.uniform(0, 5))

    def settle(self, partitions: int) -> None:
        """Waits until the running copies share all partitions evenly, in each group."""

        def is_even(protocol: str) -> bool:
            shares = [len(owned) for owned in Journals(self.running, protocol).owned]
            return shares == [partitions // len(shares)] * len(shares)

        self._wait(lambda: all(map(is_even, PROTOCOLS)), "an even assignment")

    def finish(self) -> dict[str, Journals]:
        """Ends the load, and returns the journals once every group has processed every record."""
        self.end = time.monotonic()
        self._player.stop()
        self._producer.flush(PATIENCE)

        def complete() -> dict[str, Journals] | None:
            found = {protocol: Journals(self._copies, protocol) for protocol in PROTOCOLS}
            is_whole = all(len(one.delays) == self._player.sent for one in found.values())
            return found if is_whole else None

        return self._wait(complete, "every record in every group")

    def longest_delay(self, journals: Journals) -> float:
        """Returns the longest time from the sending of a record until it was first processed."""
        return max(min(own) for number, own in journals.delays.items() if number >= self._first)

    def _send(self, _key: object, number: bytes) -> None:
        self._producer.produce(self.topic.name, json.dumps([int(number), time.monotonic()]), number)

    def _wait[T](self, condition: Callable[[], T | None], what: str) -> T:
        deadline = time.monotonic() + PATIENCE
        while not (result := condition()):
            if time.monotonic() > deadline:
                raise TimeoutError(f"{self.cluster.name} has not reached {what}")
            time.sleep(1)
        return result


def crash(trial: Trial) -> Figures:
    """Kills a broker that is not the active controller."""
    victim = (trial.connection.admin().describe_quorum().leader + 1) % BROKERS
    trial.cluster.kill(victim)
    time.sleep(15)
    journals = trial.finish()
    yield "longest delay, s", max(map(trial.longest_delay, journals.values()))
    _bring_back(trial, victim)


def rolling_restart(trial: Trial) -> Figures:
    """Stops and starts each broker, and waits until it is in sync."""
    for broker in range(BROKERS):
        trial.cluster.stop(broker)
        time.sleep(3)
        _bring_back(trial, broker)
    yield "longest delay, s", max(map(trial.longest_delay, trial.finish().values()))


def deployment(trial: Trial) -> Figures:
    """Stops each copy, starts its successor a second later, and waits until the groups settle."""
    for index, successor in enumerate([trial.new_copy() for _ in range(COPIES)]):
        trial.running[index].stop()
        time.sleep(1)
        trial.running[index] = successor
        successor.start()
        trial.settle(PARTITIONS)
        trial.pause(0)
    for protocol, journals in trial.finish().items():
        gaps = journals.gaps(range(PARTITIONS), trial.begin, trial.end)
        yield f"{protocol}: no reader, sum of s", sum(gaps)
        yield f"{protocol}: longest delay, s", trial.longest_delay(journals)


def consumers_crash(trial: Trial) -> Figures:
    """Kills a copy, and waits until the others have its partitions."""
    trial.running.pop().kill()
    trial.settle(PARTITIONS)
    for protocol, journals in trial.finish().items():
        gaps = journals.gaps(range(PARTITIONS), trial.begin, trial.end)
        yield f"{protocol}: no reader, longest s", max(gaps)
        yield f"{protocol}: processed twice", sum(len(own) > 1 for own in journals.delays.values())


def added_partitions(trial: Trial) -> Figures:
    """Doubles the partitions, and waits until all have a reader."""
    trial.topic.add_partitions(2 * PARTITIONS, timeout=PATIENCE)
    trial.settle(2 * PARTITIONS)
    for protocol, journals in trial.finish().items():
        gaps = journals.gaps(range(2 * PARTITIONS), trial.begin, trial.end)
        yield f"{protocol}: no reader, longest s", max(gaps)


def _bring_back(trial: Trial, broker: int) -> None:
    trial.cluster.start(broker)
    trial.connection.wait_until_in_sync(timeout=PATIENCE)
    trial.connection.admin().elect_leaders(timeout=PATIENCE)


EXPERIMENTS: dict[str, Callable[[Trial], Figures]] = {
    "deployment": deployment,
    "consumer's crash": consumers_crash,
    "added partitions": added_partitions,
    "broker's crash": crash,
    "rolling restart": rolling_restart,
}


def measure(cluster: Cluster, name: str, seed: int) -> dict[str, float]:
    """Returns the figures of one run. It fails if a group misses a record."""
    with ExitStack() as stack:
        return dict(EXPERIMENTS[name](Trial(cluster, name, seed, stack)))


def run(options: Options) -> None:
    """Prints the figures of both clusters."""
    report = Report("Experiments")
    for make in (lambda: Kafka(CONFIG, QUICK_START), lambda: Pabal(CONFIG, like_kafka=True)):
        with closing(make()) as cluster:
            for name in progress(cluster.name, options.select(EXPERIMENTS)):
                for seed in range(options.runs):
                    for figure, value in measure(cluster, name, seed).items():
                        report.add(f"{name}, {figure}", cluster.name, value)
    report.print()
