"""Servers whose directories were formatted for a given release of Kafka."""

import struct
import subprocess
from pathlib import Path

from pabal.cluster._process import properties_text, server_program
from support.batches import record_batch, unsigned_varint
from support.server_processes import CLUSTER_ID, Server

COMBINED = "broker,controller"
LOWEST_LEVEL, HIGHEST_LEVEL = 7, 33
SMALL = {"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1"}

_CONTROL_BATCH = 0x20
_SNAPSHOT_HEADER, _SNAPSHOT_FOOTER = 3, 4
_FEATURE_LEVEL_RECORD = bytes([1, 12, 0])  # Frame version, type and version.


def format_with(features: dict[str, int], *servers: Server) -> None:
    """Formats the directories with these levels, as ``kafka-storage format`` does."""
    records = [
        _FEATURE_LEVEL_RECORD
        + unsigned_varint(len(name) + 1)
        + name.encode()
        + struct.pack(">hx", level)
        for name, level in features.items()
    ]
    snapshot = (
        _control_batch(_SNAPSHOT_HEADER, bytes(11))
        + record_batch(records, 0)
        + _control_batch(_SNAPSHOT_FOOTER, bytes(3))
    )
    command = [server_program(), "--config", "/dev/stdin", "--cluster-id", CLUSTER_ID, "--format"]
    for server in servers:
        subprocess.run(command, input=properties_text(server.properties), text=True, check=True)
        (directory_of(server) / "bootstrap.checkpoint").write_bytes(snapshot)


def directory_of(server: Server) -> Path:
    """The first log directory, which has the metadata."""
    return Path(server.properties["log.dirs"].split(",")[0])


def controller_port(server: Server) -> int:
    return int(server.properties["listeners"].rpartition(":")[2])


def log_of(server: Server) -> str:
    return server.process.log_tail(1 << 20)


def _control_batch(kind: int, value: bytes) -> bytes:
    return record_batch([value], 0, key=struct.pack(">hh", 0, kind), attributes=_CONTROL_BATCH)
