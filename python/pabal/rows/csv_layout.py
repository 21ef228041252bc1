"""Splits the lines of a CSV file into cells, and finds its delimiter and header."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass

from pabal.rows.cell_types import is_value
from pabal.text_lines import UnreadableText

__all__ = ["Cells", "Layout", "OpenQuote", "Splitter", "is_blank", "layout_of"]

Cells = list[str | None]  # None is an empty cell, and "" one that is written as two quotes.

MAX_COLUMNS = 1000
_DELIMITERS = "\t;|,"  # Of two that fit equally well, the first is rarer within cells.
_QUOTED = re.compile(r'([^"]*(?:""[^"]*)*)("?)')
_YEAR = re.compile(r"(19|20)\d\d")


class OpenQuote(UnreadableText):
    """A quoted cell does not end."""


class Splitter:
    """Splits rows. Unlike the module csv, it tells null from empty text, and bounds a row's size.

    Examples
    --------
    >>> Splitter(";").cells('1;;"";"a\\n', iter(['b"\\n']))
    ['1', None, '', 'a\\nb']
    """

    def __init__(self, delimiter: str, max_row_size: int = 1 << 30) -> None:
        self._delimiter = delimiter
        self._max_row_size = max_row_size

    def cells(self, line: str, following: Iterator[str]) -> Cells:
        """Return the cells of the row that starts with a line, or raise a `ValueError`."""
        if '"' not in line:
            return [cell or None for cell in line.rstrip("\r\n").split(self._delimiter)]
        cells: Cells = []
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
                cells.append("".join([*parts, match[1]]).replace('""', '"'))
            else:
                cells.append(cell or None)
            if end < 0:
                return cells
            start = end + 1


@dataclass(frozen=True)
class Layout:
    """How a file is laid out."""

    delimiter: str
    names: list[str]
    header: list[str]  # The names as the file has them, up to the last one.
    last_header_line: int  # The rows start after it.
    quotes_all: bool  # Then two quotes are an empty cell.
    is_spaced: bool  # Whether a space follows each delimiter.
    notes: list[str]


@dataclass(frozen=True)
class _Row:
    first_line: int
    last_line: int
    cells: list[str]

    @property
    def filled(self) -> list[str]:
        return [cell for cell in self.cells if cell]

    @property
    def width(self) -> int:
        """The number of cells up to the last one that is not empty."""
        return max(number for number, cell in enumerate(self.cells, 1) if cell)

    @property
    def values(self) -> list[int]:
        """The indexes of the cells that are unlikely to be names."""
        cells = enumerate(self.cells[:MAX_COLUMNS])
        return [index for index, cell in cells if is_value(cell) and not _YEAR.fullmatch(cell)]


def is_blank(cells: Iterable[str | None]) -> bool:
    """Return whether cells have only spaces, or the mark with which DOS ends a file."""
    return not "".join(filter(None, cells)).strip(" \t\x1a\N{NO-BREAK SPACE}")


def layout_of(
    lines: Sequence[str],
    delimiter: str | None = None,
    header_line: int | None = None,
    columns: Sequence[str] = (),
) -> Layout | None:
    """Return the layout of a file that starts with these lines; None if they are empty.

    Examples
    --------
    >>> layout = layout_of(["Prices;;\\n", "item;price;\\n", "tea;1,5;\\n"])
    >>> layout.delimiter, layout.names, layout.notes
    (';', ['item', 'price'], ['the header is line 2; the text above it is skipped'])
    """
    skipped = (header_line or 1) - 1
    if lines and (hint := re.match(r'(?i)"?sep=(.)"?[,;\t]*\s*$', lines[0])):
        delimiter, skipped = delimiter or hint[1], max(skipped, 1)
    if lines and "\0" in lines[0]:
        raise UnreadableText("the file is not text, or its encoding has to be named")
    samples = {one: _rows(lines, skipped, one) for one in delimiter or _DELIMITERS}
    if not delimiter:
        delimiter = max(samples, key=lambda one: _fitness(samples[one]))
        delimiter = delimiter if any(_fitness(samples[delimiter])) else ","
    if not (rows := samples[delimiter]):
        if not is_blank(line.strip(f'{delimiter}"\r\n') for line in lines[skipped:]):
            raise UnreadableText(f"line {skipped + 1}: the quotes of the header do not match")
        return None
    if columns and not header_line:
        return Layout(delimiter, list(columns), list(columns), skipped, False, False, [])
    index = 0 if header_line else _header_index(rows)
    header, notes = rows[index], []
    if index:
        notes.append(f"the header is line {header.first_line}; the text above it is skipped")
    # A column without a name counts if the header has a cell for it, and a row has a value in it.
    width = max(row.width for row in rows[index:] if row.width <= len(header.cells))
    if width > MAX_COLUMNS:
        raise UnreadableText(f"line {header.first_line}: more than {MAX_COLUMNS} columns")
    names = list(columns) or _distinct(header.cells[:width], notes)
    text, given = lines[header.first_line - 1], header.cells[: header.width]
    quotes_all = text.count('"') >= 2 * header.width
    is_spaced = 0 < text.count(f"{delimiter} ") == text.count(delimiter)
    return Layout(delimiter, names, given, header.last_line, quotes_all, is_spaced, notes)


def _rows(lines: Sequence[str], skipped: int, delimiter: str) -> list[_Row]:
    """Return the rows that are neither empty nor malformed."""
    rows, splitter, rest = [], Splitter(delimiter), list(reversed(lines[skipped:]))
    following = iter(lambda: rest.pop() if rest else "", "")
    for line in following:
        first = len(lines) - len(rest)
        with suppress(ValueError):
            if not is_blank(cells := splitter.cells(line, following)):
                stripped = [(cell or "").strip() for cell in cells]
                rows += [_Row(first, len(lines) - len(rest), stripped)] if any(stripped) else []
    return rows


def _usual(numbers: Iterable[int]) -> int:
    counts = Counter(numbers)
    return max(counts, key=lambda number: (counts[number], number))


def _fitness(rows: Sequence[_Row]) -> tuple[int, int]:
    """Return how many rows a delimiter splits, and how many of them into equally many cells."""
    split = [row for row in rows if len(row.cells) > 1]
    if not split:
        return 0, 0
    after = len(rows) - rows.index(split[0])
    if split[0] is not rows[0] and (len(split) == 1 or 2 * len(split) <= after):
        return 0, 0  # A single column, with this character in a few cells.
    return len(split), max(Counter(len(row.cells) for row in split).values())


def _header_index(rows: Sequence[_Row]) -> int:
    wide = [row for row in rows if len(row.filled) > 1]
    if not wide or not any(_fitness(rows)):
        wide = list(rows)
    filled, length = _usual(len(row.filled) for row in wide), _usual(len(r.cells) for r in wide)

    def is_title(row: _Row) -> bool:
        if len(row.filled) >= filled or (not row.cells[0] and len(row.filled) == filled - 1):
            return False
        is_sparse = len(row.cells) < length or 2 * len(row.filled) <= filled
        return is_sparse or bool(row.values) or row.filled[0].endswith(":")

    index = next(index for index, row in enumerate(rows) if not is_title(row))
    header, *below = rows[index : index + 2]
    if header.values and all(row.values == header.values for row in below):
        raise UnreadableText(
            f"line {header.first_line} has values such as {header.cells[header.values[0]]!r} where "
            "the names of the columns are expected: set columns, header_line or delimiter"
        )
    return index


def _distinct(cells: Sequence[str], notes: list[str]) -> list[str]:
    """Return names that differ even for a database that ignores case."""
    names, given = [], {cell.casefold() for cell in cells}
    used: set[str] = set()
    for number, cell in enumerate(cells, 1):
        name = cell
        if not cell or cell.casefold() in used:
            name = f"{cell or 'column'}_{number}"
            while name.casefold() in given:
                name += "_"
            notes.append(f"column {number} has no name of its own, and is called {name}")
        used.add(name.casefold())
        names.append(name)
    return names
