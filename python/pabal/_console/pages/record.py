"""One record in full."""

from collections.abc import Mapping
from dataclasses import dataclass
from itertools import accumulate

from pabal._base.display import size_text
from pabal._console.actions.records import download_record, resend_record, why_no_resend
from pabal._console.markup.elements import Child, Element, tag
from pabal._console.markup.forms import button, copy_button, folded
from pabal._console.markup.parts import NOTHING, empty, link, muted, notice, time_text
from pabal._console.markup.record_views import (
    FORMATS,
    MOST_SHOWN,
    View,
    marked,
    view_of,
    view_of_bytes,
)
from pabal._console.page_request import Visit, address
from pabal._console.pages.frame import Page, topic_page
from pabal._console.pages.record_form import record_form
from pabal._console.readings.conventions import Draft, draft_of
from pabal._console.readings.envelopes import Lens
from pabal._console.readings.extents import extent_of
from pabal._console.readings.searches import records_at
from pabal._console.source import Source
from pabal._console.watch import Reading, subject
from pabal._protocol.records import Record
from pabal.tables._search.decoding import Part

__all__ = ["record_page", "timestamp_text"]

_MOST_HEADERS = 200
_HEADER_LENGTH = 4000


@dataclass(frozen=True)
class _Place:
    """What is at an offset, and the offsets of the records around it."""

    before: int | None
    after: int | None
    record: Record | None
    parts: Mapping[Part, tuple[View, Element]]
    drafts: Mapping[Part, Draft]
    row: Element | None  # Of a value in an envelope.


@subject(every=2.0)
def place(reading: Reading, topic: str, partition: int, offset: int, wanted: str) -> _Place:
    """The record at an offset."""
    extent = extent_of(reading, topic)
    # Records far from it change neither the record nor its neighbours.
    near = [min(max(one - offset, -1), 3) for one in extent.spans.get(partition, ())]
    basis = extent.topic.id, near
    return reading.renewed(basis, lambda: _read(reading.source, topic, partition, offset, wanted))


def _read(source: Source, topic: str, partition: int, offset: int, wanted: str) -> _Place:
    later = records_at(source, topic, partition, offset, order="oldest", limit=2)
    earlier = records_at(source, topic, partition, offset - 1, limit=1) if offset else []
    record = later.pop(0) if later and later[0].offset == offset else None
    views: dict[Part, View] = {}
    row = None
    if record is not None:
        lens = Lens(topic, source.registry)
        views["key"] = view_of(record, "key", "hex" if wanted == "hex" else "", lens.decoder)
        views["value"] = view_of(record, "value", wanted, lens.decoder)
        change = record if wanted else lens.shown(record)
        if change.value not in (None, record.value):
            row = view_of_bytes(change.value).block()
    return _Place(
        earlier[0].offset if earlier else None,
        later[0].offset if later else None,
        record,
        {part: (view, view.block()) for part, view in views.items()},
        {part: draft_of(source, part, getattr(record, part), view) for part, view in views.items()},
        row,
    )


