"""Saves the console's pages for the clusters of a failed test."""

import itertools
import os
from collections.abc import Iterable
from pathlib import Path

import pytest

from pabal.cluster._cluster import Cluster

__all__ = ["save_pictures"]

_MOST = 5  # A suite in which everything fails should not get slower.
_SECONDS = 2.0
_numbers = itertools.count(1)


def save_pictures(item: pytest.Item, clusters: Iterable[Cluster]) -> list[str]:
    """Return a line for the report about each running cluster. Never raises."""
    cache = getattr(item.config, "cache", None)  # Users can turn it off.
    worker = os.environ.get("PYTEST_XDIST_WORKER", "failure")
    lines = []
    for cluster in clusters:
        if cache is None or cluster.is_closed or (number := next(_numbers)) > _MOST:
            continue
        try:
            path = Path(cache.mkdir("pabal"), f"{worker}-{number}.html")
            with cluster.console() as console:
                lines.append(f"picture: {console.save(path, timeout=_SECONDS).as_uri()}")
        except Exception as error:
            lines.append(f"no picture: {error}")
    return lines
