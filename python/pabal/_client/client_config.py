"""Checks the settings that a client is created with, against `pabal.settings`."""

from __future__ import annotations

import os
import re
from collections.abc import Mapping
from datetime import timedelta
from typing import Any

from pabal._base.arguments import SETTINGS_BY_NAME, secret, short_text, text
from pabal._base.duration import DURATION_TEXTS, duration_in, parse_duration, seconds
from pabal._base.guesses import hint
from pabal._client.settings import (
    AdminSettings,
    ConsumerSettings,
    ProducerSettings,
    QueueSettings,
    SecuritySettings,
    Setting,
    table_of,
)

SECURITY: Mapping[str, Setting] = table_of(SecuritySettings)
PRODUCER: Mapping[str, Setting] = table_of(ProducerSettings)
CONSUMER: Mapping[str, Setting] = table_of(ConsumerSettings)
QUEUE: Mapping[str, Setting] = table_of(QueueSettings)
ADMIN: Mapping[str, Setting] = table_of(AdminSettings)

# What each client takes besides its settings, for hints.
_ARGUMENTS = {
    "Streams": ("bootstrap_servers",),
    "Producer": ("bootstrap_servers", "key_serializer", "value_serializer", "partitioner"),
    "Consumer": (
        *("bootstrap_servers", "key_deserializer", "value_deserializer", "since"),
        *("on_assigned", "on_revoked", "on_lost"),
    ),
    "Admin": ("bootstrap_servers",),
}

# Settings of the classic group protocol, with their defaults. `pabal.settings` has None instead,
# because a value chooses that protocol.
_CLASSIC: Mapping[str, object] = {
    "partition_assignment_strategy": ["range", "cooperative-sticky"],
    "session_timeout_ms": 45_000.0,
    "heartbeat_interval_ms": 3_000.0,
}


def resolve(
    client: str, settings: Mapping[str, Setting], given: Mapping[str, object]
) -> dict[str, Any]:
    """Return the values of all ``settings``: those that were ``given``, and defaults.

    A name may leave out ``_ms`` or ``_type``: ``linger`` is ``linger_ms``. Times are returned in
    milliseconds.

    Raises
    ------
    TypeError
        If a name is unknown, a setting is given under two names, or a value has the wrong type.
    ValueError
        If a value is out of bounds.

    Examples
    --------
    >>> resolve("Producer", PRODUCER, {"linger": timedelta(seconds=1)})["linger_ms"]
    1000.0
    """
    values: dict[str, Any] = {name: setting.default for name, setting in settings.items()}
    names: dict[str, str] = {}
    for name, value in given.items():
        full = _full_name(client, name, settings)
        if full in names:
            raise TypeError(f"{names[full]} and {name} are the same setting; give one of them")
        names[full] = name
        values[full] = checked_value(name, settings[full], value)
    return values


def check_callable(name: str, value: object) -> None:
    """Raise an error unless ``value`` is a callable or None.

    Raises
    ------
    TypeError
        If it is neither.

    Examples
    --------
    >>> check_callable("key_serializer", str.encode)
    """
    if value is not None and not callable(value):
        raise TypeError(f"{name} must be a callable or None, not {type(value).__name__}")


