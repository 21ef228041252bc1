"""What an instance says about itself, as ``GET /status`` returns it.

cpp/bindings/streams/report_object.cc creates these dicts; cpp/application/report.h explains their
fields. Times are microseconds since 1970, and None stands for an unknown time or offset.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, Literal, TypedDict, cast

from pabal import _core
from pabal.errors import PabalError
from pabal.streams._building.upstream import sources_by_node

__all__ = ["StreamsError"]

State = Literal["starting", "rebalancing", "running", "stalled", "stopping", "stopped", "failed"]
TASK_COLUMNS = ("task", "role", "reads", "lag", "failed", "late")


class StreamsError(PabalError):
    """An instance of a program cannot start, has failed, or has stopped."""

    __module__ = "pabal.streams"


class InputReport(TypedDict):
    """A partition that a task reads: an input if the task is active, or else a changelog."""

    topic: str
    partition: int
    position: int | None
    committed: int | None
    end_offset: int | None
    is_paused: bool


class StepReport(TypedDict):
    """One step of a task."""

    node: int
    label: str
    store: str
    sources: list[str]  # The topics whose records can reach it.
    rows: int
    failed: int
    late: int
    dropped: dict[str, int]  # By reason, including those two.
    time: int | None
    due: int | None


class LaneReport(TypedDict):
    """The time of a source partition, or of a task that writes to a repartition topic."""

    topic: str
    partition: int
    time: int | None
    is_idle: bool


class TaskReport(TypedDict):
    """One partition of one part of the plan."""

    part: int
    partition: int
    thread: int
    role: Literal["active", "restoring", "standby"]
    inputs: list[InputReport]
    steps: list[StepReport]
    lanes: list[LaneReport]
    needs_commit: bool


class ThreadReport(TypedDict):
    """What a thread has done since the instance started."""

    processed: int
    written: int
    restored: int
    commits: int
    aborts: int
    commit_seconds: float
    memory_bytes: int
    busy_seconds: float
    last_abort: str
    failed_commits: int


class Owner(TypedDict):
    """The instance that runs a task."""

    part: int
    partition: int
    url: str


class Report(TypedDict):
    """One instance."""

    id: str
    cluster_id: str
    url: str
    state: State
    error: str
    paused: list[str]
    member_id: str
    generation: int
    instance_count: int
    is_newest: bool
    owners: list[Owner]
    threads: list[ThreadReport]
    tasks: list[TaskReport]


def with_sources(native: dict[str, Any], plan: _core.Plan) -> Report:
    """Return a report of the core, with the sources that each step waits for."""
    sources = sources_by_node(plan, only_awaited=True)
    for task in native["tasks"]:
        for step in task["steps"]:
            step["sources"] = sources[step["node"]]
    return cast(Report, native)


def lag_of(read: InputReport) -> int | None:
    """Return the number of offsets that a task has still to read."""
    position, end = read["position"], read["end_offset"]
    return None if position is None or end is None else max(0, end - position)


def active_tasks(reports: Iterable[Report]) -> list[TaskReport]:
    """Return the tasks that these instances run."""
    tasks = [task for report in reports for task in report["tasks"] if task["role"] == "active"]
    return sorted(tasks, key=lambda task: (task["part"], task["partition"]))


def task_rows(report: Report) -> list[tuple[object, ...]]:
    """Return a row with the `TASK_COLUMNS` for each task of an instance."""
    rows: list[tuple[object, ...]] = []
    for task in sorted(report["tasks"], key=lambda task: (task["part"], task["partition"])):
        inputs, steps = task["inputs"], task["steps"]
        is_paused = any(read["is_paused"] for read in inputs)
        rows.append(
            (
                f"{task['part']}_{task['partition']}",
                "paused" if is_paused else task["role"],
                ", ".join(dict.fromkeys(read["topic"] for read in inputs)),
                sum(lag_of(read) or 0 for read in inputs),
                sum(step["failed"] for step in steps),
                sum(step["late"] for step in steps),
            )
        )
    return rows
