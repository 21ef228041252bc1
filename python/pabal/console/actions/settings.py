"""Changes one setting of a topic or broker, and leaves the others as they are."""

from __future__ import annotations

from typing import Literal

from pabal.console.actions.action import Outcome, action
from pabal.console.source import TIMEOUT, Source

__all__ = ["change_secret", "change_setting", "take_back_setting"]


@action("admin.alter_configs({kind}, {owner}, {{{name}: {value}}})")
def change_setting(
    source: Source, kind: str, owner: str, name: str, value: str, back: str
) -> Outcome:
    """Set a value."""
    return Outcome(f"Changed {_alter(source, kind, owner, name, value)}.", go=back)


@action("admin.alter_configs({kind}, {owner}, {{{name}: secret}})")
def change_secret(
    source: Source, kind: str, owner: str, name: str, value: str, back: str
) -> Outcome:
    """Set a value that is not shown again."""
    if not value:
        raise ValueError(f"{name} was not changed; type its new value")
    return Outcome(f"Changed {_alter(source, kind, owner, name, value)}.", go=back)


@action("admin.alter_configs({kind}, {owner}, {{{name}: None}})")
def take_back_setting(source: Source, kind: str, owner: str, name: str, back: str) -> Outcome:
    """Let the next value apply: that of the brokers, of their file, or the default."""
    return Outcome(f"Took back {_alter(source, kind, owner, name, None)}.", go=back)


def _alter(source: Source, kind: str, owner: str, name: str, value: str | None) -> str:
    if kind not in ("topic", "broker"):
        raise ValueError(f"kind must be 'topic' or 'broker', not {kind!r}")
    resource: Literal["topic", "broker"] = "topic" if kind == "topic" else "broker"
    with source.admin() as admin:
        admin.alter_configs(resource, owner, {name: value}, timeout=TIMEOUT)
    return f"{name} of {kind} {owner}" if owner else f"{name} of all brokers"
