"""``pabal kafka-console-consumer``: prints the records of topics."""

from __future__ import annotations

import argparse
import math
import sys
from collections.abc import Iterator, Sequence
from typing import Any

from pabal._base.arguments import INT64
from pabal._base.real_time import monotonic
from pabal._cli.client_properties import properties_of, settings_of
from pabal._cli.clients import closed_in_time, consumer_timeouts
from pabal._cli.kafka.formatters import Formatter, formatter_named
from pabal._cli.kafka.tool import CONSUMER_DEFAULTS, ToolParser, servers_of, tool_parser
from pabal._cli.parser import offset, partition, whole
from pabal._cli.record_output import print_polled
from pabal._cli.terminal import discard_output
from pabal._client.client_config import CONSUMER
from pabal._client.consuming.consumer import Consumer
from pabal._protocol.records import Record
from pabal.errors import PabalError

__all__ = ["add_formatting", "formatter_of", "main"]

_WAIT = 0.1  # Seconds of one poll.
_MOST = 500  # Records of one poll.


def main(arguments: Sequence[str]) -> int:
    """Run the tool; returns the exit status."""
    parser = _parser()
    options = parser.parse_args(arguments)
    parser.forbid("partition", "include")
    parser.forbid("offset", "from-beginning")
    if options.offset is not None and options.partition is None:
        parser.error("The partition is required when offset is specified.")
    settings = _settings(options)
    formatter = formatter_of(options)
    consumer = Consumer(bootstrap_servers=servers_of(options, settings), **settings)
    printer = _Printer(consumer, formatter, options)
    with closed_in_time(consumer, options.timeout / 1000):
        try:
            _subscribe(consumer, options)
            printer.run()
        except BrokenPipeError:
            discard_output()
        except KeyboardInterrupt:
            pass
    print(f"Processed a total of {printer.count} messages", file=sys.stderr)
    if options.enable_systest_events:
        print("shutdown_complete")
    return 1 if printer.has_failed else 0


def _parser() -> ToolParser:
    parser = tool_parser("kafka-console-consumer")
    source = parser.add_mutually_exclusive_group(required=True)
    source.add_argument("--topic")
    source.add_argument("--include", metavar="REGEX")
    parser.add_argument("--partition", type=partition)
    parser.add_argument("--offset", type=_position, metavar="NUMBER|earliest|latest")
    parser.add_argument("--from-beginning", action="store_true")
    parser.add_argument("--max-messages", type=whole(-1, INT64), default=-1)
    parser.add_argument("--timeout-ms", type=whole(-1, INT64), default=-1)
    parser.add_argument("--group")
    parser.add_argument(
        "--isolation-level", type=str.lower, choices=["read_uncommitted", "read_committed"]
    )
    parser.add_properties("--command-property", "--consumer-property")
    parser.add_argument("--command-config", "--consumer.config", metavar="FILE")
    add_formatting(parser)
    parser.add_argument("--skip-message-on-error", action="store_true")
    parser.add_argument("--enable-systest-events", action="store_true")
    return parser


def _position(text: str) -> str | int:
    return text.lower() if text.lower() in ("earliest", "latest") else offset(text)


def _settings(options: argparse.Namespace) -> dict[str, Any]:
    of_file = settings_of(CONSUMER, options.command_config)
    settings = of_file | settings_of(CONSUMER, None, options.command_property)
    groups = {options.group, of_file.get("group_id"), settings.get("group_id")} - {None}
    if len(groups) > 1:
        raise PabalError(f"--group and group.id must agree, but are {sorted(map(str, groups))}")
    if groups and options.partition is not None:
        raise PabalError("Options group and partition cannot be specified together.")
    settings["group_id"] = next(iter(groups), None)
    if options.from_beginning:
        reset = settings.setdefault("auto_offset_reset", "earliest")
        if reset != "earliest":
            raise PabalError(f"--from-beginning contradicts auto.offset.reset={reset}: remove one")
    if options.isolation_level is not None:
        settings["isolation_level"] = options.isolation_level
    settings.setdefault("client_id", "console-consumer")
    return CONSUMER_DEFAULTS | consumer_timeouts(options.timeout) | settings


def add_formatting(parser: ToolParser) -> None:
    """Add the options that say how records are printed."""
    parser.add_argument("--formatter", metavar="CLASS", default="DefaultMessageFormatter")
    parser.add_properties("--formatter-property", "--property")
    parser.add_argument("--formatter-config", metavar="FILE")
    parser.add_argument("--key-deserializer", metavar="CLASS")
    parser.add_argument("--value-deserializer", metavar="CLASS")


def formatter_of(options: argparse.Namespace) -> Formatter:
    """The formatter that these options ask for."""
    properties = properties_of(options.formatter_config)
    for field in ("key", "value"):
        if given := getattr(options, f"{field}_deserializer"):
            properties[f"{field}.deserializer"] = given
    properties |= properties_of(None, options.formatter_property)
    return formatter_named(options.formatter, properties)


def _subscribe(consumer: Consumer, options: argparse.Namespace) -> None:
    if options.include is not None:
        consumer.subscribe(pattern=options.include.replace(",", "|"))
    elif options.partition is None:
        consumer.subscribe(options.topic)
    else:
        chosen = (options.topic, options.partition)
        consumer.assign([chosen])
        if isinstance(options.offset, int):
            consumer.seek(chosen, options.offset)
        elif options.from_beginning or options.offset == "earliest":
            consumer.seek_to_beginning(chosen)
        else:
            consumer.seek_to_end(chosen)


class _Printer:
    """Prints records until a limit of the options is reached, or one cannot be formatted."""

    def __init__(
        self, consumer: Consumer, formatter: Formatter, options: argparse.Namespace
    ) -> None:
        self.count = 0
        self.has_failed = False
        self._consumer = consumer
        self._formatter = formatter
        self._wanted_count = INT64 if options.max_messages < 0 else options.max_messages
        self._idle_seconds = math.inf if options.timeout_ms < 0 else options.timeout_ms / 1000
        self._skips_errors = options.skip_message_on_error

    def run(self) -> None:
        deadline = monotonic() + self._idle_seconds
        while self.count < self._wanted_count and not self.has_failed:
            if records := self._consumer.poll(_WAIT, min(_MOST, self._wanted_count - self.count)):
                print_polled(self._consumer, records, self._texts_of(records))
                deadline = monotonic() + self._idle_seconds
            elif monotonic() > deadline:
                return

    def _texts_of(self, records: list[Record]) -> Iterator[bytes]:
        for record in records:
            yield self._text_of(record)
            if self.has_failed:
                return

    def _text_of(self, record: Record) -> bytes:
        self.count += 1
        try:
            return self._formatter(record)
        except ValueError as error:
            place = f"{record.topic}-{record.partition} at offset {record.offset}"
            print(f"ERROR: {place}: {error}", file=sys.stderr)
            self.has_failed = not self._skips_errors
            return b""
