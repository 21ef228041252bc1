"""Connectors: tables, files and services to topics, and back.

A `Worker` runs them. Write one of your own as a `Source` or a `Sink`.
"""

import sys
from typing import TYPE_CHECKING

from pabal._base.guesses import GuidingModule
from pabal.connect._api import (
    ConfigError,
    Context,
    Offset,
    Rejected,
    Sink,
    Source,
    SourceBatch,
    SourceRecord,
    secret,
)
from pabal.connect._config.kafka_config import KafkaConnectConfig
from pabal.connect._config.options import ConnectorOptions
from pabal.connect._control import Connectors
from pabal.connect._status import ConnectorFailed, ConnectorStatus, TaskStatus, UnknownConnector
from pabal.connect._transforms import ConnectRecord
from pabal.connect._verify.report import Verification
from pabal.connect._worker import Worker

if TYPE_CHECKING:
    from pabal.connect._sinks.delta import DeltaSink
    from pabal.connect._sinks.duckdb import DuckdbSink
    from pabal.connect._sinks.http import HttpSink
    from pabal.connect._sinks.iceberg import IcebergSink
    from pabal.connect._sinks.lines import LinesSink
    from pabal.connect._sinks.mysql import MysqlSink
    from pabal.connect._sinks.parquet import ParquetSink
    from pabal.connect._sinks.postgres import PostgresSink
    from pabal.connect._sinks.sqlite import SqliteSink
    from pabal.connect._sinks.text_files import CsvSink, JsonLinesSink
    from pabal.connect._sources.lines import LinesSource
    from pabal.connect._sources.mysql import MysqlSource
    from pabal.connect._sources.postgres import PostgresSource
    from pabal.connect._sources.sqlite import SqliteSource
    from pabal.connect._sources.table import TableSource
    from pabal.connect._sources.text_files import CsvSource, JsonLinesSource

__all__ = [
    "ConfigError",
    "ConnectRecord",
    "ConnectorFailed",
    "ConnectorOptions",
    "ConnectorStatus",
    "Connectors",
    "Context",
    "CsvSink",
    "CsvSource",
    "DeltaSink",
    "DuckdbSink",
    "HttpSink",
    "IcebergSink",
    "JsonLinesSink",
    "JsonLinesSource",
    "KafkaConnectConfig",
    "LinesSink",
    "LinesSource",
    "MysqlSink",
    "MysqlSource",
    "Offset",
    "ParquetSink",
    "PostgresSink",
    "PostgresSource",
    "Rejected",
    "Sink",
    "Source",
    "SourceBatch",
    "SourceRecord",
    "SqliteSink",
    "SqliteSource",
    "TableSource",
    "TaskStatus",
    "UnknownConnector",
    "Verification",
    "Worker",
    "secret",
]

sys.modules[__name__].__class__ = GuidingModule  # Users of databases try pabal.connect(address).


def __getattr__(name: str) -> object:
    """Import a built-in connector, or a module, when it is first used."""
    import importlib.util

    from pabal.connect._config.catalog import BUILT_IN, find

    for short_name, location in BUILT_IN.items():
        if location.endswith(f":{name}"):
            return find(short_name)
    if name.isidentifier() and importlib.util.find_spec(f"pabal.connect.{name}"):
        return importlib.import_module(f"pabal.connect.{name}")
    raise AttributeError(f"module 'pabal.connect' has no attribute {name!r}")


def __dir__() -> list[str]:
    return sorted({*globals(), *__all__})
