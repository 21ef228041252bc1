"""Turns a record of any format into one of pabal's change records."""

from __future__ import annotations

from collections.abc import Callable
from datetime import datetime
from functools import cached_property
from typing import TYPE_CHECKING, Any, Literal

from pabal.rows.changes import Headers, Message
from pabal.rows.decoding import decode, table_of
from pabal.rows.json_values import to_json, to_text

if TYPE_CHECKING:
    from pabal.registry_client import RegistryClient
    from pabal.rows.avro_reading import AvroReader

__all__ = ["Translator"]


class Translator:
    """Returns the key, value and headers of the change record for those of any record.

    A bad record raises a `ValueError`. The errors of the registry pass through.

    Parameters
    ----------
    registry : str or RegistryClient, optional
        The schema registry, for Avro.
    key_deserializer : callable, optional
        From the bytes of a key to a value, dict, tuple or Protobuf message.

    Examples
    --------
    >>> Translator()(b"7", b'{"op":"c","source":{},"before":null,"after":{"id":7}}', [])
    (b'7', b'{"id":7}', [('op', b'insert')])
    """

    def __init__(
        self,
        registry: str | RegistryClient | None = None,
        key_deserializer: Callable[[bytes], Any] | None = None,
    ) -> None:
        self.registry = registry
        self._key_deserializer = key_deserializer

    def __call__(self, key: bytes | None, value: bytes | None, headers: Headers = ()) -> Message:
        if value is not None and self.is_avro(value, headers, "value"):
            value, headers = self.avro.as_json(value, headers, "value")
        if key is not None and self._key_deserializer:
            key = self._deserialized(key, self._key_deserializer)
        elif key is not None and self.is_avro(key, headers, "key"):
            key, headers = self.avro.as_json(key, headers, "key")
        change = decode(key, value, headers)
        new_key, value, headers = change.encoded(headers)
        # Other keys stay as they are: they need not be text.
        return new_key if key and key[:1] == b"{" else key, value, headers

    def table(self, value: bytes | None, headers: Headers) -> str:
        """Return the table that a record is from; empty if it does not say."""
        if value is not None and self.is_avro(value, headers, "value"):
            value, headers = self.avro.as_json(value, headers, "value")
        return table_of(decode(None, value, headers).envelope, dict(headers))

    @cached_property
    def avro(self) -> AvroReader:
        """The reader of Avro, which needs fastavro."""
        from pabal.rows.avro_reading import AvroReader

        return AvroReader(registry=self.registry)

    def is_avro(self, data: bytes, headers: Headers, side: Literal["key", "value"]) -> bool:
        """Return whether a key or value is to be read as Avro."""
        if self.registry is None:
            return False
        # No schema has the id 0, with which Java's small numbers begin.
        is_framed = len(data) >= 5 and data[0] == 0 and any(data[1:5])
        return is_framed or any(name == f"__{side}_schema_id" for name, _ in headers)

    @staticmethod
    def _deserialized(data: bytes, deserializer: Callable[[bytes], Any]) -> bytes | None:
        from pabal.registry_client import RegistryError

        try:
            key = deserializer(data)
            if hasattr(key, "DESCRIPTOR"):
                key = {field.name: getattr(key, field.name) for field in key.DESCRIPTOR.fields}
            if key is None or isinstance(key, bytes):
                return key
            return (to_json(key) if isinstance(key, datetime) else to_text(key)).encode()
        except (OSError, RegistryError):
            raise
        except Exception as error:
            raise ValueError(f"the key cannot be deserialized: {error}") from None
