"""Chooses the deserializer for each key and value, and handles the records that are refused."""

import copy
from collections.abc import Callable, Iterable, Iterator, Set
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Any, Literal, NamedTuple

from pabal._base.arguments import flag
from pabal._base.notices import warn
from pabal._base.plurals import counted
from pabal._client.serializing.serializers import (
    FORMATS,
    Deserializer,
    RegistryUnavailableError,
    SerializationError,
    deserializer_of,
)
from pabal._core import RecordList, RowIterator
from pabal._protocol.records import Record
from pabal._rows.changes import Headers
from pabal._rows.inference import type_of
from pabal._rows.json_values import ExactNumber, from_json
from pabal._rows.layout import IS_TEXT
from pabal._rows.registry_formats import PARTS, SCHEMA_IDS, Decoder, Encoded, Part, framed
from pabal.tables._options import ReadOptions, WaitOptions
from pabal.tables._row import Row
from pabal.tables._row_headers import RowHeaders
from pabal.tables._search.filtering import Sieve
from pabal.tables._source import Source
lazy from pabal._rows.avro_defaults import AvroDefaults
lazy from pabal._rows.protobuf_types import message_fields
lazy from pabal._rows.unwrapping import Unwrapper
lazy from pabal.registry._client import (
    RegistryClient,
    RegistryError,
    client_of,
    latest_schema,
    urls_of,
)
lazy from pabal.registry._schemas.schema_ids import registry_of
lazy from pabal.registry._schemas.serializers import is_lossless
lazy from pabal.tables._expressions.expr import Expr
lazy from pabal.tables._search.key_choice import KeySieve
lazy from pabal.tables._search.terms import Term

_REGISTRY_SECONDS = 2.0
_BINARY_FORMATS = {"AVRO": "Avro", "PROTOBUF": "Protobuf"}
_JSON_STARTS = tuple("{[-0123456789tf \t\r\n\N{BYTE ORDER MARK}")
_OF_FORMATS = [deserializer for _, deserializer in FORMATS.values()]


class Misfits:
    """Raises for a record that does not fit, or counts it if the caller has chosen to skip it."""

    def __init__(self, on_error: str) -> None:
        if on_error not in ("raise", "skip"):
            raise ValueError(f"on_error must be 'raise' or 'skip', not {on_error!r}")
        self.skips = on_error == "skip"
        self._count = 0
        self.first = ""

    def add(self, topic: str, partition: int, offset: int, part: Part, reason: str) -> None:
        """Refuse one record."""
        hint = "" if self.skips else '; on_error="skip" leaves such records out'
        error = SerializationError(topic, part, reason + hint, partition, offset)
        if not self.skips:
            raise error
        self._count += 1
        self.first = self.first or str(error)

    def clear(self) -> None:
        """Forget the skipped records, which are about to be read again."""
        self._count, self.first = 0, ""

    def report(self) -> None:
        """Warn of the skipped records."""
        if self._count:
            warn(f"skipped {counted(self._count, 'record', commas=True)}; the first: {self.first}")


