"""``pabal kafka-consumer-perf-test``: reads records and prints rates."""

from __future__ import annotations

import argparse
import random
import re
import time
from collections.abc import Callable, Sequence
from datetime import datetime

from pabal._cli.client_properties import settings_of
from pabal._cli.clients import closed_in_time
from pabal._cli.kafka.tool import CONSUMER_DEFAULTS, ToolParser, servers_of, tool_parser
from pabal._cli.parser import count, milliseconds, record_size, whole
from pabal._cli.perf import CONSUMER_COLUMNS, MEGABYTE, consumer_row, data_bytes
from pabal._client.client_config import CONSUMER
from pabal._client.consuming.consumer import Consumer
from pabal.errors import PabalError

__all__ = ["main"]

# The letters of Java's SimpleDateFormat, and those of strftime.
_DATE = {
    "yyyy": "%Y",
    "MM": "%m",
    "dd": "%d",
    "HH": "%H",
    "mm": "%M",
    "ss": "%S",
    "SSS": "%f",
}


def _parser() -> ToolParser:
    parser = tool_parser("kafka-consumer-perf-test")
    parser.set_defaults(timeout=10_000)
    source = parser.add_mutually_exclusive_group(required=True)
    source.add_argument("--topic")
    source.add_argument("--include", metavar="REGEX")
    parser.add_argument(
        "--num-records", "--messages", dest="count", type=count, required=True, metavar="COUNT"
    )
    parser.add_argument("--group")
    parser.add_argument("--fetch-size", type=record_size, default=1024 * 1024, metavar="BYTES")
    parser.add_argument("--socket-buffer-size", type=whole(-1, 2**31 - 1), metavar="BYTES")
    parser.add_argument("--from-latest", action="store_true")
    parser.add_argument("--hide-header", action="store_true")
    parser.add_argument("--show-detailed-stats", action="store_true")
    parser.add_argument("--reporting-interval", type=milliseconds, default=5000, metavar="MS")
    parser.add_argument("--date-format", default="yyyy-MM-dd HH:mm:ss:SSS", metavar="FORMAT")
    for name in ("--command-property", "--consumer-property"):
        parser.add_argument(name, action="append", default=[], metavar="NAME=VALUE")
    parser.add_argument("--consumer.config", "--command-config", dest="config", metavar="FILE")
    return parser


def main(arguments: Sequence[str]) -> int:
    """Run the tool; returns the exit status.

    Examples
    --------
    >>> main("--topic orders --num-records 9 --date-format week-of-YYYY".split())
    Traceback (most recent call last):
      ...
    pabal.errors.PabalError: invalid --date-format 'week-of-YYYY': use yyyy, MM, dd, HH, mm, ss, SSS
    """
    options = _parser().parse_args(arguments)
    format_time = _time_format(options.date_format)
    settings = CONSUMER_DEFAULTS | settings_of(
        CONSUMER, options.config, [*options.consumer_property, *options.command_property]
    )
    settings.setdefault("client_id", "perf-consumer-client")
    settings["group_id"] = options.group or f"perf-consumer-{random.randrange(100_000)}"
    settings["max_partition_fetch_bytes"] = options.fetch_size
    settings["auto_offset_reset"] = "latest" if options.from_latest else "earliest"
    settings.setdefault("allow_auto_create_topics", False)
    progress = _Progress(options, format_time)
    servers = servers_of(options, settings)
    consumer = Consumer(bootstrap_servers=servers, on_assigned=progress.assigned, **settings)
    with closed_in_time(consumer, options.timeout / 1000):
        progress.read(consumer)
    return 0


class _Progress:
    """Reads the records, and prints the lines of Kafka's tool."""

    def __init__(self, options: argparse.Namespace, format_time: Callable[[float], str]) -> None:
        self._options = options
        self._format_time = format_time
        self._records = self._size = 0
        self._began = time.time()
        self._joining_since: float | None = self._began
        self._joining = 0.0  # Seconds without an assignment, from the group's rebalances.
        # The same when the last line was printed.
        self._last = self._began
        self._last_records = self._last_size = 0
        self._last_joining = 0.0

    def assigned(self, _: object) -> None:
        """End the time of joining: the group has assigned partitions."""
        if self._joining_since is not None:
            self._joining += time.time() - self._joining_since
            self._joining_since = None

    def read(self, consumer: Consumer) -> None:
        """Read until there are enough records, or none for as long as ``--timeout``."""
        options = self._options
        if not options.hide_header:
            times = "time, threadId" if options.show_detailed_stats else "start.time, end.time"
            print(f"{times}, {CONSUMER_COLUMNS}")
        if options.include is None:
            consumer.subscribe(options.topic)
        else:
            consumer.subscribe(pattern=options.include)
        last_batch = time.time()
        while self._records < options.count:
            batch = consumer.poll_arrow(timeout=0.1, limit=options.count - self._records)
            now = time.time()
            if len(batch):
                last_batch = now
                self._records += len(batch)
                self._size += data_bytes(batch)
                if now - self._last >= options.reporting_interval / 1000:
                    self._end_interval(now)
            elif now - last_batch > options.timeout / 1000:
                print(
                    "WARNING: Exiting before consuming the expected number of records: timeout "
                    f"({options.timeout:g} ms) exceeded. You can use the --timeout option to "
                    "increase the timeout."
                )
                break
        if not options.show_detailed_stats:
            now = time.time()
            row = consumer_row(self._records, self._size, now - self._began, self._joining)
            print(f"{self._format_time(self._began)}, {self._format_time(now)}, {row}")

    def _end_interval(self, now: float) -> None:
        if self._options.show_detailed_stats:
            took = now - self._last
            joining = self._joining - self._last_joining
            fetching = took - joining
            size = (self._size - self._last_size) / MEGABYTE
            records = self._records - self._last_records
            rates = (size / fetching, records / fetching) if fetching > 0 else (0.0, 0.0)
            print(
                f"{self._format_time(now)}, 0, {self._size / MEGABYTE:.4f}, {size / took:.4f}, "
                f"{self._records}, {records / took:.4f}, {joining * 1000:.0f}, "
                f"{fetching * 1000:.0f}, {rates[0]:.4f}, {rates[1]:.4f}",
                flush=True,
            )
        self._last, self._last_joining = now, self._joining
        self._last_size, self._last_records = self._size, self._records


def _time_format(form: str) -> Callable[[float], str]:
    """The function that formats a time, for a pattern of Java's SimpleDateFormat."""
    parts = re.findall(r"[A-Za-z]+|[^A-Za-z]+", form)
    if any(part not in _DATE for part in parts if part.isalpha()):
        raise PabalError(f"invalid --date-format {form!r}: use {', '.join(_DATE)}")

    def write(seconds: float) -> str:
        moment = datetime.fromtimestamp(seconds)
        shown = (moment.strftime(_DATE[part]) if part in _DATE else part for part in parts)
        return "".join(
            text[:3] if part == "SSS" else text for part, text in zip(parts, shown, strict=True)
        )

    return write
