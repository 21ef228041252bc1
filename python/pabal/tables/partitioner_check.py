"""Notices that a topic's producers place their keys differently from `pabal.Topic.write`."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from typing import Any

from pabal import _requests
from pabal._base.arguments import LOG_END
from pabal._base.notices import warn
from pabal._client.interruptions import is_from_handler
from pabal._client.placement import HASHES, explain
from pabal._requests import Client
from pabal.descriptions import PartitionState
from pabal.errors import PabalError
from pabal.search.topic_search import newest

_SAMPLE_COUNT = 200
_SAMPLE_BYTES = 1 << 20
_SECONDS = 2.0


class PartitionerCheck:
    """Samples the newest keys whenever the topic has doubled, until they show a partitioner."""

    def __init__(self, topic: str) -> None:
        self._topic = topic
        self._due_size: float = 1

    def run(
        self, client: Client, login: Mapping[str, Any], partitions: Sequence[PartitionState]
    ) -> None:
        """Warn if another partitioner than the default has placed the keys."""
        count = len(partitions)
        if count == 1 or self._due_size == math.inf or any(one.leader < 0 for one in partitions):
            return
        try:
            rules, is_certain = explain(self._sample(client, login), count)
        except (PabalError, TimeoutError) as error:  # A writer need not be allowed to read.
            if is_from_handler(error):
                raise
            self._due_size = math.inf
            return
        if not is_certain:
            return
        self._due_size = math.inf
        for name, seen_count in rules:
            if name != "java" and seen_count == count:
                warn(
                    f"keys in {self._topic} were placed by {', '.join(HASHES[name])}, but this "
                    f'call uses murmur2: pass partitioner="{name}" to get the same partitions'
                )

    def _sample(self, client: Client, login: Mapping[str, Any]) -> list[tuple[bytes, int]]:
        """Return keys with their partitions; none if no sample is due."""
        ends = _requests.offsets.of_topic(client.within(_SECONDS), self._topic, LOG_END)
        if (size := sum(ends.values())) < self._due_size:
            return []
        self._due_size = 2 * size
        options: dict[str, Any] = {**login, "max_bytes": _SAMPLE_BYTES, "timeout": _SECONDS}
        records = newest(topic=self._topic, limit=_SAMPLE_COUNT, **options)
        return sorted({(one.key, one.partition) for one in records if one.key})