def timestamp_text(milliseconds: int) -> str:
    """Return a record's time; those of the oldest format have none."""
    if milliseconds < 0:
        return NOTHING
    text = time_text(milliseconds // 1000)
    return f"{milliseconds} ms" if "since" in text else f"{text}.{milliseconds % 1000:03}"


def record_page(visit: Visit, topic: str, partition: str, offset: str) -> Page:
    """The record's place, value, key and headers, and a form to send it again."""

    def read() -> _Place:
        if not (partition.isdecimal() and offset.isdecimal()):
            raise ValueError("the partition and the offset in the address must be numbers")
        wanted = visit.query.get("format", "")
        if wanted not in FORMATS:
            raise ValueError(f"there is no format {wanted!r}")
        return visit.get(place, topic, int(partition), int(offset), wanted)

    visit.interval = 2.0  # A record does not change.
    found: list[_Place] = []

    def summary() -> Child:
        found.append(read())
        return _summary(visit, f"Partition {partition}, offset {offset}", found[0])

    first = visit.panel("", summary, kind="record")
    if not found or (record := found[0].record) is None:
        return topic_page(topic, first)
    editor = folded("Edit and send again", record_form(visit, topic, record, found[0].drafts))
    return topic_page(
        topic,
        first,
        found[0].row is not None and visit.panel("Row", lambda: found[0].row, kind="record"),
        visit.panel("", lambda: _part(visit, record, "value", found[0]), kind="record main"),
        visit.panel(
            "",
            lambda: [_part(visit, record, "key", found[0]), _headers(record)],
            kind="record side",
        ),
        editor is not None and visit.panel("", lambda: editor, kind="record"),
    )


def _where(record: Record) -> dict[str, object]:
    return {"topic": record.topic, "partition": record.partition, "offset": record.offset}


def _heading(title: str, *beside: Child, tools: Child = None) -> Child:
    return tag(
        "div", tag("h2", title), beside, tag("div", tools, class_="row"), class_="row status"
    )


def _summary(visit: Visit, title: str, found: _Place) -> Child:
    neighbours = [
        link(name, address(*visit.segments[:-1], offset, **visit.query))
        for name, offset in (("Previous", found.before), ("Next", found.after))
        if offset is not None
    ]
    pager = bool(neighbours) and tag("nav", neighbours, class_="pager", aria_label="Other records")
    if (record := found.record) is None:
        reason = "It was deleted or compacted, is a transaction's marker, or is not written yet."
        return [_heading(title, tools=pager), empty(f"There is no record at this offset. {reason}")]
    setter = "broker" if record.timestamp_type == "append" else "producer"
    refusal = why_no_resend(record)
    tools = [
        pager,
        button(visit, "Export", download_record, part="record", **_where(record)),
        not refusal and button(visit, "Send again", resend_record, **_where(record)),
    ]
    time = muted(f"{timestamp_text(record.timestamp)}, set by the {setter}")
    return [_heading(title, time, tools=tools), refusal and notice("info", f"This {refusal}.")]


def _part(visit: Visit, record: Record, part: Part, found: _Place) -> Child:
    view, block = found.parts[part]
    data = getattr(record, part)
    if data is None:
        null = "Null: this record is a tombstone." if part == "value" else "None."
        return [_heading(part.title()), empty(null)]
    is_cut = len(view.data or b"") > MOST_SHOWN
    text = None if is_cut or view.kind == "hex" else _as_text(view.data or b"")
    tools = [
        part == "value" and _formats(visit),
        bool(text) and tag("span", copy_button("Copy", text or ""), class_="button"),
        bool(data) and button(visit, "Download", download_record, part=part, **_where(record)),
    ]
    return [
        _heading(part.title(), muted(f"{view.label}, {size_text(len(data))}"), tools=tools),
        bool(view.problem) and notice("warn", view.problem),
        is_cut and notice("info", "Only the first 64 KiB are shown. The download has all."),
        block if view.data else empty("Empty."),
    ]


def _as_text(data: bytes) -> str | None:
    try:
        return data.decode()
    except UnicodeDecodeError:
        return None


def _formats(visit: Visit) -> Child:
    chosen = visit.query.get("format", "")
    links = (
        tag("a", FORMATS[one], href=visit.here(format=one), aria_current=one == chosen and "true")
        for one in dict.fromkeys(["", chosen, "text", "hex"])
    )
    return tag("nav", links, class_="formats", aria_label="Format")


def _headers(record: Record) -> Child:
    headers = record.headers
    sizes = accumulate(len(value or b"") for _, value in headers[:_MOST_HEADERS])
    shown = headers[: 1 + sum(size < MOST_SHOWN for size in sizes)]
    pairs = (
        tag(
            "div",
            tag("dt", marked(name[:200]), len(name) > 200 and "…"),
            tag("dd", view_of_bytes(value).line(_HEADER_LENGTH)),
        )
        for name, value in shown
    )
    return [
        _heading("Headers"),
        tag("dl", pairs, class_="facts") if headers else empty("None."),
        len(shown) < len(headers) and muted(f"The export has all {len(headers):,} headers."),
    ]
