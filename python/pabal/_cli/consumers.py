"""The consumers of the command line: their options, and where they start and end."""

import signal
from argparse import Namespace
from collections.abc import Iterator
from contextlib import contextmanager

from pabal._base.arguments import INT64
from pabal._cli.clients import (
    add_client_config,
    closed_in_time,
    consumer_timeouts,
    given_settings,
    timeout_ms_of,
)
from pabal._cli.connection import connected, nearest_topic, servers_of, user_errors
from pabal._cli.parser import CommandParser, partition
from pabal._client import requests
from pabal._client.client_config import CONSUMER
from pabal._client.consuming.consumer import Consumer, poller_of
from pabal._client.consuming.poller import LONGEST_END
from pabal._client.consuming.read_ends import ReadEnds, read_ends
from pabal._client.steps import run_steps
from pabal._host.signals import interrupted_by
from pabal.admin._reset import new_offsets, parse_place
from pabal.errors import PabalError

__all__ = ["EndOfTopics", "add_consumer_options", "open_consumer"]


def add_consumer_options(parser: CommandParser) -> None:
    """Add the options that select the records to read, and the settings of the consumer."""
    parser.add_argument(
        "--since",
        metavar="POSITION",
        help="earliest (the default), latest, an offset, -N for the last N records of each "
        "partition, a time like 2026-11-21T10:00:00Z, or a duration before now like 1h",
    )
    parser.add_argument(
        "-g", "--group", metavar="GROUP", help="read in a consumer group, from where it stopped"
    )
    parser.add_argument(
        "--partition",
        type=partition,
        action="append",
        default=[],
        metavar="NUMBER",
        help="read only this partition; repeatable",
    )
    add_client_config(parser)


class EndOfTopics:
    """Whether a consumer has read everything that was there when it started."""

    def __init__(self, consumer: Consumer, timeout: float) -> None:
        self._timeout = timeout
        self._consumer = consumer
        self._ends = ReadEnds({}, {})

    def is_reached(self, stop: int = INT64) -> bool:
        """Whether it has reached the ends of its partitions, or the offset ``stop``.

        Raises `TimeoutError` at an end that an open transaction has put before committed records.
        """
        partitions, poller = self._consumer.assignment(), poller_of(self._consumer)
        if not partitions:
            return False
        if set(partitions) != set(self._ends.offsets):
            self._ends = run_steps(poller.core, read_ends(poller, partitions, self._timeout))
        positions = {}
        for place, end in self._ends.offsets.items():
            positions[place] = self._consumer.position(place, self._timeout)
            if positions[place] < min(end, stop):
                return False
        self._ends.check_complete({one: at for one, at in positions.items() if at < stop})
        return True


@contextmanager
def open_consumer(options: Namespace) -> Iterator[tuple[Consumer, EndOfTopics]]:
    """A consumer at the position that the options name."""
    settings = given_settings(options, CONSUMER)
    settings.setdefault("client_id", "pabal-consume")
    start = options.since or "earliest"
    if options.group is not None:
        if options.partition or start not in ("earliest", "latest"):
            raise PabalError(
                "--group continues at the committed offsets: it cannot be combined with "
                "--partition, or with --since other than earliest and latest"
            )
        settings["group_id"] = options.group
    settings.setdefault("auto_offset_reset", "latest" if start == "latest" else "earliest")
    settings.setdefault("allow_auto_create_topics", False)
    settings = consumer_timeouts(timeout_ms_of(options)) | settings
    with connected(options) as admin:
        for name in options.topics:
            with nearest_topic(admin, name):
                requests.topics.describe(admin, name)
    with user_errors():
        consumer = Consumer(bootstrap_servers=servers_of(options), **settings)
    with interrupted_by(signal.SIGTERM), closed_in_time(consumer, options.timeout):
        if options.group is not None:
            consumer.subscribe(*options.topics)
        else:
            offsets = _start_offsets(options, start)
            consumer.assign(offsets)
            for topic_partition, offset in offsets.items():
                consumer.seek(topic_partition, offset)
        try:
            yield consumer, EndOfTopics(consumer, options.timeout)
        except KeyboardInterrupt:  # The usual end of --follow, so a group gets time to commit.
            consumer.close(min(options.timeout, LONGEST_END))
            raise


def _start_offsets(options: Namespace, start: str) -> dict[tuple[str, int], int]:
    starts: dict[tuple[str, int], int] = {}
    try:
        position = parse_place(start)
        with connected(options) as admin:
            for topic in options.topics:
                offsets = new_offsets(
                    admin,
                    topic,
                    position,
                    partitions=options.partition or None,
                    committed={},
                    timeout=options.timeout,
                )
                starts.update({(topic, index): offset for index, offset in offsets.items()})
    except ValueError as error:
        raise PabalError(str(error)) from error
    return starts
