"""``pabal registry``: runs a schema registry in the foreground."""

from __future__ import annotations

import json
import time
from argparse import Namespace
from contextlib import suppress
from typing import Any

from pabal._cli.client_properties import properties_of
from pabal._cli.connection import command_properties, security_settings, servers_of, user_errors
from pabal._cli.http_options import add_http_options, http_options
from pabal._cli.parser import CommandParser, port
from pabal._cli.registry_properties import registry_arguments
from pabal._client.client_security import with_defaults
from pabal._host.ending import interrupted_by_sigterm
from pabal._http.properties import server_settings
from pabal.registry import Registry
from pabal.registry._server.catalog import LEVELS

__all__ = ["add_options"]


def add_options(parser: CommandParser) -> None:
    """Add the options of this command."""
    parser.add_argument("-f", "--file", help="the properties file of Confluent's registry")
    parser.add_argument("--host", help="where to listen; default: 127.0.0.1")
    parser.add_argument(
        "--port", type=port, help="the port to listen on, or 0 for a free one; default: 8081"
    )
    parser.add_argument(
        "--allow-host",
        action="append",
        default=[],
        metavar="NAME",
        help="a name that clients use for this machine, other than localhost; repeatable",
    )
    parser.add_argument("--topic", help="the topic that stores the schemas; default: _schemas")
    parser.add_argument(
        "--compatibility",
        type=str.upper,
        choices=LEVELS,
        metavar="LEVEL",
        help="the level until one is set with PUT /config; default: BACKWARD",
    )
    parser.add_request_options(_run)
    add_http_options(parser)


def _arguments(options: Namespace) -> dict[str, Any]:
    """What the file says, overridden by the command line."""
    properties = properties_of(options.file)
    in_file = {"port": 8081, **registry_arguments(properties)}
    given = {name: getattr(options, name) for name in ("host", "port", "topic", "compatibility")}
    if options.bootstrap_server or "bootstrap_servers" not in in_file:
        given["bootstrap_servers"] = servers_of(options)
    given = {name: value for name, value in given.items() if value is not None}
    # In --command-config, ssl.* is for the brokers.
    for name, text in command_properties(options).items():
        if not name.startswith("ssl."):
            properties[name] = text
    protection = server_settings(properties, "ssl.", http_options(options))
    return with_defaults(given | security_settings(options), in_file) | protection


def _run(options: Namespace) -> int:
    with user_errors():
        arguments = _arguments(options)
        registry = Registry(allowed_hosts=options.allow_host, timeout=options.timeout, **arguments)
    with interrupted_by_sigterm(), registry, suppress(KeyboardInterrupt):
        url = registry.url
        print(json.dumps({"url": url}) if options.json else f"schema registry at {url}", flush=True)
        while True:
            time.sleep(1)  # A signal that another thread received is handled after this.
    return 0
