"""Warns of records that the brokers accept, but that are hardly what the caller meant."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress

from pabal._base.notices import warn
from pabal._base.real_time import since_1970
from pabal.errors import TopicAuthorizationFailedError
from pabal.registry_client import RegistryClient, RegistryError, RegistryUnavailableError
from pabal.rows.registry_formats import SCHEMA_IDS
from pabal.tables.chunks import Chunk, Recipe

_REGISTRY_SECONDS = 2.0
_SERIALIZERS = {"AVRO": "Avro", "PROTOBUF": "Protobuf", "JSON": "JsonSchema"}
# The years from 1973 to 2286 in other units than milliseconds.
_OTHER_UNITS = {
    "seconds": range(10**8, 10**10),
    "microseconds": range(10**14, 10**16),
    "nanoseconds": range(10**17, 10**19),
}


def watching_times(
    chunks: Iterable[Chunk], recipe: Recipe, config: Mapping[str, str]
) -> Iterator[Chunk]:
    """Yield the records, and warn if their own timestamps have another unit, or have expired."""
    oldest, topic, chunks = math.inf, recipe.topic, iter(chunks)
    for chunk in chunks:
        times = chunk.timestamps or ()
        if chunk.rest:  # Its times are known only after it was sent.
            yield chunk
            times = [*times, *chunk.rest.time_range()]
        has_warned = _warns_of_unit(times, recipe)
        if not chunk.rest:
            yield chunk
        if has_warned:
            yield from chunks
            return
        oldest = min([oldest, *times])
    if oldest == math.inf:
        return
    with suppress(TopicAuthorizationFailedError):  # A writer need not be allowed to see settings.
        settings = dict(config.items())
        is_expired = 0 <= int(settings.get("retention.ms", -1)) < since_1970() * 1000 - oldest
        if settings.get("message.timestamp.type") == "LogAppendTime":
            warn(f"{topic} replaces the timestamps, since message.timestamp.type is LogAppendTime")
        elif is_expired and "delete" in settings.get("cleanup.policy", ""):
            warn(
                f"some timestamps are older than the retention of {topic}, so the brokers may "
                'delete these records at any moment: set topic.config["retention.ms"] = -1'
            )


def _warns_of_unit(times: Sequence[int], recipe: Recipe) -> bool:
    for unit, span in _OTHER_UNITS.items() if times and recipe.timestamp else ():
        if min(times) in span and max(times) in span:
            warn(
                f"field {recipe.timestamp} seems to count {unit}, but {times[0]} is taken for "
                "milliseconds since 1970: convert it to milliseconds or to a datetime"
            )
            return True
    return False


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
