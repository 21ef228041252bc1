"""Reads a regular CSV file in blocks, which the core splits and writes as JSON.

The types and the rows are those of `CsvRows`, which still makes every decision: it judges samples
of each column, and converts the cells that are not in a standard spelling.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from itertools import islice

from pabal._base.text_lines import LineReader, Place
from pabal._core import CellForm, CsvBlock
from pabal.rows.csv_rows import CsvRows
from pabal.rows.json_values import to_json

_BLOCK_LETTERS = 2 << 20
_FORMS = {
    "int64": CellForm.INTEGER,
    "float64": CellForm.REAL,
    "date": CellForm.DATE,
    "timestamp": CellForm.TIMESTAMP,
    "timestamptz": CellForm.TIMESTAMPTZ,
}


class IrregularFileError(ValueError):
    """A file has to be read row by row, which finds out what to skip and what to report."""


def observe_blocks(table: CsvRows, reader: LineReader) -> None:
    """Make the types fit the whole file, or raise a `ValueError` if it is not regular."""
    columns = list(table.columns.values())
    for block in blocks_of(table, reader):
        samples = [block.samples(at) if c.is_open or not at else [] for at, c in enumerate(columns)]
        table.observe_columns(samples)
        for at, column in enumerate(columns):
            if column.needs_every_cell:
                column.observe(block.column(at))
        for row in table.doubtful_rows(block, samples[0]):
            if not table.is_plain_row([block.cell(row, at) for at in range(len(columns))]):
                raise IrregularFileError("a row is not data")


def blocks_of(table: CsvRows, reader: LineReader) -> Iterator[CsvBlock]:
    """Yield all rows below the header, or raise a `ValueError` if one is not regular."""
    layout = table.layout
    if layout is None or layout.is_spaced or layout.delimiter not in ",;|\t":
        raise IrregularFileError("the delimiter is unusual")
    reader.seek(Place())
    for line in islice(reader.lines(), layout.last_header_line):
        reader.text(line)
    reader.seek(reader.place)
    syntax = layout.delimiter, len(layout.names), layout.quotes_all, table.null_values
    for text in _whole_rows(reader):
        if (block := CsvBlock.split(text, *syntax)) is None:
            raise IrregularFileError("a row has stray quotes, or another number of cells")
        yield block


def _whole_rows(reader: LineReader) -> Iterator[str]:
    """Yield texts that do not end within quotes, unless these stay open for long."""
    parts: list[str] = []
    size = quote_count = 0
    for text in reader.texts():
        parts.append(text)
        size, quote_count = size + len(text), quote_count + text.count('"')
        if size >= _BLOCK_LETTERS * (16 if quote_count % 2 else 1):
            yield "".join(parts)
            parts, size = [], 0
    yield "".join(parts)


def block_writer(table: CsvRows, types: Mapping[str, str]) -> Callable[[CsvBlock], list[bytes]]:
    """Return what writes these columns of a block as JSON objects, or raises a `ValueError`."""
    fields = [
        _field(table, name, kind, f"{',' if at else '{'}{to_json(name)}:")
        for at, (name, kind) in enumerate(types.items())
    ]
    return lambda block: block.json(fields, "}")


def _field(
    table: CsvRows, name: str, kind: str, prefix: str
) -> tuple[int, str, CellForm, Callable[[str], str]]:
    column = table.columns[name]
    write = column.writer(kind)
    form = CellForm.TEXT if kind == "text" else CellForm.NONE
    if kind in _FORMS:
        form = _FORMS.get(column.standard_kind or "", form)
    return list(table.columns).index(name), prefix, form, lambda cell: "".join(write([cell]))
