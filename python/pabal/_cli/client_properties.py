"""The settings of clients, read from properties files and from the command line."""

from __future__ import annotations

import sys
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from pabal._base.guesses import nearest
from pabal._client.client_config import CONSUMER, PRODUCER, SECURITY
from pabal._client.settings import Setting
lazy from pabal._protocol.properties import read_properties

__all__ = ["client_settings", "properties_of", "settings_of"]

# How similar a name must be to that of a setting to be called misspelt, from 0 to 1.
_MISSPELT = 0.9
_PARTITIONERS = {
    "DefaultPartitioner": {"partitioner": "sticky"},
    "RoundRobinPartitioner": {"partitioner": "round_robin"},
    "UniformStickyPartitioner": {"partitioner_ignore_keys": "true"},
}


def properties_of(file: str | None, words: Sequence[str] = ()) -> dict[str, str]:
    """The properties of a file and of the command line, which takes precedence."""
    given = {name: value for name, _, value in (word.partition("=") for word in words)}
    return given if file is None else read_properties(file) | given


def settings_of(
    known: Mapping[str, Setting], file: str | None, words: Sequence[str] = ()
) -> dict[str, Any]:
    """A client's settings of a properties file and of the command line, which takes precedence.

    Kafka's clients ignore settings that they do not know, because a file is often written for
    several programs. So do these; a name that looks misspelt is reported.
    """
    settings = client_settings(properties_of(file, words).items(), known)
    names = {*known, "bootstrap_servers", *(["partitioner"] if known is PRODUCER else [])}
    for unknown in settings.keys() - names:
        del settings[unknown]
        if known in (PRODUCER, CONSUMER) and unknown == "interceptor_classes":
            print("WARNING: interceptor.classes is ignored: it needs Java", file=sys.stderr)
        elif near := nearest(unknown, names, _MISSPELT):
            print(
                f"WARNING: unknown setting {unknown.replace('_', '.')} is ignored; did you mean "
                f"{near.replace('_', '.')}?",
                file=sys.stderr,
            )
    return settings


def client_settings(
    properties: Iterable[tuple[str, str]], known: Mapping[str, Setting]
) -> dict[str, Any]:
    """A client's settings, given as texts by Kafka's names.

    Parameters
    ----------
    properties : iterable of pairs of a str and a str
        Names and values.
    known : mapping
        The settings of the client, which say what the texts mean.

    Examples
    --------
    >>> from pabal._client.client_config import PRODUCER
    >>> given = {"linger.ms": "5", "client.id": "7", "enable.idempotence": "false"}
    >>> client_settings(given.items(), PRODUCER)
    {'linger_ms': 5, 'client_id': '7', 'enable_idempotence': False}
    """
    texts = {name.replace(".", "_"): text for name, text in properties}
    if known is PRODUCER and (java_class := texts.pop("partitioner_class", "").strip()):
        texts |= _partitioner(java_class)
    others = {name: _value(text, known.get(name)) for name, text in texts.items()}
    return others | {name: _security_value(name, texts[name]) for name in texts.keys() & SECURITY}


def _partitioner(java_class: str) -> dict[str, str]:
    """The settings that do what one of Kafka's partitioners does."""
    name = java_class.rpartition(".")[2]
    if name not in _PARTITIONERS:
        print(
            f"WARNING: partitioner.class={java_class} is ignored, and keys are hashed with "
            f"murmur2: only {', '.join(_PARTITIONERS)} are built in",
            file=sys.stderr,
        )
    return _PARTITIONERS.get(name, {})


def _security_value(name: str, text: str) -> object:
    """As in Java, blanks around a value do not count. Most empty values count as not set."""
    if not text.strip() and name != "ssl_endpoint_identification_algorithm":
        return None
    return _value(text if SECURITY[name].kind == "secret" else text.strip(), SECURITY[name])


def _value(text: str, setting: Setting | None) -> object:
    """The value that a text stands for; an invalid one stays a text, which the client refuses."""
    if setting is not None and setting.is_text:
        return text
    text = text.strip()
    try:
        return int(text)
    except ValueError:
        return {"true": True, "false": False}.get(text.lower(), text)
