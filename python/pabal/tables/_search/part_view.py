"""The keys or the values of records, as a filter sees them."""

from contextlib import suppress

from pabal._client.serializing.object_contents import as_data
from pabal._client.serializing.serializers import FORMATS, Deserializer
from pabal._protocol.records import Record
from pabal._rows.json_values import from_json, to_json
from pabal._rows.protobuf_types import message_fields
from pabal._rows.unwrapping import SCHEMA_START, with_declared_columns
from pabal.tables._search.decoding import Part, RecordDecoder
from pabal.tables._search.field_paths import completed, overlaid, paths_into
from pabal.tables._search.terms import Term

_AS_STORED = [FORMATS[name][1] for name in ("bytes", "string", "json")]


class PartView:
    """A field is taken from the deserializer's result, the record's JSON, or its row."""

    def __init__(
        self,
        part: Part,
        terms: list[Term],
        decoder: RecordDecoder | None,
        deserializer: Deserializer | None,
    ) -> None:
        self._part: Part = part
        self._paths = paths_into(Term(part), terms)
        self._decoder = decoder
        self.deserializer = None if deserializer in _AS_STORED else deserializer

    def json(self, record: Record) -> bytes | None:
        """Return what the core judges, or raise a `ValueError` if the record's schema fails."""
        data: bytes | None = getattr(record, self._part)
        try:
            decoded = self._decoder.decode(record, self._part) if self._decoder else None
        except ValueError:
            if (text := self._deserialized(data, b"")) is None:
                raise
            return text  # The data only begins like the id of a schema.
        stored = decoded.json if decoded else data
        if self._part == "value" and stored and stored.startswith(SCHEMA_START):
            stored = with_declared_columns(stored, record.headers)
        if text := self._deserialized(data, stored or b""):
            return text
        if decoded and decoded.format == "Protobuf":
            document = completed(from_json(decoded.json), self._paths, lambda: decoded.shown)
            return to_json(document).encode()
        return stored

    def _deserialized(self, data: bytes | None, stored: bytes) -> bytes | None:
        if data is None or (deserializer := self.deserializer) is None:
            return None

        def show() -> object:
            return as_data(message_fields(deserializer(data)), keeps_nan=True)

        # A deserializer may raise anything. The reader reports that if the record matches.
        with suppress(Exception):
            try:
                document = from_json(stored)
            except ValueError:
                document = show()
                return document if isinstance(document, bytes) else to_json(document).encode()
            if self._paths:
                return to_json(overlaid(document, self._paths, show())).encode()
        return None
