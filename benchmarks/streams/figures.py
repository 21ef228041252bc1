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
    base_is_bound: bool = False  # The base did not finish, so its true figure is lower.

    def cells(self) -> list[str]:
        """Returns a cell for each column of `HEADER`."""
        base_figure = "less than " * self.base_is_bound + spread(self.base_values)
        if not self.values:
            return [self.what, "", self.base, base_figure, "", ""]
        value = median(self.values) / median(self.base_values or [1])
        bounds = {"≥": self.least, "≤": self.most}
        goal = [f"{sign} {number(bound)}" for sign, bound in bounds.items() if math.isfinite(bound)]
        if not self.least <= value <= self.most:
            goal.append("**not shown**" if self.base_is_bound else "**missed**")
        ratio = "more than " * self.base_is_bound + number(value)
        base = [self.base, base_figure, ratio] if self.base else [""] * 3
        return [self.what, spread(self.values), *base, " ".join(goal)]
