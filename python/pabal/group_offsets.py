"""Reads and changes the offsets of a group of any type.

Share groups have start offsets instead of committed offsets, and requests of their own (KIP-932).
To the requests for committed offsets, brokers answer as if such a group did not exist.
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

from pabal.errors import GroupIdNotFoundError, UnsupportedVersionError

if TYPE_CHECKING:
    from pabal import _core

__all__ = ["delete_offsets", "read_offsets", "write_offsets"]

Offsets = list[tuple[str, int, int]]  # Topic, partition, offset.


def read_offsets(admin: _core.Admin, group: str, timeout: float = 30.0) -> Offsets:
    """Return the committed offsets of a group, or the start offsets of a share group."""
    if committed := admin.committed_offsets(group, timeout):
        return committed
    with suppress(UnsupportedVersionError):
        starts = admin.share_offsets(group, timeout)
        return [(topic, index, start) for topic, index, start, *_ in starts if start >= 0]
    return []


def write_offsets(
    admin: _core.Admin, group: str, offsets: Offsets, timeout: float = 30.0, *, share: bool = False
) -> None:
    """Store offsets for a group without members. With ``share``, a new group is a share group."""
    if not share:
        try:
            admin.commit_offsets(group, offsets, timeout)
            return
        except GroupIdNotFoundError:
            if admin.describe_group(group, timeout)[0] != "share":
                raise
    admin.alter_share_offsets(group, offsets, timeout)


def delete_offsets(
    admin: _core.Admin, group: str, partitions: dict[str, list[int]], timeout: float
) -> None:
    """Delete the offsets of the partitions of each topic.

    Raises
    ------
    ValueError
        If a share group has an offset for another partition of one of these topics.
    """
    try:
        for topic, indexes in partitions.items():
            admin.delete_offsets(group, topic, indexes, timeout)
        return
    except GroupIdNotFoundError:
        if admin.describe_group(group, timeout)[0] != "share":
            raise
    starts = [one for one in admin.share_offsets(group, timeout) if one[0] in partitions]
    for topic, index, start, *_ in starts:
        if start >= 0 and index not in partitions[topic]:
            raise ValueError(
                f"the offsets of share group {group} can only be deleted for whole topics: "
                f"add partition {index} of {topic}"
            )
    for topic in sorted({topic for topic, *_ in starts}):
        admin.delete_share_offsets(group, topic, timeout)
