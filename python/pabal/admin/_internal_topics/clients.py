"""The clients of a worker, a registry or a stream program, all made from one set of settings."""

import contextlib
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any

from pabal._client.consuming.consumer import Consumer
from pabal._client.dead_letters.topics import MAX_RECORD_BYTES
from pabal._client.producing.producer import Producer
from pabal._client.requests.topic_policy import create_as_allowed
from pabal._client.settings import AdminSettings, ConsumerSettings, ProducerSettings
from pabal.admin._admin import Admin
from pabal.errors import PabalError, TopicAlreadyExistsError, UnknownTopicOrPartitionError

SETTINGS = frozenset(
    name
    for kind in (AdminSettings, ConsumerSettings, ProducerSettings)
    for name in kind.__annotations__
)
_CLOSE_SECONDS = 2.0
_LONGEST_SECONDS = 86_400  # The clients take no infinite time-out.


def settings_of(kind: type, settings: Mapping[str, Any]) -> dict[str, Any]:
    """Return the settings without those of other kinds of clients. Unknown names stay."""
    foreign = SETTINGS - kind.__annotations__.keys()
    return {name: value for name, value in settings.items() if name not in foreign}


class Clients:
    """An admin client, and the means to make producers and consumers.

    Each client gets the ``client_settings`` that it knows, which override a caller's defaults.
    ``timeout`` is the default for how many seconds a call may take.
    """

    def __init__(
        self, servers: str | Sequence[str], client_settings: Mapping[str, Any], timeout: float
    ) -> None:
        self.servers = servers
        self.client_settings = client_settings
        self.timeout = min(timeout, _LONGEST_SECONDS)
        self.created_topics: set[str] = set()
        self._patience = {"default_api_timeout_ms": self.timeout * 1000}
        self.admin = Admin(servers, **self._merged(AdminSettings, self._patience))

    def _merged(self, kind: type, defaults: Mapping[str, Any]) -> dict[str, Any]:
        given = settings_of(kind, self.client_settings)
        # A duration may be given without its _ms.
        kept = {key: defaults[key] for key in defaults if key.removesuffix("_ms") not in given}
        return kept | given

    @contextlib.contextmanager
    def producer(self, **defaults: Any) -> Iterator[Producer]:
        """Return a producer whose end is quick and silent: flush or commit what matters."""
        defaults = {"max_request_size": MAX_RECORD_BYTES, **defaults}
        producer = Producer(self.servers, **self._merged(ProducerSettings, defaults))
        try:
            yield producer
        finally:
            with contextlib.suppress(PabalError, TimeoutError):
                producer.close(_CLOSE_SECONDS)

    def consumer(self, **defaults: Any) -> Consumer:
        """Return a consumer of committed records, which commits and creates nothing by itself."""
        defaults = {"isolation_level": "read_committed", **self._patience, **defaults}
        return Consumer(
            bootstrap_servers=self.servers,
            allow_auto_create_topics=False,
            auto_offset_reset="earliest",
            enable_auto_commit=False,
            **self._merged(ConsumerSettings, defaults),
        )

    def has_topic(self, name: str) -> bool:
        """Return whether a topic exists. Then the user needs no right to create it."""
        try:
            self.admin.describe_topic(name)
        except UnknownTopicOrPartitionError:
            return False
        return True

    def create_topic(
        self,
        name: str,
        partitions: int | None,
        replicas: int | None,
        config: Mapping[str, object],
        chosen: Collection[str] = (),
    ) -> None:
        """Create a topic, unless another client is faster. See `create_as_allowed`."""

        def create(allowed: Mapping[str, object]) -> None:
            self.admin.create_topic(name, partitions, replicas, config=allowed)

        with contextlib.suppress(TopicAlreadyExistsError):
            create_as_allowed(create, name, config, chosen)
            self.created_topics.add(name)

    def close(self) -> None:
        """Close the admin client."""
        self.admin.close()
