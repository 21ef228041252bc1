"""Rewrites fetched records of Debezium and JsonConverter as change records, for ``unwrap=True``.

`Unwrapper.message` defines the result, with the same decoder that stream programs and sinks use.
The core has a faster path for common records. It follows a plan that this module makes for each
schema, and leaves all other records to `Unwrapper.message`.
"""

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from enum import IntEnum
from typing import Any, NamedTuple

from pabal import _core
from pabal._base.notices import log_once
from pabal._protocol.records import Record
from pabal._rows import changes
from pabal._rows.changes import Change, Headers, Message
from pabal._rows.connect_json import (
    Schema,
    field_types,
    has_schema,
    logical_columns,
    row_schema,
)
from pabal._rows.decoding import (
    CONNECTOR_HEADER,
    DELETED,
    PLACEHOLDERS,
    apply_delete_mark,
    decode,
    is_debezium,
    is_from_connect,
    unwrapped,
)
from pabal._rows.json_values import from_json, to_json, to_text
from pabal._rows.layout import COLUMNS, TYPES, layout_of
from pabal._rows.registry_formats import SCHEMA_IDS, Part, framed
from pabal._rows.translation import Translator
from pabal.registry._client import RegistryClient, RegistryError, RegistryUnavailableError
lazy from pabal._rows.avro_plan import AvroPlan

SCHEMA_START = b'{"schema":{'  # Of the values that the converter json_with_schema writes.
_HEADERS = [COLUMNS, TYPES, changes.OPERATION, changes.UNCHANGED, SCHEMA_IDS["value"]]
_MOST_FAILURES = 10  # Binary data may start like an id, and each new one costs a request.
_MALFORMED = (ValueError, LookupError, TypeError, AttributeError, ArithmeticError, RecursionError)


class _Action(IntEnum):
    KEEP = 0
    DECLINE = 1  # Python unwraps such records.
    READ_ROW = 2
    READ_CHANGE = 3


class _Plan(NamedTuple):
    action: _Action
    logical: Sequence[tuple[str, int, int]] = ()
    columns_header: bytes = b""
    avro: _core.AvroJson | None = None
    id_bytes: int = 0


class Unwrapper:
    """Unwraps the records of one reader. Those without an envelope or a mark stay as they are.

    ``refuse`` is called for each malformed record, which is then left out. Without ``refuse``, such
    records stay unchanged, and ``note`` gets the errors of those that are JSON. ``is_requested``
    says that the user has passed ``unwrap=True``. Otherwise keys stay unchanged, and so do records
    of other producers that only look like changes.
    """

    def __init__(
        self,
        registry: str | RegistryClient | None,
        refuse: Callable[[Record, ValueError], None] | None = None,
        *,
        is_requested: bool = True,
        note: Callable[[ValueError], None] | None = None,
    ) -> None:
        self._translator = Translator(registry)
        self._refuse = refuse
        self._note = note
        self._is_requested = is_requested
        # A bound method would form a cycle through the core, which is never collected.
        planner = self._planner = _Planner(
            self._translator, is_strict=refuse is not None, is_requested=is_requested
        )
        placeholders = list(map(to_json, PLACEHOLDERS))
        self._core = _core.RecordUnwrapper(
            [*_HEADERS, CONNECTOR_HEADER],
            placeholders,
            planner.plan,
            is_requested,
            registry is not None,
        )

    @property
    def has_kept_marks(self) -> bool:
        """Whether a record has the field `DELETED`, and may be another producer's."""
        return self._planner.has_kept_marks

    def __call__(self, records: _core.RecordList) -> _core.RecordList:
        records, declined = self._core.unwrap(records)
        if not declined:
            return records
        listed, messages, is_kept = list(records), {}, [True] * len(records)
        for index in declined:
            try:
                messages[index] = self.message(listed[index])
            except ValueError as error:
                if self._refuse:
                    self._refuse(listed[index], error)
                    is_kept[index] = False
                elif self._note and (listed[index].value or b"").startswith(b"{"):
                    self._note(error)  # Other formats fail when they are decoded.
        records = replaced(records, messages)
        return records if all(is_kept) else records.select(is_kept)

    def record(self, record: Record) -> Record:
        """Return a single record unwrapped, or raise a `ValueError`."""
        return with_message(record, self.message(record))

    def message(self, record: Record) -> Message:
        """Return the key, value and headers of a change record, or raise a `ValueError`."""
        key = record.key
        with suppress(*_MALFORMED):
            if has_schema(document := from_json(key or b"")):
                payload, _ = unwrapped(document, reads_iso=True)
                key = None if payload is None else to_text(payload).encode()
        if (change := self._foreign_change(record)) is None:
            return key, record.value, record.headers
        change.key = key  # Without one, the old row has to identify a change.
        change.infer_update(change.unchanged)
        _, value, headers = change.encoded(record.headers)
        return key, value, changes.with_headers(headers, {SCHEMA_IDS["value"]: None})

    def _foreign_change(self, record: Record) -> Change | None:
        value, headers = self._translator.json_value(record.value, record.headers)
        try:
            document = from_json(value or b"")
        except ValueError:
            return None
        if not self._is_requested:
            if not self._planner.is_certain(record, document):
                return None
            if debezium_operation(document) == "d":  # MongoDB's old row is text, and so no row.
                return Change(None, operation="delete")
        if not isinstance(document, dict):
            return Change(None, operation="delete") if value == b"null" else None
        change = decode(None, value, headers, reads_iso=True)
        if change.operation is None and (apply_delete_mark(change) or change.unchanged):
            return change
        return change if change.envelope or change.had_schema else None


