"""Reads a record as a change of a row.

Each record may be a plain JSON object, a change record of pabal or an envelope of Debezium, with or
without JsonConverter's schema around it.
"""

from __future__ import annotations

import base64
import re
from collections.abc import Container, Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Any

from pabal._rows import changes
from pabal._rows.changes import OPERATIONS, Change, Row
from pabal._rows.connect_json import UNAVAILABLE as UNAVAILABLE
from pabal._rows.connect_json import (
    DEBEZIUM_FIELDS,
    UNAVAILABLE_NUMBERS,
    Schema,
    field_types,
    fields_of,
    has_schema,
    plain_value,
    type_of,
)
from pabal._rows.json_values import from_json, spelled, to_text
from pabal._rows.layout import Layout, layout_of

UNAVAILABLE_BYTES = base64.b64encode(UNAVAILABLE.encode()).decode()
_UNAVAILABLE_UUID = "b68a35a7-17ad-35b3-af2a-ae46edb4545a"
# Debezium sends one of these for a large value that an update did not change, by its type.
PLACEHOLDERS = (
    *(UNAVAILABLE, UNAVAILABLE_BYTES, UNAVAILABLE_NUMBERS),
    *([UNAVAILABLE], [UNAVAILABLE_BYTES], [_UNAVAILABLE_UUID]),
    *({UNAVAILABLE: UNAVAILABLE}, to_text({UNAVAILABLE: UNAVAILABLE})),  # For hstore.
)
# Only a record with one of these may have a placeholder.
_TRACES = [text.encode() for text in (UNAVAILABLE, UNAVAILABLE_BYTES, _UNAVAILABLE_UUID, "[95,")]
_PLACEHOLDER = re.compile(b"|".join(map(re.escape, _TRACES)))
DELETED = "__deleted"  # The field in which ExtractNewRecordState marks a delete.
CONNECTOR_HEADER = "__debezium.context.connectorName"  # Of newer versions.
_DEBEZIUM_OPERATIONS = {"r": "snapshot", "c": "insert", "u": "update", "d": "delete"}


class NotARow(ValueError):
    """The value of a record is JSON, but not an object."""


def decode(
    key: bytes | None,
    value: bytes | None,
    headers: Iterable[tuple[str, bytes | None]] = (),
    *,
    lazy_key: bool = False,
    reads_iso: bool = False,
) -> Change:
    """Return the change in a record, or raise a `ValueError` that says why there is none.

    With ``lazy_key``, only the key of a delete is read. With ``reads_iso``, Debezium's ISO times
    in the value are times instead of text.

    Examples
    --------
    >>> change = decode(b'{"id":1}', b'{"op":"c","source":{},"before":null,"after":{"id":1}}')
    >>> change.operation, change.row
    ('insert', {'id': 1})
    """
    document = None if value is None else from_json(value, "the value")
    named = dict(headers)
    layout = layout_of(named)
    try:
        change = _change(document, named, layout.type_names, reads_iso)
        change.layout = layout
        row = change.row if layout.columns and not layout.is_complete else None
        if row and not layout.columns.keys() <= row.keys():
            # A function of a program may have dropped fields from a value that kept its headers.
            change.types = {name: kind for name, kind in change.types.items() if name in row}
        if change.operation is None or change.envelope:
            if change.row and _PLACEHOLDER.search(value or b""):
                _drop_placeholders(change, change.row)
        if (names := layout.row_key) is not None:
            row = change.before if change.row is None else change.row
            change.row_key = list(names) if set(names) <= set(row or ()) else None
        if key is not None and not (lazy_key and change.row is not None):
            _add_key(change, key, layout)
    except (LookupError, TypeError, AttributeError, ArithmeticError, RecursionError) as error:
        raise ValueError(f"the record does not match its schema: {error!r}") from None
    if change.row is None:
        change.is_bare_tombstone = change.operation is None
        change.operation = "delete"
    return change


