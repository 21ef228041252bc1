"""Sends whatever `pabal.Topic.write` takes, and waits for the brokers."""

from __future__ import annotations

import io
import itertools
import os
import re
from collections import deque
from collections.abc import Iterable, Iterator, Mapping, Sequence, Sized
from contextlib import ExitStack
from datetime import date
from functools import lru_cache
from pathlib import Path
from typing import Any

from pabal._base import ending
from pabal._base.frame_values import column_items
from pabal._base.notices import warn
from pabal._base.plurals import counted
from pabal.descriptions import TopicDescription
from pabal.errors import KafkaError
from pabal.producer import BulkDelivery, Headers, Producer, core_of
from pabal.rows import changes
from pabal.rows.column_types import NULL
from pabal.rows.frames import library_of
from pabal.rows.layout import KEY, KEY_COLUMNS, Layout
from pabal.rows.registry_formats import SCHEMA_IDS
from pabal.settings import Partitioner
from pabal.tables.chunks import Chunk, Recipe, chunks_of_stream, chunks_of_values, milliseconds

_INDEX = re.compile(r"(?<= index )\d+")


def chunks_of(data: Any, recipe: Recipe, file_options: Mapping[str, Any]) -> Iterable[Chunk]:
    """Return the records for a file, a frame, several values or one row."""
    if isinstance(data, io.IOBase):
        raise TypeError(
            "write() takes the path of a file, not an open file; for a record of each line, "
            "pass file.read().splitlines()"
        )
    is_file = isinstance(data, str | os.PathLike)
    if is_file and not is_parquet(data := Path(data).expanduser()):
        from pabal.tables.text_files import chunks_of_file  # It compiles many patterns.

        return chunks_of_file(data, recipe, file_options)
    if file_options:
        raise TypeError(f"{', '.join(file_options)} can only be given for a CSV file")
    if is_file or is_frame(data):
        from pabal.tables.frame_writing import chunks_of_frame  # It needs pyarrow.

        return chunks_of_frame(data, recipe)
    is_row = isinstance(data, Mapping) or hasattr(data, "model_dump") or hasattr(data, "_asdict")
    if is_row or isinstance(data, bytes | bytearray | memoryview) or not isinstance(data, Iterable):
        data = [data]
    elif hasattr(data, "isna"):  # pandas stores None as NaN in a column of text.
        data = column_items(data, "data", keeps_nan=True)
    if isinstance(data, Sized):
        return list(chunks_of_values(data, recipe))  # A bad row then writes nothing.
    return chunks_of_stream(data, recipe)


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
    encoded, listed = list(encoded), [*listed, *chunks]
    if len(encoded) != (count := sum(len(chunk.values) for chunk in listed)):
        raise ValueError(f"write() got {counted(len(encoded), 'key')} for {counted(count, 'row')}")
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
    fields = () if recipe.key_serializer else recipe.key_fields
    named = Layout(key=dict.fromkeys(fields, NULL)).headers()
    outdated = (KEY, KEY_COLUMNS, SCHEMA_IDS["key"])
    for chunk in chunks:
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
    if index.tolist() != list(range(len(index))):
        warn(
            "the index of the series is not written, since it has integers and no name: keep it "
            "with keys=series.index, or drop it with series.reset_index(drop=True)"
        )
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


def send(
    settings: Mapping[str, Any],
    topic: str,
    chunks: Iterable[Chunk],
    partition: int | None,
    headers: Headers | None,
) -> tuple[int, changes.Headers]:
    """Wait for the brokers. Return the number of records, and the headers of the last chunk."""
    common: list[Any] = list(headers.items() if isinstance(headers, Mapping) else headers or ())
    has_begun = False
    own: changes.Headers = ()
    with ExitStack() as stack:
        producer = stack.enter_context(Producer(**settings))
        if is_atomic := bool(settings.get("transactional_id")):
            stack.enter_context(producer.transaction())
        needs_python = callable(settings.get("partitioner")) or bool(settings.get("tracing"))
        sender = _Sender(producer, topic, partition, needs_python=needs_python)
        try:
            for chunk in chunks:
                has_begun, own = True, chunk.headers
                sender.send(chunk, [*common, *own])
            sender.finish()
        except (TypeError, ValueError) as error:
            if sender.count and not is_atomic:
                sent = counted(sender.count, "row", commas=True)
                error.args = (f"{error} (after {sent} had been sent)",)
            raise
        except BaseException as error:  # Such as Ctrl-C, perhaps in the middle of a chunk.
            if has_begun and not is_atomic and not isinstance(error, KafkaError):
                ending.note(error, f"write() did not finish, but may have written rows to {topic}")
            raise
    return sender.count, own


class _Sender:
    """Hands chunks to a producer, and raises the error of a delivery soon after it has failed.

    With ``needs_python``, the producer does something in Python for each record or call.
    """

    def __init__(
        self, producer: Producer, topic: str, partition: int | None, *, needs_python: bool
    ) -> None:
        self.count = 0  # The records that the producer has taken.
        self._producer = producer
        self._topic = topic
        self._partition = partition
        self._needs_python = needs_python
        self._pending: deque[BulkDelivery] = deque()

    def send(self, chunk: Chunk, headers: changes.Headers) -> None:
        self._send_many(chunk.values, chunk.keys, chunk.timestamps, headers)
        if chunk.rest and self._needs_python:
            while (record := chunk.rest.take(1))[0]:
                self._send_many(*record, headers)
        elif chunk.rest:
            core = core_of(self._producer)
            try:
                has_failed = not core.send_run(self._topic, chunk.rest, self._partition, headers)
            finally:
                self.count = chunk.rest.count
            if has_failed:
                self.finish()

    def finish(self) -> None:
        self._producer.flush()
        for delivery in self._pending:
            delivery.result()

    def _send_many(
        self,
        values: Sequence[bytes | None],
        keys: Sequence[bytes | None] | None,
        times: Sequence[int] | None,
        headers: changes.Headers,
    ) -> None:
        options: dict[str, Any] = {"keys": keys, "timestamps": times, "headers": headers}
        try:
            delivery = self._producer.send_many(
                self._topic, values, partition=self._partition, **options
            )
        except KafkaError as error:  # Its indexes count from the start of the chunk.
            error.args = (_INDEX.sub(lambda at: str(self.count + int(at[0])), str(error)),)
            raise
        self._pending.append(delivery)
        self.count += len(values)
        while self._pending and self._pending[0].done():
            self._pending.popleft().result()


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
