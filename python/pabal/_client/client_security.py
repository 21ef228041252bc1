"""Turns a client's settings for TLS and SASL into the credentials that the core connects with.

`pabal.settings.SecuritySettings` lists the settings in all their spellings; the core knows Java's.
"""

from __future__ import annotations

import logging
import os
import weakref
from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path
from typing import Any

from pabal import _core
from pabal._client.client_config import SECURITY, bootstrap_protocol, checked_value
from pabal.errors import InvalidConfigError
lazy from pabal._client.client_tokens import TokenRefresh, token_of_provider
lazy from pabal._client.read_only import refusal
lazy from pabal._protocol.java_options import JAAS_FILE, java_option
lazy from pabal._protocol.properties import property_text, read_properties

__all__ = ["ClientSecurity", "broker_settings", "logs_in", "uses_kerberos", "with_defaults"]

_Settings = dict[str, Any]

# The spellings of librdkafka and kafka-python, and the names that this module uses for them.
_SPELLINGS = {
    "username": "sasl_username",
    "password": "sasl_password",
    "sasl_plain_username": "sasl_username",
    "sasl_plain_password": "sasl_password",
    "sasl_mechanisms": "sasl_mechanism",
    "sasl_oauthbearer_client_id": "sasl_oauthbearer_client_credentials_client_id",
    "sasl_oauthbearer_client_secret": "sasl_oauthbearer_client_credentials_client_secret",
    "ssl_ca_location": "ssl_truststore_location",
    "ssl_cafile": "ssl_truststore_location",
    "ssl_ca_pem": "ssl_truststore_certificates",
    "ssl_certfile": "ssl_certificate_location",
    "ssl_certificate_pem": "ssl_keystore_certificate_chain",
    "ssl_keyfile": "ssl_key_location",
    "ssl_key_pem": "ssl_keystore_key",
    "ssl_password": "ssl_key_password",
    "ssl_check_hostname": "ssl_endpoint_identification_algorithm",
}
_CALLBACKS = ("token_callback", "oauth_cb", "sasl_oauth_token_provider")
_TOKEN_ENDPOINT = "sasl_oauthbearer_token_endpoint_url"
# Each of these lists the ways to give one thing, which exclude each other.
_TRUST = ("ssl_truststore_location", "ssl_truststore_certificates")
_KEY = ("ssl_keystore_location", "ssl_keystore_key", "ssl_key_location")
_CHAIN = ("ssl_keystore_location", "ssl_keystore_certificate_chain", "ssl_certificate_location")
_USER = ("sasl_username", "sasl_jaas_config", *_CALLBACKS)
_PASSWORD = ("sasl_password", "sasl_jaas_config", *_CALLBACKS)
_TOKEN = (_TOKEN_ENDPOINT, *_CALLBACKS)
_ALTERNATIVES = (_TRUST, _KEY, _CHAIN, _USER, _PASSWORD, _TOKEN)
_PEM_TEXTS = ("ssl_truststore_certificates", "ssl_keystore_certificate_chain", "ssl_keystore_key")
_KERBEROS = tuple(name for name in SECURITY if name.startswith("sasl_kerberos_"))
_KEYTAB = "sasl_kerberos_keytab"
_NOT_FOR_THE_CORE = (
    *(*_CALLBACKS, "sasl_oauthbearer_config", "sasl_oauthbearer_method"),
    *(name for name, setting in SECURITY.items() if setting.kind == "unused"),
)


class ClientSecurity:
    """How one client connects: its credentials, and the thread that renews its tokens.

    Parameters
    ----------
    servers : str or list of str
        The client's ``bootstrap_servers``, which may name the protocol.
    given : mapping
        The client's keyword arguments. ``security_file`` and the environment add to them.

    Attributes
    ----------
    credentials : Credentials or None
        None for ``PLAINTEXT``, unless the client is read-only.

    Raises
    ------
    TypeError, ValueError
        If a value is invalid, or settings contradict each other.
    pabal.errors.InvalidConfigError
        If a file, a key or a certificate cannot be used.

    Examples
    --------
    >>> ClientSecurity("localhost:9092", {"security_protocol": "PLAINTEXT"}).credentials is None
    True
    """

    def __init__(self, servers: object, given: Mapping[str, object]) -> None:
        self.credentials: _core.Credentials | None = None
        self._stop: Callable[[], object] | None = None
        collected = _collected(servers, given)
        settings = _in_effect(collected)
        if _KEYTAB in collected and _KEYTAB not in settings:
            logging.getLogger("pabal").warning(
                "%s is ignored: it needs a security_protocol with SASL, and the mechanism GSSAPI",
                _KEYTAB,
            )
        has_identity = settings.keys() & {_KEYTAB, "sasl_jaas_config"}
        if settings.get("sasl_mechanism") == "GSSAPI" and not has_identity:
            settings["pabal_jaas_file"] = java_option(JAAS_FILE, os.environ) or ""
        is_read_only = given.get("read_only")
        if not (settings or is_read_only):
            return
        self.credentials = _core.Credentials(_for_the_core(settings))
        if is_read_only:
            self.credentials.make_read_only()
        if settings.keys() & _CALLBACKS:
            refresh = TokenRefresh(_token_callback(settings), self.credentials)
            self._stop = weakref.finalize(self, refresh.stop)

    def close(self) -> None:
        """Stop renewing tokens."""
        if self._stop is not None:
            self._stop()


