"""``pabal perf``: measures how fast a cluster and this client send and read records.

It prints what Kafka's kafka-producer-perf-test and kafka-consumer-perf-test print, and the CPU time
of this process.
"""

from __future__ import annotations

import os
import time
from argparse import Namespace
from collections.abc import Callable
from datetime import datetime
from typing import Any

from pabal._base.display import progress_line
from pabal._base.plurals import counted
from pabal._cli.consumers import add_consumer_options, open_consumer
from pabal._cli.parser import CommandParser, count, rate, record_size
from pabal._cli.producers import add_producer_options, open_producer
from pabal._cli.terminal import print_json
from pabal.errors import PabalError

__all__ = ["CONSUMER_COLUMNS", "MEGABYTE", "Latencies", "add_options", "consumer_row", "data_bytes"]

MEGABYTE = 1024 * 1024
CONSUMER_COLUMNS = (
    "data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, "
    "rebalance.time.ms, fetch.time.ms, fetch.MB.sec, fetch.nMsg.sec"
)
_SAMPLES = 100_000  # Latencies kept of a run; of longer ones every second, third, … is.
_MEASURED = 100  # One record of so many is measured.
_CHUNK = 100  # Records sent between two looks at the clock.
_WAIT = 0.1


def add_options(parser: CommandParser) -> None:
    """Add the subcommands of ``pabal perf``."""
    produce = parser.add_request("produce", "send records as fast as possible", _produce)
    produce.add_argument("topic", metavar="TOPIC")
    produce.add_argument(
        "-n", "--count", type=count, default=1_000_000, help="number of records; default: 1000000"
    )
    produce.add_argument(
        "-s",
        "--record-size",
        type=record_size,
        default=100,
        metavar="BYTES",
        help="the size of each value; default: 100",
    )
    produce.add_argument(
        "-t",
        "--throughput",
        type=rate,
        metavar="RATE",
        help="records per second; default: no limit",
    )
    add_producer_options(produce)

    consume = parser.add_request("consume", "read records as fast as possible", _consume)
    consume.add_argument("topics", nargs="+", metavar="TOPIC")
    consume.add_argument(
        "-n", "--count", type=count, help="number of records; default: all that the topics have"
    )
    consume.add_argument(
        "--objects", action="store_true", help="read Python objects instead of Arrow batches"
    )
    add_consumer_options(consume)


