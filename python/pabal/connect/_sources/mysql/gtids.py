"""Positions in a binary log by global transaction ids, which stay valid on replicas."""

from __future__ import annotations

import re
import struct
from uuid import UUID

_TAG = re.compile(r":(?=[a-z_])")
_TAGGED_FORMAT = 1 << 56 | 1  # Around the count of an encoded set, since MySQL 8.3.


class MariadbPosition:
    """The last transaction of each replication domain, as ``domain-server-number``.

    Examples
    --------
    >>> position = MariadbPosition("0-1-7,1-1-3")
    >>> position.add("0-2-8")
    >>> str(position), position.includes("0-1-7"), position.includes("1-1-4")
    ('0-2-8,1-1-3', True, False)
    """

    def __init__(self, text: str) -> None:
        self._last: dict[int, tuple[int, int]] = {}
        self.add(text)

    def __str__(self) -> str:
        return ",".join(f"{d}-{server}-{number}" for d, (server, number) in self._last.items())

    def add(self, text: str) -> None:
        """Move on to the given transactions."""
        for gtid in filter(None, text.split(",")):
            domain, server, number = map(int, gtid.split("-"))
            self._last[domain] = server, number

    def includes(self, text: str) -> bool:
        """Return whether another position is at or before this one."""
        others = MariadbPosition(text)._last.items()
        return all(self._last.get(domain, (0, 0))[1] >= number for domain, (_, number) in others)


class MysqlPosition:
    """A set of transactions: for each server's UUID, with or without a tag, ranges of numbers.

    Examples
    --------
    >>> server = "3e11fa47-71ca-11e1-9e33-c80aa9429562"
    >>> position = MysqlPosition(f"{server}:1-5:7")
    >>> position.includes(f"{server}:4-7")
    False
    >>> position.add(f"{server}:6")
    >>> str(position)
    '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-7'
    """

    def __init__(self, text: str) -> None:
        self._ranges: dict[str, list[tuple[int, int]]] = {}  # Sorted, apart, and inclusive.
        self.add(text)

    def __str__(self) -> str:
        return ",".join(
            ":".join([server, *(f"{first}-{last}" for first, last in ranges)])
            for server, ranges in self._ranges.items()
        )

    def add(self, text: str) -> None:
        """Add the given transactions."""
        for entry in text.replace(",", " ").lower().split():
            untagged, *tagged = _TAG.split(entry)
            server, *spans = untagged.split(":")
            if not spans and not tagged:
                raise ValueError(f"{entry} is no GTID of MySQL")
            self._add(server, spans)
            for tag, *spans in (part.split(":") for part in tagged):
                self._add(f"{server}:{tag}", spans)

    def _add(self, origin: str, spans: list[str]) -> None:
        added = [(int(span.split("-")[0]), int(span.split("-")[-1])) for span in spans]
        merged: list[tuple[int, int]] = []
        for first, last in sorted(self._ranges.get(origin, []) + added):
            if merged and first <= merged[-1][1] + 1:
                merged[-1] = merged[-1][0], max(last, merged[-1][1])
            else:
                merged.append((first, last))
        if merged:
            self._ranges[origin] = merged

    def includes(self, text: str) -> bool:
        """Return whether another set is part of this one."""
        return MysqlPosition(f"{self},{text}")._ranges == self._ranges

    def encoded(self) -> bytes:
        """Return the set as the command COM_BINLOG_DUMP_GTID takes it."""
        count, has_tags = len(self._ranges), any(":" in origin for origin in self._ranges)
        parts = [struct.pack("<Q", count << 8 | _TAGGED_FORMAT if has_tags else count)]
        for origin, ranges in self._ranges.items():
            server, _, tag = origin.partition(":")
            parts.append(UUID(server).bytes)
            if has_tags:
                parts.append(bytes([len(tag) << 1]) + tag.encode())
            parts.append(struct.pack("<Q", len(ranges)))
            parts += [struct.pack("<QQ", first, last + 1) for first, last in ranges]
        return b"".join(parts)


Position = MariadbPosition | MysqlPosition
