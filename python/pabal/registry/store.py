"""Keeps the catalog in a compacted topic, which several registries can share.

Writers take turns by a common transactional id: a writer fences the previous one, reads to the
end, decides and commits. If another writer started in between, the commit fails and it tries again.
"""

from __future__ import annotations

import json
import logging
import random
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack, suppress
from functools import partial
from typing import Any, TypeVar

from pabal import errors
from pabal.admin import Admin
from pabal.consumer import Consumer
from pabal.producer import Producer
from pabal.real_time import monotonic, time_until
from pabal.records import Record
from pabal.registry.catalog import Catalog, Entry
from pabal.registry.changes import Change
from pabal.registry.refusals import Code, Refusal
from pabal.serializers import json_serializer

T = TypeVar("T")

_TOPIC_CONFIG = {
    "cleanup.policy": "compact",
    # An idle registry reads nothing, and must still find the tombstones when it is next asked.
    "delete.retention.ms": 10 * 365 * 86_400_000,
}
# How long a read waits for the cluster, and how long reads then do without it.
_READ_SECONDS = 3.0
_UNAVAILABLE = (errors.KafkaError, OSError)
_FENCED = (
    errors.ProducerFencedError,
    errors.InvalidProducerEpochError,
    errors.InvalidProducerIdMappingError,
    errors.InvalidTxnStateError,
    errors.TransactionAbortableError,
)

_log = logging.getLogger(__name__)


