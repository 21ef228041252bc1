"""The client settings that a worker accepts."""

from collections.abc import Mapping
from typing import Any

from pabal._client.client_config import CONSUMER, PRODUCER, resolve
from pabal._client.settings import ConsumerSettings, ProducerSettings
from pabal.admin._internal_topics.clients import SETTINGS, settings_of
from pabal.connect._api import ConfigError
from pabal.connect._config.kafka_config import suggestion

# The guarantees of connectors depend on these.
_RESERVED = frozenset(
    (
        *("acks", "enable_idempotence", "transactional_id", "allow_auto_create_topics"),
        *("auto_offset_reset", "enable_auto_commit", "group", "group_id", "isolation_level"),
    )
)


def check_settings(settings: Mapping[str, Any]) -> None:
    """Raise an error unless a worker can have these client settings. Nothing connects."""
    for name in settings:
        if name in _RESERVED:
            raise ConfigError(f"the client setting {name} cannot be changed for connectors")
        if name not in SETTINGS:
            raise ConfigError(f"unknown client setting {name}{suggestion(name, SETTINGS)}")
    resolve("Producer", PRODUCER, settings_of(ProducerSettings, settings))
    resolve("Consumer", CONSUMER, settings_of(ConsumerSettings, settings))
