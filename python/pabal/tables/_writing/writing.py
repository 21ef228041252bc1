"""Turns whatever `pabal.Topic.write` takes into chunks of records."""

import io
import itertools
import os
from collections.abc import Iterable, Iterator, Mapping, Sized
from datetime import date
from functools import lru_cache
from pathlib import Path
from typing import Any

from pabal._base.plurals import counted
from pabal._client.settings import Partitioner
from pabal._protocol.partitions import TopicDescription
from pabal._rows.column_types import NULL
from pabal._rows.layout import KEY, KEY_COLUMNS, Layout
from pabal._rows.registry_formats import SCHEMA_IDS
from pabal.tables._writing.chunks import (
    Chunk,
    Recipe,
    chunks_of_stream,
    chunks_of_values,
    milliseconds,
)
lazy from pabal._client.serializing.frame_values import column_items
lazy from pabal._rows.frames import library_of
lazy from pabal.tables._files.text_files import chunks_of_file


def chunks_of(
    data: Any, recipe: Recipe, file_options: Mapping[str, Any], *, reads_ahead: bool = False
) -> Iterable[Chunk]:
    """Return the records for a file, a frame, several values or one row.

    With ``reads_ahead``, an iterator is no stream: each chunk of its rows is checked whole.
    """
    if isinstance(data, io.IOBase):
        raise TypeError(
            "write() takes the path of a file, not an open file; for a record of each line, "
            "pass file.read().splitlines()"
        )
    is_file = isinstance(data, str | os.PathLike)
    if is_file and not is_parquet(data := Path(data).expanduser()):
        return chunks_of_file(data, recipe, file_options)
    if file_options:
        raise TypeError(f"{', '.join(file_options)} can only be given for a CSV file")
    if is_file or is_frame(data):
        from pabal.tables._writing.frame_writing import chunks_of_frame  # It needs pyarrow.

        return chunks_of_frame(data, recipe)
    is_row = isinstance(data, Mapping) or hasattr(data, "model_dump") or hasattr(data, "_asdict")
    if is_row or isinstance(data, bytes | bytearray | memoryview) or not isinstance(data, Iterable):
        data = [data]
    elif hasattr(data, "isna"):  # pandas stores None as NaN in a column of text.
        data = column_items(data, "data", keeps_nan=True)
    if not hasattr(type(data), "__len__"):
        return (chunks_of_values if reads_ahead else chunks_of_stream)(data, recipe)
    return list(chunks_of_values(data, recipe))  # A bad row then writes nothing.


def with_keys(chunks: Iterable[Chunk], keys: Iterable[object], recipe: Recipe) -> Iterator[Chunk]:
    """Yield the records with the caller's keys."""
    if recipe.key is not None:
        raise TypeError("write() takes either key, which names a field, or keys")
    encoded: Iterable[bytes | None]
    if isinstance(keys, Iterator):  # It may be as endless as the rows.
        encoded = map(recipe.encode_key, keys)
    else:
        encoded = list(map(recipe.encode_key, column_items(keys, "keys")))
    listed = list(itertools.islice(chunks := iter(chunks), 1))
    if listed and listed[0].rest:
        yield from _stream_with_keys(listed[0], chunks, encoded)
        return
    listed += chunks
    count = sum(len(chunk.values) for chunk in listed)
    is_sized = isinstance(encoded, list)
    encoded = list(itertools.islice(encoded, None if is_sized else count + 1))
    if len(encoded) != count:
        given = (
            counted(len(encoded), "key") if is_sized or len(encoded) < count else "too many keys"
        )
        raise ValueError(f"write() got {given} for {counted(count, 'row')}")
    start = 0
    for chunk in listed:
        yield chunk._replace(keys=encoded[start : start + len(chunk.values)])
        start += len(chunk.values)


def _stream_with_keys(
    first: Chunk, others: Iterable[Chunk], keys: Iterable[bytes | None]
) -> Iterator[Chunk]:
    records, unused = first.rest, iter(keys)
    assert records is not None

    def next_keys() -> Iterator[bytes | None]:
        count = 0
        for key in unused:
            count += 1
            yield key
        raise ValueError(f"write() got {counted(count, 'key')}, but more rows")

    records.replace_keys(given := next_keys())
    yield first._replace(keys=[next(given)])
    yield from others
    for _ in unused:
        given_keys = counted(len(keys), "key") if isinstance(keys, Sized) else "too many keys"
        raise ValueError(f"write() got {given_keys} for {counted(records.count, 'row')}")


