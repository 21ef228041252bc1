"""``pabal kafka-configs``: describes and alters the settings of topics, brokers and groups.

`client_entities` does the same for users, clients and IP addresses.
"""

from __future__ import annotations

import argparse
import re
from collections.abc import Sequence
from contextlib import suppress
from itertools import zip_longest

from pabal._cli.client_properties import properties_of
from pabal._cli.kafka import client_entities, java
from pabal._cli.kafka.tool import ToolParser, administrator, connected, tool_parser
from pabal._cli.terminal import printable
from pabal._client import requests
from pabal._client.requests import Client
from pabal._protocol.properties import ConfigOperation
from pabal.errors import PabalError, UnsupportedVersionError

__all__ = ["main"]

_RESOURCES = {
    "topics": "topic",
    "brokers": "broker",
    "client-metrics": "client-metrics",
    "groups": "group",
}
_SOURCES = {
    "topic": "DYNAMIC_TOPIC_CONFIG",
    "broker": "DYNAMIC_BROKER_CONFIG",
    "brokers": "DYNAMIC_DEFAULT_BROKER_CONFIG",
    "file": "STATIC_BROKER_CONFIG",
    "default": "DEFAULT_CONFIG",
    "client-metrics": "DYNAMIC_CLIENT_METRICS_CONFIG",
    "group": "DYNAMIC_GROUP_CONFIG",
}
_ENTITY_OPTIONS = (
    *("topic", "client", "user", "broker", "ip", "group", "client-metrics"),
    *("client-defaults", "user-defaults", "broker-defaults", "ip-defaults"),
)
_TYPES = (*_RESOURCES, *client_entities.TYPES)
_CHANGES = ("add-config", "add-config-file", "delete-config")
# The entity types that pabal does not have: what they are for, and their options.
_UNSUPPORTED = {"broker-loggers": ("Log4j's loggers", "broker-logger")}


def main(arguments: Sequence[str]) -> int:
    """Run the tool; returns the exit status."""
    parser = _parser()
    options = parser.parse_args(arguments)
    _refuse_unsupported(options, parser)
    parser.forbid("describe", *_CHANGES)
    parser.forbid("add-config", "add-config-file")
    parser.require("alter", *_CHANGES)
    parser.require("alter", "entity-name", "entity-default", *_ENTITY_OPTIONS)
    entity = _entity(options, parser)
    kind, name = next(iter(entity.items()))
    if kind in client_entities.TYPES:
        with administrator(options) as client:
            if options.alter:
                client_entities.alter(client, entity, _changes(options))
                _print_completed(kind, name)
            else:
                client_entities.describe(client, entity)
        return 0
    _check_name(kind, name, parser)
    one = kind.removesuffix("s")
    with connected(options) as admin:
        if name is None:
            for each in _all_names(admin, kind):
                _describe(admin, kind, each, options)
        elif options.alter:
            changes = [ConfigOperation.change(*change) for change in _changes(options)]
            requests.configs.alter(admin, _RESOURCES[kind], name, changes)
            _print_completed(kind, name)
        elif options.all or name in _all_names(admin, kind):
            _describe(admin, kind, name, options)
        else:
            print(f"The {one} '{name}' doesn't exist and doesn't have dynamic config.")
    return 0


def _print_completed(kind: str, name: str | None) -> None:
    if name:
        print(f"Completed updating config for {kind.removesuffix('s')} {printable(name)}.")
    else:
        print(f"Completed updating default config for {kind} in the cluster.")


def _parser() -> ToolParser:
    parser = tool_parser("kafka-configs", ("alter", "describe"))
    # Kafka's tool takes two entities for the quota of a user's client.
    parser.add_argument(
        "--entity-type", action="append", default=[], choices=[*_TYPES, *_UNSUPPORTED]
    )
    parser.add_argument("--entity-name", action="append", default=[])
    parser.add_argument("--entity-default", action="append_const", const="", dest="entity_name")
    for option in _ENTITY_OPTIONS:
        if (one := option.removesuffix("-defaults")) != option:
            parser.add_argument(f"--{option}", action="store_const", const="", dest=one)
        elif option == "client-metrics":
            parser.add_argument(f"--{option}", nargs="?", const="", metavar="NAME")
        else:
            parser.add_argument(f"--{option}", metavar="NAME")
    parser.add_argument("--add-config", metavar="NAME=VALUE,...")
    parser.add_argument("--add-config-file", metavar="FILE")
    parser.add_argument("--delete-config", action="append", default=[], metavar="NAME,...")
    parser.add_argument("--all", action="store_true")
    parser.add_argument("--bootstrap-controller", help=argparse.SUPPRESS)
    for _, *names in _UNSUPPORTED.values():
        for name in names:
            parser.add_argument(f"--{name}", nargs="?", help=argparse.SUPPRESS)
    return parser


