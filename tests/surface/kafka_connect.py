"""Lists the settings of Kafka Connect and Debezium that pabal takes or ignores.

It translates a configuration of each Java class, and notes which settings the translation asks for.
"""

from __future__ import annotations

import tempfile
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from unittest import mock

from pabal.connect import KafkaConnectConfig, configured
from pabal.connect.config.files import read_files

# Transforms by class, with the settings that each one requires.
Transforms = Mapping[str, Mapping[str, str]]

OF_BOTH: Transforms = {
    "ExtractField$Key": {"field": "id"},
    "ExtractNewRecordState": {},
    "RegexRouter": {"regex": "a", "replacement": "b"},
    "UnwrapFromEnvelope": {},
}
OF_SOURCES: Transforms = {
    **OF_BOTH,
    "ByLogicalTableRouter": {"topic.regex": "a", "topic.replacement": "b"},
}
OF_SINKS: Transforms = {
    **OF_BOTH,
    "Flatten$Value": {},
    "InsertField$Value": {},
    "ReplaceField$Key": {},
    "ReplaceField$Value": {},
    "TimestampConverter$Value": {"field": "at"},
    "ValueToKey": {"fields": "id"},
}
DEBEZIUM = {"database.hostname": "localhost", "database.dbname": "shop", "topic.prefix": "shop"}
JDBC = {"connection.url": "jdbc:postgresql://localhost/shop", "topics": "orders"}
FILE = "org.apache.kafka.connect.file.FileStream"
# The required settings of each class, and the sets of transforms that it can have together.
CLASSES: Mapping[str, tuple[Mapping[str, str], list[Transforms]]] = {
    "io.aiven.connect.jdbc.JdbcSinkConnector": (JDBC, [OF_SINKS]),
    "io.confluent.connect.jdbc.JdbcSinkConnector": (JDBC, [OF_SINKS]),
    "io.debezium.connector.jdbc.JdbcSinkConnector": (JDBC, [OF_SINKS]),
    **{
        f"io.debezium.connector.{name}Connector": (DEBEZIUM, [OF_SOURCES, {"EventRouter": {}}])
        for name in ("mariadb.MariaDb", "mysql.MySql", "postgresql.Postgres")
    },
    f"{FILE}SinkConnector": ({"topics": "lines"}, [{}]),
    f"{FILE}SourceConnector": ({"file": "lines.txt", "topic": "lines"}, [{}]),
}


def kafka_connect_settings() -> Iterator[str]:
    """Yields the settings of each Java connector, and those of a worker's properties file."""
    for name, (required, transform_sets) in CLASSES.items():
        for transforms in transform_sets:
            with _noted() as settings:
                configured({"connector.class": name, **required, **_settings_of(transforms)})
            yield from (f"setting {name} {one}" for one in settings)
            unlisted = {"transforms.unlisted.type": "Unknown", **_settings_of(transforms)}
            configured({"connector.class": name, **required, **unlisted})
            yield f"setting {name} transforms.*"
    with tempfile.TemporaryDirectory() as folder, _noted() as settings:
        path = Path(folder, "worker.properties")
        path.write_text("group.id=shop\n")
        read_files([path])
    yield from (f"setting worker properties {one}" for one in settings)


def _settings_of(transforms: Transforms) -> dict[str, str]:
    """Each transform has its class as its alias, so that the lines name the class."""
    settings = {"transforms": ",".join(transforms)}
    for kind, required in transforms.items():
        for name, value in {"type": kind, **required}.items():
            settings[f"transforms.{kind}.{name}"] = value
    return settings


@contextmanager
def _noted() -> Iterator[set[str]]:
    """Collects names, patterns of ignored names, defaults and choices."""
    noted: set[str] = set()
    take, take_choice = KafkaConnectConfig.take, KafkaConnectConfig.take_choice
    ignore = KafkaConnectConfig.ignore

    def noting_take(config: KafkaConnectConfig, name: str, default: str | None = None) -> object:
        noted.add(f"{name} = {default!r}" if default else name)
        return take(config, name, default)

    def noting_choice(config: KafkaConnectConfig, name: str, default: str, *others: str) -> str:
        noted.update(f"{name} accepts {other}" for other in others)
        return take_choice(config, name, default, *others)

    def noting_ignore(config: KafkaConnectConfig, *patterns: str) -> None:
        noted.update(patterns)
        ignore(config, *patterns)

    methods = {"take": noting_take, "take_choice": noting_choice, "ignore": noting_ignore}
    with mock.patch.multiple(KafkaConnectConfig, **methods):
        yield noted
