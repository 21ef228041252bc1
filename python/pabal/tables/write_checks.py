"""Checks the records of a write against their topic, before they are sent."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from pabal.tables.chunks import Chunk, Recipe, refusal
from pabal.tables.record_times import TimeCheck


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
