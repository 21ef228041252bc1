"""Keeps the catalog in a compacted topic, which several registries can share."""

from __future__ import annotations

import json
import logging
import threading
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack, suppress
from typing import Any, TypeVar

from pabal import errors
from pabal._base.real_time import monotonic
from pabal._client.client_config import ADMIN, resolve
from pabal._client.serializing.serializers import json_serializer
from pabal._protocol.records import Record
from pabal.admin._internal_topics import creation
from pabal.admin._internal_topics.clients import Clients
from pabal.admin._internal_topics.table import Table, Writes
from pabal.registry._server.catalog import Catalog, Entry
from pabal.registry._server.changes import Change
from pabal.registry._server.id_leaps import leap
from pabal.registry._server.refusals import Code, Refusal

T = TypeVar("T")

# While its tombstones stay, an idle registry need not read the whole topic again.
_TOPIC_CONFIG = {"delete.retention.ms": 10 * 365 * 86_400_000}
# How long a read waits for the cluster, and how long reads then do without it.
_READ_SECONDS = 3.0
_UNAVAILABLE = (errors.KafkaError, OSError)

_log = logging.getLogger("pabal.registry.store")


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
        resolve("Registry", ADMIN, settings)  # Refuses those of producers or consumers alone.
        self._topic = topic
        self._writer = f"pabal-registry-{topic}"
        self._timeout = timeout
        self._refresh_lock = threading.Lock()  # One request at a time waits for the cluster.
        self._offline_until = 0.0
        self._outage = ""  # The error that ended the last refresh.
        # Keys as they are spelled in the topic. Compaction compares bytes, and old releases of
        # Karapace ordered the fields differently.
        self._spellings: dict[frozenset[object], bytes] = {}
        with ExitStack() as stack:
            self._clients = clients = Clients(servers, settings, timeout)
            stack.callback(clients.close)
            self._table = Table(clients, topic, empty, self._replay, _READ_SECONDS)
            stack.callback(self._table.close)
            self._prepare_topic()
            self._table.read(timeout)
            self._connections = stack.pop_all()

    def close(self) -> None:
        """Close the connections to the cluster."""
        self._connections.close()

    def read(self, query: Callable[[Catalog], T]) -> T:
        """Run a query on a catalog with all writes that any registry has acknowledged.

        While the cluster is unavailable, the last catalog answers for what it contains.
        """
        is_current = self._refresh()
        try:
            return query(self._table.state)
        except Refusal as refusal:
            if is_current or refusal.status != 404:
                raise
            reason = f"cannot read topic {self._topic}: {self._outage}"
            raise Refusal(Code.STORE_FAILED, reason) from None

    def write(self, decide: Callable[[Catalog], Change]) -> object:
        """Carry out a change, and return its response. ``decide`` is called several times."""
        # Most requests register a schema that is there already, and need no turn.
        change = self.read(decide)
        if not change.entries:
            return change.response

        def writes(catalog: Catalog) -> Writes:
            nonlocal change
            if first := leap(catalog, self._table.leader_epoch):
                catalog = catalog.copy()
                for entry in first:
                    catalog.apply(entry)
            change = decide(catalog)
            for key, value in (*first, *change.entries):
                spelling = self._spellings.get(frozenset(key.items())) or json_serializer(key)
                yield spelling, json_serializer(value)

        try:
            self._table.change(self._writer, writes, self._timeout)
        except errors.MessageTooLargeError as error:
            raise Refusal(Code.SCHEMA_TOO_LARGE, f"the schema is too large: {error}") from None
        except _UNAVAILABLE as error:
            raise Refusal(Code.STORE_FAILED, f"cannot write topic {self._topic}: {error}") from None
        self._offline_until = 0.0
        # Karapace starts only once it has received the topic's last offset, which a marker hides.
        plain = {"enable_idempotence": False, "max_block_ms": _READ_SECONDS * 1000}
        with suppress(*_UNAVAILABLE), self._clients.producer(**plain) as producer:
            producer.send(self._topic, key=b'{"keytype":"NOOP","magic":0}')
            producer.flush(self._timeout)
        return change.response

    def _prepare_topic(self) -> None:
        policy = self._table.prepare(_TOPIC_CONFIG, self._writer).get("cleanup.policy", "compact")
        partitions = len(creation.describe(self._clients, self._topic).partitions)
        if (partitions, policy) != (1, "compact"):
            raise errors.PabalError(
                f"topic {self._topic} cannot keep schemas: it needs 1 partition and "
                f"cleanup.policy=compact, but has {partitions} and {policy}"
            )

    def _refresh(self) -> bool:
        """Read up to the last stable offset, and return whether that succeeded."""
        with self._refresh_lock:
            if monotonic() < self._offline_until:
                return False
            try:
                self._table.read(_READ_SECONDS, stable=True)
            except _UNAVAILABLE as error:
                _log.warning("cannot read topic %s: %s", self._topic, error)
                self._offline_until, self._outage = monotonic() + _READ_SECONDS, str(error)
                return False
            return True

    def _replay(self, catalog: Catalog, records: Sequence[Record]) -> Catalog:
        catalog = catalog.copy()
        for record in records:
            try:
                entry = Entry(json.loads(record.key), json.loads(record.value or "null"))
                catalog.apply(entry)
                self._spellings[frozenset(entry.key.items())] = record.key
            except (KeyError, TypeError, ValueError, RecursionError) as error:
                _log.warning("skipped offset %d of %s: %r", record.offset, self._topic, error)
        return catalog
