"""Reads a regular CSV file in blocks, which the core splits and writes as JSON.

The types and the rows are those of `CsvRows`, which still makes every decision: it judges samples
of each column, and converts the cells that are not in a standard spelling.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import islice

from pabal._core import CellForm, CellRanges, CsvBlock
from pabal.tables._files.csv_cells import Cells
from pabal.tables._files.csv_rows import CsvFormat, CsvRows
from pabal.tables._files.file_rows import BadRow, BadRowError, written
from pabal.tables._files.text_lines import LineReader, Place
from pabal.tables._rows.json_values import to_json

_BATCH_BYTES = 1 << 20
_MOST_QUOTED_BYTES = 32 << 20
_FORMS = {
    "int64": CellForm.INTEGER,
    "float64": CellForm.REAL,
    "date": CellForm.DATE,
    "timestamp": CellForm.TIMESTAMP,
    "timestamptz": CellForm.TIMESTAMPTZ,
}


class IrregularFileError(ValueError):
    """A file has to be read row by row, which finds out what to skip and what to report."""


def read_csv(
    reader: LineReader, form: CsvFormat, key: Sequence[str] | None
) -> tuple[CsvRows, dict[str, str], Iterator[list[bytes]]]:
    """Check a whole file. Return what is known of it, its types, and its rows as JSON objects."""
    table, texts = CsvRows(reader, form, key), _texts_of_blocks
    try:
        observe_blocks(table, reader)
        if form.types:  # Only these can refuse a cell.
            deque(texts(table, reader, form.types), maxlen=0)
    except ValueError:
        reader.seek(Place())
        table, texts = CsvRows(reader, form, key), _texts_of_rows
        _observe_rows(table, reader)
        if form.types:
            deque(texts(table, reader, form.types), maxlen=0)
    kinds = {name: kind or "text" for name, kind in table.kinds().items()}
    return table, kinds, filter(None, texts(table, reader, kinds))


def _observe_rows(table: CsvRows, reader: LineReader) -> None:
    for batch in _numbered_rows(table, reader):
        table.observe([row for _, row in batch])


def _numbered_rows(table: CsvRows, reader: LineReader) -> Iterator[list[tuple[int, Cells]]]:
    batch, start = [], 0
    for row in table.all_rows(reader):
        batch.append((reader.line, row))
        if reader.place.position - start > _BATCH_BYTES:
            yield batch
            batch, start = [], reader.place.position
    if batch:
        yield batch


def _texts_of_rows(
    table: CsvRows, reader: LineReader, types: Mapping[str, str]
) -> Iterator[list[bytes]]:
    for batch in _numbered_rows(table, reader):
        bad: list[BadRow] = []
        [texts] = written([table.writer(types)], batch, bad)
        if bad:
            raise BadRowError(bad[0])
        yield texts


def observe_blocks(table: CsvRows, reader: LineReader) -> None:
    """Make the types fit the whole file, or raise a `ValueError` if it is not regular."""
    columns = list(table.columns.values())
    ranges = [CellRanges() for _ in columns]
    typed = table.layout.typed if table.layout else ()
    # A few rows show most columns of text, whose other cells then need no look.
    for block in blocks_of(table, reader, starts_small=True):
        samples = [
            block.samples(at, ranges[at]) if column.is_open or (at == 0 and 0 in typed) else []
            for at, column in enumerate(columns)
        ]
        table.observe_columns(samples)
        for at, column in enumerate(columns):
            if column.needs_every_cell:
                column.observe(block.column(at))
        for row in table.doubtful_rows(block, samples[0]):
            if not table.is_plain_row([block.cell(row, at) for at in range(len(columns))]):
                raise IrregularFileError("a row is not data")


def blocks_of(
    table: CsvRows, reader: LineReader, *, starts_small: bool = False
) -> Iterator[CsvBlock]:
    """Yield all rows below the header, or raise a `ValueError` if one is not regular."""
    layout = table.layout
    if layout is None or layout.is_spaced or layout.delimiter not in ",;|\t":
        raise IrregularFileError("the delimiter is unusual")
    reader.seek(Place())
    for line in islice(reader.lines(), layout.last_header_line):
        reader.text(line)
    reader.seek(reader.place)
    syntax = layout.delimiter, len(layout.names), layout.quotes_all, table.null_values
    for text in _whole_rows(reader.texts(starts_small=starts_small)):
        if (block := CsvBlock.split(text, *syntax)) is None:
            raise IrregularFileError("a row has stray quotes, or another number of cells")
        yield block


def _whole_rows(texts: Iterator[bytes]) -> Iterator[bytes]:
    """Yield texts that do not end within quotes."""
    rest = b""
    for lines in texts:
        end = len(text := rest + lines)
        quote_count = text.count(b'"') if b'"' in text else 0
        while quote_count % 2:
            start = text.rfind(b"\n", 0, text.rfind(b'"', 0, end)) + 1
            quote_count, end = quote_count - text.count(b'"', start, end), start
        yield text[:end]
        if len(rest := text[end:]) > _MOST_QUOTED_BYTES:
            break
    if rest:
        raise IrregularFileError("a quote stays open")


def _texts_of_blocks(
    table: CsvRows, reader: LineReader, types: Mapping[str, str]
) -> Iterator[list[bytes]]:
    fields = [
        _field(table, name, kind, f"{',' if at else '{'}{to_json(name)}:")
        for at, (name, kind) in enumerate(types.items())
    ]
    for block in blocks_of(table, reader):
        yield block.json(fields, "}")


def _field(
    table: CsvRows, name: str, kind: str, prefix: str
) -> tuple[int, str, CellForm, Callable[[str], str]]:
    column = table.columns[name]
    write = column.writer(kind)
    form = CellForm.TEXT if kind == "text" else CellForm.NONE
    if kind in _FORMS:
        form = _FORMS.get(column.standard_kind or "", form)
    return list(table.columns).index(name), prefix, form, lambda cell: "".join(write([cell]))
