"""The connectors of the stored application, and the files that they read.

They stand for a user's setup: later releases have to run them as they are.
"""

import sqlite3
import sys
from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from pabal.connect import ConnectRecord, Source, SourceRecord

SALES = {"topics": ["till.sales"]}
POLLED = {"class": "table", "driver": "sqlite3", "dsn": "till.db", "tables": ["sales"]}
POLLED["column"] = "id"  # Up to format 8, the sources ran without it.
# A worker without a group gets these at each start.
ALONE: dict[str, dict[str, Any]] = {
    "till": {"class": "sqlite", "path": "till.db"},
    "door": {"class": "lines", "path": "door.log", "topic": "visits"},
    "recent": {**POLLED, "poll_interval": 0.02, "delay": 3600},  # Its offset lists the sent rows.
    "settled": {**POLLED, "poll_interval": 0.02, "delay": 0, "value_converter": "avro"},
    "copy": {"class": "sqlite", "path": "copy.db", **SALES},
    "journal": {"class": "sqlite", "path": "journal.db", "key_from": "none", **SALES},
    "duckdb": {"class": "duckdb", "path": "journal.duckdb", "key_from": "none", **SALES},
    "jsonl": {"class": "jsonl", "path": "jsonl", **SALES},
    "csv": {"class": "csv", "path": "csv", **SALES},
    "parquet": {"class": "parquet", "path": "parquet", **SALES},
    "delta": {"class": "delta", "path": "delta", **SALES},
    "iceberg": {
        "class": "iceberg",
        "table": "shop.sales",
        "catalog": {"uri": "sqlite:///iceberg.db", "warehouse": "iceberg"},
        **SALES,
    },
    "guests": {"class": "lines", "path": "guests.log", "topics": ["visits"]},
}
# From format 3 on, there is also this one, whose file has two rows.
PRICES = {"class": "csv", "path": "prices.csv", "topic": "prices", "key": ["item"]}
HERE = "upgrade.application.connectors"  # The name of this module in the samples.
sys.modules[HERE] = sys.modules[__name__]
# The workers of the group "hall" find these in their topic. The second one is paused.
SHARED: dict[str, dict[str, Any]] = {
    "greeter": {"class": f"{HERE}:Guests", "topic": "greetings", "transforms": [f"{HERE}:greet"]},
    "usher": {"class": f"{HERE}:Guests", "topic": "seats"},
}
# The group "databases" has these stopped sources. No server stands behind their offsets.
STOPPED: dict[str, tuple[dict[str, Any], dict[str, Any]]] = {
    "postgres": (
        {"class": "postgres", "dsn": "postgresql:///shop?host=/nonexistent", "tables": ["sales"]},
        {
            "system": "7511234567890123456",
            "lsn": 24023128,
            "commit": 24023080,
            "time": 1748772000000000,
            "row": 2,
            "record": 0,
            "tables": [16385],
        },
    ),
    "mysql": (
        {"class": "mysql", "dsn": "mysql://reader@db.invalid/shop"},
        {"gtids": "0-1-99", "transaction": "0-1-100", "row": 2, "record": 0, "tables": ["a.b"]},
    ),
}


@dataclass
class Guests(Source[int]):
    """A user's own source. Its offset is the number of lines that it has sent."""

    topic: str

    def read(self, offset: int | None) -> Iterator[SourceRecord[int]]:
        names = Path("door.log").read_text(encoding="utf-8").split()
        for number in range(offset or 0, len(names)):
            yield SourceRecord(self.topic, names[number], offset=number + 1)


def greet(record: ConnectRecord) -> ConnectRecord:
    return record.replace(value=b"hello " + record.value)


def alone(registry_url: str) -> dict[str, dict[str, Any]]:
    """Returns `ALONE` with the address of the registry, which differs from run to run."""
    return {**ALONE, "settled": {**ALONE["settled"], "registry": registry_url}}


def change_till(script: str) -> None:
    """Runs statements in the database that the sources read."""
    with closing(sqlite3.connect("till.db", timeout=30)) as till:
        till.executescript(script)


def enter(name: str) -> None:
    """Appends a line to the file that the sources read."""
    with Path("door.log").open("a", encoding="utf-8") as door:
        door.write(f"{name}\n")
