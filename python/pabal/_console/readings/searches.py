"""The searches of a console. One runs while its page is open; the last results are kept."""

import threading
from collections import deque
from collections.abc import Generator
from contextlib import closing
from dataclasses import dataclass, replace
from typing import Any, NamedTuple

from pabal._base import real_time
from pabal._console.markup.elements import Element
from pabal._console.markup.record_columns import Fields, fields_of
from pabal._console.markup.record_views import view_of
from pabal._console.page_request import Screen
from pabal._console.readings.envelopes import Lens
from pabal._console.readings.extents import Extent, extent_of
from pabal._console.readings.query import Query
from pabal._console.source import TIMEOUT, Source
from pabal._console.watch import Reading, progressive
from pabal._protocol.records import Record
from pabal.errors import PabalError
from pabal.tables._search.merging import size_of
from pabal.tables._search.report import Report
from pabal.tables._search.topic_search import Search

__all__ = ["Results", "Row", "Searches", "all_matches", "records_at", "results"]

PAGE_COUNT = 50

_PAGE_BYTES = 16 << 20
_EXPORT_BYTES, _EXPORT_COUNT, _EXPORT_SECONDS = 64 << 20, 200_000, 60.0
_KEPT_COUNT = 16
_INTERVAL = 0.2  # Seconds between two results of a running search.


class Row(NamedTuple):
    """A record with the beginnings of its key, its value, and its fields."""

    record: Record
    key: Element
    value: Element
    fields: Fields
    problem: str
    is_rewritten: bool  # By the `Lens`.
    is_delete: bool


@dataclass(frozen=True)
class Results:
    """What a search has found so far. Its id is its start, in microseconds since 1970."""

    id: int
    query: Query
    screen: Screen
    extent: Extent  # Of the topic when the search began.
    rows: tuple[Row, ...]
    report: Report
    is_outdated: bool = False  # The topic has changed since.


