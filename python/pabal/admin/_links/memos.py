"""Sets that the operations of a link keep among its settings, which the brokers only store.

A set holds digests, so that thousands of members fit into one setting.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from hashlib import blake2b

from pabal.admin._links.session import Changes, Session

__all__ = ["ACLS", "MINIMUM", "PROMOTED", "digest", "recall", "retain", "storing", "update"]

ACLS = "memo.copied.acls."  # The ACLs that the link has created, or inherited by a reversal.
PROMOTED = "memo.promoted."  # The topics that were promoted without a seal at the source.
MINIMUM = "memo.copies.minimum"  # No set: with it, the brokers copy min.insync.replicas.

_PER_SETTING = 1800  # A setting has at most 32 KiB.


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
