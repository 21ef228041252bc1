"""Checks the records of a write against their topic, before they are sent."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from pabal._base.notices import warn
from pabal.registry_client import RegistryClient, RegistryError, RegistryUnavailableError
from pabal.rows.registry_formats import SCHEMA_IDS
from pabal.tables.chunks import Chunk, Recipe, refusal
from pabal.tables.record_times import TimeCheck

_REGISTRY_SECONDS = 2.0
_SERIALIZERS = {"AVRO": "Avro", "PROTOBUF": "Protobuf", "JSON": "JsonSchema"}


def checking_times(chunks: Iterable[Chunk], recipe: Recipe, check: TimeCheck) -> Iterator[Chunk]:
    """Yield the records, but raise a `ValueError` before a chunk with a time that is refused."""
    start = 0
    for chunk in chunks:
        times, allowed = chunk.timestamps or (), range(0)
        for index, time in enumerate(times):
            if time in allowed:
                continue
            try:
                allowed = check.allowed_around(time, is_number=recipe.has_numeric_times)
            except ValueError as error:
                raise refusal(recipe, start + index, error) from None
            if index == 0 and min(times) in allowed and max(times) in allowed:
                break
        if chunk.rest and times:  # Its next record with another time begins a chunk.
            chunk.rest.limit_times(allowed.start, allowed.stop)
        yield chunk
        start = chunk.rest.count if chunk.rest else start + len(chunk.values)


def watching_formats(chunks: Iterable[Chunk], recipe: Recipe) -> Iterator[Chunk]:
    """Yield the records, and warn before text or JSON goes into a topic that has a schema."""
    serializers = {"key": recipe.key_serializer, "value": recipe.value_serializer}
    unchecked = [part for part in serializers if recipe.registry and not serializers[part]]
    for chunk in chunks:
        for part in [part for part in unchecked if _has_text(chunk, part)]:
            unchecked.remove(part)
            if kind := _registered_type(recipe.registry, f"{recipe.topic}-{part}"):
                warn(
                    f"the {part}s are written as text or JSON, but the registry has a schema for "
                    f"those of {recipe.topic}: pass {part}_serializer={_SERIALIZERS[kind]}"
                    "Serializer(...) to use it, or any other serializer to mix formats"
                )
        # A tombstone says nothing about the rest of a stream, so the next record is checked too.
        is_open = chunk.rest and "value" in unchecked and chunk.values[0] is None
        yield chunk._replace(rest=None) if is_open else chunk


def _has_text(chunk: Chunk, part: str) -> bool:
    """Return whether a key or value lacks the id of a schema, which starts with 0 or 1."""
    written = chunk.values if part == "value" else chunk.keys or ()
    return SCHEMA_IDS[part] not in dict(chunk.headers) and any(d and d[0] > 1 for d in written)


def _registered_type(registry: str | RegistryClient | None, subject: str) -> str | None:
    if isinstance(registry, str):
        registry = RegistryClient(registry, timeout=_REGISTRY_SECONDS)
    try:
        return registry.version(subject).schema_type if registry else None
    except (RegistryError, RegistryUnavailableError):  # Writing JSON needs no registry.
        return None
