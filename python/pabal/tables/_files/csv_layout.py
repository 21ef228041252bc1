"""Finds the delimiter and the header of a CSV file from its first lines."""

import re
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from functools import cache, cached_property, partial
from itertools import groupby, pairwise

from pabal._rows.layout import MAX_COLUMNS
from pabal.tables._files.cell_formats import looks_like
from pabal.tables._files.csv_cells import Splitter, is_blank
from pabal.tables._files.csv_totals import is_total
from pabal.tables._files.json_documents import opens_document
from pabal.tables._files.text_lines import UnreadableText

__all__ = ["Layout", "layout_of"]

_DELIMITERS = "\t;|,"  # Of two that fit equally well, the first is rarer within cells.
_JUDGED_ROWS = 40  # So many show which columns have numbers or dates.
_YEAR = re.compile(r"(19|20)\d\d")
_UNSIGNED_EXPONENT = re.compile(r"\d[eE]\d")  # As in 1.0E7.
_NO_VALUE = re.compile(r"(?i)n/?a|nan|null|none|#.*|\W*|\\N")
_OTHER_FORMATS = {
    r"(?i)\s*<(\?xml|!doctype|html|table)\b": "HTML or XML: save it as CSV",
    r'\s*\[?\s*\{\s*"[^"]*"\s*:': "JSON, not CSV",
    r"%PDF-|.*[\0-\x08]": "not text, or its encoding has to be named",
}


@dataclass(frozen=True)
class Layout:
    """How a file is laid out. Columns are given by their indexes."""

    delimiter: str
    names: list[str]
    header: list[str]  # The names as the file has them, up to the last one.
    last_header_line: int  # The rows start after it.
    typed: list[int]  # The columns that mostly have numbers, dates or truth values.
    required: list[int]  # Those that all ordinary rows fill.
    quotes_all: bool = False  # Then two quotes are an empty cell.
    is_spaced: bool = False  # Whether a space follows each delimiter.
    unnamed: list[str] = field(default_factory=list)  # These count only if they have a value.
    notes: list[str] = field(default_factory=list)


@dataclass(frozen=True)
class _Row:
    first_line: int
    last_line: int
    cells: list[str]
    is_spaced: bool = False  # Whether a space follows each delimiter.
    is_malformed: bool = False

    @cached_property
    def filled(self) -> list[str]:
        return [cell for cell in self.cells if cell]

    @cached_property
    def width(self) -> int:
        """The number of cells up to the last one that is not empty."""
        return max(number for number, cell in enumerate(self.cells, 1) if cell)

    @cached_property
    def values(self) -> dict[int, str]:
        """The families of the cells that are not text, without `codes`."""
        cells = enumerate(self.cells[:MAX_COLUMNS])
        families = {index: family for index, cell in cells if (family := looks_like(cell))}
        return {index: family for index, family in families.items() if index not in self.codes}

    @cached_property
    def codes(self) -> set[int]:
        """The indexes of numbers such as ``1.0E7``, which may as well be names."""
        cells = enumerate(self.cells[:MAX_COLUMNS])
        return {at for at, cell in cells if _UNSIGNED_EXPONENT.search(cell) and looks_like(cell)}

    @property
    def line_count(self) -> int:
        return self.last_line - self.first_line + 1

    def cell(self, index: int) -> str:
        return self.cells[index] if index < len(self.cells) else ""

    def follows(self, other: _Row) -> bool:
        return self.first_line == other.last_line + 1


def layout_of(
    lines: Sequence[str],
    delimiter: str | None = None,
    header_line: int | None = None,
    columns: Sequence[str] = (),
) -> Layout | None:
    """Return the layout of a file that starts with these lines; None if they are empty.

    Examples
    --------
    >>> layout = layout_of(["Prices;\\n", "item;price\\n", "tea;1,5\\n"])
    >>> layout.delimiter, layout.names, layout.last_header_line
    (';', ['item', 'price'], 2)
    """
    skipped, notes = (header_line or 1) - 1, list[str]()
    if lines and (hint := re.match(r'(?i)"?sep=(.)"?[,;\t]*\s*$', lines[0])):
        delimiter, skipped = delimiter or hint[1], max(skipped, 1)
    for pattern, what in _OTHER_FORMATS.items():
        if lines and re.match(pattern, lines[0][:200]):
            raise UnreadableText(f"the file is {what}")
    if lines and opens_document(lines[0]):
        raise UnreadableText("the file is JSON, not CSV")
    has_header = bool(header_line) or not columns
    split = cache(partial(_rows, lines, skipped))
    starts_table = bool(header_line) or not has_header
    delimiter = delimiter or _delimiter("".join(lines), split, starts_table, notes)
    if not (rows := split(delimiter)):
        if header_line and lines:
            raise UnreadableText(f"header_line is {header_line}, but the file ends before a header")
        return None
    if not has_header:
        return Layout(delimiter, list(columns), list(columns), skipped, *_usage(rows))
    index = 0 if header_line else _header_index(rows)
    header = rows[index]
    if header.is_malformed:
        raise UnreadableText(f"line {header.first_line}: the quotes of the header do not match")
    if header.width > MAX_COLUMNS:
        raise UnreadableText(f"line {header.first_line}: more than {MAX_COLUMNS} columns")
    if index:
        notes.append(
            f"the header is line {header.first_line}; the text from {rows[0].filled[0][:30]!r} to "
            "there is skipped: set header_line if that is wrong"
        )
    elif not header_line and _may_be_title(*rows[:3]):
        raise _unclear(header, rows[1])
    if header.width == 1 and (shared := _shared_separators(rows[index:])):
        notes.append(f"has only one column, although each row has {shared[0]!r}")
    cells = [re.sub(r"\s*[\r\n]\s*", " ", cell) for cell in header.cells[:MAX_COLUMNS]]
    names, text = list(columns) or _distinct(cells, notes), lines[header.first_line - 1]
    return Layout(
        delimiter,
        names,
        header.cells[: header.width],
        header.last_line,
        *_usage(rows[index + 1 :]),
        quotes_all=text.count('"') >= 2 * header.width,
        is_spaced=header.is_spaced,
        unnamed=[] if columns else [names[at] for at, cell in enumerate(cells) if not cell],
        notes=notes,
    )


