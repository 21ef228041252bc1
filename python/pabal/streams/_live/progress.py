"""How far a program has got with the records of its topics."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial

from pabal import _core
from pabal._base.real_time import attempts, monotonic
from pabal._protocol.partitions import TopicPartition
from pabal.streams._live.clients import Clients
from pabal.streams._reports import Report, active_tasks

Offsets = dict[TopicPartition, int]
# Returns what is still missing, or None.
Check = Callable[[list[Report]], str | None]


class Progress:
    """Compares the positions of a program with the ends of the topics that it reads.

    ``reports`` returns that of this instance, and then those of the others that can be reached.
    With True, it raises an error if one of them has no port or denies access.
    """

    def __init__(
        self, clients: Clients, plan: _core.Plan, reports: Callable[[bool], list[Report]]
    ) -> None:
        self._clients = clients
        self._plan = plan
        # The group's offsets do not show the rows that the steps of other instances hold back.
        needs_all = any(map(_holds_rows, plan.nodes))
        self._reports = partial(reports, needs_all)
        self._some_reports = partial(reports, False)
        topics = plan.topics
        self._topic_of_node = {
            index: topics[node.topic].name
            for index, node in enumerate(plan.nodes)
            if node.kind in ("source", "receive") and node.topic is not None
        }
        self._global_parts = {index for index, part in enumerate(plan.parts) if part.is_global}

    def lag(self) -> Offsets:
        """Return the number of offsets of each partition that are not committed yet."""
        done = self._done(self._some_reports())
        return {
            partition: max(0, end - max(start, done.get(partition, start)))
            for topic in sorted(set(self._topic_of_node.values()))
            for partition, (start, end) in self._ranges(topic).items()
        }

    def wait_until_caught_up(self, timeout: float) -> None:
        """Wait until the records that exist now have passed all steps of the plan."""
        deadline = monotonic() + timeout
        for check in self._checks():
            problem = None
            for _ in attempts(deadline, 0.005, 0.04):
                if not (problem := check(self._reports())):
                    break
            else:
                raise TimeoutError(
                    f"{self._plan.id} has not caught up within {timeout:g} s: {problem}"
                )

    def _checks(self) -> Iterator[Check]:
        """Follow the records through the plan. Each goal is set once the one before is reached."""
        yield _not_running
        for index, node in enumerate(self._plan.nodes):
            if index in self._topic_of_node:
                ranges = self._ranges(self._topic_of_node[index])
                ends = {at: end for at, (start, end) in ranges.items() if start < end}
                yield partial(self._unread, ends)
            elif _holds_rows(node):
                lanes = [lane for task in active_tasks(self._reports()) for lane in task["lanes"]]
                if node.kind == "answer":
                    yield partial(_unanswered, index)
                yield partial(_held, index, max((lane["time"] or 0 for lane in lanes), default=0))
                yield partial(_uncommitted, _commit_counts(self._reports()))
            elif node.kind == "aggregate" and node.label.startswith("total."):
                # A total writes a row even if no record reaches it.
                yield partial(_not_started, node.part)
                yield partial(_uncommitted, _commit_counts(self._reports()))

    def _unread(self, ends: Offsets, reports: list[Report]) -> str | None:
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

    def _done(self, reports: list[Report]) -> Offsets:
        """The committed offsets. A task's report comes first: queries see only what it knows."""
        reported: Offsets = {}
        for task in active_tasks(reports):
            for read in task["inputs"]:
                is_global = task["part"] in self._global_parts
                offset = (read["position"] if is_global else read["committed"]) or 0
                partition = TopicPartition(read["topic"], read["partition"])
                reported[partition] = min(offset, reported.get(partition, offset))
        return self._clients.admin.list_group_offsets(self._plan.id) | reported


def _holds_rows(node: _core.PlanNode) -> bool:
    return node.kind in ("order", "join_table", "answer") or node.keeps_versions


def _not_running(reports: list[Report]) -> str | None:
    state = reports[0]["state"]
    return None if state == "running" else f"it is still {state}"


def _not_started(part: int, reports: list[Report]) -> str | None:
    roles = {task["role"] for report in reports for task in report["tasks"] if task["part"] == part}
    return "some of its tasks are still starting" if "restoring" in roles else None


def _held(node: int, newest: int, reports: list[Report]) -> str | None:
    """A step holds rows back until the time of all its inputs has passed theirs."""
    for task in active_tasks(reports):
        for step in task["steps"]:
            if step["node"] == node and step["due"] is not None and step["due"] <= newest + 1:
                return (
                    f"{step['label']} holds rows back until all partitions of "
                    f"{', '.join(step['sources'])} have later records or are idle"
                )
    return None


def _unanswered(node: int, reports: list[Report]) -> str | None:
    """A change of a row with many subscribers takes several commits to reach them all."""
    for task in active_tasks(reports):
        for step in task["steps"]:
            if step["node"] == node and step["due"] is not None:
                return f"{step['label']} is still updating the rows that refer to a changed row"
    return None


def _commit_counts(reports: list[Report]) -> dict[tuple[str, int], int]:
    """The number of commits of each thread that has something to commit."""
    return {
        (report["url"], task["thread"]): report["threads"][task["thread"]]["commits"]
        for report in reports
        for task in report["tasks"]
        if task["needs_commit"]
    }


def _uncommitted(before: dict[tuple[str, int], int], reports: list[Report]) -> str | None:
    is_pending = before.items() & _commit_counts(reports).items()
    return "its last results are not committed" if is_pending else None
