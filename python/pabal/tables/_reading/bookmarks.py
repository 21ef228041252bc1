"""The options ``group`` and ``positions``, which remember where the last read has ended."""

from __future__ import annotations

from collections.abc import Callable, Mapping, MutableMapping

from pabal._base.arguments import INT32, text, whole
from pabal._client.requests import Client, group_offsets
from pabal._protocol.descriptions import TopicPartition
from pabal.admin._group import offsets_of_block
from pabal.tables._options import ReadOptions


class Bookmark:
    """The next offset of each partition, in a consumer group or in the caller's dict."""

    def __init__(self, topic: str, admin: Callable[[], Client], options: ReadOptions) -> None:
        group, positions = options.get("group"), options.get("positions")
        if group is not None and positions is not None:
            raise TypeError("give either group or positions")
        if not isinstance(positions, MutableMapping | None):
            raise TypeError(f"positions must be a dict, at first an empty one, not {positions!r}")
        self.is_used = group is not None or positions is not None
        self._topic = topic
        self._admin = admin
        self._group = None if group is None else text(group, "group, the id of a group,")
        self._positions = {} if positions is None else positions

    def load(self) -> dict[int, int]:
        """Return the offsets of the partitions that were read before."""
        if self._group is None:
            return checked_offsets(self._positions, "positions")
        committed = group_offsets.committed(self._admin(), self._group)
        offsets = {place: commit.offset for place, commit in committed.items()}
        offsets |= offsets_of_block(self._admin(), self._group) or {}
        return {
            partition: offset
            for (topic, partition), offset in offsets.items()
            if topic == self._topic and offset >= 0
        }

    def check_block(self) -> None:
        """Refuse to return rows whose group would commit them before they are dealt with."""
        if self._group is not None and offsets_of_block(self._admin(), self._group) is None:
            raise ValueError(
                f"reading with group={self._group!r} commits the rows once your code has dealt "
                f"with them: put the read and that code in `with cluster.group({self._group!r}):`"
            )

    def store(self, offsets: Mapping[int, int]) -> None:
        """Replace the offsets of these partitions. In a block of the group, its end does that."""
        if self._group is None:
            self._positions.update(offsets)
            return
        named = {TopicPartition(self._topic, index): at for index, at in offsets.items()}
        if (pending := offsets_of_block(self._admin(), self._group)) is not None:
            pending.update(named)
        else:
            group_offsets.commit(self._admin(), self._group, named)


def checked_offsets(given: Mapping[int, int], name: str) -> dict[int, int]:
    """Return the argument ``name``, which has an offset for some partitions."""
    return {
        whole(partition, f"a partition in {name}", 0, INT32): whole(offset, f"an offset in {name}")
        for partition, offset in given.items()
    }
