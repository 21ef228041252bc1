"""A compacted topic as a table, which any number of threads and processes read and change."""

import logging
import threading
from collections.abc import Callable, Iterable, Mapping, Sequence

from pabal import errors
from pabal._base.real_time import monotonic, retry, time_until
from pabal._client.consuming.consumer import watch_truncations
from pabal._protocol.partitions import TopicDescription, TopicPartition
from pabal._protocol.records import Record
from pabal.admin._internal_topics import creation
from pabal.admin._internal_topics.clients import Clients

Values = Mapping[bytes, bytes]
Writes = Iterable[tuple[bytes | None, bytes | None]]

# What a writer is told when another one has started since; which of them depends on the moment.
_OVERTAKEN = (
    errors.ProducerFencedError,
    errors.InvalidProducerEpochError,
    errors.InvalidProducerIdMappingError,  # The rival used up the epochs, and got a new id.
    errors.InvalidTxnStateError,
    errors.TransactionAbortableError,
    errors.ConcurrentTransactionsError,
)
_TRANSACTION_MS = 10_000  # How long the transaction of a killed writer holds up readers.
_TOMBSTONE_SECONDS = 600.0  # How long tombstones are assumed to stay, unless the topic says more.
_POLL_SECONDS = 0.002  # Short, because a marker advances the position without ending the poll.
_MOST_RECORDS = 100_000

_log = logging.getLogger("pabal")


def latest_values(values: Values, records: Sequence[Record]) -> Values:
    """Replay records on the plainest state: the latest value of each key."""
    latest = dict(values)
    for record in records:
        if record.key is None:
            _log.warning("skipped offset %d of %s, which has no key", record.offset, record.topic)
        elif record.value is None:
            latest.pop(record.key, None)
        else:
            latest[record.key] = record.value
    return latest


