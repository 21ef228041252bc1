"""Recognizes the rows of sums that spreadsheets put among the data."""

import math
import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass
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
    """Return whether the first row with a label has the sums of these columns above it.

    One column is enough, unless it may fit by chance. At the top of a file, the row is compared
    with the rows below it, up to the next with that label.

    Examples
    --------
    >>> rows = [["tea", "1,5"], ["milk", "2"], ["Sum", "3,5"]]
    >>> sums_up(rows, lambda row: row[0] == "Sum", [1])
    True
    """
    total: Cells = []
    sums: dict[tuple[int, Spelling], _Sum] = {}  # Of each column, for either decimal mark.
    for is_labeled, run in groupby(rows, has_label):
        if is_labeled:
            total = next(run)
        while not is_labeled and (some := list(islice(run, _BATCH_ROWS))):
            for place in product(columns, AMOUNTS):
                sums.setdefault(place, _Sum()).add(_figures(some, *place))
        if total and sums:
            fitting = [
                (place[0], above)
                for place, above in sums.items()
                if math.isclose(sum(_figures([total], *place)), above.amount, rel_tol=_ROUNDING)
            ]
            fit_all = {column for column, _ in fitting} == set(columns)
            return fit_all or any(above.is_telling for _, above in fitting)
    return False


@dataclass
class _Sum:
    amount: float = 0
    count: int = 0  # Of the figures that are not zero.

    def add(self, figures: list[float]) -> None:
        self.amount += sum(figures)
        self.count += len(figures) - figures.count(0)

    @property
    def is_telling(self) -> bool:
        """Zeros, a repeated year and the ranks 1, 2 and 3 fit by chance."""
        return self.count > 1 and (self.count, self.amount) != (2, 3)


def _figures(rows: list[Cells], column: int, spelling: Spelling) -> list[float]:
    """Return the cells with digits as numbers; NaN if one is no number in this spelling."""
    cells = filter(DIGIT.search, filter(None, map(itemgetter(column), rows)))
    try:
        return list(map(float, map(spelling.standard, map(str.strip, cells))))
    except ValueError:
        return [math.nan]
