"""A topic of plain JSON as a Polars frame, beside confluent-kafka or another release of pabal.

Each side reads in a process of its own, so that it can have another Python. That process runs this
module, and reads the topic once for each line of its input.
"""

import json
import subprocess
import sys
import time
from contextlib import closing

import polars

import pabal
from benchmarks import tables
from benchmarks.servers import Pabal
from benchmarks.summary.turns import PABAL, Run, Sides, Stage

CONFLUENT = "confluent-kafka"
RECORDS_PER_KEY = 4


def beside_confluent(stage: Stage, count: int, *, latest: bool) -> Sides:
    """confluent-kafka polls in batches, and parses each value with `json.loads`."""
    own = _Reader(stage, sys.executable, PABAL, count, latest=latest)
    other = _Reader(stage, sys.executable, CONFLUENT, count, latest=latest)
    return {PABAL: own.measure, CONFLUENT: other.measure}


def beside_baseline(stage: Stage, count: int, *, latest: bool) -> Sides:
    """The other release makes the same call to the same broker."""
    own = _Reader(stage, sys.executable, PABAL, count, latest=latest)
    other = _Reader(stage, str(stage.options.baseline_python), PABAL, count, latest=latest)
    return {PABAL: own.measure, f"{PABAL} {other.version}": other.measure}


def _orders(count: int) -> polars.DataFrame:
    number = polars.int_range(count).shuffle(seed=1) // RECORDS_PER_KEY
    return tables.orders(count).with_columns(customer=polars.format("c{}", number))


def _broker(stage: Stage, count: int) -> str:
    address = f"127.0.0.1:{stage.enter_context(closing(Pabal())).port}"
    with pabal.Admin(address) as admin:
        admin.create_topic("orders", tables.PARTITIONS)
    pabal.Cluster.connect(address).topic("orders").write(_orders(count), key="customer")
    return address


def _digest(frame: polars.DataFrame) -> list[int]:
    """Returns the number of orders, and a checksum that does not depend on their order."""
    return [len(frame), int(frame.select(tables.orders(0).columns).hash_rows().sum())]


class _Reader:
    def __init__(self, stage: Stage, python: str, client: str, count: int, *, latest: bool) -> None:
        orders = _orders(count)
        self._wanted = _digest(orders.unique("customer", keep="last") if latest else orders)
        self._count = count
        task = json.dumps([client, stage.shared(_broker, count), count, latest])
        self._process = stage.row.enter_context(
            subprocess.Popen(
                [python, "-m", __name__, task],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                text=True,
            )
        )
        self.version = self._answer()

    def measure(self) -> Run:
        print(file=self._process.stdin, flush=True)
        seconds, cpu_seconds, digest = json.loads(self._answer())
        assert digest == self._wanted, "the frame does not have the rows that were written"
        return Run(self._count / seconds, cpu_seconds / self._count * 1e6, cpu_seconds)

    def _answer(self) -> str:
        assert self._process.stdout
        line: str = self._process.stdout.readline()
        assert line, "the process that reads the frame has failed"
        return line.strip()


def _read(client: str, address: str, count: int, latest: bool) -> polars.DataFrame:
    if client == PABAL:
        return pabal.Cluster.connect(address).topic("orders").to_polars(latest=latest)
    frame = tables.read_with_confluent(address, count)
    return frame.unique("key", keep="last") if latest else frame


def _serve(task: str) -> None:
    print(pabal.__version__, flush=True)
    for _ in sys.stdin:
        began, cpu_began = time.perf_counter(), time.process_time()
        frame = _read(*json.loads(task))
        times = [time.perf_counter() - began, time.process_time() - cpu_began]
        print(json.dumps([*times, _digest(frame)]), flush=True)


if __name__ == "__main__":
    _serve(sys.argv[1])
