"""Writes the dead letters of services and queues. Programs and connectors use their producers."""

import threading
from collections.abc import Mapping, Sequence
from contextlib import closing
from typing import Any

from pabal import _core
from pabal._client.client_config import PRODUCER, resolve
from pabal._client.dead_letters import topics
from pabal._client.dead_letters.headers import Header, Origin, failure_headers
from pabal._client.requests.client import Client
from pabal._client.settings import ClientSettings

Content = tuple[bytes | None, bytes | None, Sequence[Header]]  # A key, a value and headers.

_QUEUE_SECONDS = 5.0  # Well within a job's lock, so that the brokers can still take the job over.


class LetterWriter:
    """A producer with the login in a client's ``options``. It connects when a letter is due."""

    def __init__(
        self, servers: str, options: Mapping[str, Any], topic: str, *, is_for_queue: bool = False
    ) -> None:
        self.topic = topic
        self._servers = servers
        self._group: str = options["group_id"] or ""
        names = (ClientSettings.__annotations__.keys() | {"credentials"}) & options.keys()
        self._options = {name: options[name] for name in names}
        self._is_for_queue = is_for_queue
        self._lock = threading.Lock()
        self._producer: _core.Producer | None = None
        self._is_prepared = self._is_closed = False

    def prepare(self) -> None:
        """See `topics.prepare`. The first letter does this by itself."""
        client_id, credentials = self._options["client_id"], self._options["credentials"]
        with closing(Client(self._servers, client_id, credentials=credentials)) as client:
            patient = client.patient(_QUEUE_SECONDS if self._is_for_queue else client.timeout)
            topics.prepare(patient, self.topic, for_brokers=self._is_for_queue)
        self._is_prepared = True

    def send(self, origin: Origin, content: Content, tries: int, reason: str) -> _core.Sends:
        """Send a letter, and return what to wait for."""
        if origin.topic == self.topic:
            raise ValueError("dead_letters must not be one of the consumer's own topics")
        key, value, headers = content
        headers = [*headers, *failure_headers(origin, self._group, tries, reason)]
        producer = self._connected()
        token = _core.current_sends.set(sends := _core.Sends())
        try:
            producer.send(self.topic, value, key=key, headers=headers)
        finally:
            _core.current_sends.reset(token)
        return sends

    def close(self) -> None:
        """Close the connections. Letters that are still on their way fail."""
        self._is_closed = True
        if self._producer is not None:
            self._producer.stop()

    def _connected(self) -> _core.Producer:
        with self._lock:
            if not self._is_prepared:
                self.prepare()
            if self._is_closed:
                raise RuntimeError("the client is closed")
            if self._producer is None:
                own = {"max_request_size": topics.MAX_RECORD_BYTES, "linger_ms": 0}
                own |= {"max_block_ms": int(_QUEUE_SECONDS * 1000)} if self._is_for_queue else {}
                options = resolve("Producer", PRODUCER, own) | self._options
                options |= {"acks": -1, "enable_idempotence": True, "round_robin": False}
                self._producer = _core.Producer(self._servers, options)
            return self._producer
