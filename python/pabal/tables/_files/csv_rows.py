"""Reads the rows of a CSV file, and tells them from what else spreadsheets put below a header."""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from copy import copy
from dataclasses import dataclass, field
from json.encoder import encode_basestring
from operator import itemgetter
from typing import Literal

from pabal import _core
from pabal._base.plurals import counted
from pabal.tables._files.cell_formats import looks_like
from pabal.tables._files.cell_types import Column
from pabal.tables._files.csv_cells import Cells, OpenQuote, Splitter, is_blank
from pabal.tables._files.csv_layout import layout_of
from pabal.tables._files.csv_totals import is_total, sums_up
from pabal.tables._files.file_rows import BadRow, FileRows, Writer, check_types
from pabal.tables._files.text_lines import LineReader, Place, UnreadableText, WrongEncoding

__all__ = ["CsvFormat", "CsvRows"]

_PADDING = " \x1a\N{BYTE ORDER MARK}"
_BLANKS = _PADDING + "\t\0\N{NO-BREAK SPACE}"
_SAMPLE_LINES = 200
_SAMPLE_BYTES = 1 << 20


@dataclass(kw_only=True)
class CsvFormat:
    """What a user says about CSV files. All else is found out from each file."""

    delimiter: str | None = None
    header_line: int | None = None
    columns: Sequence[str] = ()
    decimal: Literal[".", ","] | None = None
    date_order: Literal["dmy", "mdy"] | None = None
    types: Mapping[str, str] = field(default_factory=dict)
    null_values: Sequence[str] | None = None
    totals: Literal["skip", "keep"] | None = None

    def check_format(self) -> None:
        """Raise a `ValueError` for an invalid setting."""
        check_types(self.types)
        if self.delimiter is not None and (len(self.delimiter) != 1 or self.delimiter in '"\r\n'):
            raise ValueError(f"invalid delimiter {self.delimiter!r}: expected one character")
        if self.header_line is not None and self.header_line < 1:
            raise ValueError("header_line must be 1 or more")
        if isinstance(self.columns, str) or len(set(self.columns)) < len(self.columns):
            raise ValueError("columns must be a list of different names")
        nulls = self.null_values or ()
        if isinstance(nulls, str) or not all(isinstance(cell, str) for cell in nulls):
            raise ValueError('null_values must be a list of texts, such as ["NA", "-999"]')
        if self.decimal not in (None, ".", ",") or self.date_order not in (None, "dmy", "mdy"):
            raise ValueError('decimal must be "." or ",", and date_order "dmy" or "mdy"')
        if self.totals not in (None, "skip", "keep"):
            raise ValueError(f'totals must be "skip" or "keep", not {self.totals!r}')