def _refuse_unsupported(options: argparse.Namespace, parser: ToolParser) -> None:
    if options.bootstrap_controller is not None:
        raise PabalError("--bootstrap-controller is not supported: use --bootstrap-server")
    for kind, (feature, *names) in _UNSUPPORTED.items():
        if kind in options.entity_type or parser.given(*names):
            raise PabalError(
                f"the entity type {kind} is for {feature}, which pabal does not support: "
                f"use {', '.join(_TYPES)}"
            )


def _entity(options: argparse.Namespace, parser: ToolParser) -> dict[str, str | None]:
    """The names of the entity by type; a name is empty for the default, and None for all."""
    for option in ("entity-name", "entity-default"):
        parser.require(option, "entity-type")
    parser.forbid("entity-type", *_ENTITY_OPTIONS)
    short = [option.removesuffix("-defaults") for option in parser.given(*_ENTITY_OPTIONS)]
    kinds = options.entity_type or [f"{one.removesuffix('s')}s" for one in short]
    names = options.entity_name or [getattr(options, one.replace("-", "_")) for one in short]
    if len(kinds) != 1 and sorted(kinds) != ["clients", "users"]:
        parser.error("Exactly one entity type, or users and clients, must be specified")
    if len(names) > len(kinds) or options.alter and len(names) < len(kinds):
        parser.error("Each entity type takes one name")
    return dict(zip_longest(kinds, names))


def _check_name(kind: str, name: str | None, parser: ToolParser) -> None:
    if name == "" and kind != "brokers":
        parser.error(f"There are no default settings for {kind}")
    if name and kind == "brokers" and not name.isdecimal():
        parser.error(f"invalid broker {name!r}: expected its id")
    if name and kind == "topics" and not re.fullmatch(r"[\w.-]+", name, re.ASCII):
        parser.error(f"invalid topic {name!r}: expected letters, digits, '.', '_' and '-'")


def _changes(options: argparse.Namespace) -> list[tuple[str, str | None]]:
    added = properties_of(options.add_config_file)
    if options.add_config is not None:
        added = _added(options.add_config)
    deleted = [name for names in options.delete_config for name in names.split(",") if name]
    return [
        *((name.strip(), value.strip()) for name, value in added.items()),
        *((name.strip(), None) for name in deleted),
    ]


def _all_names(admin: Client, kind: str) -> list[str]:
    if kind == "topics":
        return java.hash_order(admin.topic_ids(internal=True))
    if kind == "groups":
        names = java.hash_order(one.id for one in requests.groups.list_all(admin))
        with suppress(UnsupportedVersionError):  # Older brokers list only the groups in use.
            names += requests.configs.names(admin, "group")
        return list(dict.fromkeys(names))
    if kind == "client-metrics":
        return requests.configs.names(admin, kind)
    return [*map(str, requests.cluster.running_brokers(admin)), ""]


def _describe(admin: Client, kind: str, name: str, options: argparse.Namespace) -> None:
    one = kind.removesuffix("s")
    if name:
        print(f"{'All' if options.all else 'Dynamic'} configs for {one} {name} are:")
    else:
        print(f"Default configs for {kind} in the cluster are:")
    here = _RESOURCES[kind] if name else "brokers"  # The source of what is not inherited.
    for key, entry in sorted(requests.configs.describe(admin, _RESOURCES[kind], name).items()):
        if not options.all and entry.source != here:
            continue
        others = ", ".join(
            f"{_SOURCES.get(source, 'UNKNOWN')}:{other}={_shown(text)}"
            for other, text, source in entry.synonyms
        )
        sensitive = str(entry.sensitive).lower()
        print(f"  {key}={_shown(entry.value)} sensitive={sensitive} synonyms={{{others}}}")


def _shown(value: str | None) -> str:
    return "null" if value is None else value


def _added(text: str) -> dict[str, str]:
    """The settings of ``--add-config``; commas within brackets belong to the value.

    Examples
    --------
    >>> _added("a=1,b=[x,y]")
    {'a': '1', 'b': 'x,y'}
    """
    added = {}
    for number, setting in enumerate(java.split(r",(?![^\[]*\])", text), 1):
        name, equals, value = setting.partition("=")
        if not name or not equals:
            # The text may be a part of a password.
            shown = f"number {number}" if "password" in text else repr(setting)
            raise PabalError(
                f"invalid setting {shown}: expected NAME=VALUE, or NAME=[A,B] for a list"
            )
        added[name.strip()] = value.strip().removeprefix("[").removesuffix("]")
    return added