def _rows(lines: Sequence[str], skipped: int, delimiter: str) -> list[_Row]:
    """Return the rows that are not empty. A malformed one is its first line, as one cell."""
    rows, splitter, end = [], Splitter(delimiter), skipped

    def take() -> str:
        nonlocal end
        end += 1
        return lines[end - 1] if end <= len(lines) else ""

    while line := take():
        number = end
        try:
            cells = splitter.cells(line, iter(take, ""))
        except ValueError:
            end = number
            rows.append(_Row(number, number, [line.strip()], is_malformed=True))
        else:
            stripped = [(cell or "").strip().lstrip("\N{BYTE ORDER MARK}") for cell in cells]
            is_spaced = 0 < line.count(f"{delimiter} ") == line.count(delimiter)
            rows += [] if is_blank(stripped) else [_Row(number, end, stripped, is_spaced)]
    return rows


def _usual(numbers: Iterable[int]) -> int:
    counts = Counter(numbers)
    return max(counts, key=lambda number: (counts[number], number))


def _delimiter(
    text: str, split: Callable[[str], list[_Row]], starts_table: bool, notes: list[str]
) -> str:
    scores = {one: _fitness(split(one) if one in text else [], starts_table) for one in _DELIMITERS}
    top = max(scores.values())
    rivals = [one for one in _DELIMITERS if scores[one] == top]
    # A spreadsheet whose delimiter is the semicolon does not quote the commas of a single column.
    has_one_name = rivals == [","] and len(split(",")[0].cells) == 1
    if not any(top) or (has_one_name and all(row.values for row in split(";")[1:_JUDGED_ROWS])):
        unused = (one for one in ",;\t|" if all(len(row.cells) == 1 for row in split(one)))
        return next(unused, ",")
    if len(rivals) == 1:
        return rivals[0]
    best = max(
        rivals,
        key=lambda one: sum(len(r.cells[i]) for r in split(one)[:_JUDGED_ROWS] for i in r.values),
    )
    other = next(one for one in rivals if one != best)
    notes.append(f"is split at {best!r}, though {other!r} fits too: set delimiter if that is wrong")
    return best


def _fitness(rows: Sequence[_Row], starts_table: bool = False) -> tuple[int, int]:
    """Return how many lines in sequence a delimiter splits, and how many it splits alike."""
    split = [row for row in rows if len(row.cells) > 1]
    if not split:
        return 0, 0
    after = len(rows) - rows.index(split[0])
    if split[0] is not rows[0] and (starts_table or len(split) == 1 or 2 * len(split) <= after):
        return 0, 0  # A single column, with this character in a few cells.
    runs = groupby((row for row in rows if not row.is_malformed), lambda row: len(row.cells) > 1)
    longest = max(sum(row.line_count for row in run) for is_split, run in runs if is_split)
    return longest, max(Counter(len(r.cells) for r in split for _ in range(r.line_count)).values())


def _shared_separators(rows: Sequence[_Row]) -> list[str]:
    candidates = (*_DELIMITERS, ":", "^", "~", " ") if len(rows) > 1 else ()
    return [one for one in candidates if all(one in row.cells[0] for row in rows)]


def _usage(rows: Sequence[_Row]) -> tuple[list[int], list[int]]:
    """Return the columns that are typed, and those that are required."""
    rows = [row for row in rows[:_JUDGED_ROWS] if not is_total(row.filled[0])]
    filled = Counter(index for row in rows for index, cell in enumerate(row.cells) if cell)
    values = Counter(index for row in rows for index in row.values)
    typed = sorted(index for index, count in values.items() if 2 * count >= filled[index])
    # A total without a label has values too, but lacks the first cell.
    first = next((index for index in sorted(filled) if 2 * filled[index] > len(rows)), 0)
    ordinary = [row for row in rows if row.values and row.cell(first)] or rows
    return typed, [index for index in sorted(filled) if all(row.cell(index) for row in ordinary)]


