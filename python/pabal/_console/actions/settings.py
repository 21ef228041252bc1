"""Changes one setting of a topic or broker, and leaves the others as they are."""

from collections.abc import Iterable
from typing import Literal

from pabal._client.requests.topic_notices import described
from pabal._console.actions.action import Outcome, action
from pabal._console.readings.rights import Right
from pabal._console.source import TIMEOUT, Source
from pabal.admin._admin import client_of

__all__ = ["change_secret", "change_setting", "idle_retention", "take_back_setting"]


def _right(kind: str, owner: str, **_: object) -> Right:
    if kind == "topic":
        return Right("alter_configs", "topics", (owner,))
    return Right("alter_configs", "cluster")


@action("{cluster}.admin().alter_configs({kind}, {owner}, {{{name}: {value}}})", needs=_right)
def change_setting(
    source: Source, kind: str, owner: str, name: str, value: str, back: str
) -> Outcome:
    """Set a value."""
    message = f"Changed {_alter(source, kind, owner, name, value)}."
    return Outcome(message + idle_retention(source, owner, [name] * (kind == "topic")), go=back)


@action("{cluster}.admin().alter_configs({kind}, {owner}, {{{name}: secret}})", needs=_right)
def change_secret(
    source: Source, kind: str, owner: str, name: str, value: str, back: str
) -> Outcome:
    """Set a value that is not shown again."""
    if not value:
        raise ValueError(f"{name} was not changed; type its new value")
    return Outcome(f"Changed {_alter(source, kind, owner, name, value)}.", go=back)


@action("{cluster}.admin().alter_configs({kind}, {owner}, {{{name}: None}})", needs=_right)
def take_back_setting(source: Source, kind: str, owner: str, name: str, back: str) -> Outcome:
    """Let the next value apply: that of the brokers, of their file, or the default."""
    return Outcome(f"Took back {_alter(source, kind, owner, name, None)}.", go=back)


def idle_retention(source: Source, topic: str, names: Iterable[str]) -> str:
    """Return a further sentence if a topic ignores the retention that is among these settings."""
    if not any(name.startswith("retention.") for name in names):
        return ""
    with source.admin() as admin:
        policy = described(client_of(admin), "cleanup.policy", topic)
    if policy is None or "delete" in policy:
        return ""
    return " The retention has no effect until cleanup.policy includes delete."


def _alter(source: Source, kind: str, owner: str, name: str, value: str | None) -> str:
    if kind not in ("topic", "broker"):
        raise ValueError(f"kind must be 'topic' or 'broker', not {kind!r}")
    resource: Literal["topic", "broker"] = "topic" if kind == "topic" else "broker"
    with source.admin() as admin:
        admin.alter_configs(resource, owner, {name: value}, timeout=TIMEOUT)
    return f"{name} of {kind} {owner}" if owner else f"{name} of all brokers"
