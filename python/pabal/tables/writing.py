"""Sends whatever `pabal.Topic.write` takes, and waits for the brokers."""

from __future__ import annotations

import io
import math
import os
from collections import deque
from collections.abc import Iterable, Iterator, Mapping, Sized
from contextlib import ExitStack, suppress
from datetime import date
from functools import partial
from pathlib import Path
from typing import Any

from pabal._base.frame_values import column_items
from pabal._base.notices import warn
from pabal._base.plurals import counted
from pabal._base.real_time import since_1970
from pabal.errors import TopicAuthorizationFailedError
from pabal.producer import BulkDelivery, Headers, Producer
from pabal.rows import changes
from pabal.tables.chunks import Chunk, Recipe, chunks_of_values, milliseconds
from pabal.tables.text_files import chunks_of_file


def chunks_of(data: Any, recipe: Recipe, file_options: Mapping[str, Any]) -> Iterable[Chunk]:
    """Return the records for a file, a frame, several values or one row."""
    if isinstance(data, io.IOBase):
        raise TypeError(
            "write() takes the path of a file, not an open file; for a record of each line, "
            "pass file.read().splitlines()"
        )
    is_file = isinstance(data, str | os.PathLike)
    if is_file and not _is_parquet(data := Path(data).expanduser()):
        return chunks_of_file(data, recipe, file_options)
    if file_options:
        raise TypeError(f"{', '.join(file_options)} can only be given for a CSV file")
    if is_file or _is_frame(data):
        from pabal.tables.frame_writing import chunks_of_frame  # It needs pyarrow.

        return chunks_of_frame(data, recipe)
    is_row = isinstance(data, Mapping) or hasattr(data, "model_dump") or hasattr(data, "_asdict")
    if is_row or isinstance(data, bytes | bytearray | memoryview) or not isinstance(data, Iterable):
        data = [data]
    elif hasattr(data, "isna"):  # pandas stores None as NaN in a column of text.
        data = column_items(data, "data", keeps_nan=True)
    chunks = chunks_of_values(data, recipe)
    return list(chunks) if isinstance(data, Sized) else chunks  # A bad row then writes nothing.


def with_keys(chunks: Iterable[Chunk], keys: Iterable[object], recipe: Recipe) -> Iterator[Chunk]:
    """Yield the records with the caller's keys."""
    if recipe.key is not None:
        raise TypeError("write() takes either key, which names a field, or keys")
    encoded, listed = list(map(recipe.encode_key, column_items(keys, "keys"))), list(chunks)
    if len(encoded) != (count := sum(len(chunk.values) for chunk in listed)):
        raise ValueError(f"write() got {counted(len(encoded), 'key')} for {counted(count, 'row')}")
    start = 0
    for chunk in listed:
        yield chunk._replace(keys=encoded[start : start + len(chunk.values)])
        start += len(chunk.values)


def with_time(chunks: Iterable[Chunk], time: date) -> Iterator[Chunk]:
    """Yield the records with one timestamp."""
    stamp = milliseconds(time)
    for chunk in chunks:
        yield chunk._replace(timestamps=[stamp] * len(chunk.values))


def watching_retention(
    chunks: Iterable[Chunk], topic: str, config: Mapping[str, str]
) -> Iterator[Chunk]:
    """Yield the records, and warn if their own timestamps have expired already."""
    oldest = math.inf
    for chunk in chunks:
        oldest = min([oldest, *(chunk.timestamps or ())])
        yield chunk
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


def send(
    settings: Mapping[str, Any],
    topic: str,
    chunks: Iterable[Chunk],
    partition: int | None,
    headers: Headers | None,
) -> tuple[int, changes.Headers]:
    """Wait for the brokers. Return the number of records, and the headers of the last chunk."""
    common: list[Any] = list(headers.items() if isinstance(headers, Mapping) else headers or ())
    pending: deque[BulkDelivery] = deque()
    count = 0
    own: changes.Headers = ()
    with ExitStack() as stack:
        producer = stack.enter_context(Producer(**settings))
        if is_atomic := bool(settings.get("transactional_id")):
            stack.enter_context(producer.transaction())
        send_many = partial(producer.send_many, topic, partition=partition)
        try:
            for values, keys, times, own in chunks:
                pending.append(
                    send_many(values, keys=keys, timestamps=times, headers=[*common, *own])
                )
                count += len(values)
                while pending and pending[0].done():
                    pending.popleft().result()
        except (TypeError, ValueError) as error:
            if count and not is_atomic:
                error.args = (
                    f"{error} (after {counted(count, 'row', commas=True)} had been sent)",
                )
            raise
        producer.flush()
        for delivery in pending:
            delivery.result()
    return count, own


def _is_frame(data: object) -> bool:
    kind = type(data)  # Asking a lazy frame for its columns would run a part of its query.
    if hasattr(kind, "dtype") or (hasattr(kind, "type") and hasattr(kind, "to_pylist")):
        return False  # One column holds plain values.
    return hasattr(kind, "__arrow_c_stream__") or hasattr(kind, "columns")


def _is_parquet(path: Path) -> bool:
    if os.path.isdir(path) and path.name:  # An empty text is the current directory.
        raise IsADirectoryError(f"{path} is a directory: call write() for each file in it")
    if not os.path.isfile(path):
        raise FileNotFoundError(
            f"there is no file {str(path)!r}: write() takes a text for a path, so put a value "
            "into a list"
        )
    with path.open("rb") as file:
        return file.read(5) == b"PAR1\x15" or path.suffix.lower() == ".parquet"
