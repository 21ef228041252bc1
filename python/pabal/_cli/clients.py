"""What the producers and consumers of the command line share: settings and time limits."""

from __future__ import annotations

from argparse import Namespace
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Any, TypeVar

from pabal._base.arguments import INT32
from pabal._cli.client_properties import client_settings
from pabal._cli.connection import connection_settings
from pabal._cli.parser import CommandParser, settings_in
from pabal._client.client_config import SECURITY
from pabal._client.settings import Setting
from pabal.errors import PabalError
lazy from pabal._client.consuming.consumer import Consumer
lazy from pabal._client.producing.producer import Producer

__all__ = [
    "add_client_config",
    "closed_in_time",
    "consumer_timeouts",
    "given_settings",
    "timeout_ms_of",
]

# Seconds for closing a client after an error, which may have used up the command's time limit.
_CLOSING_AFTER_ERROR = 0.5

_Client = TypeVar("_Client", "Producer", "Consumer")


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


def timeout_ms_of(options: Namespace) -> float:
    """The time limit of a command, as a client takes it."""
    return float(min(options.timeout * 1000, INT32))
