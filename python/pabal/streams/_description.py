"""A plan as text."""

from __future__ import annotations

from typing import NamedTuple

from pabal import _core
from pabal._base.plurals import counted

LATENCY = "Each repartition adds one commit interval to the latency."


class Caption(NamedTuple):
    """What the text and the picture of a plan say about one step."""

    title: str
    store: str  # Empty if the step has no state.
    late_topic: str


def captions(plan: _core.Plan) -> list[Caption]:
    """Return the caption of each node."""
    topics, stores = plan.topics, plan.stores

    def topic(index: int | None) -> str:
        return "" if index is None else topics[index].name

    return [
        Caption(
            node.label if node.written is not None else _added_title(node, topic(node.topic)),
            "" if node.store is None else stores[node.store].name,
            topic(node.late_topic),
        )
        for node in plan.nodes
    ]


def _added_title(node: _core.PlanNode, topic: str) -> str:
    """Return the title of a step that the planner added. Its label is that of a later step."""
    key = ", ".join(field.name for field in node.shape.key)
    titles = {
        "with_key": f"with_key({key})",
        "order": "order by time",
        "to_stream": "without deletions",
        "retract": "old and new rows",
        "subscribe": "subscribe by foreign key",
        "answer": "answer subscriptions",
    }
    return titles.get(node.kind, f"{node.kind}({topic})")


def summary(plan: _core.Plan) -> list[str]:
    """Return the lines above the steps."""
    topics = plan.topics
    repartitions = [topic for topic in topics if topic.kind == "repartition"]
    parts, stores = counted(len(plan.parts), "part"), counted(len(plan.stores), "store")
    lines = [f"{plan.id}: {parts}, {counted(len(repartitions), 'repartition topic')}, {stores}"]
    if repartitions:
        lines.append(LATENCY)
    if plan.dead_letters is not None:
        lines.append(f"Records that fail or are late go to {topics[plan.dead_letters].name}.")
    return lines


def part_title(index: int, part: _core.PlanPart) -> str:
    """Return the heading of a part."""
    return f"part {index}, everywhere" if part.is_global else f"part {index}"


def describe(plan: _core.Plan) -> str:
    """Return a line for each step. It lists its inputs unless it reads the line above."""
    nodes, texts = plan.nodes, captions(plan)
    numbers = {node: n for n, node in enumerate(node for part in plan.parts for node in part.nodes)}
    lines = summary(plan)
    for index, part in enumerate(plan.parts):
        lines.append(part_title(index, part))
        for node in part.nodes:
            title, store, late_topic = texts[node]
            inputs = [] if nodes[node].kind == "receive" else nodes[node].inputs
            reads = [numbers[source] for source in inputs]
            words = [f"{numbers[node]:4}", title]
            if reads and reads != [numbers[node] - 1]:
                words.append(f"<- {', '.join(map(str, reads))}")
            if store:
                words.append(f"[store {store}]")
            if late_topic:
                words.append(f"[late rows to {late_topic}]")
            lines.append("  ".join(words))
    return "\n".join(lines)
