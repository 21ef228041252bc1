"""The options ``group`` and ``positions``, which remember where the last read has ended."""

import inspect
from collections.abc import Callable, Iterable, Mapping, MutableMapping
from typing import Any, Self

from pabal._base.arguments import INT32, text, whole
from pabal._client.requests import Client, topics
from pabal._protocol.partitions import TopicPartition
from pabal.tables._options import Filter, ReadOptions, is_of_polars
lazy from pabal._client.requests import group_offsets
lazy from pabal.admin._group import block_of


class _Offset(int):
    """An offset that knows its topic's id. To the caller, and once saved, it is a plain number."""

    topic_id = ""

    def __reduce__(self) -> tuple[type[int], tuple[int]]:
        return int, (int(self),)

    def __deepcopy__(self, _: object) -> Self:
        return self


class Bookmark:
    """The next offset of each partition, in a consumer group or in the caller's dict."""

    def __init__(
        self, topic: str, admin: Callable[[], Client], options: ReadOptions, where: Filter = None
    ) -> None:
        group, positions = options.get("group"), options.get("positions")
        if group is not None and positions is not None:
            raise TypeError("give either group or positions")
        if not isinstance(positions, MutableMapping | None):
            raise TypeError(f"positions must be a dict, at first an empty one, not {positions!r}")
        self.is_used = group is not None or positions is not None
        self.where = where
        self._key = options.get("key")
        self._topic = topic
        self._topic_id = ""  # At the time of `load`.
        self._admin = admin
        self._group = None if group is None else text(group, "group, the id of a group,")
        self._positions = {} if positions is None else positions

    def load(self, partitions: Iterable[int]) -> dict[int, int]:
        """Return the offsets at which a read of these partitions continues, where it has any."""
        if not self.is_used:
            return {}
        self._topic_id = topics.describe(self._admin(), self._topic).id
        if self._group is None:
            return checked_offsets(self._current(self._positions), "positions")
        committed = group_offsets.committed(self._admin(), self._group)
        offsets = {place: commit.offset for place, commit in committed.items()}
        if block := block_of(self._admin(), self._group):
            self._check_filter(block.filters, partitions)
            offsets |= self._current(block.offsets)
        return {
            partition: offset
            for (topic, partition), offset in offsets.items()
            if topic == self._topic and offset >= 0
        }

    def _current[K](self, offsets: Mapping[K, int]) -> dict[K, int]:
        """Begin anew where an offset belongs to an earlier topic of this name."""
        return {
            place: 0 if isinstance(at, _Offset) and at.topic_id != self._topic_id else at
            for place, at in offsets.items()
        }

    def _check_filter(
        self, earlier: Mapping[TopicPartition, object], partitions: Iterable[int]
    ) -> None:
        own = self._filter()
        if any(earlier.get(TopicPartition(self._topic, at), own) != own for at in partitions):
            raise ValueError(
                f"group {self._group} has read {self._topic} with another filter in this block, "
                "and has passed the records that this filter would find: give each filter its own "
                "group=, or read once without a filter"
            )

    def _filter(self) -> object:
        return _comparable(self.where), self._key

    def check_block(self) -> None:
        """Refuse to return rows whose group would commit them before they are dealt with."""
        if self._group is not None and block_of(self._admin(), self._group) is None:
            raise ValueError(
                f"reading with group={self._group!r} commits the rows once your code has dealt "
                f"with them: put the read and that code in `with cluster.group({self._group!r}):`"
            )

    def store(self, offsets: Mapping[int, int]) -> None:
        """Replace the offsets of these partitions. In a block of the group, its end does that."""
        marked = {index: _Offset(at) for index, at in offsets.items()}
        for offset in marked.values():
            offset.topic_id = self._topic_id
        if self._group is None:
            self._positions.update(marked)
            return
        named = {TopicPartition(self._topic, index): at for index, at in marked.items()}
        if block := block_of(self._admin(), self._group):
            block.offsets.update(named)
            block.filters.update(dict.fromkeys(named, self._filter()))
        else:
            group_offsets.commit(self._admin(), self._group, named)


def _comparable(where: Any) -> object:
    """Return what is equal for equal filters, also if a loop builds them anew for each read."""
    if is_of_polars(where):
        return str(where), where.meta
    if inspect.isfunction(where):
        variables = inspect.getclosurevars(where)
        defaults = where.__defaults__, where.__kwdefaults__
        return where.__code__, defaults, variables.nonlocals, variables.globals
    return where if callable(where) else str(where)


def checked_offsets(given: Mapping[int, int], name: str) -> dict[int, int]:
    """Return the argument ``name``, which has an offset for some partitions."""
    return {
        whole(partition, f"a partition in {name}", 0, INT32): whole(offset, f"an offset in {name}")
        for partition, offset in given.items()
    }