class Searches:
    """Lets actions reach a search, and spares a viewer who comes back a second one."""

    def __init__(self, _: Source) -> None:
        self.change_count = 0  # How often the console has sent or deleted records.
        self._lock = threading.Lock()  # Guards _kept.
        self._kept: dict[int, tuple[Search, Results]] = {}

    def note(self, running: Search, latest: Results) -> None:
        """Keep the latest results of a search."""
        with self._lock:
            self._kept.pop(latest.id, None)
            self._kept[latest.id] = running, latest
            ended = [one for one, (_, kept) in self._kept.items() if kept.report.ending]
            # A screen that follows its topic must not push out the results of the others.
            own = [one for one in ended if self._kept[one][1].screen == latest.screen]
            for one in {*ended[:-_KEPT_COUNT], *own[: -_KEPT_COUNT // 4]}:
                del self._kept[one]

    def forget(self, search_id: int) -> None:
        """Drop a search that was interrupted."""
        with self._lock:
            self._kept.pop(search_id, None)

    def ended(self, query: Query, screen: Screen) -> Results | None:
        """Return the results of the same press of the button."""
        with self._lock:
            kept = [
                one for _, one in self._kept.values() if one.report.ending and one.screen == screen
            ]
        return next((one for one in kept if query.run and one.query == query), None)

    def find(self, search_id: int) -> tuple[Search, Results]:
        """Return a search by its id."""
        with self._lock:
            if search_id not in self._kept:
                raise PabalError("these results are no longer kept: press Search again")
            return self._kept[search_id]


def records_at(
    source: Source, topic: str, partition: int, offset: int, **options: Any
) -> list[Record]:
    """Return the records of a partition from an offset on, or raise an error.

    The user has named the offset, so the record may also be of an aborted or open transaction.
    """
    running = Search(
        topic=topic,
        start={partition: offset},
        isolation_level="read_uncommitted",
        timeout=TIMEOUT,
        **source.connection,
        **options,
    )
    found = list(running)
    if running.report.problems:
        raise PabalError(running.report.notes[0])
    return found


def all_matches(source: Source, shown: Results) -> tuple[list[Record], str]:
    """Return the matches of all pages, the oldest first, and a clause about missing ones."""
    query, report = shown.query, shown.report
    records = [row.record for row in shown.rows]
    if query.order == "live":
        is_cut = report.match_count > len(records)
        return records[::-1], f", the latest of {report.match_count:,}" * is_cut
    if query.rest or not report.is_complete:
        running = _new_search(source, query._replace(rest=""), _EXPORT_COUNT, _EXPORT_BYTES)
        records, deadline = [], real_time.monotonic() + _EXPORT_SECONDS
        for record in running.steps():
            if record is not None:
                records.append(record)
            elif real_time.monotonic() > deadline:
                running.cancel()
        report = running.report
    lack = ""
    if report.ending != "end":
        lack = f", only the {query.order or 'newest'}; pabal consume can save all"
    elif not report.is_complete:
        lack = ", but some records could not be searched"
    return records if query.order == "oldest" else records[::-1], lack


def _new_search(
    source: Source, query: Query, limit: int | None = None, max_bytes: int | None = None
) -> Search:
    lens = Lens(query.topic, source.registry, query.changes)
    return Search(
        topic=query.topic,
        **(lens.search_options(query.condition) if query.condition or query.key else {}),
        limit=limit,
        max_bytes=max_bytes,
        registry=source.registry,
        timeout=TIMEOUT,
        **query.options(),
        **source.connection,
    )


@progressive(every=2.0)
def results(reading: Reading, query: Query, screen: Screen, _version: int) -> Generator[Results]:
    """A page of matches; of a live search, the latest ones. A new version searches again.

    When the topic changes, the page follows it or says that it is outdated.
    """
    searches, extent = reading.source.kept(Searches), extent_of(reading, query.topic)
    shown: Results | None = reading.last.value or searches.ended(query, screen)
    is_stale = reading.is_stale(extent)
    if shown is None or shown.report.ending is None:
        yield from _search(reading, query, screen, extent)
    elif _follows(shown):
        yield from _repeated(reading, shown, extent) if is_stale else [shown]
    else:
        yield replace(shown, is_outdated=extent.differs_from(shown.extent))


def _follows(shown: Results) -> bool:
    is_short = shown.report.is_complete and shown.report.read_count < PAGE_COUNT
    is_held = shown.query.run or shown.report.ending == "cancelled"
    return not is_held and (shown.screen.follows or is_short)


def _repeated(reading: Reading, shown: Results, extent: Extent) -> Generator[Results]:
    """The earlier rows stay until the search has ended."""
    shown = replace(shown, is_outdated=extent.differs_from(shown.extent))
    with closing(_search(reading, shown.query, shown.screen, extent)) as steps:
        for latest in steps:
            yield latest if latest.report.ending else shown


def _search(reading: Reading, query: Query, screen: Screen, extent: Extent) -> Generator[Results]:
    source, searches = reading.source, reading.source.kept(Searches)
    is_live = query.order == "live"
    room = {} if is_live else {"limit": PAGE_COUNT, "max_bytes": _PAGE_BYTES}
    running = _new_search(source, query, **room)
    search_id = int(real_time.since_1970() * 1e6)
    lens, wanted = Lens(query.topic, source.registry, query.changes), query.fields()
    fresh: deque[Record] = deque(maxlen=PAGE_COUNT)
    rows: deque[Row] = deque()

    def so_far() -> Results:
        rows.extend(_row(record, query, lens, wanted) for record in fresh)
        fresh.clear()
        size = sum(size_of(row.record) for row in rows)
        while is_live and len(rows) > 1 and (len(rows) > PAGE_COUNT or size > _PAGE_BYTES):
            size -= size_of(rows.popleft().record)
        latest = Results(
            search_id,
            query,
            screen,
            extent,
            tuple(reversed(rows) if is_live else rows),
            running.report,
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
    if _follows(last := so_far()):
        reading.fetched_bytes = last.report.read_bytes
    yield last


def _row(record: Record, query: Query, lens: Lens, wanted: list[str]) -> Row:
    is_hex = query.format == "hex"  # It is about the bytes that are stored.
    shown = record if is_hex else lens.shown(record)
    is_rewritten = (shown.key, shown.value) != (record.key, record.value)
    is_json = shown.value != record.value and query.format != "text"  # Whatever it was stored as.
    key = view_of(shown, "key", "hex" if is_hex else "", lens.decoder)
    value = view_of(shown, "value", "" if is_json else query.format, lens.decoder)
    null = "tombstone" if record.value is None else "deleted"
    with_others = not query.columns and query.format not in ("text", "json", "hex")
    fields = fields_of(value, wanted, with_others=with_others)
    lines = key.line(120), value.line(240, null=null)
    return Row(record, *lines, fields, value.problem, is_rewritten, value.data is None)
