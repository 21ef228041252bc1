"""What the records in a table's topic say about its rows, and the deletes for them.

They may be in pabal's format or in Debezium's, after any transforms and converters. *Plain* records
are in pabal's format, have a key, and went through neither; their values need not be parsed.
"""

import functools
import hashlib
import marshal
import re
from collections.abc import Mapping
from dataclasses import replace

from pabal._protocol.records import Record
from pabal._rows import changes
from pabal._rows.connect_json import has_schema
from pabal._rows.decoding import DELETED, decode, is_debezium
from pabal._rows.json_values import from_json, to_json
from pabal.connect._api import Rejected
from pabal.connect._repair.row_ledger import Owner, Row
from pabal.connect._repair.table_topics import Origin
from pabal.connect._tasks.pipeline import Pipeline
from pabal.connect._transforms import ConnectRecord

_Headers = Mapping[str, bytes | None]
_Marks = tuple[bytes | None, bytes | None, bytes | None]
_MARKS = (changes.TABLE, changes.COLUMNS, changes.CONNECTOR)


class RowRecords:
    """The records of one table of the source ``connector``."""

    def __init__(self, pipeline: Pipeline, origin: Origin, connector: str) -> None:
        self._pipeline = pipeline
        self._origin = origin
        self._connector = connector
        # The headers that plain records share are stored once, and known by their index.
        self._marks: list[_Marks] = []
        self._indexes: dict[_Marks, int] = {}

    def row_of(
        self, record: Record | ConnectRecord, partition: int = 0, time: int = 0
    ) -> Row | None:
        """Return None for a record that is not about a row."""
        topic, key, value, headers = record.topic, record.key, record.value, dict(record.headers)
        try:
            if not (key and self._pipeline.is_empty and changes.OPERATION in headers):
                row = self._parsed(ConnectRecord(topic, value, key, record.headers), headers)
                return row and row._replace(partition=partition, time=time)
            name = name_of_plain(key)
        except ValueError, Rejected:
            return None
        columns = headers.get(changes.COLUMNS)
        marks = (headers.get(changes.TABLE), columns, headers.get(changes.CONNECTOR))
        index = self._indexes.setdefault(marks, len(self._marks))
        if index == len(self._marks):
            self._marks.append(marks)
        stored, owner = marshal.dumps((key, None, index)), self._owner_of(topic, headers)
        copies = 0 if value is None else 1
        return Row(name, digest_of(value or b"", columns), copies, owner, stored, partition, time)

    def _parsed(self, record: ConnectRecord, headers: _Headers) -> Row | None:
        as_json = self._pipeline.as_json(record)
        change = decode(as_json.key, as_json.value, as_json.headers)
        row = dict(change.logged_row())
        is_delete = row.pop(DELETED, None) == "true" or change.row is None
        if change.key is None and not row:
            return None
        digest = digest_of(to_json(row).encode(), to_json(dict(change.types)).encode())
        owner = self._owner_of(record.topic, headers)
        if change.envelope:
            source, origin = change.envelope["source"], self._origin
            table = f"{source.get('schema') or source.get('db')}.{source.get('table')}"
            is_mine = (source.get("name"), table) == (origin.server, origin.table)
            owner = "mine" if is_mine else "other"
        name = digest if change.key is None else name_of(change.key)
        stored = marshal.dumps((record.key, record.value, list(record.headers)))
        return Row(name, digest, 0 if is_delete else 1, owner, stored)

    def _owner_of(self, topic: str, headers: _Headers) -> Owner:
        if self._origin.is_alone and topic == self._origin.topic:
            return "mine"
        if changes.TABLE not in headers:
            return "unknown"
        if headers[changes.TABLE] != self._origin.table.encode():
            return "other"
        if changes.CONNECTOR in headers:
            return "mine" if headers[changes.CONNECTOR] == self._connector.encode() else "unknown"
        return "mine" if topic.startswith(f"{self._connector}.") else "unknown"

    def deletes(self, topic: str, row: Row, position: str, now: int) -> list[ConnectRecord]:
        """Return the records that delete a row, in the format of the record that wrote it."""
        key, value, headers = marshal.loads(row.record)
        if isinstance(headers, int):
            marks = zip(_MARKS, self._marks[headers], strict=True)
            headers = [(name, mark) for name, mark in marks if mark]
        elif changes.OPERATION not in dict(headers):
            return self._foreign_deletes(ConnectRecord(topic, value, key, headers), now)
        before = None
        if not key:
            as_json = self._pipeline.as_json(ConnectRecord(topic, value, key, headers))
            before = to_json(decode(None, as_json.value, headers).row).encode()
        changed = {
            changes.OPERATION: changes.DELETE,
            changes.POSITION: position.encode(),
            changes.TIME: b"%d" % now,
            changes.UNCHANGED: None,
            changes.BEFORE: before,
        }
        return [ConnectRecord(topic, None, key, changes.with_headers(headers, changed))]

    def _foreign_deletes(self, old: ConnectRecord, now: int) -> list[ConnectRecord]:
        tombstone, as_json = replace(old, value=None), self._pipeline.as_json(old)
        if not (value := as_json.value and _as_delete(as_json.value, now)):
            return [tombstone]
        delete = self._pipeline.with_converted_value(replace(old, value=value))
        return [delete, tombstone] if old.key and self._origin.has_tombstones else [delete]


def _as_delete(value: bytes, now: int) -> bytes | None:
    """Return Debezium's delete for the value of a row; None if a tombstone stands for it."""
    document = from_json(value)
    payload = document["payload"] if has_schema(document) else document
    if is_debezium(payload):
        before = payload["after"] or payload["before"]
        payload.update(op="d", before=before, after=None)
        times = {"ts_ms": now, "ts_us": now * 1000, "ts_ns": now * 1_000_000}
        for part in (payload, payload["source"]):
            part.update({name: time for name, time in times.items() if name in part})
    elif DELETED in payload:
        payload[DELETED] = "true"
    else:
        return None
    return to_json(document).encode()


def name_of(key: object) -> bytes:
    """Return the same bytes for keys that differ only in their schema or the order of fields."""
    return to_json(dict(sorted(key.items())) if isinstance(key, dict) else key).encode()


def name_of_plain(key: bytes) -> bytes:
    """Return the name of a plain record's key, which is the key itself if it has one field."""
    return key if key.startswith(b'{"') and b"," not in key else name_of(decode(key, None).key)


def digest_of(value: bytes, columns: bytes | None) -> bytes:
    """Return a checksum of a row and its types."""
    return hashlib.blake2b(value + _without_sizes(columns or b""), digest_size=16).digest()


@functools.lru_cache(64)
def _without_sizes(columns: bytes) -> bytes:
    """Leave out the digits of types: sinks widen a column when a row needs it."""
    return re.sub(rb'(:"(?:int|decimal))[\d(,)]*', rb"\1", columns)
