"""Writes topics into files of JSON lines or CSV.

Text has no footer, so a hidden file holds the offset at which the newest file ends, and the topic's
id. It is written first, and named after the text's hash: the hidden file of an attempt that failed
is never read.
"""

from __future__ import annotations

import csv
import hashlib
import io
from abc import abstractmethod
from collections import defaultdict
from collections.abc import Mapping, Sequence, Sized
from dataclasses import dataclass
from typing import Generic, TypeVar

from pabal._core import CsvLines
from pabal._protocol.records import Record, TopicPartition
from pabal.connect._api import ConfigError
from pabal.connect._sinks.files import FileSink
from pabal.connect._sinks.targets import METADATA, blocking, without_metadata_names
from pabal.connect._sinks.values import check_column_count, check_column_name
from pabal._rows.changes import BEFORE, OPERATION, UNCHANGED, Change, Row
from pabal._rows.decoding import NotARow, decode, key_text, markers
from pabal._rows.json_values import to_json, to_text
from pabal._rows.layout import DESCRIBING, FRAME

Lines = TypeVar("Lines", bound=Sized)

# The headers that decide how a value is read.
_DECIDING = [OPERATION, BEFORE, UNCHANGED, *DESCRIBING - {FRAME}]


@dataclass(kw_only=True)
class _TextSink(FileSink, Generic[Lines]):
    metadata: bool = False
    batch_records: int = 100_000

    @abstractmethod
    def new_lines(self) -> Lines:
        """Return an empty collection for the lines of a file."""

    @abstractmethod
    def add(self, lines: Lines, records: Sequence[Record], at: int) -> int:
        """Add the line of ``records[at]``, or raise a `ValueError`.

        It may add the records of that partition that come next too, and returns their number.
        """

    @abstractmethod
    def text_of(self, topic: str, lines: Lines) -> bytes:
        """Return the content of a file."""

    def continue_after(self, topic: str, text: bytes) -> None:
        """Take from an earlier file what the next one needs."""

    def open(self) -> None:
        super().open()
        self._offset_files: dict[TopicPartition, str] = {}

    def resume(self, partition: TopicPartition, name: str) -> int:
        text = self.store.read(name)
        self.continue_after(partition.topic, text)
        self._offset_files[partition] = _offset_file(name, text)
        try:
            next_offset, self.stored_ids[partition] = self._end_in(self._offset_files[partition])
        except OSError as error:
            raise OSError(
                f"cannot tell at which offset {name} ends: {error}; if the file was edited or "
                "its hidden file was removed, restore them or choose another path"
            ) from None
        return next_offset

    def _end_in(self, offset_file: str) -> tuple[int, str]:
        offset, _, topic_id = self.store.read(offset_file).decode().strip().partition(" ")
        return int(offset), topic_id

    def write(self, records: Sequence[Record]) -> None:
        lines: defaultdict[tuple[str, int], Lines] = defaultdict(self.new_lines)
        ends: dict[tuple[str, int], int] = {}
        at = 0
        while at < len(records):
            record = records[at]
            place = record.topic, record.partition
            try:
                at += self.add(lines[place], records, at)
            except ValueError as error:
                self.context.reject(record, str(error))
            ends[place] = records[at].offset + 1
            at += 1
        for place, group in lines.items():
            if len(group):
                self._add_text(TopicPartition(*place), self.text_of(place[0], group), ends[place])

    def _add_text(self, partition: TopicPartition, text: bytes, next_offset: int) -> None:
        offset_file = _offset_file(self.next_name(partition), text)
        topic_id = self.context.topic_ids.get(partition.topic, "")
        with blocking([partition]):
            while not self.store.create(offset_file, f"{next_offset} {topic_id}\n".encode()):
                # An earlier attempt had the same lines; only refused records lie between the ends.
                earlier_offset, earlier_id = self._end_in(offset_file)
                if earlier_id == topic_id:
                    next_offset = earlier_offset
                    break
                self.store.delete(offset_file)
        self.add_file(partition, text, next_offset)
        if partition in self._offset_files:
            self.store.delete(self._offset_files[partition])
        self._offset_files[partition] = offset_file

    def row_of(self, record: Record, change: Change) -> Row:
        """Return the fields of a record's line."""
        added: Row = {}
        if self.metadata:
            key = None if record.key is None else key_text(record.key)
            place = (record.topic, record.partition, record.offset, record.timestamp, key)
            added.update(zip(METADATA, place, strict=False))
        if change.operation:
            added["_op"] = change.operation
        if change.unchanged:
            added["_unchanged"] = change.unchanged
        row = change.logged_row()
        if change.row is None and not row and record.key is not None:
            added["_key"] = key_text(record.key)
        return without_metadata_names(row) | added if added else row


