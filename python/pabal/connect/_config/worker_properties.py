"""Translates Kafka's connect-standalone.properties and connect-distributed.properties.

Kafka Connect configures each kind of client under a prefix. Here, all clients share their settings.
"""

from __future__ import annotations

from collections.abc import Mapping
from fnmatch import fnmatchcase
from typing import Any

from pabal._client.client_config import ADMIN, CONSUMER, PRODUCER, SECURITY
from pabal._client.client_security import uses_kerberos
from pabal._client.settings import ClientSettings, Setting, table_of
from pabal._http.properties import PROTECTING, has_https_listener, server_settings
from pabal.connect._api import ConfigError
from pabal.connect._config.kafka_config import KafkaConnectConfig, comma_separated
from pabal.connect._config.secrets import ALL_VARIABLES

_SESSION = {name: CONSUMER[name] for name in ("session_timeout_ms", "heartbeat_interval_ms")}
_COMMON = table_of(ClientSettings)
# The settings of each prefix. Of several values for one setting, the first counts.
_CLIENTS: Mapping[str, Mapping[str, Setting]] = {
    "": {**_COMMON, **_SESSION},
    "producer.": PRODUCER,
    "consumer.": CONSUMER,
    "admin.": {**_COMMON, **ADMIN},
}
# What a worker always does.
_FIXED = {
    "producer.acks": ("all", "-1"),
    "producer.enable.idempotence": ("true",),
    "consumer.auto.offset.reset": ("earliest",),
    "consumer.enable.auto.commit": ("false",),
    "consumer.isolation.level": ("read_committed",),
}
_WORKER_TUNING = (
    *("*.storage.*", "config.providers*", "connector.client.config.override.policy"),
    *("exactly.once.source.support", "offset.flush.*", "plugin.*"),
    *("rebalance.timeout.ms", "scheduled.rebalance.*", "task.shutdown.*"),
)
# These are judged by `rest_settings`, and only if the REST interface is served.
_REST = ("listeners", "listeners.*", "rest.*", "http.*")
_HTTPS = "listeners.https.ssl."
# These say where REST listens, which --rest decides.
_REST_TUNING = ("rest.advertised.", "rest.host.name", "rest.port")
# Without listeners.https.ssl.*, Kafka Connect takes those of its clients for REST too.
_SHARED_TLS = ("ssl.*store.*", "ssl.cipher.*", "ssl.client.*", "ssl.enabled.*", "ssl.key.password")
_CLIENT_TUNING = (
    *("client.dns.lookup", "reconnect.backoff.*", "sasl.kerberos.*"),
    *("sasl.login.*.ms", "sasl.login.refresh.*", "ssl.*manager.algorithm", "ssl.client.auth"),
    *("ssl.protocol", "ssl.provider", "ssl.secure.random.implementation"),
)
# The converters that leave a header's text as it is.
_PLAIN_HEADERS = (
    "org.apache.kafka.connect.storage.SimpleHeaderConverter",
    "org.apache.kafka.connect.storage.StringConverter",
    "org.apache.kafka.connect.converters.ByteArrayConverter",
)
_TOKEN_HANDLERS = (
    "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler",
    "org.apache.kafka.common.security.oauthbearer.secured.OAuthBearerLoginCallbackHandler",
)


def worker_settings(properties: Mapping[str, str]) -> dict[str, Any]:
    """Return a worker's properties, except its converters, as the top level of a TOML file."""
    config = KafkaConnectConfig(properties)
    config.class_name = "a worker"
    config.ignore("*.converter*", *_WORKER_TUNING, *_REST)
    config.take_choice("header.converter", *_PLAIN_HEADERS)
    for prefix in _CLIENTS:
        config.ignore(*(prefix + pattern for pattern in _CLIENT_TUNING))
        config.take_choice(f"{prefix}sasl.login.callback.handler.class", *_TOKEN_HANDLERS)
    settings = {
        "bootstrap_servers": _take_shared(config, "bootstrap.servers"),
        "group": config.take("group.id", "").strip(),
        "offsets_topic": config.take("offset.storage.topic", "").strip(),
        "secret_folders": config.take_list("config.providers.file.param.allowed.paths"),
        "secret_variables": _allowed_variables(properties),
        "data_folders": config.take_list("data.folders"),
        "plugin_modules": config.take_list("plugin.modules"),
        "client": _take_client(config),
    }
    config.refuse_the_rest()
    return {name: value for name, value in settings.items() if value}


