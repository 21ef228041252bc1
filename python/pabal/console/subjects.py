"""What the console watches of a cluster, and how often."""

from __future__ import annotations

from pabal.console.changes import Changes
from pabal.console.source import TIMEOUT
from pabal.console.watch import Reading, subject
from pabal.health.layout import Layout, read_layout

__all__ = ["layout"]


@subject(every=1.0)
def layout(reading: Reading) -> Layout:
    """The brokers, and where the replicas are."""
    now = read_layout(reading.source.admin, TIMEOUT)
    reading.source.kept(Changes).compare(now)
    return now
