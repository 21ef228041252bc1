"""What Kafka's console tools share: finding the tool, its options, the connection, topics."""

from __future__ import annotations

import argparse
import os
import re
import signal
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, nullcontext, suppress
from importlib import import_module
from typing import Any, NoReturn, TypeVar
lazy import socket

from pabal._base.arguments import INT32, host_and_port
from pabal._base.real_time import attempts, monotonic
from pabal._cli.client_properties import settings_of
from pabal._cli.connection import active_controller, open_client
from pabal._cli.parser import CommandParser, milliseconds
from pabal._cli.terminal import discard_output, printable
from pabal._client import requests
from pabal._client.client_config import ADMIN
from pabal._client.requests import Client
from pabal._client.requests.sending import UNREACHABLE
from pabal._host.signals import interrupted_by
from pabal._protocol.partitions import TopicPartition
from pabal._protocol.properties import list_items
from pabal.errors import PabalError
lazy from pabal._base.version import version_line
lazy from pabal._protocol.descriptions import ClusterDescription
lazy from pabal.admin._admin import Admin

__all__ = [
    "CONSUMER_DEFAULTS",
    "TOOLS",
    "UNREACHABLE",
    "ToolParser",
    "add_command_config",
    "admin_settings",
    "administrator",
    "class_named",
    "cluster_of",
    "connected",
    "is_true",
    "leaders_of",
    "main",
    "principal",
    "servers_of",
    "tool_parser",
    "topic_pattern",
]

# Kafka's defaults, where those of `pabal.Consumer` differ.
CONSUMER_DEFAULTS: dict[str, Any] = {
    "auto_offset_reset": "latest",
    "isolation_level": "read_uncommitted",
}

# Each is a module of this folder with a `main`: kafka-topics is topics.py.
TOOLS = (
    "kafka-acls",
    "kafka-broker-api-versions",
    "kafka-cluster",
    "kafka-configs",
    "kafka-console-consumer",
    "kafka-console-producer",
    "kafka-console-share-consumer",
    "kafka-consumer-groups",
    "kafka-consumer-perf-test",
    "kafka-delegation-tokens",
    "kafka-delete-records",
    "kafka-dump-log",
    "kafka-features",
    "kafka-get-offsets",
    "kafka-leader-election",
    "kafka-log-dirs",
    "kafka-metadata-quorum",
    "kafka-producer-perf-test",
    "kafka-ready",
    "kafka-reassign-partitions",
    "kafka-server-start",
    "kafka-share-groups",
    "kafka-storage",
    "kafka-streams-application-reset",
    "kafka-streams-groups",
    "kafka-topics",
)
# What comes closest to the tools that are missing.
_INSTEAD = {
    "kafka-groups": "pabal group list",
    "kafka-metadata-shell": "pabal dump",
    "kafka-server-stop": "SIGTERM",
}
_TIMEOUT_MS = 30_000
_STARTUP_MS = 60_000

_Class = TypeVar("_Class")


def main(tool: str, arguments: Sequence[str]) -> int:
    """Run one of Kafka's tools; returns the exit status.

    Options, output and exit status are those of Kafka's tool. Options that pabal does not support
    are refused.

    Examples
    --------
    >>> main("kafka-frobnicate", [])
    1
    """
    tool = tool.removesuffix(".sh")
    if tool not in TOOLS:
        instead = _INSTEAD.get(tool, ", ".join(TOOLS))
        print(f"pabal: {tool} is not supported: use {instead}", file=sys.stderr)
        return 1
    module = tool.removeprefix("kafka-").replace("-", "_")
    try:
        # Clients commit, flush and leave their groups, as in the shutdown hooks of Kafka's tools.
        is_client = module.startswith(("console_", "consumer_perf"))
        with interrupted_by(signal.SIGTERM) if is_client else nullcontext():
            status = int(import_module(f"pabal._cli.kafka.{module}").main(arguments))
        sys.stdout.flush()
        return status
    except SystemExit as end:
        return int(end.code or 0)
    except KeyboardInterrupt:
        return 130
    except BrokenPipeError:
        discard_output()
        return 0
    except (PabalError, OSError, ValueError, TypeError) as error:
        print(f"Error while executing {tool} command : {printable(error)}", file=sys.stderr)
        return 1


class _PrintVersion(argparse.Action):
    def __call__(self, parser: argparse.ArgumentParser, *_: object, **__: object) -> NoReturn:
        print(version_line())
        parser.exit()


