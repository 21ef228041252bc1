"""``pabal registry``: runs a schema registry in the foreground."""

from __future__ import annotations

import json
import signal
import time
from argparse import Namespace
from contextlib import suppress

from pabal.command.connection import security_settings, servers_of, user_errors
from pabal.command.parser import CommandParser, port
from pabal.registry import Registry
from pabal.registry.catalog import LEVELS

__all__ = ["add_options"]


def add_options(parser: CommandParser) -> None:
    """Add the options of this command."""
    parser.add_argument("--host", default="127.0.0.1", help="where to listen; default: 127.0.0.1")
    parser.add_argument("--port", type=port, default=8081, help="default: 8081; 0 for a free one")
    parser.add_argument(
        "--allow-host",
        action="append",
        default=[],
        metavar="NAME",
        help="a name that clients use for this machine, other than localhost; repeatable",
    )
    parser.add_argument("--topic", default="_schemas", help="keeps the schemas; default: _schemas")
    parser.add_argument(
        "--compatibility",
        type=str.upper,
        choices=LEVELS,
        default="BACKWARD",
        metavar="LEVEL",
        help="the level until one is set with PUT /config; default: BACKWARD",
    )
    parser.add_request_options(_run)


def _run(options: Namespace) -> int:
    with user_errors():
        registry = Registry(
            servers_of(options),
            host=options.host,
            port=options.port,
            topic=options.topic,
            compatibility=options.compatibility,
            allowed_hosts=options.allow_host,
            timeout=options.timeout,
            **security_settings(options),
        )
    with registry, suppress(KeyboardInterrupt):
        signal.signal(signal.SIGTERM, signal.default_int_handler)
        url = registry.url
        print(json.dumps({"url": url}) if options.json else f"schema registry at {url}", flush=True)
        while True:
            time.sleep(1)  # A signal that another thread received is handled after this.
    return 0
