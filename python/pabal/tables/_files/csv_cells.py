"""Splits the rows of a CSV file into cells."""

import csv
import re
from collections.abc import Iterable, Iterator

from pabal.tables._files.text_lines import UnreadableText

__all__ = ["Cells", "OpenQuote", "Splitter", "is_blank"]

Cells = list[str | None]  # None is an empty cell, and "" one that is written as two quotes.

_QUOTED = re.compile(r'([^"]*(?:""[^"]*)*)("?)')
_FORMULA = re.compile(r'="([^"]*)"')  # It keeps a spreadsheet from dropping leading zeros.


class OpenQuote(UnreadableText):
    """A quoted cell does not end."""


class Splitter:
    """Splits rows. Unlike the module csv, it tells null from empty text, and bounds a row's size.

    Examples
    --------
    >>> Splitter(";").cells('1;;"";"a\\n', iter(['b";="007"\\n']))
    ['1', None, '', 'a\\nb', '007']
    """

    def __init__(self, delimiter: str, max_row_size: int = 1 << 30) -> None:
        self._delimiter = delimiter
        self._max_row_size = max_row_size
        self._dialect = csv.reader((), delimiter=delimiter, strict=True).dialect

    def cells(self, line: str, following: Iterator[str]) -> Cells:
        """Return the cells of the row that starts with a line, or raise a `ValueError`."""
        if '"' not in line:
            return [cell or None for cell in line.rstrip("\r\n").split(self._delimiter)]
        if '""' not in line and ' "' not in line and '="' not in line:
            try:  # The module csv is faster, and agrees on such a row if it has one line.
                return [cell or None for cell in next(csv.reader([line], self._dialect))]
            except csv.Error:
                pass
        return [
            formula[1]
            if cell and cell[0] == "=" and (formula := _FORMULA.fullmatch(cell))
            else cell
            for cell in self._quoted_cells(line, following)
        ]

    def _quoted_cells(self, line: str, following: Iterator[str]) -> Iterator[str | None]:
        start, size = 0, len(line)
        while True:
            end = line.find(self._delimiter, start)
            cell = line[start:end] if end >= 0 else line[start:].rstrip("\r\n")
            if cell.lstrip(" ").startswith('"'):
                start, parts = line.index('"', start) + 1, []
                while (match := _QUOTED.match(line, start)) and not match[2]:
                    parts.append(match[1])
                    line, start = next(following, ""), 0
                    size += len(line)
                    if not line or size > self._max_row_size:
                        raise OpenQuote("a quote is not closed")
                assert match
                end = line.find(self._delimiter, match.end())
                if line[match.end() : end if end >= 0 else None].strip():
                    raise ValueError("text follows a closing quote: write a quote in a cell twice")
                yield "".join([*parts, match[1]]).replace('""', '"')
            else:
                yield cell or None
            if end < 0:
                return
            start = end + 1


def is_blank(cells: Iterable[str | None]) -> bool:
    """Return whether cells have only spaces, or the padding with which old programs end a file."""
    return not "".join(filter(None, cells)).strip(" \t\0\x1a\N{NO-BREAK SPACE}")
