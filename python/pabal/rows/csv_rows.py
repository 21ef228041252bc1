"""Reads the rows of a CSV file, and tells them from what else spreadsheets put below a header."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from json.encoder import encode_basestring
from operator import itemgetter
from typing import Literal

from pabal._base.plurals import counted
from pabal._base.text_lines import LineReader, Place, UnreadableText
from pabal.rows.cell_formats import looks_like
from pabal.rows.cell_types import Column
from pabal.rows.csv_cells import Cells, OpenQuote, Splitter, is_blank
from pabal.rows.csv_layout import Layout, is_total, layout_of
from pabal.rows.file_rows import BadRow, FileRows, Writer, check_types

__all__ = ["CsvFormat", "CsvRows"]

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

    def check_format(self) -> None:
        """Raise a `ValueError` for an invalid setting."""
        check_types(self.types)
        if self.delimiter is not None and (len(self.delimiter) != 1 or self.delimiter in '"\r\n'):
            raise ValueError(f"invalid delimiter {self.delimiter!r}: expected one character")
        if self.header_line is not None and self.header_line < 1:
            raise ValueError("header_line must be 1 or more")
        if isinstance(self.columns, str) or len(set(self.columns)) < len(self.columns):
            raise ValueError("columns must be a list of different names")
        if self.decimal not in (None, ".", ",") or self.date_order not in (None, "dmy", "mdy"):
            raise ValueError('decimal must be "." or ",", and date_order "dmy" or "mdy"')


class CsvRows(FileRows):
    """The rows of a CSV file, as lists of cells.

    Examples
    --------
    >>> from io import BytesIO
    >>> reader = LineReader(BytesIO(b"zip;price\\r00501;1,50"))
    >>> table = CsvRows(reader, CsvFormat())
    >>> table.observe(rows := list(table.rows(reader, is_complete=True)))
    >>> table.writer(table.kinds())(rows)
    ['{"zip":"00501","price":1.50}']
    """

    def __init__(self, reader: LineReader, form: CsvFormat, key: Sequence[str] = ()) -> None:
        lines, is_cut = _sample(reader, _SAMPLE_LINES + (form.header_line or 0))
        self._layout = layout_of(lines, form.delimiter, form.header_line, form.columns)
        if self._layout is None and is_cut:
            raise UnreadableText(f"the first {len(lines)} lines are empty: set header_line")
        names = self._layout.names if self._layout else []
        if names and (unknown := [name for name in form.types if name not in names]):
            raise UnreadableText(f"types has {unknown[0]}, but the columns are {names}")
        self._columns = {
            name: Column(
                form.types.get(name),
                decimal=form.decimal,
                date_order=form.date_order,
                prefers_point=bool(self._layout and self._layout.delimiter == ","),
                is_key=name in key,
            )
            for name in names
        }
        self.header = self._layout.header if self._layout else []
        self._unnamed = self._layout.unnamed if self._layout else []
        self._texts = {at for at, name in enumerate(names) if form.types.get(name) == "text"}
        self._remarks: dict[str, int] = {}  # With the first line that each applies to.

    def rows(self, reader: LineReader, *, is_complete: bool) -> Iterator[Cells | BadRow]:
        if (layout := self._layout) is None:
            return
        split, width = Splitter(layout.delimiter, reader.max_line_bytes).cells, len(layout.names)
        lines, first_name = reader.lines(is_complete=is_complete), layout.header[0]
        required = [index for index in layout.required if index < width]
        taken: list[bytes] = []
        faults: list[ValueError] = []

        def texts() -> Iterator[str]:
            for line in lines:
                taken.append(line)
                try:
                    yield reader.text(line)
                except UnreadableText:
                    raise
                except ValueError as error:  # Its quotes still say where the row ends.
                    faults.append(error)
                    yield line.decode(reader.encoding or "utf-8", "replace")

        following = texts()
        for text in following:
            number = reader.line
            try:
                if number > layout.last_header_line:
                    cells = split(text, following)
                    if faults:
                        raise faults[0]
                    if layout.is_spaced:
                        cells = [cell and (cell.removeprefix(" ") or None) for cell in cells]
                    if layout.quotes_all:
                        cells = [cell or None for cell in cells]
                    first = (cells[0] or "").strip(" \x1a\N{BYTE ORDER MARK}")
                    is_usual = len(cells) == width and first not in ("", first_name)
                    is_usual = is_usual and None not in map(cells.__getitem__, required)
                    if (is_usual and not is_total(first)) or self._is_row(cells, layout, number):
                        yield cells
            except OpenQuote as error:
                if is_complete or sum(map(len, taken)) > reader.max_line_bytes:
                    raise OpenQuote(f"line {number}: {error} within max_line_bytes") from None
            except UnreadableText:
                raise
            except ValueError as error:
                yield BadRow(number, b"".join(taken), str(error))
            taken.clear()
            faults.clear()

    def _is_row(self, cells: Cells, layout: Layout, number: int) -> bool:
        """Give a row a cell for each column; return False if it is to be skipped."""
        width, given = len(layout.names), len(cells)
        named = width if not layout.unnamed else len(layout.header)
        if is_blank(cells) and ("" not in cells or given != width):
            return False
        texts = [(cell or "").strip(" \N{BYTE ORDER MARK}") for cell in cells[:width]]
        if named > 1 and texts[: len(layout.header)] == layout.header:
            self._remarks.setdefault("repeats the header, and is skipped", number)
            return False
        if given == 1 < named or not is_blank(cells[width:]):
            raise ValueError(f"expected {counted(named, 'cell')}, not {given}")
        if not self._is_data(dict(filter(itemgetter(1), enumerate(texts))), layout, number):
            return False
        if given < named:
            self._remarks.setdefault("lacks its last cells, which are taken as null", number)
        cells[:] = [*cells, *[None] * width][:width]
        return True

    def _is_data(self, filled: dict[int, str], layout: Layout, number: int) -> bool:
        """Return False for a row of sums. Raise a `ValueError` for a remark or a row of units."""
        if not filled:
            return True
        (start, label), *others = filled.items()
        missing = [index for index in layout.required if index not in filled]
        if not (missing or is_total(label)) or start in self._texts:
            return True
        if is_total(label) and {looks_like(text) for _, text in others} == {"number"}:
            is_certain = bool(missing) or start in layout.typed
            fate = "and is skipped" if is_certain else "but is sent as a row"
            self._remarks.setdefault(f"looks like a total, {fate}", number)
            return not is_certain
        lacks_first = bool(missing) and missing[0] < start
        typed = [filled[index] for index in layout.typed if index in filled.keys() - self._texts]
        if typed and not any(map(looks_like, typed)) and (lacks_first or start in layout.typed):
            raise ValueError(
                f"looks like a remark or a row of units, since {typed[0][:30]!r} is no value: "
                "remove it, or give that column the type text"
            )
        if lacks_first and set(map(looks_like, filled.values())) == {"number"}:
            self._remarks.setdefault("looks like a total, but is sent as a row", number)
        return True

    def observe(self, rows: Sequence[Cells]) -> None:
        for column, cells in zip(self._columns.values(), zip(*rows, strict=True), strict=False):
            column.observe(cells)
        shown = {column.convention for column in self._columns.values()} - {""}
        for pair in ({".", ","}, {"dmy", "mdy"}):
            shown -= pair if pair <= shown else set()
        for column in self._columns.values():
            column.hints = shown

    def kinds(self) -> dict[str, str | None]:
        kinds = {name: column.kind for name, column in self._columns.items()}
        unused = {name for name in self._unnamed if kinds[name] is None}
        return {name: kind for name, kind in kinds.items() if name not in unused}

    def writer(self, types: Mapping[str, str], names: Sequence[str] = ()) -> Writer:
        order = {name: index for index, name in enumerate(self._columns)}
        if missing := [name for name in names if name not in types]:
            raise UnreadableText(f"the key has {missing[0]}, but the columns are {list(types)}")
        chosen = names or types
        members = (encode_basestring(name).replace("%", "%%") + ":%s" for name in chosen)
        template = "{" + ",".join(members) + "}"
        writers = []
        for name in chosen:
            try:
                writers.append((order[name], self._columns[name].writer(types[name])))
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
        used = self.kinds()
        return [
            *(self._layout.notes if self._layout else ()),
            *(
                f"a column without a name is called {name}"
                for name in self._unnamed
                if name in used
            ),
            *(f"line {number} {remark}" for remark, number in self._remarks.items()),
            *(f"column {name} {one.note}" for name, one in self._columns.items() if one.note),
        ]


def _sample(reader: LineReader, count: int) -> tuple[list[str], bool]:
    """Return the first lines of a file, and whether it has more. Put the reader back."""
    lines: list[str] = []
    try:
        for line in reader.lines():
            try:
                lines.append(reader.text(line))
            except UnreadableText:
                raise
            except ValueError:
                lines.append(line.decode(reader.encoding or "utf-8", "replace"))
            count -= bool(lines[-1].strip(' \t\r\n,;|"'))
            if not count or reader.place.position > _SAMPLE_BYTES:
                return lines, True
    except UnreadableText:
        if len(lines) < 3:  # Otherwise the rows before the fault are still read.
            raise
    finally:
        reader.seek(Place())
    return lines, False
