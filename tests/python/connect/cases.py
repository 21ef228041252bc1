"""Parameters of tests, of which some run only in ``make check-exhaustive``."""

from collections.abc import Collection

import pytest


def exhaustive(*values: object) -> object:
    return pytest.param(*values, marks=pytest.mark.exhaustive)


def all_pairs(firsts: Collection[object], seconds: Collection[object]) -> list[object]:
    """Returns all pairs. As few as have each value are left without the marker `exhaustive`."""
    count = max(len(firsts), len(seconds))
    diagonal = {(step % len(firsts), step % len(seconds)) for step in range(count)}
    return [
        (first, second) if (row, column) in diagonal else exhaustive(first, second)
        for row, first in enumerate(firsts)
        for column, second in enumerate(seconds)
    ]
