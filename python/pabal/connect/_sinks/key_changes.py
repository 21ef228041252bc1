"""Finds the places in a batch at which a table's key has changed at its source.

A source of pabal then deletes the rows by their old key, and sends all rows again with later
timestamps. Partitions are not read in step, so the first row with a key waits until the older
records of its topic are written. Records can only be late if a key has come back, and one partition
had no row with the key in between, or if the source's clock has gone back.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from pabal.connect._sinks.database import Table
from pabal.connect._sinks.offset_table import Stored
from pabal.connect._sinks.row_changes import Key, Message
from pabal.connect._tasks.blocked_topics import Blocked


class KeyAt(NamedTuple):
    """The key of a row, and the timestamp of its record."""

    key: Key
    timestamp: int


@dataclass
class KeyHistory:
    """What is known of the key of a table that only one topic feeds."""

    newest: KeyAt | None  # Of the rows that are written.
    table: Table | None  # None unless it exists, and the sink may change its key.

    def is_late(self, key: Key, message: Message) -> bool:
        """Return whether a message has a former key, and a row with a later one is written."""
        if self.newest is None or key == self.newest.key:
            return False
        if message.has_row:
            return message.timestamp < self.newest.timestamp
        return message.timestamp <= self.newest.timestamp  # Deletes are sent first.

    def has_columns_of(self, key: Key) -> bool:
        """Return whether a key differs from the newest one at most in its types."""
        return self.newest is not None and key.keys() == self.newest.key.keys()

    def is_current(self, key: Key) -> bool:
        """Return whether a key is that of the newest row, and of the table."""
        is_newest = self.newest is not None and key == self.newest.key
        return is_newest and (self.table is None or self.table.has_key(key))


def newest_key(offsets: Iterable[Stored]) -> KeyAt | None:
    """Return the key of the newest row that the partitions of a table have written."""
    known = [KeyAt(key, one.key_timestamp or 0) for one in offsets if (key := one.key) is not None]
    return max(known, key=lambda one: one.timestamp, default=None)


def count_before_change(
    messages: Sequence[Message],
    history_of: Callable[[Message], KeyHistory | None],
    change_key: Callable[[Message, Key, KeyHistory], None],
) -> int:
    """Return how many messages one transaction can write; only the first may change a key.

    Late messages with other columns in their key lose their changes.
    """
    histories: dict[str, KeyHistory | None] = {}
    columns: dict[str, Mapping[str, str]] = {}  # Of each topic without a key.
    passed: Key | None = None  # The key of the last message, if nothing is in its way.
    for index, message in enumerate(messages):
        if (key := message.key) is None or (key and key is passed) or message.is_of_program:
            continue
        topic, passed = message.place[0], None
        # Without a key, deletes have to find their rows before the columns get other types.
        if not key and columns.setdefault(topic, types := message.changes[-1].types) != types:
            return index
        if topic not in histories:
            histories[topic] = history_of(message)
        if (history := histories[topic]) is None or history.is_current(key):
            passed = key
        elif history.is_late(key, message):
            if message.has_row:
                raise Blocked(
                    [message.partition],
                    f"its rows with the former key {named(key)} come after newer ones of another "
                    "partition; name the key's columns in the setting key, and then run pabal "
                    "connect verify --repair",
                )
            if not history.has_columns_of(key):
                # The source has sent its row again, if that still exists.
                message.changes, message.key = [], None
        elif message.has_row:
            if index > 0:
                return index
            change_key(message, key, history)
            histories[topic] = KeyHistory(KeyAt(key, message.timestamp), None)
    return len(messages)


def named(key: Iterable[str]) -> str:
    """Return the columns of a key for a message."""
    return f"({', '.join(key)})" if key else "(none)"