class RowDecoder:
    """Decodes records with the caller's deserializers, by their schemas, or as JSON or text.

    ``fields`` are the names that the reader asks for, which old Avro records get defaults for.
    """

    def __init__(
        self, options: ReadOptions | WaitOptions, topic: str = "", fields: Set[str] = frozenset()
    ) -> None:
        self.topic = topic
        self.fields = fields
        self.source: Source | None = None  # Each row gets it, for a later copy.
        self._key = options.get("key")
        self.unwraps = flag(options.get("unwrap", False), "unwrap")
        self.ignores_envelopes = "unwrap" in options and not self.unwraps
        self.misfits = Misfits(options.get("on_error", "raise"))
        self._chosen: dict[Part, Deserializer | None] = {
            "key": deserializer_of(options.get("key_deserializer"), "key_deserializer"),
            "value": deserializer_of(options.get("value_deserializer"), "value_deserializer"),
        }
        registry = options.get("registry")
        self._schemas = None if registry is None else Decoder(registry, topic)
        self.registry = registry
        self.has_registry = registry is not None

    def has_deserializer(self, part: Part) -> bool:
        """Return whether the caller has chosen a deserializer for the key or the value."""
        return self._chosen[part] is not None

    def registry_of(self, part: Part) -> str | RegistryClient | None:
        """Return the registry whose ids the keys or the values have, if one is known."""
        return registry_of(self._chosen[part]) or self.registry

    @cached_property
    def value_format(self) -> str | None:
        """Avro or Protobuf, if the topic's schema demands that of every value."""
        if self.registry is None or not self.topic or self.unwraps or self._chosen["value"]:
            return None
        with suppress(RegistryError, RegistryUnavailableError):  # Reading JSON needs no registry.
            registry = client_of(self.registry, _REGISTRY_SECONDS)
            if schema := latest_schema(registry, f"{self.topic}-value"):
                return _BINARY_FORMATS.get(schema.schema_type)
        return None

    def sieve(self, where: str | Expr | Term | None, *, ignores_names: bool = False) -> Sieve:
        """Return the sieve for a filter and the option ``key``, which finds what the rows show."""
        given = where, self.registry, self.topic, self._chosen
        if self._key is None:
            return Sieve(*given)
        return KeySieve(self._key, *given, ignores_names=ignores_names, needs_registry=True)

    @cached_property
    def unwrapper(self) -> Unwrapper:
        """The step for ``unwrap=True``, whose malformed records are misfits."""
        return Unwrapper(self.registry, self._refuse_envelope)

    def unwrapped(self, record: Record) -> Record | None:
        """Apply the option ``unwrap`` to a single record; None if it is skipped."""
        try:
            return self.unwrapper.record(record) if self.unwraps else record
        except ValueError as error:
            self._refuse_envelope(record, error)
            return None

    def _refuse_envelope(self, record: Record, error: ValueError) -> None:
        place = record.topic, record.partition, record.offset
        self.misfits.add(*place, "value", f"cannot be unwrapped: {error}")

    def rows(self, records: Iterable[Record]) -> Iterator[Row]:
        """Yield the rows of the records that are not skipped."""
        return filter(None, map(self.row, records))

    def rows_in(self, lists: Iterable[RecordList]) -> RowIterator:
        """Like `rows`. The core decodes JSON, text and known schemas, and calls `row` otherwise."""
        return self._rows_in(lists, self.row)

    def plain_rows(self, records: RecordList) -> Iterator[Row | Literal[False]]:
        """Yield the row of each record that the core decodes, and False for each other one."""
        return self._rows_in([records], lambda _: False)

    def _rows_in(
        self, lists: Iterable[RecordList], row_of: Callable[[Record], object]
    ) -> RowIterator:
        return RowIterator(
            lists,
            row_of=row_of,
            has_shortcut=not any(self._chosen.values()),
            has_plain_values=not self.value_format,
            # `_by_schema` adds the defaults of `fields`.
            avro=self._schemas.avro if self._schemas and not self.fields else {},
            protobuf=self._schemas.protobuf if self._schemas else {},
            decoder=self,
            source=self.source,
            row_class=Row,
            headers_class=RowHeaders,
            original_class=Original,
            number_class=ExactNumber,
            unusual_headers=[IS_TEXT, *((name, None) for name in SCHEMA_IDS.values())],
        )

    def row(self, record: Record) -> Row | None:
        """Return the row of a record; None if it is skipped."""
        place = record.topic, record.partition, record.offset
        part: Part = "key"
        try:
            key = self.decode(record, part)
            value = self.decode(record, part := "value")
        except ValueError as error:
            self.misfits.add(*place, part, f"cannot be deserialized: {error}")
            return None
        data = record.value
        row = Row(*place, record.timestamp, key, value, RowHeaders(record.headers))
        row._note_source(self.source, key)
        if (self.has_registry and _has_schema(record, data)) or any(self._chosen.values()):
            row._keep(Original(record.key, data, [*row.headers] or (), self))
        return row

    def decode(self, record: Encoded, part: Part) -> object:
        """Return a key or value, or raise a `ValueError` if the record is to blame."""
        schemas = None if self._chosen[part] else self._schemas
        if schemas and schemas.protobuf and (fields := schemas.known_fields(record, part)):
            return fields
        return message_fields(self.deserialize(record, part))

    def deserialize(self, record: Encoded, part: Part) -> object:
        """Like `decode`, but a Protobuf message stays one."""
        if (data := getattr(record, part)) is None:
            return None
        try:
            if deserializer := self._chosen[part]:
                return deserializer(data)
            headers = record.headers
            may_have_id = data < b"\2" or (headers and SCHEMA_IDS[part] in dict(headers))
            # Registries start at the id 1, and small binary numbers with zeros.
            if self._schemas and may_have_id and (frame := framed(record, part)) and frame[0]:
                return self._by_schema(self._schemas, frame, part)
            if part == "value" and self.value_format:
                raise ValueError(f"it is not in {self.value_format}, as the topic's schema is")
        except RegistryUnavailableError, ImportError:
            raise
        except Exception as error:  # A deserializer may raise anything.
            hint = "" if self._chosen[part] else f"; {part}_deserializer= chooses another format"
            raise ValueError(f"{str(error) or type(error).__name__}{hint}") from error
        text = text_or_bytes(data)
        if part == "key" or isinstance(text, bytes) or IS_TEXT in headers:
            return text
        return parsed(text)

    def _by_schema(self, schemas: Decoder, frame: tuple[Any, bytes, int], part: Part) -> object:
        value = schemas.deserialize(*frame)
        if self.fields and part == "value" and schemas.type_of(frame[0]) == "AVRO":
            self._defaults.plan(frame[0]).add_defaults(value)
        return value

    def shows_all(self, record: Encoded, part: Part) -> bool:
        """Return whether the deserializer, if any, neither changes nor hides a part of the data."""
        deserializer, data = self._chosen[part], getattr(record, part)
        if deserializer is None or data is None or deserializer in _OF_FORMATS:
            return True
        with suppress(ValueError):
            return is_lossless(deserializer, data) or _is_same(
                self.decode(record, part), self._plain.decode(record, part)
            )
        return False

    @cached_property
    def _plain(self) -> RowDecoder:
        return RowDecoder(ReadOptions(registry=self.registry))

    @cached_property
    def _defaults(self) -> AvroDefaults:
        assert self._schemas is not None
        return AvroDefaults(self._schemas.registry, f"{self.topic}-value", self.fields)


