"""The producers of the command line: their options, and how they are opened."""

from argparse import Namespace
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from pabal._cli.clients import add_client_config, closed_in_time, given_settings, timeout_ms_of
from pabal._cli.connection import (
    connected,
    nearest_topic,
    security_settings,
    servers_of,
    user_errors,
)
from pabal._cli.parser import CommandParser
from pabal._client import requests
from pabal._client.client_config import PRODUCER
from pabal._client.producing.producer import Producer
from pabal.errors import UnknownTopicOrPartitionError

__all__ = ["add_producer_options", "open_producer"]

# How long to wait for a topic that the brokers create on the first request for it.
_CREATION_MS = 2000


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
    settings.setdefault("max_block_ms", timeout_ms_of(options))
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
            limit = min(_CREATION_MS, timeout_ms_of(options))
            security = security_settings(options)
            with Producer(servers_of(options), max_block_ms=limit, **security) as producer:
                producer.partitions_for(options.topic)
