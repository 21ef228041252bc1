"""``pabal quota``: limits users, client ids and IP addresses."""

from __future__ import annotations

from argparse import SUPPRESS, Namespace
from collections.abc import Collection, Mapping
from dataclasses import asdict
from typing import Any

from pabal._cli.connection import administrator
from pabal._cli.parser import CommandParser, did_you_mean, name_value_pairs
from pabal._cli.terminal import print_json, print_table
from pabal._client.requests.security import ENTITY_TYPES
from pabal.admin._admin import Admin
from pabal.errors import InvalidConfigError, PabalError

__all__ = ["add_options", "limit_of", "require_limits"]

_LIMITS = (
    "producer_byte_rate",
    "consumer_byte_rate",
    "request_percentage",
    "controller_mutation_rate",
    "connection_creation_rate",
)

Entity = Mapping[str, str | None]


def add_options(parser: CommandParser) -> None:
    """Add the subcommands of ``pabal quota``."""
    change = parser.add_request("set", "set limits, which hold per second and broker", _set)
    change.add_argument("limits", nargs="+", metavar="LIMIT=VALUE", help=", ".join(_LIMITS))
    unset = parser.add_request("unset", "remove limits", _unset)
    unset.add_argument("limits", nargs="+", metavar="LIMIT")
    for command in (change, unset, parser.add_request("list", "list limits", _list)):
        for kind in ENTITY_TYPES:
            either = command.add_mutually_exclusive_group()
            shared: dict[str, Any] = {"dest": kind, "default": SUPPRESS}
            either.add_argument(f"--{kind}", metavar="NAME", help=f"for this {kind}", **shared)
            either.add_argument(
                f"--default-{kind}",
                action="store_const",
                const=None,
                help=f"for each {kind} without a limit of its own",
                **shared,
            )


def limit_of(name: str, text: str) -> float:
    """The value of a limit.

    Examples
    --------
    >>> limit_of("producer_byte_rate", "1e6")
    1000000.0
    """
    if name not in _LIMITS:
        hint = did_you_mean(name, _LIMITS) or f"; use {', '.join(_LIMITS)}"
        raise InvalidConfigError(f"there is no limit {name}{hint}")
    try:
        return float(text)
    except ValueError:
        raise InvalidConfigError(f"invalid value {text!r} of {name}: expected a number") from None


def require_limits(admin: Admin, entity: Entity, names: Collection[str]) -> None:
    """Raise an error unless the entity has these limits; brokers let missing ones be removed."""
    quotas = admin.describe_quotas(entity) if names else []
    present = [name for quota in quotas if quota.entity == entity for name in quota.limits]
    for name in names:
        if name not in present:
            hint = did_you_mean(name, present)
            raise InvalidConfigError(f"{_described(entity)} has no limit {name}{hint}")


def _set(options: Namespace) -> int:
    pairs = name_value_pairs(options.limits)
    return _alter(options, {name: limit_of(name, text) for name, text in pairs})


def _unset(options: Namespace) -> int:
    return _alter(options, dict.fromkeys(options.limits))


def _alter(options: Namespace, limits: Mapping[str, float | None]) -> int:
    if not (entity := _entity(options)):
        raise PabalError("a limit needs --user, --client-id, --ip, or one of their defaults")
    with administrator(options) as admin:
        require_limits(admin, entity, [name for name, value in limits.items() if value is None])
        admin.alter_quotas(entity, limits)
    if options.json:
        return print_json({"entity": entity, "limits": limits})
    for name, value in limits.items():
        print(f"removed {name}" if value is None else f"{name}={value:.15g}")
    return 0


def _list(options: Namespace) -> int:
    with administrator(options) as admin:
        quotas = admin.describe_quotas(_entity(options) or None)
    if options.json:
        return print_json([asdict(quota) for quota in quotas])
    if quotas:
        print_table(
            ("FOR", "LIMIT", "VALUE"),
            [
                (_described(quota.entity), name, f"{value:.15g}")
                for quota in quotas
                for name, value in quota.limits.items()
            ],
        )
    return 0


def _entity(options: Namespace) -> Entity:
    return {kind: getattr(options, kind) for kind in ENTITY_TYPES if kind in options}


def _described(entity: Entity) -> str:
    return " with ".join(
        f"default {kind}" if name is None else f"{kind} {name}" for kind, name in entity.items()
    )
