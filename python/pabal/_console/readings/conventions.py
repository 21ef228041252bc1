"""How a topic's producers encode and place their records, for the form that sends one."""

from contextlib import suppress
from functools import partial
from typing import NamedTuple

from pabal._client.producing.partitioners import partition_for
from pabal._console.markup.record_fields import SPELLINGS, bytes_of, field_of
from pabal._console.markup.record_views import MOST_SHOWN, View, view_of
from pabal._console.readings.extents import extent_of
from pabal._console.source import TIMEOUT, Source
from pabal._console.watch import EXPECTED, Reading, subject
from pabal._keys.agreement import Disagreement, Intent, disagreement, given_keys
from pabal._keys.look import hasty_look
from pabal._protocol.partitions import TopicDescription
from pabal.admin._admin import client_of
from pabal.registry._client import RegistryError
from pabal.registry._schemas.typed_json import SchemaWriter
from pabal.tables._search.decoding import Part, decoder_for
from pabal.tables._search.topic_search import newest

__all__ = ["Draft", "draft_of", "encoded", "key_remark", "usual_drafts"]

_PARTS: tuple[Part, ...] = ("key", "value")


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


def key_remark(
    source: Source, topic: TopicDescription, key: bytes, *, is_text: bool, partition: int | None
) -> str:
    """Return where else a key would have gone, or raise if it clearly disagrees with its topic.

    Only text can have the wrong spelling, and only a record without a partition the wrong hash.
    """
    count = len(topic.partitions)
    intent = Intent(given_keys([key] * is_text, (), {}), is_hashed=True)
    with source.admin() as admin:
        look = partial(hasty_look, client_of(admin), source.connection, topic)
        found = disagreement(intent, topic, look) or Disagreement()
    usual = partition_for(key, count, partitioner=found.partitioner or "java")
    if partition is not None:
        found = found._replace(partitioner=None)
    if found == Disagreement():
        is_usual = partition in (None, usual) or usual is None
        return "" if is_usual else f"By its key, it would have gone to partition {usual}."
    ways, spelled = [], found.spelling(found.key) if found.spelling else key
    if found.spelling:
        kind, typed = field_of(spelled)
        ways.append(f"{typed} as Key" + f", with Key as {SPELLINGS[kind]}" * (kind != "text"))
    if name := found.partitioner:
        home = partition_for(spelled, count, partitioner=name)
        ways.append(f'{home} as Partition, which is where partitioner="{name}" puts it')
    as_typed = f"; Key as {SPELLINGS['escapes']} sends the key as it is" * bool(found.spelling)
    raise ValueError(
        f"{found.cause(topic.name)}. To write alike, enter {', and '.join(ways)}{as_typed}"
    )
