"""``pabal kafka-get-offsets``: prints the offsets of topics at a time."""

from __future__ import annotations

import argparse
import re
import sys
from collections.abc import Container, Sequence

from pabal._base.arguments import INT32, INT64, LOG_END, LOG_START, MAX_TIMESTAMP
from pabal._cli.kafka import java
from pabal._cli.kafka.tool import (
    add_command_config,
    connected,
    leaders_of,
    tool_parser,
    topic_pattern,
)
from pabal._cli.parser import partition, whole
from pabal._client import requests
from pabal._protocol.partitions import TopicPartition
from pabal.errors import PabalError

__all__ = ["main"]

_TIMES = {
    "latest": LOG_END,
    "earliest": LOG_START,
    "max-timestamp": MAX_TIMESTAMP,
    "earliest-local": -4,
    "latest-tiered": -5,
    "earliest-pending-upload": -6,
}
_ALL = range(INT32)

# Chooses some partitions of the topics that match.
_Rule = tuple[re.Pattern[str], Container[int]]


def main(arguments: Sequence[str]) -> int:
    """Run the tool; returns the exit status."""
    parser = tool_parser("kafka-get-offsets")
    add_command_config(parser)
    parser.add_argument("--topic", default=".*", metavar="REGEX")
    parser.add_argument("--partitions", type=_partitions, default=_ALL, metavar="NUMBER,...")
    parser.add_argument("--topic-partitions", type=_rules, metavar="REGEX:FIRST-END,...")
    parser.add_argument("--time", type=_time, default=LOG_END, metavar="|".join(["MS", *_TIMES]))
    parser.add_argument("--exclude-internal-topics", action="store_true")
    options = parser.parse_args(arguments)
    parser.forbid("topic-partitions", "topic", "partitions")
    rules = options.topic_partitions or [(topic_pattern(options.topic), options.partitions)]
    with connected(options) as admin:
        leaders = leaders_of(admin, internal=not options.exclude_internal_topics)
        chosen = [
            TopicPartition(topic, index)
            for topic, index in sorted(leaders, key=lambda one: f"{one[0]}-{one[1]}")
            if any(index in indexes and pattern.fullmatch(topic) for pattern, indexes in rules)
        ]
        if not chosen:
            raise PabalError("Could not match any topic-partitions with the specified filters")
        led = [one for one in chosen if leaders[one] >= 0]
        offsets = requests.offsets.at(admin, led, options.time).all()
    for topic, index in chosen:
        if (offset := offsets.get(TopicPartition(topic, index))) is None:
            print(f"WARNING: {topic}-{index} is skipped: it has no leader", file=sys.stderr)
        elif offset >= 0:
            print(f"{topic}:{index}:{offset}")
    return 0


def _time(text: str) -> int:
    return _TIMES[text] if text in _TIMES else whole(min(_TIMES.values()), INT64)(text)


def _partitions(text: str) -> Container[int]:
    return {partition(number) for number in text.split(",") if number} or _ALL


def _rules(text: str) -> list[_Rule]:
    rules: list[_Rule] = []
    for rule in java.split(",", text):
        match = re.fullmatch(r"([^:]*)(?::(\d*)(-?)(\d*))?", rule)
        if not match:
            raise argparse.ArgumentTypeError(
                f"invalid rule {rule!r}: expected e.g. orders, orders:1 or orders:0-3"
            )
        topic, first, dash, end = match.groups()
        indexes = {int(first)} if first and not dash else range(int(first or 0), int(end or INT32))
        rules.append((topic_pattern(topic or ".*"), indexes))
    return rules
