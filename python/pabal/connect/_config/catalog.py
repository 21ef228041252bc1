"""The connector classes by their names in configurations. A class is imported when it is used."""

from __future__ import annotations

lazy from importlib.metadata import entry_points

from pabal.connect._api import ConfigError, Connector, Sink, Source
from pabal.connect._config.fields import imported
from pabal.connect._config.kafka_config import suggestion

ENTRY_POINT_GROUP = "pabal.connectors"

BUILT_IN = {
    "csv-source": "pabal.connect:CsvSource",
    "jsonl-source": "pabal.connect:JsonLinesSource",
    "lines-source": "pabal.connect:LinesSource",
    "mysql-source": "pabal.connect:MysqlSource",
    "postgres-source": "pabal.connect:PostgresSource",
    "sqlite-source": "pabal.connect:SqliteSource",
    "table-source": "pabal.connect:TableSource",
    "csv-sink": "pabal.connect:CsvSink",
    "delta-sink": "pabal.connect:DeltaSink",
    "duckdb-sink": "pabal.connect:DuckdbSink",
    "http-sink": "pabal.connect:HttpSink",
    "iceberg-sink": "pabal.connect:IcebergSink",
    "jsonl-sink": "pabal.connect:JsonLinesSink",
    "lines-sink": "pabal.connect:LinesSink",
    "mysql-sink": "pabal.connect:MysqlSink",
    "parquet-sink": "pabal.connect:ParquetSink",
    "postgres-sink": "pabal.connect:PostgresSink",
    "sqlite-sink": "pabal.connect:SqliteSink",
}
# Java connectors, and the class that translates the settings of each.
JAVA = {
    "io.aiven.connect.jdbc.JdbcSinkConnector": "postgres-sink",
    "io.confluent.connect.jdbc.JdbcSinkConnector": "postgres-sink",
    "io.debezium.connector.jdbc.JdbcSinkConnector": "postgres-sink",
    "io.debezium.connector.mariadb.MariaDbConnector": "mysql-source",
    "io.debezium.connector.mysql.MySqlConnector": "mysql-source",
    "io.debezium.connector.postgresql.PostgresConnector": "postgres-source",
    "org.apache.kafka.connect.file.FileStreamSinkConnector": "lines-sink",
    "org.apache.kafka.connect.file.FileStreamSourceConnector": "lines-source",
}


def plugins() -> dict[str, str]:
    """Return ``module:class`` by name, of pabal's connectors and those of installed packages."""
    added = {point.name: point.value for point in entry_points(group=ENTRY_POINT_GROUP)}
    return dict(sorted({**added, **BUILT_IN}.items()))


def is_java(name: str) -> bool:
    """Return whether a class name is Kafka Connect's, so that its settings need a translation."""
    return ":" not in name and "." in _full_name(name)


def find(name: str, *, is_sink: bool = False) -> type[Connector]:
    """Return a class by its name, its Java name, or as ``module:class``.

    ``-source`` or ``-sink`` may be left out; ``is_sink`` decides if there are both.

    Examples
    --------
    >>> find("sqlite").__name__, find("sqlite", is_sink=True).__name__
    ('SqliteSource', 'SqliteSink')
    """
    found = imported(name if ":" in name else _location(JAVA.get(_full_name(name), name), is_sink))
    if not (isinstance(found, type) and issubclass(found, Source | Sink)):
        raise ConfigError(f"{name} is not a subclass of Source or Sink")
    return found


def name_of(kind: type) -> str | None:
    """Return the name of a built-in class."""
    location = f"pabal.connect:{kind.__name__}" if kind.__module__.startswith("pabal.") else None
    return next((name for name in BUILT_IN if BUILT_IN[name] == location), None)


def _full_name(name: str) -> str:
    """Kafka Connect accepts a class without its package, and without "Connector"."""
    return next((full for full in JAVA if full.endswith((f".{name}", f".{name}Connector"))), name)


def _location(name: str, is_sink: bool) -> str:
    preferred = f"{name}-sink" if is_sink else f"{name}-source"
    known = BUILT_IN if name in BUILT_IN or preferred in BUILT_IN else plugins()
    for candidate in (name, preferred, f"{name}-source", f"{name}-sink"):
        if candidate in known:
            return known[candidate]
    short = [full.removesuffix("-sink").removesuffix("-source") for full in known]
    raise ConfigError(
        f"unknown class {name}{suggestion(name, [*known, *short, *JAVA])}; "
        '"pabal connect plugins" lists the classes'
    )