def apply_delete_mark(change: Change) -> bool:
    """Remove the field `DELETED`, and delete the row if it is true. Return whether it was there.

    This is not part of `decode`, because archives keep the marked rows.
    """
    if not change.row or (mark := to_text(change.row.get(DELETED))) not in ("true", "false"):
        return False
    del change.row[DELETED]
    change.types = {name: kind for name, kind in change.types.items() if name != DELETED}
    if mark == "true":
        change.operation, change.before, change.row = "delete", change.row, None
        change.unchanged = ()
    return True


def is_marked_delete(value: bytes | None, headers: changes.Headers) -> bool:
    """Return whether a value is certainly a row that Debezium has marked as deleted."""
    with suppress(ValueError):  # The reader reports a malformed value.
        if value and DELETED.encode() in value and is_from_connect(from_json(value), headers):
            change = decode(None, value, headers)
            return change.operation is None and apply_delete_mark(change) and change.row is None
    return False


def _as_row(document: object) -> Row | None:
    if document is None or isinstance(document, dict):
        return document
    raise NotARow(f"expected a JSON object, not {type(document).__name__}")


def restore_variants(row: Row, declared: Mapping[str, str], written: Mapping[str, str]) -> None:
    """Parse the columns of the type variant, which a format with a schema holds as text."""
    for name, kind in declared.items():
        is_text = isinstance(row.get(name), str) and row[name]
        # After a change of its type, a column is a union, which is read as a variant.
        if kind == "variant" and written.get(name) in ("text", "json", "variant") and is_text:
            row[name] = from_json(row[name], f"column {name}")


def _change(
    document: Any, headers: Mapping[str, bytes | None], declared: Mapping[str, str], reads_iso: bool
) -> Change:
    if (operation := headers.get(changes.OPERATION)) not in OPERATIONS:
        operation = None  # Other producers have headers of this name too.
    if type(document) is dict and "payload" not in document and "op" not in document:
        change = Change(document)  # It lacks a field of each envelope.
    else:
        # A table may have the columns of an envelope.
        is_bare = not has_schema(document) or "payload" in declared and not document["schema"]
        is_own = operation and is_bare
        change = Change(_as_row(document)) if is_own else _foreign_record(document, reads_iso)
    if declared and not change.envelope:
        if change.row and change.types:
            restore_variants(change.row, declared, change.types)
        change.types = {**change.types, **declared} if change.types else declared
    if operation:
        change.operation = operation.decode()
    if (operation or declared) and (before := headers.get(changes.BEFORE)):
        change.before = _as_row(from_json(before, "the header before"))
    if (operation or declared) and changes.UNCHANGED in headers:
        change.unchanged = changes.names_in(headers, changes.UNCHANGED)
        for name in change.unchanged:
            if change.row and change.row.get(name) is None:
                change.row.pop(name, None)
    return change


def markers(columns: Container[str], is_foreign: bool) -> list[bytes]:
    """Return texts without which a JSON object of these columns is nothing but a row.

    ``is_foreign`` says that it may lack the header of an operation.
    """
    found = [b'"schema"'] if "payload" in columns else []
    if is_foreign:
        found += _TRACES
        found += [b'"before"', b'"after"'] if "op" in columns and "source" in columns else []
    return found


def is_debezium(document: object) -> bool:
    """Return whether a document is Debezium's envelope."""
    return (
        isinstance(document, dict)
        and isinstance(document.get("op"), str)
        and isinstance(document.get("source"), dict)
        and ("before" in document or "after" in document)
    )


def is_envelope(fields: Iterable[str]) -> bool:
    """Return whether these names include those of JsonConverter's or of Debezium's envelope."""
    names = set(fields)
    return names >= {"schema", "payload"} or names >= DEBEZIUM_FIELDS


def is_from_connect(document: Any, headers: Iterable[tuple[str, bytes | None]]) -> bool:
    """Return whether a record is from Kafka Connect or Debezium, and not only shaped like that."""
    if CONNECTOR_HEADER in dict(headers):
        return True
    if has_schema(document) and (document["schema"] or {}).get("type") == "struct":
        with suppress(LookupError, TypeError):  # Debezium's mark is text, unlike a table's own.
            return bool(fields_of(document["schema"])[DELETED]["type"] == "string")
        return True
    if is_debezium(document):
        return "connector" in document["source"]
    row = document if isinstance(document, dict) else {}
    return any(value in PLACEHOLDERS for value in row.values())


