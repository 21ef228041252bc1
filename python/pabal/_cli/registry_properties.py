"""Translates the schema-registry.properties of Confluent's registry."""

from collections.abc import Mapping
from typing import Any
from urllib.parse import urlsplit

from pabal._cli.client_properties import client_settings
from pabal._client.client_config import SECURITY
from pabal._http.properties import PROTECTING
from pabal.connect._config.kafka_config import KafkaConnectConfig

__all__ = ["registry_arguments"]

_STORE = "kafkastore."
_TUNING = (
    *("authentication.realm", "authentication.skip.paths", "debug", "host.name", "host.port"),
    *("inter.instance.*", "kafkastore.*timeout.ms", "kafkastore.group.id"),
    *("kafkastore.topic.replication.factor", "schema.cache.*", "schema.registry.group.id"),
    "schema.registry.inter.instance.protocol",
)


def registry_arguments(properties: Mapping[str, str]) -> dict[str, Any]:
    """Return the arguments of `pabal.registry.Registry`, except those that protect its port.

    Examples
    --------
    >>> registry_arguments({"listeners": "http://localhost:8081", "kafkastore.topic": "schemas"})
    {'host': 'localhost', 'port': 8081, 'topic': 'schemas'}
    """
    config = KafkaConnectConfig({name: value.strip() for name, value in properties.items()})
    config.class_name = "the registry"
    config.ignore(*_TUNING, *PROTECTING, "ssl.*")
    older_level = config.take("avro.compatibility.level")
    arguments = {
        **_address(config),
        "bootstrap_servers": config.take(f"{_STORE}bootstrap.servers"),
        "topic": config.take(f"{_STORE}topic"),
        "compatibility": config.take("schema.compatibility.level") or older_level,
    }
    texts = {name: config.take(_STORE + name.replace("_", ".")) for name in SECURITY}
    security = [(name, text) for name, text in texts.items() if text is not None]
    config.refuse_the_rest()
    arguments |= client_settings(security, SECURITY)
    return {name: value for name, value in arguments.items() if value is not None}


def _address(config: KafkaConnectConfig) -> dict[str, Any]:
    listeners = config.take_list("listeners")
    if not listeners:
        return {}
    address = urlsplit(listeners[0])
    if len(listeners) > 1 or address.scheme not in ("http", "https") or address.port is None:
        raise ValueError("listeners must be one address, http://HOST:PORT or https://HOST:PORT")
    if address.scheme == "http" and any(name.startswith("ssl.") for name in config.values):
        raise ValueError("the properties ssl.* have no effect unless listeners starts with https")
    return {"host": address.hostname or "0.0.0.0", "port": address.port}
