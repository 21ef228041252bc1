"""The event time of a running program, and why its windows are still open."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from datetime import datetime, timedelta, timezone
from typing import Literal

from pabal._base.display import html_table
from pabal.streams._reports import LaneReport, Report, TaskReport, active_tasks

__all__ = ["OpenWindow", "PartitionTime", "Times"]

PARTITION_COLUMNS = ("partition", "time", "state")
WINDOW_COLUMNS = ("step", "task", "time", "closes at", "waits for")

_EPOCH = datetime(1970, 1, 1, tzinfo=timezone.utc)


@dataclass(frozen=True)
class PartitionTime:
    """The event time of a partition of a source.

    Attributes
    ----------
    topic, partition : str, int
        The partition.
    time : datetime or None
        The greatest timestamp that was read; None before the first record, and if no step
        depends on time.
    state : {"reading", "idle", "paused"}
        An idle partition was read to its end, and holds no window open.
    """

    topic: str
    partition: int
    time: datetime | None
    state: Literal["reading", "idle", "paused"]


@dataclass(frozen=True)
class OpenWindow:
    """The next window that a step will close, or the next timer that it will fire, in one task.

    Attributes
    ----------
    step, task : str
        The name of the step's state, and the task as ``PART_PARTITION``.
    time, closes_at : datetime
        The time of the step, which is None before all inputs have one; and what it has to reach.
    held_by : PartitionTime or None
        The source partition that is furthest behind. None if all are idle: time then goes on with
        the clock.
    """

    step: str
    task: str
    time: datetime | None
    closes_at: datetime
    held_by: PartitionTime | None


@dataclass(frozen=True, repr=False)
class Times:
    """The result of `Running.time`. It prints as lines, and as two tables in a notebook."""

    partitions: tuple[PartitionTime, ...]
    windows: tuple[OpenWindow, ...]

    def __repr__(self) -> str:
        lines = ["{}: {}, {}".format(*row) for row in partition_rows(self)]
        sentence = "{}, task {}: at {}, closes at {}; waits for {}"
        return "\n".join(lines + [sentence.format(*row) for row in window_rows(self)])

    def _repr_html_(self) -> str:
        tables = html_table("time", PARTITION_COLUMNS, partition_rows(self))
        if self.windows:
            tables += html_table("open windows", WINDOW_COLUMNS, window_rows(self))
        return tables


def partition_rows(times: Times) -> list[tuple[str, ...]]:
    """Return the rows for `PARTITION_COLUMNS`."""
    return [(_name(one), _shown(one.time), one.state) for one in times.partitions]


def window_rows(times: Times) -> list[tuple[str, ...]]:
    """Return the rows for `WINDOW_COLUMNS`."""
    return [
        (one.step, one.task, _shown(one.time), _shown(one.closes_at), _reason(one.held_by))
        for one in times.windows
    ]


def times_of(reports: Iterable[Report]) -> Times:
    """Return the times of the tasks that these instances run."""
    tasks = active_tasks(reports)
    sources = {name for task in tasks for step in task["steps"] for name in step["sources"]}
    partitions = {
        (lane["topic"], lane["partition"]): _partition_time(task, lane)
        for task in tasks
        for lane in task["lanes"]
        if lane["topic"] in sources
    }
    windows = [
        OpenWindow(
            step["store"] or step["label"],
            f"{task['part']}_{task['partition']}",
            _moment(step["time"]),
            closes_at,
            min(_feeding(task, set(step["sources"]), partitions), key=_rank, default=None),
        )
        for task in tasks
        for step in task["steps"]
        if (closes_at := _moment(step["due"])) is not None
    ]
    return Times(tuple(partitions[key] for key in sorted(partitions)), tuple(windows))


def _partition_time(task: TaskReport, lane: LaneReport) -> PartitionTime:
    is_paused = any(read["is_paused"] and read["topic"] == lane["topic"] for read in task["inputs"])
    return PartitionTime(
        lane["topic"],
        lane["partition"],
        _moment(lane["time"]),
        "paused" if is_paused else "idle" if lane["is_idle"] else "reading",
    )


def _feeding(
    task: TaskReport, names: set[str], partitions: dict[tuple[str, int], PartitionTime]
) -> Iterator[PartitionTime]:
    """The partitions that are not idle and whose rows can reach this task, of these sources."""
    own = [(lane["topic"], lane["partition"]) for lane in task["lanes"]]
    repartitioned = names - {topic for topic, _ in own}
    for key in partitions if repartitioned else own:
        reaches = key[0] in repartitioned or key[0] in names and key in own
        if reaches and partitions[key].state != "idle":
            yield partitions[key]


def _rank(partition: PartitionTime) -> datetime:
    return partition.time or datetime.min.replace(tzinfo=timezone.utc)


def _moment(microseconds: int | None) -> datetime | None:
    if microseconds is None:
        return None
    try:
        return _EPOCH + timedelta(microseconds=microseconds)
    except OverflowError:
        return (datetime.max if microseconds > 0 else datetime.min).replace(tzinfo=timezone.utc)


def _name(partition: PartitionTime) -> str:
    return f"{partition.topic}-{partition.partition}"


def _shown(moment: datetime | None) -> str:
    return "no time" if moment is None else f"{moment:%Y-%m-%d %H:%M:%S} UTC"


def _reason(held_by: PartitionTime | None) -> str:
    if held_by is None:
        return "the clock"
    return _name(held_by) + (", which is paused" if held_by.state == "paused" else "")
