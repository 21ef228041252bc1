"""Turns a record of any format into one of pabal's change records."""

from collections.abc import Callable, Container
from datetime import datetime
from functools import cached_property
from types import SimpleNamespace
from typing import Any

from pabal._rows.changes import COLUMNS, Headers, Message, encode_columns, with_headers
from pabal._rows.column_types import Schema, Type
from pabal._rows.connect_json import ISO_PREFIX, with_iso_times
from pabal._rows.decoding import decode, table_of
from pabal._rows.json_values import to_json, to_text
from pabal._rows.layout import layout_of
from pabal._rows.protobuf_types import message_fields, message_type
from pabal._rows.registry_formats import SCHEMA_IDS, Decoder, Part, framed, has_schema_id
from pabal.registry._client import RegistryClient, RegistryError
lazy from pabal._rows.avro_reading import AvroReader

__all__ = ["Translator"]


class Translator:
    """Returns the key, value and headers of the change record for those of any record.

    A bad record raises a `ValueError`. The errors of the registry pass through.

    Parameters
    ----------
    registry : str or RegistryClient, optional
        The schema registry, for Avro, Protobuf and JSON Schema.
    key_deserializer : callable, optional
        From the bytes of a key to a value, dict, tuple or Protobuf message.
    row_fields, key_fields : tuple of Field, optional
        What the reader expects. Debezium's ISO times stay text unless these ask for a time.
    needed : set of str, optional
        The columns whose values the reader uses. A row that omits one is marked as an update.

    Examples
    --------
    >>> Translator()(b"7", b'{"op":"c","source":{},"before":null,"after":{"id":7}}', [])
    (b'7', b'{"id":7}', [('op', b'insert')])
    """

    def __init__(
        self,
        registry: str | RegistryClient | None = None,
        key_deserializer: Callable[[bytes], Any] | None = None,
        row_fields: Schema = (),
        key_fields: Schema = (),
        needed: Container[str] = (),
    ) -> None:
        self.registry = registry
        self._key_deserializer = key_deserializer
        self._row_type = Type("structure", row_fields)
        self._key_type = Type("structure", key_fields)
        self._needed = needed

    def __call__(self, key: bytes | None, value: bytes | None, headers: Headers = ()) -> Message:
        value, headers = self.json_value(value, headers)
        if key is not None and self._key_deserializer:
            key = self._deserialized(key, self._key_deserializer)
        elif key is not None and self.has_schema(key, headers, "key"):
            key, headers = self._as_json(key, headers, "key")
        change = decode(key, value, headers)
        change.infer_update(self._needed)
        if value and ISO_PREFIX.encode() in value:
            change.row = with_iso_times(change.row, self._row_type)
        if key and (fields := self._key_type.fields) and ISO_PREFIX.encode() in key:
            change.key = with_iso_times(
                change.key, self._key_type if change.key_fields() else fields[0].type
            )
        new_key, value, headers = change.encoded(headers)
        # Other keys stay as they are: they need not be text.
        return new_key if key and key[:1] == b"{" else key, value, headers

    def json_value(self, value: bytes | None, headers: Headers) -> tuple[bytes | None, Headers]:
        """Return a value with a schema of the registry as JSON, and any other as it is."""
        if value is not None and self.has_schema(value, headers, "value"):
            return self._as_json(value, headers, "value")
        return value, headers

    def table(self, value: bytes | None, headers: Headers) -> str:
        """Return the table that a record is from; empty if it does not say."""
        value, headers = self.json_value(value, headers)
        return table_of(decode(None, value, headers).envelope, dict(headers))

    @cached_property
    def avro(self) -> AvroReader:
        """The reader of Avro, which needs fastavro."""
        return AvroReader(registry=self.registry)

    def has_schema(self, data: bytes, headers: Headers, side: Part) -> bool:
        """Return whether a key or value is to be read by a schema of the registry."""
        if self.registry is None:
            return False
        return has_schema_id(data) or SCHEMA_IDS[side] in dict(headers)

    def unless_avro(
        self, data: bytes, headers: Headers, side: Part
    ) -> tuple[Any, Type | None] | None:
        """Return the data and the type of Protobuf or JSON Schema; None for Avro."""
        frame = framed(SimpleNamespace(key=data, value=data, headers=headers), side)
        if frame is None or self._decoder.type_of(frame[0]) == "AVRO":
            return None
        try:
            message: Any = self._decoder.deserialize(*frame)
            kind = message_type(message.DESCRIPTOR) if hasattr(message, "DESCRIPTOR") else None
            return message_fields(message), kind
        except OSError, RegistryError, ImportError:
            raise
        except Exception as error:
            raise ValueError(f"the {side} does not match its schema: {error}") from None

    @cached_property
    def _decoder(self) -> Decoder:
        assert self.registry is not None
        return Decoder(self.registry)

    def _as_json(self, data: bytes, headers: Headers, side: Part) -> tuple[bytes | None, Headers]:
        if (read := self.unless_avro(data, headers, side)) is None:
            return self.avro.as_json(data, headers, side)
        document, kind = read
        if side == "value" and kind is not None:
            columns = encode_columns(layout_of(headers, kind).listed)
            headers = with_headers(headers, {COLUMNS: columns})
        return to_text(document).encode(), headers

    @staticmethod
    def _deserialized(data: bytes, deserializer: Callable[[bytes], Any]) -> bytes | None:
        try:
            key = deserializer(data)
            if hasattr(key, "DESCRIPTOR"):
                key = {field.name: getattr(key, field.name) for field in key.DESCRIPTOR.fields}
            if key is None or isinstance(key, bytes):
                return key
            return (to_json(key) if isinstance(key, datetime) else to_text(key)).encode()
        except OSError, RegistryError:
            raise
        except Exception as error:
            raise ValueError(f"the key cannot be deserialized: {error}") from None
