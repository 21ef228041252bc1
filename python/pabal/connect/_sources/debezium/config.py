"""The translation of Debezium's configurations into the settings of pabal's sources."""

from __future__ import annotations

import re
from itertools import takewhile
from urllib.parse import quote, urlencode

from pabal.connect._api import ConfigError
from pabal.connect._config.kafka_config import KafkaConnectConfig
from pabal.connect._config.kafka_transforms import KafkaTransforms
from pabal.connect._sources.debezium.options import BUILT_IN, UNWRAPS, pattern
from pabal.connect._sources.debezium.outbox import EventRouter

# Settings that `Options` reads.
_FORMAT = """
    decimal.handling.mode time.precision.mode binary.handling.mode interval.handling.mode
    bigint.unsigned.handling.mode tombstones.on.delete topic.delimiter skipped.operations
    unavailable.value.placeholder message.key.columns field.name.adjustment.mode
    schema.name.adjustment.mode
""".split()  # noqa: SIM905
# Settings that do not change the records of a table. They tune Debezium's machinery, or serve a
# need that pabal does not have: it keeps no history of schemas, and needs no heartbeats.
_WITHOUT_EFFECT = """
    max.batch.size max.queue.* poll.interval.ms query.fetch.size binlog.buffer.size
    snapshot.fetch.size snapshot.delay.ms snapshot.lock* snapshot.isolation.mode
    snapshot.max.threads snapshot.new.tables incremental.snapshot.* min.row.count.to.stream.results
    schema.history.* database.history database.history.* include.schema.changes schema.refresh.mode
    heartbeat.* topic.heartbeat.prefix status.update.interval.ms slot.max.retries
    slot.retry.delay.ms slot.failover retriable.restart.* errors.max.retries connect.timeout.ms
    connect.keep.alive* database.tcpKeepAlive database.allowPublicKeyRetrieval database.server.id
    database.connectionTimeZone database.serverTimezone database.characterEncoding
    database.protocol database.jdbc.driver connector.adapter plugin.name include.unknown.datatypes
    event.*.failure.handling.mode inconsistent.schema.handling.mode
    custom.metric.tags internal.advanced.metrics.enable
""".split()  # noqa: SIM905
# Settings of which only the default is supported.
_FIXED = {
    "provide.transaction.metadata": "false",
    "slot.drop.on.stop": "false",
    "include.query": "false",
    "include.schema.comments": "false",
    "skip.messages.without.change": "false",
    "extended.headers.enabled": "false",
    "flush.lsn.source": "true",
    "table.ignore.builtin": "true",
    "hstore.handling.mode": "json",
}
_WITH_SNAPSHOT = ("initial", "exported", "when_needed")
_WITHOUT_SNAPSHOT = ("no_data", "never", "schema_only")


def postgres_settings(config: KafkaConnectConfig) -> dict[str, object]:
    """Return the settings of `PostgresSource` for those of Debezium's PostgresConnector."""
    tls = ("sslmode", "sslcert", "sslkey", "sslrootcert", "sslpassword")
    query = {name: value for name in tls if (value := config.take(f"database.{name}"))}
    mode = config.take_choice("publication.autocreate.mode", "all_tables", "filtered", "disabled")
    config.ignore("database.include.list", "database.whitelist")  # Debezium ignores them, too.
    return _settings(config, "schema", {}) | {
        "dsn": _url(config, "postgresql", "5432", config.require("database.dbname"), query),
        "slot": config.take("slot.name", "debezium"),
        "publication": config.take("publication.name", "dbz_publication"),
        "alter_publication": mode != "disabled",
        "outbox_pattern": f"(?is){_filter(config, 'message.prefix', '$')}.*",
    }


def mysql_settings(config: KafkaConnectConfig) -> dict[str, object]:
    """Return the settings of `MysqlSource` for those of Debezium's MySQL and MariaDB connectors."""
    modes = ("preferred", "disabled", "required", "verify_ca", "verify_identity")
    mariadb_modes: dict[str, str] = dict(
        zip(("disable", "trust", "verify-ca", "verify-full"), modes[1:])
    )
    mode = config.take_choice("database.ssl.mode", *modes, *mariadb_modes)
    config.take_choice("database.useSSL", "false")
    if mode in ("preferred", "disabled", "disable"):  # Without TLS, the driver asks for the key.
        config.take_choice("database.allowPublicKeyRetrieval", "true")
    config.ignore("database.dbname", "schema.include.list")  # Debezium ignores them, too.
    settings = _settings(config, "database", {"time.precision.mode": "adaptive_time_microseconds"})
    settings["dsn"] = _url(config, "mysql", "3306", "", {"ssl-mode": mariadb_modes.get(mode, mode)})
    if server_id := config.take("database.server.id"):
        settings["server_id"] = _number("database.server.id", server_id)
    return settings


