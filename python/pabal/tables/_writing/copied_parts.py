"""Decides which keys and values of copied rows keep their bytes or their schemas."""

from pabal._protocol.records import Record
from pabal._rows.changes import Headers
from pabal._rows.registry_formats import PARTS, SCHEMA_IDS, Part, framed
from pabal.tables._reading.decoding import Original
from pabal.tables._row import Row
from pabal.tables._writing.topic_schemas import Registry, TopicSchemas

__all__ = ["kept_parts"]


def kept_parts(
    row: Row | Record, schemas: TopicSchemas, source: Registry | None
) -> tuple[dict[Part, bytes | None], Headers]:
    """Return the parts that need no serializer, and those of the row's headers that still hold.

    ``source`` is the registry of undecoded records, if it is known. Rows know their own.
    """
    kept: dict[Part, bytes | None] = {}
    headers: Headers = row.headers
    original = Original.of(row)
    if original is None and not (source or schemas.has_registry):
        return kept, headers
    for part in PARTS:
        data = None if part in schemas.chosen else _kept(row, original, part, schemas, source)
        if data is not None:
            kept[part] = data
        if (original or data is not None) and data != getattr(original or row, part):
            headers = [header for header in headers if header[0] != SCHEMA_IDS[part]]
    return kept, headers


def _kept(
    row: Row | Record,
    original: Original | None,
    part: Part,
    schemas: TopicSchemas,
    source: Registry | None,
) -> bytes | None:
    stored: bytes | None = getattr(original or row, part)
    if getattr(row, part) is None or not isinstance(stored, bytes):
        return None
    is_changed = False
    if original and isinstance(row, Row):
        source = original.decoder.registry_of(part)
        is_changed = not original.is_shown_by(row, part)
        if not (is_changed or original.decoder.shows_all(original, part)):
            return None
    frame = framed(original or row, part)
    if not (frame and frame[0]):
        return None if is_changed or not original or schemas.serializer(part) else stored
    old_id, data, prefix_bytes = frame
    if is_changed:
        shown = getattr(row, part)
        if isinstance(shown, bytes) or schemas.serializer(part):
            return None
        if source is None or (new_id := schemas.own_id(source, row.topic, part, old_id)) is None:
            raise ValueError(
                f"its {part} has changed, and its schema is unknown: pass {part}_serializer="
            )
        return schemas.encoded(part, new_id, shown)
    if source is None or not schemas.is_foreign(source):
        return stored
    new_id = schemas.own_id(source, row.topic, part, old_id)
    return stored if new_id is None else b"\0" + new_id.to_bytes(4, "big") + data[prefix_bytes:]
