"""What tools on a server's machine read from its ``server.properties`` and ``meta.properties``."""

import socket
from pathlib import Path

from pabal._base.arguments import address_text, host_and_port
from pabal._protocol.properties import list_items, read_properties
from pabal.errors import PabalError
lazy from pabal.config import BROKER

__all__ = ["ServerFile", "identity_of"]


class ServerFile:
    """The properties file of a server, whose own start checks the rest of it."""

    def __init__(self, path: str) -> None:
        self.path = path
        self._properties = read_properties(path)

    def items(self, name: str) -> list[str]:
        """The parts of a setting between its commas; none if it is not set."""
        return list_items(self._value(name))

    def _value(self, name: str) -> str:
        value = self._properties.get(name, "")
        if "${" in value and self._properties.get("config.providers"):
            raise PabalError(f"{self.path}: {name} uses a config provider; write its value instead")
        return value.strip()

    @property
    def metadata_directory(self) -> Path:
        """The directory with the metadata log."""
        return Path(self._value("metadata.log.dir") or self._log_dirs()[0])

    @property
    def directories(self) -> list[Path]:
        """All log directories, sorted."""
        return sorted({*map(Path, self._log_dirs()), self.metadata_directory})

    def controller_endpoints(self) -> dict[str, str]:
        """The advertised ``HOST:PORT`` of each controller listener."""
        addresses = {}
        for listener in (*self.items("listeners"), *self.items("advertised.listeners")):
            name, _, address = listener.partition("://")
            addresses[name.upper()] = address
        endpoints = {}
        for name in map(str.upper, self.items("controller.listener.names")):
            if name not in addresses:
                raise PabalError(f"{self.path}: listeners lacks the controller listener {name}")
            own = socket.gethostname() if addresses[name].startswith(":") else ""
            host, port = host_and_port(own + addresses[name])
            if host in ("0.0.0.0", "::"):
                raise PabalError(
                    f"{self.path}: other nodes cannot connect to {addresses[name]}; "
                    f"add {name} to advertised.listeners"
                )
            endpoints[name] = address_text(host, port)
        if not endpoints:
            raise PabalError(f"{self.path}: controller.listener.names is not set")
        return endpoints

    def _log_dirs(self) -> list[str]:
        return self.items("log.dirs") or self.items("log.dir") or list(BROKER["log.dir"].default)


def identity_of(directory: Path) -> dict[str, str] | None:
    """The ``meta.properties`` of a log directory; None if it is not formatted."""
    try:
        properties = read_properties(directory / "meta.properties")
    except FileNotFoundError, NotADirectoryError:
        return None
    return {name: value.strip() for name, value in properties.items()}
