"""The classes that a connector is written with.

A connector is a dataclass whose fields are its settings. Each task works with a copy of its own, in
one thread. After an error the worker closes that copy, waits, and opens a new one, so a connector
needs no code to reconnect.
"""

from __future__ import annotations

import dataclasses
import logging
import threading
from abc import ABC, abstractmethod
from collections.abc import (
    AsyncIterator,
    Awaitable,
    Callable,
    Iterator,
    Mapping,
    MutableSet,
    Sequence,
    Set,
)
from dataclasses import dataclass, field
from typing import Any, ClassVar, TypeAlias

from pabal._base.libraries import library
from pabal.connect._config.error import ConfigError as ConfigError
from pabal.connect._config.kafka_config import KafkaConnectConfig
from pabal.connect._repair.table_topics import TableTopics
from pabal.connect._source_items import Headers as Headers
from pabal.connect._source_items import Offset as Offset
from pabal.connect._source_items import SourceBatch as SourceBatch
from pabal.connect._source_items import SourceItem as SourceItem
from pabal.connect._source_items import SourceRecord as SourceRecord
lazy from pabal._protocol.records import Record, TopicPartition

# A part of a source, e.g. {"table": "orders"}. Kafka Connect calls it a source partition.
Part = Mapping[str, Any]
# A record, or its topic, partition and offset.
RecordOrPlace: TypeAlias = "Record | tuple[str, int, int]"


class Rejected(Exception):
    """Raised by a sink for a record that its target will never accept.

    The record goes to the dead letter topic, and the rest of the batch is written again.

    Parameters
    ----------
    record : pabal.Record, (topic, partition, offset) or None
        None if the target does not say which record it refuses. The worker then halves the batch
        until it has found the record.
    reason : str
        Stored in a header of the dead letter.
    """

    __module__ = "pabal.connect"

    def __init__(self, record: RecordOrPlace | None, reason: str) -> None:
        super().__init__(reason)
        self.record = record
        self.reason = reason


def _raise_rejected(record: Any, reason: str) -> None:
    raise Rejected(record, reason)


@dataclass(frozen=True)
class Context:
    """What a connector knows of its task, as ``self.context``.

    Attributes
    ----------
    name : str
        The connector's name.
    part : mapping
        The one of `Source.partitions` that this task reads.
    topics : sequence of str
        The topics that a sink reads; empty if it subscribes by a pattern.
    stopping : threading.Event
        Set when the task has to end. Use ``stopping.wait(seconds)`` instead of sleeping.
    log : logging.Logger
        A logger that hides the connector's secrets.
    reject : callable
        ``reject(record, reason)`` sends a record to the dead letter topic and returns, so that
        `Sink.write` can go on with its batch. It raises an error if there is no such topic. A
        source passes a `SourceRecord`, which is committed with the next item that it yields.
    claims : set of str
        Names for what a source has created in the other system, and may therefore remove. A change
        is durable at once, and survives a reset of the offsets. The set is empty in `check`.
    topic_ids : mapping
        The id of each topic that a sink reads, from the first call of `Sink.offsets` on.
    """

    name: str = "connector"
    part: Part = field(default_factory=dict)
    topics: Sequence[str] = ()
    stopping: threading.Event = field(default_factory=threading.Event)
    log: logging.Logger = field(default_factory=lambda: logging.getLogger("pabal.connect"))
    reject: Callable[[RecordOrPlace | SourceRecord[Any], str], None] = _raise_rejected
    claims: MutableSet[str] = field(default_factory=set)
    topic_ids: Mapping[str, str] = field(default_factory=dict)
    _announce: Callable[[Mapping[str, Any]], None] = lambda announcements: None
    _topics: TableTopics = field(default_factory=TableTopics)
    # Logs a text once, and keeps it in the status.
    _warn: Callable[[str], None] = logging.getLogger("pabal.connect").warning
    # Whether the other partitions of a sink's topic have unwritten records before a timestamp.
    _are_others_behind: Callable[[TopicPartition, int], bool] = lambda partition, timestamp: False
    # Those of some offsets of a partition whose keys have later records, as compaction finds them.
    _superseded: Callable[[TopicPartition, Sequence[int]], set[int]] = lambda partition, _: set()
    # Stops a sink's topic if these headers are those of a change of another table than before.
    _require_one_table: Callable[[str, Any], None] = lambda topic, headers: None
    _is_compacted: Callable[[str], bool | None] = lambda topic: False  # None without the right.
    # The topics of a sink that are known to come from a source or a program of pabal.
    _own_topics: Set[str] = frozenset()
    _has_other_tasks: bool = False  # Other tasks of a sink write further partitions.


