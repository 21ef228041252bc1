"""Rows as single records, encoded as by `pabal.Topic.write`."""

from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, NamedTuple

from pabal._rows.changes import Headers
from pabal.tables._writing import writing
from pabal.tables._writing.chunks import Chunk, Recipe

__all__ = ["Outgoing", "encoded", "repeated"]

# Longer data is encoded again for each round.
_MOST_KEPT, _MOST_KEPT_BYTES = 50_000, 32 << 20


class Outgoing(NamedTuple):
    """A record to send. ``time`` is that of its row, in milliseconds since 1970."""

    key: str | bytes | None
    value: str | bytes | None
    headers: Headers = ()
    time: float | None = None


def encoded(
    data: Any,
    recipe: Recipe,
    file_options: Mapping[str, Any],
    check: Callable[[Iterable[Chunk]], Iterable[Chunk]] = iter,
) -> Iterator[Outgoing]:
    """Yield a record for each row."""
    chunks = writing.chunks_of(data, recipe, file_options)
    if recipe.key is not None:
        chunks = writing.naming_key(chunks, recipe)
    elif (labels := writing.labels_of(data)) is not None:
        chunks = writing.naming_key(writing.with_keys(chunks, labels, recipe), recipe)
    for chunk in check(chunks):
        for values, keys, times, headers, *_ in chunk.uniform_parts():
            for at, value in enumerate(values):
                yield Outgoing(
                    keys[at] if keys else None, value, headers, times[at] if times else None
                )


def repeated(read: Callable[[], Iterable[Outgoing]]) -> Iterator[Outgoing]:
    """Yield the records again and again. The times of each round continue those of the last."""
    kept: list[Outgoing] | None = []
    count, size_bytes, first, last = 0, 0, None, 0.0
    for record in read():
        yield record
        count, size_bytes = count + 1, size_bytes + len(record.value or b"")
        if record.time is not None:
            first, last = record.time if first is None else first, max(last, record.time)
        if count > _MOST_KEPT or size_bytes > _MOST_KEPT_BYTES:
            kept = None
        elif kept is not None:
            kept.append(record)
    # The mean gap separates two rounds; a second, if all rows have the same time.
    span = 0.0 if first is None else last - first
    length = span * count / (count - 1) if span > 0 else 1000.0
    shift = 0.0
    while count:
        shift += length
        for record in read() if kept is None else kept:
            yield record if record.time is None else record._replace(time=record.time + shift)
