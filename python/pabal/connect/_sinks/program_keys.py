"""Finds the places in a batch at which an edit has given a program's table another key.

The program deletes all rows before it writes the first one with the new key. Its timestamps do not
tell which key is newer, and partitions are not read in step. So a table takes the key of a row
whenever it is empty. Until then, a row with another key waits, unless a later record replaces it.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from itertools import takewhile

from pabal._protocol.records import TopicPartition
from pabal._rows.column_types import type_named
from pabal._rows.type_names import inferred_type
from pabal.connect._sinks.database import Table
from pabal.connect._sinks.key_changes import KeyAt, KeyHistory
from pabal.connect._sinks.row_changes import Key, Message


@dataclass
class ProgramKeys:
    """``rekey`` gives a table a key and returns True; with its flag it may wait, or else fail."""

    superseded: Callable[[TopicPartition, Sequence[int]], set[int]]
    rekey: Callable[[Message, Table, Key, bool], bool]
    # The offset of the row that each partition has waited with, and the table's key at that time.
    _waiting: dict[TopicPartition, tuple[int, Key]] = field(default_factory=dict)

    def count_before_change(
        self, messages: Sequence[Message], history_of: Callable[[Message], KeyHistory | None]
    ) -> int:
        """Return how many messages one transaction can write; a change of a key is alone in it.

        Deletes and replaced rows with another key than their table's lose their changes.
        """
        histories: dict[str, KeyHistory | None] = {}
        passed: Key | None = None  # The key of the last message, if nothing is in its way.
        for index, message in enumerate(messages):
            if (key := message.key) is None or key is passed or not message.is_of_program:
                continue
            if (topic := message.place[0]) not in histories:
                histories[topic] = history_of(message)
            if (history := histories[topic]) is None:
                passed = key
            elif history.newest is None:
                if message.has_row:
                    history.newest = KeyAt(key, message.timestamp)
            elif _are_alike(key, history.newest.key):
                passed = key
            elif index > 0:  # The messages before it may create the table, or empty it.
                return index
            elif history.table is None:
                histories[topic] = None  # The key of a user's table is left to the user.
            else:
                return self._follow(messages, key, history.table, history.newest)
        return len(messages)

    def _follow(self, messages: Sequence[Message], key: Key, table: Table, newest: KeyAt) -> int:
        """Change the key for the first message, or drop some, and return how many that concerns."""
        first = messages[0]
        values = first.changes[-1].key_fields()
        typed = {name: key[name] or inferred_type([values[name]]) or "text" for name in key}
        if not (first.has_row and self.rekey(first, table, typed, False)):
            if needless := self._needless(messages, newest.key):
                for message in needless:
                    message.changes, message.key = [], None
                return len(needless)
            self.rekey(first, table, typed, True)
        first.timestamp = max(first.timestamp, newest.timestamp + 1)  # It is stored as the newest.
        return 1

    def _needless(self, messages: Sequence[Message], current: Key) -> list[Message]:
        """Return the first messages, as long as they leave no row with the key that they share."""
        first, at = messages[0], messages[0].partition
        if self._waiting.get(at) == (first.place[2], current):
            return []

        def is_like_first(message: Message) -> bool:
            return message.partition == at and _are_alike(message.key or {}, first.key or {})

        run = list(takewhile(is_like_first, messages))
        rows = [message.place[2] for message in run if message.has_row]
        replaced = self.superseded(at, rows) if first.has_row else set()
        needless = list(takewhile(lambda one: not one.has_row or one.place[2] in replaced, run))
        if not needless:
            self._waiting[at] = first.place[2], current
        return needless


def _are_alike(one: Key, other: Key) -> bool:
    """Return whether two keys have the same columns, and spell equal values alike."""
    return list(one) == list(other) and all(
        not (kind and other[name]) or str(type_named(kind)) == str(type_named(other[name]))
        for name, kind in one.items()
    )
