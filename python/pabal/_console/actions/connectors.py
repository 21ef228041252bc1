"""Pauses, resumes and restarts connectors."""

from __future__ import annotations

from pabal._console.actions.action import action
from pabal._console.readings.worker_groups import connectors_of
from pabal._console.source import Source

__all__ = ["pause_connector", "restart_connector", "restart_task", "resume_connector"]

_CLIENT = "with pabal.connect.Connectors({cluster}, group={group}) as connectors:\n    connectors"


@action(_CLIENT + ".pause({name})")
def pause_connector(source: Source, name: str, group: str | None = None) -> str:
    """Have a connector copy nothing until it is resumed."""
    with connectors_of(source, group) as connectors:
        connectors.pause(name)
    return f"Paused connector {name}."


@action(_CLIENT + ".resume({name})")
def resume_connector(source: Source, name: str, group: str | None = None) -> str:
    """Let a paused or stopped connector go on."""
    with connectors_of(source, group) as connectors:
        connectors.resume(name)
    return f"Resumed connector {name}."


@action(_CLIENT + ".restart({name})")
def restart_connector(source: Source, name: str, group: str | None = None) -> str:
    """Start all tasks of a connector again."""
    with connectors_of(source, group) as connectors:
        connectors.restart(name)
    return f"Asked the workers to restart connector {name}."


@action(_CLIENT + ".restart({name}, {task})")
def restart_task(source: Source, name: str, task: int, group: str | None = None) -> str:
    """Start one task again."""
    with connectors_of(source, group) as connectors:
        connectors.restart(name, task)
    return f"Asked the workers to restart task {task} of connector {name}."
