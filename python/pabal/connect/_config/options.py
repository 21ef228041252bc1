"""The settings that every connector has, in pabal's names and in Kafka Connect's."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Literal, TypedDict

from pabal._base.arguments import TopicName, topic_name, whole
from pabal._http.properties import tls_settings
from pabal.connect._api import ConfigError, require, secret
from pabal.connect._config.kafka_config import KafkaConnectConfig
from pabal.connect._transforms import Transform
lazy from pabal.registry._client import RegistryClient

MAX_TASKS = 256

Converter = Literal["json", "json_with_schema", "avro"]


class ConnectorOptions(TypedDict, total=False):
    """The keyword arguments of `Worker.create`, which a file gives beside a connector's settings.

    Attributes
    ----------
    topics, topics_pattern
        What a sink reads: these topics, or all whose full names match. It waits for missing ones.
    tasks
        How many tasks share a sink's partitions; by default 1. A source has a task for each of
        its parts, such as a table.
    transforms
        Functions that are applied to each `ConnectRecord`, in this order. Each returns a record,
        several records, or None to drop it. A mapping names one of Kafka's transformations:
        ``{"type": "ReplaceField$Value", "exclude": "photo"}``.
    key_converter, value_converter
        The format in the topics. ``"json"``, the default, leaves the connector's bytes as they are.
    registry
        The URL of the schema registry for ``"avro"``.
    registry_token, registry_username, registry_password
        The login at the schema registry: a bearer token, or a user name and a password.
    registry_ca_file, registry_certificate_file, registry_key_file, registry_key_password
        The files for TLS connections to the schema registry. These settings and
        ``registry_min_tls_version`` work like those that start with ``http_`` in
        `pabal.settings.HttpSettings`.
    dead_letters
        The topic of rejected records; by default ``connect-NAME-dead-letters``. With False, the
        task fails at such a record.
    topic_partitions, topic_replicas, topic_settings
        The number of partitions, the replication factor and the settings of the topics that a
        source creates. By default, the brokers' defaults apply.
    """

    topics: Sequence[TopicName]
    topics_pattern: str
    tasks: int
    transforms: Sequence[Transform | Mapping[str, object]]
    key_converter: Converter
    value_converter: Converter
    registry: str
    registry_token: str
    registry_username: str
    registry_password: str
    registry_ca_file: str
    registry_certificate_file: str
    registry_key_file: str
    registry_key_password: str
    registry_min_tls_version: str
    dead_letters: bool | TopicName
    topic_partitions: int
    topic_replicas: int
    topic_settings: Mapping[str, object]


@dataclass(frozen=True)
class Options:
    """`ConnectorOptions` with their defaults, checked."""

    topics: Sequence[str] = ()
    topics_pattern: str | None = None
    tasks: int = 1
    transforms: Sequence[Transform] = ()
    key_converter: Literal["json", "json_with_schema", "avro"] = "json"
    value_converter: Literal["json", "json_with_schema", "avro"] = "json"
    registry: str | None = field(default=None, repr=False)  # It may contain a password.
    registry_token: str | None = secret(default=None)
    registry_username: str | None = None
    registry_password: str | None = secret(default=None)
    registry_ca_file: str | None = None
    registry_certificate_file: str | None = None
    registry_key_file: str | None = None
    registry_key_password: str | None = secret(default=None)
    registry_min_tls_version: str | None = None
    dead_letters: bool | str = True
    topic_partitions: int | None = None
    topic_replicas: int | None = None
    topic_settings: Mapping[str, object] | None = None

    def __post_init__(self) -> None:
        whole(self.tasks, "tasks", 1, MAX_TASKS)
        for topic in self.topics:
            topic_name(topic)
        if isinstance(self.dead_letters, str):
            topic_name(self.dead_letters)
        try:
            re.compile(self.topics_pattern or "")
        except re.error as error:
            raise ConfigError(f"invalid topics_pattern {self.topics_pattern!r}: {error}") from None
        if "avro" in self.converters.values():
            require("fastavro", "fastavro")
            if not self.registry:
                raise ConfigError("the converter avro needs the setting registry, a URL")
            self.registry_client()

    def registry_client(self) -> RegistryClient | None:
        """Return a client of the schema registry, if there is one."""
        if "avro" not in self.converters.values() or not self.registry:
            return None
        names = [name for name in vars(self) if name.startswith("registry_")]
        settings: Any = {name.replace("registry_", "http_"): vars(self)[name] for name in names}
        try:
            return RegistryClient(self.registry, **settings)
        except (TypeError, ValueError) as error:
            raise ConfigError(re.sub(r"(?<![\w/])http_", "registry_", str(error))) from None

    @property
    def pattern(self) -> str:
        """What the full names of a sink's topics match."""
        return self.topics_pattern or "|".join(map(re.escape, self.topics))

    @property
    def converters(self) -> dict[str, Converter]:
        """The converters of key and value."""
        return {"key": self.key_converter, "value": self.value_converter}