def group_options(options: dict[str, Any]) -> str:
    """Return the group protocol that ``options`` choose, and set the defaults of its settings.

    Raises
    ------
    ValueError
        If the options have settings of both protocols.

    Examples
    --------
    >>> group_options(resolve("Consumer", CONSUMER, {"group_id": "kitchen"}))
    'consumer'
    >>> group_options(resolve("Consumer", CONSUMER, {"session_timeout_ms": 10_000}))
    'classic'
    """
    classic = [name for name in _CLASSIC if options[name] is not None]
    protocol = options["group_protocol"] or ("classic" if classic else "consumer")
    if protocol == "consumer" and classic:
        raise ValueError(
            f"{classic[0]} needs group_protocol='classic'; with 'consumer' the brokers decide it"
        )
    if protocol == "classic" and options["group_remote_assignor"] is not None:
        raise ValueError("group_remote_assignor needs group_protocol='consumer'")
    for name, default in _CLASSIC.items():
        if options[name] is None:
            options[name] = default
    session, heartbeat = options["session_timeout_ms"], options["heartbeat_interval_ms"]
    if heartbeat >= session:
        raise ValueError(
            f"heartbeat_interval_ms must be less than session_timeout_ms, {session:g}, "
            f"not {heartbeat:g}"
        )
    options["may_fall_back"] = not (options["group_protocol"] or options["group_remote_assignor"])
    options["group_protocol"] = protocol
    return str(protocol)


def bootstrap_text(servers: object) -> str:
    """Return ``bootstrap_servers``, a str or a list, as one str.

    Examples
    --------
    >>> bootstrap_text(["one:9092", "two:9092"])
    'one:9092,two:9092'
    """
    return ",".join(address for _, address in _servers(servers)).removesuffix(",")


def bootstrap_protocol(servers: object) -> str | None:
    """Return the security protocol that ``bootstrap_servers`` names; None if it names none.

    Examples
    --------
    >>> bootstrap_protocol("SASL_SSL://one:9093,two:9093")
    'SASL_SSL'
    """
    named = sorted({protocol for protocol, _ in _servers(servers) if protocol})
    if len(named) > 1:
        raise ValueError(f"bootstrap_servers names both {named[0]} and {named[1]}; use one of them")
    return named[0] if named else None


def _servers(servers: object) -> list[tuple[str, str]]:
    """The protocol, which may be empty, and the address of each server."""
    if isinstance(servers, Mapping):
        raise TypeError(SETTINGS_BY_NAME)
    if isinstance(servers, str):
        listed = [servers]
    elif isinstance(servers, list | tuple) and servers:
        listed = [server for server in servers if isinstance(server, str)]
    else:
        listed = []
    if any("@" in server for server in listed):  # The message must not repeat the password.
        raise ValueError(
            "bootstrap_servers has a login before an @: give only host:port there, and the login "
            "as username and password, or as PABAL_USERNAME and PABAL_PASSWORD"
        )
    if not listed or isinstance(servers, list | tuple) and len(listed) < len(servers):
        raise TypeError(
            f'bootstrap_servers must be "host:port,host:port" or a list, or a Cluster, '
            f"not {servers!r}"
        )
    found = []
    for server in text(",".join(listed), "bootstrap_servers").split(","):
        protocol, _, address = server.strip().rpartition("://")
        is_known = protocol.upper() in SECURITY["security_protocol"].choices
        found.append((protocol.upper(), address) if is_known else ("", server.strip()))
    return found


def _full_name(client: str, name: str, settings: Mapping[str, Setting]) -> str:
    if name == "since" and "auto_offset_reset" in settings:
        return "auto_offset_reset"
    for full in (name, f"{name}_ms", f"{name}_type"):
        # Security settings have no short forms: ssl_keystore is not meant as ssl_keystore_type.
        if full in settings and (full == name or full not in SECURITY):
            return full
    if name == "ssl_context":
        raise ValueError("ssl_context is not supported: give ssl_cafile, ssl_certfile, ssl_keyfile")
    if "." in name and (full := name.replace(".", "_")) in {*settings, "bootstrap_servers"}:
        raise TypeError(f"{client} has no setting {name!r}; in Python its name is {full}")
    known = [*settings, *_ARGUMENTS.get(client, ())]
    raise TypeError(f"{client} has no setting {name!r}{hint(client, name, known)}")


