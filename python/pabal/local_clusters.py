"""The clusters that this process has started and not closed yet, and the queues on them."""

from __future__ import annotations

import weakref
from collections.abc import Callable
from pathlib import Path
from typing import Any, Protocol


class LocalCluster(Protocol):
    """What a stream program needs of a `pabal.Cluster`."""

    @property
    def _services(self) -> list[Callable[[], object]]: ...
    @property
    def cluster_id(self) -> str: ...
    @property
    def data_dir(self) -> Path: ...


class OpenQueue(Protocol):
    """What the clock of a cluster and the end of the interpreter need of a `pabal.Queue`."""

    bootstrap: str

    def settle(self, timeout: float, renews: bool = False) -> bool: ...
    def close(self, timeout: float) -> None: ...


open_queues: weakref.WeakSet[OpenQueue] = weakref.WeakSet()
open_clusters: weakref.WeakSet[LocalCluster] = weakref.WeakSet()
# Called with the parts of each cluster that has started.
start_watchers: list[Callable[[Any], None]] = []
