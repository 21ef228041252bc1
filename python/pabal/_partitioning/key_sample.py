"""Estimates the keys of partitions from a sample that is bounded in records, bytes and requests.

Each fetch reads the middle of the longest stretch that is still unread, and its records stand for
the offsets that are nearest to them. So a topic that is sorted by key is estimated well too. If no
stretch is left, the keys are counted exactly.
"""

from bisect import bisect_left
from collections import Counter
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import repeat
from random import Random
from typing import NamedTuple

from pabal._client.requests import Client
from pabal._client.requests.counting import FETCH, Mark, fetched_parts
from pabal._client.requests.results import Message
from pabal._client.requests.sending import ask
from pabal._partitioning.filling import Bar, KeyPart, bar_of
from pabal._protocol.data_files.batches import Batch, CorruptFileError, batches_in, encoded_records
from pabal._protocol.partitions import TopicDescription
from pabal._protocol.record_codec import Cursor, Malformed

__all__ = ["KeySample"]

# The bounds of one reading. Its last round of fetches may exceed them.
MOST_RECORDS, MOST_BYTES, MOST_FETCHES = 10_000, 8 << 20, 96
_FETCHES_PER_ROUND = 4
_FETCH_BYTES = 64 << 10  # A broker sends at least one batch, even if that is larger.
_FEWEST_TAKEN, _MOST_TAKEN = 160, 1000  # Of a fetch's records, if they cannot all be read.
_LEAST_RECORD_BYTES = 16  # Passing over a small record takes as long as fetching this much.
_MOST_KEPT_BYTES = 1 << 20  # For the keys of one partition.
_BYTES_PER_KEY = 100
_GROWTH = 0.05  # A partition that is estimated is read again when it has grown by this much.


class _Piece(NamedTuple):
    """What one fetch has found."""

    offsets: range
    records: int  # The committed ones.
    keys: list[bytes | None]  # Those of all these records, or of some.


@dataclass
class _Partition:
    """What is known about the keys at some offsets."""

    offsets: range
    estimates: Counter[bytes | None] = field(default_factory=Counter)
    seen: Counter[bytes | None] = field(default_factory=Counter)
    weight: int = 0  # The records that the estimates are a part of.
    sample_count: int = 0
    is_whole: bool = True
    has_gaps: bool = False  # Whether an offset without a committed record was seen.
    is_held_up: bool = False  # Whether the offsets end at an open transaction.

    def extend(self, pieces: list[_Piece], end: int) -> None:
        """Add what was found between the known offsets and ``end``."""
        pieces = sorted(pieces, key=lambda piece: piece.offsets.start)
        start = self.offsets.stop
        for piece, following in zip(pieces, [*pieces[1:], None], strict=True):
            stop = (piece.offsets.stop + following.offsets.start) // 2 if following else end
            weight = round((stop - start) * piece.records / len(piece.offsets))
            for key, count in Counter(piece.keys).items():
                self.seen[key] += count
                self.estimates[key] += round(count * weight / len(piece.keys))
            self.weight += weight
            self.sample_count += len(piece.keys)
            self.is_whole &= stop - start == len(piece.offsets) and len(piece.keys) == weight
            self.has_gaps |= piece.records < len(piece.offsets)
            start = stop
        self.offsets = range(self.offsets.start, end)

    def forget_rare_keys(self) -> None:
        """Keep the memory bounded, however long a picture runs."""
        kept_bytes = 0
        for index, (key, _) in enumerate(self.estimates.most_common()):
            kept_bytes += len(key or b"") + _BYTES_PER_KEY
            if index and kept_bytes > _MOST_KEPT_BYTES:
                del self.estimates[key], self.seen[key]
                self.is_whole = False


