"""The settings with which a program runs: their types, defaults and limits, and what they do.

As in `pabal.settings`, a setting has Kafka's name with underscores, and times are milliseconds or a
`timedelta`.

>>> from pabal.streams.settings import StreamsSettings
>>> production: StreamsSettings = {"num_standby_replicas": 1, "replication_factor": 3}
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from os import PathLike
from typing import Annotated, Any, Literal, get_args

from pabal._client.client_config import resolve
from pabal._client.settings import (
    ClientSettings,
    Compression,
    Milliseconds,
    OffsetReset,
    Setting,
    table_of,
)
from pabal._http.settings import HTTP, HttpSettings, with_environment

__all__ = ["StreamsSettings"]

NO_SERVER = "off"

Guarantee = Literal["exactly_once_v2", "at_least_once"]
Collation = Literal["database", "binary"]


class StreamsSettings(ClientSettings, HttpSettings, total=False):
    """Settings of `Streams.start` and `Streams.run`, in addition to `ClientSettings`.

    The `pabal.settings.HttpSettings` protect the port of ``application_server``. The instances also
    use them to ask each other. If the port needs a login and has none, it admits the instances and
    the ``pabal streams`` commands that may write to the program's topic.

    Attributes
    ----------
    processing_guarantee : "exactly_once_v2"
        With ``"at_least_once"`` results are visible before their commit, and a crash may repeat
        them. Only changelogs use transactions.
    commit_interval_ms : 100
        How often results, state and positions are committed.
    num_stream_threads : 1
        The number of threads that run the tasks of this instance.
    num_standby_replicas : 0
        How many other instances keep a copy of each task's state, to take over at once.
    memory : 536_870_912
        Bytes for fetched records, uncommitted changes and the cache of the state.
    state_dir : None
        The instance keeps its state in a folder of this directory, named after the program. None
        for a free folder in ``$XDG_STATE_HOME/pabal/streams``, or in the directory of a
        `pabal.Cluster` of this process.
    application_server : None
        ``host:port`` at which this instance answers queries over HTTP, and at which the other
        instances reach it. None for a free port of 127.0.0.1, and ``"off"`` for no port.
    metrics_listener : None
        ``host:port`` at which this instance serves only ``/metrics`` and ``/health``, without a
        login or TLS.
    replication_factor : None
        The number of replicas of the topics that the program creates; -1 for the brokers' default.
        With None, output topics get that default. Internal topics then get 3 replicas, or one on
        each broker of a smaller cluster.
    auto_offset_reset : "earliest"
        Where to start reading a stream without a committed offset: ``"earliest"``, ``"latest"``, or
        ``"none"`` to fail. Its short name is ``since``.
    keep_results : False
        Go on with the results so far where an edit cannot be applied to them, so that it applies
        only to new records. By default such a start is refused.
    compression_type : "none"
        The codec of the records that are written: ``"gzip"``, ``"snappy"``, ``"lz4"`` or
        ``"zstd"``.
    max_request_size : 1_000_000
        The largest record that is written, in bytes. A larger result fails like a bad record.
    session_timeout_ms : 10_000
        The tasks of an instance that sent no heartbeat for this long go to the others.
    transaction_timeout_ms : 60_000
        How long a transaction may stay open before the brokers abort it.
    default_api_timeout_ms : 60_000
        The time limit of the start, and of queries.
    collation : "database"
        A program compares texts by their bytes and floats with 64 bits, so it refuses a column that
        its database or frame compares by another rule. With ``"binary"``, it compares these too.
    """

    processing_guarantee: Annotated[
        Guarantee, Setting("choice", "exactly_once_v2", choices=get_args(Guarantee))
    ]
    commit_interval_ms: Annotated[Milliseconds, Setting("ms", 100)]
    commit_interval: Milliseconds | str
    num_stream_threads: Annotated[int, Setting("int", 1, 1, 256)]
    num_standby_replicas: Annotated[int, Setting("int", 0, 0, 16)]
    memory: Annotated[int, Setting("int", 512 << 20, 16 << 20, 1 << 50)]
    state_dir: Annotated[str | PathLike[str] | None, Setting("path", None)]
    application_server: Annotated[str | None, Setting("str", None)]
    metrics_listener: Annotated[str | None, Setting("str", None)]
    replication_factor: Annotated[int | None, Setting("int", None, -1, 2**15 - 1)]
    auto_offset_reset: Annotated[
        OffsetReset, Setting("choice", "earliest", choices=get_args(OffsetReset))
    ]
    since: OffsetReset
    keep_results: Annotated[bool, Setting("bool", False)]
    compression_type: Annotated[
        Compression, Setting("choice", "none", choices=get_args(Compression))
    ]
    compression: Compression
    max_request_size: Annotated[int, Setting("int", 1_000_000, 1024, 1 << 28)]
    session_timeout_ms: Annotated[Milliseconds, Setting("ms", 10_000, 1)]
    session_timeout: Milliseconds | str
    transaction_timeout_ms: Annotated[Milliseconds, Setting("ms", 60_000, 1)]
    transaction_timeout: Milliseconds | str
    default_api_timeout_ms: Annotated[Milliseconds, Setting("ms", 60_000, 1)]
    default_api_timeout: Milliseconds | str
    collation: Annotated[Collation, Setting("choice", "database", choices=get_args(Collation))]


STREAMS: Mapping[str, Setting] = table_of(StreamsSettings)


def checked_settings(given: Mapping[str, object]) -> dict[str, Any]:
    """Return the values of all settings, as `pabal._client.client_config.resolve` does.

    Examples
    --------
    >>> checked_settings({"commit_interval": 500})["commit_interval_ms"]
    500.0
    """
    values = resolve("Streams", STREAMS, given)
    commit, limit = values["commit_interval_ms"], values["transaction_timeout_ms"]
    if values["processing_guarantee"] == "exactly_once_v2" and commit >= limit:
        raise ValueError(
            f"commit_interval_ms must be less than transaction_timeout_ms, {limit:g}, "
            f"not {commit:g}"
        )
    server_address(values["application_server"])
    metrics_address(values["metrics_listener"])
    return values


def http_settings(values: Mapping[str, object]) -> dict[str, Any]:
    """Return the checked `HttpSettings` among `checked_settings`, and those of the environment."""
    return with_environment({name: values[name] for name in HTTP})


def merged_settings(*layers: Mapping[str, Any]) -> dict[str, Any]:
    """Return the settings of all layers. Later ones replace earlier ones, in either spelling.

    Examples
    --------
    >>> merged_settings({"commit_interval_ms": 50, "memory": 2**30}, {"commit_interval": 500})
    {'memory': 1073741824, 'commit_interval': 500}
    """
    merged: dict[str, Any] = {}
    for layer in layers:
        replaced = set(map(_short_name, layer))
        kept = {name: value for name, value in merged.items() if _short_name(name) not in replaced}
        merged = {**kept, **layer}
    return merged


def _short_name(name: str) -> str:
    if name == "auto_offset_reset":
        return "since"
    return name.removesuffix("_ms").removesuffix("_type")


def server_address(application_server: str | None) -> tuple[str, int] | None:
    """Return the host and port of ``application_server``; None if it is turned off.

    Examples
    --------
    >>> server_address("[::1]:7070"), server_address(None), server_address("off")
    (('::1', 7070), ('127.0.0.1', 0), None)
    """
    if application_server is None:
        return "127.0.0.1", 0
    if application_server == NO_SERVER:
        return None
    if (address := _address(application_server)) is None:
        raise ValueError(
            f"application_server must be host:port, not {application_server!r}; "
            f"{NO_SERVER!r} opens no port"
        )
    if address[0] in ("0.0.0.0", "::"):
        raise ValueError(
            f"application_server cannot be {address[0]}, because the other instances connect to "
            "it: give a name or an address of this machine"
        )
    return address


def metrics_address(metrics_listener: str | None) -> tuple[str, int] | None:
    """Return the host and port of ``metrics_listener``, if it is set."""
    if metrics_listener is None:
        return None
    if (address := _address(metrics_listener)) is None:
        raise ValueError(f"metrics_listener must be host:port, not {metrics_listener!r}")
    return address


def _address(text: str) -> tuple[str, int] | None:
    match = re.fullmatch(r"(?:\[([0-9A-Fa-f:.]+)\]|([\w.-]+)):([0-9]{1,5})", text)
    return (match[1] or match[2], int(match[3])) if match and int(match[3]) <= 65535 else None
