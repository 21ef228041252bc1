"""The form that sends a new record, or an edited copy."""

from __future__ import annotations

from pabal.console.actions.records import send_record
from pabal.console.markup.elements import Child, tag
from pabal.console.markup.forms import choice, field, form
from pabal.console.markup.parts import empty
from pabal.console.markup.record_fields import (
    SPELLINGS,
    field_of,
    has_damaged_name,
    headers_of,
    lines_of,
)
from pabal.console.markup.record_views import MOST_SHOWN
from pabal.console.page_request import Visit
from pabal.records import Record
from pabal.search.merging import size_of

__all__ = ["record_form"]


def record_form(visit: Visit, topic: str, original: Record | None = None) -> Child:
    """Return the form; nothing if the console is read-only."""
    if not send_record.is_allowed(visit.source):
        return None
    key_as, key, value_as, value, headers, partition = "text", "", "text", "", "", ""
    if original is not None:
        if size_of(original) > MOST_SHOWN:
            return empty("It is too large to edit here. Export it, and use pabal produce.")
        headers, partition = lines_of(original.headers), str(original.partition)
        if headers_of(headers) != original.headers or has_damaged_name(original.headers):
            return empty("It has a header whose name cannot be edited as text.")
        if original.key is not None:
            key_as, key = field_of(original.key)
        value_as, value = field_of(original.value, keep="\n\t")
    line_count = min(headers.count("\n") + 2, 8)
    fields = [
        original is not None and field("Topic", "topic", topic, required=True),
        field("Partition", "partition", partition, placeholder="by key", inputmode="numeric"),
        tag("div", field("Key", "key", key, placeholder="none"), class_="grow"),
        choice("Key as", "key_as", SPELLINGS, key_as),
        choice("Value as", "value_as", {**SPELLINGS, "null": "Null (tombstone)"}, value_as),
        field("Value", "value", value, lines=6),
        field(
            "Headers, one on each line",
            "headers",
            headers,
            lines=line_count,
            placeholder="name: value",
        ),
    ]
    given = {"topic": topic} if original is None else {}
    return form(visit, "Send", send_record, fields, **given)
