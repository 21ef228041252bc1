"""Connectors: tables, files and services to topics, and back.

A `Worker` runs them. Write one of your own as a `Source` or a `Sink`.
"""

import sys

from pabal._base.exports import guide_to_exports
from pabal._base.guesses import GuidingModule
lazy from pabal.connect._api import (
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
lazy from pabal.connect._config.kafka_config import KafkaConnectConfig
lazy from pabal.connect._config.options import ConnectorOptions
lazy from pabal.connect._control import Connectors
lazy from pabal.connect._sinks.delta import DeltaSink
lazy from pabal.connect._sinks.duckdb import DuckdbSink
lazy from pabal.connect._sinks.http import HttpSink
lazy from pabal.connect._sinks.iceberg import IcebergSink
lazy from pabal.connect._sinks.lines import LinesSink
lazy from pabal.connect._sinks.mysql import MysqlSink
lazy from pabal.connect._sinks.parquet import ParquetSink
lazy from pabal.connect._sinks.postgres import PostgresSink
lazy from pabal.connect._sinks.sqlite import SqliteSink
lazy from pabal.connect._sinks.text_files import CsvSink, JsonLinesSink
lazy from pabal.connect._sources.lines import LinesSource
lazy from pabal.connect._sources.mysql.source import MysqlSource
lazy from pabal.connect._sources.postgres.source import PostgresSource
lazy from pabal.connect._sources.sqlite.source import SqliteSource
lazy from pabal.connect._sources.table import TableSource
lazy from pabal.connect._sources.text_files import CsvSource, JsonLinesSource
lazy from pabal.connect._status import (
    ConnectorFailed,
    ConnectorStatus,
    TaskStatus,
    UnknownConnector,
)
lazy from pabal.connect._transforms import ConnectRecord
lazy from pabal.connect._verify.report import Verification
lazy from pabal.connect._worker import Worker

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

guide_to_exports(globals())

sys.modules[__name__].__class__ = GuidingModule  # Users of databases try pabal.connect(address).