class Connector:
    """The base of `Source` and `Sink`.

    Check settings in ``__post_init__`` and raise `ConfigError`; connect in `open`. Methods whose
    result may be awaitable can be coroutines, which all run in the task's event loop.
    """

    context: Context = Context()

    def open(self) -> Awaitable[None] | None:
        """Connect to the other system, before the first read or write."""
        return None

    def close(self) -> Awaitable[None] | None:
        """Release what `open` took. It is also called if `open` failed halfway."""
        return None

    def check(self) -> Sequence[str] | Awaitable[Sequence[str]]:
        """Return lines that say what the connector would do, or raise what would stop it.

        ``pabal connect check`` calls it without `open`. It may connect, but changes nothing.
        """
        return []

    def status(self) -> Mapping[str, object] | Awaitable[Mapping[str, object]]:
        """Return facts for ``pabal connect describe``, e.g. ``{"held_log_bytes": 0}``.

        It is called every few seconds while the connector is open, also when it is paused. Numbers
        become metrics, and a text under the key ``"warning"`` is logged. ``"waiting_for"`` explains
        a stall. ``"problems"`` maps each table, topic or file that is left out to the reason.
        """
        return {}

    def is_local(self) -> bool:
        """Return whether the connector uses files of this machine, so that groups refuse it."""
        return False

    @classmethod
    def from_kafka_connect(cls, config: KafkaConnectConfig) -> dict[str, object]:
        """Return this class's settings for a configuration of the Java connector it replaces.

        They may include `ConnectorOptions`, and ``"class"`` to choose another class.
        """
        raise ConfigError(f"{cls.__name__} does not take the settings of {config.class_name}")


class Source[OffsetT](Connector, ABC):
    """Reads another system into topics, exactly once for ``read_committed`` consumers.

    Attributes
    ----------
    poll_interval : float
        Seconds that the worker waits when there is nothing new; 0 if `read` waits itself.
    is_text : bool
        Whether converters take all keys and values as text, even those that look like JSON.

    Examples
    --------
    >>> from dataclasses import dataclass
    >>> @dataclass
    ... class Count(Source[int]):
    ...     limit: int
    ...     def read(self, offset):
    ...         for number in range(offset or 0, self.limit):
    ...             yield SourceRecord("numbers", number, offset=number + 1)
    >>> [record.value for record in Count(3).read(1)]
    [1, 2]
    """

    poll_interval: float = 0.05
    is_text: ClassVar[bool] = False
    _is_of_database: ClassVar[bool] = False  # It takes requests for snapshots, and never blocks.

    @abstractmethod
    def read(
        self, offset: OffsetT | None
    ) -> Iterator[SourceItem[OffsetT]] | AsyncIterator[SourceItem[OffsetT]]:
        """Yield what comes after ``offset``, which is None at the very beginning.

        When there is nothing new, either return, and `read` is called again with the last offset,
        or yield None. Both commit at once. The worker can only pause or stop at a ``yield``, so
        yield None before waiting, and wait for less than a second.
        """

    def _read_gathered(
        self, offset: OffsetT | None
    ) -> Iterator[SourceItem[OffsetT]] | AsyncIterator[SourceItem[OffsetT]]:
        """Like `read`, for a caller that also takes `Gathered` records."""
        return self.read(offset)

    def partitions(self) -> Sequence[Part] | Awaitable[Sequence[Part]]:
        """Return the parts that can be read independently, e.g. ``[{"table": "orders"}]``.

        Each part gets a task and an offset of its own. It is called without `open`, when the
        connector is started or restarted.
        """
        return [{}]

    def committed(self, offset: OffsetT) -> Awaitable[None] | None:
        """Release what lies before ``offset``, which is durable now.

        It is called after each commit, while `read` is suspended or has returned.
        """
        return None

    def end(self) -> Any:
        """Return a mark of where the other system ends now, for `has_reached`.

        ``--once`` and `Worker.wait_until_caught_up` wait for that mark. By default there is none,
        and they wait until `read` has nothing new.
        """
        return None

    def has_reached(self, end: Any) -> bool:
        """Return whether `read` has yielded everything before a mark of `end`."""
        return False

    def release(self) -> Awaitable[None] | None:
        """Remove what the source keeps in the other system, such as a replication slot.

        ``pabal connect delete --release`` calls it without `open`, after all tasks have stopped.
        """
        return None

    def topic_config(self, topic: str) -> Mapping[str, object]:
        """Return the settings of a topic that the worker creates for this source."""
        return {}


