"""Each feature through Python, asyncio and the shell, small and large.

A call is timed as a whole, by the clock. It has a peer only if another tool does the same job.
To add a row, add a `Call` to `CALLS`.
"""

import asyncio
import inspect
import sys
import time
from collections.abc import Callable
from contextlib import closing
from dataclasses import dataclass
from functools import partial
from itertools import starmap
from pathlib import Path
from typing import Any

import orjson
import polars
from google.protobuf.type_pb2 import Field

from benchmarks.console import Tab
from benchmarks.summary import call_peers as peers
from benchmarks.summary.call_inputs import AVRO, FAR, Given
from benchmarks.summary.objects import AIOKAFKA, CONFLUENT
from benchmarks.summary.turns import PABAL, Run, Sides, Stage
from pabal import Topic, backup, explore, restore
from pabal.connect import CsvSink, JsonLinesSource, Worker
from pabal.registry_client import RegistryClient
from pabal.schemas import AvroSerializer, ProtobufSerializer

PYTHON, ASYNCIO, SHELL, KCAT = "Python", "asyncio", "shell", "kcat"
RUN_SECONDS = 0.1  # A run repeats a shorter call for this long, and has the median.
_WRITE_SCRIPT = """import pabal, sys
pabal.Cluster.connect(sys.argv[1]).topic(sys.argv[2]).write(sys.argv[3], key="guest")"""
_PROGRAM = """import pabal
from pabal.streams import col
app = pabal.Streams({0!r})
app.stream({1!r}).select(total=col("cups") * col("price")).to({0!r})"""

Work = Callable[[Given], Any]  # May be `async`. See `_handled` for its result.


@dataclass(frozen=True)
class Call:
    """Some work, and the same in another way if there is one."""

    name: str
    interface: str
    own: Work
    peer: str
    other: Work | None
    large: int
    small: int = 1000
    prepare: Callable[[Given], object] = lambda _: None
    is_counted: bool = True  # Whether both sides must show as many records as the size.

    def row(self, size: str) -> str:
        """The name of the row for "small" or "large"."""
        return f"calls: {self.name}, {self.interface}, {size}"


def _avro(given: Given) -> AvroSerializer:
    return AvroSerializer(AVRO, registry=given.registry)


def _protobuf(given: Given) -> ProtobufSerializer:
    return ProtobufSerializer(Field, registry=given.registry)


def _write(rows: Work, **options: Any) -> Work:
    def write(given: Given) -> None:
        given.target.write(rows(given), **options)

    return write


def _write_avro(given: Given) -> None:
    given.target.write(given.dicts, value_serializer=_avro(given))


def _write_protobuf(given: Given) -> None:
    given.target.write(given.messages, value_serializer=_protobuf(given))


def _send_avro(given: Given) -> None:
    topic = given.target.name
    with given.cluster.producer(value_serializer=_avro(given)) as producer:
        for row in given.dicts:
            producer.send(topic, row)


async def _write_in_asyncio(given: Given) -> None:
    await given.target.aio.write(given.dicts, key="guest")


async def _read_in_asyncio(given: Given) -> list[Any]:
    return (await given.topic.aio.read()).values


def _produce(given: Given) -> None:
    given.shell("produce", given.target.name, stdin=given.json_lines)


def _produce_csv(given: Given) -> None:
    given.shell("produce", given.target.name, given.csv, "--format", "csv", "--key", "guest")


def _write_csv_in_a_script(given: Given) -> None:
    given.run(sys.executable, "-c", _WRITE_SCRIPT, given.address, given.target.name, given.csv)


def _consume(*words: str) -> Work:
    return lambda given: given.shell("consume", given.topic.name, *words)


def _kcat(*words: str) -> Work:
    return lambda given: peers.kcat_consume(given, *words)


def _run(client: str) -> Work:
    def run(given: Given) -> list[Any]:
        values: list[Any] = []
        make = getattr(given.cluster, client)
        with make(given.topic, group=given.group, value_deserializer="json") as reader:
            reader.run(lambda record: values.append(record.value), until_empty=True)
        return values

    return run


def _run_in_asyncio(client: str) -> Work:
    async def run(given: Given) -> list[Any]:
        values: list[Any] = []

        async def handle(record: Any) -> None:
            values.append(record.value)

        make = getattr(given.cluster.aio, client)
        async with make(given.topic, group=given.group, value_deserializer="json") as reader:
            await reader.run(handle, until_empty=True)
        return values

    return run


def _work_in_the_shell(given: Given) -> Path:
    words = ("queue", "work", given.topic.name, "--group", given.group, "--until-empty")
    return given.shell(*words, then=("--", "echo"))


def _back_up(given: Given) -> None:
    given.shell("backup", given.output.with_name("backups"), "--topics", given.topic.name)


def _restore(given: Given) -> Topic:
    restore(given.backups, given.address, topics=FAR)
    return given.cluster.topic(FAR)


def _restore_in_the_shell(given: Given) -> Topic:
    given.shell("restore", given.backups, "--topics", FAR)
    return given.cluster.topic(FAR)