class KeySample:
    """The keys of a topic's partitions. Each reading adds the records that are new."""

    def __init__(self) -> None:
        self._partitions: dict[int, _Partition] = {}
        self._dice = Random(0)

    def read(self, client: Client, topic: TopicDescription, spans: Mapping[int, range]) -> None:
        """Sample these offsets. A partition that cannot be read keeps what is known."""
        unread = {}
        for index, span in spans.items():
            known = self._partitions.get(index)
            if known is None or _is_outdated(known, span):
                known = self._partitions[index] = _Partition(range(span.start, span.start))
            new = range(known.offsets.stop, span.stop)
            if new and (len(span) <= MOST_RECORDS or len(new) > _GROWTH * len(known.offsets)):
                unread[index] = new
        reading = _Reading(client, topic, unread, self._dice)
        for index, pieces in reading.pieces().items():
            known, end = self._partitions[index], reading.ends[index]
            known.forget_rare_keys()
            known.extend(pieces, end)
        for index, end in reading.ends.items():
            self._partitions[index].is_held_up = end < unread[index].stop

    def bar(self, partition: int, span: range, records: int, *, is_counted: bool = False) -> Bar:
        """Return a partition's bar. Unless they are counted, ``records`` is an upper bound."""
        known = self._partitions.get(partition) or _Partition(range(0))
        if not span or (known.is_whole and known.offsets == span):
            return bar_of(partition, [(key, key, count) for key, count in known.seen.items()])
        is_exact = is_counted or not (known.has_gaps or known.is_held_up)
        readable = max(0, records - (span.stop - known.offsets.stop) * known.is_held_up)
        # A key that the sample has only once may well be unique.
        repeated = [
            (key, key, count) for key, count in known.estimates.items() if known.seen[key] > 1
        ]
        keys = tuple(
            KeyPart(part.key, part.key, min(readable, part.records * readable // known.weight))
            for part in bar_of(partition, repeated).keys
        )
        return Bar(partition, records, keys, is_exact=is_exact, is_read=known.sample_count > 0)

    def size(self, bars: tuple[Bar, ...]) -> int:
        """Return the number of records from which these bars are estimated; 0 if none is."""
        if all(bar.key_count is not None for bar in bars):
            return 0
        known = (self._partitions.get(bar.partition) for bar in bars)
        return sum(partition.sample_count for partition in known if partition)


def _is_outdated(known: _Partition, span: range) -> bool:
    """Returns whether many of the known records were deleted, or the log was cut."""
    deleted = span.start - known.offsets.start
    tolerated = _GROWTH * len(span) if len(span) > MOST_RECORDS else 0
    return span.stop < known.offsets.stop or not 0 <= deleted <= tolerated


class _Reading:
    """The fetches of one reading, within its bounds.

    Attributes
    ----------
    ends : dict of int to int
        Where each partition's readable offsets end. That is earlier if a transaction is open.
    """

    def __init__(
        self, client: Client, topic: TopicDescription, unread: Mapping[int, range], dice: Random
    ) -> None:
        self._client, self._topic, self._dice = client, topic, dice
        self._gaps = list(unread.items())
        self._pieces: dict[int, list[_Piece]] = {}
        self.ends = {index: offsets.stop for index, offsets in unread.items()}
        self._total = sum(map(len, unread.values()))
        self._takes_all = self._total <= MOST_RECORDS
        self._reach = _FEWEST_TAKEN  # The offsets that the last fetch has brought.
        self._bytes = self._records = self._fetches = 0

    def pieces(self) -> dict[int, list[_Piece]]:
        """Fetch until all is read or a bound is reached, and return each partition's pieces."""
        while self._gaps and self._spent() < 1:
            self._gaps.sort(key=self._urgency, reverse=True)
            chosen, self._gaps = self._gaps[:_FETCHES_PER_ROUND], self._gaps[_FETCHES_PER_ROUND:]
            self._fetch({self._mark(index, gap): gap for index, gap in chosen})
        return self._pieces

    def _spent(self) -> float:
        records = 0 if self._takes_all else self._records / MOST_RECORDS
        return max(records, self._bytes / MOST_BYTES, self._fetches / MOST_FETCHES)

    def _urgency(self, entry: tuple[int, range]) -> tuple[bool, int]:
        """Half of the budget may go into reading each partition once."""
        return entry[0] not in self._pieces and self._spent() < 0.5, len(entry[1])

    def _mark(self, partition: int, gap: range) -> Mark:
        # The exact middles would fall in step with keys that take turns.
        room = len(gap) - self._reach if len(gap) > 2 * self._reach else 0
        offset = gap[self._dice.randint(room * 2 // 5, room * 3 // 5)]
        return Mark(self._topic.name, partition, offset, self._topic.id)

    def _fetch(self, gaps: dict[Mark, range]) -> None:
        self._fetches += len(gaps)
        leaders = {mark: self._topic.partitions[mark.partition].leader for mark in gaps}
        marks = {mark: leader for mark, leader in leaders.items() if leader >= 0}
        # A response has a batch that exceeds the limit only for its first partition.
        results = ask(
            self._client,
            FETCH,
            marks,
            _request,
            fetched_parts,
            known=marks,
            split=lambda marks, _: ([mark] for mark in marks),
        )
        for mark, part in results.found.items():
            end = self.ends[mark.partition] = min(
                self.ends[mark.partition], part["lastStableOffset"]
            )
            gap = range(gaps[mark].start, min(gaps[mark].stop, end))
            if mark.offset not in gap:
                self._gaps += [(mark.partition, gap)] if gap else []
                continue
            with suppress(
                CorruptFileError, Malformed, IndexError
            ):  # Its neighbors then stand for the gap.
                if piece := self._piece(part, gap, mark.offset):
                    self._pieces.setdefault(mark.partition, []).append(piece)
                    self._reach = len(piece.offsets)
                    rest = (
                        range(gap.start, piece.offsets.start),
                        range(piece.offsets.stop, gap.stop),
                    )
                    self._gaps += [(mark.partition, offsets) for offsets in rest if offsets]

    def _piece(self, part: Message, gap: range, first: int) -> _Piece | None:
        self._bytes += len(part["records"] or b"")
        if not (batches := list(batches_in(part["records"] or b""))):
            return None
        start = max(gap.start, min(first, batches[0].base_offset))
        offsets = range(start, max(first + 1, min(gap.stop, batches[-1].last_offset + 1)))
        found: list[tuple[bytes, int]] = []
        for batch in _committed(batches, part["abortedTransactions"] or []):
            if batch.base_offset < offsets.stop:
                content = encoded_records(batch)
                self._bytes += max(len(content), _LEAST_RECORD_BYTES * batch.count) - batch.size
                found += zip(repeat(content), _record_positions(batch, content, offsets))
        records = len(found)
        # At this rate, the bound on records is reached with the last offset or the last byte.
        rate = MOST_RECORDS / min(self._total, MOST_BYTES / _LEAST_RECORD_BYTES)
        taken = min(max(round(rate * records), _FEWEST_TAKEN), _MOST_TAKEN)
        if not self._takes_all and records > taken:
            found = self._dice.sample(found, taken)
        self._records += len(found)
        return _Piece(offsets, records, [_key_at(*record) for record in found])


def _request(marks: list[Mark]) -> Message:
    ((name, partition, offset, topic_id),) = marks
    part = {"partition": partition, "fetchOffset": offset, "partitionMaxBytes": _FETCH_BYTES}
    topic = {"topic": name, "topicId": topic_id, "partitions": [part]}
    return {"isolationLevel": 1, "topics": [topic]}


def _committed(batches: list[Batch], aborted: list[Message]) -> Iterator[Batch]:
    """Yields the batches that are neither markers nor a part of an aborted transaction."""
    pending = [(abort["producerId"], abort["firstOffset"]) for abort in aborted]
    for batch in batches:
        begun = [at for at in pending if at[0] == batch.producer_id and at[1] <= batch.last_offset]
        if batch.control:
            pending = [abort for abort in pending if abort not in begun]
        elif batch.magic < 2:
            raise Malformed("records of an old format are not sampled")
        elif not (batch.transactional and begun):
            yield batch


def _record_positions(batch: Batch, content: bytes, offsets: range) -> list[int]:
    """Returns where each record at these offsets begins. `Batch.records` would decode them all."""
    positions, at = [], 0
    for _ in range(batch.count):
        length = content[at]
        at += 1
        if length >= 0x80:  # The length has further bytes.
            cursor = Cursor(content, at - 1)
            length, at = cursor.unsigned(), cursor.at
        positions.append(at)
        at += length >> 1

    def offset_at(position: int) -> int:
        return batch.base_offset + _offset_delta(Cursor(content, position))

    first, stop = (
        bisect_left(positions, end, key=offset_at) for end in (offsets.start, offsets.stop)
    )
    return positions[first:stop]


def _offset_delta(cursor: Cursor) -> int:
    cursor.at += 1  # The attributes.
    cursor.unsigned()  # The timestamp.
    return cursor.varint()


def _key_at(content: bytes, at: int) -> bytes | None:
    _offset_delta(cursor := Cursor(content, at))
    return cursor.optional_bytes(cursor.varint())
