"""Checks the records of a write against their topic, before they are sent."""

from collections.abc import Iterable, Iterator, Mapping
from itertools import islice
from typing import Any

from pabal._protocol.partitions import TopicDescription
from pabal.tables._search.schema_use import names_a_schema
from pabal.tables._writing.chunks import Chunk, Recipe, refusal
from pabal.tables._writing.record_times import TimeCheck

# The names and ids of the topics that have passed `checking_format`. Reading a record takes longer
# than a small write, so each topic is checked once.
_TOPICS_WITH_JSON: set[tuple[str, str]] = set()


def checking_format(
    chunks: Iterable[Chunk], topic: TopicDescription, login: Mapping[str, Any]
) -> Iterator[Chunk]:
    """Yield the records, unless they begin with a JSON object and the topic's have a schema."""
    chunks = iter(chunks)
    for first in islice(chunks, 1):
        is_json = next(filter(None, first.values), b"").startswith(b"{")
        if is_json and (topic.name, topic.id) not in _TOPICS_WITH_JSON:
            if names_a_schema(topic.name, login):
                raise ValueError(
                    f"the records of {topic.name} have a schema: pass registry= to "
                    'Cluster.connect() to use it, or value_serializer="json" to mix formats'
                )
            _TOPICS_WITH_JSON.add((topic.name, topic.id))
        yield first
    yield from chunks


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
