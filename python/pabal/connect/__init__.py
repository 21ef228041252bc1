"""Connectors: tables, files and services to topics, and back.

A `Worker` runs them. Write one of your own as a `Source` or a `Sink`.
"""

import sys
from typing import TYPE_CHECKING

from pabal._base.guesses import GuidingModule
from pabal.connect.api import (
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
from pabal.connect.config.kafka_config import KafkaConnectConfig
from pabal.connect.config.options import ConnectorOptions
from pabal.connect.control import Connectors
from pabal.connect.status import ConnectorFailed, ConnectorStatus, TaskStatus, UnknownConnector
from pabal.connect.transforms import ConnectRecord
from pabal.connect.verify.report import Verification
from pabal.connect.worker import Worker

if TYPE_CHECKING:
    from pabal.connect.sinks.delta import DeltaSink
    from pabal.connect.sinks.duckdb import DuckdbSink
    from pabal.connect.sinks.http import HttpSink
    from pabal.connect.sinks.iceberg import IcebergSink
    from pabal.connect.sinks.lines import LinesSink
    from pabal.connect.sinks.mysql import MysqlSink
    from pabal.connect.sinks.parquet import ParquetSink
    from pabal.connect.sinks.postgres import PostgresSink
    from pabal.connect.sinks.sqlite import SqliteSink
    from pabal.connect.sinks.text_files import CsvSink, JsonLinesSink
    from pabal.connect.sources.lines import LinesSource
    from pabal.connect.sources.mysql import MysqlSource
    from pabal.connect.sources.postgres import PostgresSource
    from pabal.connect.sources.sqlite import SqliteSource
    from pabal.connect.sources.table import TableSource
    from pabal.connect.sources.text_files import CsvSource, JsonLinesSource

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

    from pabal.connect.config.catalog import BUILT_IN, find

    for short_name, location in BUILT_IN.items():
        if location.endswith(f":{name}"):
            return find(short_name)
    if name.isidentifier() and importlib.util.find_spec(f"pabal.connect.{name}"):
        return importlib.import_module(f"pabal.connect.{name}")
    raise AttributeError(f"module 'pabal.connect' has no attribute {name!r}")


def __dir__() -> list[str]:
    return sorted({*globals(), *__all__})
