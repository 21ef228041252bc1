"""The instructions of one request in a broker, and of one poll in a Python program."""

import itertools
import re
import shutil
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from pathlib import Path

from benchmarks import coordinators, raw, servers
from benchmarks.callgrind import Callgrind, Step, await_sleep
from benchmarks.load import Figures
from benchmarks.matrix import MAIN_CELLS
from benchmarks.options import Options
from benchmarks.report import progress, table
from benchmarks.request_counts import SINGLE
from benchmarks.targets import Brokers
from benchmarks.wire import Connection, frame
from benchmarks.workload import Workload
from pabal._protocol import record_codec
from pabal._protocol.record_layouts import APIS
from support.server_processes import launcher_of

PROFILES = raw.BUILD.with_name("callgrind")
CONFIG = {
    "pabal.shards": "1",
    "offsets.topic.num.partitions": "1",  # Each would add work on a timer.
    # The member that commits sends no heartbeats.
    "group.consumer.session.timeout.ms": "3600000",
    "group.consumer.max.session.timeout.ms": "3600000",
}
TOPIC = "load"
FETCH_VERSION = 12  # The last that names topics.
NO_SESSION = -1
READER = f"""
import os, sys, pabal
with pabal.Consumer(sys.argv[1], "{TOPIC}", group="poll", since="earliest") as consumer:
    while True:
        for record in consumer.poll(60):
            os.write(1, b"\\n")
"""


class Broker:
    """A broker with one shard and one topic, each of whose partitions has two batches."""

    def __init__(self, stack: ExitStack, workload: Workload, launcher: list[str]) -> None:
        self.server = stack.enter_context(closing(servers.Pabal(CONFIG, launcher)))
        Brokers.single(self.server).create(TOPIC, workload)
        self._batch, self._partitions = workload.batch, itertools.cycle(range(workload.partitions))
        self.producer = stack.enter_context(Connection(self.server.port))
        self.consumer = stack.enter_context(Connection(self.server.port))

    def produce(self) -> None:
        """Writes a batch to the next partition."""
        error = self.producer.produce(TOPIC, next(self._partitions), self._batch)
        assert error == 0, f"Produce answered {error}"

    def send_fetch(self, offset: int, session_id: int, session_epoch: int) -> None:
        """Asks for the records of the first partition."""
        key, request, _ = APIS["Fetch"]
        partition = {"fetchOffset": offset, "partitionMaxBytes": 1 << 20}
        fields = {
            "maxWaitMs": 60_000,
            "minBytes": 1,
            "sessionId": session_id,
            "sessionEpoch": session_epoch,
            "topics": [{"topic": TOPIC, "partitions": [partition]}],
        }
        body = b"\0" + record_codec.encode(request, FETCH_VERSION, fields)
        self.consumer.send_frame(frame(key, FETCH_VERSION, body))

    def receive_fetch(self) -> int:
        """Checks that the response has records, and returns its session id."""
        cursor = record_codec.Cursor(bytes(self.consumer.receive()[1:]))
        response = record_codec.decode(APIS["Fetch"][2], FETCH_VERSION, cursor)
        assert response["responses"][0]["partitions"][0]["records"], response
        return int(response["sessionId"])


def _produce(broker: Broker) -> Step:
    return broker.produce


def _fetch(broker: Broker) -> Step:
    def step() -> None:
        broker.send_fetch(0, 0, NO_SESSION)
        broker.receive_fetch()

    return step


def _produce_for_waiting_fetch(broker: Broker) -> Step:
    broker.send_fetch(0, 0, 0)
    session_id, epochs, offsets = broker.receive_fetch(), itertools.count(1), itertools.count(2)

    def step() -> None:
        broker.send_fetch(next(offsets), session_id, next(epochs))
        await_sleep(broker.server.pid)
        broker.produce()
        broker.receive_fetch()

    return step


def _commit(broker: Broker) -> Step:
    request = coordinators.prepare(broker.consumer)["offset commit"]

    def step() -> None:
        broker.consumer.send_frame(request)
        response = bytes(broker.consumer.receive())
        assert response.endswith(bytes(5)), response  # The error code, and three lists of tags.

    return step


REQUESTS: dict[str, tuple[Workload, Callable[[Broker], Step]]] = {
    "Produce of one record": (SINGLE, _produce),
    "Produce of 16 KB, 100 partitions": (MAIN_CELLS["base"], _produce),
    "Produce of 16 KB, 1,000 partitions": (MAIN_CELLS["1,000 partitions"], _produce),
    "Fetch of two records, without a session": (SINGLE, _fetch),
    "Produce and the waiting Fetch of a session": (SINGLE, _produce_for_waiting_fetch),
    "OffsetCommit": (SINGLE, _commit),
}
POLL = "poll of one record, in the client"
ROWS = {f"instructions: {row}": row for row in (*REQUESTS, POLL)}


def _count_poll(stack: ExitStack, callgrind: Callgrind, program: Path | None) -> float:
    broker = Broker(stack, SINGLE, [])
    command = ["env", "PYTHONHASHSEED=0"]
    if program:
        package = program.resolve().parents[1]
        if not (package / "__init__.py").exists():
            raise SystemExit(f"to compare polls, {program} must be in an installed package")
        command.append(f"PYTHONPATH={package.parent}")
    command += [*callgrind.launcher, sys.executable, "-c", READER]
    reader = stack.enter_context(raw.started([*command, f"127.0.0.1:{broker.server.port}"]))
    for _ in range(2):
        reader.receive()

    def step() -> None:
        broker.produce()
        reader.receive()

    return callgrind.per_step(reader.pid, step)


def _count(row: str, side: str, program: Path | None, options: Options) -> float:
    with ExitStack() as stack:
        callgrind = Callgrind(stack, options, PROFILES / re.sub(r"\W+", "-", f"{side} {row}"))
        if row == POLL:
            return _count_poll(stack, callgrind, program)
        workload, prepare = REQUESTS[row]
        broker = Broker(stack, workload, callgrind.launcher + launcher_of(program))
        return callgrind.per_step(broker.server.pid, prepare(broker))


def measure(options: Options, cells: list[str]) -> dict[str, Figures]:
    """Returns the instructions of those cells that are in `ROWS`, by row and side."""
    rows = [ROWS[cell] for cell in cells if cell in ROWS]
    if rows and not shutil.which("valgrind"):
        print("INSTRUCTIONS ARE NOT COUNTED: install valgrind", file=sys.stderr)
        return {}
    PROFILES.mkdir(parents=True, exist_ok=True)
    programs = {"pabal": None} | ({"baseline": options.baseline} if options.baseline else {})
    return {
        row: {side: _count(row, side, program, options) for side, program in programs.items()}
        for row in progress("request_cost, instructions", rows)
    }


def describe(results: dict[str, Figures]) -> Iterator[str]:
    """Yields the paragraphs of the page."""

    def entries(counts: Figures) -> list[str]:
        own, other = counts["pabal"], counts.get("baseline")
        return [f"{own:,.0f}", *([f"{other:,.0f}", f"{own / other:.3f}"] if other else ["", ""])]

    yield "## The instructions of one request"
    yield (
        "callgrind counts the instructions of all threads of the process, without those of the "
        "kernel. The broker has one shard, and gets one request at a time. The profiles are in "
        "`build/callgrind`."
    )
    yield table(
        ["step", "pabal", "baseline", "pabal / baseline"],
        ([row, *entries(counts)] for row, counts in results.items()),
    )
