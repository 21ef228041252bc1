"""The rows of the table, with their goals."""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass
from statistics import median

from benchmarks.report import number, spread

HEADER = ("", "pabal", "compared with", "its figure", "ratio", "goal")


@dataclass(frozen=True)
class Figure:
    """The values of all runs. The goal is for the ratio of the medians, if there is a base."""

    what: str
    values: Sequence[float]
    base: str = ""
    base_values: Sequence[float] = ()
    least: float = -math.inf
    most: float = math.inf

    def cells(self) -> list[str]:
        """Returns a cell for each column of `HEADER`."""
        value = median(self.values) / median(self.base_values or [1])
        bounds = {"≥": self.least, "≤": self.most}
        goal = [f"{sign} {number(bound)}" for sign, bound in bounds.items() if math.isfinite(bound)]
        if not self.least <= value <= self.most:
            goal.append("**missed**")
        base = [self.base, spread(self.base_values), number(value)] if self.base else [""] * 3
        return [self.what, spread(self.values), *base, " ".join(goal)]
