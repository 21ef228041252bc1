"""The producers and consumers of the command line: their options, and how they are opened."""

from __future__ import annotations

import signal
from argparse import Namespace
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Any, TypeVar

from pabal._base.arguments import INT32, INT64
from pabal._cli.client_properties import client_settings
from pabal._cli.connection import (
    connected,
    connection_settings,
    nearest_topic,
    security_settings,
    servers_of,
    user_errors,
)
from pabal._cli.parser import CommandParser, partition, settings_in
from pabal._client import requests
from pabal._client.client_config import CONSUMER, PRODUCER, SECURITY
from pabal._client.consuming.consumer import Consumer
from pabal._client.consuming.poller import LONGEST_END
from pabal._client.producing.producer import Producer
from pabal._client.settings import Setting
from pabal._host.signals import interrupted_by
from pabal.admin._reset import new_offsets, parse_place
from pabal.errors import PabalError, UnknownTopicOrPartitionError

__all__ = [
    "EndOfTopics",
    "add_client_config",
    "add_consumer_options",
    "add_producer_options",
    "closed_in_time",
    "consumer_timeouts",
    "given_settings",
    "open_consumer",
    "open_producer",
]

# How long to wait for a topic that the brokers create on the first request for it.
_CREATION_MS = 2000
# Seconds for closing a client after an error, which may have used up the command's time limit.
_CLOSING_AFTER_ERROR = 0.5

_Client = TypeVar("_Client", Producer, Consumer)


def add_producer_options(parser: CommandParser) -> None:
    """Add the settings of the producer."""
    parser.add_argument(
        "--acks",
        choices=["0", "1", "all"],
        help="how many replicas must have a record before it counts as sent; default: all",
    )
    parser.add_argument(
        "--compression",
        choices=["none", "gzip", "snappy", "lz4", "zstd"],
        help="the codec for batches; default: none",
    )
    add_client_config(parser)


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


def add_client_config(parser: CommandParser) -> None:
    """Add ``-X``."""
    parser.add_argument(
        "-X",
        "--client-config",
        action="append",
        default=[],
        metavar="NAME=VALUE",
        help="a setting of the client, e.g. linger.ms=5; repeatable",
    )


def given_settings(options: Namespace, known: Mapping[str, Setting]) -> dict[str, Any]:
    """The settings of ``-X`` and of the connection."""
    given = client_settings(settings_in(options.client_config).items(), known)
    own = {name: one for name, one in given.items() if name not in (*SECURITY, "bootstrap_servers")}
    return {name: one for name, one in connection_settings(options).items() if name in known} | own


@contextmanager
def closed_in_time(client: _Client, timeout: float) -> Iterator[_Client]:
    """Close a client after the block, within ``timeout`` seconds, or quickly after an error."""
    try:
        yield client
    except BaseException:
        with suppress(PabalError, TimeoutError):  # The first error is the one to report.
            client.close(min(timeout, _CLOSING_AFTER_ERROR))
        raise
    client.close(timeout)


def consumer_timeouts(timeout_ms: float) -> dict[str, Any]:
    """The settings with which no call of a consumer waits much longer than this."""
    # A request has to outlast the broker's wait for records, and is retried after 30 seconds.
    request_ms = min(max(timeout_ms, 1000), 30_000)
    return {"default_api_timeout_ms": min(timeout_ms, INT32), "request_timeout_ms": request_ms}


def _timeout_ms(options: Namespace) -> float:
    return float(min(options.timeout * 1000, INT32))


@contextmanager
def open_producer(options: Namespace, client_id: str, **more: Any) -> Iterator[Producer]:
    """A producer for a topic that exists, or that the brokers create on request."""
    settings = given_settings(options, PRODUCER)
    if options.acks is not None:
        settings["acks"] = options.acks
    if options.compression is not None:
        settings["compression_type"] = options.compression
    settings.setdefault("client_id", client_id)
    settings.setdefault("max_request_size", 100 << 20)  # The topic's own limit decides.
    settings.setdefault("max_block_ms", _timeout_ms(options))
    with user_errors():
        producer = Producer(servers_of(options), **settings | more)
    with closed_in_time(producer, options.timeout):
        _require_topic(options)
        yield producer


def _require_topic(options: Namespace) -> None:
    with connected(options) as admin, nearest_topic(admin, options.topic):
        try:
            requests.topics.describe(admin, options.topic)
        except UnknownTopicOrPartitionError:
            limit = min(_CREATION_MS, _timeout_ms(options))
            security = security_settings(options)
            with Producer(servers_of(options), max_block_ms=limit, **security) as producer:
                producer.partitions_for(options.topic)


class EndOfTopics:
    """Whether a consumer has read everything that was there when it started."""

    def __init__(self, consumer: Consumer, timeout: float) -> None:
        self._timeout = timeout
        self._consumer = consumer
        self._ends: dict[Any, int] = {}

    def is_reached(self, stop: int = INT64) -> bool:
        """Whether it has reached the ends of its partitions, or the offset ``stop``."""
        partitions = self._consumer.assignment()
        if set(partitions) != set(self._ends):
            self._ends = self._consumer.end_offsets(*partitions) if partitions else {}
        return bool(partitions) and all(
            self._consumer.position(partition, self._timeout) >= min(end, stop)
            for partition, end in self._ends.items()
        )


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
    settings = consumer_timeouts(_timeout_ms(options)) | settings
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