class Store:
    """The registry's topic and the catalog that was replayed from it. It is thread-safe."""

    def __init__(
        self,
        servers: str | Sequence[str],
        topic: str,
        empty: Catalog,
        timeout: float,
        settings: Mapping[str, Any],
    ) -> None:
        self._topic = topic
        self._partition = (topic, 0)
        self._timeout = timeout
        self._write_lock = threading.Lock()
        self._read_lock = threading.Lock()  # Guards the consumer and changes to the fields below.
        self._catalog = empty
        self._offline_until = 0.0
        # Keys as they are spelled in the topic. Compaction compares bytes, and old releases of
        # Karapace ordered the fields differently.
        self._spellings: dict[frozenset[object], bytes] = {}
        self._new_producer = partial(Producer, servers, max_block_ms=timeout * 1000, **settings)
        deadline = monotonic() + timeout
        with ExitStack() as clients:
            self._admin = clients.enter_context(
                Admin(servers, default_api_timeout_ms=timeout * 1000, **settings)
            )
            self._prepare_topic(deadline)
            self._consumer = clients.enter_context(
                Consumer(
                    bootstrap_servers=servers,
                    auto_offset_reset="earliest",
                    isolation_level="read_committed",
                    allow_auto_create_topics=False,
                    default_api_timeout_ms=_READ_SECONDS * 1000,
                    **settings,
                )
            )
            self._consumer.assign([self._partition])
            self._read_to_high_watermark(deadline)
            self._clients = clients.pop_all()

    def close(self) -> None:
        """Close the connections to the cluster."""
        self._clients.close()

    def read(self, query: Callable[[Catalog], T]) -> T:
        """Run a query on a catalog with all writes that any registry has acknowledged.

        While the cluster is unavailable, the last catalog answers for what it contains.
        """
        is_current = self._refresh()
        try:
            return query(self._catalog)
        except Refusal as refusal:
            if is_current or refusal.status != 404:
                raise
            raise Refusal(Code.STORE_FAILED, f"cannot read topic {self._topic}") from None

    def write(self, decide: Callable[[Catalog], Change]) -> object:
        """Carry out a change, and return its response. ``decide`` is called several times."""
        # Most requests register a schema that is there already, and need no turn.
        change = self.read(decide)
        if not change.entries:
            return change.response
        deadline = monotonic() + self._timeout
        try:
            with self._write_lock:
                pause = 0.01
                while monotonic() < deadline:
                    with suppress(*_FENCED):
                        return self._take_turn(decide, deadline)
                    pause = min(2 * pause, 1.0)
                    time.sleep(random.uniform(0, pause))
            raise TimeoutError(f"other writes took more than {self._timeout:g} s")
        except errors.MessageTooLargeError as error:
            raise Refusal(Code.SCHEMA_TOO_LARGE, f"the schema is too large: {error}") from None
        except _UNAVAILABLE as error:
            raise Refusal(Code.STORE_FAILED, f"cannot write topic {self._topic}: {error}") from None

    def _take_turn(self, decide: Callable[[Catalog], Change], deadline: float) -> object:
        name = f"pabal-registry-{self._topic}"
        with (
            self._new_producer(transactional_id=name, transaction_timeout_ms=10_000) as producer,
            producer.transaction(time_until(deadline)),
        ):
            change = decide(self._read_to_high_watermark(deadline))
            for key, value in change.entries:
                spelling = self._spellings.get(frozenset(key.items())) or json_serializer(key)
                producer.send(self._topic, json_serializer(value), key=spelling, partition=0)
        # A commit returns before its marker is written, and readers see nothing until then.
        self._read_to_high_watermark(deadline)
        # Karapace starts only once it has received the topic's last offset, which a marker hides.
        with suppress(*_UNAVAILABLE), self._new_producer(enable_idempotence=False) as producer:
            producer.send(self._topic, key=b'{"keytype":"NOOP","magic":0}', partition=0)
            producer.flush(time_until(deadline))
        return change.response

    def _prepare_topic(self, deadline: float) -> None:
        if self._topic not in self._admin.list_topics():
            replicas = min(3, len(self._admin.describe_cluster().brokers))
            with suppress(errors.TopicAlreadyExistsError):
                self._admin.create_topic(self._topic, 1, replicas, config=_TOPIC_CONFIG)
        while True:
            try:
                partitions = len(self._admin.describe_topic(self._topic).partitions)
                policy = self._admin.describe_configs("topic", self._topic)["cleanup.policy"].value
                break
            except errors.UnknownTopicOrPartitionError:  # This broker has yet to learn of it.
                if monotonic() >= deadline:
                    raise
                time.sleep(0.01)
        if (partitions, policy) != (1, "compact"):
            raise errors.PabalError(
                f"topic {self._topic} cannot keep schemas: it needs 1 partition and "
                f"cleanup.policy=compact, but has {partitions} and {policy}"
            )

    def _refresh(self) -> bool:
        """Read up to the last stable offset, and return whether that succeeded."""
        with self._read_lock:
            if monotonic() < self._offline_until:
                return False
            try:
                (end,) = self._consumer.end_offsets(self._partition).values()
                self._read_to(end, monotonic() + _READ_SECONDS)
            except _UNAVAILABLE as error:
                _log.warning("cannot read topic %s: %s", self._topic, error)
                self._offline_until = monotonic() + _READ_SECONDS
                return False
            return True

    def _read_to_high_watermark(self, deadline: float) -> Catalog:
        (end,) = self._admin.list_offsets([self._partition], timeout=time_until(deadline)).values()
        with self._read_lock:
            self._read_to(end or 0, deadline)
            self._offline_until = 0.0
            return self._catalog

    def _read_to(self, end: int, deadline: float) -> None:
        while self._consumer.position(self._partition, time_until(deadline)) < end:
            if monotonic() >= deadline:
                raise TimeoutError(f"topic {self._topic} was not read up to offset {end} in time")
            # The wait is short because a marker advances the position without ending the poll.
            if records := self._consumer.poll(0.002, max_records=100_000):
                self._replay(records)

    def _replay(self, records: list[Record]) -> None:
        catalog = self._catalog.copy()
        for record in records:
            try:
                entry = Entry(json.loads(record.key), json.loads(record.value or "null"))
                catalog.apply(entry)
                self._spellings[frozenset(entry.key.items())] = record.key
            except (KeyError, TypeError, ValueError, RecursionError) as error:
                _log.warning("skipped offset %d of %s: %r", record.offset, self._topic, error)
        self._catalog = catalog
