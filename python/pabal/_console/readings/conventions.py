"""How a topic's producers encode and place their records, so that the console does the same."""

from __future__ import annotations

from contextlib import suppress
from typing import NamedTuple

from pabal._client.producing.partitioners import partitions_for
from pabal._console.markup.record_fields import bytes_of, field_of
from pabal._console.markup.record_views import MOST_SHOWN, View, view_of
from pabal._console.readings.extents import extent_of
from pabal._console.readings.key_sample import take_sample
from pabal._console.readings.key_statistics import HASHES, census_of
from pabal._console.source import TIMEOUT, Source
from pabal._console.watch import EXPECTED, Reading, subject
from pabal._health.finding import named
from pabal._protocol.descriptions import TopicDescription
from pabal.errors import KafkaError
from pabal.registry._client import RegistryError
from pabal.registry._schemas.typed_json import SchemaWriter
from pabal.tables._search.decoding import Part, decoder_for
from pabal.tables._search.topic_search import newest

__all__ = ["Draft", "draft_of", "encoded", "partition_of", "usual_drafts"]

_PARTS: tuple[Part, ...] = ("key", "value")
_SAMPLE_COUNT = 5000


class Draft(NamedTuple):
    """A key or value in a form: in one of the `SPELLINGS`, ``"schema"`` or ``"schema ID"``."""

    spelling: str = "text"
    text: str = ""


def encoded(source: Source, topic: str, part: Part, draft: Draft) -> bytes | None:
    """Return the bytes of a draft. Without an id, its schema is the latest of ``TOPIC-PART``."""
    kind, _, given_id = draft.spelling.partition(" ")
    if kind != "schema":
        return bytes_of(draft.text, draft.spelling, part)
    if source.registry is None:
        raise ValueError("to send with a schema, start the console with a registry")
    schema_id = int(given_id or source.registry.version(f"{topic}-{part}").id or 0)
    try:
        return SchemaWriter(source.registry, schema_id).of_json(draft.text.replace("\r\n", "\n"))
    except ValueError as error:
        raise ValueError(f"the {part} does not fit schema {schema_id}: {error}") from None


def draft_of(source: Source, part: Part, data: bytes | None, view: View) -> Draft:
    """Return a key or value for editing: as it is shown, if that gives the same bytes again."""
    keep = "\n\t" if part == "value" else ""
    if (data is None and part == "key") or len(data or b"") > MOST_SHOWN:
        return Draft()
    if view.spelling:
        draft = Draft(view.spelling, field_of(view.data, keep)[1])
        with suppress(*EXPECTED):
            if encoded(source, "", part, draft) == data:
                return draft
    return Draft(*field_of(data, keep))


@subject(every=5.0)
def usual_drafts(reading: Reading, topic: str) -> dict[Part, Draft]:
    """Empty drafts in the spellings of the newest records, or else by the topic's subjects."""
    extent = extent_of(reading, topic)
    basis = extent.topic.id, any(span.end > span.start for span in extent.spans.values())
    return reading.renewed(basis, lambda: _usual_drafts(reading.source, topic))


def _usual_drafts(source: Source, topic: str) -> dict[Part, Draft]:
    records = newest(topic=topic, limit=5, timeout=TIMEOUT, **source.connection)
    decoder, drafts = decoder_for(topic, source.registry), {}
    for part in _PARTS:
        views = (view_of(record, part, "", decoder) for record in records)
        spelling = next((one.spelling or "text" for one in views if one.data), "")
        # A key keeps its schema: with another id, it would be another key.
        if source.registry and (not spelling or (part == "value" and "schema" in spelling)):
            with suppress(RegistryError):  # Subjects may be named after records instead.
                source.registry.version(f"{topic}-{part}")
                spelling = "schema"
        drafts[part] = Draft(spelling or "text")
    return drafts


def partition_of(source: Source, topic: TopicDescription, key: bytes) -> tuple[int | None, str]:
    """Return where a key belongs, and why. None leaves it to the default partitioner."""
    count = len(topic.partitions)
    try:
        found = census_of(take_sample(source, topic, _SAMPLE_COUNT), count)
    except KafkaError as error:
        return None, f"That is by murmur2; the topic's keys cannot be read: {error}"
    if same := next((one for one in found.keys if one.newest.key == key), None):
        others = sorted(same.partitions.keys() - {same.newest.partition})
        split = f" Earlier ones are in partition {named(others)}." if others else ""
        return same.newest.partition, f"The last record with this key is there.{split}"
    rules, is_certain = found.placement
    if not rules:
        doubt = ", although the topic's keys fit no known partitioner" if found.keys else ""
        return None, f"That is by murmur2{doubt}."
    name = rules[0].partitioner
    is_sure = is_certain and rules == ((name, count),)
    fit = "fits" if is_sure else "may not have placed all of"
    (partition,) = partitions_for([key], count, partitioner=name)
    return partition, f"That is by {HASHES[name][0]}, which {fit} the newest keys."