def _offset_file(name: str, text: bytes) -> str:
    folder, _, file = name.rpartition("/")
    return f"{folder}/.{file}.{hashlib.sha256(text).hexdigest()[:32]}.offset"


@dataclass(kw_only=True)
class JsonLinesSink(_TextSink[list[bytes]]):
    """Writes topics into files with one JSON value per line, exactly once.

    docs/reference/connector-settings.md lists all its settings.

    Parameters
    ----------
    metadata : bool
        Whether rows get their record's topic, partition, offset, timestamp and key.

    Examples
    --------
    >>> JsonLinesSink("archive", batch_seconds=60).suffix
    '.jsonl'
    """

    suffix = ".jsonl"

    def new_lines(self) -> list[bytes]:
        return []

    def add(self, lines: list[bytes], records: Sequence[Record], at: int) -> int:
        lines.append(self._line_of(records[at]))
        return 0

    def _line_of(self, record: Record) -> bytes:
        try:
            change = decode(record.key, record.value, record.headers, lazy_key=True)
        except NotARow:
            if self.metadata or record.value is None:
                raise
        else:
            if self.metadata or change.operation or change.unchanged or change.had_schema:
                return to_json(self.row_of(record, change)).encode()
            if b"\\u" in record.value:
                to_json(change.row).encode()  # Half a surrogate pair makes readers refuse the file.
        return b" ".join(record.value.splitlines())

    def text_of(self, topic: str, lines: list[bytes]) -> bytes:
        return b"\n".join([*lines, b""])


@dataclass(kw_only=True)
class CsvSink(_TextSink[CsvLines]):
    """Writes topics into CSV files with a header line, exactly once.

    Null is an empty field, and an empty string is ``""``, as is the null of a single column. New
    columns are added at the end.
    docs/reference/connector-settings.md lists all its settings.

    Parameters
    ----------
    delimiter : str
        The character between fields.
    metadata : bool
        Whether rows get their record's topic, partition, offset, timestamp and key.

    Examples
    --------
    >>> CsvSink("exports", delimiter=";").suffix
    '.csv'
    """

    delimiter: str = ","

    suffix = ".csv"

    def __post_init__(self) -> None:
        super().__post_init__()
        if len(self.delimiter) != 1 or self.delimiter in '"\r\n':
            raise ConfigError(
                f"invalid delimiter {self.delimiter!r}: expected one character, "
                "other than a quote or a line break"
            )
        self._headers: dict[str, dict[str, None]] = {}  # The columns of each topic.

    def continue_after(self, topic: str, text: bytes) -> None:
        lines = io.TextIOWrapper(io.BytesIO(text), "utf-8", newline="")
        names = next(csv.reader(lines, delimiter=self.delimiter), [])
        self._add_columns(topic, dict.fromkeys(names))

    def new_lines(self) -> CsvLines:
        return CsvLines(self.delimiter)

    def add(self, lines: CsvLines, records: Sequence[Record], at: int) -> int:
        record = records[at]
        change = decode(record.key, record.value, record.headers, lazy_key=True)
        if not (row := self.row_of(record, change)):
            raise ValueError("the record has no fields")
        for name in _variants(change.types):
            if isinstance(row.get(name), str):
                row = row | {name: to_json(row[name])}  # "1" must differ from 1.
        if change.row is None or b"\\u" in (record.value or b""):
            to_json(row).encode()  # Refuses half a surrogate pair.
        self._add_columns(record.topic, row)
        names = self._headers[record.topic]
        lines.add([None if value is None else to_text(value) for value in map(row.get, names)])
        is_plain = not (self.metadata or change.operation or change.unchanged or change.had_schema)
        if not (is_plain and _has_fetched_value(record) and isinstance(records, list)):
            return 0
        variants = [name for name in _variants(change.layout.type_names) if name in names]
        return lines.add_alike(records, at, _DECIDING, markers(names, True), [*names], variants)

    def text_of(self, topic: str, lines: CsvLines) -> bytes:
        return lines.file([*self._headers[topic]])

    def _add_columns(self, topic: str, names: Mapping[str, object]) -> None:
        header = self._headers.setdefault(topic, {})
        if not names.keys() <= header.keys():
            check_column_count(len(header.keys() | names))
            for name in names:
                check_column_name(name)
            header.update(dict.fromkeys(names))


def _has_fetched_value(record: Record) -> bool:
    """Return whether the value is in a fetched batch, where the core reads it.

    Such a value is a new object each time; that of a transform or a deserializer is kept.
    """
    return isinstance(record, Record) and record.value is not record.value


def _variants(types: Mapping[str, str]) -> list[str]:
    return [name for name, kind in types.items() if kind == "variant"]