class ToolParser(CommandParser):
    """A parser that reads options as Kafka's tools do; wrong usage has exit status 1.

    An option may have one dash, its value may start with a dash, and only lists may be repeated.
    """

    def __init__(self, *arguments: Any, **settings: Any) -> None:
        super().__init__(*arguments, **settings)
        self.allows_repeats = False  # If true, the last value of an option counts.
        self._given: list[str] = []  # The options of the command line, without their dashes.

    def add_common_options(self) -> None:
        """Add the options of every tool that connects to a cluster."""
        self.add_argument("--bootstrap-server", metavar="HOST:PORT")
        self.add_argument("--version", action=_PrintVersion, nargs=0)

    def add_properties(self, name: str, old_name: str) -> None:
        """Add a repeatable option for ``NAME=VALUE``, under one of two names (KIP-1147)."""
        either = self.add_mutually_exclusive_group()
        common: dict[str, Any] = {"action": "append", "default": [], "metavar": "NAME=VALUE"}
        either.add_argument(old_name, dest=either.add_argument(name, **common).dest, **common)

    def parse_known_args(  # type: ignore[override]
        self, args: Sequence[str] | None = None, namespace: argparse.Namespace | None = None
    ) -> tuple[argparse.Namespace, list[str]]:
        """As in argparse, after the options are rewritten in its notation."""
        return super().parse_known_args(list(self._rewritten(iter(args or ()))), namespace)

    def parse_action(
        self, arguments: Sequence[str], actions: Mapping[str, Sequence[str]]
    ) -> argparse.Namespace:
        """Parse a command line with a subcommand, which becomes the attribute ``action``.

        ``actions`` has for each subcommand those of its options that not all of them take; "!"
        after a name makes it required.
        """
        self.add_argument("action", choices=list(actions))
        options = self.parse_args(arguments)
        own = actions[options.action]
        for name in dict.fromkeys(one.rstrip("!") for names in actions.values() for one in names):
            if not self.given(name) and f"{name}!" in own:
                self.error(f"{options.action} needs --{name}")
            if self.given(name) and name not in own and f"{name}!" not in own:
                self.error(f"{options.action} has no option --{name}")
        return options

    def _rewritten(self, words: Iterator[str]) -> Iterator[str]:
        seen = set()
        for word in words:
            name, equals, value = word.lstrip("-").partition("=")
            option = f"-{name}" if len(name) == 1 else f"--{name}"
            action = self._option_string_actions.get(option)
            if action is None and word.startswith("--") and name == "zookeeper":
                self.error(
                    "--zookeeper is not supported: since Kafka 4.0, controllers keep the metadata "
                    "in place of ZooKeeper (KRaft). Use --bootstrap-server with the address of a "
                    "broker, such as localhost:9092."
                )
            if action is None or not word.startswith("-"):
                yield word
                continue
            if action in seen and isinstance(action, argparse._StoreAction):
                raise PabalError(
                    f"Found multiple arguments for option {name}, but you asked for only one"
                )
            if not self.allows_repeats:
                seen.add(action)
            self._given.append(action.option_strings[0].lstrip("-") if len(name) == 1 else name)
            if action.nargs is None and not equals and (following := next(words, None)) is not None:
                equals, value = "=", following
            yield f"{option}{equals}{value}"

    def given(self, *names: str) -> list[str]:
        """Those of the options that are on the parsed command line."""
        return [name for name in names if name in self._given]

    def forbid(self, name: str, *others: str) -> None:
        """Refuse an option together with any of the others."""
        if self.given(name) and (found := self.given(*others)):
            self.error(f'Option "[{name}]" can\'t be used with option "[{found[0]}]"')

    def require(self, name: str, *others: str) -> None:
        """Refuse an option without at least one of the others."""
        if self.given(name) and not self.given(*others):
            self.error(f"--{name} needs {' or '.join(f'--{other}' for other in others)}")

    def error(self, message: str) -> NoReturn:
        """Print the message and the usage, and exit."""
        print(f"{message}\n{self.format_usage()}", file=sys.stderr, end="")
        raise SystemExit(1)


def tool_parser(tool: str, actions: Sequence[str] = ()) -> ToolParser:
    """A parser with the options of every tool, and with ``actions``, one of which is required.

    An action with a value is written ``"name VALUE"``.
    """
    parser = ToolParser(prog=tool, allow_abbrev=False)
    parser.add_common_options()
    parser.add_argument("--timeout", type=milliseconds, default=_TIMEOUT_MS, metavar="MS")
    if actions:
        add_command_config(parser)
        action = parser.add_mutually_exclusive_group(required=True)
        for name, *value in map(str.split, actions):
            if value:
                action.add_argument(f"--{name}", metavar=value[0])
            else:
                action.add_argument(f"--{name}", action="store_true")
    return parser


