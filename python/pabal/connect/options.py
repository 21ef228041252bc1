"""The settings that every connector has, in pabal's names and in Kafka Connect's."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Literal, TypedDict

from pabal.arguments import topic_name, whole
from pabal.connect.api import ConfigError, require
from pabal.connect.kafka_config import KafkaConnectConfig
from pabal.connect.transforms import Transform

MAX_TASKS = 256

Converter = Literal["json", "json_with_schema", "avro"]


class ConnectorOptions(TypedDict, total=False):
    """The keyword arguments of `Worker.create`, which a file gives beside a connector's settings.

    Attributes
    ----------
    topics, topics_pattern
        What a sink reads: these topics, or all whose full names match. It waits for missing ones.
    tasks
        How many tasks share a sink's partitions; by default 1. A source has one for each part.
    transforms
        Functions from a `ConnectRecord` to a record, several or None, applied in this order.
    key_converter, value_converter
        The format in the topics. ``"json"``, the default, leaves the connector's bytes as they are.
    registry
        The URL of the schema registry for ``"avro"``.
    dead_letters
        The topic of rejected records; by default ``connect-NAME-dead-letters``. With False, the
        task fails at such a record.
    topic_partitions, topic_replicas, topic_settings
        Of the topics that a source creates; by default as the brokers say.
    """

    topics: Sequence[str]
    topics_pattern: str
    tasks: int
    transforms: Sequence[Transform]
    key_converter: Converter
    value_converter: Converter
    registry: str
    dead_letters: bool | str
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
    registry: str | None = None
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
        if urls := config.take_list(f"{side}.converter.schema.registry.url"):
            options["registry"] = urls[0]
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


def _take_converter(config: KafkaConnectConfig, name: str) -> Converter:
    has_schema = config.take_flag(f"{name}.schemas.enable", True)
    converters: dict[str, Converter] = {
        "org.apache.kafka.connect.storage.StringConverter": "json",
        "org.apache.kafka.connect.converters.ByteArrayConverter": "json",
        "org.apache.kafka.connect.json.JsonConverter": "json_with_schema" if has_schema else "json",
        "io.confluent.connect.avro.AvroConverter": "avro",
    }
    return converters[config.take_choice(name, *converters)]
