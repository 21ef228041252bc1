"""What makes each broker of a cluster different: its id, its listeners and its directory.

The cluster chooses these itself. ``config`` applies to all brokers alike, so it can set them only
for a single broker; otherwise they are refused by name.
"""

import re
from collections.abc import Mapping, Sequence
from pathlib import Path

from pabal._base.arguments import whole
from pabal.cluster._listeners import LOOPBACK_HOSTS, Endpoint, Listeners
from pabal.cluster._security import PROTOCOLS, Security

__all__ = ["Layout", "Ports", "protocol_of", "without_places"]

Ports = int | Sequence[int] | None

_LAST_PORT = 65_535
_IDS = ("node.id", "broker.id")
_DIRECTORIES = ("log.dirs", "log.dir")
_PROTOCOL_MAP = "listener.security.protocol.map"
_QUORUM = ("controller.quorum.voters", "controller.quorum.bootstrap.servers")
# The properties that two brokers cannot share, each with the way out.
_OF_ONE_BROKER = {
    **dict.fromkeys(_IDS, "the brokers have the ids 0, 1, 2..."),
    **dict.fromkeys((*_DIRECTORIES, "metadata.log.dir"), "use data_dir="),
    **dict.fromkeys(("listeners", "advertised.listeners"), "use port="),
    **dict.fromkeys(_QUORUM, "use add_controller() and remove_controller()"),
}
_ENDPOINT = re.compile(r"([\w-]+)://(\[[0-9a-fA-F:.]+\]|[^:/\[\]]*):(\d{1,5})", re.ASCII)


def without_places(config: Mapping[str, str]) -> dict[str, str]:
    """Return ``config`` without the folders and ports that belong to a running cluster."""
    places = {*_DIRECTORIES, "metadata.log.dir", "advertised.listeners", *_QUORUM}
    kept = {name: value for name, value in config.items() if name not in places}
    if "listeners" in kept:
        kept["listeners"] = _ENDPOINT.sub(r"\1://127.0.0.1:0", kept["listeners"])
    return kept


class Layout:
    """The ids, listeners and directories that the arguments of a `Cluster` ask for.

    Attributes
    ----------
    first_id : int
        The id of the first broker.
    directory : Path or None
        The first log directory, if ``config`` names one.
    properties : dict
        ``config`` without the properties that the brokers derive from their listeners.
    """

    def __init__(
        self, brokers: int, port: Ports, config: Mapping[str, str], security: Security | None
    ) -> None:
        self._config = config
        self.check_size(brokers)
        if set(_names(config.get("process.roles", "broker,controller"))) != {
            "broker",
            "controller",
        }:
            raise ValueError(
                "config cannot change process.roles: the first brokers are controllers, too, and "
                "add_broker() starts one that is not"
            )
        self.first_id = _node_id(config)
        directories = _names(next((config[name] for name in _DIRECTORIES if name in config), ""))
        self.directory = Path(directories[0]).absolute() if directories else None
        self._port = _checked_port(port, brokers)
        self._internal = None if security is None else Endpoint("INTERNAL")
        self._controller = Endpoint(config.get("controller.listener.names", "CONTROLLER").strip())
        if security is not None:
            self._clients = [(one.protocol, Endpoint(one.name)) for one in security._listeners]
            self._with_logins = {one.name for one in security._listeners if one.needs_login}
        else:
            self._clients = self._given_listeners()
            names = (name for name, _ in self._clients)
            self._with_logins = {name for name in names if "SASL" in protocol_of(name, config)}
        self._check_quorum()
        self._check_listener_settings()
        derived = {"listeners", "process.roles", "log.dir"}
        self.properties = {name: value for name, value in config.items() if name not in derived}
        if directories:
            self.properties["log.dirs"] = ",".join(directories)
        is_mapped = protocol_of(self._controller.name, config) in PROTOCOLS
        if not is_mapped and config.keys() & {"listeners", _PROTOCOL_MAP}:
            # The user need not know of the controller's listener.
            given = config.get(_PROTOCOL_MAP) or ",".join(f"{one}:{one}" for one in PROTOCOLS)
            self.properties[_PROTOCOL_MAP] = f"{given},{self._controller.name}:PLAINTEXT"

    def check_size(self, brokers: int) -> None:
        """Refuse several brokers if ``config`` fits only one."""
        for name, hint in _OF_ONE_BROKER.items():
            if brokers > 1 and name in self._config:
                raise ValueError(f"config cannot have {name} with several brokers: {hint}")

    def reserve(self, index: int) -> Listeners:
        """Reserve the ports of the broker at this position."""
        (name, main), *others = self._clients
        if isinstance(self._port, int):
            main = main._replace(port=whole(self._port + index, "port", 1, _LAST_PORT))
        elif index < len(self._port):
            main = main._replace(port=self._port[index])
        return Listeners([(name, main), *others], self._controller, self._internal)

    def private_listeners(self) -> list[str]:
        """The listeners without a login, on loopback ports that the system chooses."""
        clients = [endpoint for _, endpoint in self._clients[1 if self._port else 0 :]]
        names = [one.name for one in clients if self._may_be_private(one)]
        if names and self._internal is None and self._may_be_private(self._controller):
            names.append(self._controller.name)
        return names

    def _may_be_private(self, endpoint: Endpoint) -> bool:
        is_free_loopback = endpoint.port == 0 and endpoint.host in LOOPBACK_HOSTS
        return is_free_loopback and endpoint.name not in self._with_logins

    def _given_listeners(self) -> list[tuple[str, Endpoint]]:
        """The listeners for clients, starting with the one that the cluster's own clients use."""
        config = self._config
        if "," in self._controller.name:
            raise ValueError("controller.listener.names in config must name one listener")
        if "listeners" in config and self._port:
            raise ValueError("config cannot have listeners together with port=: use one of them")
        if "advertised.listeners" in config and "listeners" not in config and not self._port:
            raise ValueError(
                "config has advertised.listeners, but the broker listens on a random port: "
                "add port=, or listeners"
            )
        clients = []
        for endpoint in _endpoints(config, "listeners") or [Endpoint("PLAINTEXT")]:
            if endpoint.name.upper() == self._controller.name.upper():
                self._controller = endpoint
            else:
                clients.append(endpoint)
        plain = [one for one in clients if protocol_of(one.name, config) == "PLAINTEXT"]
        if not plain:
            raise ValueError(
                "listeners and listener.security.protocol.map in config leave no PLAINTEXT "
                "listener for the cluster's own clients; for TLS and SASL use security="
            )
        # Settings from a container often advertise one listener under a name of its network.
        hosts = {one.name: one.host for one in _endpoints(config, "advertised.listeners")}
        main = min(plain, key=lambda one: hosts.get(one.name, "localhost") not in LOOPBACK_HOSTS)
        return [(one.name, one) for one in sorted(clients, key=lambda one: one is not main)]

    def _check_quorum(self) -> None:
        """Refuse a quorum other than the single broker itself."""
        for name in _QUORUM:
            own = f"{self.first_id}@" if name.endswith("voters") else ""
            given = self._config.get(name)
            if given and not re.fullmatch(rf"{own}[^,@]*:{self._controller.port}", given.strip()):
                raise ValueError(
                    f"config cannot have {name}={given}: the cluster forms its own quorum; "
                    "remove the property"
                )

    def _check_listener_settings(self) -> None:
        """Refuse ``listener.name.NAME.*`` for a listener that the brokers do not have."""
        endpoints = [*(endpoint for _, endpoint in self._clients), self._internal, self._controller]
        known = [endpoint.name.lower() for endpoint in endpoints if endpoint]
        for name in self._config:
            if name.startswith("listener.name.") and name.split(".")[2].lower() not in known:
                raise ValueError(
                    f"config has {name}, but the listeners are named {', '.join(known)}"
                )


