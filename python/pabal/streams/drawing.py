"""A plan as a picture in SVG.

Each part is a panel, in which rows flow from top to bottom through a grid of steps. A dashed line
leads from a step that writes a repartition topic to the step that reads it.
"""

from __future__ import annotations

import html
import itertools
import textwrap
from dataclasses import dataclass

from pabal import _core
from pabal.streams.description import Caption, captions, part_title, summary

_BOX_WIDTH, _BOX_HEIGHT = 196, 50
_CELL_WIDTH, _CELL_HEIGHT = _BOX_WIDTH + 12, _BOX_HEIGHT + 18
_MARGIN, _HEADING, _LINE = 12, 22, 14
_PAGE_WIDTH = 1100
_LETTERS = 29  # That fit into a line of a box.

_TOPIC, _REPARTITION, _STATE, _PLAIN = "#cfe5fa", "#ffe2b8", "#d3efd0", "#ffffff"
_COLORS = {"source": _TOPIC, "sink": _TOPIC, "send": _REPARTITION, "receive": _REPARTITION}
_LEGEND = {"topic": _TOPIC, "repartition topic": _REPARTITION, "step with a store": _STATE}

_Cell = tuple[int, int]  # A row and a column.
_Point = tuple[int, int]


@dataclass
class _Panel:
    """The steps of a part in a grid, and the cells through which lines between them pass."""

    cells: dict[int, _Cell]
    passes: dict[tuple[int, int], list[_Cell]]
    left: int = 0
    top: int = 0

    @property
    def size(self) -> _Point:
        cells = [*self.cells.values(), *itertools.chain(*self.passes.values())]
        rows, columns = (max(numbers) + 1 for numbers in zip(*cells, strict=True))
        return columns * _CELL_WIDTH + _MARGIN, rows * _CELL_HEIGHT + _HEADING - _MARGIN // 2

    def top_of(self, cell: _Cell) -> _Point:
        """Return the middle of the upper edge of a cell's box."""
        row, column = cell
        x = self.left + _MARGIN + column * _CELL_WIDTH + _BOX_WIDTH // 2
        return x, self.top + _HEADING + row * _CELL_HEIGHT


def draw(plan: _core.Plan) -> str:
    """Return the picture. It brings its own background, so it suits dark pages too."""
    nodes, parts, heading = plan.nodes, plan.parts, summary(plan)
    panels = [_panel(part.nodes, nodes) for part in parts]
    legend_top = _MARGIN + len(heading) * (_LINE + 4)
    width, height = _arrange(panels, _links(nodes), legend_top + 2 * _LINE)

    shapes = [f'<rect width="{width}" height="{height}" fill="#ffffff"/>']
    shapes += [_text(_MARGIN, 22 + n * (_LINE + 4), line) for n, line in enumerate(heading)]
    for index, (name, color) in enumerate(_LEGEND.items()):
        x = _MARGIN + index * 160
        shapes += [_rectangle(x, legend_top, 14, 14, color), _text(x + 20, legend_top + 11, name)]
    for index, panel in enumerate(panels):
        shapes.append(_rectangle(panel.left, panel.top, *panel.size, "#f4f6f8"))
        shapes.append(_text(panel.left + _MARGIN, panel.top + 15, part_title(index, parts[index])))

    def top_of(node: int) -> _Point:
        panel = panels[nodes[node].part]
        return panel.top_of(panel.cells[node])

    for source, target in _edges(nodes):
        panel = panels[nodes[target].part]
        between = [panel.top_of(cell) for cell in panel.passes.get((source, target), ())]
        is_dashed = nodes[source].kind == "send" or nodes[source].part != nodes[target].part
        shapes.append(_arrow([top_of(source), *between, top_of(target)], is_dashed))
    for index, caption in enumerate(captions(plan)):
        color = _COLORS.get(nodes[index].kind, _STATE if caption.store else _PLAIN)
        shapes.append(_box(top_of(index), caption, color))
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" '
        f'viewBox="0 0 {width} {height}" style="max-width:100%;height:auto" '
        f'font-family="monospace" font-size="10.5" fill="#1b1f24">{"".join(shapes)}</svg>'
    )


def _edges(nodes: list[_core.PlanNode]) -> list[tuple[int, int]]:
    return [(source, target) for target, node in enumerate(nodes) for source in node.inputs]


def _links(nodes: list[_core.PlanNode]) -> list[tuple[int, int]]:
    """Return the pairs of parts between which rows flow."""
    pairs = [(nodes[source].part, nodes[target].part) for source, target in _edges(nodes)]
    return [(source, target) for source, target in pairs if source != target]


