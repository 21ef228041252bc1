"""Writes the bounds of windows without a zone if the times of their rows have none.

The engine keeps bounds in UTC, on which stored keys and the later steps of programs rely. So they
lose the zone only on their way out, and not in a topic that already has them with it.
"""

from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Any

from pabal import errors
from pabal._rows import topic_types
from pabal._rows.column_types import Type
from pabal.streams._building.lineage import origin_of
from pabal.streams._building.node import Node
from pabal.streams._building.result_types import detailed_types
from pabal.streams._building.steps import Step
from pabal.streams._building.time_checks import without_utc
from pabal.streams._live.clients import Clients
from pabal.tables._expressions.expr import Expr, column

__all__ = ["sinks_as_written", "with_local_bounds"]

_IN_UTC = Type("timestamp")

_Time = Callable[[Expr], Expr]  # Returns the part of a source's time that has a zone or none.


def with_local_bounds(node: Node) -> Node:
    """Return the rows for a sink or a preview."""
    local = _local_bounds(node.step, lambda time: time) if node.format == "json" else []
    return node.then("select", "without zones", **_removing_zones(local)) if local else node


def sinks_as_written(steps: list[Step], clients: Clients) -> dict[Step, Step]:
    """Return a replacement for each sink whose topic has such bounds in the other form.

    It has them without a zone if the program has run before it named UTC as that of its times.
    """
    replaced = {}
    for sink in (step for step in steps if step.kind == "sink" and step.options["topic"]):
        (rows,) = sink.inputs
        if bounds := rows.options.get("bounds"):
            if (types := _types_in(clients, sink)) is None or _IN_UTC in map(types.get, bounds):
                replaced[sink] = replace(sink, inputs=rows.inputs)
        elif sink.options["format"] == "json" and (bounds := _local_bounds(rows, without_utc)):
            written = (_types_in(clients, sink) or {}).get(bounds[0], _IN_UTC)
            if written.form == "local":
                rows = Step("select", "without zones", (rows,), _removing_zones(bounds))
                options = {**sink.options, "detailed_types": detailed_types(rows)}
                replaced[sink] = replace(sink, inputs=(rows,), options=options)
    return replaced


def _removing_zones(bounds: list[str]) -> dict[str, Any]:
    columns = [(name, column(name).dt.replace_time_zone(None)) for name in bounds]
    return {"columns": columns, "keeps_others": True, "bounds": bounds}


def _types_in(clients: Clients, sink: Step) -> Mapping[str, Type] | None:
    try:
        return topic_types.describe(clients, sink.options["topic"]).columns or {}
    except errors.TopicAuthorizationFailedError:  # A program need not be allowed to read it.
        return None


def _local_bounds(step: Step, time: _Time) -> list[str]:
    names = [field.name for field in step.shape.schema if field.type == _IN_UTC]
    return [name for name in names if _is_local_bound(step, name, time)]


def _is_local_bound(step: Step, name: str, time: _Time) -> bool:
    origin = origin_of(step, column(name))
    is_bound = origin.name in ("window_start", "window_end") and origin.step.options.get("window")
    return (
        bool(is_bound) and not origin.step.options["zone"] and _has_local_times(origin.step, time)
    )


def _has_local_times(step: Step, time: _Time) -> bool:
    if step.kind == "source":
        given = step.options["time"]
        return given is not None and step.type_of(time(given)).form == "local"
    inputs = step.inputs[:1] if step.kind == "join_table" else step.inputs
    return all(_has_local_times(one, time) for one in inputs)
