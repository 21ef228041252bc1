"""What connectors and their tasks report, and the same as metrics for Prometheus."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Literal

from pabal._base.real_time import since_1970
from pabal._http import prometheus
from pabal.errors import PabalError

State = Literal["FAILED", "RETRYING", "UNASSIGNED", "RUNNING", "PAUSED", "STOPPED"]
_BY_URGENCY: list[State] = ["FAILED", "RETRYING", "UNASSIGNED", "RUNNING", "PAUSED", "STOPPED"]


class ConnectorFailed(PabalError):
    """A connector that was waited for has failed."""

    __module__ = "pabal.connect"


class ConnectorExists(PabalError):
    """The REST interface was asked to add a connector under a name that is taken."""


class UnknownConnector(PabalError):
    """There is no connector or task of that name."""

    __module__ = "pabal.connect"


@dataclass
class TaskStatus:
    """The state of a task. Its counts start at 0 when it is restarted or moves to another worker.

    Attributes
    ----------
    state : str
        RUNNING, PAUSED, STOPPED, RETRYING after an error, FAILED after a `ConfigError`, or
        UNASSIGNED while no worker runs it.
    error, trace : str or None
        The last error and its traceback. They stay after the task has recovered. A task that was
        failing keeps them when its worker ends, and one that had FAILED also keeps that state.
    records, bytes, rejected : int
        What was committed to topics or written to the target, and the number of dead letters.
    rate : float
        Records per second, over the last few seconds.
    lag : int or None
        The number of offsets that a sink has still to write.
    newest_timestamp : int or None
        The time of the last record, in milliseconds since 1970.
    retries, failures : int
        The number of all errors, and of those since the task last worked well.
    topics : sequence of str
        The topics that it has used.
    details : mapping
        What the connector's own ``status`` returned.
    problems : mapping
        The tables, topics or files that are not copied while the rest goes on, with the reasons.
    waiting_for : str or None
        What holds the task up, or a part of its work.
    caught_up : int
        The last request of `Connectors.wait_until_caught_up` that it has fulfilled.
    """

    id: int
    state: State = "UNASSIGNED"
    worker_id: str = ""
    error: str | None = None
    trace: str | None = field(default=None, repr=False)
    records: int = 0
    bytes: int = 0
    rejected: int = 0
    rate: float = 0.0
    lag: int | None = None
    newest_timestamp: int | None = None
    retries: int = 0
    failures: int = 0
    topics: Sequence[str] = ()
    details: Mapping[str, Any] = field(default_factory=dict)
    caught_up: int = field(default=0, repr=False)
    problems: Mapping[str, str] = field(default_factory=dict)
    waiting_for: str | None = None
    # By the ids of requests for snapshots: why each was refused, or None.
    answers: Mapping[str, str | None] = field(default_factory=dict, repr=False)


def without_worker(status: TaskStatus) -> TaskStatus | None:
    """Return what stays true of a task after its worker has ended: that it was failing."""
    if status.state not in ("FAILED", "RETRYING"):
        return None
    state: State = "FAILED" if status.state == "FAILED" else "UNASSIGNED"
    return TaskStatus(status.id, state, error=status.error, trace=status.trace)


@dataclass(frozen=True)
class ConnectorStatus:
    """The state of a connector: ``target`` is what it should do, ``state`` what its tasks do."""

    name: str
    type: str
    target: State
    tasks: Sequence[TaskStatus]

    @property
    def state(self) -> State:
        """The state of the task that most needs attention."""
        states: list[State] = [task.state for task in self.tasks]
        if self.target != "RUNNING":
            states = [state for state in states if state != "UNASSIGNED"]
        return _BY_URGENCY[min(map(_BY_URGENCY.index, states or [self.target]))]

    @property
    def error(self) -> str | None:
        """The error of a task that has failed or is retrying, or was when its worker ended."""
        tasks = sorted(self.tasks, key=lambda task: _BY_URGENCY.index(task.state))
        failing = (task for task in tasks if task.state in ("FAILED", "RETRYING", "UNASSIGNED"))
        return next((task.error for task in failing if task.error), None)

    @property
    def problems(self) -> dict[str, str]:
        """The tables, topics or files that are not copied while the rest goes on, and why."""
        return {name: reason for task in self.tasks for name, reason in task.problems.items()}

    @property
    def waiting_for(self) -> str | None:
        """What holds up a task."""
        return next((task.waiting_for for task in self.tasks if task.waiting_for), None)

    @property
    def rejected(self) -> int:
        """The number of dead letters of all tasks."""
        return sum(task.rejected for task in self.tasks)

    @property
    def records(self) -> int:
        """The number of records of all tasks."""
        return sum(task.records for task in self.tasks)

    @property
    def lag(self) -> int | None:
        """The number of offsets that a sink has still to write; None if it is unknown."""
        lags = [task.lag for task in self.tasks if task.lag is not None]
        return sum(lags) if lags and len(lags) == len(self.tasks) else None


def prometheus_text(connectors: Iterable[ConnectorStatus], *, with_texts: bool = True) -> str:
    """Return the metrics of all tasks in Prometheus' text format.

    The labels with the texts of errors can be left out, because these may quote records.
    """
    return prometheus.text_of(
        (f"pabal_connect_{name}", value, {"connector": connector.name, "task": task.id, **more})
        for connector in connectors
        for task in connector.tasks
        for name, value, more in _samples(task, with_texts)
    )


def _samples(task: TaskStatus, with_texts: bool) -> Iterator[tuple[str, float, dict[str, str]]]:
    def label(name: str, text: str) -> dict[str, str]:
        return {name: text[:200]} if with_texts else {}

    yield "state", 1, {"state": task.state}
    for name in ("records", "bytes", "rejected", "retries"):
        yield f"{name}_total", getattr(task, name), {}
    if task.lag is not None:
        yield "lag", task.lag, {}
    if task.newest_timestamp is not None:
        yield "newest_record_age_seconds", round(since_1970() - task.newest_timestamp / 1000, 3), {}
    if task.error is not None:
        yield "last_error", 1, label("error", task.error)
    yield "problems", len(task.problems), {}
    for name, reason in task.problems.items():
        yield "problem", 1, {"name": name, **label("reason", reason)}
    if task.waiting_for is not None:
        yield "waiting", 1, label("for", task.waiting_for)
    for name, value in task.details.items():
        if type(value) in (int, float):
            yield "detail_" + re.sub(r"[^A-Za-z0-9]", "_", name), value, {}