class Sink(Connector):
    """Writes topics into another system: at least once, and with `offsets` exactly once.

    A sink defines `write` or `write_arrow`. With both, `write` gets the results of transforms.

    Attributes
    ----------
    batch_records, batch_bytes : int
        A batch is written when it has this many records, or about this many bytes with headers.
    batch_seconds : float
        How long a smaller batch waits for more records.
    max_tasks : int or None
        The most tasks that may write at a time, in all workers together.

    Examples
    --------
    >>> class Print(Sink):
    ...     def write(self, records):
    ...         for record in records:
    ...             print(record.value)
    """

    batch_records: int = 10_000
    batch_bytes: int = 64 << 20
    batch_seconds: float = 0.0
    max_tasks: ClassVar[int | None] = None

    def write(self, records: Sequence[Record]) -> Awaitable[None] | None:
        """Write a batch, and return when it is durable.

        Keys and values are bytes or None. The batch is not empty, and may hold several partitions.
        Offsets ascend within a partition, but have gaps; the records that a transform made of one
        record share its offset, and are in one batch.
        """
        raise NotImplementedError

    def write_arrow(self, batch: Any) -> Awaitable[None] | None:
        """Like `write`, for a ``pyarrow.Table`` with the columns of `Consumer.poll_arrow`."""
        raise NotImplementedError

    def offsets(
        self, partitions: Sequence[TopicPartition]
    ) -> Mapping[TopicPartition, int] | Awaitable[Mapping[TopicPartition, int]]:
        """Return the next offset that the target expects, for those partitions that it knows.

        It is called for partitions that are newly assigned, before their first `write`. That has to
        store the offset after its last record atomically with the records, and has to fail if the
        target's offset is no longer the one that this task read or wrote last.
        """
        return {}

    def knows_topic(self, partition: TopicPartition) -> bool | None:
        """Return whether the offset that `offsets` gave was stored for the topic's present id.

        To define it, store the id in ``context.topic_ids`` with each offset. After False, the topic
        is read from its start. None leaves the question to the worker, which cannot recognize the
        offset of another cluster.
        """
        return None

    def set_offsets(self, offsets: Mapping[TopicPartition, int]) -> Awaitable[None] | None:
        """Overwrite the offsets in the target, after ``pabal connect offsets`` changed them.

        The offsets of a sink that defines `offsets` but not this method cannot be changed.
        """
        return None

    def _has_row_for_key(self) -> bool:
        """Return whether a record replaces the row of its key, which makes their order matter."""
        return False

    def _deletes_rows(self) -> bool:
        """Return whether a tombstone deletes the row of its key."""
        return self._has_row_for_key()

    def _has_rows_to_delete(self, topic: str) -> bool:
        """Return whether the target has rows that only this topic's tombstones would delete."""
        return self._deletes_rows()

    def _has_chosen_key(self) -> bool:
        """Return whether the user has said what identifies a row, whatever the records' keys."""
        return False


def secret(default: Any = dataclasses.MISSING, **options: Any) -> Any:
    """Return a dataclass field for a setting that must not appear in logs, listings or topics.

    A password within a URL or a connection string is hidden without this. ``options`` are those of
    `dataclasses.field`.

    Examples
    --------
    >>> from dataclasses import dataclass
    >>> @dataclass
    ... class Chat(Sink):
    ...     room: str
    ...     token: str = secret()
    >>> Chat("kitchen", "s3cr3t")
    Chat(room='kitchen')
    """
    return field(default=default, repr=False, metadata={"secret": True}, **options)


def require(module: str, package: str) -> Any:
    """Import an optional library, or raise a `ConfigError` that names the package to install.

    Examples
    --------
    >>> require("json", "json").dumps(1)
    '1'
    """
    try:
        return library(module, package)
    except ImportError as error:
        raise ConfigError(str(error)) from error
