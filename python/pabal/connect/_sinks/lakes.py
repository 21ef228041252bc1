"""The base of the sinks that write the tables of a data lake."""

from __future__ import annotations

import hashlib
import os
import tempfile
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any, ClassVar, Literal

from pabal._base.real_time import since_1970
from pabal._host.durability import sync_folder
from pabal._protocol.records import TopicPartition
from pabal.connect._api import ConfigError, Sink, require
from pabal.connect._sinks.targets import Fenced, blocking, refuse_shared_table
from pabal.connect._sinks.values import check_choices, check_types

_ATTEMPTS = 5  # Of one commit, before the worker pauses the task and shows the error.
_COARSEST_SECONDS = 2  # The resolution of files' times, on any file system.
_CURRENT_ROWS = "pabal/upsert"  # Stored like an offset, in a table that is not a log.
_Stored = tuple[int | None, int | None]
_Commit = Callable[[Any, Any, Mapping[str, int]], None]  # See `LakeSink.append`.


class Conflict(Exception):
    """Another writer has changed the table since it was loaded."""


class ConstraintViolated(Exception):
    """One of the rows violates a constraint of the table."""


@dataclass(kw_only=True)
class LakeSink(Sink, ABC):
    """Writes rows and their offsets to a table in one commit.

    Parameters
    ----------
    mode : {"append", "upsert"}
        "append" adds a row for each record. "upsert" keeps the current row of each record key, or
        of the columns in the header ``row_key``, and lets tombstones delete rows.
    types : mapping
        The types of columns that the sink creates, e.g. ``{"price": "decimal(8,2)"}``.
    batch_records, batch_bytes, batch_seconds
        A commit is made when one of these limits is reached.
    """

    mode: Literal["append", "upsert"] = "append"
    types: Mapping[str, str] = field(default_factory=dict)
    batch_records: int = 1_000_000
    batch_bytes: int = 64 << 20
    batch_seconds: float = 60.0

    _widens_decimals: ClassVar[bool] = False  # Whether `append` can give a column more digits.

    def __post_init__(self) -> None:
        check_types(self.types)
        check_choices(self, "mode")
        # The offset and the digest of the topic's id, as this task has read or written them last.
        self._offsets: dict[TopicPartition, _Stored] = {}

    @abstractmethod
    def name_of(self, topic: str) -> str:
        """Return the name of a topic's table."""

    @abstractmethod
    def load(self, name: str) -> Any:
        """Return the newest version of a table; None if there is no table."""

    @abstractmethod
    def create(self, name: str, schema: Any) -> None:
        """Create an empty table, unless another task was faster."""

    @abstractmethod
    def schema_of(self, table: Any) -> Any:
        """Return the Arrow schema of a table."""

    @abstractmethod
    def stored_offset(self, table: Any, key: str) -> int | None:
        """Return an offset that `append` has stored."""

    @abstractmethod
    def append(self, table: Any, rows: Any, offsets: Mapping[str, int]) -> None:
        """Commit rows, new columns and offsets on top of this version, or raise `Conflict`."""

    def _is_ours(self, table: Any) -> bool:
        """Return whether a sink has created a table, and so may `_replace` it."""
        return False

    def _scan(self, table: Any, columns: Sequence[str] | None = None) -> Iterator[Any]:
        """Yield all rows in Arrow batches, with all columns or with those of some that exist."""
        raise NotImplementedError

    def _merge(self, table: Any, rows: Any, keys: Any, offsets: Mapping[str, int]) -> None:
        """Like `append`, in place of the rows with some ``_key``. Deletes among rows add none."""
        raise NotImplementedError

    def _replace(self, table: Any, batches: Any) -> None:
        """Commit an Arrow stream in place of this version's types and rows, or raise `Conflict`."""
        raise NotImplementedError

    def offsets(self, partitions: Sequence[TopicPartition]) -> dict[TopicPartition, int]:
        for name, group in self._by_table(partitions).items():
            with blocking(group, *self._table_errors()):
                self._offsets.update(self._stored_offsets(self.load(name), group))
        return {at: offset for at in partitions if (offset := self._offsets[at][0]) is not None}

    def knows_topic(self, partition: TopicPartition) -> bool | None:
        digest = self._offsets[partition][1]
        return None if digest is None else digest == self._digest(partition)

    def set_offsets(self, offsets: Mapping[TopicPartition, int]) -> None:
        for name, group in self._by_table(list(offsets)).items():
            with blocking(group, *self._table_errors()), self._synced(name):
                if (table := self.load(name)) is not None:
                    empty = self.schema_of(table).empty_table()
                    self._commit(table, empty, {at: offsets[at] for at in group}, self.append)

    def write_arrow(self, batch: Any) -> None:
        from pabal.connect._sinks.arrow_rows import by_partition

        records = dict(by_partition(batch))
        for name, group in self._by_table(list(records)).items():
            join = require("pyarrow", "pyarrow").concat_tables
            with blocking(group, *self._table_errors()), self._synced(name):
                self._write_or_halve(name, join(records[partition] for partition in group))

    def _has_row_for_key(self) -> bool:
        return self.mode == "upsert"

    def _template(self) -> str:
        """Return the setting that names the tables."""
        return ""

    def _table_errors(self) -> tuple[type[Exception], ...]:
        """Return the errors of the library that concern only one table."""
        return ()

    def _local_folder(self, name: str) -> Path | None:
        """Return the folder of a table, if it is on a disk."""
        return None

    @contextmanager
    def _synced(self, name: str) -> Iterator[None]:
        """Make durable what the block writes to a table, which the libraries do not."""
        began = since_1970() - _COARSEST_SECONDS
        yield
        if (folder := self._local_folder(name)) is None:
            return
        # Other programs may delete old files and folders, and a parent may be another user's.
        below = (Path(at, one) for at, _, files in os.walk(folder) for one in (*files, "."))
        for path in (*below, *folder.absolute().parents):
            with suppress(FileNotFoundError, PermissionError):
                if path.stat().st_mtime >= began:
                    sync_folder(path)  # This syncs a file too.

    def _write_or_halve(self, name: str, records: Any) -> None:
        """Write what the table's constraints accept. Each half is committed with its offsets."""
        try:
            self._write(name, records)
            return
        except ConstraintViolated as error:
            reason = str(error)
        places = list(zip(*(column.to_pylist() for column in records.columns[:3]), strict=True))
        # Transforms can make several records of one, which have to stay together.
        cuts = [index for index in range(1, len(places)) if places[index] != places[index - 1]]
        if cuts:
            middle = cuts[len(cuts) // 2]
            self._write_or_halve(name, records[:middle])
            self._write_or_halve(name, records[middle:])
        else:
            self.context.reject(places[0], reason)

    def _write(self, name: str, records: Any) -> None:
        from pabal.connect._sinks.arrow_rows import RowReader, by_partition, next_offset, origins
        from pabal.connect._sinks.current_rows import with_row_keys, without_marked_rows

        offsets = {partition: next_offset(run) for partition, run in by_partition(records)}
        if self.mode == "upsert":
            for topic in {at.topic for at in offsets}:
                refuse_shared_table(self._template(), self.name_of, topic, self.context.topic_ids)
            for topic, headers in origins(records):
                self.context._require_one_table(topic, headers)
            records = with_row_keys(without_marked_rows(records), self.context.reject)
        if not len(records):
            return
        reason = "the table disappears after it was created"
        for _ in range(_ATTEMPTS):
            table = self.load(name)
            for partition, stored in self._stored_offsets(table, list(offsets)).items():
                if stored != self._offsets[partition]:
                    raise Fenced(partition)
            reader = RowReader(
                self.types,
                self.context.reject,
                () if table is None else self.schema_of(table),
                widens_decimals=self._widens_decimals,
                may_retype=table is not None and self._is_ours(table),
            )
            if (rows := reader.read(records)) is None:
                return
            if table is None:  # Another task may create it first, with other types.
                self.create(name, rows.schema)
                del rows  # They are not needed while the records are read again.
                continue
            try:
                if wider := self._retyped(table, rows.schema, reader.learned):
                    del rows
                    self._widen(name, table, wider)
                    continue
                commit: _Commit = self.append
                if self.mode == "upsert":
                    rows, commit = self._as_merge(name, table, records, rows)
                for warning in reader.warnings(rows, is_log=self.mode == "append"):
                    self.context._warn(f"table {name}: {warning}")
                self._commit(table, rows, offsets, commit)
                return
            except Conflict as conflict:
                reason = str(conflict)
        raise Conflict(f"cannot commit to table {name} in {_ATTEMPTS} attempts: {reason}")

    def _as_merge(self, name: str, table: Any, records: Any, changes: Any) -> tuple[Any, _Commit]:
        """Return the net effect of changes, and the function that commits it."""
        from pabal.connect._sinks.current_rows import foreign_topics, plan_merge

        marks = {} if self.stored_offset(table, _CURRENT_ROWS) else {_CURRENT_ROWS: 1}
        if marks and any(map(len, self._scan(table))):
            raise ConfigError(
                f"table {name} has rows that were not written with mode upsert, which cannot "
                "replace them: choose a new table"
            )
        topics = foreign_topics(records) - self.context._own_topics
        rows, keys = plan_merge(changes, partial(self._scan, table), topics)

        def commit(table: Any, rows: Any, offsets: Mapping[str, int]) -> None:
            if len(keys):
                self._merge(table, rows, keys, offsets)
            else:
                self.append(table, rows, {**offsets, **marks})

        return rows, commit

    def _retyped(self, table: Any, schema: Any, learned: Iterable[str]) -> list[Any]:
        """Return the fields whose new types need other data files."""
        from pabal.connect._sinks.arrow_types import has_more_digits

        old = {field.name: field.type for field in self.schema_of(table)}
        fields = [schema.field(column) for column in learned if column in old]
        if self._widens_decimals:
            return [one for one in fields if not has_more_digits(one.type, old[one.name])]
        return fields

    def _widen(self, name: str, table: Any, fields: Sequence[Any]) -> None:
        """Write a table again with wider columns, as a database would."""
        from pabal.connect._sinks.arrow_rows import with_schema
        from pabal.connect._sinks.arrow_types import pa

        wider = {field.name: field for field in fields}
        what = ", ".join(f"{field.name} to {field.type}" for field in fields)
        self.context.log.info("writing table %s again, to widen %s", name, what)
        schema = pa.schema(wider.get(field.name, field) for field in self.schema_of(table))
        # By way of a file, because Delta's library cannot read a table while it writes one.
        with tempfile.TemporaryFile() as file:
            options = pa.ipc.IpcWriteOptions(compression="lz4")
            with pa.ipc.new_stream(file, schema, options=options) as writer:
                try:
                    for batch in self._scan(table):
                        writer.write_batch(with_schema(batch, schema))
                except ValueError as error:
                    raise ConfigError(f"table {name}: {error}; set types for a new table") from None
            file.seek(0)
            self._replace(table, pa.ipc.open_stream(file))

    def _commit(
        self, table: Any, rows: Any, offsets: Mapping[TopicPartition, int], commit: _Commit
    ) -> None:
        numbers = {self._key(at): offset for at, offset in offsets.items()}
        numbers |= {f"{self._key(at)}/id": self._digest(at) for at in offsets}
        commit(table, rows, numbers)
        self._offsets.update({at: (offset, self._digest(at)) for at, offset in offsets.items()})

    def _stored_offsets(
        self, table: Any, partitions: Sequence[TopicPartition]
    ) -> dict[TopicPartition, _Stored]:
        def stored(key: str) -> int | None:
            return None if table is None else self.stored_offset(table, key)

        return {at: (stored(self._key(at)), stored(f"{self._key(at)}/id")) for at in partitions}

    def _digest(self, partition: TopicPartition) -> int:
        """Return the topic's id as a number, which is all that Delta stores with a commit."""
        topic_id = self.context.topic_ids.get(partition.topic, "")
        return int.from_bytes(hashlib.sha256(topic_id.encode()).digest()[:7], "big")

    def _key(self, partition: TopicPartition) -> str:
        return f"pabal/{self.context.name}/{partition.topic}-{partition.partition}"

    def _by_table(self, partitions: Sequence[TopicPartition]) -> dict[str, list[TopicPartition]]:
        groups: dict[str, list[TopicPartition]] = {}
        for partition in partitions:
            groups.setdefault(self.name_of(partition.topic), []).append(partition)
        return groups

    def check(self) -> list[str]:
        lines = []
        for topic in self.context.topics:
            name = self.name_of(topic)
            state = "the new table" if self.load(name) is None else "table"
            lines.append(f"would {self.mode} {topic} to {state} {name}")
        return lines
