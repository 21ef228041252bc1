"""Translates the properties that protect an HTTP port in Kafka Connect and Confluent's registry.

A property that protects is honoured or refused. pabal's own, such as ``http.token.file``, may stand
beside them, and take precedence.
"""

from collections.abc import Mapping
from fnmatch import fnmatchcase
from typing import Any

from pabal._http.settings import of_server

__all__ = ["PROTECTING", "has_https_listener", "server_settings", "tls_settings"]

_LOGINS = ("http_token", "http_token_file", "http_password", "http_password_file")
# Extensions and roles may restrict what a user can do, whereas here every login has all rights.
_LOGIN_CHOICES = {
    "rest.extension.classes": (
        "org.apache.kafka.connect.rest.basic.auth.extension.BasicAuthSecurityRestExtension",
    ),
    "authentication.method": ("BASIC", "NONE"),
    "authentication.roles": ("**", "*"),
    "resource.extension.class": (),
    "rest.servlet.initializor.classes": (),
    "schema.registry.resource.extension.class": (),
}
# Patterns for the properties that `server_settings` judges, besides those for TLS.
PROTECTING = ("http.*", *_LOGIN_CHOICES)
_TLS_NAMES = {
    "keystore.location": "http_certificate_file",
    "key.password": "http_key_password",
    "truststore.location": "http_ca_file",
}
_TLS_TUNING = (
    *("*manager.algorithm", "*store.password", "*store.type", "endpoint.identification.algorithm"),
    *("keystore.reload", "keystore.watch.location", "protocol", "provider"),
    "secure.random.implementation",
)


def server_settings(
    properties: Mapping[str, str], tls_prefix: str | None, given: Mapping[str, object]
) -> dict[str, Any]:
    """Return the `HttpSettings` for a server, or raise a ValueError that names a property.

    Parameters
    ----------
    properties : mapping
        Those of the server's file. The ones that are not about HTTP are passed over.
    tls_prefix : str or None
        The start of the properties that describe the server's TLS, such as ``"ssl."``.
    given : mapping
        Settings that take precedence.

    Examples
    --------
    >>> server_settings({"ssl.keystore.location": "host.pem"}, "ssl.", {})
    {'http_certificate_file': 'host.pem'}
    """
    texts = {name: value.strip() for name, value in properties.items()}
    kafkas = {} if tls_prefix is None else tls_settings(texts, tls_prefix, is_server=True)
    own = {name.replace(".", "_"): one for name, one in texts.items() if name.startswith("http.")}
    merged = {**kafkas, **own, **given}
    settings = of_server(merged)
    if has_https_listener(texts) and "http_certificate_file" not in settings:
        raise ValueError(
            "listeners asks for https, but there is no certificate: set http.certificate.file"
        )
    if (name := _login_demand(texts)) and settings.keys().isdisjoint(_LOGINS):
        raise ValueError(
            f"{name} asks for a password, but JAAS files are not read: set http.password.file to a "
            "file with a line USER=PASSWORD for each user"
        )
    return merged


def has_https_listener(properties: Mapping[str, str]) -> bool:
    """Return whether one of the ``listeners`` uses TLS.

    Examples
    --------
    >>> has_https_listener({"listeners": "HTTPS://:8443"})
    True
    """
    return "https://" in properties.get("listeners", "").lower()


def tls_settings(properties: Mapping[str, str], prefix: str, *, is_server: bool) -> dict[str, str]:
    """Return the `HttpSettings` for Java's TLS properties that start with ``prefix``.

    Examples
    --------
    >>> tls_settings({"ssl.truststore.location": "ca.pem"}, "ssl.", is_server=False)
    {'http_ca_file': 'ca.pem'}
    """
    settings = {}
    for name, text in properties.items():
        ending, value = name.removeprefix(prefix), text.strip()
        if ending == name or not value or any(fnmatchcase(ending, one) for one in _TLS_TUNING):
            continue
        if ending in _TLS_NAMES:
            settings[_TLS_NAMES[ending]] = value
        elif ending in ("client.auth", "client.authentication") and is_server:
            if value.lower() in ("required", "true"):
                settings["http_client_auth"] = "required"
            elif value.lower() not in ("none", "requested", "false"):  # These admit everyone.
                raise ValueError(f"invalid {name} {value!r}: expected required or none")
        elif ending == "enabled.protocols" and ("TLSv1.2" in value or "TLSv1.3" in value):
            if "TLSv1.2" not in value:
                settings["http_min_tls_version"] = "TLSv1.3"
        else:
            raise ValueError(f"{name} is not supported for HTTP: remove it")
    if is_server and "http_client_auth" not in settings:
        settings.pop("http_ca_file", None)  # Java's servers need it to call each other.
    return settings


def _login_demand(properties: Mapping[str, str]) -> str | None:
    """The property that asks for a login."""
    for name, supported in _LOGIN_CHOICES.items():
        if properties.get(name, "").upper() not in ("", *map(str.upper, supported)):
            way_out = f"use {' or '.join(supported)}" if supported else "remove it"
            raise ValueError(f"{name}={properties[name]} is not supported: {way_out}")
    if properties.get("authentication.method", "").upper() == "BASIC":
        return "authentication.method"
    return "rest.extension.classes" if properties.get("rest.extension.classes") else None
