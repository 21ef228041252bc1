"""The environment variables by which a program finds a cluster."""

import os
import re
from collections.abc import Iterable, Mapping

__all__ = [
    "REGISTRY_PLACEHOLDER",
    "chosen_variables",
    "cluster_variables",
    "environment_without",
    "usual_variables",
]

REGISTRY_PLACEHOLDER = "{registry_url}"
_NAME = re.compile(r"[A-Za-z_][\w.-]*", re.ASCII)
_PLACEHOLDER = re.compile(r"\{([\w.]+)\}")  # Other braces stay, such as those of JSON.
_OF_CLUSTER = re.compile(
    r"(KAFKA|PABAL)_(BOOTSTRAP|BROKER|SECURITY|SASL|SSL|USERNAME|PASSWORD|FAULT_SOCKET)"
    r"|(KAFKA_)?SCHEMA_REGISTRY_"
)


def cluster_variables() -> dict[str, str]:
    """Return the variables of this process that have a cluster's address, login or registry."""
    return {name: value for name, value in os.environ.items() if _OF_CLUSTER.match(name)}


def environment_without(variables: Mapping[str, str]) -> dict[str, str]:
    """Return the environment of this process without those variables that still have this value."""
    return {name: value for name, value in os.environ.items() if variables.get(name) != value}


def usual_variables(settings: Mapping[str, str], registry_url: str | None = None) -> dict[str, str]:
    """Return a client's settings, given by librdkafka's names, as ``KAFKA_…`` and ``PABAL_…``.

    Examples
    --------
    >>> usual_variables({"bootstrap.servers": "localhost:9092"})
    {'KAFKA_BOOTSTRAP_SERVERS': 'localhost:9092', 'PABAL_BOOTSTRAP_SERVER': 'localhost:9092'}
    """
    variables = {
        f"{prefix}_{name.replace('.', '_').upper()}": value
        for prefix in ("KAFKA", "PABAL")
        for name, value in settings.items()
    }
    variables["PABAL_BOOTSTRAP_SERVER"] = variables.pop("PABAL_BOOTSTRAP_SERVERS")
    if registry_url is not None:
        variables["SCHEMA_REGISTRY_URL"] = registry_url
    return variables


def chosen_variables(
    entries: Iterable[str], settings: Mapping[str, str], registry_url: str | None = None
) -> dict[str, str]:
    """Return the variables that a user asks for: ``NAME`` for the address, or ``NAME=TEMPLATE``.

    Examples
    --------
    >>> chosen_variables(["BROKERS", "URL=kafka://{host}:{port}"], {"bootstrap.servers": "a:1,b:2"})
    {'BROKERS': 'a:1,b:2', 'URL': 'kafka://a:1'}
    """
    values = {name.replace(".", "_"): value for name, value in settings.items()}
    values["host"], _, values["port"] = values["bootstrap_servers"].split(",")[0].rpartition(":")
    if registry_url is not None:
        values["registry_url"] = registry_url
    variables = {}
    for entry in entries:
        name, equals, template = (part.strip() for part in entry.partition("="))
        if not _NAME.fullmatch(name):
            raise ValueError(f"invalid variable {entry!r}: expected NAME or NAME=TEMPLATE")
        if unknown := set(_PLACEHOLDER.findall(template)) - values.keys():
            known = ", ".join(f"{{{one}}}" for one in values)
            raise ValueError(f"{name} uses {{{min(unknown)}}}, but this cluster has only {known}")
        filled = _PLACEHOLDER.sub(lambda match: values[match[1]], template)
        variables[name] = filled if equals else values["bootstrap_servers"]
    return variables