def is_from_source(document: Any, headers: Mapping[str, bytes | None]) -> bool:
    """Return whether a database source of pabal has written a record, in either format."""
    if is_debezium(document) and document["source"].get("version") == changes.DEBEZIUM_VERSION:
        return True
    return changes.POSITION in headers


def table_of(document: Any, headers: Mapping[str, bytes | None]) -> str:
    """Return the table that a change record or Debezium's envelope is from; empty if unknown."""
    if is_debezium(document):
        parts = (document["source"].get(name) for name in ("db", "schema", "table"))
        return ".".join(str(part) for part in parts if part)
    return (headers.get(changes.TABLE) or b"").decode(errors="replace")


def _foreign_record(document: object, reads_iso: bool) -> Change:
    payload, schema = unwrapped(document, reads_iso)
    change = Change(_as_row(payload), had_schema=payload is not document)
    if is_debezium(payload):
        if payload["op"] not in _DEBEZIUM_OPERATIONS:
            raise ValueError(f"Debezium's operation {payload['op']!r} is not a change of a row")
        change.operation = _DEBEZIUM_OPERATIONS[payload["op"]]
        change.envelope = payload
        change.row = _as_row(payload.get("after"))
        change.before = _as_row(payload.get("before"))
        if change.row is None and change.operation != "delete":
            raise ValueError(f"Debezium's {change.operation} has no row in the field after")
        schema = fields_of(schema).get("after", {})
    if schema:
        change.types = field_types(schema, reads_iso)
    return change


def _drop_placeholders(change: Change, row: Row) -> None:
    for name in [name for name, value in row.items() if value in PLACEHOLDERS]:
        change.unchanged = [*change.unchanged, name]
        del row[name]


def _add_key(change: Change, key: bytes, layout: Layout) -> None:
    try:
        # Other keys stay text: parsing would turn the keys 1.0 and 1.00 into the same number.
        document = from_json(key, "the key") if key[:1] in (b"{", b'"') else key.decode()
    except ValueError:
        document = key_text(key)
    change.key, schema = unwrapped(document)
    if schema and isinstance(change.key, dict):
        change.types = {**field_types(schema), **change.types}
    elif schema:
        change.key_type = type_of(schema)
    if layout.is_table:
        change.key = _named_key(change, key, list(layout.key), bool(schema))


def _named_key(change: Change, data: bytes, names: Sequence[str], had_schema: bool) -> Row:
    """Return the columns of a key that is an object, an array, or the bare value of one column."""
    if change.key_fields().keys() == set(names):
        return {name: change.key[name] for name in names}
    if len(names) > 1:
        values = from_json(change.key if had_schema else data, "the key")
        if not isinstance(values, list) or len(values) != len(names):
            raise ValueError(f"the key does not have the columns {', '.join(names)}")
        return dict(zip(names, values, strict=True))
    text = to_text(change.key) if had_schema else key_text(data)
    if text == changes.NULL_KEY and (change.row or {}).get(names[0]) is None:
        return {names[0]: None}
    kind = change.types.get(names[0], "text")
    if kind == "bytes":
        return {names[0]: (change.row or {}).get(names[0], spelled(data))}
    if kind in ("text", "uuid", "date", "time") or kind.startswith("decimal") and kind[-1] != "]":
        return {names[0]: text}
    try:
        return {names[0]: from_json(text)}
    except ValueError:
        return {names[0]: text}


def key_text(key: bytes) -> str:
    """Return a key as text, with escapes for bytes that are not UTF-8."""
    return key.decode(errors="backslashreplace")


def unwrapped(document: Any, reads_iso: bool = False) -> tuple[Any, Schema]:
    """Return the payload and the schema of JsonConverter's envelope, and other data as it is."""
    if not has_schema(document):
        return document, {}
    schema = document["schema"] or {}
    return plain_value(document["payload"], schema, reads_iso), schema
