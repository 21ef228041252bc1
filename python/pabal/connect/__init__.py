"""Connectors: tables, files and services to topics, and back."""

from pabal.connect.api import (
    ConfigError,
    Context,
    Offset,
    Rejected,
    Sink,
    Source,
    SourceBatch,
    SourceItem,
    SourceRecord,
    secret,
)
from pabal.connect.kafka_config import KafkaConnectConfig

__all__ = [
    "ConfigError",
    "Context",
    "KafkaConnectConfig",
    "Offset",
    "Rejected",
    "Sink",
    "Source",
    "SourceBatch",
    "SourceItem",
    "SourceRecord",
    "secret",
]
