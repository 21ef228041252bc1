"""Five experiments, measured by instrumented clients of confluent-kafka."""

import json
import statistics
import sys
import time
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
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
from benchmarks.report import progress, ratio, spread, table
from support.kafka import QUICK_START

# Each record becomes a request, and a small machine must have time for three JVMs to answer it.
PARTITIONS, COPIES, RATE = 12, 3, 15
# Kafka's default of 50 would triple the time that its brokers need to start.
CONFIG = {"offsets.topic.num.partitions": "5", "min.insync.replicas": "2"}
# The figures depend on where a fault falls between two commits and between two heartbeats. These
# come every five and every three seconds, so their pattern repeats after a cycle.
COMMIT_SECONDS, CYCLE_SECONDS = 5, 15
AGREEING_FACTOR = 1.5
# Shows how much of each delay the machine causes without any fault.
CONTROL = "before the faults, longest delay, s"

Figures = Iterator[tuple[str, float]]
_numbers = count()


class Trial:
    """A new topic with a steady load, and three copies of the service that have settled.

    Faults come ``phase`` seconds into a cycle, which counts from the start of the copies.
    """

    def __init__(self, cluster: Cluster, phase: float, stack: ExitStack) -> None:
        self.cluster, self._stack = cluster, stack
        self.connection = stack.enter_context(pabal.Cluster.connect(cluster.bootstrap_servers))
        self.topic = self.connection.create_topic(
            f"trial-{next(_numbers)}",
            partitions=PARTITIONS,
            replication_factor=BROKERS,
            timeout=PATIENCE,
        )
        stack.callback(self.topic.delete, timeout=PATIENCE)
        self._folder = Path(stack.enter_context(TemporaryDirectory()))
        self._copies: list[Copy] = []
        self.running = [self._new_copy() for _ in range(COPIES)]
        self.spares = [self._new_copy() for _ in range(COPIES)]
        for copy in self.running:
            copy.start()
        self._origin = time.monotonic() + phase
        self.settle(PARTITIONS)
        self._producer = Producer({"bootstrap.servers": cluster.bootstrap_servers, **SETTINGS})
        self._producer.list_topics(self.topic.name, PATIENCE)
        self._player = stack.enter_context(self.topic.play(count(), rate=RATE, producer=self._send))
        time.sleep(COMMIT_SECONDS)
        self.wait_for_phase()
        self.begin, self._first = time.monotonic(), self._player.sent

    def wait_for_phase(self) -> None:
        """Waits until the next moment for a fault."""
        time.sleep((self._origin - time.monotonic()) % CYCLE_SECONDS)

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

    def calm_delay(self) -> float:
        """Returns the longest delay of the records from three to one second before the fault."""
        numbers = range(self._first - 3 * RATE, self._first - RATE)
        groups = (Journals(self._copies, protocol) for protocol in PROTOCOLS)
        return max(min(group.delays[number]) for group in groups for number in numbers)

    def _new_copy(self) -> Copy:
        journal = self._folder / str(len(self._copies))
        self._copies.append(copy := Copy(self.cluster.bootstrap_servers, self.topic.name, journal))
        self._stack.callback(copy.kill)
        return copy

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
    for index, successor in enumerate(trial.spares):
        if index > 0:
            trial.wait_for_phase()
        trial.running[index].stop()
        time.sleep(1)
        trial.running[index] = successor
        successor.start()
        trial.settle(PARTITIONS)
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


def measure(cluster: Cluster, name: str, phase: float) -> dict[str, float]:
    """Returns the figures of one run. It fails if a group misses a record."""
    with ExitStack() as stack:
        trial = Trial(cluster, phase, stack)
        figures = {f"{name}, {what}": value for what, value in EXPERIMENTS[name](trial)}
        figures[CONTROL] = trial.calm_delay()
    print(f"  {cluster.name}:", *(f"{one:.3g}" for one in figures.values()), file=sys.stderr)
    return figures


def verdict(kafka: Sequence[float], own: Sequence[float]) -> list[str]:
    """Returns the ratio of the medians, and whether the figure agrees."""
    if not kafka:
        return ["-", "-"]
    theirs, ours = statistics.median(kafka), statistics.median(own)
    least, most = min(*kafka, theirs / AGREEING_FACTOR), max(*kafka, theirs * AGREEING_FACTOR)
    return [ratio(ours, theirs), "yes" if least <= ours <= most else "no"]


def run(options: Options) -> None:
    """Prints the figures. Both clusters run at the same time, so other work disturbs both."""
    names = options.select(EXPERIMENTS)
    phases = [COMMIT_SECONDS * (index + 0.5) / options.runs for index in range(options.runs)]
    results: dict[str, dict[str, list[float]]] = defaultdict(lambda: defaultdict(list))
    with ExitStack() as stack:
        clusters: list[Cluster] = [stack.enter_context(closing(Pabal(CONFIG, like_kafka=True)))]
        if options.kafka:
            clusters.append(stack.enter_context(closing(Kafka(CONFIG, QUICK_START))))
        threads = stack.enter_context(ThreadPoolExecutor())
        for name in progress("experiment", names):
            for phase in phases:
                runs = {one.name: threads.submit(measure, one, name, phase) for one in clusters}
                for cluster, figures in runs.items():
                    for figure, value in figures.result().items():
                        results[figure][cluster].append(value)
    control, rows = results.pop(CONTROL), []
    for figure, values in results.items():
        kafka, own = values[Kafka.name], values[Pabal.name]
        rows.append([figure, spread(kafka), spread(own), *verdict(kafka, own)])
    rows.append([CONTROL, spread(control[Kafka.name]), spread(control[Pabal.name]), "-", "-"])
    print(table(["experiment and figure", "Kafka", "`like_kafka`", "ratio", "agrees"], rows))
