"""The comparison of a table's snapshot with its topic, which yields the records that differ.

The topic then has ordinary deletes for the rows that are gone, so every kind of reader ends up with
the table as it is. Both sides are kept in a temporary file, because a table may not fit in memory.
"""

from __future__ import annotations

import hashlib
import marshal
import sqlite3
from collections.abc import Iterable, Iterator, Sequence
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
    create table old (topic, name, digest, copies, owner, part, time, record,
        primary key (topic, name));
    create table new (topic, name, digest, record);
    create table spared (topic, name, primary key (topic, name)) without rowid;
    create table asked (name primary key, record) without rowid;
    begin;
"""
# A key is in two partitions after its schema or their number has changed.
_REMEMBER_KEY = """
    insert into old values (?, ?, ?, ?, ?, ?, ?, ?) on conflict (topic, name) do update
    set (digest, copies, owner, part, time, record) = (excluded.digest, excluded.copies,
        excluded.owner, excluded.part, excluded.time, excluded.record)
    where excluded.part = part or excluded.time >= time
"""
_COUNT_ROW = """
    insert into old values (?, ?, ?, ?, ?, ?, ?, ?) on conflict (topic, name) do update
    set copies = copies + excluded.copies
"""
_UNCOUNT_ROW = "update old set copies = copies - 1 where (topic, name) = (?, ?) and copies > 0"
_IS_CHOSEN = """
    not exists (select 1 from spared where (topic, name) = (side.topic, side.name))
    and (not :is_partial or side.name in (select name from asked))
"""
_IN_NEW = "from new where (topic, name) = (side.topic, side.name)"
# Unless the copies of a row without a key agree in number, all are deleted and inserted again.
_GONE = f"""
    select rowid, record, max(copies, 1) from old as side
    where rowid > :after and owner = 'mine' and (copies > 0 or :is_partial) and {_IS_CHOSEN}
        and case when name = digest then :resends or copies <> (select count(*) {_IN_NEW})
            else not exists (select 1 {_IN_NEW}) end
    order by rowid
"""
_DIFFERENT = f"""
    select rowid, record, 1 from new as side
    where rowid > :after and {_IS_CHOSEN} and (:resends or not exists (
        select 1 from old where (topic, name, digest) = (side.topic, side.name, side.digest)
            and owner = 'mine' and copies = (select count(*) {_IN_NEW})))
    order by rowid
"""
_NEVER_SENT = """
    select record from asked where name not in (
        select name from old union all select name from new union all select name from spared)
"""
_UNDECIDED = f"""
    select count(*) from old as side
    where owner = 'unknown' and copies > 0 and {_IS_CHOSEN} and not exists (select 1 {_IN_NEW})
