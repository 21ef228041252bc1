"""One read of a topic, shared by rows, frames and SQL.

A scan turns the user's options into a range of offsets for each partition, and fetches the records
in these ranges. It may read them several times. Each such *pass* sees the same ranges, so records
that arrive meanwhile do not change the result. For example, ``latest=True`` takes one pass to find
the newest offset of each key, and another one to return the records at these offsets.

Filters run in the core, in a `Sieve`, so that dropped records never become Python objects.
"""

import math
from collections.abc import Callable, Generator, Iterator, Mapping
from contextlib import closing, contextmanager
from copy import copy
from datetime import datetime
from functools import partial
from itertools import chain, islice
from typing import Any

from pabal._base.arguments import INT32, LOG_START, items, whole
from pabal._base.display import progress_line
from pabal._base.duration import seconds
from pabal._base.notices import log_once, warn
from pabal._base.plurals import counted
from pabal._client.requests import Client
from pabal._core import OffsetSet, RecordList, list_of_rows
from pabal._protocol.positions import ALL_TIMES, bounds, times_between
from pabal._protocol.records import ArrowBatch, Record
from pabal.errors import OffsetOutOfRangeError, PabalError
from pabal.tables._options import Condition, ReadOptions, check_options
from pabal.tables._reading.bookmarks import Bookmark, checked_offsets
from pabal.tables._reading.decoding import RowDecoder
from pabal.tables._reading.newest import (
    checked_latest,
    current_offsets,
    newest_records,
    refuse_marked,
)
from pabal.tables._row import Row
from pabal.tables._search.filtering import Sieve, fields_in
from pabal.tables._search.merging import Merge, Room
from pabal.tables._search.reader import Reader, Window
from pabal.tables._source import Source
from pabal.tables._topic_config import TopicConfig
lazy from pabal._rows.unwrapping import Unwrapper
lazy from pabal.tables._reading.change_notices import log_altered_columns, log_limits
lazy from pabal.tables._reading.unchanged_values import History, UnchangedValues
lazy from pabal.tables._search.terms import Term

_BATCH_RECORDS = 16_384
_BATCH_BYTES = 16 << 20


