"""One read of a topic: the offsets that its options choose, and the records at these offsets."""

from __future__ import annotations

import math
from collections.abc import Callable, Generator, Iterator, Mapping
from contextlib import closing, contextmanager
from datetime import datetime
from functools import partial
from itertools import islice
from typing import Any

from pabal._base.arguments import INT32, LOG_START, flag, items, whole
from pabal._base.duration import seconds
from pabal._base.notices import warn
from pabal._base.positions import Bound, bounds, offsets_at, times_between
from pabal._base.real_time import attempts, monotonic
from pabal.consumer import Consumer
from pabal.display import progress_line
from pabal.errors import PabalError
from pabal.records import ArrowBatch, Record
from pabal.search.filtering import Sieve, Sifted
from pabal.search.merging import Merge, Room
from pabal.search.reader import Reader, Window
from pabal.tables.decoding import RowDecoder
from pabal.tables.key_choice import sieve_for
from pabal.tables.options import Condition, ReadOptions, check_options
from pabal.tables.row import Row

_BATCH_RECORDS = 16_384
_LIKE_A_TIME = 10**9  # Seconds since 1970 are larger.


class Scan:
    """The chosen records. Their offsets are fixed by the first pass, so that others can follow.

    Unlike a search, it raises an error if a partition cannot be read.

    Attributes
    ----------
    ranges : dict of int to range
        The offsets in each partition.
    times : range
        The timestamps. Within a partition, they need not be in order.
    limit : int or None
        The most rows. Skipped records do not count.
    needs_records : bool
        Whether the options ask for more than `ranges` and `times`.
    """

    def __init__(
        self, topic: str, login: Mapping[str, Any], where: Condition, options: ReadOptions
    ) -> None:
        if isinstance(where, int):
            raise TypeError(f"where must be a filter such as 'cups > 2': use limit={where}")
        check_options(options, ReadOptions)
        self.topic = topic
        self.options = options
        self.ranges: dict[int, range] = {}
        self.shows_progress = True
        self._login = login
        self._where = None if callable(where) else where
        self._test = where if callable(where) else None
        self._places: set[tuple[int, int]] | None = None
        self._partitions = _partitions(options)
        self._is_latest = flag(options.get("latest", False), "latest")
        self._timeout = seconds(options.get("timeout", 30.0), "timeout")
        limit = options.get("limit")
        self.limit = None if limit is None else whole(limit, "limit")
        since, until = bounds(options.get("since"), options.get("until"))
        self._since: Bound = "earliest" if since is None else since
        self._until: Bound = "latest" if until is None else until
        self.times = times_between(since, until)
        choices = (where, options.get("key"), limit)
        self.needs_records = self._is_latest or any(one is not None for one in choices)

    def restrict(self, places: set[tuple[int, int]]) -> None:
        """Keep only some of the chosen records, given as pairs of partition and offset."""
        self._places, self.needs_records = places, True

    def rows(self, *, backwards: bool = False) -> Generator[Row, None, None]:
        """Yield the decoded records: by offset within a partition, by timestamp between them."""
        decoder = RowDecoder(self.options)
        with closing(self._records(decoder, backwards)) as records:
            yield from islice(decoder.rows(records), self.limit)
        decoder.misfits.report()

    def records(self, decoder: RowDecoder | None = None) -> Generator[Record, None, None]:
        """Yield the records undecoded, and beyond `limit`, since the caller may skip some."""
        return self._records(decoder or RowDecoder(self.options), False)

    def newest(self, count: int) -> list[Record]:
        """Return the last records of the whole topic, whatever the options choose."""
        whole_topic = Scan(self.topic, self._login, None, {"timeout": self._timeout})
        with closing(whole_topic._merged(Sieve(), backwards=True)) as records:
            return list(islice(records, count))

    def count(self) -> int:
        """Return the number of records. Offsets cannot tell it, since some have no record."""
        if self._places is not None and self.limit is None:
            return len(self._places)
        may_skip = self.options.get("on_error", "raise") != "raise"
        if self._is_latest or self._test or self.limit is not None or may_skip:
            return sum(1 for _ in self.rows())
        return sum(len(run.records) for runs in self._polls(self._sieve()) for run in runs)

    def batches(self) -> Generator[ArrowBatch, None, None]:
        """Yield all records in `ranges`, and maybe some that follow them."""
        sieve = _BatchSieve()
        with closing(self._polls(sieve)) as polls:
            for _ in polls:
                if sieve.batches:
                    yield sieve.batches.pop()

    def locate(self) -> None:
        """Fix `ranges` without reading."""
        with self._reading(Sieve()):
            pass

    def _records(self, decoder: RowDecoder, backwards: bool) -> Generator[Record, None, None]:
        with closing(self._sifted(decoder, backwards)) as records:
            for record in records:
                place = record.partition, record.offset
                if self._places is not None and place not in self._places:
                    continue
                if self._test is None or ((row := decoder.row(record)) and self._test(row)):
                    yield record

    def _sifted(self, decoder: RowDecoder, backwards: bool) -> Generator[Record, None, None]:
        if not self._is_latest:
            yield from self._merged(self._sieve(), backwards)
            return
        sieve = self._sieve()
        newest: dict[bytes, Record] = {}
        for record in self._merged(sieve_for(None, self.options, self.times), False):
            if record.key is None:
                reason = "is null, so latest=True cannot tell which record it replaces"
                decoder.misfits.add(self.topic, record.partition, record.offset, "key", reason)
                continue
            newest.pop(record.key, None)
            if record.value is not None:
                newest[record.key] = record
        matches = list(filter(sieve.matches, newest.values()))
        self._warn(sieve.findings()[2])
        yield from reversed(matches) if backwards else matches

    def _sieve(self) -> Sieve:
        return sieve_for(self._where, self.options, self.times)

    def _merged(self, sieve: Sieve, backwards: bool) -> Generator[Record, None, None]:
        with self._reading(sieve) as (reader, advance):
            merge = Merge(reader, self.ranges, Room(math.inf, math.inf), backwards=backwards)
            for record in merge:
                if record is None:
                    advance(merge.fraction())
                else:
                    yield record

    def _polls(self, sieve: Sieve) -> Generator[list[Sifted], None, None]:
        with self._reading(sieve) as (reader, advance):
            windows = [Window(one, at.start, at.stop) for one, at in self.ranges.items() if at]
            total = sum(map(len, self.ranges.values()))
            with closing(reader.read(windows)) as polls:
                for sifted, _ in polls:
                    advance(1 - sum(one.stop - one.position for one in windows) / total)
                    yield sifted

    @contextmanager
    def _reading(self, sieve: Sieve) -> Iterator[tuple[Reader, Callable[[float], None]]]:
        """Yield a reader, and a function to call with the share that is read after each poll."""
        level = self.options.get("isolation_level", "read_committed")
        settings = dict(self._login)
        servers = settings.pop("bootstrap_servers")
        reader = Reader(servers, self.topic, sieve, level, self._timeout, settings)

        def advance(share: float) -> None:
            if reader.problems:
                partition, reason = min(reader.problems.items())
                raise PabalError(f"cannot read {self.topic}-{partition}: {reason}")
            if self.shows_progress:
                show(share, f"reading {self.topic}")

        with reader, progress_line() as show:
            reader.connect()
            partitions = self._await_leaders(reader)
            self.ranges = self.ranges or self._ranges(reader, partitions)
            advance(0)
            try:
                yield reader, advance
            finally:
                if not reader.problems:
                    self._warn([*reader.notes(), *sieve.findings()[2]])

    def _await_leaders(self, reader: Reader) -> list[int]:
        """Return the chosen partitions, once an election that is under way has ended."""
        existing = reader.partitions()
        chosen = existing if self._partitions is None else self._partitions
        if missing := set(chosen).difference(existing):
            raise ValueError(
                f"{self.topic} has no partition {min(missing)}; it has {len(existing)}"
            )
        for _ in attempts(monotonic() + self._timeout):
            if all(map(reader.has_leader, chosen)):
                break
            reader.partitions()
        return chosen

    def _ranges(self, reader: Reader, partitions: list[int]) -> dict[int, range]:
        ends = reader.ends(partitions)
        for place in (self._since, self._until):
            if isinstance(place, int) and place > max([_LIKE_A_TIME, *ends.values()]):
                self._warn([f"{place} is taken for an offset; pass a datetime for a time"])
        starts = reader.offsets(ends, LOG_START)
        look_up = partial(reader.offsets, starts)
        until: Bound = "latest" if isinstance(self._until, datetime) else self._until
        firsts = offsets_at(self._since, starts, ends, look_up)
        stops = offsets_at(until, starts, ends, look_up)
        return {one: range(firsts[one], stops[one]) for one in sorted(firsts)}

    def _warn(self, notes: list[str]) -> None:
        for note in notes:
            warn(f"reading {self.topic}: {note}")


class _BatchSieve(Sieve):
    """Keeps the last poll in Arrow's format, without an object for each record."""

    def __init__(self) -> None:
        super().__init__()
        self.batches: list[ArrowBatch] = []

    def poll(self, consumer: Consumer, timeout: float, stops: dict[int, int]) -> list[Sifted]:
        if not (batch := consumer.poll_arrow(timeout, _BATCH_RECORDS)):
            return []
        self.batches.append(batch)
        _, partition, _, time, _, _ = batch.head(1)[0]
        return [Sifted(partition, time, time, [])]  # The reader must see that records arrive.


def _partitions(options: ReadOptions) -> list[int] | None:
    one, several = options.get("partition"), options.get("partitions")
    if one is not None and several is not None:
        raise TypeError("give either partition or partitions")
    if several is not None:
        return sorted({whole(at, "a partition", 0, INT32) for at in items(several, "partitions")})
    return None if one is None else [whole(one, "partition", 0, INT32)]
