"""Files that describe connectors: pabal's TOML, and Kafka Connect's JSON and properties."""

from __future__ import annotations

import json
import tomllib
from collections.abc import Iterable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from pabal._protocol.properties import read_properties, read_text
from pabal.connect._api import ConfigError
from pabal.connect._config import fields
from pabal.connect._config.worker_properties import (
    rest_properties,
    with_converters,
    worker_settings,
)


@dataclass
class Setup:
    """The settings of a worker and its connectors, as the top level of a TOML file has them."""

    bootstrap_servers: str | list[str] | None = None
    group: str | None = None
    offsets_topic: str | None = None
    secret_folders: list[str] = field(default_factory=list)
    secret_variables: str | None = None
    data_folders: list[str] = field(default_factory=list)
    plugin_modules: list[str] = field(default_factory=list)
    http: dict[str, Any] = field(default_factory=dict, repr=False)  # HttpSettings without http_.
    client: dict[str, Any] = field(default_factory=dict, repr=False)
    connectors: dict[str, dict[str, Any]] = field(default_factory=dict, repr=False)
    # The defaults in the file of a Kafka Connect worker.
    converters: dict[str, str] = field(default_factory=dict, init=False, repr=False)
    # The properties in that file that concern the REST interface.
    rest: dict[str, str] = field(default_factory=dict, init=False, repr=False)


def read_files(paths: Iterable[str | Path]) -> Setup:
    """Return what the files say together. No two may name one connector, or contradict."""
    merged: dict[str, Any] = {}
    connectors: dict[str, dict[str, Any]] = {}
    converters: dict[str, str] = {}
    rest: dict[str, str] = {}
    for path in map(Path, paths):
        try:
            document = _read(path, converters, rest)
            for name, config in _tables(document.pop("connectors", {})).items():
                if connectors.setdefault(name, config) is not config:
                    raise ConfigError(f"connector {name} is also in another file")
            fields.build(Setup, document)
            for name, value in document.items():
                if merged.setdefault(name, value) != value:
                    raise ConfigError(f"{name} differs from that of another file")
        except (ValueError, RecursionError) as error:
            raise ConfigError(f"{path}: {error}") from None
    setup = fields.build(Setup, merged)
    setup.connectors = {name: with_converters(one, converters) for name, one in connectors.items()}
    setup.converters, setup.rest = converters, rest
    return setup


def _tables(connectors: Any) -> dict[str, dict[str, Any]]:
    if isinstance(connectors, dict) and all(isinstance(one, dict) for one in connectors.values()):
        return connectors
    raise ConfigError("each connector must be a table of its own, such as [connectors.shop]")


def _read(path: Path, converters: dict[str, str], rest: dict[str, str]) -> dict[str, Any]:
    suffix = path.suffix.lower()
    if suffix == ".toml":
        return _toml(read_text(path))
    if suffix == ".json":
        return _connector(json.loads(read_text(path)), path)
    if suffix != ".properties":
        raise ConfigError("unknown kind of file: expected .toml, .json or .properties")
    properties = {name: value.strip() for name, value in read_properties(path).items()}
    if "connector.class" in properties or "name" in properties:
        return _connector(properties, path)
    converters |= {key: value for key, value in properties.items() if ".converter" in key}
    for name, value in rest_properties(properties).items():
        if rest.setdefault(name, value) != value:
            raise ConfigError(f"{name} differs from that of another file")
    return worker_settings(properties)


def _toml(text: str) -> dict[str, Any]:
    try:
        document = tomllib.loads(text)
    except tomllib.TOMLDecodeError as error:
        if str(error).startswith(("Unescaped", "Invalid hex")):
            raise ConfigError(f"{error}; put a text with backslashes in single quotes") from None
        raise
    for name in ("client", "http"):
        if not isinstance(document.get(name, {}), dict):  # Its value may hold a password.
            raise ConfigError(f"{name} must be a table: write its settings under [{name}]")
    return document


def _connector(document: Any, path: Path) -> dict[str, Any]:
    """The body of Kafka Connect's POST /connectors, or only its ``config``."""
    config = document.get("config", document) if isinstance(document, dict) else None
    if not isinstance(config, dict):
        raise ConfigError('expected {"name": ..., "config": {"connector.class": ...}}')
    if document.get("initial_state", "RUNNING") != "RUNNING":
        raise ConfigError("initial_state works only in the REST interface")
    return {"connectors": {str(document.get("name", config.get("name", path.stem))): config}}