class Latencies:
    """The times from `send` to the acknowledgement, in milliseconds.

    Parameters
    ----------
    expected : int
        How many there will be. Of many, only a part is kept for the percentiles.

    Examples
    --------
    >>> latencies = Latencies(100)
    >>> for number in range(1, 101):
    ...     latencies.add(number / 1000)
    >>> latencies.average, latencies.most, latencies.percentile(50)
    (50.5, 100.0, 51.0)
    """

    def __init__(self, expected: int) -> None:
        self._every = -(-expected // _SAMPLES)
        self._kept: list[float] = []
        self._count = 0
        self._total = 0.0
        self.most = 0.0

    def add(self, seconds: float) -> None:
        """Add the latency of one record."""
        milliseconds = seconds * 1000
        if self._count % self._every == 0:
            self._kept.append(milliseconds)
        self._count += 1
        self._total += milliseconds
        self.most = max(self.most, milliseconds)

    @property
    def average(self) -> float:
        """The mean, or 0 without records."""
        return self._total / self._count if self._count else 0.0

    def percentile(self, share: float) -> float:
        """A percentile as Kafka's tool computes it, or 0 without records."""
        if not self._kept:
            return 0.0
        index = int(share / 100 * len(self._kept))
        return sorted(self._kept)[min(index, len(self._kept) - 1)]


def _produce(options: Namespace) -> int:
    latencies = Latencies(-(-options.count // _MEASURED))
    sent = 0
    with open_producer(options, "pabal-perf") as producer, progress_line() as show:
        # Random bytes do not compress: the measured size is what is sent.
        payloads = [os.urandom(options.record_size) for _ in range(64)]
        began, cpu = time.perf_counter(), time.process_time()
        while sent < options.count:
            chunk = min(_CHUNK, options.count - sent)
            if options.throughput is not None:
                ahead = began + sent / options.throughput - time.perf_counter()
                if ahead > 0:
                    time.sleep(ahead)
                chunk = min(chunk, max(1, int(options.throughput * 0.01)))
            for number in range(sent, sent + chunk):
                future = producer.send(options.topic, payloads[number & 63])
                if number % _MEASURED == 0:
                    future.add_done_callback(_measured(latencies))
            sent += chunk
            rates = _producer_rates(sent, options.record_size, time.perf_counter() - began)
            show(sent / options.count, rates)
        producer.flush(options.timeout)
        took = time.perf_counter() - began
        cpu = time.process_time() - cpu
    percentiles = {share: latencies.percentile(share) for share in (50, 95, 99, 99.9)}
    if options.json:
        return print_json(
            {
                "records": sent,
                "seconds": took,
                "records_per_second": sent / took,
                "megabytes_per_second": sent * options.record_size / took / MEGABYTE,
                "latency_average_ms": latencies.average,
                "latency_max_ms": latencies.most,
                **{f"latency_{share:g}_ms": value for share, value in percentiles.items()},
                "cpu_seconds": cpu,
            }
        )
    print(
        f"{_producer_rates(sent, options.record_size, took)}, "
        f"{latencies.average:.2f} ms avg latency, {latencies.most:.2f} ms max latency, "
        + ", ".join(f"{value:.0f} ms {share:g}th" for share, value in percentiles.items())
        + f". CPU {cpu:.2f} s, {cpu / sent * 1e6:.2f} µs a record."
    )
    return 0


def _measured(latencies: Latencies) -> Callable[[Any], None]:
    """A callback that adds the latency of a record that is sent now."""
    began = time.perf_counter()

    def acknowledged(future: Any) -> None:
        if future.exception() is None:
            latencies.add(time.perf_counter() - began)

    return acknowledged


def _producer_rates(records: int, size: int, seconds: float) -> str:
    rate = records / seconds if seconds > 0 else 0.0
    return f"{records} records sent, {rate:.1f} records/sec ({rate * size / MEGABYTE:.2f} MB/sec)"


def _consume(options: Namespace) -> int:
    began, started, cpu = time.perf_counter(), datetime.now(), time.process_time()
    records = size = 0
    assigned: float | None = None
    with open_consumer(options) as (consumer, end), progress_line() as show:
        poll = consumer.poll if options.objects else consumer.poll_arrow
        last_batch = time.perf_counter()
        while options.count is None or records < options.count:
            most = 100_000 if options.count is None else options.count - records
            batch: Any = poll(timeout=_WAIT, limit=most)
            now = time.perf_counter()
            if assigned is None and consumer.assignment():
                assigned = now
            if len(batch):
                last_batch = now
                records += len(batch)
                size += data_bytes(batch)
            elif options.count is None and end.is_reached():
                break
            elif now - last_batch > options.timeout:
                wanted = counted(options.count, "record") if options.count else "the records"
                raise PabalError(
                    f"received only {records} of {wanted}: no more "
                    f"arrived within {options.timeout:g} s"
                )
            show(None, f"{counted(records, 'record')} read")
        took = time.perf_counter() - began
        cpu = time.process_time() - cpu
    joining = 0.0 if assigned is None else assigned - began
    if options.json:
        return print_json(
            {
                "records": records,
                "bytes": size,
                "seconds": took,
                "records_per_second": records / took,
                "megabytes_per_second": size / MEGABYTE / took,
                "rebalance_seconds": joining,
                "fetch_seconds": max(took - joining, 1e-9),
                "cpu_seconds": cpu,
            }
        )
    times = ", ".join(f"{at:%Y-%m-%d %H:%M:%S:%f}"[:-3] for at in (started, datetime.now()))
    print(f"start.time, end.time, {CONSUMER_COLUMNS}, cpu.s")
    print(f"{times}, {consumer_row(records, size, took, joining)}, {cpu:.2f}")
    return 0


def consumer_row(records: int, size: int, seconds: float, joining: float) -> str:
    """The values of `CONSUMER_COLUMNS`; ``joining`` is the time before the first assignment."""
    seconds = max(seconds, 1e-9)
    fetching = max(seconds - joining, 1e-9)
    megabytes = size / MEGABYTE
    return (
        f"{megabytes:.4f}, {megabytes / seconds:.4f}, {records}, {records / seconds:.4f}, "
        f"{joining * 1000:.0f}, {fetching * 1000:.0f}, "
        f"{megabytes / fetching:.4f}, {records / fetching:.4f}"
    )


def data_bytes(batch: Any) -> int:
    """The bytes of keys and values in a batch, which Kafka's tool counts."""
    if isinstance(batch, list):
        return sum(len(record.key or b"") + len(record.value or b"") for record in batch)
    return int(batch.data_bytes)