def _settings(
    config: KafkaConnectConfig, namespace: str, defaults: dict[str, str]
) -> dict[str, object]:
    config.ignore(*_WITHOUT_EFFECT)
    for name, value in _FIXED.items():
        config.take_choice(name, value)
    old_prefix = config.take("database.server.name")
    snapshot = config.take_choice("snapshot.mode", *_WITH_SNAPSHOT, *_WITHOUT_SNAPSHOT)
    tables = _filter(config, namespace, r"\.") + _filter(config, "table", "$")
    return {
        "topic_prefix": config.take("topic.prefix") or old_prefix or config.require("topic.prefix"),
        "table_pattern": f"(?is){tables}.*",
        "column_pattern": f"(?is){_filter(config, 'column', '$')}.*",
        "snapshot": snapshot in _WITH_SNAPSHOT,
        **({"resnapshot": True} if snapshot == "when_needed" else {}),
        "format": "debezium",
        **_format(config, defaults),
    }


def _format(config: KafkaConnectConfig, defaults: dict[str, str]) -> dict[str, object]:
    """Return the setting ``debezium``, which `Options` checks, and the worker's transforms."""
    settings = defaults | {name: value for name in _FORMAT if (value := config.take(name))}
    prefix = config.take_transform("EventRouter")
    # Rows have schemas by default, as in Kafka's worker files: decimals cannot be read without.
    with_schema = {side for side in ("key", "value") if _has_schema(config, side, not prefix)}
    aliases = config.take_list("transforms")
    if prefix:
        if len(aliases) > 1:
            raise ConfigError("transforms: EventRouter cannot be combined with other transforms")
        router = EventRouter(config, prefix, with_schema)
        return {"debezium": settings, "transforms": [router], "repair": False}
    if config.take("value.converter", "").strip().endswith(("StringConverter", "ArrayConverter")):
        raise ConfigError("value.converter cannot write rows: use JsonConverter or AvroConverter")
    # The worker applies the first transform that is not built in, and all after it.
    kinds = [config.values.get(f"transforms.{alias}.type", "") for alias in aliases]
    kinds = [kind.strip().rpartition(".")[2] for kind in kinds]
    own = aliases[: len(list(takewhile(BUILT_IN.__contains__, kinds)))]
    if own != aliases and set(kinds[: len(own)]).isdisjoint(UNWRAPS):
        KafkaTransforms(config, aliases[len(own) :])  # An unknown class has a better error.
        raise ConfigError(
            f"transform {aliases[len(own)]} would change Debezium's envelope, not the row: "
            "put ExtractNewRecordState before it"
        )
    prefixes = tuple(f"transforms.{alias}." for alias in own)
    for name, value in config.values.items():
        if name == "key.converter" or name.startswith(prefixes):
            settings[name] = config.take(name, value)
    if own:
        settings["transforms"] = ",".join(own)
    settings.update({f"{side}.converter.schemas.enable": "true" for side in with_schema})
    return {"debezium": settings}


def _has_schema(config: KafkaConnectConfig, side: str, default: bool) -> bool:
    converter = config.take(f"{side}.converter", "").strip()
    if converter and not converter.endswith("JsonConverter"):
        return converter.endswith("AvroConverter")
    return config.take_flag(f"{side}.converter.schemas.enable", default or bool(converter))


def _filter(config: KafkaConnectConfig, subject: str, end: str) -> str:
    """Return lookaheads for the include and exclude lists of a name that is followed by ``end``."""
    lookaheads = ""
    lists = {"include.list": "=", "whitelist": "=", "exclude.list": "!", "blacklist": "!"}
    for suffix, sign in lists.items():
        setting = f"{subject}.{suffix}"
        entries = re.split(r",(?![^{]*\})", config.take(setting, ""))  # Not within {1,2}.
        choices = [
            pattern(setting, entry).pattern.removesuffix("$")
            for entry in map(str.strip, entries)
            if entry
        ]
        if choices:
            lookaheads += f"(?{sign}(?:{'|'.join(choices)}){end})"
    return lookaheads


def _url(
    config: KafkaConnectConfig, scheme: str, port: str, database: str, query: dict[str, str]
) -> str:
    login = quote(config.take("database.user", ""), safe="")
    if password := config.take("database.password"):
        login += f":{quote(password, safe='')}"
    host = config.require("database.hostname").strip("[] ")
    number = _number("database.port", config.take("database.port", port))
    address = f"[{host}]:{number}" if ":" in host else f"{host}:{number}"
    url = f"{scheme}://{login}@{address}/{quote(database, safe='')}"
    return f"{url}?{urlencode(query, quote_via=quote)}" if query else url


def _number(setting: str, text: str) -> int:
    try:
        return int(text)
    except ValueError:
        raise ConfigError(f"{setting} must be a number, not {text!r}") from None
