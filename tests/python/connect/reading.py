"""Drives a source as a worker does, so that a test can stop and resume it at any record."""

from __future__ import annotations

import dataclasses
import json
from collections.abc import Iterator
from contextlib import closing
from typing import Any

from pabal._base import real_time
from pabal.connect import Context, Source, SourceBatch, SourceRecord

TIMEOUT = 120  # Seconds.
ODD_NAME = "a \"b\" 'c' `d` %s ?;/\\ 주문"
ODD_TEXT = "\"'`%s\\N\\ \t\r\n\b\x01{},NULL é 주문 🍵"


@dataclasses.dataclass
class Sent:
    """A record of a source."""

    topic: str
    raw_key: Any
    raw_value: Any
    headers: dict[str, Any]

    @property
    def key(self) -> Any:
        return self.raw_key and json.loads(self.raw_key)

    @property
    def value(self) -> Any:
        return self.raw_value and json.loads(self.raw_value)


class Reader:
    """Keeps the offset of a source. Each call opens a new copy of the source, as after a crash."""

    def __init__(self, source: Source[Any], name: str = "shop") -> None:
        self.source = source
        self.name = name
        self.offset: Any = None
        self.claims: set[str] = set()
        self.status: Any = {}
        self.rejected: list[str] = []
        self.warnings: list[str] = []

    def instance(self) -> Any:
        source: Any = dataclasses.replace(self.source)
        source.context = Context(
            self.name,
            part=source.partitions()[0],
            claims=self.claims,
            reject=lambda record, reason: self.rejected.append(reason),
            _warn=self.warnings.append,
        )
        return source

    def read(self, limit: int | None = None, *, acknowledge: bool = True) -> list[Sent]:
        """Returns the records up to the current end, or stops at the item that reaches a limit."""
        records: list[Sent] = []
        with closing(self.items(acknowledge=acknowledge)) as items:
            for sent in items:
                records += sent
                if limit is not None and len(records) >= limit:
                    break
        return records

    def items(self, *, acknowledge: bool = True) -> Iterator[list[Sent]]:
        """Yields the records of each item up to the current end."""
        deadline = real_time.monotonic() + TIMEOUT
        with closing(self.instance()) as source:
            source.open()
            end = source.end()
            while not source.has_reached(end):
                with closing(source.read(self.offset)) as items:
                    for item in items:
                        assert real_time.monotonic() < deadline
                        if item is not None:
                            self.offset = json.loads(json.dumps(item.offset))
                            if acknowledge:
                                source.committed(item.offset)
                            yield records_of(item)
                        if source.has_reached(end):
                            break
            self.status = source.status()

    def collations(self) -> list[dict[str, str]]:
        """Returns the collations of each table."""
        with closing(self.instance()) as source:
            source.open()
            return [table.collations for table in source._find_tables().values()]

    def read_singly(self) -> list[Sent]:
        """Returns the records up to the current end, with a restart after each."""
        return [record for records in iter(lambda: self.read(1), []) for record in records]


def records_of(item: object) -> list[Sent]:
    if isinstance(item, SourceRecord):
        pairs = [(item.key, item.value)]
    elif isinstance(item, SourceBatch):
        pairs = list(zip(item.keys or [None] * len(item.values), item.values, strict=True))
    else:
        return []
    headers = {
        name: value.decode() if isinstance(value, bytes) else value
        for name, value in dict(item.headers or ()).items()
    }
    return [Sent(item.topic, key, value, headers) for key, value in pairs]


def summary(records: list[Sent]) -> list[tuple[Any, ...]]:
    """Returns each change as its operation and the values of its row, or of its key."""
    return [
        (r.headers["op"], *(r.value or r.key or json.loads(r.headers["before"])).values())
        for r in records
    ]
