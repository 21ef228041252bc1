"""Translates the configuration of Confluent's JDBC sink into the settings of a table sink."""

from __future__ import annotations

import re
from urllib.parse import parse_qsl, quote, urlencode

from pabal.connect.api import ConfigError
from pabal.connect.kafka_config import KafkaConnectConfig
from pabal.connect.sinks.jdbc_transforms import KafkaTransforms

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


def translate(config: KafkaConnectConfig) -> dict[str, object]:
    """Return the class and the settings of the sink that does what ``config`` asks for."""
    # The worker retries without a limit, and the URL says which database it is.
    config.ignore("max.retries", "retry.backoff.ms", "connection.attempts", "connection.backoff.ms")
    config.ignore("dialect.name", "table.types", "trim.sensitive.log", "mssql.*")
    config.ignore("auto.offset.reset", "consumer.override.max.poll.records")
    config.take_choice("db.timezone", "UTC", "Etc/UTC", "GMT")
    connection = _connection(config)
    is_unquoted = config.take_choice("quote.sql.identifiers", "always", "never") == "never"
    lower_case = is_unquoted and connection["class"] == "postgres"

    def names(setting: str) -> list[str]:
        return [name.lower() if lower_case else name for name in config.take_list(setting)]

    mode = config.take_choice("insert.mode", "insert", "upsert", "update")
    key_from = _KEY_SOURCES[config.take_choice("pk.mode", *_KEY_SOURCES)]
    deletes = config.take_flag("delete.enabled", False)
    if deletes and key_from != "key":
        raise ConfigError("delete.enabled=true needs pk.mode=record_key")
    if mode != "insert" and key_from == "none":
        raise ConfigError(f"insert.mode={mode} needs a pk.mode other than none")
    transforms = KafkaTransforms(config)
    template = config.take("table.name.format", "${topic}").strip()
    return {
        **connection,
        "table": lambda topic: template.replace("${topic}", transforms.routed(topic)),
        "key": names("pk.fields") or (_KAFKA_KEY if key_from == "offset" else []),
        "key_from": key_from,
        "mode": mode,
        "deletes": deletes and transforms.keeps_deletes,
        "create_tables": config.take_flag("auto.create", False),
        "alter_tables": config.take_flag("auto.evolve", False),
        "columns": names("fields.whitelist"),
        "lower_case": lower_case,
        "batch_records": config.take("batch.size", "3000"),
        "transforms": [transforms] if transforms.steps else [],
    }


def _connection(config: KafkaConnectConfig) -> dict[str, str]:
    url = config.require("connection.url").strip()
    user, password = config.take("connection.user", ""), config.take("connection.password", "")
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