@dataclass(slots=True)
class Original:
    """The record of a row that a schema or a deserializer has decoded."""

    key: bytes | None
    value: bytes | None
    headers: Headers
    decoder: RowDecoder | _Pickled

    @staticmethod
    def of(row: Row | Record) -> Original | None:
        """Return the original of a row; None if it was plain text or JSON."""
        return getattr(row, "_original", None) or getattr(row.headers, "_original", None)

    def is_shown_by(self, row: Row, part: Part) -> bool:
        """Return whether the caller has left the key or the value of the row unchanged."""
        return _is_same(self.decoder.decode(self, part), getattr(row, part))

    def within(self, row: Row) -> Original:
        """Return the original without the parts and headers that the row has lost."""
        kept = self
        for part in PARTS:
            if not self.is_shown_by(row, part):
                kept = copy.copy(kept)
                assert isinstance(kept.decoder, _Pickled)  # A copy is made by `__reduce__`.
                removed: dict[str, Any] = {part: None}
                kept.decoder = kept.decoder._replace(**removed)
                frame = framed(self, part)  # The schema's id stays, to encode the part again.
                setattr(kept, part, frame and frame[1][: frame[2]])
        ids = SCHEMA_IDS.values()
        headers = [one for one in self.headers if one in list(row.headers) or one[0] in ids]
        return replace(kept, headers=headers)

    def __deepcopy__(self, memo: object) -> Original:
        return self

    def __reduce__(self) -> tuple[type, tuple[object, ...]]:
        decode, url = self.decoder.decode, urls_of(self.decoder.registry)
        partial = tuple(part for part in PARTS if not self.decoder.shows_all(self, part))
        pickled = _Pickled(url, decode(self, "key"), decode(self, "value"), partial)
        # What a deserializer has left out must not get into the pickle.
        key, value = (None if part in partial else getattr(self, part) for part in PARTS)
        return Original, (key, value, self.headers, pickled)


class _Pickled(NamedTuple):
    """What a decoder has made of one record, since a deserializer cannot be pickled."""

    registry: str | None
    key: object
    value: object
    partial: tuple[Part, ...] = ()  # The parts for which `shows_all` is false.
    fields: Set[str] = frozenset()

    def shows_all(self, _record: Encoded, part: Part) -> bool:
        return part not in self.partial

    def registry_of(self, _part: Part) -> str | None:
        return self.registry

    def has_deserializer(self, _part: Part) -> bool:
        return True

    def decode(self, _record: Encoded, part: Part) -> object:
        return getattr(self, part)


def _is_same(first: object, second: object) -> bool:
    with suppress(ValueError):  # An array has no truth value.
        is_equal = bool(first == second) and type_of(first) == type_of(second)  # 1 equals 1.0.
        return is_equal or repr(first) == repr(second)  # NaN equals nothing.
    return False


def _has_schema(record: Encoded, value: bytes | None) -> bool:
    is_usual = value and value[0] == 0 and len(value) >= 5 and not record.headers
    return bool(is_usual or framed(record, "value") or framed(record, "key"))


def text_or_bytes(data: bytes) -> str | bytes:
    """Return UTF-8 as text, unless it has a zero byte, as binary numbers do."""
    try:
        return data if 0 in data else data.decode()
    except UnicodeDecodeError:
        return data


def parsed(text: str) -> object:
    """Return the object, array, number or truth value that a text spells in JSON, or the text."""
    if text.startswith(_JSON_STARTS):
        with suppress(ValueError):
            if (value := from_json(text)) is not None and not isinstance(value, str):
                return value
    return text
