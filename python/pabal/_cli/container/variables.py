"""Translates ``KAFKA_*`` variables into a server's properties.

Any value may be a secret, so messages contain only names.
"""

import os
import re
from collections.abc import Mapping
from pathlib import Path

from pabal import _core
from pabal._base.guesses import nearest
from pabal._cli.container.listeners import PROTOCOL_MAP, listeners_in, protocols_of
from pabal._protocol.properties import read_text
from pabal.config import BROKER
from pabal.errors import PabalError

__all__ = ["property_name", "refuse_slip", "translate"]

_SECRETS = Path("/etc/kafka/secrets")
# The images' own settings, which name a file in `_SECRETS`, and what each of them provides.
_SECRET_FILES = {
    "ssl.keystore.filename": "ssl.keystore.location",
    "ssl.truststore.filename": "ssl.truststore.location",
    "ssl.key.credentials": "ssl.key.password",
    "ssl.keystore.credentials": "ssl.keystore.password",
    "ssl.truststore.credentials": "ssl.truststore.password",
}
_KERBEROS_RULES = "sasl.kerberos.principal.to.local.rules"
# Without one of these, a server starts and admits more. Without a key or a user, it admits less.
_RESTRICTIONS = (
    "advertised.listeners",
    "authorizer.class.name",
    "connections.max.reauth.ms",
    "listeners",
    PROTOCOL_MAP,
    _KERBEROS_RULES,
    "sasl.oauthbearer.jwks.endpoint.url",
    "sasl.server.callback.handler.class",
    "ssl.cipher.suites",
    "ssl.client.auth",
    "ssl.enabled.protocols",
    "ssl.truststore.certificates",
    "ssl.truststore.filename",
    "ssl.truststore.location",
)
_ABOUT_RETENTION = re.compile("retention|cleanup|compaction")
_MECHANISMS = ("plain", "scram-sha-256", "scram-sha-512", "oauthbearer", "gssapi")


def property_name(variable: str) -> str:
    """Return the property that Kafka's images make of a variable.

    Examples
    --------
    >>> property_name("KAFKA_ONE_TWO__THREE___FOUR")
    'one.two_three-four'
    """
    name = variable.removeprefix("KAFKA_").lower()
    return name.replace("_", ".").replace("...", "-").replace("..", "_")


def translate(
    variables: Mapping[str, str], from_file: Mapping[str, str]
) -> tuple[dict[str, str], list[str]]:
    """Return the properties of a file and of variables together, and the unused variables.

    Raises
    ------
    pabal.errors.PabalError
        If an unused variable was meant to restrict access, or a secret cannot be read.
    """
    values = {variable: _unescaped(variable, variables[variable]) for variable in sorted(variables)}
    written = {**from_file, **{property_name(name): value for name, value in values.items()}}
    prefixes = _prefixes(written)
    given: dict[tuple[str, str], str] = {}
    unused = []
    for variable, value in values.items():
        key = _prefix_and_setting(property_name(variable), prefixes)
        if key is None:
            unused.append(variable)
        elif values[given.setdefault(key, variable)] != value:
            raise PabalError(f"{given[key]} and {variable} are the same setting: remove one")
    for variable in unused:
        _refuse_lost_restriction(variable, values[variable], written)

    # The images prefer their files only in this case, and otherwise do not read them.
    prefers_files = "SSL://" in written.get("advertised.listeners", "")
    properties, secrets = dict(from_file), {}
    for (prefix, setting), variable in given.items():
        if setting not in _SECRET_FILES:
            properties[prefix + setting] = values[variable]
            continue
        provided = _SECRET_FILES[setting]
        rival = given.get((prefix, provided))
        if not values[variable] or (rival and (prefix or not prefers_files)):
            unused.append(variable)
        else:
            secrets[prefix + provided] = _secret(variable, values[variable], provided)
            unused += [rival] if rival else []
    return properties | secrets, unused


def refuse_slip(variable: str, value: str, properties: Mapping[str, str], *, is_new: bool) -> None:
    """Refuse an unused variable that is nearly a setting about retention.

    A slip about access, replicas or folders stops only a node that ``is_new``.
    """
    meant = _core.meant_setting(property_name(variable))
    if meant not in BROKER:
        return
    default = BROKER[meant].default
    actual = properties.get(meant, ",".join(default) if isinstance(default, list) else str(default))
    if value.strip() in ("", actual):
        return
    if is_new or _ABOUT_RETENTION.search(meant):
        raise PabalError(
            f"{variable} is not a setting, and would be ignored: "
            f"write KAFKA_{meant.upper().replace('.', '_')}, or remove it"
        )