def checked_value(name: str, setting: Setting, value: object) -> object:
    """Return the value of one setting, as `resolve` does.

    Examples
    --------
    >>> checked_value("security_protocol", SECURITY["security_protocol"], "ssl")
    'SSL'
    """
    if value is None and setting.default is None:
        return None
    if setting.kind == "unused":
        return value
    if setting.kind == "bool":
        if not isinstance(value, bool):
            raise TypeError(f"{name} must be True or False, not {value!r}")
        return value
    if setting.kind == "str":
        return short_text(value, name)
    if setting.kind == "secret":
        return secret(value, name)
    if setting.kind == "path":
        return _path(name, value)
    if setting.kind == "call":
        check_callable(name, value)
        return value
    if setting.kind == "provider":
        if not callable(getattr(value, "token", None)):
            raise TypeError(
                f"{name} must have a method token(), which {type(value).__name__} lacks"
            )
        return value
    if setting.kind == "reset" and (age := _age(name, value)) is not None:
        return age
    if setting.kind in ("choice", "reset"):
        return _choice(name, setting, value)
    if setting.kind == "names":
        return _names(name, setting, value)
    return _number(name, setting, value)


def _path(name: str, value: object) -> str:
    """A path. The value is not shown, because it may be a key that was given in its place."""
    path = secret(os.fspath(value) if isinstance(value, os.PathLike) else value, name)
    if "-----BEGIN" in path or "\0" in path:
        raise ValueError(f"{name} must be the path of a file, not its content")
    return path


def _age(name: str, value: object) -> float | None:
    """The milliseconds of a reset by duration (KIP-1106); None for other values."""
    if isinstance(value, str) and value.startswith("by_duration:"):
        try:
            value = parse_duration(value.removeprefix("by_duration:"))
        except ValueError as error:
            raise ValueError(f"{name}: {error}") from None
    elif isinstance(value, str):
        value = duration_in(value)
    return seconds(value, name) * 1000 if isinstance(value, timedelta) else None


def _choice(name: str, setting: Setting, value: object) -> str:
    """One of the choices, in upper or lower case."""
    given = value.strip().upper() if isinstance(value, str) else str(value)
    for choice in setting.choices:
        if given == choice.upper():
            return choice
    more = ", by_duration:<duration>" if setting.kind == "reset" else ""
    choices = ", ".join(filter(None, setting.choices))
    raise ValueError(f"{name} must be one of {choices}{more}, not {value!r}")


def _names(name: str, setting: Setting, value: object) -> list[str]:
    """Some of the choices, in the given order; the names of Java's classes are accepted, too."""
    choices = ", ".join(setting.choices)
    given = value.split(",") if isinstance(value, str) else value
    if not isinstance(given, list | tuple) or not given:
        raise TypeError(f"{name} must be one or more of {choices}, not {value!r}")
    names = []
    for one in given:
        known = str(one).strip()
        if known.endswith("Assignor"):
            words = re.findall("[A-Z][a-z]+", known.rpartition(".")[2].removesuffix("Assignor"))
            known = ("" if words == ["Round", "Robin"] else "-").join(words).lower()
        if known not in setting.choices:
            raise ValueError(f"{name} must be one or more of {choices}, not {one!r}")
        names.append(known)
    return names


def _number(name: str, setting: Setting, value: object) -> float:
    if setting.kind == "ms" and isinstance(value, str) and duration_in(value) is not None:
        value = duration_in(value)
    if setting.kind == "ms" and isinstance(value, timedelta):
        value = value.total_seconds() * 1000
    if isinstance(value, bool) or not isinstance(value, int | float):
        is_time = setting.kind == "ms"
        wanted = f"milliseconds or a timedelta, or {DURATION_TEXTS}" if is_time else "a number"
        raise TypeError(f"{name} must be {wanted}, not {value!r}")
    if setting.kind == "int" and isinstance(value, float) and not value.is_integer():
        raise ValueError(f"{name} must be an integer, not {value!r}")
    if not setting.least <= value <= setting.most:
        raise ValueError(
            f"{name} must be between {setting.least} and {setting.most}, not {value!r}"
        )
    return int(value) if setting.kind == "int" else float(value)
