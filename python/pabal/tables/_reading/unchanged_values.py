"""Gives the rows of ``latest=True`` the large values that their last updates leave out.

A completed record keeps its format, so that it is read like any other.
"""

from collections import Counter
from collections.abc import Callable, Container, Iterable, Sequence
from contextlib import suppress
from io import BytesIO
from typing import Any

from pabal._base.libraries import library
from pabal._base.plurals import counted
from pabal._core import OffsetSet, RecordList
from pabal._protocol.records import Record
from pabal._rows.avro import field_name
from pabal._rows.changes import UNCHANGED, Message, names_in, with_headers
from pabal._rows.decoding import decode
from pabal._rows.json_values import from_json, to_json
from pabal._rows.registry_formats import framed
from pabal._rows.translation import Translator
from pabal._rows.unwrapping import replaced
from pabal.registry._client import RegistryClient

History = tuple[int, list[int]]  # A partition, and the offsets that hold the values of one row.


class UnchangedValues:
    """The completed records, in memory. ``read`` yields the records at some offsets."""

    def __init__(
        self,
        histories: Sequence[History],
        read: Callable[[OffsetSet], Iterable[RecordList]],
        registry: str | RegistryClient | None,
    ) -> None:
        self._translator = Translator(registry)
        self._completed: dict[tuple[int, int], Message] = {}
        self._unknown: Counter[str] = Counter()  # The number of rows that lack each column.
        last = {(index, at): offsets[-1] for index, offsets in histories for at in offsets}
        by_partition: dict[int, list[int]] = {}
        for partition, offset in sorted(last):
            by_partition.setdefault(partition, []).append(offset)
        earlier: dict[tuple[int, int], _Version] = {}
        for records in read(OffsetSet(by_partition)):
            for record in records:
                row = record.partition, last[record.partition, record.offset]
                version = self._version(record, earlier.pop(row, None))
                if record.offset == row[1]:
                    self._finish(record, version)
                elif version:
                    earlier[row] = version

    def __call__(self, records: RecordList) -> RecordList:
        found = (self._completed.get((record.partition, record.offset)) for record in records)
        return replaced(records, {index: message for index, message in enumerate(found) if message})

    def notes(self, used: Container[str] | None) -> list[str]:
        """Return a sentence for each used column that stays unknown; None stands for all."""
        return [
            f"{name!r} is unknown in {counted(count, 'row')}: the last change leaves this large "
            "value out, and no earlier record of its key within the range has it"
            for name, count in self._unknown.items()
            if used is None or name in used
        ]

    def _version(self, record: Record, earlier: _Version | None) -> _Version | None:
        try:
            version = _Version(record, self._translator)
        except ValueError, OverflowError:  # Python's dates end with the year 9999.
            return None
        if earlier:
            version.complete_from(earlier)
        return version

    def _finish(self, record: Record, version: _Version | None) -> None:
        if version:
            self._completed[record.partition, record.offset] = version.message()
            self._unknown.update(version.missing)
        else:
            with suppress(ValueError):  # The record fails when it is read.
                self._unknown.update(names_in(dict(record.headers), UNCHANGED))


class _Version:
    """A record whose row can be edited in its stored spelling."""

    def __init__(self, record: Record, translator: Translator) -> None:
        value = record.value or b""
        change = decode(None, *translator.json_value(value, record.headers))
        if change.row is None:
            raise ValueError("the record has no row")
        self.missing = list(change.unchanged)
        self._record, self._types = record, change.types
        self._prefix, self._avro = b"", None
        if frame := framed(record, "value"):
            schema_id, data, id_bytes = frame
            if data == value:  # Otherwise the schema's id is in a header.
                self._prefix = data[:id_bytes]
            value = data[id_bytes:]
            if translator.unless_avro(record.value or b"", record.headers, "value") is None:
                reading = translator.avro.reading_of(schema_id)
                self._avro = reading.payload_schema or reading.schema
        if self._avro:
            self._document = payload = _fastavro().schemaless_reader(BytesIO(value), self._avro)
        else:
            self._document = from_json(value)
            payload = self._document["payload"] if change.had_schema else self._document
        self._row = payload["after"] if change.envelope else payload
        self._format = bool(self._avro), change.had_schema

    def complete_from(self, earlier: _Version) -> None:
        if earlier._format != self._format:
            return
        for name in self.missing.copy():
            stored = field_name(name) if self._avro and name not in self._row else name
            is_known = stored in earlier._row and name not in earlier.missing
            if is_known and earlier._types.get(name) == self._types.get(name):
                self._row[stored] = earlier._row[stored]
                self.missing.remove(name)

    def message(self) -> Message:
        for name in filter(self._row.__contains__, self._types):  # Restores the table's order.
            self._row[name] = self._row.pop(name)
        if self._avro:
            _fastavro().schemaless_writer(output := BytesIO(), self._avro, self._document)
            value = output.getvalue()
        else:
            value = to_json(self._document).encode()
        headers = self._record.headers
        is_listed = self.missing and UNCHANGED in dict(headers)
        unchanged = to_json(self.missing).encode() if is_listed else None
        return self._record.key, self._prefix + value, with_headers(headers, {UNCHANGED: unchanged})


def _fastavro() -> Any:
    return library("fastavro", "fastavro")