class _Planner:
    """Tells the core how to unwrap the records of each schema.

    Unless ``is_strict``, an error of the registry is raised only when the values are decoded.
    """

    def __init__(self, translator: Translator, *, is_strict: bool, is_requested: bool) -> None:
        self._is_requested = is_requested
        self._translator = translator
        self._ignored = () if is_strict else (OSError, RegistryError, ImportError)
        self._failure_count = 0
        self.has_kept_marks = False

    def plan(self, record: Record, part: Part, prefix: bytes) -> _Plan:
        """Return what to do with all records that have this schema and these `_HEADERS`."""
        try:
            if prefix:
                is_envelope = has_schema(document := from_json(prefix + b"null}"))
                if not (is_envelope and (self._is_requested or self.is_certain(record, document))):
                    return _Plan(_Action.KEEP)
                schema = document["schema"]
                return _plan_for(schema, part, record.headers) if schema else _Plan(_Action.DECLINE)
            if part == "key" or _is_own(record.headers):
                return _Plan(_Action.KEEP)
            if framed(record, part):
                return self._registry_plan(record)
            return self._bare_plan(record)
        except self._ignored as error:
            self._failure_count += 1
            if isinstance(error, RegistryUnavailableError) and not self._is_requested:
                raise RegistryUnavailableError(
                    f"{error}; latest=True looks for Debezium's deletes, unless unwrap=False"
                ) from error
            return _Plan(_Action.KEEP)
        except _MALFORMED:
            return _Plan(_Action.DECLINE)

    def is_certain(self, record: Record, document: Any) -> bool:
        """Return whether a record is certainly a change; note it if it only looks like one."""
        if is_from_connect(document, record.headers):
            return True
        if _is_marked(document):
            self.has_kept_marks = True
        elif _looks_like_change(document):
            log_once(
                f"some records of {record.topic} look like Debezium's, but may be another "
                "producer's: latest=True applies their deletes only with unwrap=True"
            )
        return False

    def _bare_plan(self, record: Record) -> _Plan:
        value = record.value or b""
        if self._is_requested or self.is_certain(record, document := from_json(value)):
            return _plan_for({}, "value", record.headers)
        # The plan applies to all later records with these headers. If this value contains the text
        # of a mark only by chance, the next may be a real change, so Python has to look at each.
        is_chance = (b"__de" in value or b"[95," in value) and not _looks_like_change(document)
        return _Plan(_Action.DECLINE if is_chance else _Action.KEEP)

    def _registry_plan(self, record: Record) -> _Plan:
        translator, value, frame = self._translator, record.value or b"", framed(record, "value")
        if not (frame and translator.has_schema(value, record.headers, "value")):
            return _Plan(_Action.KEEP)
        if self._failure_count >= _MOST_FAILURES:
            return _Plan(_Action.KEEP)
        if read := translator.unless_avro(value, record.headers, "value"):
            return _Plan(_Action.DECLINE if is_debezium(read[0]) else _Action.KEEP)
        schema_id, _, id_bytes = frame
        reading = translator.avro.reading_of(schema_id)
        if reading.connect_schema is None:
            return _Plan(_Action.DECLINE if DELETED in reading.names else _Action.KEEP)
        plan = _plan_for(reading.connect_schema, "value", record.headers)
        return plan._replace(avro=AvroPlan(reading.payload_schema).json, id_bytes=id_bytes)


