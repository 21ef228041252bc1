"""Pauses, resumes and restarts connectors."""

from __future__ import annotations

from pabal.console.actions.action import action
from pabal.console.readings.worker_groups import connectors_of
from pabal.console.source import Source

__all__ = ["pause_connector", "restart_connector", "restart_task", "resume_connector"]


@action("connectors.pause({name})")
def pause_connector(source: Source, group: str, name: str) -> str:
    """Have a connector copy nothing until it is resumed."""
    with connectors_of(source, group) as connectors:
        connectors.pause(name)
    return f"Paused connector {name}."


@action("connectors.resume({name})")
def resume_connector(source: Source, group: str, name: str) -> str:
    """Let a paused or stopped connector go on."""
    with connectors_of(source, group) as connectors:
        connectors.resume(name)
    return f"Resumed connector {name}."


@action("connectors.restart({name})")
def restart_connector(source: Source, group: str, name: str) -> str:
    """Start all tasks of a connector again."""
    with connectors_of(source, group) as connectors:
        connectors.restart(name)
    return f"Asked the workers to restart connector {name}."


@action("connectors.restart({name}, {task})")
def restart_task(source: Source, group: str, name: str, task: int) -> str:
    """Start one task again."""
    with connectors_of(source, group) as connectors:
        connectors.restart(name, task)
    return f"Asked the workers to restart task {task} of connector {name}."
