"""Adds the properties that Kafka's images provide, and a controller in place of ZooKeeper."""

import os
import re
import socket
from collections.abc import Mapping

from pabal._cli.container.listeners import PROTOCOL_MAP, listeners_in, protocols_of
from pabal._protocol.properties import list_items
from pabal.errors import PabalError

__all__ = ["QUORUM_SETTINGS", "check_single_broker", "has_data", "with_defaults"]

_CONTROLLERS = ("controller.quorum.voters", "controller.quorum.bootstrap.servers")
QUORUM_SETTINGS = ("process.roles", "controller.listener.names", *_CONTROLLERS)
_APACHE_FOLDERS = ("/tmp/kafka-logs", "/tmp/kraft-combined-logs")
_OWN_FOLDER = "/var/lib/kafka/data"
_OWN = "PABAL_CONTROLLER"  # Some files with ZooKeeper have a listener named CONTROLLER.
_ADVERTISED = "advertised.listeners"
_ZOOKEEPER_AUTHORIZERS = (
    "kafka.security.auth.SimpleAclAuthorizer",
    "kafka.security.authorizer.AclAuthorizer",
)
_AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
_NAME_CONTROLLERS = (
    "set KAFKA_PROCESS_ROLES, KAFKA_CONTROLLER_QUORUM_VOTERS and KAFKA_CONTROLLER_LISTENER_NAMES, "
    "and add that listener to KAFKA_LISTENERS and KAFKA_LISTENER_SECURITY_PROTOCOL_MAP"
)


def check_single_broker(properties: Mapping[str, str]) -> None:
    """Refuse settings from the time of ZooKeeper, unless they are those of an only broker.

    Only ZooKeeper knew the other brokers, so each of them would become a cluster of its own.
    """
    factors = {"offsets.topic.replication.factor": "3", **properties}
    own_id = properties.get("broker.id", properties.get("node.id", "1"))
    # Of the brokers 0 and 1, only one may found a cluster. An only broker usually has the id 1.
    is_first = own_id in ("-1", "1") or (own_id == "0" and has_data(properties))
    if is_first and all(factors[name] == "1" for name in factors if "replication.factor" in name):
        return
    raise PabalError(
        "ZooKeeper is not supported, and this broker's id or replication factors are those of a "
        "cluster with several brokers. If it is the only one, remove KAFKA_ZOOKEEPER_CONNECT. "
        f"Otherwise, {_NAME_CONTROLLERS}"
    )


def has_data(properties: Mapping[str, str]) -> bool:
    """Return whether a log directory is formatted, so that the node has a cluster already."""
    folders = properties.get("log.dirs") or properties.get("log.dir") or _data_folder()
    return any(os.path.exists(f"{folder}/meta.properties") for folder in list_items(folders))


def with_defaults(given: Mapping[str, str]) -> dict[str, str]:
    """Return the properties with all that a server needs besides."""
    properties = {"pabal.new.cluster.replicated": "false", **given}  # As in Kafka's images.
    for name in ("listeners", _ADVERTISED, "log.dirs", "log.dir"):
        if properties.get(name) == "":
            del properties[name]
    if "log.dir" not in properties and "log.dirs" not in properties:
        properties["log.dirs"] = _data_folder()
    if PROTOCOL_MAP in properties:
        properties[PROTOCOL_MAP] = re.sub(r"\s*:\s*", ":", properties[PROTOCOL_MAP])
    if "listeners" not in properties:
        advertised = properties.setdefault(_ADVERTISED, "PLAINTEXT://localhost:9092")
        properties["listeners"] = re.sub("://[^,]*:", "://0.0.0.0:", advertised)
    if properties.get("authorizer.class.name") in _ZOOKEEPER_AUTHORIZERS:
        properties["authorizer.class.name"] = _AUTHORIZER
    properties |= _advertised_wildcards(properties)
    if not any(map(properties.get, QUORUM_SETTINGS)):
        return properties | _own_controller(properties)
    if not any(map(properties.get, _CONTROLLERS)):
        raise PabalError(
            "KAFKA_CONTROLLER_QUORUM_VOTERS is missing or empty, so each node would become a "
            "cluster of its own: list the controllers as ID@HOST:PORT"
        )
    return properties


def _data_folder() -> str:
    """Prefer a volume where apache/kafka keeps its data. The image's own volume always exists."""
    folders = (*_APACHE_FOLDERS, _OWN_FOLDER)
    used = [folder for folder in folders if os.path.exists(f"{folder}/meta.properties")]
    volumes = (folder for folder in _APACHE_FOLDERS if folder in used or os.path.ismount(folder))
    chosen = next(volumes, _OWN_FOLDER)
    if others := [folder for folder in used if folder != chosen]:
        raise PabalError(
            f"{others[0]} has a broker's data, but there is also a volume at {chosen}: "
            "set KAFKA_LOG_DIRS to the folder that this broker should use"
        )
    return chosen


def _advertised_wildcards(properties: Mapping[str, str]) -> dict[str, str]:
    """Advertise the remaining listeners on 0.0.0.0, such as a controller's, by the host's name."""
    names = {listener.name for listener in listeners_in(properties, _ADVERTISED)}
    added = [
        f"{name}://{socket.gethostname()}:{port}"
        for name, host, port in listeners_in(properties)
        if name not in names and host in ("0.0.0.0", "[::]")
    ]
    advertised = list_items(properties.get(_ADVERTISED, ""))
    return {_ADVERTISED: ",".join(advertised + added)} if added else {}


def _own_controller(properties: Mapping[str, str]) -> dict[str, str]:
    protocols = protocols_of(properties)
    used = {protocols.get(listener.name) for listener in listeners_in(properties)}
    if used <= {"SSL", "SASL_PLAINTEXT", "SASL_SSL"}:
        raise PabalError(
            "all listeners are secured, so pabal does not add a PLAINTEXT one for its controller: "
            + _NAME_CONTROLLERS
        )
    added = {
        "process.roles": "broker,controller",
        "controller.listener.names": _OWN,
        "listeners": ",".join([*list_items(properties["listeners"]), f"{_OWN}://127.0.0.1:0"]),
        PROTOCOL_MAP: ",".join(map(":".join, {_OWN: "PLAINTEXT", **protocols}.items())),
    }
    if "node.id" not in properties and properties.get("broker.id", "-1") == "-1":
        added["node.id"] = "1"
    return added
