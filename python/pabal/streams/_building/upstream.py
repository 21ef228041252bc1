"""Finds the sources that feed a step of a plan."""

from __future__ import annotations

from pabal import _core
from pabal._base.arguments import text


def sources_by_node(plan: _core.Plan, *, only_awaited: bool = False) -> list[list[str]]:
    """Return for each node the topics whose records can reach it.

    With ``only_awaited``, these are the topics whose time it waits for. A join waits for its table,
    but the steps behind it follow the time of the stream.
    """
    topics = plan.topics
    sources: list[list[str]] = []
    passed_on: list[list[str]] = []
    for node in plan.nodes:
        names = {name for earlier in node.inputs for name in passed_on[earlier]}
        if node.kind == "source" and node.topic is not None:
            names.add(topics[node.topic].name)
        sources.append(sorted(names))
        ends_here = only_awaited and node.kind == "join_table"
        passed_on.append(passed_on[node.inputs[0]] if ends_here else sources[-1])
    return sources


def sources_named(plan: _core.Plan, step: str | None) -> set[str]:
    """Return all sources, or those that feed the source, sink or state with the name ``step``.

    Raises
    ------
    ValueError
        If nothing has this name.
    """
    nodes, topics, stores = plan.nodes, plan.topics, plan.stores
    if step is None:
        return {topic.name for topic in topics if topic.kind == "source"}
    named: dict[str, set[str]] = {}
    for node, sources in zip(nodes, sources_by_node(plan), strict=True):
        for topic in (node.topic, *node.topics):
            if topic is not None and node.kind in ("source", "sink"):
                named.setdefault(topics[topic].name, set()).update(sources)
        if node.store is not None:
            named.setdefault(stores[node.store].name, set()).update(sources)
    if text(step, "step") not in named:
        raise ValueError(
            f"{plan.id} has no source, sink or state {step!r}; it has {', '.join(sorted(named))}"
        )
    return named[step]