def _plan_for(schema: Schema, part: Part, headers: Headers) -> _Plan:
    row = row_schema(schema)
    if (logical := logical_columns(row)) is None:
        return _Plan(_Action.DECLINE)
    if part == "key":
        return _Plan(_Action.READ_ROW, logical)
    types, named = field_types(row, reads_iso=True), dict(headers)
    if named.keys().isdisjoint(_HEADERS):
        if row is schema:
            types.pop(DELETED, None)
        return _Plan(_Action.READ_CHANGE, logical, changes.encode_columns(types) if types else b"")
    declared = layout_of(headers).listed
    is_exact = declared.keys() == types.keys() and "variant" not in declared.values()
    is_row = _is_own(headers) and is_exact and changes.UNCHANGED not in named
    return _Plan(_Action.READ_ROW, logical) if is_row else _Plan(_Action.DECLINE)


def _is_marked(document: Any) -> bool:
    if has_schema(document):
        return DELETED in str(document["schema"])
    return isinstance(document, dict) and DELETED in document


def _looks_like_change(document: object) -> bool:
    return document is None or _is_marked(document) or is_debezium(document) or has_schema(document)


def debezium_operation(document: Any) -> str | None:
    """Return the field ``op`` of Debezium's envelope, which may be within JsonConverter's."""
    payload = document["payload"] if has_schema(document) else document
    return payload["op"] if is_debezium(payload) else None


def _is_own(headers: Headers) -> bool:
    return dict(headers).get(changes.OPERATION) in changes.OPERATIONS


def with_message(record: Record, message: Message) -> Record:
    """Return a record with another key, value and headers."""
    key, value, headers = message
    place = {name: getattr(record, name) for name in ("partition", "offset", "timestamp")}
    return Record(record.topic, value, key=key, headers=headers, **place)


def replaced(records: _core.RecordList, messages: Mapping[int, Message]) -> _core.RecordList:
    """Return records of which those at some indexes have another key, value and headers."""
    contents = {
        index: (key, value, _core.encode_headers(headers))
        for index, (key, value, headers) in messages.items()
    }
    return _core.replace_records(records, contents)


def with_declared_columns(value: bytes | None, headers: Headers) -> bytes | None:
    """Return JsonConverter's envelope with the columns that a header declares beside its fields."""
    if not (value and value.startswith(SCHEMA_START)):
        return value
    with suppress(ValueError):  # The reader reports a malformed value.
        declared = layout_of(headers).listed
        if declared.keys() - {"schema", "payload"} and has_schema(document := from_json(value)):
            row = decode(None, value, headers).row or {}
            for name in declared.keys() & document.keys():
                log_once(f"JsonConverter's envelope hides column {name!r}: unwrap=True shows it")
            added = {name: row.get(name) for name in declared if name not in document}
            return to_json(document | added).encode()
    return value
