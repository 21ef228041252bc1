"""What the operations of a link keep among its settings, which the brokers only store.

A set holds digests, so that thousands of members fit into one setting.
"""

import json
from collections.abc import Collection, Iterable
from hashlib import blake2b
from typing import Any

from pabal.admin._links.session import Changes, Session

__all__ = [
    "ACLS",
    "MINIMUM",
    "PROMOTED",
    "RENEWAL",
    "digest",
    "recall",
    "recall_value",
    "retain",
    "store_value",
    "storing",
    "update",
]

ACLS = "memo.copied.acls."  # The ACLs that the link has created, or inherited by a reversal.
PROMOTED = "memo.promoted."  # The topics that were promoted without a seal at the source.
MINIMUM = "memo.copies.minimum"  # No set: with it, the brokers copy min.insync.replicas.
RENEWAL = "memo.renewal."  # A value: what topics that are being copied anew have to get back.

# A setting has at most 32 KiB.
_PER_SETTING = 1800
_SETTING_BYTES = 32_000


def digest(member: object) -> str:
    """What stands for a member in a set.

    Examples
    --------
    >>> len(digest("orders"))
    16
    """
    return blake2b(str(member).encode(), digest_size=8).hexdigest()


def recall(settings: Changes, memo: str) -> set[str]:
    """The digests in a set."""
    parts = (value or "" for key, value in settings.items() if key.startswith(memo))
    return {one for part in parts for one in part.split()}


def storing(settings: Changes, memo: str, digests: Collection[str]) -> dict[str, str | None]:
    """The changes of a link's settings that replace a set.

    Examples
    --------
    >>> storing({"memo.x.0": "a", "memo.x.1": "b"}, "memo.x.", {"c", "a"})
    {'memo.x.0': 'a c', 'memo.x.1': None}
    """
    changes: dict[str, str | None] = {key: None for key in settings if key.startswith(memo)}
    ordered = sorted(digests)
    for index, first in enumerate(range(0, len(ordered), _PER_SETTING)):
        changes[f"{memo}{index}"] = " ".join(ordered[first : first + _PER_SETTING])
    return changes


def recall_value(settings: Changes, memo: str) -> Any:
    """What `store_value` has stored, or None."""
    count = sum(key.startswith(memo) for key in settings)
    return json.loads("".join(settings[f"{memo}{index}"] or "" for index in range(count)) or "null")


def store_value(session: Session, link: str, memo: str, value: object) -> None:
    """Replace a value, as JSON. None removes it."""
    text = "" if value is None else json.dumps(value, separators=(",", ":"))
    text = text.replace(" ", r"\u0020")  # The brokers trim each setting.
    changes = storing(session.link(link), memo, ())
    for index, first in enumerate(range(0, len(text), _SETTING_BYTES)):
        changes[f"{memo}{index}"] = text[first : first + _SETTING_BYTES]
    session.alter_link(link, changes)


def update(
    session: Session,
    link: str,
    memo: str,
    *,
    add: Iterable[object] = (),
    remove: Iterable[object] = (),
) -> None:
    """Change the members of a set."""
    settings = session.link(link)
    before = recall(settings, memo)
    if (after := (before | {*map(digest, add)}) - {*map(digest, remove)}) != before:
        session.alter_link(link, storing(settings, memo, after))


def retain(session: Session, link: str, memo: str, members: Iterable[object]) -> None:
    """Remove all other members from a set."""
    settings = session.link(link)
    before = recall(settings, memo)
    if (after := before & {*map(digest, members)}) != before:
        session.alter_link(link, storing(settings, memo, after))