def take_options(config: KafkaConnectConfig, *, is_sink: bool) -> dict[str, object]:
    """Take the settings that Kafka Connect itself reads, and return them in pabal's names."""
    config.ignore("name", "connector.class", "transforms", "tasks.max*", "errors.log.*")
    config.ignore("errors.retry.*", "errors.deadletterqueue.*", "exactly.once.support")
    config.ignore("config.action.reload", "topic.creation.enable")
    options: dict[str, object] = {"dead_letters": False}
    if config.take_choice("errors.tolerance", "none", "all") == "all":
        options["dead_letters"] = config.take("errors.deadletterqueue.topic.name") or True
    for side in ("key", "value"):
        options[f"{side}_converter"] = _take_converter(config, f"{side}.converter")
    options |= _take_registry(config)
    if is_sink:
        config.take_choice("consumer.override.auto.offset.reset", "earliest")
        config.take_choice("consumer.override.isolation.level", "read_committed")
        options["topics"] = config.take_list("topics")
        options["topics_pattern"] = config.take("topics.regex") or None
        options["tasks"] = config.take("tasks.max", "1")
        return options
    config.take_choice("transaction.boundary", "poll", "interval")
    prefix = "topic.creation.default."
    created = {
        name.removeprefix(prefix): config.take(name)
        for name in config.values
        if name.startswith(prefix)
    }
    options["topic_partitions"] = created.pop("partitions", None)
    options["topic_replicas"] = created.pop("replication.factor", None)
    options["topic_settings"] = created
    return options


def _take_registry(config: KafkaConnectConfig) -> dict[str, str]:
    """Keys and values share one client, so the login of one must not go to the other's URL."""
    key, value = (_take_registry_of(config, f"{side}.converter.") for side in ("key", "value"))
    differing = [name for name in key.keys() & value.keys() if key[name] != value[name]]
    if differing and (key | value).keys() != {"registry"}:
        raise ConfigError(
            f"key.converter and value.converter differ in {differing[0]}, but they share one "
            "client of the schema registry: give both the same settings"
        )
    return key | value


def _take_registry_of(config: KafkaConnectConfig, prefix: str) -> dict[str, str]:
    """Take the settings of Confluent's client, which accepts those of a login in two places."""
    settings = {}
    if urls := config.take_list(f"{prefix}schema.registry.url"):
        settings["registry"] = urls[0]
    for place in (prefix, f"{prefix}schema.registry."):
        config.take_choice(f"{place}basic.auth.credentials.source", "URL", "USER_INFO")
        config.take_choice(f"{place}bearer.auth.credentials.source", "STATIC_TOKEN")
        if login := config.take(f"{place}basic.auth.user.info"):
            user, colon, password = login.partition(":")
            if not colon:
                raise ConfigError(f"{place}basic.auth.user.info must be USER:PASSWORD")
            settings |= {"registry_username": user, "registry_password": password}
        if token := config.take(f"{place}bearer.auth.token"):
            settings["registry_token"] = token
    config.ignore(f"{prefix}schema.registry.ssl.*")
    tls = tls_settings(config.values, f"{prefix}schema.registry.ssl.", is_server=False)
    return settings | {name.replace("http_", "registry_"): value for name, value in tls.items()}


def _take_converter(config: KafkaConnectConfig, name: str) -> Converter:
    has_schema = config.take_flag(f"{name}.schemas.enable", True)
    converters: dict[str, Converter] = {
        "org.apache.kafka.connect.storage.StringConverter": "json",
        "org.apache.kafka.connect.converters.ByteArrayConverter": "json",
        "org.apache.kafka.connect.json.JsonConverter": "json_with_schema" if has_schema else "json",
        "io.confluent.connect.avro.AvroConverter": "avro",
    }
    return converters[config.take_choice(name, *converters)]