def broker_settings(servers: object, given: Mapping[str, object]) -> dict[str, str]:
    """Return a client's settings under Java's names, for brokers that are to connect as it does.

    Examples
    --------
    >>> broker_settings("SSL://seoul:9093", {})
    {'security.protocol': 'SSL'}
    """
    settings = _in_effect(_collected(servers, given))
    if settings.keys() & _CALLBACKS:
        raise ValueError(f"brokers cannot call a token callback: give them {_TOKEN_ENDPOINT}")
    return _for_the_core(settings)


def logs_in(servers: object, given: Mapping[str, object]) -> bool:
    """Return whether a client with these settings logs in, by SASL or with a certificate.

    Examples
    --------
    >>> logs_in("SSL://seoul:9093", {}), logs_in("seoul:9093", {"username": "ann", "password": "x"})
    (False, True)
    """
    settings = _in_effect(_collected(servers, given))
    return not settings.keys().isdisjoint(("sasl_mechanism", *_KEY, *_CHAIN))


def uses_kerberos(servers: object, given: Mapping[str, object]) -> bool:
    """Return whether settings of Kerberos would take effect beside these.

    Examples
    --------
    >>> uses_kerberos("SASL_SSL://seoul:9093", {})
    True
    >>> uses_kerberos("SASL_SSL://seoul:9093", {"username": "alice"})
    False
    """
    settings = _collected(servers, given)
    mechanism: str = settings.get("sasl_mechanism") or _mechanism(settings | {_KEYTAB: ""})
    uses_sasl = settings.get("security_protocol", "").startswith("SASL")
    return bool(uses_sasl) and mechanism.strip().upper() == "GSSAPI"


def with_defaults(given: Mapping[str, Any], defaults: Mapping[str, Any]) -> dict[str, Any]:
    """Return a client's keyword arguments, and the defaults that they do not replace.

    Examples
    --------
    >>> with_defaults({"username": "bob"}, {"sasl_plain_username": "alice", "acks": 1})
    {'acks': 1, 'sasl_username': 'bob'}
    """
    settings = _among(given)
    if defaults.get("read_only") and not settings.get("read_only", True):
        raise refusal("read_only=False")
    _add_file(settings)
    _add_missing(settings, _among(defaults))
    others = {name: one for name, one in {**defaults, **given}.items() if name not in SECURITY}
    return others | settings


def _among(keywords: Mapping[str, object]) -> _Settings:
    return _checked({name: keywords.get(name) for name in SECURITY}, str)


def _collected(servers: object, given: Mapping[str, object]) -> _Settings:
    """The keyword arguments, completed by their file, the environment, and its file."""
    settings = _among(given)
    protocol = bootstrap_protocol(servers)
    if protocol and protocol != settings.setdefault("security_protocol", protocol):
        raise ValueError(
            f"bootstrap_servers starts with {protocol}://, but security_protocol is "
            f"{settings['security_protocol']}"
        )
    _add_file(settings)
    if settings.get("security_protocol") != "PLAINTEXT":
        _add_missing(settings, _parsed(os.environ, lambda name: f"PABAL_{name.upper()}"))
        _add_file(settings)
    settings.pop("read_only", None)  # It is no part of the login.
    return settings


def _add_file(settings: _Settings) -> None:
    if (path := settings.pop("security_file", None)) is None:
        return
    try:
        properties = read_properties(path)
    except OSError as error:
        raise _unreadable("security_file", path, error.strerror) from None
    if properties.get("ssl.crl.location"):  # Ignoring it would accept revoked certificates.
        raise ValueError(f"{path}: ssl.crl.location is not supported")
    properties.pop("security.file", None)
    try:
        _add_missing(settings, _parsed(properties, _dotted))
    except (TypeError, ValueError) as error:
        raise ValueError(f"{path}: {error}") from None


def _add_missing(settings: _Settings, more: _Settings) -> None:
    settled = {name for ways in _ALTERNATIVES if settings.keys() & ways for name in ways}
    if mechanism := settings.get("sasl_mechanism", "").strip().upper():
        settled.update(("sasl_username", "sasl_password") if mechanism == "GSSAPI" else _KERBEROS)
    if "sasl_jaas_config" in settings:  # The core would prefer these two to the entry.
        settled.update((_KEYTAB, "sasl_kerberos_principal"))
    for name in more.keys() - settled:
        settings.setdefault(name, more[name])


def _parsed(texts: Mapping[str, str], spelled: Callable[[str], str]) -> _Settings:
    """The settings among properties or environment variables."""
    values: dict[str, object] = {}
    for name, setting in SECURITY.items():
        text = None if name == "read_only" else texts.get(spelled(name))
        # An empty text counts as not set, except where Java gives it a meaning.
        if text is None or not text and spelled(name) != "ssl.endpoint.identification.algorithm":
            continue
        values[name] = text = text if setting.kind == "secret" else text.strip()
        if setting.kind == "bool":
            values[name] = {"true": True, "false": False}.get(text.lower(), text)
    return _checked(values, spelled)


