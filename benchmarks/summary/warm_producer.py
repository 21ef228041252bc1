"""The rows of a warm Java producer, which leaves most of the cores to the broker."""

import sys
import tempfile
from array import array
from contextlib import closing
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from statistics import quantiles

from benchmarks import raw, servers
from benchmarks.durability import sequential_rate
from benchmarks.summary.brokers import CONFIG, KAFKA, RECORD_BYTES, Side, one_broker
from benchmarks.summary.turns import PABAL, WARM_SHARE, Run, Sides, Stage, charged, compiler_share
from benchmarks.targets import Brokers
from support.kafka import KafkaReference

SOURCE = Path(__file__).with_name("WarmProducer.java")
# The serial collector takes the least processor time. The log would mix with the answers.
JAVA_OPTIONS = (
    *("-XX:+UseSerialGC", "-Xms512m", "-Xmx512m", "-XX:+AlwaysPreTouch", "-Dlog4j2.level=off"),
    "-XX:-UseDynamicNumberOfCompilerThreads",
)
MOST_WARM_UPS = 10
# Keys of `Run.controls`: the rate of the disk without a broker, and the median of the commits.
DISK, OWN_MEDIAN = "disk alone", "median"


@dataclass(frozen=True)
class Load:
    """The records of a run, which the producers share."""

    count: int
    producers: int = 1
    has_keys: bool = False


def _client(stage: Stage) -> raw.Program:
    command = ["java", *JAVA_OPTIONS, "-cp", f"{KafkaReference().libs}/*", str(SOURCE)]
    return stage.enter_context(raw.started(command))


def _measure(client: raw.Program, load: Load, side: Side) -> Run:
    each = max(1, load.count // load.producers)
    with side.topic() as topic, charged(*side.brokers.pids) as run:
        words = (side.address, topic, load.producers, load.has_keys, RECORD_BYTES, each)
        client.send(" ".join(map(str, words)))
        seconds = float(client.receive())
    run.rate = each * load.producers / seconds
    run.cost = run.cpu_seconds / (each * load.producers * RECORD_BYTES / 1e9)
    return run


def _warm_up(client: raw.Program, load: Load, side: Side) -> None:
    """Repeats the load until the client's JVM is warm. `compare` watches only that of Kafka."""
    for _ in range(MOST_WARM_UPS):
        with charged(client.pid) as run:
            _measure(client, load, side)
        print(f"  warm-up, the client: compiler {compiler_share([run]):.0%}", file=sys.stderr)
        if compiler_share([run]) < WARM_SHARE:
            return


def beside_kafka(stage: Stage, count: int, *, producers: int, has_keys: bool) -> Sides:
    """Each run fills a new topic. After each run of pabal, the disk alone takes as many bytes."""
    client, brokers = stage.shared(_client), stage.shared(one_broker)
    load = Load(count, producers, has_keys)
    _warm_up(client, load, brokers.get(KAFKA, brokers[PABAL]))

    def measure() -> Run:
        run = _measure(client, load, brokers[PABAL])
        run.controls[DISK] = run.rate, sequential_rate(count * RECORD_BYTES) / RECORD_BYTES
        return run

    others = {name: partial(_measure, client, load, side) for name, side in brokers.items()}
    return {**others, PABAL: measure}


def commits(stage: Stage, count: int) -> Sides:
    """The percentiles are those of the journal's syncs under one producer."""
    times = Path(stage.row.enter_context(tempfile.TemporaryDirectory()), "times")
    times.touch()
    launcher = ["env", f"LD_PRELOAD={raw.compiled('time_commits')}", f"COMMIT_TIMES={times}"]
    side = Side(Brokers.single(stage.row.enter_context(closing(servers.Pabal(CONFIG, launcher)))))
    client, load = stage.shared(_client), Load(count)
    _warm_up(client, load, side)

    def measure() -> Run:
        times.write_bytes(b"")
        _measure(client, load, side)
        limits = quantiles(array("q", times.read_bytes()), n=100, method="inclusive")
        p50, p99 = limits[49] / 1e6, limits[98] / 1e6
        return Run(p99=p99, controls={OWN_MEDIAN: (p99, p50)})

    return {PABAL: measure}
