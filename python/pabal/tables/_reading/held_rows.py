"""Rows in memory as the source of a frame, so that they get the same types as a topic's records."""

from collections.abc import Generator, Iterable, Sequence
from dataclasses import replace
from itertools import chain
from typing import Any, Literal

from pabal._client.serializing.serializers import Deserializer
from pabal._rows.arrow_types import pa
from pabal.tables._options import ReadOptions
from pabal.tables._reading.decoding import Original
from pabal.tables._reading.record_batches import batch_of
from pabal.tables._row import Row
from pabal.tables._search.decoding import Part
from pabal.tables._writing.chunks import CHUNK_ROWS, Chunk
from pabal.tables._writing.encoding import encoded


class HeldRows:
    """Takes the place of a scan: it has record batches, and the ``options`` that decode them."""

    limit: int | None = None

    def __init__(self, rows: Sequence[Row], on_error: Literal["raise", "skip"]) -> None:
        self.topic = " or ".join(sorted({row.topic for row in rows}))
        originals = list(filter(None, map(Original.of, rows)))
        self.fields = {name for original in originals for name in original.decoder.fields}
        registry = next((original.decoder.registry for original in originals), None)
        keys, of_key = _stored(rows, "key", registry) or _packed([row.key for row in rows])
        values, of_value = _stored(rows, "value", registry) or _packed([row.value for row in rows])
        self.options = ReadOptions(
            key_deserializer=of_key,
            value_deserializer=of_value,
            on_error=on_error,
            registry=registry,
        )
        self._records = [
            replace(row, key=key, value=value)
            for row, key, value in zip(rows, keys, values, strict=True)
        ]

    def batches(self) -> Generator[Any]:
        """Yield the rows in their order."""
        for start in range(0, len(self._records), CHUNK_ROWS):
            yield batch_of(self._records[start : start + CHUNK_ROWS])


class HeldChunks(HeldRows):
    """The same for the values that `pabal.Topic.write` would send. ``name`` is for messages."""

    def __init__(self, name: str, chunks: Iterable[Chunk]) -> None:
        super().__init__([], "raise")
        self.topic = name
        self._batches: list[Any] = []
        schema, first = batch_of([]).schema, 0
        parts = (chunk.uniform_parts() if chunk.other_types else [chunk] for chunk in chunks)
        for values, _, _, headers, *_ in chain.from_iterable(parts):
            same = {"partition": 0, "timestamp": None, "key": None, "headers": list(headers)}
            columns = {
                part: pa.repeat(pa.scalar(item, schema.field(part).type), len(values))
                for part, item in same.items()
            }
            columns |= {"offset": range(first, first + len(values)), "value": values}
            self._batches.append(pa.record_batch(columns, schema=schema))
            first += len(values)

    def batches(self) -> Generator[Any]:
        """Yield a batch for each chunk."""
        yield from self._batches


def _stored(
    rows: Sequence[Row], part: Part, registry: object
) -> tuple[list[bytes | None], None] | None:
    """Return the bytes of unchanged rows from one registry, whose schemas have their types."""
    stored: list[bytes | None] = []
    for row in rows:
        if getattr(row, part) is None:
            stored.append(None)
        elif (
            (original := Original.of(row))
            and original.decoder.registry == registry
            and not original.decoder.has_deserializer(part)
            and original.is_shown_by(row, part)
        ):
            stored.append(getattr(original, part))
        else:
            return None
    return stored, None


def _packed(items: list[Any]) -> tuple[list[bytes | None], Deserializer | None]:
    """Return bytes for each item, and their deserializer.

    The bytes are the item's index, which loses nothing. Text or bytes among other types are
    encoded instead, because a topic's column takes such a mixture as text or bytes.
    """
    kinds = {type(item) for item in items if item is not None}
    if not kinds or (len(kinds) > 1 and kinds & {str, bytes}):
        return [encoded(item)[0] for item in items], None
    indexes = [None if item is None else b"%d" % index for index, item in enumerate(items)]
    return indexes, lambda index: items[int(index)]
