"""Reads a regular CSV file in blocks, which the core splits and writes as JSON.

The types and the rows are those of `CsvRows`, which still makes every decision: it judges samples
of each column, and converts the cells that are not in a standard spelling.
"""

from collections import deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from itertools import islice

from pabal._core import CellForm, CsvBlock
from pabal._rows.json_values import to_json
from pabal.tables._files.csv_cells import Cells
from pabal.tables._files.csv_rows import CsvFormat, CsvRows
from pabal.tables._files.file_rows import BadRow, BadRowError, written
from pabal.tables._files.text_lines import LineReader, Place
from pabal.tables._files.working_ahead import map_ahead

_Field = tuple[int, str, CellForm, Callable[[str], str]]

_BATCH_BYTES = 1 << 20
_MOST_QUOTED_BYTES = 32 << 20
_FORMS = {
    "boolean": CellForm.BOOLEAN,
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

    def survey(text: bytes) -> tuple[CsvBlock, dict[int, list[str]], list[int]]:
        samples = _samples(table, block := split_block(table, text))
        return block, samples, table.doubtful_rows(block, samples.get(0))

    # The first rows show most columns of text, whose other cells then need no look. Judging the
    # samples costs the same for each column, whatever the size of the block.
    texts = _texts(table, reader, scale=min(1 + len(table.columns) // 12, 8))
    for block, samples, rows in map_ahead(survey, texts):
        _observe(table, block, samples)
        _check(table, reader, block, rows)


def observe_block(table: CsvRows, reader: LineReader, block: CsvBlock) -> None:
    """Make the types fit a block of the reader's file, unless `check_rows` refuses it."""
    samples = _samples(table, block)
    _check(table, reader, block, table.doubtful_rows(block, samples.get(0)))
    _observe(table, block, samples)


def check_rows(table: CsvRows, reader: LineReader, block: CsvBlock) -> None:
    """Raise a `ValueError` unless all rows of a block are data. This changes no type."""
    _check(table, reader, block, table.doubtful_rows(block))


def _samples(table: CsvRows, block: CsvBlock) -> dict[int, list[str]]:
    wanted = [at for at, column in enumerate(table.columns.values()) if column.is_open]
    return dict(zip(wanted, block.samples(wanted), strict=True))


def _observe(table: CsvRows, block: CsvBlock, samples: Mapping[int, list[str]]) -> None:
    table.observe_columns(samples.get(at, ()) for at in range(len(table.columns)))
    for at, column in enumerate(table.columns.values()):
        if column.needs_every_cell:
            column.observe(block.column(at))


def _check(table: CsvRows, reader: LineReader, block: CsvBlock, rows: list[int]) -> None:
    for row in rows:
        if not table.is_plain_row(
            [block.cell(row, at) for at in range(len(table.columns))], reader
        ):
            raise IrregularFileError("a row is not data")


def split_block(table: CsvRows, text: bytes, null_values: list[str] | None = None) -> CsvBlock:
    """Split whole rows below the header, or raise a `ValueError` if one is not regular."""
    layout = table.layout
    if layout is None or layout.is_spaced or layout.delimiter not in ",;|\t":
        raise IrregularFileError("the delimiter is unusual")
    nulls = table.null_values if null_values is None else null_values
    block = CsvBlock.split(text, layout.delimiter, len(layout.names), layout.quotes_all, nulls)
    if block is None:
        raise IrregularFileError("a row has stray quotes, or another number of cells")
    return block


def _texts(table: CsvRows, reader: LineReader, scale: int = 1) -> Iterator[bytes]:
    """Return all rows below the header, many at a time."""
    if table.layout is None:
        raise IrregularFileError("the file is empty")
    reader.seek(Place())
    for line in islice(reader.lines(), table.layout.last_header_line):
        reader.text(line)
    reader.seek(reader.place)
    return _whole_rows(reader.texts(scale))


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
    fields = block_fields(table, types)
    for block in map_ahead(partial(split_block, table), _texts(table, reader)):
        yield block.json(fields, "}")


def block_fields(table: CsvRows, types: Mapping[str, str]) -> list[_Field]:
    """Return the fields with which `CsvBlock.json` writes these columns as an object."""
    return [
        _field(table, name, kind, f"{',' if at else '{'}{to_json(name)}:")
        for at, (name, kind) in enumerate(types.items())
    ]


def _field(table: CsvRows, name: str, kind: str, prefix: str) -> _Field:
    column = table.columns[name]
    write = column.writer(kind)
    form = CellForm.TEXT if kind == "text" else CellForm.NONE
    # A column of dates in one file may have times in another.
    if kind in _FORMS and not column.standard_kind == "date" != kind:
        form = _FORMS.get(column.standard_kind or "", form)
    return list(table.columns).index(name), prefix, form, lambda cell: "".join(write([cell]))
