"""The records of a SQL sink's batch, read as changes of rows."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import chain, groupby

from pabal._protocol.records import Record, TopicPartition
from pabal._rows.changes import Change
from pabal._rows.decoding import DELETED, decode, is_from_source, is_marked_delete
from pabal.connect._tasks.batches import Place

Key = Mapping[str, str]  # The types of its columns; empty if the table has no key.


@dataclass(slots=True)
class Message:
    """The changes at one offset of a partition; transforms can make several of one record."""

    place: Place
    changes: list[Change]
    timestamp: int = 0
    key: Key | None = None  # Only if it may come from a source of pabal, or from a program.
    key_bytes: bytes | None = None
    is_marked: bool = False  # It deletes a row because Debezium has marked that as deleted.

    @property
    def partition(self) -> TopicPartition:
        return TopicPartition(*self.place[:2])

    @property
    def is_of_program(self) -> bool:
        """Whether it changes a row of a program's table."""
        return bool(self.changes) and self.changes[-1].has_named_key

    @property
    def has_row(self) -> bool:
        return bool(self.changes) and self.changes[-1].row is not None


def messages_of(
    records: Sequence[Record],
    reject: Callable[[Place, str], None],
    *,
    lower_case: bool,
    follows_marks: bool,
) -> Iterator[Message]:
    """Yield a message for each offset. That of a rejected record has no changes."""
    key: Key | None = None
    known: object = None  # What that key was found for. Most records are like the one before.
    for place, group in groupby(records, lambda one: (one.topic, one.partition, one.offset)):
        run = list(group)
        try:
            changes = [decode(one.key, one.value, one.headers) for one in run]
        except ValueError as error:
            reject(place, str(error))
            yield Message(place, [])
            continue
        may_be_marked = follows_marks and DELETED in (changes[-1].row or ()) and run[-1].key
        if is_marked := bool(may_be_marked) and is_marked_delete(run[-1].value, run[-1].headers):
            changes[-1] = decode(run[-1].key, None, run[-1].headers)
        if lower_case:
            changes = [change.renamed(str.lower) for change in changes]
            for change in changes:
                of_key = {name.lower(): kind for name, kind in change.layout.key.items()}
                change.layout = replace(change.layout, key=of_key)
        last = changes[-1]
        names = tuple(last.key) if isinstance(last.key, dict) else last.key
        kind = (place[0], last.types, last.layout, names, last.row is None)
        if kind != known or not last.types:
            key, known = _key_of(last, run[-1]), kind
        yield Message(place, changes, run[0].timestamp or 0, key, run[-1].key, is_marked)


def oldest_partition_first(messages: Iterable[Message]) -> list[Message]:
    """Sort the partitions of each topic, so that the first row of a table need not wait."""
    topics: dict[str, dict[int, list[Message]]] = {}
    for (topic, number), run in groupby(messages, lambda message: message.place[:2]):
        topics.setdefault(topic, {}).setdefault(number, []).extend(run)
    runs = (sorted(one.values(), key=lambda run: run[0].timestamp) for one in topics.values())
    return list(chain.from_iterable(chain.from_iterable(runs)))


def _key_of(change: Change, record: Record) -> Key | None:
    if not isinstance(change.key, dict | None):
        return None
    if change.has_named_key:
        return change.key_types()
    # Debezium's tombstones do not name their source.
    is_tombstone = change.row is None and change.key and not change.envelope
    if not (is_tombstone or is_from_source(change.envelope, dict(record.headers))):
        return None
    return {
        name: change.types.get(name) or ("int64" if isinstance(value, int | float) else "text")
        for name, value in change.key_fields().items()
    }