def _header_index(rows: Sequence[_Row]) -> int:
    """Return the header's index, or raise `UnreadableText` if the rows leave it open."""
    index = _first_full_row(rows)
    index += _later_header(rows[index:])
    header, *below = rows[index : index + 2]
    is_proven = any(_heads(header, row) for row in below)
    values = [header.cells[at] for at in header.values]
    are_years = all(map(_YEAR.fullmatch, values))
    doubts = [header.cells[at] for row in rows[index + 1 :] for at in header.codes & row.codes]
    if not is_proven and values and (below or not are_years):
        if not _has_unlike_cells_below(header, rows[index + 1 :]):
            raise UnreadableText(
                f"line {header.first_line} has values such as {values[0]!r} where the names of the "
                "columns are expected: set columns, header_line or delimiter"
            )
        doubts += [] if are_years else values
    if doubts:
        raise UnreadableText(
            f"line {header.first_line} may be the header or a row, since it has {doubts[0]!r}: set "
            f"header_line={header.first_line} if it is the header, or else columns"
        )
    if index and not is_proven and header.follows(above := rows[index - 1]):
        # The rows may have more cells than the real header, or be single ones such as Smith, Ann.
        is_remark = above.filled[0].startswith("#") or above.filled[0].endswith(":")
        is_full = len(above.filled) == len(above.cells)
        if is_full and not is_remark and (len(above.cells) > 1 or header.is_spaced):
            raise _unclear(rows[0], header)
    return index


def _may_be_title(first: _Row, *below: _Row) -> bool:
    """Return whether an empty row parts a row from a table that has no values in its first row."""
    if len(below) < 2:
        return False
    return not (below[0].values or below[0].follows(first)) and below[1].follows(below[0])


def _unclear(first: _Row, second: _Row) -> UnreadableText:
    return UnreadableText(
        f"line {first.first_line} or line {second.first_line} may be the header: set header_line, "
        "and for other names than it has also columns"
    )


def _heads(header: _Row, row: _Row) -> bool:
    """Return whether a row has a value below a cell that is of another kind, and thus a name."""
    return any(
        header.values.get(index) != family
        or (_YEAR.fullmatch(header.cells[index]) and not _YEAR.fullmatch(row.cells[index]))
        for index, family in row.values.items()
        if header.cell(index)
    )


def _has_unlike_cells_below(header: _Row, rows: Sequence[_Row]) -> bool:
    """Return whether the values in a row are names, since no cell below one is of its kind."""

    def kind(row: _Row, index: int) -> str | None:
        is_year = _YEAR.fullmatch(header.cells[index]) and _YEAR.fullmatch(row.cells[index])
        return "year" if is_year else row.values.get(index)

    are_alike = [
        kind(row, index) == kind(header, index)
        for index in header.values
        for row in rows
        if not _NO_VALUE.fullmatch(row.cell(index))
    ]
    return bool(are_alike) and not any(are_alike)


def _first_full_row(rows: Sequence[_Row]) -> int:
    """Return the index of the first row that is not too short or too sparse for a header."""
    # A list of facts, each a label and a value, may be longer than the table below it.
    if index := next((at for at, row in enumerate(rows[:-1]) if len(row.filled) > 2), 0):
        above, row, below = rows[index - 1 : index + 2]
        if not (row.values or row.follows(above)) and _heads(row, below):
            return index
    wide = [row for row in rows if len(row.filled) > 1]
    if not wide or not any(_fitness(rows)):
        wide = list(rows)
    filled, length = _usual(len(row.filled) for row in wide), _usual(len(r.cells) for r in wide)

    def is_title(row: _Row) -> bool:
        if row.filled[0].endswith(":") and len(row.filled) == 2 and row.values:
            return True
        if len(row.filled) >= filled or (not row.cells[0] and len(row.filled) == filled - 1):
            return False
        is_sparse = len(row.cells) < length or 2 * len(row.filled) <= filled
        return is_sparse or bool(row.values) or row.filled[0].endswith(":")

    return next((index for index, row in enumerate(rows) if not is_title(row)), 0)


def _later_header(rows: Sequence[_Row]) -> int:
    """Return the index of a row that has the names of the typed columns, below a title as wide."""
    typed, first = _usage(rows[1:])[0], rows[0]
    for index, (row, below) in enumerate(pairwise(rows[:_JUDGED_ROWS]) if typed else ()):
        names = {row.cell(at) for at in typed if at not in row.values}
        are_names = len(names) == len(typed) and not any(map(_NO_VALUE.fullmatch, names))
        if row.values.keys() >= set(typed) or (not index and below.values.keys() >= set(typed)):
            break  # The data has begun.
        if not (index and are_names and below.values and len(set(row.filled)) == len(row.filled)):
            continue
        is_apart = not row.follows(rows[index - 1]) and below.follows(row)
        if is_apart or all(len(above.filled) < len(row.filled) for above in rows[:index]):
            return index
        if len(typed) > 1 and len(row.filled) == len(first.filled):
            raise _unclear(first, row)
    return 0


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
            notes += [f"column {number} repeats a name, and is called {name}"] if cell else []
        used.add(name.casefold())
        names.append(name)
    return names