def _link(given: Given) -> Topic:
    given.cluster.link(given.source, topics=FAR).wait_until_in_sync()
    return given.cluster.topic(FAR)


def _transact(given: Given) -> Topic:
    for row in given.dicts:
        with given.till.transaction():
            given.till.send(given.target.name, orjson.dumps(row))
    return given.target


async def _transact_in_asyncio(given: Given) -> Topic:
    async with given.cluster.aio.producer(transactional_id=given.group) as producer:
        for row in given.dicts:
            async with producer.transaction():
                await producer.send(given.target.name, orjson.dumps(row))
    return given.target


def _run_program(given: Given) -> Topic:
    program = given.output.with_name("totals.py")
    program.write_text(_PROGRAM.format(given.target.name, given.topic.name), encoding="utf-8")
    state = f"state.dir={program.parent}/state"
    given.shell("streams", "run", f"{program}:app", "--until", "end", "-X", state)
    return given.target


def _register(given: Given) -> list[Any]:
    return list(starmap(RegistryClient(given.registry).register, given.schemas().items()))


def _look_up(given: Given) -> list[Any]:
    return list(map(RegistryClient(given.registry).schema, given.schema_ids))


def _show_topics(given: Given) -> None:
    with given.cluster.console() as console, closing((tab := Tab(console.url, 0)).connection):
        tab.load("#/topics")


def _connect(given: Given, connector: Any, **options: Any) -> None:
    with Worker(given.address) as worker:
        worker.create(given.group, connector, **options)
        worker.wait_until_caught_up()
        assert worker.status(given.group).records == given.count
        worker.delete(given.group)


def _connect_source(given: Given) -> None:
    _connect(given, JsonLinesSource(given.json_lines, given.target.name, settle_seconds=0))


def _connect_sink(given: Given) -> None:
    _connect(given, CsvSink(given.output), topics=[given.topic.name])


def _lag(given: Given) -> int:
    return given.cluster.group(given.late_group).lag


_POLARS, _FRAME = "Polars, then `write`", "`to_polars`, then Polars"
_SCRIPT = f"a script with {CONFLUENT}"
_NO_PEER = ("", None)
_queue = partial(Call, "queue", prepare=Given.new_queue)
_copies = partial(Call, prepare=Given.delete_copies)
_uncounted = partial(Call, is_counted=False)


def _keys(name: str, own: Work, peer: str, other: Work | None) -> Call:
    return _uncounted(name, PYTHON, own, peer, other, 5_000_000, 10_000)


