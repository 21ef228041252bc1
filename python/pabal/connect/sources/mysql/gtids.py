"""Positions in a binary log by global transaction ids, which stay valid on replicas."""

from __future__ import annotations

import struct
from uuid import UUID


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
    """A set of transactions: for each server's UUID, ranges of numbers.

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
            server, *spans = entry.split(":")
            added = [(int(span.split("-")[0]), int(span.split("-")[-1])) for span in spans]
            merged: list[tuple[int, int]] = []
            for first, last in sorted(self._ranges.get(server, []) + added):
                if merged and first <= merged[-1][1] + 1:
                    merged[-1] = merged[-1][0], max(last, merged[-1][1])
                else:
                    merged.append((first, last))
            self._ranges[server] = merged

    def includes(self, text: str) -> bool:
        """Return whether another set is part of this one."""
        return MysqlPosition(f"{self},{text}")._ranges == self._ranges

    def encoded(self) -> bytes:
        """Return the set as the command COM_BINLOG_DUMP_GTID takes it."""
        parts = [struct.pack("<Q", len(self._ranges))]
        for server, ranges in self._ranges.items():
            parts.append(struct.pack("<16sQ", UUID(server).bytes, len(ranges)))
            parts += [struct.pack("<QQ", first, last + 1) for first, last in ranges]
        return b"".join(parts)


Position = MariadbPosition | MysqlPosition
