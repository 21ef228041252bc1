"""The comparison of a table's snapshot with its topic, which yields the records that differ.

The topic then has ordinary deletes for the rows that are gone, so every kind of reader ends up with
the table as it is. The topic is read first, into a temporary file, because a table may not fit in
memory. Each row of the snapshot is then crossed off there, and what is left over is gone.
"""

from __future__ import annotations

import hashlib
import marshal
import sqlite3
from collections import deque
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, Literal, NamedTuple

from pabal.connect.api import Rejected, SourceBatch
from pabal.connect.pipeline import Converted, Pipeline, records_of
from pabal.connect.table_topics import Origin, Replacement, SnapshotRequest
from pabal.connect.task import Task
from pabal.connect.transforms import ConnectRecord
from pabal.plurals import counted
from pabal.real_time import since_1970
from pabal.records import Record
from pabal.rows import changes
from pabal.rows.changes import Change
from pabal.rows.connect_json import has_schema
from pabal.rows.decoding import decode, is_debezium
from pabal.rows.json_values import from_json, to_json

__all__ = ["Comparison"]

_PAGE_ROWS = 1000
_PAGE_BYTES = 4 << 20
_POLL_SECONDS = 0.05
_REWRITTEN = "__deleted"  # The field in which ExtractNewRecordState marks a delete.
# `name` identifies a row: its key, or without one its digest, of which there may be several copies.
_TABLES = """
    pragma journal_mode = off;
    pragma cache_size = -32000;
    create table old (topic, name, digest, copies, owner, part, time, record,
        primary key (topic, name));
    create table new (topic, name, record);
    create table spared (topic, name, primary key (topic, name)) without rowid;
    begin;
"""
_ADD = "insert into old values (?, ?, ?, ?, ?, ?, ?, ?) on conflict (topic, name) do update"
# A key is in two partitions after its schema or their number has changed.
_REMEMBER_KEY = f"""{_ADD}
    set (digest, copies, owner, part, time, record) = (excluded.digest, excluded.copies,
        excluded.owner, excluded.part, excluded.time, excluded.record)
    where excluded.part = part or excluded.time >= time
"""
_COUNT_ROW = f"{_ADD} set copies = copies + 1"
_ROW = "(topic, name) = (?, ?)"
_CROSS_OFF = f"update old set copies = copies - 1 where {_ROW} and copies > 0"
_CROSS_OFF_EQUAL = f"{_CROSS_OFF} and digest = ? and owner = 'mine'"

Owner = Literal["mine", "other", "unknown"]


class _Row(NamedTuple):
    """What a record says about a row."""

    name: bytes
    digest: bytes
    is_delete: bool
    change: Change | None  # None if the value was not parsed.

    @property
    def has_key(self) -> bool:
        return self.name != self.digest