class CsvRows(FileRows):
    """The rows of a CSV file, as lists of cells.

    ``key`` names the columns of the records' keys; it is None if a function makes these.
    ``numbers`` names the columns that have been sent as fractions already. They may have a decimal
    comma even between commas.

    Examples
    --------
    >>> from io import BytesIO
    >>> reader = LineReader(BytesIO(b"zip;price\\r00501;1,50"))
    >>> table = CsvRows(reader, CsvFormat())
    >>> table.observe(rows := list(table.rows(reader, is_complete=True)))
    >>> table.writer(table.kinds())(rows)
    ['{"zip":"00501","price":1.50}']
    """

    def __init__(
        self,
        reader: LineReader,
        form: CsvFormat,
        key: Sequence[str] | None = (),
        *,
        numbers: Collection[str] = (),
    ) -> None:
        lines, is_cut = _sample(reader, _SAMPLE_LINES + (form.header_line or 0))
        self.layout = layout_of(lines, form.delimiter, form.header_line, form.columns)
        if self.layout is None and is_cut:
            raise UnreadableText(f"the first {len(lines)} lines are empty: set header_line")
        names = self.layout.names if self.layout else []
        if names and (unknown := [name for name in form.types if name not in names]):
            raise UnreadableText(f"types has {unknown[0]}, but the columns are {names}")
        is_between_commas = bool(self.layout and self.layout.delimiter == ",")
        self.columns = {
            name: Column(
                form.types.get(name),
                decimal=form.decimal,
                date_order=form.date_order,
                prefers_point=is_between_commas,
                allows_comma=not is_between_commas or name in numbers,
                may_be_key=key is None or name in key,
                is_key=name in (key or ()),
                was_number=name in numbers,
                null_values=form.null_values,
            )
            for name in names
        }
        self.null_values = list(form.null_values or ())
        self.header = self.layout.header if self.layout else []
        self._unnamed = self.layout.unnamed if self.layout else []
        self._texts = {at for at, name in enumerate(names) if form.types.get(name) == "text"}
        self._form = form
        self._data_labels: set[str] = set()  # They read like totals, but their numbers are no sums.
        self._short_line = 0  # The first one that lacks cells.
        self._short_widths: set[int] = set()  # How many cells such lines have had.

    def rows(self, reader: LineReader, *, is_complete: bool) -> Iterator[Cells | BadRow]:
        if (layout := self.layout) is None:
            return
        split, width = Splitter(layout.delimiter, reader.max_line_bytes).cells, len(layout.names)
        lines, first_name = reader.lines(is_complete=is_complete), layout.header[0]
        required = [index for index in layout.required if index < width]
        taken: list[bytes] = []

        def texts() -> Iterator[str]:
            for line in lines:
                taken.append(line)
                yield reader.text(line)

        following = texts()
        for text in following:
            number = reader.line
            try:
                if number > layout.last_header_line:
                    cells = split(text, following)
                    if layout.is_spaced:
                        cells = [cell and (cell.removeprefix(" ") or None) for cell in cells]
                    if layout.quotes_all:
                        cells = [cell or None for cell in cells]
                    if reader.is_line_open and self._is_cut(cells):
                        raise UnreadableText(
                            f"line {number} seems to be cut off, since it lacks cells and its line "
                            "end: complete or remove the row, or end the line if it is whole"
                        )
                    first = (cells[0] or "").strip(_PADDING)
                    is_usual = len(cells) == width and first not in ("", first_name)
                    is_usual = is_usual and None not in map(cells.__getitem__, required)
                    if (is_usual and not is_total(first)) or self._is_row(cells, reader, number):
                        yield cells
            except OpenQuote as error:
                if is_complete or sum(map(len, taken)) > reader.max_line_bytes:
                    raise OpenQuote(f"line {number}: {error} within max_line_bytes") from None
            except UnreadableText:
                raise
            except ValueError as error:
                yield BadRow(number, b"".join(taken), str(error))
            taken.clear()

    def _is_cut(self, cells: Cells) -> bool:
        named = len(self.header if self._unnamed else self.columns)
        is_skipped = is_blank(cells) or is_total((cells[0] or "").strip(_PADDING))
        return len(cells) < named and len(cells) not in self._short_widths and not is_skipped

    def doubtful_rows(
        self, block: _core.CsvBlock, samples: Sequence[str] | None = None
    ) -> list[int]:
        """Return the rows that may be no data. ``samples`` are those of the first column."""
        assert self.layout
        first_name = self.layout.header[0]
        doubtful = set(self.null_values) | {
            cell
            for cell in block.labels(first_name)
            if (label := cell.strip(_BLANKS)) in ("", first_name) or is_total(label)
        }
        if 0 in self.layout.typed:  # A remark has text there, and lacks a required cell.
            samples = block.samples([0])[0] if samples is None else samples
            if len(samples) > _SAMPLE_LINES:  # Finding the gaps costs less than judging them all.
                required = [at for at in self.layout.required if at < len(self.columns)]
                rows = zip(*map(block.column, [0, *required]), strict=True)
                samples = [cells[0] or "" for cells in rows if None in cells]
            doubtful.update(cell for cell in set(samples) if not looks_like(cell))
        return block.rows_with([first_name, *doubtful])

    def is_plain_row(self, cells: Cells, reader: LineReader) -> bool:
        """Return whether a row of the reader's file is data, or raise a `ValueError`."""
        return self._is_row(cells, reader, 0)

    def _is_row(self, cells: Cells, reader: LineReader, number: int) -> bool:
        """Give a row a cell for each column; return False if it is to be skipped."""
        layout = self.layout
        assert layout
        width, given = len(layout.names), len(cells)
        named = width if not layout.unnamed else len(layout.header)
        if is_blank(cells) and ("" not in cells or given != width):
            return False
        texts = [(cell or "").strip(" \N{BYTE ORDER MARK}") for cell in cells[:width]]
        if named > 1 and texts[: len(layout.header)] == layout.header:
            return False  # Files that were joined repeat their header.
        if given == 1 < named or not is_blank(cells[width:]):
            raise ValueError(f"expected {counted(named, 'cell')}, not {given}")
        if not self._is_data(dict(filter(itemgetter(1), enumerate(texts))), reader, number):
            return False
        if given < named:
            self._short_line = self._short_line or number
            self._short_widths.add(given)
        cells[:] = [*cells, *[None] * width][:width]
        return True

    def _is_data(self, filled: dict[int, str], reader: LineReader, number: int) -> bool:
        """Return False for a total to skip. Raise a `ValueError` if a row may be no data."""
        if not filled or (layout := self.layout) is None:
            return True
        (start, label), *others = filled.items()
        missing = [index for index in layout.required if index not in filled]
        if not (missing or is_total(label)) or start in self._texts:
            return True
        if is_total(label) and {looks_like(text) for _, text in others} == {"number"}:
            if self._form.totals is None and (missing or self._labels_a_sum(filled, reader)):
                raise UnreadableText(
                    f"line {number} looks like a total, since it starts with {label!r}: set "
                    'totals="skip" to leave such rows out, or totals="keep" if they are data'
                )
            return self._form.totals != "skip"
        lacks_first = bool(missing) and missing[0] < start
        typed = [
            filled[index]
            for index, column in enumerate(self.columns.values())
            if index in layout.typed and index in filled and index not in self._texts
            if filled[index] not in column.missing
        ]
        if typed and not any(map(looks_like, typed)) and (lacks_first or start in layout.typed):
            raise ValueError(
                f"looks like a remark or a row of units, since {typed[0][:30]!r} is no value: "
                "remove it, or give that column the type text"
            )
        return True

    def _labels_a_sum(self, filled: dict[int, str], reader: LineReader) -> bool:
        """Return whether the first row of the file with this row's label sums up other rows."""
        column, *numbers = filled
        label = filled[column]
        if label in self._data_labels:
            return False
        keeping = copy(self)
        keeping._form = CsvFormat(totals="keep")
        with reader.again() as other, suppress(UnreadableText):  # The caller gets to that fault.
            rows = (row for row in keeping.rows(other, is_complete=True) if isinstance(row, list))
            if sums_up(rows, lambda row: (row[column] or "").strip(_PADDING) == label, numbers):
                return True
        self._data_labels.add(label)
        return False

    def observe(self, rows: Sequence[Cells]) -> None:
        self.observe_columns(zip(*rows, strict=True))

    def observe_columns(self, columns: Iterable[Iterable[str | None]]) -> None:
        """Make the types fit these cells of each column too."""
        for column, cells in zip(self.columns.values(), columns, strict=False):
            column.observe(cells)
        shown = {column.convention for column in self.columns.values()} - {""}
        for pair in ({".", ","}, {"dmy", "mdy"}):
            shown -= pair if pair <= shown else set()
        for column in self.columns.values():
            column.hints = shown

    def kinds(self) -> dict[str, str | None]:
        kinds = {name: column.kind for name, column in self.columns.items()}
        unused = {name for name in self._unnamed if kinds[name] is None}
        return {name: kind for name, kind in kinds.items() if name not in unused}

    def writer(self, types: Mapping[str, str], names: Sequence[str] = ()) -> Writer:
        order = {name: index for index, name in enumerate(self.columns)}
        if missing := [name for name in names if name not in types]:
            raise UnreadableText(f"the key has {missing[0]}, but the columns are {list(types)}")
        chosen = names or types
        members = (encode_basestring(name).replace("%", "%%") + ":%s" for name in chosen)
        template = "{" + ",".join(members) + "}"
        writers = []
        for name in chosen:
            try:
                writers.append((order[name], self.columns[name].writer(types[name])))
            except UnreadableText as error:
                raise UnreadableText(f"column {name}: {error}") from None

        def write(rows: Sequence[Cells]) -> list[str]:
            columns = list(zip(*rows, strict=True))
            values = [list(one(columns[index])) for index, one in writers]
            for name, texts in zip(names, values, strict=False):
                if "null" in texts:
                    raise ValueError(f"the key's column {name} is empty")
            return list(map(template.__mod__, zip(*values, strict=True)))

        return write

    def notes(self) -> list[str]:
        return [*self.file_notes(), *self.column_notes().values()]

    def file_notes(self) -> list[str]:
        short = f"line {self._short_line} lacks its last cells, which are taken as null"
        return [
            *(self.layout.notes if self.layout else ()),
            *([short] if self._short_line else ()),
        ]

    def column_notes(self) -> dict[str, str]:
        return {name: f"column {name} {one.note}" for name, one in self.columns.items() if one.note}


def _sample(reader: LineReader, count: int) -> tuple[list[str], bool]:
    """Return the first lines of a file, and whether it has more. Put the reader back."""
    lines: list[str] = []
    try:
        for line in reader.lines():
            try:
                lines.append(reader.text(line))
            except WrongEncoding:
                if not lines:  # Otherwise the rows before this line are still read.
                    raise
                lines.append(line.decode(reader.encoding, "replace"))
            count -= bool(lines[-1].strip(' \t\r\n,;|"'))
            if not count or reader.place.position > _SAMPLE_BYTES:
                return lines, True
    except UnreadableText:
        if len(lines) < 3:  # Otherwise the rows before the fault are still read.
            raise
    finally:
        reader.seek(Place())
    return lines, False