def add_command_config(parser: ToolParser) -> None:
    """Add the option for a file with the settings of the admin client."""
    parser.add_argument("--command-config", metavar="FILE")
    parser.set_defaults(timeout=None)  # The file may set default.api.timeout.ms.


def servers_of(options: argparse.Namespace, settings: dict[str, Any] | None = None) -> str:
    """The addresses of the cluster; taken out of ``settings`` if the option is not given.

    With ``$PABAL_TOOLS_WAIT``, this returns only when one of them listens, or the time is up.
    """
    configured = (settings or {}).pop("bootstrap_servers", None)
    servers = options.bootstrap_server or configured or os.environ.get("PABAL_BOOTSTRAP_SERVER")
    if not servers:
        raise PabalError("missing option --bootstrap-server HOST:PORT")
    if os.environ.get("PABAL_TOOLS_WAIT") == "1":
        seconds = (getattr(options, "timeout", None) or _STARTUP_MS) / 1000
        _await_listener(str(servers), monotonic() + seconds)
    return str(servers)


def _await_listener(servers: str, deadline: float) -> None:
    """Kafka's tools wait for a broker that is starting, and compose files rely on that."""
    addresses = [host_and_port(server.rpartition("://")[2]) for server in list_items(servers)]
    for left in attempts(deadline, 0.05, 0.5):
        for address in addresses:
            with suppress(OSError), socket.create_connection(address, min(left, 2.0)):
                return


def admin_settings(options: argparse.Namespace) -> tuple[str, dict[str, Any]]:
    """The addresses of the cluster that a tool is for, and the settings of its admin client."""
    settings = {"default_api_timeout_ms": _TIMEOUT_MS} | settings_of(ADMIN, options.command_config)
    if options.timeout:
        settings["default_api_timeout_ms"] = min(options.timeout, INT32)
    configured = {"bootstrap_servers": settings.pop("bootstrap_servers", None)}
    return active_controller(options, settings) or servers_of(options, configured), settings


def cluster_of(
    options: argparse.Namespace, servers: str, settings: dict[str, Any], *, fenced: bool = False
) -> ClusterDescription:
    """The cluster's id and its brokers, or with ``--bootstrap-controller`` its controllers."""
    with open_client(servers, settings) as admin:
        if options.bootstrap_controller:
            return requests.cluster.describe_controllers(admin)
        return requests.cluster.describe(admin, fenced=fenced)


def administrator(options: argparse.Namespace) -> Admin:
    """An admin client of the cluster that a tool is for."""
    servers, settings = admin_settings(options)
    return Admin(servers, **settings)


def connected(options: argparse.Namespace) -> closing[Client]:
    """A bare client instead, with the tool's time limit."""
    return open_client(*admin_settings(options))


def is_true(properties: dict[str, str], name: str) -> bool:
    """Whether a property is ``true``, in any case. As in Kafka, every other text is false."""
    value = properties.get(name, "false").strip().lower()
    if value not in ("true", "false"):
        print(f"WARNING: {name}={value} counts as false: write true or false", file=sys.stderr)
    return value == "true"


def class_named(name: str, known: Mapping[str, _Class]) -> _Class:
    """What stands for a class of Java, which may be named with its package."""
    try:
        return known[name.strip().rpartition(".")[2]]
    except KeyError:
        raise PabalError(f"the class {name} is not supported: use {', '.join(known)}") from None


def principal(text: str) -> str:
    """A type for argparse: a principal, which must have its type."""
    if ":" not in text:
        raise argparse.ArgumentTypeError(f"invalid principal {text!r}: expected User:NAME")
    return text.strip()


def topic_pattern(text: str) -> re.Pattern[str]:
    """The regular expression of ``--topic``, in which a comma separates alternatives.

    Examples
    --------
    >>> topic_pattern("'orders, bills'").pattern
    'orders|bills'
    """
    expression = text.replace(",", "|").replace(" ", "").strip("\"'")
    try:
        return re.compile(expression)
    except re.error as error:
        raise PabalError(f"{expression} is an invalid regex.") from error


def leaders_of(admin: Client, *, internal: bool = True) -> dict[TopicPartition, int]:
    """The leader of every partition in the cluster; -1 for none."""
    return {
        TopicPartition(topic.name, one.index): one.leader
        for topic in requests.topics.describe_all(admin)
        if internal or not topic.internal
        for one in topic.partitions
    }
