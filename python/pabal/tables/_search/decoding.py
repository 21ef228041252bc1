"""Turns keys and values in the wire format of a schema registry, or of brokers, into JSON."""

from typing import Protocol

from pabal._protocol.data_files import internal_records
from pabal._protocol.data_files.batches import StoredRecord
from pabal._protocol.record_codec import Malformed
from pabal._rows.json_values import to_json
from pabal._rows.registry_formats import Decoded, Decoder, Encoded, Part, framed
from pabal.registry._client import RegistryClient

__all__ = ["Decoded", "Decoder", "Encoded", "Part", "RecordDecoder", "decoder_for", "framed"]


class RecordDecoder(Protocol):
    """Turns the keys and values of one topic into JSON."""

    def decode(self, record: Encoded, part: Part) -> Decoded | None:
        """Return None for a part in another format, or raise a `ValueError` with the reason."""
        ...


def decoder_for(topic: str, registry: str | RegistryClient | None) -> RecordDecoder | None:
    """Return the decoder of a topic of the brokers, or else that of the registry, if any."""
    if name := internal_records.decoder_of(f"{topic}-0", ""):
        return _InternalDecoder(name)
    return None if registry is None else Decoder(registry, topic)


class _InternalDecoder:
    def __init__(self, name: str) -> None:
        self._name = name

    def decode(self, record: Encoded, part: Part) -> Decoded | None:
        value = getattr(record, part) if part == "value" else None
        try:
            found = internal_records.DECODERS[self._name](StoredRecord(0, 0, record.key, value, ()))
        except Malformed as error:
            raise ValueError(f"record type: {error}") from None
        fields, kind = getattr(found, part), internal_records.type_name(self._name, found.type)
        return None if fields is None else Decoded(to_json(fields).encode(), kind, None)
