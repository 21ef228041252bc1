"""Tables of results: pabal, Kafka and their ratio."""

from __future__ import annotations

import statistics
import sys
import time
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field


@dataclass
class Report:
    """Collects results by measurement and server, and prints them as a table."""

    title: str
    figures: dict[str, dict[str, list[float]]] = field(default_factory=dict)
    aims: dict[str, str] = field(default_factory=dict)
    peer: str = "kafka"

    def add(self, what: str, server: str, value: float, aim: str = "") -> None:
        """Adds the result of one run."""
        self.figures.setdefault(what, {}).setdefault(server, []).append(value)
        if aim:
            self.aims[what] = aim

    def print(self) -> None:
        """Prints the title and the table."""
        print(f"\n## {self.title}\n\n{self.table()}")

    def table(self) -> str:
        """Medians with their spread; the ratio is pabal's median divided by the peer's.

        The floor is what the machine needs for the same bytes without a broker.
        """
        columns = [self.peer, "pabal"]
        if any("floor" in servers for servers in self.figures.values()):
            columns.append("floor")
        rows = []
        for what, servers in self.figures.items():
            median = {name: statistics.median(values) for name, values in servers.items()}
            cells = [spread(servers.get(name, ())) for name in columns]
            cells += [ratio(median.get("pabal"), median.get(self.peer)), self.aims.get(what, "")]
            rows.append([what, *cells])
        return table(["", *columns, f"pabal / {self.peer}", "aim"], rows)


def table(header: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    """A table in Markdown."""
    return "\n".join(f"| {' | '.join(row)} |" for row in (header, ["---"] * len(header), *rows))


def number(value: float) -> str:
    """Three significant digits, or all digits before the point."""
    return f"{value:,.0f}" if abs(value) >= 100 else f"{value:.3g}"


def ratio(value: float | None, base: float | None) -> str:
    """The quotient, or a dash if there is none."""
    return number(value / base) if value is not None and base else "-"


def progress(title: str, steps: Collection[str]) -> Iterator[str]:
    """Yields the steps, and announces each on standard error."""
    for index, step in enumerate(steps, 1):
        print(f"{time.strftime('%X')} {title} {index}/{len(steps)}: {step}", file=sys.stderr)
        yield step


def spread(values: Iterable[float]) -> str:
    """Median (least - most)."""
    ordered = sorted(values)
    if not ordered:
        return "-"
    median = statistics.median(ordered)
    if len(ordered) == 1:
        return number(median)
    return f"{number(median)} ({number(ordered[0])} - {number(ordered[-1])})"
