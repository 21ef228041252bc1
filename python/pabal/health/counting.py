"""Counts the records that follow committed offsets, and finds the age of the first one.

Offsets also number transaction markers, aborted records and what compaction has removed, so the
difference of two is only an upper bound. Counting needs the headers of batches, and rarely more.
"""

from __future__ import annotations

import struct
from collections.abc import Iterable, Iterator, Mapping
from itertools import islice
from typing import NamedTuple

from pabal.admin_batches import Brokers, Request
from pabal.admin_requests import Message
from pabal.descriptions import TopicPartition
from pabal.errors import KafkaError
from pabal.files.batches import CorruptFileError, batch_in
from pabal.health.layout import Layout

__all__ = ["SMALL_LAG", "Mark", "Tally", "ageless", "count_records"]

SMALL_LAG = 1000  # Offsets. Of a larger lag, only the first record is looked for.
_FIRST_FETCH_BYTES = 8 << 10
_LARGEST_FETCH_BYTES = 4 << 20
_BYTES_PER_READING = 8 << 20
_MARKS_AT_FIRST, _MARKS_PER_READING = 1000, 4000  # The first reading is waited for.
_FETCHES_PER_BROKER = 64  # In one round. A request can name each partition only once.
_ROUNDS = 4
_DECODED_PER_READING = 10_000  # Records. The last batch may exceed that.
_LARGEST_DECODED = 100_000
_KEPT_SECONDS = 300.0  # Compaction and rights change.
_CLOSE_MS = 1000
# Base offset, length, format, attributes, last offset delta, two timestamps, producer, count.
_HEADER = struct.Struct(">qi4xb4xhiqqq6xi")
_BEFORE_LENGTH_BYTES = 12
_APPEND_TIME, _TRANSACTIONAL, _CONTROL, _DELETE_HORIZON = 8, 16, 32, 64


class Mark(NamedTuple):
    """An offset in a partition. The id tells a topic from an earlier one of its name."""

    topic_id: str
    place: TopicPartition
    offset: int


class Tally(NamedTuple):
    """What a reader of committed records gets from a mark up to the offset ``until``."""

    until: int
    began: float  # Seconds since 1970.
    records: int = 0
    is_exact: bool = True  # Otherwise `records` is an upper bound.
    first_timestamp: int | None = None
    fetch_bytes: int = _FIRST_FETCH_BYTES
    refusal: str = ""
    is_at_stable_end: bool = False  # The last stable offset was reached.


def count_records(
    brokers: Brokers,
    layout: Layout,
    ends: Mapping[Mark, int],
    earlier: Mapping[Mark, Tally],
    now: float,
) -> dict[Mark, Tally]:
    """Go on counting from each mark towards its end, in their order, within a budget of bytes.

    A mark whose turn has not come has no tally.
    """
    tallies = {
        mark: old
        for mark, old in earlier.items()
        if old.until <= ends.get(mark, -1) and now - old.began < _KEPT_SECONDS
    }
    counter = _Counter(brokers, layout, ends, tallies, now)
    marks = list(islice(counter.wanted(ends), _MARKS_PER_READING if earlier else _MARKS_AT_FIRST))
    for _ in range(_ROUNDS):
        fetches = counter.plan(marks)
        answers = brokers.ask([counter.request(*fetch) for fetch in fetches])
        unfinished = {
            mark
            for (_, asked), answer in zip(fetches, answers, strict=True)
            if not isinstance(answer, KafkaError)
            for mark in counter.take(asked, answer)
        }
        fetched = {mark for _, asked in fetches for mark in asked.values()}
        marks = [mark for mark in marks if mark in unfinished or mark not in fetched]
        if not fetches:
            break
    return tallies


def ageless(ends: Mapping[Mark, int], tallies: Mapping[Mark, Tally]) -> int:
    """The number of marks whose first record a later reading may find."""
    return len(ends) - sum(
        bool(one.records or one.refusal or one.is_at_stable_end or one.until == ends[mark])
        for mark, one in tallies.items()
    )


def _wants_more(mark: Mark, tally: Tally, end: int) -> bool:
    is_enough = end - mark.offset > SMALL_LAG and tally.records > 0
    return tally.until < end and not is_enough and not tally.refusal


_Fetch = tuple[int, dict[TopicPartition, Mark]]


