"""``pabal kafka-configs``: describes and alters the settings of topics, brokers and groups.

`client_entities` does the same for users, clients and IP addresses.
"""

from __future__ import annotations

import argparse
import re
from collections.abc import Sequence
from contextlib import suppress
from itertools import zip_longest

from pabal import _core
from pabal.command.client_properties import properties_of
from pabal.command.kafka import client_entities, java
from pabal.command.kafka.tool import (
    CONFIG_SOURCES,
    ToolParser,
    administrator,
    connected,
    tool_parser,
)
from pabal.command.terminal import printable
from pabal.errors import PabalError, UnsupportedVersionError
from pabal.properties import CONFIG_RESOURCES, ConfigOperation

__all__ = ["main"]

# The sources of settings that were made on the entity itself, not inherited.
_SET_HERE = {"topics": {1}, "brokers": {2}, "client-metrics": {7}, "groups": {8}}
_SET_FOR_ALL_BROKERS = {3}
_ENTITY_OPTIONS = (
    *("topic", "client", "user", "broker", "ip", "group", "client-metrics"),
    *("client-defaults", "user-defaults", "broker-defaults", "ip-defaults"),
)
_TYPES = (*_SET_HERE, *client_entities.TYPES)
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
    with connected(options) as (admin, limit):
        if name is None:
            for each in _all_names(admin, kind, limit):
                _describe(admin, kind, each, options, limit)
        elif options.alter:
            changes = [ConfigOperation.change(*change) for change in _changes(options)]
            admin.alter_configs(_resource(kind), name, changes, limit)
            _print_completed(kind, name)
        elif options.all or name in _all_names(admin, kind, limit):
            _describe(admin, kind, name, options, limit)
        else:
            print(f"The {one} '{name}' doesn't exist and doesn't have dynamic config.")
    return 0


def _resource(kind: str) -> int:
    return CONFIG_RESOURCES.get(kind) or CONFIG_RESOURCES[kind.removesuffix("s")]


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


def _all_names(admin: _core.Admin, kind: str, limit: float) -> list[str]:
    if kind == "topics":
        return java.hash_order(name for name, _ in admin.list_topics(limit, True))
    if kind == "groups":
        names = java.hash_order(name for name, *_ in admin.list_groups(limit))
        with suppress(UnsupportedVersionError):  # Older brokers list only the groups in use.
            names += admin.list_config_resources(CONFIG_RESOURCES["group"], limit)
        return list(dict.fromkeys(names))
    if kind == "client-metrics":
        return admin.list_config_resources(_resource(kind), limit)
    _, _, brokers = admin.describe_cluster(timeout=limit)
    return [*(str(broker) for broker, *_ in brokers), ""]


def _describe(
    admin: _core.Admin, kind: str, name: str, options: argparse.Namespace, limit: float
) -> None:
    one = kind.removesuffix("s")
    if name:
        print(f"{'All' if options.all else 'Dynamic'} configs for {one} {name} are:")
    else:
        print(f"Default configs for {kind} in the cluster are:")
    here = _SET_HERE[kind] if name else _SET_FOR_ALL_BROKERS
    for key, value, source, _, sensitive, synonyms in sorted(
        admin.describe_configs(_resource(kind), name, limit)
    ):
        if not options.all and source not in here:
            continue
        others = ", ".join(
            f"{CONFIG_SOURCES.get(at, 'UNKNOWN')}:{other}={_shown(text)}"
            for other, text, at in synonyms
        )
        print(f"  {key}={_shown(value)} sensitive={str(sensitive).lower()} synonyms={{{others}}}")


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
