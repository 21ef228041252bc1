"""The part of ``pabal kafka-configs`` for users, clients and IP addresses: quotas and passwords.

An entity maps the tool's entity types to names; a name is empty for the default, and None for all.
"""

from __future__ import annotations

import re
import struct
from collections.abc import Mapping, Sequence

from pabal._base.arguments import whole
from pabal._cli.kafka import java
from pabal._cli.quotas import limit_of, require_limits
from pabal._cli.terminal import printable
from pabal._client.requests.security import MAX_ITERATIONS, MECHANISMS, MIN_ITERATIONS
from pabal.admin._admin import Admin
from pabal.errors import PabalError

__all__ = ["TYPES", "alter", "describe"]

TYPES = {"users": "user", "clients": "client-id", "ips": "ip"}
_CREDENTIAL = re.compile(r"(?:iterations=(?:-1|(\d{1,9})),)?password=(.+)")

Entity = Mapping[str, str | None]


def alter(admin: Admin, entity: Entity, changes: Sequence[tuple[str, str | None]]) -> None:
    """Change quotas or passwords; a value of None deletes one."""
    values = dict(changes)
    if len(values) < len(changes):
        raise PabalError("a setting must not be changed twice")
    if not values.keys() & MECHANISMS:
        names = _names(entity)
        require_limits(admin, names, [key for key, value in changes if value is None])
        admin.alter_quotas(
            names, {key: None if text is None else limit_of(key, text) for key, text in changes}
        )
        return
    user = entity.get("users")
    if not user or len(entity) > 1:
        raise PabalError("SCRAM credentials need the name of a user, and no other entity")
    if values.keys() - MECHANISMS:
        raise PabalError("SCRAM credentials and other settings must be changed separately")
    added = {key: _credential(key, text) for key, text in changes if text is not None}
    for mechanism, (iterations, password) in added.items():
        admin.set_user(user, password, mechanisms=[mechanism], iterations=iterations)
    if deleted := [key for key in values if key not in added]:
        admin.delete_user(user, mechanisms=deleted)


def describe(admin: Admin, entity: Entity) -> None:
    """Print the quotas with exactly these entity types, and the mechanisms of users."""
    for quota in admin.describe_quotas(_names(entity) or None):
        if quota.entity.keys() == {TYPES[kind] for kind in entity}:
            names = ", ".join(_named(*one) for one in quota.entity.items())
            limits = ", ".join(
                f"{key}={java.float_text(struct.pack('>d', quota.limits[key]), '>d')}"
                for key in java.hash_order(quota.limits, len(quota.limits))
            )
            print(f"Quota configs for {names} are {limits}")
    if list(entity) == ["users"] and (name := entity["users"]) != "":
        for user, mechanisms in admin.describe_users(None if name is None else [name]).items():
            listed = ", ".join(f"{key}=iterations={count}" for key, count in mechanisms.items())
            print(f"SCRAM credential configs for {_named('user', user)} are {listed}")


def _names(entity: Entity) -> dict[str, str | None]:
    return {TYPES[kind]: name or None for kind, name in entity.items() if name is not None}


def _named(kind: str, name: str | None) -> str:
    noun = "user-principal" if kind == "user" else kind
    return f"the default {noun}" if name is None else f"{noun} '{printable(name)}'"


def _credential(mechanism: str, text: str) -> tuple[int, str]:
    if not (found := _CREDENTIAL.fullmatch(text)):
        raise PabalError(
            f"invalid value of {mechanism}: expected [password=...] or [iterations=N,password=...]"
        )
    iterations = int(found[1] or MIN_ITERATIONS)
    return whole(iterations, "iterations", MIN_ITERATIONS, MAX_ITERATIONS), found[2]
