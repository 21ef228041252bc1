"""Keeps users from changing the topics in which brokers and services store their state.

The brokers allow it, as Kafka's do, and so do Kafka's tools. But groups would lose their offsets,
and a registry would give the ids of its schemas to other schemas.
"""

from __future__ import annotations

import re
from collections.abc import Iterable

from pabal._base.arguments import flag
from pabal._requests.client import Client
from pabal.errors import PolicyViolationError

__all__ = ["guard", "keeper_of"]

_KEEPERS = {
    "the brokers": re.compile(r"__.*"),
    "a schema registry": re.compile(r"_schemas"),
    "connectors": re.compile(r"connect-(.*-)?(configs|offsets|status)"),
    "a service": re.compile(r"_(confluent|pabal).*"),
}
_PROGRAM = "-program"
_STORES = ("-changelog", "-repartition")


def keeper_of(name: str) -> str | None:
    """Return whose state a topic holds, if its name alone tells that.

    Examples
    --------
    >>> keeper_of("_schemas"), keeper_of("orders")
    ('a schema registry', None)
    """
    return next((keeper for keeper, names in _KEEPERS.items() if names.fullmatch(name)), None)


def guard(client: Client, action: str, names: Iterable[str], force: bool) -> None:
    """Refuse an action, such as ``"clear"``, if one of the topics holds such state."""
    for name in () if flag(force, "force") else names:
        if keeper := keeper_of(name) or _program_of(client, name):
            way = "first delete it" if action == "replace" else "do it"
            raise PolicyViolationError(
                f"cannot {action} {name}: this internal topic holds the state of {keeper}; if you "
                f"are sure, {way} with force=True, or with --force in the shell"
            )


def _program_of(client: Client, name: str) -> str | None:
    """Users have such names too, but only a program has both its own topic and a store."""
    if not name.endswith((_PROGRAM, *_STORES)):
        return None
    existing = client.topic_ids()
    stores = [one for one in existing if one.endswith(_STORES)]
    for program in (one.removesuffix(_PROGRAM) for one in existing if one.endswith(_PROGRAM)):
        own = [store for store in stores if store.startswith(f"{program}-")]
        if own and name in (program + _PROGRAM, *own):
            return f"stream program {program}, which pabal streams reset removes"
    return None
