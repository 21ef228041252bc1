"""Translates configurations of Confluent's and Debezium's JDBC sinks for the table sinks."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass
from urllib.parse import parse_qsl, quote, urlencode

from pabal.connect._api import ConfigError
from pabal.connect._config.kafka_config import KafkaConnectConfig
from pabal.connect._config.kafka_transforms import KafkaTransforms

_KEY_SOURCES = {"none": "none", "kafka": "offset", "record_key": "key", "record_value": "value"}
_KAFKA_KEY = ["__connect_topic", "__connect_partition", "__connect_offset"]
_URL = re.compile(r"jdbc:(postgresql|mysql|mariadb)://([^/?]*)/?([^?]*)\??(.*)")
# The parameters of URLs that only tune a JDBC driver, or ask for what the sinks always do.
_IGNORED_PARAMETERS = {
    *("allowPublicKeyRetrieval", "autoReconnect", "cachePrepStmts", "characterEncoding"),
    *("connectTimeout", "loginTimeout", "nullCatalogMeansCurrent", "prepareThreshold"),
    *("reWriteBatchedInserts", "rewriteBatchedStatements", "serverTimezone", "socketTimeout"),
    *("stringtype", "tcpKeepAlive", "useServerPrepStmts", "useUnicode", "zeroDateTimeBehavior"),
}


@dataclass(frozen=True)
class _Flavor:
    """The settings that the two Java sinks name or interpret differently."""

    user: str
    key_prefix: str  # Of the settings "mode" and "fields".
    table: str
    topic_dot: str  # What a dot of a topic becomes in the name of its table.
    quotes_names: bool
    creates_tables: bool
    alters_tables: bool
    columns: Sequence[str]


def _take_confluent(config: KafkaConnectConfig) -> _Flavor:
    config.ignore("dialect.name", "table.types", "trim.sensitive.log", "mssql.*")
    return _Flavor(
        user=config.take("connection.user", ""),
        key_prefix="pk",
        table=config.take("table.name.format", "${topic}"),
        topic_dot=".",
        quotes_names=config.take_choice("quote.sql.identifiers", "always", "never") == "always",
        creates_tables=config.take_flag("auto.create", False),
        alters_tables=config.take_flag("auto.evolve", False),
        columns=config.take_list("fields.whitelist"),
    )


def _take_debezium(config: KafkaConnectConfig) -> _Flavor:
    config.ignore("connection.pool.*", "connection.restart.on.errors", "flush.*")
    config.ignore("hibernate.dialect", "use.reduction.buffer")
    config.take_choice("truncate.enabled", "false")
    evolves = config.take_choice("schema.evolution", "none", "basic") == "basic"
    columns = config.take_list("field.include.list")
    if any(":" in column for column in columns):
        raise ConfigError("field.include.list cannot name topics: use a connector for each topic")
    return _Flavor(
        user=config.take("connection.username", ""),
        key_prefix="primary.key",
        table=config.take("collection.name.format", config.take("table.name.format", "${topic}")),
        topic_dot="_",
        quotes_names=config.take_flag("quote.identifiers", False),
        creates_tables=evolves,
        alters_tables=evolves,
        columns=columns,
    )


def translate(config: KafkaConnectConfig) -> dict[str, object]:
    """Return the class and the settings of the sink that does what ``config`` asks for."""
    # The worker retries without a limit, and the URL says which database it is.
    config.ignore("max.retries", "retry.backoff.ms", "connection.attempts", "connection.backoff.ms")
    config.ignore("auto.offset.reset", "consumer.override.max.poll.records")
    for name in ("db.timezone", "database.time_zone", "use.time.zone"):
        config.take_choice(name, "UTC", "Etc/UTC", "GMT")
    flavor = _take_debezium(config) if "debezium" in config.class_name else _take_confluent(config)
    connection = _connection(config, flavor.user)
    lower_case = not flavor.quotes_names and connection["class"] == "postgres"

    def names(given: Sequence[str]) -> list[str]:
        return [name.lower() if lower_case else name for name in given]

    mode = config.take_choice("insert.mode", "insert", "upsert", "update")
    key = names(config.take_list(f"{flavor.key_prefix}.fields"))
    key_mode = f"{flavor.key_prefix}.mode"
    key_from = _KEY_SOURCES[config.take_choice(key_mode, *_KEY_SOURCES)]
    deletes = config.take_flag("delete.enabled", False)
    if deletes and key_from != "key":
        raise ConfigError(f"delete.enabled=true needs {key_mode}=record_key")
    if mode != "insert" and key_from == "none":
        raise ConfigError(f"insert.mode={mode} needs a {key_mode} other than none")
    transforms = KafkaTransforms(config, for_jdbc=True)
    if "${" in flavor.table.replace("${topic}", ""):
        raise ConfigError(
            f"table name {flavor.table} is not supported: ${{topic}} is the only placeholder, "
            "and a RegexRouter can shorten it"
        )

    def table(topic: str) -> str:
        routed = transforms.routed(topic).replace(".", flavor.topic_dot)
        return flavor.table.strip().replace("${topic}", routed)

    return {
        **connection,
        "table": table,
        "key": key or (_KAFKA_KEY if key_from == "offset" else []),
        "key_from": key_from,
        "mode": mode,
        "partial_updates": True,
        "deletes": deletes and transforms.keeps_deletes,
        "create_tables": flavor.creates_tables,
        "alter_tables": flavor.alters_tables,
        "columns": names(flavor.columns),
        "lower_case": lower_case,
        "batch_records": config.take("batch.size", "3000"),
        "transforms": [transforms] if transforms.steps else [],
    }


def _connection(config: KafkaConnectConfig, user: str) -> dict[str, str]:
    url = config.require("connection.url").strip()
    password = config.take("connection.password", "")
    if url.startswith("jdbc:sqlite:"):
        return {"class": "sqlite", "path": url.removeprefix("jdbc:sqlite:")}
    if not (match := _URL.fullmatch(url)):
        raise ConfigError(
            "connection.url must start with jdbc:postgresql://, jdbc:mysql://, jdbc:mariadb:// "
            "or jdbc:sqlite:"
        )
    driver, hosts, database, query = match.groups()
    given = {name: value for name, value in parse_qsl(query) if name not in _IGNORED_PARAMETERS}
    user, password = given.pop("user", user), given.pop("password", password)
    login = quote(user, safe="") + (f":{quote(password, safe='')}" if password else "")
    kind = "postgres" if driver == "postgresql" else "mysql"
    parameters = _take_for_postgres(given) if kind == "postgres" else _take_for_mysql(given)
    if given:
        raise ConfigError(f"unsupported parameters in connection.url: {', '.join(given)}")
    dsn = f"{kind}://{login}{'@' if login else ''}{hosts}/{database}"
    if parameters:
        dsn += f"?{urlencode(parameters, quote_via=quote)}"
    return {"class": kind, "dsn": dsn}


def _take_for_postgres(given: dict[str, str]) -> dict[str, str]:
    same = ("options", "sslcert", "sslkey", "sslmode", "sslpassword", "sslrootcert")
    parameters = {name: given.pop(name) for name in same if name in given}
    if given.pop("ssl", "false") == "true":
        parameters.setdefault("sslmode", "verify-full")
    if name := given.pop("ApplicationName", None):
        parameters["application_name"] = name
    if schema := given.pop("currentSchema", None):
        escaped = re.sub(r"[\\ ]", r"\\\g<0>", schema)
        parameters["options"] = f"{parameters.get('options', '')} -csearch_path={escaped}".lstrip()
    return parameters


def _take_for_mysql(given: dict[str, str]) -> dict[str, str]:
    mode = {"true": "required", "false": "disabled"}.get(given.pop("useSSL", "").lower())
    if given.pop("requireSSL", "").lower() == "true":
        mode = "required"
    if given.pop("verifyServerCertificate", "").lower() == "true":
        mode = "verify_ca"
    mode = given.pop("sslMode", mode)
    return {"ssl-mode": mode} if mode else {}
