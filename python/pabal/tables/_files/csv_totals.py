"""Recognizes the rows of sums that spreadsheets put among the data."""

from __future__ import annotations

import math
import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from itertools import groupby

from pabal.tables._files.cell_formats import AMOUNTS
from pabal.tables._files.csv_cells import Cells

_TOTAL = re.compile(
    r"(?i)(?:(?:grand |sub-?)?(?:totals?|totale|totaal|totalt)(?: général| general| geral)?"
    r"|sum|summe|summa|suma|somme|gesamt(?:ergebnis|summe)?|razem|итого|合計|合计|总计)\s*:?\s*"
)
_ROUNDING = 0.01  # A report rounds each figure by itself.


def is_total(label: str) -> bool:
    """Return whether a cell has the word with which a row of sums starts."""
    return label[:1].isalpha() and len(label) < 30 and bool(_TOTAL.fullmatch(label))


def sums_up(rows: Iterable[Cells], has_label: Callable[[Cells], bool]) -> bool:
    """Return whether the first row with a label has the sum of a column above it.

    At the top of a file, it is compared with the rows below it, up to the next with that label.

    Examples
    --------
    >>> sums_up([["tea", "1,5"], ["milk", "2"], ["Sum", "3,5"]], lambda row: row[0] == "Sum")
    True
    """
    total: dict[tuple[int, str], float] = {}
    sums: defaultdict[tuple[int, str], float] = defaultdict(float)
    for is_labeled, run in groupby(rows, has_label):
        if is_labeled:
            total = dict(_amounts(next(run)))
        for row in () if is_labeled else run:
            for place, amount in _amounts(row):
                sums[place] += amount
        if total and sums:
            return any(
                math.isclose(total[at], sums[at], rel_tol=_ROUNDING) for at in total.keys() & sums
            )
    return False


def _amounts(row: Cells) -> Iterator[tuple[tuple[int, str], float]]:
    """Yield the numbers of a row by their columns, for each decimal mark that fits them."""
    for column, cell in enumerate(row):
        for spelling in AMOUNTS:
            if text := spelling.standard((cell or "").strip()):
                yield (column, spelling.convention), float(text)
