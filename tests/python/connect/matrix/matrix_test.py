"""Each writer with each reader, for each type, and for keys of no, one and two fields.

A cell is one column of one writer's topic in one reader. Its values and its type are the ones that
were written, or the reader refuses the topic. `REFUSALS` lists all that do.
"""

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

import pabal
from python.connect.databases import Postgres
from python.connect.matrix.readers import READERS, Faults, wrong_values
from python.connect.matrix.samples import KEYS, SAMPLES
from python.connect.matrix.writers import WRITERS, Bench
from python.connect.samples import QUICK_BROKERS
from python.connect.sinks import targets

Written = dict[str, list[str]]  # The columns of each topic.

_NESTED = {"integers", "dates", "structure"}
_TIMES = {"date", "clock", "naive", "nanos", "utc", "seoul", "duration"}
_NOT_IN_LAKES = {"uint64", "numeric", "clock", "duration", "structure"}
# The types that a sink stores in another notation, as its reference says. The values must still be
# equal. The sinks for HTTP and lines are missing here, since they pass bytes on unread.
RESPELLED = {
    "postgres": {"uint64", "structure"},
    "duckdb": {"uint64", "numeric", "structure"},
    "mysql": {"boolean", "uint64", "numeric", "clock", "utc", "seoul", "duration", *_NESTED},
    "sqlite": {"boolean", "uint64", "money", "numeric", *_TIMES, *_NESTED},
    **dict.fromkeys(targets.COLUMNAR, _NOT_IN_LAKES),
    "jsonl": {"float64", "money", "numeric", "bytes", "dates", "structure", *_TIMES},
    "csv": set(SAMPLES),
}
# JSON does not say that a list has items of one type, so a sink keeps such a list as JSON.
UNDECLARED = {writer: {"integers"} for writer in ("dicts", "json", "json_lines")}
# For each reader, the writers that it refuses, with a part of its message.
REFUSALS = {sink: {"protobuf": "is not JSON"} for sink in RESPELLED}


def _is_usual(key: str, reader: str) -> bool:
    """Every run tries each key on the readers that use it, and one key on all but the slowest."""
    is_slow = reader in ("iceberg", "filtered_frame")
    return reader in ("by_key", "sqlite") or (key == "two_fields" and not is_slow)


CASES = [
    pytest.param(key, reader, marks=() if _is_usual(key, reader) else pytest.mark.exhaustive)
    for key in KEYS
    for reader in (*READERS, *RESPELLED)
    if KEYS[key] or reader != "by_key"
]


@pytest.fixture(scope="module")
def bench(
    request: pytest.FixtureRequest,
    shared_postgres: Postgres,
    tmp_path_factory: pytest.TempPathFactory,
) -> Iterator[Bench]:
    with pabal.Cluster(config=QUICK_BROKERS | {"num.partitions": 1}) as cluster:
        cluster.registry()
        folder = tmp_path_factory.mktemp("matrix")
        yield Bench(cluster, cluster.worker(), shared_postgres, folder, KEYS[request.param])


@pytest.fixture(scope="module")
def written(bench: Bench) -> Written:
    return {topic: write(bench, topic) for topic, write in WRITERS.items()}


@pytest.mark.parametrize(("bench", "reader"), CASES, indirect=["bench"], scope="module")
def test_a_reader_gets_what_was_written(
    bench: Bench, written: Written, reader: str, request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    if reader in READERS:
        faults, refusals = read(bench, written, reader)
    else:
        with closing(targets.make(reader, tmp_path, request.getfixturevalue)) as target:
            faults, refusals = store(bench, written, target)
    wrong = [f"{topic}.{name}: {got}" for topic in faults for name, got in faults[topic].items()]
    refused_count = sum(len(written[topic]) for topic in refusals)
    print(f"{sum(map(len, written.values()))} cells, {len(wrong)} wrong, {refused_count} refused")
    listed = REFUSALS.get(reader, {})
    wrong += [f"{topic} is no longer refused" for topic in listed.keys() - refusals.keys()]
    for topic, message in refusals.items():
        if topic not in listed or listed[topic] not in message:
            wrong.append(f"{topic} is refused: {message}")
    assert not wrong, "\n".join(wrong)


def read(bench: Bench, written: Written, reader: str) -> tuple[dict[str, Faults], Faults]:
    """Returns the wrong columns of each topic, and the errors for the refused topics."""
    faults, refusals = {}, {}
    for topic, names in written.items():
        try:
            faults[topic] = READERS[reader](bench, bench.cluster.topic(topic), names)
        except Exception as error:  # The test accepts only those that are listed.
            refusals[topic] = repr(error)
    return faults, refusals


def store(
    bench: Bench, written: Written, target: targets.Target
) -> tuple[dict[str, Faults], Faults]:
    """Returns the same for a sink."""
    sink, faults = target.kind, {}
    avro = {"value_converter": "avro", "registry": bench.cluster.registry().url}
    refusals = copy(bench, f"{sink}-avro", target.config | avro | {"topics": ["avro"]})
    refusals |= copy(bench, sink, target.config | {"topics": sorted(written.keys() - {"avro"})})
    for topic in sorted(written.keys() - refusals.keys()):
        table = topic if isinstance(target, targets.FileTarget) else topic.replace(".", "_")
        respelled = RESPELLED[sink] | UNDECLARED.get(topic, set())
        faults[topic] = wrong_values(target.read(table), written[topic], respelled)
    return faults, refusals


def copy(bench: Bench, name: str, config: dict[str, object]) -> Faults:
    """Runs a sink to the end of its topics, and returns the reasons of their dead letters."""
    letters = bench.cluster.create_topic(f"connect-{name}-dead-letters")
    bench.run(name, config)
    return {
        row.headers["__connect.errors.topic"].decode(): (
            row.headers["__connect.errors.exception.message"].decode()
        )
        for row in letters.read(value_deserializer="bytes")
    }
