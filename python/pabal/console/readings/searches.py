"""The searches of a console. One runs while its page is open; the last results are kept."""

from __future__ import annotations

import re
import threading
from collections import deque
from collections.abc import Generator, Mapping
from contextlib import closing
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any, NamedTuple

from pabal._base import real_time
from pabal.console.markup.elements import Element
from pabal.console.markup.record_views import FORMATS, view_of
from pabal.console.source import TIMEOUT, Source
from pabal.console.watch import Reading, progressive
from pabal.errors import PabalError
from pabal.records import Record
from pabal.reset import parse_place
from pabal.search import Report, Search
from pabal.search.decoding import Decoder
from pabal.search.language import parse
from pabal.search.merging import size_of
from pabal.search.terms import paths_in

__all__ = ["ORDERS", "Query", "Results", "Row", "Searches", "decoder_of", "records_at", "results"]


ORDERS = {"": "Newest first", "oldest": "Oldest first", "live": "Follow live"}
PAGE_COUNT = 50

_PAGE_BYTES = 16 << 20
_KEPT_COUNT = 8
_MOST_FIELDS = 3
_INTERVAL = 0.2  # Seconds between two results of a running search.


class Query(NamedTuple):
    """The parameters of a page's address. ``run`` tells a new search from an earlier one."""

    topic: str
    where: str = ""
    key: str = ""
    partition: str = ""
    start: str = ""
    order: str = ""
    format: str = ""
    committed: str = ""
    rest: str = ""
    run: str = ""

    def options(self) -> dict[str, Any]:
        """Return the arguments of `Search` that differ from its defaults."""
        if self.order not in ORDERS or self.format not in FORMATS:
            raise ValueError("the address has an unknown order or format: press Search")
        if not re.fullmatch(r"[\d\s,]*", self.partition):
            raise ValueError(f"invalid partitions {self.partition!r}: expected numbers like 0, 3")
        options = {
            "key": self.key or None,
            "partitions": [int(one) for one in re.findall(r"\d+", self.partition)] or None,
            "start": self._start(),
            "order": self.order or None,
            "isolation_level": "read_committed" if self.committed else None,
        }
        return {name: value for name, value in options.items() if value is not None}

    def _start(self) -> int | datetime | timedelta | dict[int, int] | None:
        if self.rest:
            return {int(one): int(at) for one, at in re.findall(r"(\d+)-(\d+)", self.rest)}
        if not self.start.strip():
            return None
        try:
            if isinstance(place := parse_place(self.start.strip()), int | datetime | timedelta):
                return place
        except ValueError:
            pass
        raise ValueError(
            f"invalid start {self.start!r}: expected an offset, a time like 2026-11-21 10:00, "
            "or a duration before now like PT1H"
        )

    @staticmethod
    def rest_text(offsets: Mapping[int, int]) -> str:
        """Return the parameter ``rest`` that continues at these offsets."""
        return "_".join(f"{partition}-{offset}" for partition, offset in offsets.items())


class Row(NamedTuple):
    """A record with the beginnings of its key, its value, and the fields that the filter reads."""

    record: Record
    key: Element
    value: Element
    fields: list[Element]
    problem: str


@dataclass(frozen=True)
class Results:
    """What a search has found so far. Its id is its start, in microseconds since 1970."""

    id: int
    query: Query
    paths: list[tuple[str, ...]]  # Of the fields in each row.
    rows: tuple[Row, ...]
    report: Report


class Searches:
    """Lets actions reach a search, and spares a viewer who comes back a second one."""

    def __init__(self, _: Source) -> None:
        self.sent_count = 0  # Records that the console has sent.
        self._lock = threading.Lock()  # Guards _kept.
        self._kept: dict[int, tuple[Search, Results]] = {}

    def note(self, running: Search, latest: Results) -> None:
        """Keep the latest results of a search."""
        with self._lock:
            self._kept.pop(latest.id, None)
            self._kept[latest.id] = running, latest
            ended = [one for one, (_, kept) in self._kept.items() if kept.report.ending]
            for one in ended[:-_KEPT_COUNT]:
                del self._kept[one]

    def forget(self, search_id: int) -> None:
        """Drop a search that was interrupted."""
        with self._lock:
            self._kept.pop(search_id, None)

    def ended(self, query: Query) -> Results | None:
        """Return the results of the same press of the button."""
        with self._lock:
            kept = [one for _, one in self._kept.values() if one.report.ending]
        return next((one for one in kept if query.run and one.query == query), None)

    def find(self, search_id: int) -> tuple[Search, Results]:
        """Return a search by its id."""
        with self._lock:
            if search_id not in self._kept:
                raise PabalError("these results are no longer kept: press Search again")
            return self._kept[search_id]


def decoder_of(source: Source) -> Decoder | None:
    """Return a new decoder, if the console has a registry."""
    return None if source.registry is None else Decoder(source.registry)


def records_at(
    source: Source, topic: str, partition: int, offset: int, **options: Any
) -> list[Record]:
    """Return the records of a partition from an offset on, or raise an error."""
    running = Search(
        topic=topic, start={partition: offset}, timeout=TIMEOUT, **source.connection, **options
    )
    found = list(running)
    if running.report.problems:
        raise PabalError(running.report.notes[0])
    return found


@progressive
def results(reading: Reading, query: Query, _version: int) -> Generator[Results, None, None]:
    """A page of matches; of a live search, the latest ones. A new version searches again."""
    source, searches = reading.source, reading.source.kept(Searches)
    if earlier := searches.ended(query):
        yield earlier
        return
    is_live = query.order == "live"
    running = Search(
        topic=query.topic,
        where=query.where if query.where.strip() else None,
        limit=None if is_live else PAGE_COUNT,
        max_bytes=None if is_live else _PAGE_BYTES,
        registry=source.registry,
        timeout=TIMEOUT,
        **query.options(),
        **source.connection,
    )
    search_id = int(real_time.since_1970() * 1e6)
    decoder = decoder_of(source)
    paths = paths_in(parse(query.where))[:_MOST_FIELDS] if query.where.strip() else []
    fresh: deque[Record] = deque(maxlen=PAGE_COUNT)
    rows: deque[Row] = deque()

    def so_far() -> Results:
        rows.extend(_row(record, query.format, decoder, paths) for record in fresh)
        fresh.clear()
        size = sum(size_of(row.record) for row in rows)
        while is_live and len(rows) > 1 and (len(rows) > PAGE_COUNT or size > _PAGE_BYTES):
            size -= size_of(rows.popleft().record)
        latest = Results(
            search_id, query, paths, tuple(reversed(rows) if is_live else rows), running.report
        )
        searches.note(running, latest)
        return latest

    due = real_time.monotonic() + _INTERVAL / 2
    try:
        with closing(running.steps()) as steps:
            for record in steps:
                if record is not None:
                    fresh.append(record)
                if real_time.monotonic() >= due:
                    yield so_far()
                    due = real_time.monotonic() + _INTERVAL
    except BaseException:
        searches.forget(search_id)
        raise
    yield so_far()


def _row(record: Record, wanted: str, decoder: Decoder | None, paths: list[tuple[str, ...]]) -> Row:
    key = view_of(record, "key", "hex" if wanted == "hex" else "", decoder)
    value = view_of(record, "value", wanted, decoder)
    line = value.line(240, null="tombstone")
    return Row(record, key.line(60), line, value.fields(paths), value.problem)
