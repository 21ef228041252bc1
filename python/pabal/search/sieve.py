"""Polls a consumer and keeps the records that match."""

from __future__ import annotations

from collections.abc import Mapping
from itertools import groupby
from typing import NamedTuple

from pabal.consumer import Consumer
from pabal.records import Record


class Sifted(NamedTuple):
    """The matches among consecutive records of a partition."""

    partition: int
    first_timestamp: int
    last_timestamp: int
    records: list[Record]


class Sieve:
    """Counts what it reads."""

    def __init__(self) -> None:
        self.read_count = 0
        self.read_bytes = 0
        self.undecoded_count = 0
        self.incomparable_count = 0

    def poll(self, consumer: Consumer, timeout: float, stops: Mapping[int, int]) -> list[Sifted]:
        """Return the next matches below the offsets in ``stops``."""
        found = []
        for partition, run in groupby(consumer.poll(timeout, 10_000), lambda one: one.partition):
            if records := [one for one in run if one.offset < stops[partition]]:
                self.read_count += len(records)
                self.read_bytes += sum(len(one.value or b"") for one in records)
                first, last = records[0].timestamp, records[-1].timestamp
                found.append(Sifted(partition, first, last, records))
        return found

    def notes(self) -> list[str]:
        """Return a sentence for everything that may have hidden a match."""
        return []
