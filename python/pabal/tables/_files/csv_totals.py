"""Recognizes the rows of sums that spreadsheets put among the data."""

from __future__ import annotations

import math
import re
from collections.abc import Callable, Iterable
from itertools import groupby, islice, product
from operator import itemgetter

from pabal.tables._files.cell_formats import AMOUNTS, DIGIT, Spelling
from pabal.tables._files.csv_cells import Cells

_TOTAL = re.compile(
    r"(?i)(?:(?:grand |sub-?)?(?:totals?|totale|totaal|totalt)(?: général| general| geral)?"
    r"|sum|summe|summa|suma|somme|gesamt(?:ergebnis|summe)?|razem|итого|合計|合计|总计)\s*:?\s*"
)
_BATCH_ROWS = 1000
_ROUNDING = 0.01  # A report rounds each figure by itself.


def is_total(label: str) -> bool:
    """Return whether a cell has the word with which a row of sums starts."""
    return label[:1].isalpha() and len(label) < 30 and bool(_TOTAL.fullmatch(label))


def sums_up(rows: Iterable[Cells], has_label: Callable[[Cells], bool], columns: list[int]) -> bool:
    """Return whether the first row with a label has the sum of one of these columns above it.

    At the top of a file, it is compared with the rows below it, up to the next with that label.

    Examples
    --------
    >>> rows = [["tea", "1,5"], ["milk", "2"], ["Sum", "3,5"]]
    >>> sums_up(rows, lambda row: row[0] == "Sum", [1])
    True
    """
    total: Cells = []
    sums: dict[tuple[int, Spelling], float] = {}  # Of each column, for either decimal mark.
    for is_labeled, run in groupby(rows, has_label):
        if is_labeled:
            total = next(run)
        while not is_labeled and (some := list(islice(run, _BATCH_ROWS))):
            for at, spelling in product(columns, AMOUNTS):
                sums[at, spelling] = sums.get((at, spelling), 0) + _sum(some, at, spelling)
        if total and sums:
            return any(
                math.isclose(_sum([total], *place), amount, rel_tol=_ROUNDING)
                for place, amount in sums.items()
            )
    return False


def _sum(rows: list[Cells], column: int, spelling: Spelling) -> float:
    """Return the sum of the cells with digits; NaN if one is no number in this spelling."""
    cells = filter(DIGIT.search, filter(None, map(itemgetter(column), rows)))
    try:
        return sum(map(float, map(spelling.standard, map(str.strip, cells))))
    except ValueError:
        return math.nan
