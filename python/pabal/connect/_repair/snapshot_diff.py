"""The comparison of a table's snapshot with its topic, which yields the records that differ.

The topic is read into a `Ledger`. Each row of the snapshot is then crossed off there, and what is
left over gets ordinary deletes, so every kind of reader ends up with the table as it is.
"""

import contextlib
from collections import defaultdict, deque
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import groupby
from operator import attrgetter, itemgetter
from typing import Any

from pabal._base.plurals import counted
from pabal._base.real_time import since_1970
from pabal._client.consuming.consumer import read_batches
from pabal._rows import changes
from pabal._rows.json_values import from_json, to_json
from pabal.connect._api import Offset, SourceBatch
from pabal.connect._repair.new_keys import NewKeys
from pabal.connect._repair.row_ledger import Ledger, Row
from pabal.connect._repair.row_records import RowRecords, digest_of, name_of, name_of_plain
from pabal.connect._repair.table_topics import Item, Origin, Replacement, SnapshotRequest
from pabal.connect._tasks.pipeline import Converted, Pipeline, records_of
from pabal.connect._tasks.task import Task
from pabal.connect._transforms import ConnectRecord, encoded, header_list

_PAGE_ROWS = 1000
_PAGE_BYTES = 4 << 20
_TRANSACTION_SECONDS = 900  # How long one may stay open: Kafka's transaction.max.timeout.ms.
_RESENT = ((changes.RESENT, b"true"),)

_Mark = changes.Headers | None  # The headers that a row gets, or None if it is not sent.
_Form = tuple[tuple[str, bool], ...]  # The columns of a key, and whether each holds a string.