class _Counter:
    def __init__(
        self,
        brokers: Brokers,
        layout: Layout,
        ends: Mapping[Mark, int],
        tallies: dict[Mark, Tally],
        now: float,
    ) -> None:
        self._brokers = brokers
        self._now = now
        self._layout = layout
        self._ends = ends
        self._tallies = tallies
        self._bytes_left = _BYTES_PER_READING
        self._decodes_left = _DECODED_PER_READING

    def wanted(self, marks: Iterable[Mark]) -> Iterator[Mark]:
        for mark in marks:
            tally = self._tally(mark)
            if refusal := self._brokers.refusal(f"topic {mark.place.topic}", "READ"):
                self._tallies[mark] = tally._replace(refusal=str(refusal))
            elif _wants_more(mark, tally, self._ends[mark]):
                yield mark

    def _tally(self, mark: Mark) -> Tally:
        return self._tallies.get(mark) or Tally(mark.offset, self._now)

    def plan(self, marks: list[Mark]) -> list[_Fetch]:
        fetches: dict[tuple[int, int], dict[TopicPartition, Mark]] = {}
        turns: dict[TopicPartition, int] = {}
        for mark in marks:
            if self._bytes_left < _FIRST_FETCH_BYTES:
                break
            tally, turn = self._tally(mark), turns.get(mark.place, 0)
            if turn < _FETCHES_PER_BROKER and tally.fetch_bytes <= self._bytes_left:
                self._bytes_left -= tally.fetch_bytes
                turns[mark.place] = turn + 1
                fetches.setdefault((self._layout.leaders[mark.place], turn), {})[mark.place] = mark
        return [(broker, asked) for (broker, _), asked in fetches.items()]

    def request(self, broker: int, asked: dict[TopicPartition, Mark]) -> Request:
        topics: dict[str, Message] = {}
        for (name, index), mark in asked.items():
            tally = self._tally(mark)
            part = {"fetchOffset": tally.until, "partitionMaxBytes": tally.fetch_bytes}
            topic = topics.setdefault(name, {"topicId": mark.topic_id, "partitions": []})
            topic["partitions"].append({"partition": index, **part})
        listed = [{"topic": name, **topic} for name, topic in topics.items()]
        return broker, "Fetch", {"isolationLevel": 1, "topics": listed}

    def take(self, asked: dict[TopicPartition, Mark], answer: Message) -> Iterator[Mark]:
        """Counts what has come, and yields the marks for which another fetch may bring more."""
        names = {mark.topic_id: place.topic for place, mark in asked.items()}
        for topic in answer["responses"]:
            name = topic.get("topic") or names[topic["topicId"]]
            for part in topic["partitions"]:
                mark = asked[TopicPartition(name, part["partitionIndex"])]
                tally = self._tally(mark)
                if self._brokers.error_of(part, f"topic {name}", "READ"):
                    if refusal := self._brokers.refusal(f"topic {name}", "READ"):
                        self._tallies[mark] = tally._replace(refusal=str(refusal))
                    continue
                self._bytes_left += tally.fetch_bytes - len(part["records"] or b"")
                tally = self._counted(tally, part, self._ends[mark])
                is_stable = tally.until < part["lastStableOffset"]
                if is_stable and _wants_more(mark, tally, self._ends[mark]):
                    larger = min(tally.fetch_bytes * 8, _LARGEST_FETCH_BYTES)
                    tally = tally._replace(fetch_bytes=larger)
                    yield mark
                else:
                    tally = tally._replace(
                        fetch_bytes=_FIRST_FETCH_BYTES, is_at_stable_end=not is_stable
                    )
                self._tallies[mark] = tally

    def _counted(self, tally: Tally, part: Message, end: int) -> Tally:
        content = part["records"] or b""
        until, _, records, is_exact, first, *_ = tally
        aborts = [(a["firstOffset"], a["producerId"]) for a in part["abortedTransactions"] or ()]
        aborts.sort(reverse=True)
        aborting: set[int] = set()
        at = 0
        while at + _HEADER.size <= len(content) and until < end:
            base, length, form, flags, delta, oldest, newest, producer, count = _HEADER.unpack_from(
                content, at
            )
            begin, at, after = at, at + _BEFORE_LENGTH_BYTES + length, base + delta + 1
            if form != 2 or at < begin + _HEADER.size:
                return tally._replace(refusal="records of an old format are not counted")
            if at > len(content):
                break
            while aborts and aborts[-1][0] < after:
                aborting.add(aborts.pop()[1])
            low, high = max(base, until), min(after, end)
            until = max(until, high)
            if flags & _CONTROL:
                aborting.discard(producer)
            elif low < high and count and not (flags & _TRANSACTIONAL and producer in aborting):
                is_count_known = count == delta + 1 or (low, high) == (base, after)
                count, time = min(count, high - low), newest if flags & _APPEND_TIME else oldest
                is_near = low == base or newest - oldest < _CLOSE_MS
                is_time_known = flags & _APPEND_TIME or (is_near and not flags & _DELETE_HORIZON)
                if not is_count_known or not (records or is_time_known):
                    if (times := self._timestamps(content[begin:at], low, high)) is None:
                        is_exact, time = is_exact and is_count_known, -1
                    else:
                        count, time = len(times), times[0] if times else -1
                if not records and time >= 0:
                    first = time
                records += count
        return Tally(until, tally.began, records, is_exact, first, tally.fetch_bytes)

    def _timestamps(self, content: bytes, low: int, high: int) -> list[int] | None:
        """Those of the batch's records in a range; None if that is too much work, or impossible."""
        try:
            batch = batch_in(content)
            if self._decodes_left <= 0 or batch.count > _LARGEST_DECODED:
                return None
            self._decodes_left -= batch.count
            return [one.timestamp for one in batch.records() if low <= one.offset < high]
        except CorruptFileError:
            return None
