"""The settings with which a user connects to a cluster, as each client library spells them."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Literal
lazy import ssl

__all__ = ["Login", "Settings", "java_properties_text", "login_of", "settings_for"]

Library = Literal["pabal", "librdkafka", "confluent-kafka", "java", "kafka-python", "aiokafka"]


@dataclass(frozen=True)
class Login:
    """What a client needs to connect. ``key_store`` is a PEM file with key and certificate."""

    servers: str
    protocol: str = "PLAINTEXT"
    authority: Path | None = None
    key_store: Path | None = None
    mechanism: str | None = None
    user: str | None = None
    password: str | None = field(default=None, repr=False)


class Settings(dict[str, Any]):
    """A dict that hides its passwords in notebooks and in the reports of failed tests."""

    def __repr__(self) -> str:
        secret = "password|jaas|secret|key$|key_pem|oauthbearer_config"
        hidden = {name: "[hidden]" for name in self if re.search(secret, name)}
        return repr({**self, **hidden})


def login_of(servers: str, security: Mapping[str, str]) -> Login:
    """Return the login that these settings of the core describe, if all libraries can spell it."""
    left = dict(security)

    def pem_file(name: str) -> Path | None:
        is_pem = name in left and b"-----BEGIN" in Path(left[name]).read_bytes()
        return Path(left.pop(name)) if is_pem else None

    if (key := left.get("ssl.key.location")) and key == left.get("ssl.certificate.location"):
        left["ssl.keystore.location"] = key
        del left["ssl.key.location"], left["ssl.certificate.location"]
    login = Login(
        servers,
        left.pop("security.protocol", "PLAINTEXT"),
        pem_file("ssl.truststore.location"),
        pem_file("ssl.keystore.location"),
        left.pop("sasl.mechanism", None),
        left.pop("sasl.username", None),
        left.pop("sasl.password", None),
    )
    if left:
        raise ValueError(
            f"cannot translate {', '.join(sorted(left))} for another library: "
            "give its clients their login yourself"
        )
    return login


def settings_for(library: Library, login: Login) -> dict[str, Any]:
    """Return the settings of a client of this library.

    Examples
    --------
    >>> settings_for("java", Login("localhost:9092"))
    {'bootstrap.servers': 'localhost:9092', 'security.protocol': 'PLAINTEXT'}
    """
    if not isinstance(library, str) or library not in _LIBRARIES:
        raise ValueError(f"library must be one of {', '.join(_LIBRARIES)}, not {library!r}")
    return Settings(
        (name, str(value) if isinstance(value, Path) else value)
        for name, value in _LIBRARIES[library](login).items()
        if value is not None
    )


def java_properties_text(properties: Mapping[str, str]) -> str:
    """Return a properties file in ASCII, because Kafka's tools read it as Latin-1."""

    def escape(match: re.Match[str]) -> str:
        return "".join(f"\\u{unit}" for unit in match[0].encode("utf-16-be").hex(" ", 2).split())

    lines = (f"{name}={value}".replace("\\", "\\\\") for name, value in properties.items())
    return "".join(re.sub("[^ -~]", escape, line) + "\n" for line in lines)


def _librdkafka(login: Login) -> dict[str, object]:
    return {
        "bootstrap.servers": login.servers,
        "security.protocol": login.protocol,
        "ssl.ca.location": login.authority,
        "ssl.certificate.location": login.key_store,
        "ssl.key.location": login.key_store,
        "sasl.mechanism": login.mechanism,
        "sasl.username": login.user,
        "sasl.password": login.password,
    }


def _java(login: Login) -> dict[str, object]:
    jaas = None
    if login.user is not None and login.password is not None:
        module = "plain.Plain" if login.mechanism == "PLAIN" else "scram.Scram"
        escapes = str.maketrans({"\\": "\\\\", '"': '\\"', "\n": "\\n", "\r": "\\r"})
        jaas = (
            f"org.apache.kafka.common.security.{module}LoginModule required "
            f'username="{login.user.translate(escapes)}" '
            f'password="{login.password.translate(escapes)}";'
        )
    return {
        "bootstrap.servers": login.servers,
        "security.protocol": login.protocol,
        "ssl.truststore.type": login.authority and "PEM",
        "ssl.truststore.location": login.authority,
        "ssl.keystore.type": login.key_store and "PEM",
        "ssl.keystore.location": login.key_store,
        "sasl.mechanism": login.mechanism,
        "sasl.jaas.config": jaas,
    }


def _kafka_python(login: Login) -> dict[str, object]:
    return {
        "bootstrap_servers": login.servers,
        "security_protocol": login.protocol,
        "ssl_cafile": login.authority,
        "ssl_certfile": login.key_store,
        "ssl_keyfile": login.key_store,
        "sasl_mechanism": login.mechanism,
        "sasl_plain_username": login.user,
        "sasl_plain_password": login.password,
    }


def _aiokafka(login: Login) -> dict[str, object]:
    settings = {name: one for name, one in _kafka_python(login).items() if "ssl_" not in name}
    if login.authority is not None:
        settings["ssl_context"] = context = ssl.create_default_context(cafile=login.authority)
        if login.key_store is not None:
            context.load_cert_chain(login.key_store)
    return settings


_LIBRARIES: Mapping[str, Callable[[Login], dict[str, object]]] = {
    "pabal": _kafka_python,
    "librdkafka": _librdkafka,
    "confluent-kafka": _librdkafka,
    "java": _java,
    "kafka-python": _kafka_python,
    "aiokafka": _aiokafka,
}
