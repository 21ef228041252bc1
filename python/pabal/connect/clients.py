"""The clients of a worker, which are all made from one set of settings."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from pabal.admin import Admin
from pabal.client_config import CONSUMER, PRODUCER, resolve
from pabal.connect.api import ConfigError
from pabal.connect.kafka_config import suggestion
from pabal.consumer import Consumer
from pabal.errors import PabalError, TopicAlreadyExistsError
from pabal.producer import Producer
from pabal.settings import AdminSettings, ConsumerSettings, ProducerSettings

# The guarantees of connectors depend on these.
_RESERVED = frozenset(
    (
        *("acks", "enable_idempotence", "transactional_id", "allow_auto_create_topics"),
        *("auto_offset_reset", "enable_auto_commit", "group", "group_id", "isolation_level"),
    )
)
# Large enough that the topic's max.message.bytes decides, also for a dead letter with its headers.
MAX_RECORD_BYTES = 16 << 20
_CLOSE_SECONDS = 2.0


def check_settings(settings: Mapping[str, Any]) -> None:
    """Raise an error unless a worker can have these client settings. Nothing connects."""
    kinds = (AdminSettings, ConsumerSettings, ProducerSettings)
    known = {name for kind in kinds for name in kind.__annotations__}
    for name in settings:
        if name in _RESERVED:
            raise ConfigError(f"the client setting {name} cannot be changed for connectors")
        if name not in known:
            raise ConfigError(f"unknown client setting {name}{suggestion(name, known)}")
    resolve("Producer", PRODUCER, _known_to(ProducerSettings, settings))
    resolve("Consumer", CONSUMER, _known_to(ConsumerSettings, settings))


def _known_to(kind: type, settings: Mapping[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in settings.items() if name in kind.__annotations__}


class Clients:
    """Makes producers and consumers, each with those of the settings that it knows."""

    def __init__(self, servers: str | Sequence[str], settings: Mapping[str, Any]) -> None:
        check_settings(settings)
        self.servers = servers
        self.settings = settings
        self.admin = Admin(servers, **self._settings_of(AdminSettings))
        self.created_topics: set[str] = set()

    def _settings_of(self, kind: type, **defaults: Any) -> dict[str, Any]:
        given = _known_to(kind, self.settings)
        # A duration may be given without its _ms.
        kept = {key: defaults[key] for key in defaults if key.removesuffix("_ms") not in given}
        return {**kept, **given}

    @contextlib.contextmanager
    def producer(self, transactional_id: str | None = None) -> Iterator[Producer]:
        """Return a producer whose end is quick and silent: flush or commit what matters."""
        settings = self._settings_of(
            ProducerSettings, transactional_id=transactional_id, max_request_size=MAX_RECORD_BYTES
        )
        producer = Producer(self.servers, **settings)
        try:
            yield producer
        finally:
            with contextlib.suppress(PabalError, TimeoutError):
                producer.close(_CLOSE_SECONDS)

    def consumer(self, **defaults: Any) -> Consumer:
        """Return a consumer of committed records, which commits and creates nothing by itself."""
        return Consumer(
            bootstrap_servers=self.servers,
            allow_auto_create_topics=False,
            auto_offset_reset="earliest",
            enable_auto_commit=False,
            isolation_level="read_committed",
            **self._settings_of(ConsumerSettings, **defaults),
        )

    def ensure_topic(
        self,
        name: str,
        partitions: int | None = 1,
        replicas: int | None = None,
        config: Mapping[str, object] | None = None,
    ) -> None:
        """Create a topic unless it exists. Then no permission to create topics is needed."""
        if name not in self.admin.list_topics():
            with contextlib.suppress(TopicAlreadyExistsError):
                self.admin.create_topic(name, partitions, replicas, config=config)
                self.created_topics.add(name)