def with_time(chunks: Iterable[Chunk], time: date) -> Iterator[Chunk]:
    """Yield the records with one timestamp."""
    stamp = milliseconds(time)
    for chunk in chunks:
        if chunk.rest:
            chunk.rest.replace_time(stamp)
        yield chunk._replace(timestamps=[stamp] * len(chunk.values))


def naming_key(chunks: Iterable[Chunk], recipe: Recipe) -> Iterator[Chunk]:
    """Yield records that have new keys, with a header that says which fields these hold."""
    outdated = (KEY, KEY_COLUMNS, SCHEMA_IDS["key"])
    for chunk in chunks:
        named = Layout(key=dict.fromkeys(recipe.declared_key(), NULL)).headers()
        kept = [header for header in chunk.headers if header[0] not in outdated]
        yield chunk._replace(headers=[*kept, *named])


def labels_of(data: Any) -> list[object] | None:
    """Return the index of a pandas series as keys; None for row numbers, and for other data."""
    if library_of(type(data)) != "pandas" or is_frame(data) or not hasattr(data, "index"):
        return None
    index = data.index
    if index.nlevels > 1:
        names = [f"level_{at}" if name is None else name for at, name in enumerate(index.names)]
        return [dict(zip(names, labels, strict=True)) for labels in index]
    if index.name is not None or index.dtype.kind not in "iu":
        return column_items(index, "index")
    return None


def round_robin(topic: TopicDescription) -> Partitioner:
    """Return a partitioner that goes on where this process last left off in the topic.

    Each write has a producer of its own, whose round robin would begin at partition 0 again.
    """
    led = [state.index for state in topic.partitions if state.leader >= 0]
    available, turns = led or range(len(topic.partitions)), _turns(topic.name, topic.id)
    return lambda _topic, _key, _value, _partitions: available[next(turns) % len(available)]


@lru_cache(maxsize=4096)
def _turns(_name: str, _topic_id: str) -> Iterator[int]:
    return itertools.count()


def chooses_partitioner(settings: Mapping[str, Any]) -> bool:
    """Return whether a producer's settings say how its records are placed."""
    return settings.get("partitioner") is not None or bool(settings.get("partitioner_ignore_keys"))


def lingering(settings: Mapping[str, Any], data: object) -> Mapping[str, Any]:
    """Return the producer's settings. Unless the rows are a stream, its batches wait to be filled.

    The end of the write sends them. Rows without keys that fit into one batch then stay in one
    partition, and in their order, even if the machine pauses in between.
    """
    is_stream = isinstance(data, Iterable) and not (isinstance(data, Sized) or is_frame(data))
    is_chosen = any(name.startswith(("linger", "delivery")) for name in settings)
    return settings if is_stream or is_chosen else {**settings, "linger_ms": 1000}


def is_frame(data: object) -> bool:
    """Return whether this is a table of a library for data frames."""
    kind = type(data)  # Asking a lazy frame for its columns would run a part of its query.
    if hasattr(kind, "dtype") or (hasattr(kind, "type") and hasattr(kind, "to_pylist")):
        return False  # One column holds plain values.
    return hasattr(kind, "__arrow_c_stream__") or hasattr(kind, "columns")


def is_parquet(path: Path) -> bool:
    """Return whether a file is Parquet, or raise an `OSError` if there is none."""
    if os.path.isdir(path) and path.name:  # An empty text is the current directory.
        raise IsADirectoryError(f"{path} is a directory: call write() for each file in it")
    if not os.path.isfile(path):
        raise FileNotFoundError(
            f"there is no file {str(path)!r}: write() treats a string as a file name; to write "
            'one record, put it into a list, as in write(["hello"])'
        )
    with path.open("rb") as file:
        return file.read(5) == b"PAR1\x15" or path.suffix.lower() == ".parquet"