# fmt: off
CALLS = (
    Call("write dicts", PYTHON, _write(lambda g: g.dicts, key="guest"),
         CONFLUENT, peers.write, 200_000),
    Call("write dicts", ASYNCIO, _write_in_asyncio, AIOKAFKA, peers.write_in_asyncio, 50_000),
    Call("write lines", SHELL, _produce, KCAT, peers.kcat_produce, 1_000_000),
    Call("write a few lines", SHELL, _produce, _SCRIPT, peers.script, 1000, 1),
    Call("write JSON lines", PYTHON, _write(lambda g: g.json_lines, key="guest"),
         _POLARS, _write(lambda g: polars.read_ndjson(g.json_lines), key="guest"), 1_000_000),
    Call("write CSV", PYTHON, _write(lambda g: g.csv, key="guest"),
         _POLARS, _write(lambda g: polars.read_csv(g.csv), key="guest"), 1_000_000),
    Call("write CSV", SHELL, _produce_csv,
         "a script with `write`", _write_csv_in_a_script, 200_000),
    Call("write Avro", PYTHON, _write_avro, CONFLUENT, peers.write_avro, 30_000),
    Call("send Avro", PYTHON, _send_avro, CONFLUENT, peers.write_avro, 30_000),
    Call("write Protobuf", PYTHON, _write_protobuf, CONFLUENT, peers.write_protobuf, 30_000),
    Call("transactions", PYTHON, _transact, CONFLUENT, peers.transact, 50, 1),
    Call("transactions", ASYNCIO, _transact_in_asyncio, AIOKAFKA, peers.transact_in_asyncio, 50, 1),
    Call("register schemas", PYTHON, _register, CONFLUENT, peers.register_schemas, 50, 1),
    Call("look up schemas", PYTHON, _look_up, CONFLUENT, peers.look_up_schemas, 100, 1),

    Call("read JSON", PYTHON, lambda g: g.topic.read().values, CONFLUENT, peers.read, 200_000),
    Call("read JSON", ASYNCIO, _read_in_asyncio, AIOKAFKA, peers.read_in_asyncio, 50_000),
    Call("read values", SHELL, _consume(), KCAT, _kcat(), 1_000_000),
    Call("read as JSON", SHELL, _consume("--json"), KCAT, _kcat("-J"), 200_000),
    Call("read with a template", SHELL, _consume("--format", "{offset} {key} {value}"),
         KCAT, _kcat("-f", r"%o %k %s\n"), 1_000_000),
    Call("read Avro", PYTHON, lambda g: g.avro.read().values, CONFLUENT, peers.read_avro, 30_000),
    Call("read Protobuf", PYTHON, lambda g: g.protobuf.read().values,
         CONFLUENT, peers.read_protobuf, 30_000),
    Call("Protobuf into Polars", PYTHON, lambda g: g.protobuf.to_polars(),
         CONFLUENT, peers.frame_of_protobuf, 30_000),
    _uncounted("export CSV", PYTHON, lambda g: g.topic.to_csv(f"{g.output}.csv"),
               _FRAME, lambda g: g.topic.to_polars().write_csv(g.output), 1_000_000),
    _uncounted("export Parquet", PYTHON, lambda g: g.topic.to_parquet(f"{g.output}.parquet"),
               _FRAME, lambda g: g.topic.to_polars().write_parquet(g.output), 500_000),
    _uncounted("search", PYTHON, lambda g: g.topic.search("price < 10", limit=None), CONFLUENT,
               lambda g: [row for row in peers.read(g) if row["price"] < 10], 200_000),
    _uncounted("search", SHELL, _consume("--where", "price < 10"), *_NO_PEER, 1_000_000),

    Call("service", PYTHON, _run("consumer"), CONFLUENT, peers.poll_in_a_group, 50_000),
    Call("service", ASYNCIO, _run_in_asyncio("consumer"), *_NO_PEER, 50_000),
    _queue(PYTHON, _run("queue"), CONFLUENT, peers.work, 100_000),
    _queue(ASYNCIO, _run_in_asyncio("queue"), CONFLUENT, peers.work, 100_000),
    _queue(SHELL, _work_in_the_shell, *_NO_PEER, 300, 10),
    Call("stream program", SHELL, _run_program, *_NO_PEER, 200_000),

    Call("wait for records", PYTHON, lambda g: g.topic.wait_for(g.count),
         CONFLUENT, peers.read, 100_000),
    Call("copy a topic", PYTHON, _write(lambda g: g.topic), CONFLUENT, peers.copy, 100_000),
    _uncounted("back up", PYTHON, lambda g: backup(g.address, g.output, topics=g.topic.name),
               *_NO_PEER, 200_000),
    _uncounted("back up", SHELL, _back_up, *_NO_PEER, 1_000_000),
    _copies("restore", PYTHON, _restore, *_NO_PEER, 200_000),
    _copies("restore", SHELL, _restore_in_the_shell, *_NO_PEER, 500_000),
    _copies("link", PYTHON, _link, *_NO_PEER, 100_000),
    _uncounted("source of JSON lines", PYTHON, _connect_source,
               "`write`", _write(lambda g: g.json_lines), 1_000_000),
    _uncounted("sink of CSV", PYTHON, _connect_sink,
               "`to_csv`", lambda g: g.topic.to_csv(f"{g.output}.csv"), 1_000_000),

    _keys("spread", lambda g: explore.spread(g.keys, 12), "Polars' `group_by`", peers.count_keys),
    _keys("add partitions", lambda g: explore.add_partitions(g.keys, 12, 16), *_NO_PEER),
    _keys("compare partitioners", lambda g: explore.compare(g.keys, 12), *_NO_PEER),

    Call("lag among topics", PYTHON, _lag, CONFLUENT, peers.lag, 1000, 10),
    _uncounted("list topics", SHELL, lambda g: g.shell("topic", "list"),
               KCAT, lambda g: g.run(KCAT, "-L", "-b", g.address), 1000, 10, lambda g: g.crowd),
    _uncounted("topics in the console", PYTHON, _show_topics,
               *_NO_PEER, 1000, 10, lambda g: g.crowd),
)
# fmt: on


def _handled(given: Given, result: Any) -> int:
    """The records that a side has written, printed, counted or returned."""
    if result is None:
        return sum(end for _, end in given.target.offsets())
    if isinstance(result, Topic):  # A commit returns before its marker is written.
        return result.count(isolation_level="read_uncommitted")
    if isinstance(result, Path):
        return result.read_bytes().count(b"\n")
    return result if isinstance(result, int) else len(result)


def _once(call: Call, work: Work, given: Given) -> Run:
    given.renew()
    call.prepare(given)
    began = time.perf_counter()
    if inspect.iscoroutine(result := work(given)):
        result = asyncio.run(result)
    run = Run(milliseconds=1000 * (time.perf_counter() - began))
    assert not call.is_counted or _handled(given, result) == given.count
    given.clear()
    return run


def sides(call: Call, stage: Stage, count: int) -> Sides:
    """Both sides use one broker."""
    given, seconds = Given(stage.row, count), min(RUN_SECONDS, stage.options.seconds or RUN_SECONDS)

    def measure(work: Work) -> Run:
        end, runs = time.monotonic() + seconds, []
        while not runs or time.monotonic() < end:
            runs.append(_once(call, work, given))
        return sorted(runs, key=lambda run: run.milliseconds)[len(runs) // 2]

    works = {PABAL: call.own, call.peer: call.other}
    return {name: partial(measure, work) for name, work in works.items() if work}
