"""``pabal kafka-producer-perf-test``: sends records and prints rates and latencies."""

from __future__ import annotations

import argparse
import random
import re
import time
import uuid
from collections.abc import Callable, Sequence
from typing import Any

from pabal._base.arguments import INT32
from pabal._cli.client_properties import settings_of
from pabal._cli.clients import closed_in_time
from pabal._cli.kafka.tool import ToolParser, servers_of, tool_parser
from pabal._cli.parser import milliseconds, record_size, whole
from pabal._cli.perf import MEGABYTE, Latencies
from pabal._client.client_config import PRODUCER
from pabal._client.producing.producer import Producer
from pabal.errors import PabalError

__all__ = ["main"]

_LETTERS = b"ABCDEFGHIJKLMNOPQRSTUVWXYZ"


def _parser() -> ToolParser:
    parser = tool_parser("kafka-producer-perf-test")
    parser.allows_repeats = True
    parser.add_argument("--topic", required=True)
    parser.add_argument("--num-records", type=whole(-1, 2**63 - 1), required=True, metavar="COUNT")
    parser.add_argument("--throughput", type=float, required=True, metavar="RATE")
    payload = parser.add_mutually_exclusive_group(required=True)
    payload.add_argument("--record-size", type=record_size, metavar="BYTES")
    payload.add_argument("--payload-file", metavar="FILE")
    payload.add_argument("--payload-monotonic", action="store_true")
    parser.add_argument("--payload-delimiter", default="\\n", metavar="TEXT")
    for name in ("--producer-props", "--command-property"):
        parser.add_argument(name, nargs="+", action="extend", default=[], metavar="NAME=VALUE")
    parser.add_argument("--producer.config", "--command-config", dest="config", metavar="FILE")
    parser.add_argument("--transactional-id", metavar="ID")
    parser.add_argument("--transaction-duration-ms", type=milliseconds, metavar="MS")
    parser.add_argument("--warmup-records", type=whole(0, 2**63 - 1), default=0, metavar="COUNT")
    parser.add_argument("--reporting-interval", type=milliseconds, default=5000, metavar="MS")
    return parser


def main(arguments: Sequence[str]) -> int:
    """Run the tool; returns the exit status.

    Examples
    --------
    >>> main("--topic orders --num-records 0 --record-size 9 --throughput -1".split())
    Traceback (most recent call last):
      ...
    pabal.errors.PabalError: --num-records should be greater than zero.
    """
    options = _parser().parse_args(arguments)
    _check_numbers(options)
    settings = settings_of(
        PRODUCER, options.config, [*options.producer_props, *options.command_property]
    )
    settings.setdefault("client_id", "perf-producer-client")
    duration = options.transaction_duration_ms
    if options.transactional_id is not None:
        settings["transactional_id"] = options.transactional_id
    if duration is not None:
        settings.setdefault("transactional_id", f"performance-producer-{uuid.uuid4()}")
    transactional = "transactional_id" in settings
    payload = _payloads(options)
    settings.setdefault("max_block_ms", min(options.timeout, INT32))
    producer = Producer(servers_of(options, settings), **settings)
    with closed_in_time(producer, options.timeout / 1000):
        producer.partitions_for(options.topic)
        seconds = (duration or 3000) / 1000 if transactional else None
        statistics = _send(options, producer, payload, seconds)
    # The callbacks of the last records may run until the producer is closed.
    for one in statistics:
        one.print_total()
    return 0


def _payloads(options: argparse.Namespace) -> Callable[[int], bytes]:
    """The function that returns the value of the record with a number."""
    if options.payload_monotonic:
        return lambda number: str(number).encode()
    if options.payload_file is not None:
        print(f"Reading payloads from: {options.payload_file}")
        with open(options.payload_file, "rb") as file:
            text = file.read()
        if not text:
            raise PabalError("File does not exist or empty file provided.")
        delimiter = "\n" if options.payload_delimiter == "\\n" else options.payload_delimiter
        words = re.split(delimiter.encode(), text)
        if not words[-1]:
            words.pop()
        print(f"Number of records read: {len(words)}")
        return lambda _: random.choice(words)
    letters = random.Random(0)
    made = [bytes(letters.choices(_LETTERS, k=options.record_size)) for _ in range(64)]
    return lambda number: made[number & 63]