class Comparison(Replacement):
    """The `Replacement` for a table whose topics have records.

    It yields after each page of work, also without records, because the log waits for its turn.
    """

    def __init__(
        self,
        task: Task,
        pipeline: Pipeline,
        origin: Origin,
        topics: Iterable[str],
        request: SnapshotRequest | None,
        new_keys: NewKeys,
    ) -> None:
        self.origin = origin
        self.is_closed = False
        self._task = task
        self._pipeline = pipeline
        self._topics = list(topics)
        self._request = request
        self._records = RowRecords(pipeline, origin, task.name)
        # The requested keys by their names, unless the whole table is compared.
        self._asked: dict[bytes, ConnectRecord] | None = None
        if request and request.keys is not None:
            self._asked = dict(pair for key in request.keys for pair in self._named(key))
        self._found: set[bytes] = set()  # Those of them that the table or the topic has.
        self._ledger = Ledger()
        # Of the snapshot's rows, by topic. A key of SQLite can have numbers and texts.
        self._key_forms: defaultdict[str, set[_Form]] = defaultdict(set)
        self._new_keys = new_keys

    def close(self) -> None:
        self.is_closed = True
        self._ledger.close()

    def spare(self, records: Sequence[ConnectRecord]) -> None:
        """Leave alone the rows of changes, which are at least as new as the snapshot."""
        for record in records:
            if (row := self._records.row_of(record)) and self._is_asked_for(row.name):
                self._ledger.spare(record.topic, row.name)

    # The topic.

    def begin(self) -> Iterator[Offset[Any]]:
        for topic in self._topics:
            yield from self._read(topic)

    def _read(self, topic: str) -> Iterator[Offset[Any]]:
        clients = self._task.storage.clients
        if not clients.has_topic(topic):
            return
        ranges = {at: range(end or 0) for at, end in clients.admin.list_offsets(topic).items()}
        if any(clients.admin.list_offsets(topic, "earliest").values()):
            self.doubt = f"retention has deleted records of {topic}"
        with clients.consumer(max_poll_records=_PAGE_ROWS) as consumer:
            for records in read_batches(consumer, ranges, timeout=_TRANSACTION_SECONDS):
                rows = []
                for record in records:
                    row = self._records.row_of(record, record.partition, record.timestamp)
                    if row is None and record.value is not None:
                        self.doubt = f"{topic} has records in another format"
                    elif row and self._asked is None:
                        rows.append(row)
                    elif row and self._is_asked_for(row.name):
                        rows.append(row._replace(copies=1))  # A copy may have missed its delete.
                self._ledger.enter(topic, rows)
                yield Offset(None)

    # The snapshot.

    def add(self, batch: SourceBatch[Any]) -> None:
        if self._pipeline.is_empty and batch.keys is not None and not self.origin.server:
            self._add_plain(batch, batch.keys)
            return
        converted = (one for given in records_of(batch) for one in self._pipeline(given))
        for topic, records in groupby(converted, attrgetter("topic")):
            if topic not in self._topics:  # An earlier version has not stored its routes.
                self._topics.append(topic)
                deque(self._read(topic), maxlen=0)
            self._add_converted(topic, list(records))

    def _add_plain(self, batch: SourceBatch[Any], given_keys: Sequence[object]) -> None:
        headers = header_list(batch.headers)
        keys = [encoded(key) or b"" for key in given_keys]
        values = [encoded(value) or b"" for value in batch.values]
        names, columns = list(map(name_of_plain, keys)), dict(headers).get(changes.COLUMNS)
        marks = self._cross_off(batch.topic, names, [digest_of(one, columns) for one in values])
        for mark, rows in _runs(zip(names, values, keys, strict=True), marks):
            self._ledger.keep((batch.topic, rows, [*headers, *mark]))

    def _add_converted(self, topic: str, records: Sequence[ConnectRecord]) -> None:
        rows = [self._records.row_of(record) for record in records]
        names = [row.name if row else b"" for row in rows]
        marks = self._cross_off(topic, names, [row.digest if row else b"" for row in rows])
        new = [
            (name, one.value, one.key, [*one.headers, *mark], one.timestamp, one.partition)
            for name, one, mark in zip(names, records, marks, strict=True)
            if mark is not None
        ]
        if new:
            self._ledger.keep((topic, new, None))

    def _cross_off(self, topic: str, names: list[bytes], digests: list[bytes]) -> list[_Mark]:
        """Note that the table has these rows, and return for each how it has to be sent."""
        self._key_forms[topic].update(map(_form_of, names))
        ledger, pairs = self._ledger, list(zip(names, digests, strict=True))
        sent = ledger.cross_off_keys(topic, [name for name, digest in pairs if name != digest])
        # What sinks have made of a stray delete is unknown. Rows without a key are then not crossed
        # off, so they are deleted before they are sent again.
        if self._request or ledger.has_stray_delete:
            is_due = list(map(self._is_asked_for, names))
        else:
            is_due = [
                not ledger.cross_off_copy(topic, name) if name == own else sent.get(name) != own
                for name, own in pairs
            ]
        return [
            (_RESENT if name in sent else ()) if due else None
            for name, due in zip(names, is_due, strict=True)
        ]

    # The difference. The log has turns in between, so spared rows are left out as late as possible.

    def finish(self, position: str) -> Iterator[Item]:
        deleted = sent = 0
        if self.origin.has_deletes:
            self._enter_unknown_keys()
            for page in self._pages_of_gone_rows():
                for topic, rows in groupby(page, itemgetter(0)):
                    gone = self._unspared(topic, [row for _, row in rows])
                    deleted += len(gone)
                    yield self._deletes(topic, gone, position)
                yield Offset(None)
        # Sinks order a change of the key across partitions by the timestamps.
        deleted_by = _milliseconds()
        while _milliseconds() == deleted_by:
            yield Offset(None)
        for topic, kept, headers in self._ledger.kept():
            new = self._unspared(topic, kept)
            sent += len(new)
            mark = dict(_RESENT) if self.origin in self._new_keys else {}
            if headers is None:
                records = [_marked(ConnectRecord(topic, *row[1:]), mark) for row in new]
                yield Converted(None, self.origin.topic, records)
            else:
                values, keys = [row[1] for row in new], [row[2] for row in new]
                marked = changes.with_headers(headers, mark)
                yield SourceBatch(topic, values, keys, offset=None, headers=marked)
        if self._asked is None and self.origin in self._new_keys:
            yield None  # Commits the rows.
            self._new_keys.discard(self.origin)
        message = "the snapshot of %s is complete: %s sent, and %d deleted"
        self._task.log.info(message, self.origin.table, counted(sent, "row"), deleted)

    def _pages_of_gone_rows(self) -> Iterator[list[tuple[str, Row]]]:
        page: list[tuple[str, Row]] = []
        steps = size = 0
        for topic, row in self._ledger.rows():
            if row.copies and row.owner == "unknown" and self._unspared(topic, [row]):
                self.doubt = f"another connector may have sent rows to {topic}"
            copies = row.copies if row.owner == "mine" else 0
            for _ in range(max(copies, 1)):
                if copies:
                    page.append((topic, row))
                    size += len(row.record)
                steps += 1
                if steps >= _PAGE_ROWS or size >= _PAGE_BYTES:
                    yield page
                    page, steps, size = [], 0, 0
        yield page

    def _unspared(self, topic: str, rows: Sequence[Any]) -> list[Any]:
        spared = self._ledger.spared(topic, (row[0] for row in rows))
        return [row for row in rows if row[0] not in spared]

    def _deletes(self, topic: str, rows: Sequence[Row], position: str) -> Converted:
        now, forms = _milliseconds(), self._key_forms[topic]
        records: list[ConnectRecord] = []
        for row in rows:
            mark: dict[str, bytes] = {}
            if forms and _form_of(row.name) not in forms:
                self._new_keys.add(self.origin)
                mark = {changes.RESENT: to_json([name for name, _ in min(forms)]).encode()}
            deletes = self._records.deletes(topic, row, position, now)
            records += [_marked(one, mark) for one in deletes]
        return Converted(None, self.origin.topic, records)

    # Requests for single rows.

    def _named(self, key: Mapping[str, Any]) -> Iterator[tuple[bytes, ConnectRecord]]:
        """Yield the name and a delete for a key, as the transforms turn it out."""
        headers = [(changes.OPERATION, changes.DELETE), (changes.TABLE, self.origin.table.encode())]
        record = ConnectRecord(self.origin.topic, None, to_json(key).encode(), headers)
        for result in [record] if self.origin.server else self._pipeline(record):
            row = self._records.row_of(result)
            yield row.name if row else name_of(key), result

    def _is_asked_for(self, name: bytes) -> bool:
        if self._asked is not None and name in self._asked:
            self._found.add(name)
        return self._asked is None or name in self._asked

    def _enter_unknown_keys(self) -> None:
        """Have the rows deleted that only a copy has."""
        asked = self._asked or {}
        unknown = {name: record for name, record in asked.items() if name not in self._found}
        # A sink may take 2.0 for the key 2. And Debezium's deletes need more than a key.
        if self._request and self._request.is_verified and not self.origin.server:
            for record in unknown.values():
                if row := self._records.row_of(record):
                    self._ledger.enter(record.topic, [row._replace(copies=1, owner="mine")])
        elif unknown:
            self._task.warn(
                f"nothing was sent for {counted(len(unknown), 'key')} that neither "
                f"{self.origin.table} nor its topic has, such as {next(iter(unknown)).decode()}"
            )


def _runs(
    rows: Iterable[Any], marks: Sequence[_Mark]
) -> Iterator[tuple[changes.Headers, list[Any]]]:
    """Yield the rows that are sent, in runs with the same mark."""
    due = ((mark, row) for row, mark in zip(rows, marks, strict=True) if mark is not None)
    for mark, run in groupby(due, itemgetter(0)):
        yield mark, [row for _, row in run]


def _form_of(name: bytes) -> _Form:
    """Return the form of the key that a row is named by."""
    with contextlib.suppress(ValueError):
        if isinstance(key := from_json(name), dict):
            return tuple((column, isinstance(value, str)) for column, value in key.items())
    return ()


def _marked(record: ConnectRecord, mark: Mapping[str, bytes]) -> ConnectRecord:
    return replace(record, headers=changes.with_headers(record.headers, mark)) if mark else record


def _milliseconds() -> int:
    return int(since_1970() * 1000)
