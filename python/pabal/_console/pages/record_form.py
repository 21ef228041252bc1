"""The form that sends a new record, or an edited copy."""

from collections.abc import Mapping

from pabal._client.dead_letters.headers import last_letter_in
from pabal._console.actions.records import send_record
from pabal._console.markup.elements import Child, tag
from pabal._console.markup.forms import choice, field, form, has_right
from pabal._console.markup.parts import empty
from pabal._console.markup.record_fields import SPELLINGS, has_damaged_name, headers_of, lines_of
from pabal._console.markup.record_views import MOST_SHOWN
from pabal._console.page_request import Visit
from pabal._console.readings.conventions import Draft, usual_drafts
from pabal._console.readings.rights import Right
from pabal._protocol.records import Record
from pabal.tables._search.decoding import Part
from pabal.tables._search.merging import size_of

__all__ = ["record_form"]


def record_form(
    visit: Visit,
    topic: str,
    original: Record | None = None,
    drafts: Mapping[Part, Draft] | None = None,
) -> Child:
    """Return the form, if the user may send. A dead letter's copy goes where its record was."""
    letter = None if original is None else last_letter_in(original)
    origin = letter.origin if letter and letter.is_copy else None
    topic = origin.topic if origin else topic
    writing = Right("write", "topics", (topic,))
    if not (send_record.is_allowed(visit.source) and has_right(visit, writing)):
        return None
    drafts = drafts or visit.peek(usual_drafts, topic).value or {}
    (key_as, key), (value_as, value) = drafts.get("key", Draft()), drafts.get("value", Draft())
    headers, partition = "", ""
    if original is not None:
        if size_of(original) > MOST_SHOWN:
            return empty("It is too large to edit here. Export it, and use pabal produce.")
        own = letter.headers if letter and origin else original.headers
        headers, partition = lines_of(own), str((origin or original).partition)
        if headers_of(headers) != own or has_damaged_name(own):
            return empty("It has a header whose name cannot be edited as text.")
    line_count = min(headers.count("\n") + 2, 8)
    fields = [
        original is not None and field("Topic", "topic", topic, required=True),
        field("Partition", "partition", partition, placeholder="by key", inputmode="numeric"),
        tag("div", field("Key", "key", key, placeholder="none"), class_="grow"),
        choice("Key as", "key_as", _spellings(visit, key_as), key_as),
        choice(
            "Value as",
            "value_as",
            _spellings(visit, value_as) | {"null": "Null (tombstone)"},
            value_as,
        ),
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


def _spellings(visit: Visit, chosen: str) -> dict[str, str]:
    spellings = SPELLINGS | (
        {"schema": "JSON for the latest schema"} if visit.source.registry else {}
    )
    spellings.setdefault(chosen, f"JSON for {chosen}")
    return spellings
