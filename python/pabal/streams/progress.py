"""How far a program has read its topics."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable

from pabal import _core
from pabal.descriptions import TopicPartition
from pabal.real_time import monotonic
from pabal.streams.clients import Clients
from pabal.streams.reports import Report, active_tasks

Offsets = dict[TopicPartition, int]

_PAUSE_SECONDS = 0.01


class Progress:
    """Compares the positions of a program with the ends of the topics that it reads.

    ``reports`` returns those of the instances that can be reached.
    """

    def __init__(
        self, clients: Clients, plan: _core.Plan, reports: Callable[[], list[Report]]
    ) -> None:
        self._clients = clients
        self._plan = plan
        self._reports = reports
        topics = plan.topics
        read = [node for node in plan.nodes if node.kind in ("source", "receive")]
        # In the order in which records flow. A topic may be read again after it was written.
        self._topics = [topics[node.topic].name for node in read if node.topic is not None]
        self._global_parts = {index for index, part in enumerate(plan.parts) if part.is_global}

    def lag(self) -> Offsets:
        """Return the number of offsets of each partition that are not committed yet."""
        done = self._done(self._reports())
        return {
            partition: max(0, end - max(start, done.get(partition, start)))
            for topic in sorted(set(self._topics))
            for partition, (start, end) in self._ranges(topic).items()
        }

    def wait_until_caught_up(self, timeout: float) -> None:
        """Wait until the records that exist now have passed all parts of the plan."""
        deadline = monotonic() + timeout
        for topic in self._topics:
            ends = {at: end for at, (start, end) in self._ranges(topic).items() if start < end}
            while problem := self._unfinished(ends):
                if monotonic() >= deadline:
                    raise TimeoutError(
                        f"{self._plan.id} has not caught up within {timeout:g} s: {problem}"
                    )
                time.sleep(_PAUSE_SECONDS)

    def _unfinished(self, ends: Offsets) -> str | None:
        reports = self._reports()
        if reports[0]["state"] == "starting":
            return "it has not joined its group"
        done = self._done(reports)
        for (topic, index), end in ends.items():
            if (offset := done.get(TopicPartition(topic, index), 0)) < end:
                is_paused = any(topic in report["paused"] for report in reports)
                hint = ", and is paused" if is_paused else ""
                return f"{topic}-{index} is at offset {offset} of {end}{hint}"
        return None

    def _ranges(self, topic: str) -> dict[TopicPartition, tuple[int, int]]:
        admin = self._clients.admin
        starts, ends = admin.list_offsets(topic, "earliest"), admin.list_offsets(topic)
        return {at: (starts.get(at) or 0, end or 0) for at, end in sorted(ends.items())}

    def _done(self, reports: Iterable[Report]) -> Offsets:
        """The committed offsets. A task's own word counts, because queries see what it knows."""
        own: Offsets = {}
        for task in active_tasks(reports):
            for read in task["inputs"]:
                offset = read["position" if task["part"] in self._global_parts else "committed"]
                partition = TopicPartition(read["topic"], read["partition"])
                own[partition] = min(offset or 0, own.get(partition, offset or 0))
        return self._clients.admin.list_group_offsets(self._plan.id) | own