def _checked(values: Mapping[str, object], spelled: Callable[[str], str]) -> _Settings:
    """The settings of one source, in one spelling."""
    settings: _Settings = {}
    names: dict[str, str] = {}
    for name, value in values.items():
        if value is None:
            continue
        own = _SPELLINGS.get(name, name)
        for other in (own, *(way for ways in _ALTERNATIVES if own in ways for way in ways)):
            if other in names:
                raise TypeError(
                    f"{names[other]} and {spelled(name)} exclude each other; give one of them"
                )
        names[own] = spelled(name)
        settings[own] = checked_value(spelled(name), SECURITY[name], value)
        if own in _PEM_TEXTS:  # Environment variables often have the line breaks written out.
            settings[own] = settings[own].replace("\\r", "").replace("\\n", "\n")
        if name == "ssl_check_hostname":
            settings[own] = "https" if value else "none"
    return settings


def _in_effect(settings: _Settings) -> _Settings:
    """The settings that the protocol uses, with protocol and mechanism; none for PLAINTEXT."""
    has_login = settings.keys() & {*_USER, *_PASSWORD, *_TOKEN}
    has_certificates = settings.keys() & {*_TRUST, *_KEY, *_CHAIN}
    implied = "SASL_SSL" if has_login else "SSL" if has_certificates else "PLAINTEXT"
    protocol = settings.pop("security_protocol", implied)
    if protocol == "PLAINTEXT":
        return {}
    uses_tls, uses_sasl = protocol.endswith("SSL"), protocol.startswith("SASL")
    if uses_sasl:
        settings["sasl_mechanism"] = _mechanism(settings)
    return {"security_protocol": protocol} | {
        name: value
        for name, value in settings.items()
        if (uses_tls if "ssl_" in name else uses_sasl)
        and (name not in _KERBEROS or settings["sasl_mechanism"] == "GSSAPI")
    }


def _mechanism(settings: _Settings) -> str:
    """The mechanism that was given, or else the one that suits the login."""
    module = settings.get("sasl_jaas_config", "")
    if settings.keys() & _TOKEN or "OAuthBearerLoginModule" in module:
        implied = "OAUTHBEARER"
    elif "Krb5LoginModule" in module or _has_only_kerberos(settings):
        implied = "GSSAPI"
    else:
        implied = "PLAIN" if "PlainLoginModule" in module else "SCRAM-SHA-512"
    mechanism: str = settings.get("sasl_mechanism", implied).strip().upper()
    if mechanism == "OAUTHBEARER" and implied != mechanism:
        raise ValueError(f"sasl_mechanism OAUTHBEARER needs token_callback or {_TOKEN_ENDPOINT}")
    if mechanism != "OAUTHBEARER" and settings.keys() & _CALLBACKS:
        raise ValueError(f"a token callback needs sasl_mechanism OAUTHBEARER, not {mechanism}")
    return mechanism


def _has_only_kerberos(settings: _Settings) -> bool:
    """A password takes precedence: files for other logins often have settings of Kerberos too."""
    has_kerberos = settings.keys() & _KERBEROS or java_option(JAAS_FILE, os.environ)
    return bool(has_kerberos) and not settings.keys() & {*_USER, *_PASSWORD}


def _for_the_core(given: _Settings) -> dict[str, str]:
    """The settings under the core's names."""
    settings = {name: value for name, value in given.items() if name not in _NOT_FOR_THE_CORE}
    if "ssl_certificate_location" in settings and not settings.keys() & _KEY:
        # The file has the key, too.
        settings["ssl_keystore_location"] = settings.pop("ssl_certificate_location")
    # librdkafka's word for the certificates of the system.
    if settings.get("ssl_truststore_location") == "probe":
        del settings["ssl_truststore_location"]
    for name, path in settings.items():
        if name.endswith(("_location", "_keytab")) and path:
            # Each connection reads the file again, also after a change of directory. Links are
            # not resolved, because a renewal may replace them.
            file = path.removeprefix("FILE:") if name == _KEYTAB else path
            settings[name] = str(Path(file).absolute())
    if settings.get("ssl_endpoint_identification_algorithm") == "none":
        settings["ssl_endpoint_identification_algorithm"] = ""
    return {_dotted(name): property_text(name, value) for name, value in settings.items()}


def _unreadable(what: str, path: str, reason: str | None) -> Exception:
    return InvalidConfigError(f"cannot read {what} {path}: {reason}")


def _token_callback(settings: _Settings) -> Callable[[], object]:
    if "oauth_cb" in settings:
        return partial(settings["oauth_cb"], settings.get("sasl_oauthbearer_config"))
    if "sasl_oauth_token_provider" in settings:
        return partial(token_of_provider, settings["sasl_oauth_token_provider"])
    return partial(settings["token_callback"])


def _dotted(name: str) -> str:
    return name.replace("_", ".")
