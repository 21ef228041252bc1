"""``pabal kafka-console-producer``: sends each line of the standard input as a record."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Iterator, Sequence
from io import BufferedReader
from typing import Any, cast

from pabal._base.arguments import INT64
from pabal._cli.client_properties import properties_of, settings_of
from pabal._cli.kafka.line_reader import LineReader
from pabal._cli.kafka.tool import ToolParser, class_named, servers_of
from pabal._cli.line_sender import LineSender, runs_of
from pabal._cli.parser import whole
from pabal._client.client_config import PRODUCER
from pabal._client.producing.producer import Producer
from pabal.errors import PabalError

__all__ = ["main"]

# The options that are numeric settings of the client, and what the client calls them.
_SETTINGS = {
    ("--batch-size", "--max-partition-memory-bytes"): "batch_size",
    ("--max-block-ms",): "max_block_ms",
    ("--max-memory-bytes",): "buffer_memory",
    ("--message-send-max-retries",): "retries",
    ("--metadata-expiry-ms",): "metadata_max_age_ms",
    ("--request-timeout-ms",): "request_timeout_ms",
    ("--retry-backoff-ms",): "retry_backoff_ms",
    ("--timeout",): "linger_ms",
}
_BLOCK_BYTES = 64 << 10


def main(arguments: Sequence[str]) -> int:
    """Run the tool; returns the exit status."""
    options = _parser().parse_args(arguments)
    settings = _settings(options)
    properties = properties_of(options.reader_config) | {"topic": options.topic}
    properties |= properties_of(None, options.reader_property)
    reader = class_named(options.line_reader, {"LineMessageReader": LineReader})(properties)
    is_typed = sys.stdin.isatty()

    def report(number: int, error: Exception) -> None:
        if options.sync:
            raise PabalError(f"line {number} was not sent: {error}") from error
        print(f"ERROR: line {number} was not sent: {error}", file=sys.stderr)

    with Producer(servers_of(options, settings), **settings) as producer:
        sender = LineSender(producer, properties["topic"], report)
        blocks, start = _lines(prompt=is_typed and sys.stdout.isatty()), 1
        for block in ([line] for some in blocks for line in some) if options.sync else blocks:
            if start == 1:
                # Without the cluster or the topic, every line would wait and then fail.
                producer.partitions_for(properties["topic"])
            numbers = range(start, start := start + len(block))
            records: list[dict[str, Any]] = []
            try:
                records += map(reader.record_of, block, numbers)
            finally:  # The lines before a bad one are sent.
                for lines in runs_of(numbers, records):
                    while lines.values:
                        lines = lines.cut(slice(sender.send(lines) + 1, None))
                if len(records) < len(block):
                    sender.flush(None)
            if options.sync or is_typed:
                sender.flush(None)
        sender.flush(None)
    return 0


def _parser() -> ToolParser:
    parser = ToolParser(prog="kafka-console-producer", allow_abbrev=False)
    parser.add_common_options()
    parser.add_argument("--broker-list", dest="bootstrap_server", metavar="HOST:PORT")
    parser.add_argument("--topic", required=True)
    parser.add_argument("--sync", action="store_true")
    parser.add_argument("--line-reader", metavar="CLASS", default="LineMessageReader")
    parser.add_properties("--reader-property", "--property")
    parser.add_argument("--reader-config", metavar="FILE")
    parser.add_properties("--command-property", "--producer-property")
    parser.add_argument("--command-config", "--producer.config", metavar="FILE")
    parser.add_argument("--request-required-acks", "--producer-acks", dest="acks")
    parser.add_argument("--compression-codec", nargs="?", const="gzip", dest="compression_type")
    for names, setting in _SETTINGS.items():
        parser.add_argument(*names, dest=setting, type=whole(0, INT64))
    parser.add_argument("--socket-buffer-size", type=int, help="ignored: the kernel chooses it")
    return parser


def _settings(options: argparse.Namespace) -> dict[str, Any]:
    settings: dict[str, Any] = {"client_id": "console-producer", "linger_ms": 0}
    settings |= settings_of(PRODUCER, options.command_config, options.command_property)
    for name in ("acks", "compression_type", *_SETTINGS.values()):
        if (value := getattr(options, name)) is not None:
            settings[name] = value
    return settings


def _lines(*, prompt: bool) -> Iterator[list[bytes]]:
    """The lines of the standard input as they arrive. In Java, a carriage return ends one, too."""
    held: list[bytes] = []
    while True:
        if prompt:
            print(">", end="", flush=True)
        data = cast(BufferedReader, sys.stdin.buffer).read1(_BLOCK_BYTES)
        end = data.rfind(b"\n") + 1
        if end or not data:
            if lines := b"".join([*held, data[:end]]).splitlines():
                yield lines
            held.clear()
        if not data:
            return
        held.append(data[end:])
