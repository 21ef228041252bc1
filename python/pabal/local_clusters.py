"""The clusters that this process has started and not closed yet."""

from __future__ import annotations

import weakref
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pabal.cluster import Cluster

open_clusters: weakref.WeakSet[Cluster] = weakref.WeakSet()