class Table[S]:
    """The state that results from the committed records of a topic.

    ``replay`` returns the state after some more records, and leaves the one before unchanged. So a
    state is a snapshot, which needs no lock. The attribute ``state`` has the latest one.
    ``query_seconds`` limits the consumer's requests for offsets, and ``partition_count`` the
    partitions that are read.
    """

    def __init__(
        self,
        clients: Clients,
        topic: str,
        empty: S,
        replay: Callable[[S, Sequence[Record]], S],
        query_seconds: float = 3.0,
        partition_count: int | None = None,
    ) -> None:
        self.topic = topic
        self.state = empty
        self._clients = clients
        self._partition_count = partition_count
        self._empty = empty
        self._replay = replay
        self._tombstone_seconds = _TOMBSTONE_SECONDS
        self._write_lock = threading.Lock()
        self._lock = threading.Lock()  # Guards the fields below.
        self._consumer = clients.consumer(default_api_timeout_ms=query_seconds * 1000)
        self._replayed = empty  # The state at the consumer's position.
        self._is_whole = False  # It was read to the end since it was empty.
        self._was_truncated = False  # It has started over by itself, so no `read` may follow.
        self._topic_id: str | None = None
        self._leader_epochs: list[int] = []
        self._read_at = 0.0
        watch_truncations(self._consumer, lambda _: self._start_over(was_truncated=True))

    def prepare(self, config: Mapping[str, object], writer: str) -> dict[str, str]:
        """Create or check the topic, and return how it is cleaned; see `creation.ensure`."""
        config = {"cleanup.policy": "compact", **config}
        settings = creation.ensure(self._clients, self.topic, config, writer)
        kept_seconds = int(settings.get("delete.retention.ms") or 0) / 1000
        self._tombstone_seconds = max(_TOMBSTONE_SECONDS, kept_seconds / 2)
        return settings

    def read(self, timeout: float, *, stable: bool = False) -> S:
        """Return a state with everything that was committed before the call.

        It reads up to the high watermark, and so waits for open transactions: committed records may
        lie behind them. With ``stable`` it stops before them, which misses no finished `change`.
        """
        deadline = monotonic() + timeout
        described = self._clients.admin.describe_topic(self.topic, timeout=timeout)
        with self._lock:
            partitions = self._assign(described)
            self._poll(0)  # It reveals a truncation, which has moved the position back.
            ends: Mapping[TopicPartition, int | None] = (
                self._consumer.end_offsets(*partitions) if stable else {}
            )
        ends = ends or self._clients.admin.list_offsets(partitions, timeout=timeout)
        while True:
            with self._lock:
                if all(self._consumer.position(at, timeout) >= (ends[at] or 0) for at in ends):
                    self.state, self._is_whole = self._replayed, True
                    return self.state
                if monotonic() >= deadline:
                    raise TimeoutError(
                        f"topic {self.topic} was not read to its end within {timeout:.3g} s"
                        + self._obstacle(ends)
                    )
                self._poll(_POLL_SECONDS)

    def follow(self) -> S:
        """Return a state with the records that have arrived since a `read`, without waiting."""
        with self._lock:
            while self._poll(0):
                pass
            if self._was_truncated and not self._is_whole:
                lags = map(self._consumer.lag, self._consumer.assignment())
                self._is_whole = all(lag == 0 for lag in lags)
            if self._is_whole:
                self.state = self._replayed
            return self.state

    def change(self, writer: str, decide: Callable[[S], Writes], timeout: float) -> S:
        """Write the keys and values that ``decide`` returns, and return a state that has them.

        Writers take turns by the transactional id ``writer``: each fences the previous one, reads
        to the end, decides and commits. One that is overtaken meanwhile starts again, so ``decide``
        may be called several times.
        """
        deadline = monotonic() + timeout

        def take_turn(_: float) -> None:
            with (
                self._write_lock,
                self._clients.producer(
                    transactional_id=writer,
                    transaction_timeout_ms=_TRANSACTION_MS,
                    max_block_ms=self._clients.timeout * 1000,
                ) as producer,
                producer.transaction(time_until(deadline)),
            ):
                for key, value in decide(self.read(time_until(deadline))):
                    producer.send(self.topic, value, key=key)

        retry(take_turn, _OVERTAKEN, f"topic {self.topic} was not free of other writers", timeout)
        # A commit returns before its marker is written, and readers see nothing until then.
        return self.read(timeout)

    @property
    def leader_epoch(self) -> int:
        """The highest leader epoch of the topic, as of the last `read`."""
        return max(self._leader_epochs, default=0)

    def close(self) -> None:
        """Close the consumer."""
        with self._lock:
            self._consumer.close()

    def _assign(self, topic: TopicDescription) -> list[TopicPartition]:
        """Return the partitions, and start over if what was replayed may be out of date."""
        described = topic.partitions[: self._partition_count]
        partitions = [TopicPartition(self.topic, at) for at in range(len(described))]
        if self._topic_id not in (None, topic.id):
            _log.warning("topic %s was deleted and created again: its state is lost", self.topic)
        # A new leader may have other records, and the consumer notices that only in a moment.
        epochs = [one.leader_epoch for one in described]
        if (
            topic.id != self._topic_id
            or epochs != self._leader_epochs
            or len(partitions) != len(self._consumer.assignment())
            or monotonic() > self._read_at + self._tombstone_seconds
        ):
            self._consumer.assign([])
            self._consumer.assign(partitions)
            self._start_over(was_truncated=False)
            self._leader_epochs = epochs
        self._topic_id, self._read_at = topic.id, monotonic()
        return partitions

    def _start_over(self, *, was_truncated: bool) -> None:
        self._consumer.seek_to_beginning()
        self._replayed, self._is_whole, self._was_truncated = self._empty, False, was_truncated

    def _poll(self, timeout: float) -> bool:
        """Replay the next records, and return whether there were any."""
        if records := self._consumer.poll(timeout, _MOST_RECORDS):
            self._replayed = self._replay(self._replayed, records)
        self._read_at = monotonic()
        return bool(records)

    def _obstacle(self, ends: Mapping[TopicPartition, int | None]) -> str:
        """Return why a read does not reach its end, as the rest of a message."""
        try:
            stable_ends = self._consumer.end_offsets(*ends)
        except (errors.KafkaError, TimeoutError) as error:
            return f": {error}"
        for at, end in stable_ends.items():
            if end < (ends[at] or 0):
                return (
                    f": a transaction is open at offset {end} of partition {at.partition}; "
                    "if its producer was killed, the brokers abort it after its time-out"
                )
        return ""
