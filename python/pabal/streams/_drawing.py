"""A plan as a flowchart in Mermaid, which JupyterLab lays out and draws.

Each part is a panel. A dashed line leads from a step that writes a repartition topic to the step
that reads it.
"""

from __future__ import annotations

import re

from pabal import _core
from pabal.streams._description import captions, part_title

_COLORS = {"topic": "#cfe5fa", "repartition": "#ffe2b8", "store": "#d3efd0", "step": "#ffffff"}
_CLASSES = {"source": "topic", "sink": "topic", "send": "repartition", "receive": "repartition"}


def draw(plan: _core.Plan) -> str:
    """Return the text of the flowchart."""
    nodes, texts = plan.nodes, captions(plan)
    lines = ["flowchart TD"]
    for index, part in enumerate(plan.parts):
        lines.append(f'subgraph part{index}["{part_title(index, part)}"]')
        for node in part.nodes:
            title, store, late = texts[node]
            words = filter(None, (title, store and f"[{store}]", late and f"late rows to {late}"))
            look = _CLASSES.get(nodes[node].kind, "store" if store else "step")
            lines.append(f'  n{node}["{"<br>".join(map(_escaped, words))}"]:::{look}')
        lines.append("end")
    for target, step in enumerate(nodes):
        for source in step.inputs:
            is_dashed = nodes[source].kind == "send" or nodes[source].part != step.part
            lines.append(f"n{source} {'-.->' if is_dashed else '-->'} n{target}")
    lines += [f"classDef {name} fill:{color},color:#1b1f24" for name, color in _COLORS.items()]
    return "\n".join(lines)


def _escaped(text: str) -> str:
    """Mermaid reads HTML and Markdown in a label, but not in a character's code."""
    return re.sub(r"[^\w (),.=-]|\b_|_\b", lambda found: f"#{ord(found[0])};", text)
