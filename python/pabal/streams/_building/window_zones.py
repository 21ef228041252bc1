"""Writes the bounds of windows without a zone if the times of their rows have none.

The engine keeps bounds in UTC, on which stored keys and the later steps of programs rely. So they
lose the zone only on their way out, and not in a topic that already has them with it.
"""

from __future__ import annotations

from dataclasses import replace

from pabal import errors
from pabal._rows import topic_types
from pabal._rows.column_types import Type
from pabal.streams._building.lineage import origin_of
from pabal.streams._building.node import Node
from pabal.streams._building.steps import Step
from pabal.streams._live.clients import Clients
from pabal.tables._expressions.expr import column

__all__ = ["sinks_in_utc", "with_local_bounds"]

_IN_UTC = Type("timestamp")


def with_local_bounds(node: Node) -> Node:
    """Return the rows for a sink or a preview."""
    step = node.step
    names = [field.name for field in step.shape.schema if field.type == _IN_UTC]
    local = [name for name in names if node.format == "json" and _is_local_bound(step, name)]
    if not local:
        return node
    columns = [(name, column(name).dt.replace_time_zone(None)) for name in local]
    return node.then("select", "without zones", columns=columns, keeps_others=True, bounds=local)


def sinks_in_utc(steps: list[Step], clients: Clients) -> dict[Step, Step]:
    """Return a replacement for each sink whose topic has such bounds in UTC."""
    return {
        sink: replace(sink, inputs=sink.inputs[0].inputs)
        for sink in steps
        if sink.kind == "sink" and (bounds := sink.inputs[0].options.get("bounds"))
        if _has_zones(clients, sink.options["topic"], bounds)
    }


def _has_zones(clients: Clients, topic: str, names: list[str]) -> bool:
    try:
        columns = topic_types.describe(clients, topic).columns or {}
    except errors.TopicAuthorizationFailedError:  # A program need not be allowed to read it.
        return True
    return _IN_UTC in map(columns.get, names)


def _is_local_bound(step: Step, name: str) -> bool:
    origin = origin_of(step, column(name))
    is_bound = origin.name in ("window_start", "window_end") and origin.step.options.get("window")
    return bool(is_bound) and not origin.step.options["zone"] and _has_local_times(origin.step)


def _has_local_times(step: Step) -> bool:
    if step.kind == "source":
        time = step.options["time"]
        return time is not None and step.type_of(time).form == "local"
    return all(map(_has_local_times, step.inputs[:1] if step.kind == "join_table" else step.inputs))