def _unescaped(variable: str, value: str) -> str:
    """The images paste a value into a properties file, so its backslashes are escapes."""
    line = re.sub(r"(\\\r?.)|\r\n?|\n", lambda found: found[1] or r"\n", value, flags=re.DOTALL)
    try:
        return _core.parse_properties(b"value=" + os.fsencode(line))["value"].strip()
    except PabalError, ValueError:
        raise PabalError(f"{variable} has an invalid escape: write a backslash as \\\\") from None


def _prefixes(properties: Mapping[str, str]) -> list[str]:
    """Return what may precede a setting: nothing, a listener, or a listener and a mechanism."""
    listeners = listeners_in(properties) + listeners_in(properties, "advertised.listeners")
    names = {listener.name for listener in listeners}
    if PROTOCOL_MAP in properties:  # It also names the listeners of other nodes.
        names.update(protocols_of(properties))
    prefixes = [f"listener.name.{name.lower()}." for name in sorted(names)]
    return ["", *prefixes, *(f"{prefix}{name}." for prefix in prefixes for name in _MECHANISMS)]


def _prefix_and_setting(name: str, prefixes: list[str]) -> tuple[str, str] | None:
    """Split the name of a property; None if the server has no use for it."""
    if name.startswith("config.providers"):
        return "", name
    # People write the listener SASL_SSL with one underscore, which the images turn into a dot.
    for prefix in sorted(prefixes, key=lambda prefix: not name.startswith(prefix)):
        setting = name[len(prefix) :]
        if not _dotted(name).startswith(_dotted(prefix)) or not _may_follow(prefix, setting):
            continue
        # The server decides which Java classes it can do without.
        is_class = setting.endswith(".class") and not _core.unknown_setting(setting)
        if setting in BROKER or setting in _SECRET_FILES or is_class:
            return prefix, setting
    return None


def _may_follow(prefix: str, setting: str) -> bool:
    of_mechanisms = ("sasl.", "pabal.sasl.", "connections.max.reauth.")
    parts = prefix.split(".")[2:-1]  # The listener, and the mechanism.
    if not parts:
        return not setting.startswith("listener.name.")
    if len(parts) == 1:
        return setting.startswith(("ssl.", "principal.builder.", "max.connection", *of_mechanisms))
    return setting.startswith(of_mechanisms)


def _dotted(name: str) -> str:
    return re.sub("[_-]", ".", name)


def _refuse_lost_restriction(variable: str, value: str, properties: Mapping[str, str]) -> None:
    words = _dotted(property_name(variable)).removeprefix("cfg.").split(".")  # Bitnami's prefix.
    if not value or words[0] == "zookeeper":
        return
    is_for_listener = words[0].startswith("listener")
    for start in range(len(words) if is_for_listener else 1):
        name = ".".join(words[start:])
        meant = nearest(name, [*BROKER, *_SECRET_FILES, *_RESTRICTIONS], 0.8)
        if meant in _RESTRICTIONS:
            if meant == _KERBEROS_RULES and not _uses_kerberos(properties):
                continue
            if start == 0 and properties.get(meant) == value:
                return
            prefix = "KAFKA_LISTENER_NAME_<a name in KAFKA_LISTENERS>_" if start else "KAFKA_"
            raise PabalError(
                f"{variable} is not a setting, and ignoring it could leave a listener open: "
                f"write {prefix}{meant.upper().replace('.', '_')}, or remove it"
            )


def _uses_kerberos(properties: Mapping[str, str]) -> bool:
    """Kerberos is the default mechanism of a listener with SASL."""
    protocols, setting = protocols_of(properties), "sasl.enabled.mechanisms"
    dotted = {_dotted(name): value for name, value in properties.items()}
    for listener in listeners_in(properties) + listeners_in(properties, "advertised.listeners"):
        own = dotted.get(_dotted(f"listener.name.{listener.name.lower()}.{setting}"))
        mechanisms = own or dotted.get(setting, "GSSAPI")
        if protocols.get(listener.name, "").startswith("SASL") and "GSSAPI" in mechanisms.upper():
            return True
    return False


def _secret(variable: str, file: str, provided: str) -> str:
    if provided.endswith(".location"):
        return str(_SECRETS / file)
    try:
        return read_text(_SECRETS / file).strip()
    except OSError, ValueError:
        raise PabalError(
            f"{variable} must name a text file in {_SECRETS} that holds the password, and that "
            f"user {os.getuid()} can read"
        ) from None
