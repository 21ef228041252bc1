"""Counts the records that follow committed offsets, and finds the age of the first one.

Offsets also number transaction markers, aborted records and what compaction has removed, so the
difference of two is only an upper bound. Counting needs the headers of batches, and rarely more.
"""

import struct
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from itertools import islice
from typing import NamedTuple

from pabal._client.requests import topics as topic_requests
from pabal._client.requests.client import Client
from pabal._client.requests.results import REFUSALS, Message
from pabal._client.requests.routes import LEADER, of_partition
from pabal._client.requests.sending import Api, ask
from pabal._protocol.data_files.batches import CorruptFileError, batch_in, batches_in
from pabal._protocol.partitions import TopicPartition

__all__ = [
    "FETCH",
    "Mark",
    "Tally",
    "ageless",
    "count_records",
    "count_thoroughly",
    "fetched_parts",
    "has_committed",
]

FETCH = Api("Fetch", "reading committed records", "0.11", "READ", LEADER, explain=of_partition)

# Of a lag with more offsets in one partition, only the first record is looked for.
SMALL_LAG, _THOROUGH_LAG = 1000, 100_000
_THOROUGH_READINGS = 4
_FIRST_FETCH_BYTES = 8 << 10
_LARGEST_FETCH_BYTES = 4 << 20
_USUAL_RECORD_BYTES = 256  # For a first fetch that brings all records which are to be counted.
_BYTES_PER_READING = 8 << 20
_MARKS_AT_FIRST, _MARKS_PER_READING = 1000, 4000  # The first reading is waited for.
_FETCHES_PER_BROKER = 64  # In one round.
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

    topic: str
    partition: int
    offset: int
    topic_id: str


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
    client: Client,
    leaders: Mapping[TopicPartition, int],
    ends: Mapping[Mark, int],
    earlier: Mapping[Mark, Tally],
    now: float,
    most_offsets: int = SMALL_LAG,
) -> dict[Mark, Tally]:
    """Go on counting from each mark towards its end, in their order, within a budget of bytes.

    A mark whose turn has not come has no tally.
    """
    tallies = {
        mark: old
        for mark, old in earlier.items()
        if old.until <= ends.get(mark, -1) and now - old.began < _KEPT_SECONDS
    }
    counter = _Counter(ends, tallies, now, most_offsets)
    wanted = filter(counter.wants_more, ends)
    marks = list(islice(wanted, _MARKS_PER_READING if earlier else _MARKS_AT_FIRST))
    for _ in range(_ROUNDS):
        asked = {one: leaders[TopicPartition(*one[:2])] for one in counter.affordable(marks)}
        if not asked:
            break
        results = ask(
            client, FETCH, asked, counter.request, fetched_parts, known=asked, split=_in_turns
        )
        for mark, error in results.errors.items():
            if type(error) in REFUSALS:
                counter.refuse(mark, str(error))
        unfinished = {mark for mark, part in results.found.items() if counter.take(mark, part)}
        marks = [mark for mark in marks if mark in unfinished or mark not in asked]
    return tallies


def count_thoroughly(
    client: Client, leaders: Mapping[TopicPartition, int], ends: Mapping[Mark, int], now: float
) -> dict[Mark, Tally]:
    """Count with a larger budget, and beyond it until each range has a record or is empty."""
    tallies: dict[Mark, Tally] = {}
    readings = 0
    while True:
        readings += 1
        most_offsets = _THOROUGH_LAG if readings <= _THOROUGH_READINGS else 0
        before, tallies = tallies, count_records(client, leaders, ends, tallies, now, most_offsets)
        if tallies == before or {mark: one.until for mark, one in tallies.items()} == ends:
            return tallies


def ageless(ends: Mapping[Mark, int], tallies: Mapping[Mark, Tally]) -> int:
    """The number of marks whose first record a later reading may find."""
    return len(ends) - sum(
        bool(one.records or one.refusal or one.is_at_stable_end or one.until == ends[mark])
        for mark, one in tallies.items()
    )


def has_committed(client: Client, partition: TopicPartition, offsets: range) -> bool:
    """Whether offsets behind an open transaction hold a record that is certain to be read."""
    topic_id = topic_requests.describe(client, partition.topic).id

    def request(marks: list[Mark]) -> Message:
        part = {"fetchOffset": marks[0].offset, "partitionMaxBytes": _LARGEST_FETCH_BYTES}
        parts = [{"partition": partition.partition, **part}]
        return {"topics": [{"topic": partition.topic, "topicId": topic_id, "partitions": parts}]}

    writers: set[int] = set()  # The producers whose transactions have records so far.
    at = offsets.start
    while at < offsets.stop:
        part = ask(client, FETCH, [Mark(*partition, at, topic_id)], request, fetched_parts).one()
        if not (batches := list(batches_in(part["records"] or b""))):
            break
        for batch in (one for one in batches if one.base_offset < offsets.stop and one.count):
            if not (batch.transactional or batch.control):
                return True
            if not batch.control:
                writers.add(batch.producer_id)
            elif batch.producer_id in writers:
                if any(batch.control_of(marker)[0] == "COMMIT" for marker in batch.records()):
                    return True
                writers.remove(batch.producer_id)
        at = batches[-1].last_offset + 1
    return False


