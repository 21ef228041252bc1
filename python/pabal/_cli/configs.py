"""``pabal config``: reads and changes the settings of topics, brokers and groups."""

from __future__ import annotations

from argparse import Namespace
from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import contextmanager

from pabal._cli.connection import connected, nearest_topic
from pabal._cli.parser import CommandParser, did_you_mean, name_value_pairs
from pabal._cli.terminal import print_json, print_table
from pabal._client import requests
from pabal._client.requests import Client
from pabal._protocol.properties import ConfigOperation, property_text
from pabal.config import BROKER
from pabal.errors import InvalidConfigError, PabalError
lazy from pabal.config import GROUP, TOPIC

__all__ = ["add_options", "shown_value", "with_nearest_setting"]


def add_options(parser: CommandParser) -> None:
    """Add the subcommands of ``pabal config``."""
    get = parser.add_request("get", "print settings, by default those that were changed", _get)
    change = parser.add_request("set", "change settings", _set)
    unset = parser.add_request("unset", "return settings to their defaults", _unset)
    for command in (get, change, unset):
        command.add_argument(
            "resource",
            choices=["topic", "broker", "group"],
            help="the kind of thing that has the settings",
        )
        command.add_argument("name", metavar="NAME", help="a topic, a broker's id, or a group")
    get.add_argument("keys", nargs="*", metavar="SETTING")
    get.add_argument("-a", "--all", action="store_true", help="include defaults")
    change.add_argument("changes", nargs="+", metavar="NAME=VALUE")
    unset.add_argument("keys", nargs="+", metavar="SETTING")


def _get(options: Namespace) -> int:
    with _resource(options) as admin:
        configs = requests.configs.describe(admin, options.resource, options.name)
    _check_names(options, configs)
    settings = [
        (name, None if one.sensitive else one.value, one.source)
        for name, one in sorted(configs.items())
    ]
    if options.keys:
        shown = [setting for setting in settings if setting[0] in options.keys]
    else:
        shown = [setting for setting in settings if options.all or setting[2] != "default"]
    if options.json:
        return print_json(
            [{"name": name, "value": value, "from": source} for name, value, source in shown]
        )
    if options.keys and len(shown) == 1:
        print(shown[0][1] if shown[0][1] is not None else "(hidden)")
    elif shown:
        print_table(
            ("NAME", "VALUE", "FROM"),
            [
                (name, "(hidden)" if value is None else value, source)
                for name, value, source in shown
            ],
        )
    return 0


def _set(options: Namespace) -> int:
    pairs = name_value_pairs(options.changes)
    return _alter(options, [(name, property_text(name, value)) for name, value in pairs])


def _unset(options: Namespace) -> int:
    return _alter(options, [(key, None) for key in options.keys])


def _alter(options: Namespace, changes: Sequence[tuple[str, str | None]]) -> int:
    with _resource(options) as admin:
        if any(value is None for _, value in changes):
            # Brokers accept the removal of a setting that does not exist.
            _check_names(options, requests.configs.describe(admin, options.resource, options.name))
        operations = [ConfigOperation.change(name, value) for name, value in changes]
        try:
            requests.configs.alter(admin, options.resource, options.name, operations)
        except InvalidConfigError as error:
            names = (name for name, _ in changes)
            raise with_nearest_setting(error, options.resource, names) from error
    shown = {name: shown_value(name, value) for name, value in changes}
    if options.json:
        return print_json(shown)
    for name, value in shown.items():
        print(f"{name} is back to its default" if value is None else f"{name}={value}")
    return 0


def shown_value(name: str, value: str | None) -> str | None:
    """A value, unless it is a password. Listeners and links put a prefix before its name."""
    secrets = ("password", *(one.name for one in BROKER.values() if one.type == "password"))
    return "(hidden)" if value is not None and name.endswith(secrets) else value


@contextmanager
def _resource(options: Namespace) -> Iterator[Client]:
    """A connection; the error for an unknown topic suggests the nearest name."""
    with connected(options) as admin:
        if options.resource == "topic":
            with nearest_topic(admin, options.name):
                yield admin
        else:
            yield admin


def _check_names(options: Namespace, known: Collection[str]) -> None:
    for key in options.keys:
        if key not in known:
            hint = did_you_mean(key, known)
            raise PabalError(f"a {options.resource} has no setting {key}{hint}")


def with_nearest_setting(
    error: InvalidConfigError, resource: str, names: Iterable[str]
) -> InvalidConfigError:
    """The same error, with the nearest name if one of ``names`` is not a setting."""
    known = {"topic": TOPIC, "broker": BROKER, "group": GROUP}[resource]
    for name in names:
        if name not in known:
            hint = did_you_mean(name, known)
            if hint and "did you mean" not in str(error):
                return InvalidConfigError(f"{error}{hint}")
    return error
