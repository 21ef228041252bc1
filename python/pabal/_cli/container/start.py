"""Starts ``pabal-server`` with the settings of a container's environment."""

import os
import re
import sys
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import IO, NamedTuple, NoReturn

from pabal import _core
from pabal._cli.container.defaults import (
    QUORUM_SETTINGS,
    check_single_broker,
    has_data,
    with_defaults,
)
from pabal._cli.container.variables import property_name, refuse_slip, translate
from pabal._host.ports import free_port
from pabal._host.programs import FORMAT_AT_START, native_program
from pabal._protocol.java_options import JAAS_FILE, KERBEROS_FILE, java_option
from pabal._protocol.properties import properties_text, read_properties
from pabal.errors import PabalError

__all__ = ["Setup", "become_server", "setup_from"]

_MOUNTED_FILES = ("/mnt/shared/config/server.properties", "/etc/kafka/docker/server.properties")
_CLUSTER_ID = "5L6g3nShT-eMCtK--X86sw"  # The default of apache/kafka, and so that of its volumes.
_LEVEL_VARIABLE = "KAFKA_LOG4J_ROOT_LOGLEVEL"
_LEVELS = {"TRACE": "debug", "DEBUG": "debug", "INFO": "info", "WARN": "warning"}
_LEVELS |= dict.fromkeys(("ERROR", "FATAL", "OFF"), "error")
_FILE_OPTIONS = {"JAAS file": JAAS_FILE, "krb5.conf": KERBEROS_FILE}
_METRICS = "pabal.metrics.listener"
# Testcontainers waits for these words of Kafka's log.
_READY_TEXT = "--ready-text=in Kafka's words: Transitioning from RECOVERY to RUNNING"


class Setup(NamedTuple):
    """What a server is started with, and what its user has to know about that."""

    properties: dict[str, str]
    arguments: list[str]
    warnings: list[str]


def setup_from(environment: Mapping[str, str], from_file: Mapping[str, str]) -> Setup:
    """Return the setup for the variables of Kafka's images, which override a file's properties."""
    variables = {name: value for name, value in environment.items() if name.startswith("KAFKA_")}
    arguments = [f"--cluster-id={environment.get('CLUSTER_ID', '').strip() or _CLUSTER_ID}"]
    warnings = []
    if variables.get(_LEVEL_VARIABLE, "").upper() in _LEVELS:
        arguments.append(f"--log-level={_LEVELS[variables.pop(_LEVEL_VARIABLE).upper()]}")
    has_jaas_file = java_option(JAAS_FILE, variables) is not None
    used = [file for file, option in _FILE_OPTIONS.items() if java_option(option, variables)]
    if used and len(variables.pop("KAFKA_OPTS").split()) > len(used):
        warnings.append(f"ignoring KAFKA_OPTS, except for its {' and its '.join(used)}")

    properties, unused = translate(variables, from_file)
    if not properties.get("listeners") and not properties.get("advertised.listeners"):
        secured = [name for name in (*variables, *from_file) if _is_about_logins(name)]
        if secured or has_jaas_file:
            raise PabalError(
                f"{min(secured, default='KAFKA_OPTS')} is set, but the default listener has "
                "neither TLS nor logins: set KAFKA_LISTENERS"
            )
    zookeeper = variables.get("KAFKA_ZOOKEEPER_CONNECT") or from_file.get("zookeeper.connect")
    if zookeeper and not properties.get("process.roles"):
        check_single_broker(properties)
        # Without roles, Kafka does not read these either.
        properties = {name: properties[name] for name in properties if name not in QUORUM_SETTINGS}
        unused += [name for name in variables if property_name(name) in QUORUM_SETTINGS]
        warnings.append("ZooKeeper is not used: this broker is a cluster of its own")
    elif {"node.id", "broker.id"} & set(properties) and not properties.get("process.roles"):
        warnings.append("KAFKA_PROCESS_ROLES is not set: this broker cannot join others")
    unused += [name for name in environment if name.startswith(("CONFLUENT_", "JMX_"))]
    warnings += [f"ignoring {name}{_remark(name, environment[name])}" for name in sorted(unused)]
    properties = with_defaults(properties)
    for name in sorted(variables.keys() & unused):
        refuse_slip(name, variables[name], properties, is_new=not has_data(properties))
    return Setup(properties, arguments, warnings)


def become_server(
    file: str | None, ready_url_file: str | None, options: Sequence[str] = ()
) -> NoReturn:
    """Replace this process with the server that its environment and these options describe."""
    file = file or next(filter(os.path.exists, _MOUNTED_FILES), None)
    try:
        from_file = read_properties(file) if file else {}
    except ValueError as error:
        raise PabalError(str(error)) from None
    trimmed = {name: value.strip() for name, value in from_file.items()}
    properties, arguments, warnings = setup_from(os.environ, trimmed)
    given = {option.partition("=")[0] for option in options}
    arguments = [word for word in arguments if word.partition("=")[0] not in given]
    for warning in warnings:
        print(f"pabal: warning: {warning}", file=sys.stderr, flush=True)
    if ready_url_file:
        address = properties[_METRICS] = properties.get(_METRICS) or _free_address()
        local = re.sub(r"^(0\.0\.0\.0)?:", "127.0.0.1:", address).replace("[::]", "[::1]")
        Path(ready_url_file).write_text(f"http://{local}/ready\n", encoding="utf-8")
    # The server splits these at spaces, but YAML often puts each option on a line of its own.
    os.environ["KAFKA_OPTS"] = " ".join(os.environ.get("KAFKA_OPTS", "").split())
    program = str(native_program("pabal-server"))
    with _nameless_file() as config:  # Passwords must not show in the list of processes.
        config.write(properties_text(properties).encode())
        config.flush()
        config.seek(0)
        os.set_inheritable(config.fileno(), True)
        own = [f"/dev/fd/{config.fileno()}", FORMAT_AT_START, _READY_TEXT]
        os.execv(program, [program, *own, *arguments, *options])


def _is_about_logins(name: str) -> bool:
    return bool(re.search("ssl|tls|sasl|jaas|password|security.protocol(?!.map)", name.lower()))


def _remark(variable: str, value: str) -> str:
    """Returns the name that may have been meant, or the consequence of ignoring the setting."""
    name = property_name(variable)
    if problem := _core.unknown_setting(name):
        return "".join(problem.partition("; did you mean")[1:])
    return _core.review_file_setting(name, os.fsencode(value))[1].partition(" is ignored")[2]


def _free_address() -> str:
    """A fixed port would collide between containers that share their host's network."""
    with free_port() as port:
        return f"127.0.0.1:{port}"


def _nameless_file() -> IO[bytes]:
    if hasattr(os, "memfd_create"):
        return open(os.memfd_create("server.properties"), "w+b")
    return tempfile.TemporaryFile()