def _in_turns(marks: list[Mark], _: int) -> Iterable[list[Mark]]:
    """A request can name each partition only once."""
    turns: Counter[tuple[str, int]] = Counter()
    fetches: dict[int, list[Mark]] = {}
    for mark in marks:
        turns[mark[:2]] += 1
        fetches.setdefault(turns[mark[:2]], []).append(mark)
    return fetches.values()


def fetched_parts(response: Message, marks: list[Mark]) -> Iterator[tuple[Mark, Message]]:
    """Yield each mark with its part of the response to a fetch."""
    asked = {(name, one.partition): one for one in marks for name in (one.topic, one.topic_id)}
    for topic in response["responses"]:
        for part in topic["partitions"]:
            yield asked[topic.get("topic") or topic["topicId"], part["partitionIndex"]], part


class _Counter:
    """Plans the fetches of one reading within its budget, and counts what they bring."""

    def __init__(
        self, ends: Mapping[Mark, int], tallies: dict[Mark, Tally], now: float, most_offsets: int
    ) -> None:
        self._now = now
        self._ends = ends
        self._tallies = tallies
        self._blanks: dict[Mark, Tally] = {}  # For the marks of which nothing was fetched yet.
        self._most_offsets = most_offsets
        self._bytes_left = _BYTES_PER_READING
        self._decodes_left = _DECODED_PER_READING

    def wants_more(self, mark: Mark) -> bool:
        tally, end = self._tally(mark), self._ends[mark]
        is_enough = end - mark.offset > self._most_offsets and tally.records > 0
        return tally.until < end and not is_enough and not tally.refusal

    def _tally(self, mark: Mark) -> Tally:
        if tally := self._tallies.get(mark) or self._blanks.get(mark):
            return tally
        count = self._ends[mark] - mark.offset
        size = count * _USUAL_RECORD_BYTES if count <= self._most_offsets else 0
        share = min(_BYTES_PER_READING // len(self._ends), _LARGEST_FETCH_BYTES)
        size = max(min(size, share), _FIRST_FETCH_BYTES)
        return self._blanks.setdefault(mark, Tally(mark.offset, self._now, fetch_bytes=size))

    def affordable(self, marks: list[Mark]) -> Iterator[Mark]:
        turns: Counter[tuple[str, int]] = Counter()
        for mark in marks:
            if self._bytes_left < _FIRST_FETCH_BYTES:
                break
            size = self._tally(mark).fetch_bytes
            if turns[mark[:2]] < _FETCHES_PER_BROKER and size <= self._bytes_left:
                self._bytes_left -= size
                turns[mark[:2]] += 1
                yield mark

    def request(self, marks: list[Mark]) -> Message:
        topics: dict[str, Message] = {}
        for mark in marks:
            tally = self._tally(mark)
            part = {"fetchOffset": tally.until, "partitionMaxBytes": tally.fetch_bytes}
            topic = topics.setdefault(mark.topic, {"topicId": mark.topic_id, "partitions": []})
            topic["partitions"].append({"partition": mark.partition, **part})
        listed = [{"topic": name, **topic} for name, topic in topics.items()]
        return {"isolationLevel": 1, "topics": listed}

    def refuse(self, mark: Mark, reason: str) -> None:
        self._bytes_left += self._tally(mark).fetch_bytes
        self._tallies[mark] = self._tally(mark)._replace(refusal=reason)

    def take(self, mark: Mark, part: Message) -> bool:
        """Counts what has come, and returns whether another fetch may bring more."""
        tally = self._tally(mark)
        self._bytes_left += tally.fetch_bytes - len(part["records"] or b"")
        tally = self._tallies[mark] = self._counted(tally, part, self._ends[mark])
        is_stable: bool = tally.until < part["lastStableOffset"]
        goes_on = is_stable and self.wants_more(mark)
        size = min(tally.fetch_bytes * 8, _LARGEST_FETCH_BYTES) if goes_on else _FIRST_FETCH_BYTES
        self._tallies[mark] = tally._replace(fetch_bytes=size, is_at_stable_end=not is_stable)
        return goes_on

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