def _check_numbers(options: argparse.Namespace) -> None:
    if options.num_records <= 0:
        raise PabalError("--num-records should be greater than zero.")
    if options.warmup_records >= options.num_records:
        raise PabalError(
            "The value for --warmup-records must be strictly fewer than the number of records in "
            "the test, --num-records."
        )
    if options.record_size is not None and options.record_size <= 0:
        raise PabalError("--record-size should be greater than zero.")
    if options.transaction_duration_ms is not None and options.transaction_duration_ms <= 0:
        raise PabalError("--transaction-duration-ms should be greater than zero.")
    if options.reporting_interval <= 0:
        raise PabalError("--reporting-interval should be greater than zero.")


def _send(
    options: argparse.Namespace,
    producer: Producer,
    payload: Callable[[int], bytes],
    transaction: float | None,
) -> list[_Statistics]:
    limit = options.timeout / 1000
    warmup = max(options.warmup_records, 0)
    if warmup:
        print(
            f"Warmup first {warmup} records. Steady state results will print after the complete "
            "test summary."
        )
    interval = options.reporting_interval / 1000
    statistics = [_Statistics(options.num_records, interval)]

    def measured(sent: float, size: int, statistics: list[_Statistics]) -> Callable[[Any], None]:
        def acknowledged(future: Any) -> None:
            if future.exception() is None:
                now = time.perf_counter()
                for one in statistics:
                    one.add(now, now - sent, size)

        return acknowledged

    began = time.perf_counter()
    open_since: float | None = None
    for number in range(options.num_records):
        if number == warmup and warmup:
            statistics[0].silent = True
            steady = _Statistics(options.num_records - warmup, interval, steady=True)
            statistics = [*statistics, steady]
        if transaction is not None and open_since is None:
            producer.begin_transaction(limit)
            open_since = time.perf_counter()
        content = payload(number)
        now = time.perf_counter()
        future = producer.send(options.topic, content)
        future.add_done_callback(measured(now, len(content), statistics))
        if transaction is not None and open_since is not None and now - open_since >= transaction:
            producer.commit_transaction(limit)
            open_since = None
        if options.throughput > 0:
            ahead = began + (number + 1) / options.throughput - time.perf_counter()
            if ahead > 0:
                time.sleep(ahead)
    if open_since is not None:
        producer.commit_transaction(limit)
    producer.flush(limit)
    return statistics


class _Window:
    """The records that were acknowledged in a stretch of time."""

    def __init__(self, expected: int) -> None:
        self.count = self.size = 0
        self.latencies = Latencies(expected)

    def add(self, seconds: float, size: int) -> None:
        self.count += 1
        self.size += size
        self.latencies.add(seconds)

    def text(self, seconds: float, digits: int, latency_digits: int) -> str:
        return (
            f"{self.count / seconds:.{digits}f} records/sec "
            f"({self.size / seconds / MEGABYTE:.2f} MB/sec), "
            f"{self.latencies.average:.{latency_digits}f} ms avg latency, "
            f"{self.latencies.most:.{latency_digits}f} ms max latency"
        )


class _Statistics:
    """The lines that Kafka's tool prints: one each interval, and one at the end."""

    def __init__(self, expected: int, interval: float, *, steady: bool = False) -> None:
        self._began = self._window_began = time.perf_counter()
        self._all = _Window(expected)
        self._window = _Window(expected)
        self._interval = interval
        self._steady = steady
        self.silent = False

    def add(self, now: float, seconds: float, size: int) -> None:
        self._all.add(seconds, size)
        self._window.add(seconds, size)
        elapsed = now - self._window_began
        if elapsed < self._interval:
            return
        if self._steady and self._all.count == self._window.count:
            print("In steady state.")
        if not self.silent:
            print(
                f"{self._window.count} records sent, {self._window.text(elapsed, 1, 1)}.",
                flush=True,
            )
        self._window_began, self._window = now, _Window(1)

    def print_total(self) -> None:
        elapsed = max(time.perf_counter() - self._began, 1e-9)
        percentiles = ", ".join(
            f"{int(self._all.latencies.percentile(share))} ms {share:g}th"
            for share in (50, 95, 99, 99.9)
        )
        print(
            f"{self._all.count}{' steady state' if self._steady else ''} records sent, "
            f"{self._all.text(elapsed, 6, 2)}, {percentiles}."
        )