def protocol_of(listener: str, config: Mapping[str, str]) -> str:
    """The security protocol that broker properties give to a listener."""
    pairs = _names(config.get(_PROTOCOL_MAP, "").upper().replace(" ", ""))
    protocols = {name: protocol for name, _, protocol in (pair.partition(":") for pair in pairs)}
    return protocols.get(listener.upper(), listener.upper())


def _names(value: str) -> list[str]:
    return [name.strip() for name in value.split(",") if name.strip()]


def _node_id(config: Mapping[str, str]) -> int:
    ids = {name: config[name].strip() for name in _IDS if name in config}
    for name, value in ids.items():
        if not value.isdecimal():
            raise ValueError(f"{name} in config must be 0 or more, got {value!r}")
    if len(set(map(int, ids.values()))) > 1:
        raise ValueError("node.id and broker.id in config differ: remove broker.id")
    return int(next(iter(ids.values()), 0))


def _endpoints(config: Mapping[str, str], name: str) -> list[Endpoint]:
    found: list[Endpoint] = []
    for entry in _names(config.get(name, "")):
        match = _ENDPOINT.fullmatch(entry)
        if match is None or int(match[3]) > _LAST_PORT:
            raise ValueError(f"invalid {name} in config: expected NAME://host:port, got {entry!r}")
        if any(match[1].upper() == one.name.upper() for one in found):
            raise ValueError(f"{name} in config has two listeners named {match[1]}")
        found.append(Endpoint(match[1], match[2], int(match[3])))
    return found


def _checked_port(port: Ports, brokers: int) -> int | list[int]:
    """The first of consecutive ports, or a port for each broker; empty for free ports."""
    if port is None:
        return []
    if not isinstance(port, list | tuple | range):
        return whole(port, "port", 0, _LAST_PORT - brokers + 1) or []
    if len(port) != brokers:
        raise ValueError(f"port must list one port for each broker: {brokers}, not {len(port)}")
    ports = [whole(one, "port", 1, _LAST_PORT) for one in port]
    if len(set(ports)) < len(ports):
        raise ValueError(f"port lists a port twice: {ports}")
    return ports