"""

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
        self._topics = set(topics)
        self._keys = request.keys if request else None
        self._resends = request is not None
        self._file = sqlite3.connect("", isolation_level=None)  # SQLite removes it.
        self._file.executescript(_TABLES)

    def close(self) -> None:
        self.is_closed = True
        self._file.close()

    def add(self, batch: SourceBatch[Any]) -> None:
        rows = []
        for record in (one for given in records_of(batch) for one in self._pipeline(given)):
            row = self._row_of(record)
            self._topics.add(record.topic)
            rows.append((record.topic, row and row.name, row and row.digest, _packed(record)))
        self._file.executemany("insert into new values (?, ?, ?, ?)", rows)

    def spare(self, records: Sequence[ConnectRecord]) -> None:
        """Leave alone the rows of changes, which are at least as new as the snapshot."""
        for record in records:
            if row := self._row_of(record):
                self._file.execute("replace into spared values (?, ?)", (record.topic, row.name))

    def finish(self, position: str) -> Iterator[Converted | None]:
        self._file.execute("create index names on new (topic, name)")
        self._ask()
        yield None  # Commits the changes that were sent so far.
        for topic in sorted(self._topics):
            yield from self._read(topic)
        deleted = sent = 0
        if self.origin.has_deletes:
            for page in self._pages(_GONE):
                deleted += len(page)
                yield self._item([one for old in page for one in self._deletes(old, position)])
            if not self.origin.server:  # Only in pabal's format is the key known without a record.
                for (packed,) in self._file.execute(_NEVER_SENT).fetchall():
                    yield self._item(self._deletes(_unpacked(packed), position))
            self._warn_of_undecided()
        for page in self._pages(_DIFFERENT):
            sent += len(page)
            yield self._item(page)
        message = "the snapshot of %s is complete: %s sent, and %d deleted"
        self._task.log.info(message, self.origin.table, counted(sent, "row"), deleted)

    def _item(self, records: Sequence[ConnectRecord]) -> Converted:
        return Converted(None, self.origin.topic, records)

    def _ask(self) -> None:
        """Store the keys of a request, as the transforms turn them out."""
        headers = [(changes.OPERATION, changes.DELETE), (changes.TABLE, self.origin.table.encode())]
        for key in self._keys or ():
            record = ConnectRecord(self.origin.topic, None, to_json(key).encode(), headers)
            for result in [record] if self.origin.server else self._pipeline(record):
                row = self._row_of(result)
                name = row.name if row else _name_of(key)
                self._file.execute("replace into asked values (?, ?)", (name, _packed(result)))

    def _read(self, topic: str) -> Iterator[None]:
        """Find out which rows a reader of a topic has."""
        clients = self._task.storage.clients
        if not clients.has_topic(topic):
            return
        ends = clients.admin.list_offsets(topic)
        if self._keys is None and any(clients.admin.list_offsets(topic, "earliest").values()):
            self._task.warn(
                f"retention has deleted records of {topic}, so copies may keep rows that "
                f"{self.origin.table} has lost: run pabal connect verify --repair"
            )
        with clients.consumer() as consumer:
            consumer.assign(list(ends))
            while any(consumer.position(at) < (end or 0) for at, end in ends.items()):
                for record in consumer.poll(_POLL_SECONDS, _PAGE_ROWS):
                    self._remember(record)
                yield None

    def _remember(self, found: Record) -> None:
        record = ConnectRecord(found.topic, found.value, found.key, found.headers)
        if (row := self._row_of(record)) is None:
            return
        owner = self._owner_of(record, row.change)
        place = (record.topic, row.name)
        if not row.has_key and owner != "mine":
            place = (record.topic, owner.encode() + row.name)
        if not row.has_key and row.is_delete:
            if not self._file.execute(_UNCOUNT_ROW, place).rowcount and owner == "mine":
                self._resends = True  # What sinks have made of a delete without a row is unknown.
            return
        packed = _packed(record if row.change else replace(record, value=None))
        copies = 0 if row.is_delete else 1
        facts = (row.digest, copies, owner, found.partition, found.timestamp, packed)
        self._file.execute(_REMEMBER_KEY if row.has_key else _COUNT_ROW, place + facts)

    def _row_of(self, record: ConnectRecord) -> _Row | None:
        """Return None for a record that is not about a row."""
        headers = dict(record.headers)
        try:
            if record.key and changes.OPERATION in headers and self._pipeline.is_empty:
                content = (record.value or b"") + (headers.get(changes.COLUMNS) or b"")
                name = _name_of(decode(record.key, None).key)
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

    def _pages(self, query: str) -> Iterator[list[ConnectRecord]]:
        """Yield the records that a query finds. Each page is a new query, as rows are spared."""
        parameters = {"after": 0, "resends": self._resends, "is_partial": self._keys is not None}
        while True:
            page: list[ConnectRecord] = []
            size = 0
            cursor = self._file.execute(query, parameters)
            for parameters["after"], packed, copies in cursor:
                page += [_unpacked(packed)] * copies
                size += len(packed) * copies
                if len(page) >= _PAGE_ROWS or size >= _PAGE_BYTES:
                    break
            cursor.close()
            if not page:
                return
            yield page

    def _warn_of_undecided(self) -> None:
        ((count,),) = self._file.execute(_UNDECIDED, {"is_partial": self._keys is not None})
        if count:
            self._task.warn(
                f"{self.origin.table} lacks {counted(count, 'row')} of its topic, which are not "
                "deleted because another connector may have sent them: run pabal connect verify"
            )

    def _deletes(self, old: ConnectRecord, position: str) -> list[ConnectRecord]:
        """Return the records that delete a row, in the format of the record that wrote it."""
        headers, plain = dict(old.headers), self._pipeline.as_json(old)
        now = int(since_1970() * 1000)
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
    fields = key if isinstance(key, dict) else {"": key}
    return to_json(sorted(fields.items())).encode()


def _digest(content: bytes) -> bytes:
    return hashlib.blake2b(content, digest_size=16).digest()


def _packed(record: ConnectRecord) -> bytes:
    fields = (record.topic, record.value, record.key, list(record.headers))
    return marshal.dumps((*fields, record.timestamp, record.partition))


def _unpacked(data: bytes) -> ConnectRecord:
    return ConnectRecord(*marshal.loads(data))