def rest_properties(properties: Mapping[str, str]) -> dict[str, str]:
    """Return those of a worker's properties that `rest_settings` needs."""
    return {
        name: value
        for name, value in properties.items()
        if any(fnmatchcase(name, pattern) for pattern in (*_REST, *_SHARED_TLS, *PROTECTING))
    }


def rest_settings(properties: Mapping[str, str], given: Mapping[str, object]) -> dict[str, Any]:
    """Return the `HttpSettings` of the REST interface. Those in ``given`` take precedence."""
    known = (_HTTPS, "rest.extension.classes", *_REST_TUNING)
    for name in properties:
        if name.startswith(("listeners.", "rest.")) and not name.startswith(known):
            raise ConfigError(f"{name} is not supported by the REST interface: remove it")
    prefix = "ssl." if has_https_listener(properties) else None
    if any(name.startswith(_HTTPS) for name in properties):
        prefix = _HTTPS
    return server_settings(properties, prefix, given)


def with_converters(config: Mapping[str, Any], converters: Mapping[str, str]) -> dict[str, Any]:
    """Return a configuration in Kafka's format with the worker's converters where it names none."""
    if "connector.class" not in config:
        return dict(config)
    missing = tuple(name for name in ("key.converter", "value.converter") if name not in config)
    return {**config, **{key: one for key, one in converters.items() if key.startswith(missing)}}


def _allowed_variables(properties: Mapping[str, str]) -> str:
    """The provider may have any name in Kafka Connect, while here it is always env."""
    key = "config.providers.*.param.allowlist.pattern"
    patterns = [text.strip() for name, text in properties.items() if fnmatchcase(name, key)]
    providers = comma_separated(properties.get("config.providers", ""))
    classes = [properties.get(f"config.providers.{name}.class", "") for name in providers]
    if not patterns and "config.providers" in properties:  # Kafka Connect would read all, or none.
        patterns = [ALL_VARIABLES if "env" in providers or "EnvVar" in "".join(classes) else ""]
    return "|".join(pattern or "(?!)" for pattern in patterns)  # An empty one allows nothing.


def _take_client(config: KafkaConnectConfig) -> dict[str, object]:
    client: dict[str, object] = {}
    for prefix, settings in _CLIENTS.items():
        for name, setting in settings.items():
            key = name.replace("_", ".")
            if prefix + key in _FIXED:
                config.take_choice(prefix + key, *_FIXED[prefix + key])
                continue
            if key.startswith("sasl.kerberos."):
                continue
            text = _take_shared(config, key) if name in SECURITY else config.take(prefix + key)
            # An empty text counts as not set, except where Java gives it a meaning.
            if text is not None and (text or "" in setting.choices):
                client.setdefault(name, _value(text.strip(), setting))
    return client | _take_kerberos(config, client)


def _take_kerberos(config: KafkaConnectConfig, client: Mapping[str, object]) -> dict[str, str]:
    """Files for other logins often have settings of Kerberos too, which are then not judged."""
    keys = [
        name.replace("_", ".")
        for name, setting in SECURITY.items()
        if name.startswith("sasl_kerberos_") and setting.kind != "unused"
    ]
    if not any(prefix + key in config.values for prefix in _CLIENTS for key in keys):
        return {}
    if not uses_kerberos(_take_shared(config, "bootstrap.servers") or "", client):
        return {}
    return {key.replace(".", "_"): text for key in keys if (text := _take_shared(config, key))}


def _take_shared(config: KafkaConnectConfig, name: str) -> str | None:
    """Take a setting that must have the same value under all prefixes that have it."""
    keys = [prefix + name for prefix in _CLIENTS if config.take(prefix + name) is not None]
    for key in keys[1:]:
        if config.values[key].split() != config.values[keys[0]].split():
            raise ConfigError(
                f"{key} differs from {keys[0]}, but all clients of a worker share one cluster and "
                "one login: remove one of the two"
            )
    return config.values[keys[0]].strip() if keys else None


def _value(text: str, setting: Setting) -> object:
    if setting.kind == "bool":
        return {"true": True, "false": False}.get(text.lower(), text)
    return int(text) if setting.kind in ("int", "ms") and text.isdecimal() else text
