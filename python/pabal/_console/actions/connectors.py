"""Pauses, resumes and restarts connectors."""

from pabal._base import real_time
from pabal._console.actions.action import Outcome, action
from pabal._console.readings.rights import Right
from pabal._console.readings.worker_groups import connectors_of
from pabal._console.source import TIMEOUT, Source
from pabal._health.connectors import STANDALONE, has_worker
from pabal.errors import PabalError
lazy from pabal.connect import ConnectorStatus

__all__ = [
    "pause_connector",
    "restart_connector",
    "restart_task",
    "resume_connector",
    "why_no_restart",
]

_CLIENT = "with pabal.connect.Connectors({cluster}, group={group}) as connectors:\n    connectors"


def _right(group: str | None, **_: object) -> Right:
    return Right("write", "topics", (f"connect-{group or STANDALONE}-configs",))


@action(_CLIENT + ".pause({name})", needs=_right)
def pause_connector(source: Source, name: str, group: str | None = None) -> str:
    """Have a connector copy nothing until it is resumed."""
    with connectors_of(source, group) as connectors:
        connectors.pause(name)
    return f"Paused connector {name}."


@action(_CLIENT + ".resume({name})", needs=_right)
def resume_connector(source: Source, name: str, group: str | None = None) -> Outcome:
    """Let a paused or stopped connector go on."""
    with connectors_of(source, group) as connectors:
        connectors.resume(name)
        status = connectors.status(name)
    if not has_worker(status):
        return Outcome(f"Connector {name} goes on when a worker runs it.", is_partial=True)
    return _outcome(f"Resumed connector {name}", status)


@action(_CLIENT + ".restart({name})", needs=_right)
def restart_connector(source: Source, name: str, group: str | None = None) -> Outcome:
    """Start all tasks of a connector again."""
    return _outcome(f"Restarted connector {name}", _restarted(source, name, group, None))


@action(_CLIENT + ".restart({name}, {task})", needs=_right)
def restart_task(source: Source, name: str, task: int, group: str | None = None) -> Outcome:
    """Start one task again."""
    _restarted(source, name, group, task)
    return Outcome(f"Restarted task {task} of connector {name}.")


def why_no_restart(status: ConnectorStatus) -> str | None:
    """Return why a restart would start nothing, if that is so."""
    if not has_worker(status):
        return f"no worker runs connector {status.name}; start one, as with pabal connect run"
    if status.target == "STOPPED":
        return f"connector {status.name} is stopped; resume it"
    return None


def _restarted(source: Source, name: str, group: str | None, task: int | None) -> ConnectorStatus:
    """Wait for the new tasks, because a killed worker's last report counts for a while."""
    with connectors_of(source, group) as connectors:
        if reason := why_no_restart(connectors.status(name)):
            raise PabalError(f"nothing was restarted: {reason}")
        connectors.restart(name, task)
        for _ in real_time.attempts(real_time.monotonic() + TIMEOUT, 0.02, 0.2):
            status = connectors.status(name)
            if all(one.worker_id for one in status.tasks if task in (None, one.id)):
                return status
    raise PabalError(
        f"no worker has restarted connector {name} within {TIMEOUT:g} s; check that one is running"
    )


def _outcome(done: str, status: ConnectorStatus) -> Outcome:
    if status.error:
        return Outcome(f"{done}, but it fails: {status.error}", is_partial=True)
    return Outcome(f"{done}.")
