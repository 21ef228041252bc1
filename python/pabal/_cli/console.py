"""``pabal console``: serves the console in the foreground."""

import json
import sys
import time
from argparse import Namespace
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

from pabal._cli.connection import administrator, connection_settings, servers_of, user_errors
from pabal._cli.http_options import add_http_options, http_options
from pabal._cli.parser import CommandParser, port
from pabal._host.ending import interrupted_by_sigterm
from pabal.errors import PabalError
lazy from pabal._cli.console_demo import airport
lazy from pabal._console import Console
lazy from pabal.registry._client import RegistryClient

__all__ = ["add_options"]

_REGISTRY_SECONDS = 5.0


def add_options(parser: CommandParser) -> None:
    """Add the options of this command."""
    parser.add_argument(
        "--demo",
        action="store_true",
        help="start three temporary brokers with traffic, to look at and to break",
    )
    parser.add_argument("--registry", metavar="URL", help="a schema registry")
    parser.add_argument(
        "--read-only", action="store_true", help="refuse everything that would change the cluster"
    )
    parser.add_argument("--host", default="127.0.0.1", help="where to listen; default: 127.0.0.1")
    parser.add_argument(
        "--port", type=port, default=0, help="the port to listen on; default: a free one"
    )
    parser.add_argument(
        "--public-url", metavar="URL", help="the address of a proxy in front of the console"
    )
    parser.add_argument(
        "--allow-host",
        action="append",
        default=[],
        dest="allowed_hosts",
        metavar="NAME",
        help="a further host name by which browsers may reach it; can be repeated",
    )
    parser.add_argument("--no-browser", action="store_true", help="only print the address")
    parser.add_request_options(_run)
    add_http_options(parser, client_of="--registry")


def _run(options: Namespace) -> int:
    with interrupted_by_sigterm():
        _serve(options)
    return 0


def _serve(options: Namespace) -> None:
    names = ("host", "port", "public_url", "allowed_hosts", "read_only")
    served = {name: getattr(options, name) for name in names}
    start = _of_demo if options.demo else _of_cluster
    with start(options, served) as console, suppress(KeyboardInterrupt):
        url = console.url
        print(json.dumps({"url": url}) if options.json else f"console at {url}", flush=True)
        if url.startswith("/"):
            print("pabal: open this path on the host of your hub or proxy", file=sys.stderr)
        elif not options.no_browser and not console.open():
            print("pabal: no browser was found; open this address in one", file=sys.stderr)
        while True:
            time.sleep(1)  # A signal that another thread received is handled after this.


@contextmanager
def _of_cluster(options: Namespace, served: dict[str, Any]) -> Iterator[Console]:
    with user_errors():
        settings = connection_settings(options)
        console = Console(servers_of(options), registry=_registry(options), **served, **settings)
    with console:
        with administrator(options) as admin:
            admin.describe_cluster()  # A wrong address or login is reported here, not on a page.
        yield console


def _registry(options: Namespace) -> RegistryClient | None:
    login: dict[str, Any] = http_options(options)
    if options.registry is not None:
        return RegistryClient(options.registry, timeout=_REGISTRY_SECONDS, **login)
    if login:
        raise PabalError(
            f"{_option(min(login))} is for the login at a schema registry and needs --registry; "
            "the console's own port is protected by the token in its address"
        )
    return None


@contextmanager
def _of_demo(options: Namespace, served: dict[str, Any]) -> Iterator[Console]:
    for name in ("bootstrap_server", "command_config", "registry", *http_options(options)):
        if getattr(options, name) is not None:
            raise PabalError(f"--demo starts its own cluster and registry; omit {_option(name)}")
    with airport() as demo:
        with user_errors():
            console = demo.console(**served)
        with console:
            if not options.json:
                print(f"three brokers at {demo.cluster.bootstrap_servers}, until Ctrl-C")
                print(demo.origin)
            yield console


def _option(name: str) -> str:
    return f"--{name.replace('_', '-')}"
