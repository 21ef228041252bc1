"""Reads the rows of a CSV file or of JSON lines, and writes them as JSON objects with types.

A file is read twice: `FileRows.observe` gets all rows before the first one is written, so the types
fit the whole file.
"""

from __future__ import annotations

import json
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from json.encoder import encode_basestring
from typing import Any, Literal, NamedTuple

from pabal.rows.cell_types import Column
from pabal.rows.csv_layout import MAX_COLUMNS, Cells, OpenQuote, Splitter, is_blank, layout_of
from pabal.rows.json_values import ExactNumber, to_json
from pabal.rows.type_names import inferred_type, is_real, widened
from pabal.text_lines import LineReader, Place, UnreadableText

__all__ = ["BadRow", "CsvFormat", "CsvRows", "FileRows", "JsonRows", "strict_json"]

_SAMPLE_LINES = 200
_SAMPLE_BYTES = 1 << 20


class BadRow(NamedTuple):
    """A row that cannot be read, while those after it can."""

    line: int
    data: bytes
    reason: str


class FileRows(ABC):
    """The rows of one file, and what is known about their types."""

    @abstractmethod
    def rows(self, reader: LineReader, *, is_complete: bool) -> Iterator[Any]:
        """Yield each row or `BadRow`, while the reader stands right after it."""

    @abstractmethod
    def observe(self, rows: Sequence[Any]) -> None:
        """Make the types fit these rows too."""

    @abstractmethod
    def kinds(self) -> dict[str, str | None]:
        """Return the type of each column; None if it has had no value."""

    @abstractmethod
    def writer(self, types: Mapping[str, str], names: Sequence[str] = ()) -> Callable[[Any], str]:
        """Return what writes a row, or its key with these columns, or raises a `ValueError`."""

    def notes(self) -> list[str]:
        """Return what was guessed, skipped or renamed."""
        return []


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
    >>> table.writer(table.kinds())(rows[0])
    '{"zip":"00501","price":1.50}'
    """

    def __init__(self, reader: LineReader, form: CsvFormat) -> None:
        lines = _sample(reader, _SAMPLE_LINES + (form.header_line or 0))
        self._layout = layout_of(lines, form.delimiter, form.header_line, form.columns)
        names = self._layout.names if self._layout else []
        if names and (unknown := [name for name in form.types if name not in names]):
            raise UnreadableText(f"types has {unknown[0]}, but the columns are {names}")
        self._columns = {
            name: Column(
                form.types.get(name),
                decimal=form.decimal,
                date_order=form.date_order,
                prefers_point=bool(self._layout and self._layout.delimiter == ","),
            )
            for name in names
        }
        self._remarks: dict[str, int] = {}  # With the first line that each applies to.

    def rows(self, reader: LineReader, *, is_complete: bool) -> Iterator[Cells | BadRow]:
        if (layout := self._layout) is None:
            return
        split, width = Splitter(layout.delimiter, reader.max_line_bytes).cells, len(layout.names)
        lines, first_name = reader.lines(is_complete=is_complete), layout.header[0]
        taken: list[bytes] = []
        faults: list[ValueError] = []

        def texts() -> Iterator[str]:
            for line in lines:
                taken.append(line)
                try:
                    yield reader.text(line)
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
                    is_usual = len(cells) == width and first and first != first_name
                    if is_usual or self._mend(cells, layout.header, number):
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

    def _mend(self, cells: Cells, header: list[str], number: int) -> bool:
        """Give a row a cell for each column; return False if it is to be skipped."""
        width = len(self._columns)
        if is_blank(cells) and ("" not in cells or len(cells) != width):
            return False
        names = [(cell or "").strip(" \N{BYTE ORDER MARK}") for cell in cells[: len(header)]]
        if width > 1 and names == header:
            self._remarks.setdefault("repeats the header, and is skipped", number)
            return False
        if len(cells) == 1 < width or not is_blank(cells[width:]):
            raise ValueError(f"expected {width} cells, not {len(cells)}")
        if len(cells) < width:
            self._remarks.setdefault("lacks its last cells, which are taken as null", number)
        cells[:] = [*cells, *[None] * width][:width]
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
        return {name: column.kind for name, column in self._columns.items()}

    def writer(self, types: Mapping[str, str], names: Sequence[str] = ()) -> Callable[[Cells], str]:
        order = list(self._columns)
        if missing := [name for name in names if name not in order]:
            raise UnreadableText(f"the key has {missing[0]}, but the columns are {order}")
        chosen = names or order
        members = (encode_basestring(name).replace("%", "%%") + ":%s" for name in chosen)
        template = "{" + ",".join(members) + "}"
        writers = [(order.index(name), self._columns[name].writer(types[name])) for name in chosen]

        def write(cells: Cells) -> str:
            values = ["null" if (cell := cells[at]) is None else one(cell) for at, one in writers]
            if names and "null" in values:
                raise ValueError(f"the key's column {names[values.index('null')]} is empty")
            return template % tuple(values)

        return write

    def notes(self) -> list[str]:
        return [
            *(self._layout.notes if self._layout else ()),
            *(f"line {number} {remark}" for remark, number in self._remarks.items()),
            *(f"column {name} {one.note}" for name, one in self._columns.items() if one.note),
        ]


def _sample(reader: LineReader, count: int) -> list[str]:
    """Return the first lines of a file, and put the reader back."""
    lines = []
    with suppress(UnreadableText):  # The rows before a line that is too long are still read.
        for line in reader.lines():
            try:
                lines.append(reader.text(line))
            except ValueError:
                lines.append(line.decode(reader.encoding or "utf-8", "replace"))
            if len(lines) >= count or reader.place.position > _SAMPLE_BYTES:
                break
    reader.seek(Place())
    if not lines:
        next(reader.lines(), None)  # Raises if the first line is too long.
    return lines


class JsonRows(FileRows):
    """The rows of a file with a JSON object in each line.

    Examples
    --------
    >>> table = JsonRows({})
    >>> table.observe([{"zip": 10115}, {"zip": "00501"}])
    >>> table.kinds()
    {'zip': 'variant'}
    """

    def __init__(self, types: Mapping[str, str]) -> None:
        self._declared = types
        self._kinds: dict[str, str | None] = {}
        self._has_long_integers: set[str] = set()

    def rows(self, reader: LineReader, *, is_complete: bool) -> Iterator[dict[str, Any] | BadRow]:
        for line in reader.lines(is_complete=is_complete):
            try:
                if not (text := reader.text(line).strip(" \t\r\n\x1a\N{BYTE ORDER MARK}")):
                    continue
                if reader.line == 1 and (text in ("[", "{") or text.startswith("[{")):
                    raise UnreadableText("line 1 starts a document: expected an object per line")
                if not isinstance(row := strict_json(text), dict):
                    raise ValueError("expected a JSON object")
                if "\\ud" in text.lower():
                    to_json(row).encode()  # Refuses half a surrogate pair.
                yield row
            except UnreadableText:
                raise
            except ValueError as error:
                yield BadRow(reader.line, line, str(error))

    def observe(self, rows: Sequence[dict[str, Any]]) -> None:
        kinds = self._kinds
        for row in rows:
            for name, value in row.items():
                kind, old = _PLAIN_KINDS.get(type(value)) or inferred_type([value]), kinds.get(name)
                if kind == "int64" and abs(value) > 2**53 and not is_real(value):
                    self._has_long_integers.add(name)
                if kind != old or kind is None:
                    kinds[name] = self.wider(old, kind)
            if len(kinds) > MAX_COLUMNS:
                raise UnreadableText(f"the objects have more than {MAX_COLUMNS} different fields")

    @staticmethod
    def wider(old: str | None, new: str | None) -> str | None:
        """Return a type for the values of both; one that keeps 1 and "1" apart."""
        if old is None or new is None or old == new:
            return old or new
        return kind if (kind := widened(old, new)) != "text" else "variant"

    def kinds(self) -> dict[str, str | None]:
        long = [name for name in self._has_long_integers if self._kinds[name] == "float64"]
        return {**self._kinds, **dict.fromkeys(long, "decimal"), **self._declared}

    def writer(self, types: Mapping[str, str], names: Sequence[str] = ()) -> Callable[[Any], str]:
        def write_key(row: dict[str, Any]) -> str:
            if missing := [name for name in names if row.get(name) is None]:
                raise ValueError(f"the key's field {missing[0]} is missing or null")
            return to_json({name: row[name] for name in names})

        return write_key if names else to_json


def _refuse(constant: str) -> None:
    raise ValueError("JSON has no NaN or infinite numbers: write null or a string")


def _without_repeats(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    fields = {}
    for name, value in pairs:
        if name in fields:
            raise ValueError(f'the field "{name}" is given twice')
        fields[name] = value
    return fields


_PLAIN_KINDS: dict[type, str] = {str: "text", bool: "boolean"}
_DECODER = json.JSONDecoder(
    object_pairs_hook=_without_repeats, parse_float=ExactNumber, parse_constant=_refuse
)


def strict_json(line: str) -> Any:
    """Return the JSON of a line with all its digits and fields, or raise a `ValueError`."""
    try:
        return _DECODER.decode(line)
    except json.JSONDecodeError as error:
        raise ValueError(
            f"invalid JSON at column {error.colno} ({error.msg}): expected one object per line"
        ) from error
    except RecursionError:
        raise ValueError("the JSON is nested too deeply") from None