class Comparison(Replacement):
    """The `Replacement` for a table whose topics have records."""

    def __init__(
        self,
        task: Task,
        pipeline: Pipeline,
        origin: Origin,
        topics: Iterable[str],
        request: SnapshotRequest | None,
    ) -> None:
        self.origin = origin
        self.is_closed = False
        self._task = task
        self._pipeline = pipeline
        self._topics = list(topics)
        self._resends = request is not None
        self._is_verified = request is not None and request.is_verified
        # The requested keys by their names, unless the whole table is compared.
        self._asked: dict[bytes, ConnectRecord] | None = None
        if request and request.keys is not None:
            self._asked = dict(pair for key in request.keys for pair in self._named(key))
        self._found: set[bytes] = set()  # Those of them that the table or the topic has.
        self._file = sqlite3.connect("", isolation_level=None)  # SQLite removes it.
        self._file.executescript(_TABLES)

    def close(self) -> None:
        self.is_closed = True
        self._file.close()

    def begin(self) -> Iterator[Converted]:
        for topic in self._topics:
            yield from self._read(topic)

    def add(self, batch: SourceBatch[Any]) -> None:
        for record in (one for given in records_of(batch) for one in self._pipeline(given)):
            if record.topic not in self._topics:  # An earlier version has not stored its routes.
                self._topics.append(record.topic)
                deque(self._read(record.topic), maxlen=0)
            row = self._row_of(record)
            if self._is_asked_for(row) and not (row and self._cross_off(record.topic, row)):
                values = (record.topic, row and row.name, _packed(record))
                self._file.execute("insert into new values (?, ?, ?)", values)

    def _cross_off(self, topic: str, row: _Row) -> bool:
        """Note that the table has a row, and return whether the topic's readers have it too."""
        execute = self._file.execute
        if not self._resends and execute(_CROSS_OFF_EQUAL, (topic, row.name, row.digest)).rowcount:
            return True
        if row.has_key:  # Otherwise the old row has to be deleted first.
            execute(_CROSS_OFF, (topic, row.name))
        return False

    def spare(self, records: Sequence[ConnectRecord]) -> None:
        """Leave alone the rows of changes, which are at least as new as the snapshot."""
        for record in records:
            if (row := self._row_of(record)) and self._is_asked_for(row):
                self._file.execute("replace into spared values (?, ?)", (record.topic, row.name))

    def finish(self, position: str) -> Iterator[Converted]:
        deleted = sent = 0
        if self.origin.has_deletes:
            self._add_unknown_keys()
            for page in self._pages("select topic, name, record, copies, owner from old"):
                deleted += len(page)
                yield self._item([one for old in page for one in self._deletes(old, position)])
        # Sinks order a change of the key across partitions by the timestamps.
        deleted_by = _milliseconds()
        while _milliseconds() == deleted_by:
            yield self._item()
        for page in self._pages("select topic, name, record, 1, 'mine' from new"):
            sent += len(page)
            yield self._item(page)
        message = "the snapshot of %s is complete: %s sent, and %d deleted"
        self._task.log.info(message, self.origin.table, counted(sent, "row"), deleted)

    def _item(self, records: Sequence[ConnectRecord] = ()) -> Converted:
        return Converted(None, self.origin.topic, records)

    def _pages(self, query: str) -> Iterator[list[ConnectRecord]]:
        """Yield the records that a query finds, and a page also for each run of other rows.

        The log has its turns between the pages, so each row is checked as late as possible.
        """
        page: list[ConnectRecord] = []
        steps = size = 0
        for topic, name, packed, copies, owner in self._file.execute(query):
            for _ in range(max(copies, 1)):
                if copies and owner != "other" and not self._is_spared(topic, name):
                    if owner == "mine":
                        page.append(_unpacked(packed))
                        size += len(packed)
                    else:
                        self.doubt = f"another connector may have sent rows to {topic}"
                steps += 1
                if steps >= _PAGE_ROWS or size >= _PAGE_BYTES:
                    yield page
                    page, steps, size = [], 0, 0
        yield page

    def _is_spared(self, topic: str, name: bytes | None) -> bool:
        found = self._file.execute(f"select 1 from spared where {_ROW}", (topic, name))
        return found.fetchone() is not None

    # Requests for single rows.

    def _named(self, key: Mapping[str, Any]) -> Iterator[tuple[bytes, ConnectRecord]]:
        """Yield the name and a delete for a key, as the transforms turn it out."""
        headers = [(changes.OPERATION, changes.DELETE), (changes.TABLE, self.origin.table.encode())]
        record = ConnectRecord(self.origin.topic, None, to_json(key).encode(), headers)
        for result in [record] if self.origin.server else self._pipeline(record):
            row = self._row_of(result)
            yield row.name if row else _name_of(key), result

    def _is_asked_for(self, row: _Row | None) -> bool:
        if self._asked is None:
            return True
        if row is None or row.name not in self._asked:
            return False
        self._found.add(row.name)
        return True

    def _add_unknown_keys(self) -> None:
        """Have the rows deleted that only a copy has."""
        unknown = {
            name: one for name, one in (self._asked or {}).items() if name not in self._found
        }
        # A sink may take 2.0 for the key 2. And Debezium's deletes need more than a key.
        if self._is_verified and not self.origin.server:
            for name, record in unknown.items():
                facts = (b"", 1, "mine", 0, 0, _packed(record))
                self._file.execute(_REMEMBER_KEY, (record.topic, name, *facts))
        elif unknown:
            self._task.warn(
                f"nothing was sent for {counted(len(unknown), 'key')} that neither "
                f"{self.origin.table} nor its topic has, such as {next(iter(unknown)).decode()}"
            )

    # The topic.

    def _read(self, topic: str) -> Iterator[Converted]:
        """Find out which rows a reader of a topic has."""
        clients = self._task.storage.clients
        if not clients.has_topic(topic):
            return
        ends = clients.admin.list_offsets(topic)
        if any(clients.admin.list_offsets(topic, "earliest").values()):
            self.doubt = f"retention has deleted records of {topic}"
        with clients.consumer() as consumer:
            consumer.assign(list(ends))
            while any(consumer.position(at) < (end or 0) for at, end in ends.items()):
                for record in consumer.poll(_POLL_SECONDS, _PAGE_ROWS):
                    self._remember(record)
                yield self._item()

    def _remember(self, found: Record) -> None:
        record = ConnectRecord(found.topic, found.value, found.key, found.headers)
        row = self._row_of(record)
        if row is None and record.value is not None:
            self.doubt = f"{record.topic} has records in another format"
        if row is None or not self._is_asked_for(row):
            return
        owner = self._owner_of(record, row.change)
        place = (record.topic, row.name)
        if not row.has_key and owner != "mine":
            place = (record.topic, owner.encode() + row.name)
        if not row.has_key and row.is_delete:
            if not self._file.execute(_CROSS_OFF, place).rowcount and owner == "mine":
                self._resends = True  # What sinks have made of a delete without a row is unknown.
            return
        if row.change is None:
            record = ConnectRecord(found.topic, None, found.key, found.headers)
        # A copy may have missed the delete of a row that is asked for.
        copies = 0 if row.is_delete and self._asked is None else 1
        facts = (row.digest, copies, owner, found.partition, found.timestamp, _packed(record))
        self._file.execute(_REMEMBER_KEY if row.has_key else _COUNT_ROW, place + facts)

    def _row_of(self, record: ConnectRecord) -> _Row | None:
        """Return None for a record that is not about a row."""
        headers = dict(record.headers)
        try:
            if record.key and changes.OPERATION in headers and self._pipeline.is_empty:
                content = (record.value or b"") + (headers.get(changes.COLUMNS) or b"")
                is_simple = record.key.startswith(b'{"') and b"," not in record.key
                name = record.key if is_simple else _name_of(decode(record.key, None).key)
                return _Row(name, _digest(content), record.value is None, None)
            plain = self._pipeline.as_json(record)
            change = decode(plain.key, plain.value, plain.headers)
        except (ValueError, Rejected):
            return None
        row = dict(change.logged_row())
        is_delete = row.pop(_REWRITTEN, None) == "true" or change.row is None
        if change.key is None and not row:
            return None
        digest = _digest(to_json([row, dict(change.types)]).encode())
        name = digest if change.key is None else _name_of(change.key)
        return _Row(name, digest, is_delete, change)

    def _owner_of(self, record: ConnectRecord, change: Change | None) -> Owner:
        origin, headers, own_name = self.origin, dict(record.headers), self._task.name
        if change and change.envelope:
            source = change.envelope["source"]
            table = f"{source.get('schema') or source.get('db')}.{source.get('table')}"
            is_mine = (source.get("name"), table) == (origin.server, origin.table)
            return "mine" if is_mine else "other"
        if origin.is_alone and record.topic == origin.topic:
            return "mine"
        if changes.TABLE not in headers:
            return "unknown"
        if headers[changes.TABLE] != origin.table.encode():
            return "other"
        if changes.CONNECTOR in headers:
            return "mine" if headers[changes.CONNECTOR] == own_name.encode() else "unknown"
        return "mine" if record.topic.startswith(f"{own_name}.") else "unknown"

    def _deletes(self, old: ConnectRecord, position: str) -> list[ConnectRecord]:
        """Return the records that delete a row, in the format of the record that wrote it."""
        headers, plain = dict(old.headers), self._pipeline.as_json(old)
        now = _milliseconds()
        if changes.OPERATION in headers:
            row = None if old.key else decode(None, plain.value, plain.headers).row
            changed = {
                changes.OPERATION: changes.DELETE,
                changes.POSITION: position.encode(),
                changes.TIME: b"%d" % now,
                changes.UNCHANGED: None,
                changes.BEFORE: to_json(row).encode() if row else None,
            }
            return [replace(old, value=None, headers=changes.with_headers(old.headers, changed))]
        tombstone = replace(old, value=None)
        if not (value := plain.value and _as_delete(plain.value, now)):
            return [tombstone]
        delete = self._pipeline.with_converted_value(replace(old, value=value))
        return [delete, tombstone] if old.key and self.origin.has_tombstones else [delete]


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
    elif _REWRITTEN in payload:
        payload[_REWRITTEN] = "true"
    else:
        return None
    return to_json(document).encode()


def _name_of(key: object) -> bytes:
    """Return the same bytes for keys that differ only in their schema or the order of fields."""
    return to_json(dict(sorted(key.items())) if isinstance(key, dict) else key).encode()


def _milliseconds() -> int:
    return int(since_1970() * 1000)


def _digest(content: bytes) -> bytes:
    return hashlib.blake2b(content, digest_size=16).digest()


def _packed(record: ConnectRecord) -> bytes:
    fields = (record.topic, record.value, record.key, list(record.headers))
    return marshal.dumps((*fields, record.timestamp, record.partition))


def _unpacked(data: bytes) -> ConnectRecord:
    return ConnectRecord(*marshal.loads(data))