def _panel(members: list[int], nodes: list[_core.PlanNode]) -> _Panel:
    inputs = {
        node: [one for one in nodes[node].inputs if one in members and nodes[one].kind != "send"]
        for node in members
    }
    rows: dict[int, int] = {}
    for node in members:
        rows[node] = max((rows[source] + 1 for source in inputs[node]), default=0)
    panel = _Panel({}, {})
    taken: set[_Cell] = set()

    def take(row: int, least: int) -> _Cell:
        cell = next((row, n) for n in itertools.count(least) if (row, n) not in taken)
        taken.add(cell)
        return cell

    for node in members:
        columns = []
        for source in inputs[node]:
            column = panel.cells[source][1]
            for row in range(rows[source] + 1, rows[node]):
                cell = take(row, column)
                panel.passes.setdefault((source, node), []).append(cell)
                column = cell[1]
            columns.append(column)
        # Each branch starts a new column, so that it has room below it.
        free = [column for column in columns if (rows[node], column) not in taken]
        new_column = max((column + 1 for _, column in taken), default=0)
        panel.cells[node] = take(rows[node], min(free, default=new_column))
    return panel


def _arrange(panels: list[_Panel], links: list[tuple[int, int]], top: int) -> _Point:
    """Place each part below those that it reads, unrelated ones side by side. Returns the size."""
    levels, groups = [0] * len(panels), list(range(len(panels)))
    for source, target in links:
        levels[target] = max(levels[target], levels[source] + 1)
        groups = [groups[source] if group == groups[target] else group for group in groups]
    left, right, bottom = _MARGIN, 520, top
    for group in dict.fromkeys(groups):
        members = sorted((levels[n], n) for n, own in enumerate(groups) if own == group)
        rows = [
            [panels[n] for _, n in row] for _, row in itertools.groupby(members, lambda m: m[0])
        ]
        width = max(sum(panel.size[0] + _MARGIN for panel in row) for row in rows)
        if left > _MARGIN and left + width > max(_PAGE_WIDTH, right):
            left, top = _MARGIN, bottom
        y = top
        for row in rows:
            x = left
            for panel in row:
                panel.left, panel.top = x, y
                x += panel.size[0] + _MARGIN
            y += max(panel.size[1] for panel in row) + 3 * _MARGIN
        left += width + _MARGIN
        right, bottom = max(right, left - _MARGIN), max(bottom, y)
    return right, bottom - 2 * _MARGIN


def _arrow(tops: list[_Point], is_dashed: bool) -> str:
    """Return a line from the first box to the last one, straight through the cells between."""
    path = f"M{tops[0][0]} {tops[0][1]}"
    for (x, y), (next_x, next_y) in itertools.pairwise(tops):
        y += _BOX_HEIGHT
        path += f"V{y}C{x} {y + 16} {next_x} {next_y - 20} {next_x} {next_y - 4}"
    color, dashes = ("#b45f06", ' stroke-dasharray="5 3"') if is_dashed else ("#57606a", "")
    x, y = tops[-1]
    return (
        f'<path d="{path}" fill="none" stroke="{color}"{dashes}/>'
        f'<path d="M{x} {y}l-3.5 -6h7z" fill="{color}"/>'
    )


def _box(top: _Point, caption: Caption, color: str) -> str:
    """Return a step. Text that does not fit shows when the pointer is over it."""
    notes = [f"[{caption.store}]"] if caption.store else []
    lines = _wrapped(caption.title, 3 - len(notes))
    lines += [line for note in notes for line in _wrapped(note, 3 - len(lines))]
    if caption.late_topic:
        notes.append(f"late rows to {caption.late_topic}")
    x, y = top
    first = y + (_BOX_HEIGHT - len(lines) * _LINE) // 2 + 11
    texts = (_text(x, first + n * _LINE, line, "middle") for n, line in enumerate(lines))
    title = html.escape(" ".join([caption.title, *notes]))
    frame = _rectangle(x - _BOX_WIDTH // 2, y, _BOX_WIDTH, _BOX_HEIGHT, color)
    return f"<g><title>{title}</title>{frame}{''.join(texts)}</g>"


def _wrapped(text: str, most: int) -> list[str]:
    lines = textwrap.wrap(text.replace(").", ") ."), _LETTERS)
    lines = [line.replace(") .", ").") for line in lines]
    if len(lines) > most:
        lines[most - 1] = f"{lines[most - 1][: _LETTERS - 1]}…"
    return lines[:most]


def _rectangle(x: int, y: int, width: int, height: int, color: str) -> str:
    place = f'x="{x}" y="{y}" width="{width}" height="{height}"'
    return f'<rect {place} rx="5" fill="{color}" stroke="#afb8c1"/>'


def _text(x: int, y: int, words: str, anchor: str = "start") -> str:
    return f'<text x="{x}" y="{y}" text-anchor="{anchor}">{html.escape(words)}</text>'
