"""Reads the listeners in a server's properties. The server itself reports malformed ones."""

from collections.abc import Mapping
from typing import NamedTuple

from pabal._protocol.properties import list_items
from pabal.config import BROKER

__all__ = ["PROTOCOL_MAP", "Listener", "listeners_in", "protocols_of"]

PROTOCOL_MAP = "listener.security.protocol.map"


class Listener(NamedTuple):
    """The parts of ``NAME://HOST:PORT``."""

    name: str
    host: str
    port: str


def listeners_in(properties: Mapping[str, str], setting: str = "listeners") -> list[Listener]:
    """Return the entries of ``listeners`` or ``advertised.listeners``."""
    found = []
    for entry in list_items(properties.get(setting, "")):
        name, _, address = entry.partition("://")
        host, _, port = address.rpartition(":")
        found.append(Listener(name.upper(), host, port))
    return found


def protocols_of(properties: Mapping[str, str]) -> dict[str, str]:
    """Return the security protocol for each name of a listener."""
    entries = list_items(properties.get(PROTOCOL_MAP, BROKER[PROTOCOL_MAP].default).upper())
    return {name: protocol for name, _, protocol in (entry.partition(":") for entry in entries)}