class Scan:
    """The records that a read's options select. The first pass fixes their offsets.

    Unlike a search, it raises an error if a partition cannot be read.

    Attributes
    ----------
    fields : set of str
        The names that the filter or the chosen columns ask for.
    columns : set of str or None
        The fields that the result has; None for all.
    ranges : dict of int to range
        The offsets in each partition.
    offsets : OffsetSet or None
        The offsets within `ranges` that an earlier pass has selected, such as the newest of each
        key. None means all of them.
    limit : int or None
        The maximum number of rows. Records that are filtered out or skipped do not count.
    rest : dict of int to int
        For each partition, the offset at which a later read continues. `commit` stores these.
    is_sequential : bool
        Whether a pass reads one partition after the other, even if there is a limit.
    judges_names : bool
        Whether a name in the filter that no record has is an error.
    """

    def __init__(
        self,
        topic: str,
        login: Mapping[str, Any],
        where: Condition,
        options: ReadOptions,
        admin: Callable[[], Client],
    ) -> None:
        if isinstance(where, int):
            raise TypeError(f"where must be a filter such as 'cups > 2': use limit={where}")
        check_options(options, ReadOptions)
        self.topic = topic
        self.options = options
        self.source = Source(TopicConfig(admin, topic))
        self.where: Condition | Term = where
        self.fields = fields_in(None if callable(where) else where)
        self.columns: set[str] | None = None
        self.ranges: dict[int, range] = {}
        self.offsets: OffsetSet | None = None
        self.rest: dict[int, int] = {}
        self.is_sequential = False
        self.judges_names = True
        self.shows_progress = True
        self._skips = options.get("on_error") == "skip"
        self._login = login
        self._admin = admin
        self.bookmark = bookmark = Bookmark(topic, admin, options, where)
        self._partitions = _partitions(options)
        self._latest = checked_latest(options.get("latest", False))
        self._unchanged: UnchangedValues | None = None
        self._lacks_deletes = False  # True if the pass for ``latest`` has found no delete.
        self._timeout = seconds(options.get("timeout", 30.0), "timeout")
        limit, since, until = options.get("limit"), options.get("since"), options.get("until")
        self.limit = None if limit is None else whole(limit, "limit")
        self._firsts = checked_offsets(since, "since") if isinstance(since, Mapping) else {}
        self._stops = checked_offsets(until, "until") if isinstance(until, Mapping) else None
        self._bounds = bounds(*(None if isinstance(at, Mapping) else at for at in (since, until)))
        self._times = ALL_TIMES if bookmark.is_used else times_between(*self._bounds)
        if bookmark.is_used and isinstance(self._bounds[1], datetime):
            raise ValueError(
                "until cannot be a time with group or positions, because the next read would miss "
                "the later records in between: pass an offset or a limit"
            )

    def decoder(self) -> RowDecoder:
        """Return a new decoder for the records."""
        decoder = RowDecoder(self.options, self.topic, self.fields)
        decoder.source = self.source
        return decoder

    def rows(self, *, backwards: bool = False) -> Generator[Row]:
        """Yield the decoded records: by offset within a partition, by timestamp between them."""
        if backwards and self.bookmark.is_used:
            raise TypeError("tail() takes neither group nor positions: use read() or head()")
        decoder, self.rest = self.decoder(), {}
        with self._chosen(is_merged=True, backwards=backwards) as lists:
            rows = decoder.rows_in(lists)
            test = self.where if callable(self.where) else None
            yield from islice(filter(test, rows), self.limit)
        stops = {partition: span.stop for partition, span in self.ranges.items()}
        self.rest = stops if rows.has_ended else self.rest | rows.positions
        decoder.misfits.report()

    def listed_rows(self, *, backwards: bool = False) -> list[Row]:
        """Return all `rows`, with less work for the garbage collector than `list` would cause."""
        return list_of_rows(self.rows(backwards=backwards))

    def records(self, *, backwards: bool = False) -> Generator[Record]:
        """Yield the undecoded records. The caller applies `limit` and a callable filter."""
        with self._chosen(is_merged=True, backwards=backwards) as lists:
            yield from chain.from_iterable(lists)

    def lists(self) -> Generator[RecordList]:
        """Yield undecoded records in lists, as they arrive. Only each partition is in order."""
        with self._chosen() as lists:
            yield from lists

    def batches(self, decoder: RowDecoder, kept: Callable[[], int]) -> Generator[ArrowBatch]:
        """Yield the records as Arrow batches. Those of each partition are in order.

        The caller may still drop records that it cannot convert. ``kept`` returns how many rows it
        has so far, and only these count towards the limit.
        """

        def room() -> int:
            left = _BATCH_RECORDS if self.limit is None else self.limit - kept()
            return min(_BATCH_RECORDS, left)

        pending, self.rest = RecordList(), {}
        # With a limit, the partitions are merged by timestamp, so that a frame has the same records
        # as `rows`. Without one, all records are read anyway, and the merge is skipped.
        is_merged = self.limit is not None and not self.is_sequential
        with self._chosen(is_merged=is_merged) as lists:
            while room():
                while len(pending) < room() and pending.size_bytes < _BATCH_BYTES:
                    if (more := next(lists, None)) is None:
                        break
                    pending.extend(more)
                if not (batch := pending.take(room())):
                    self.rest = {partition: span.stop for partition, span in self.ranges.items()}
                    return
                for partition, run in batch.by_partition().items() if is_merged else ():
                    self.rest[partition] = run.last().offset + 1
                if callable(test := self.where):
                    rows = map(decoder.row, batch)
                    batch = batch.select([bool(row and test(row)) for row in rows])
                if batch:
                    yield batch.to_arrow()

    def count(self) -> int:
        """Return the number of selected records.

        They have to be read, because compaction and transactions leave offsets without a record.
        """
        # A filter would judge a value in another format than the topic's, which `rows` refuses.
        has_format = self.fields and self.decoder().value_format
        if callable(self.where) or self.options.get("on_error", "raise") != "raise" or has_format:
            return sum(1 for _ in self.rows())
        self.columns = set()
        count = 0
        with self._chosen() as lists:
            for records in lists:
                count += len(records)
                if self.limit is not None and count >= self.limit:
                    return self.limit
        return count

    def commit(self) -> None:
        """Store where the last pass has ended, for the options ``group`` and ``positions``.

        Call this only once the result is complete, so that a failed read is repeated.
        """
        self.bookmark.store(self.rest)

    def locate(self) -> None:
        """Look up `ranges` without reading any record."""
        with self._reading(Sieve()):
            pass

    def within(self, ranges: dict[int, range]) -> Scan:
        """Return a scan of other offsets, without ``latest`` and the limit."""
        scan = copy(self)
        scan.ranges, scan.offsets, scan.limit, scan._latest = ranges, None, None, False
        scan._unchanged = None
        return scan

    def newest(self, count: int) -> list[Record]:
        """Return the newest records of the whole topic, ignoring the bounds and the filter."""
        options = ReadOptions(timeout=self._timeout)
        if self.options.get("unwrap"):
            registry = self.options.get("registry")
            options |= {"unwrap": True, "registry": registry, "on_error": "skip"}
        whole_topic = Scan(self.topic, self._login, None, options, self._admin)
        with closing(whole_topic.records(backwards=True)) as records:
            return list(islice(records, count))

    @contextmanager
    def _chosen(
        self, *, is_merged: bool = False, backwards: bool = False
    ) -> Iterator[Iterator[RecordList]]:
        """Provide the matches of one pass. Afterwards, raise an error if the filter has failed."""
        decoder = self.decoder()
        sieve = decoder.sieve(None if callable(self.where) else self.where)
        if self._latest and self.offsets is None:
            self.offsets = self._latest_offsets()
        if self._unchanged:
            sieve.rewrite(self._unchanged)
        if decoder.unwraps:
            sieve.rewrite(partial(self._unwrapped, decoder))
        lists = self._pass(sieve, self.offsets, is_merged=is_merged, backwards=backwards)
        with closing(lists):
            yield lists
            # A limit may have stopped the reader before the first record that has a name.
            while self.judges_names and sieve.absent_names() and next(lists, None) is not None:
                pass
        sieve.check_records(skips=self._skips)
        if self.judges_names:
            sieve.check_names()
        self._warn(*sieve.findings().notes)
        decoder.misfits.report()

    def _unwrapped(self, decoder: RowDecoder, stored: RecordList) -> RecordList:
        records = decoder.unwrapper(stored)
        if records and (first := records.first()).value is not None:
            log_limits(first, lacks_deletes=self._lacks_deletes)
        return records

    def _latest_offsets(self) -> OffsetSet:
        decoder = self.decoder()

        def read() -> Generator[RecordList]:
            sieve = decoder.sieve(None, ignores_names=True)
            if decoder.unwraps and self.options.get("key") is not None:
                sieve.rewrite(Unwrapper(decoder.registry), returns_stored=True)
            return self._pass(sieve, None)

        unwrap = Unwrapper(decoder.registry, is_requested=decoder.unwraps)
        newest = newest_records(read, decoder, unwrap)
        offsets = current_offsets(
            newest, self.topic, self.source.partition_count, self._oldest, self._latest
        )
        if unwrap.has_kept_marks:
            with closing(self._pass(Sieve(), offsets)) as current:
                refuse_marked(current, decoder)
        self._lacks_deletes = not newest.has_deletes
        if self.columns != set() or self.where is not None:
            self._restore_values(newest.histories(offsets), decoder)
            log_altered_columns(self.topic, newest.column_lists(), self._used_columns())
        return offsets

    def _oldest(self, count: int) -> Iterator[Record]:
        starts = {at: span[: count // len(self.ranges) + 1] for at, span in self.ranges.items()}
        return chain.from_iterable(self.within(starts)._pass(Sieve(), None))

    def _restore_values(self, histories: list[History], decoder: RowDecoder) -> None:
        if not histories:
            return
        if decoder.ignores_envelopes or (decoder.has_deserializer("value") and not decoder.unwraps):
            log_once(f"some updates in {self.topic} omit large values: unwrap=True restores them")
            return
        self._unchanged = UnchangedValues(histories, partial(self._pass, Sieve()), decoder.registry)
        self._warn(*self._unchanged.notes(self._used_columns()))

    def _used_columns(self) -> set[str] | None:
        """Return the columns that the result or the filter uses; None for all."""
        if self.columns is None or callable(self.where):
            return None
        used = self.columns | self.fields
        return None if used & {"payload", "after"} else used  # These contain all columns.

    def _pass(
        self,
        sieve: Sieve,
        offsets: OffsetSet | None,
        *,
        is_merged: bool = False,
        backwards: bool = False,
    ) -> Generator[RecordList]:
        sieve.restrict(self._times, offsets)
        with self._reading(sieve) as (reader, advance):
            ranges = self.ranges
            self.rest = {partition: span.start for partition, span in ranges.items()}
            if offsets is not None:
                ranges = {index: range(*ends) for index, ends in offsets.extents().items()}
            if is_merged:
                merge = Merge(reader, ranges, Room(math.inf, math.inf), backwards=backwards)
                for records in merge.lists():
                    advance(merge.fraction())
                    yield records
            else:
                windows = [Window(index, at.start, at.stop) for index, at in ranges.items() if at]
                total = sum(map(len, ranges.values()))
                with closing(reader.read(windows, is_sequential=self.is_sequential)) as polls:
                    for sifted, _ in polls:
                        advance(reader.passed_count / total)
                        yield from (run.records for run in sifted)
        if offsets and (lost := len(offsets) - sieve.admitted_count):
            self._warn(f"lost {counted(lost, 'record')} to compaction or retention: read again")

    @contextmanager
    def _reading(self, sieve: Sieve) -> Iterator[tuple[Reader, Callable[[float], None]]]:
        """Yield a connected reader, and a function to call after each poll.

        The function takes the fraction that has been read. It shows the progress, and raises an
        error if a partition cannot be read, or the filter cannot judge a record.
        """
        level = self.options.get("isolation_level", "read_committed")
        settings = dict(self._login)
        servers = settings.pop("bootstrap_servers")
        reader = Reader(servers, self.topic, sieve, level, self._timeout, settings)

        def advance(share: float) -> None:
            if reader.problems:
                partition, reason = min(reader.problems.items())
                raise PabalError(f"cannot read {self.topic}-{partition}: {reason}")
            sieve.check_records(skips=self._skips)
            if self.shows_progress:
                show(share, f"reading {self.topic}")

        with reader, progress_line() as show:
            partitions = reader.connect(self._partitions, [*self._firsts, *(self._stops or ())])
            reader.await_leaders(partitions)
            self.source.topic_id = reader.topic_id
            self.source.partition_count = reader.partition_count
            self.ranges = self.ranges or self._ranges(reader, partitions)
            advance(0)
            try:
                yield reader, advance
            finally:
                if not reader.problems:
                    self._warn(*reader.notes())

    def _ranges(self, reader: Reader, partitions: list[int]) -> dict[int, range]:
        firsts = self._firsts | self.bookmark.load(partitions)
        ends = reader.ends(partitions)
        ranges = reader.ranges(ends, *self._bounds)
        log_starts = reader.offsets(firsts.keys() & ranges.keys(), LOG_START)
        for partition, span in ranges.items():
            first, log_start = firsts.get(partition, span.start), log_starts.get(partition, 0)
            if first > reader.high_watermarks[partition]:
                raise OffsetOutOfRangeError(
                    f"cannot continue {self.topic}-{partition} at offset {first}, because it ends "
                    f"at {ends[partition]}: if the topic was created again, begin with new offsets"
                )
            if first < log_start:
                self._warn(
                    f"offsets {first} to {log_start - 1} of partition {partition} were deleted"
                )
            first = max(first, log_start)
            stop = span.stop if self._stops is None else self._stops.get(partition, 0)
            ranges[partition] = range(first, max(first, min(stop, span.stop)))
        return ranges

    def _warn(self, *notes: str) -> None:
        for note in notes:
            warn(f"reading {self.topic}: {note}")


def _partitions(options: ReadOptions) -> list[int] | None:
    single, several = options.get("partition"), options.get("partitions")
    if single is not None and several is not None:
        raise TypeError("give either partition or partitions")
    if several is not None:
        return sorted({whole(at, "a partition", 0, INT32) for at in items(several, "partitions")})
    return None if single is None else [whole(single, "partition", 0, INT32)]
