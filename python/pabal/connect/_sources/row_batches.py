"""Reads the rows of a file in batches, each of which ends at a known place.

The core takes whole blocks of lines, as it does for `Topic.write`. From the first block on that has
an irregular row, `FileRows.rows` finds out what to skip and what to reject.
"""

import math
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import accumulate
from typing import Any

from pabal import _core
from pabal._rows.json_values import from_json, to_json, to_text
from pabal.tables._files.csv_blocks import block_fields, check_rows, observe_block, split_block
from pabal.tables._files.csv_rows import CsvRows
from pabal.tables._files.file_rows import BadRow, FileRows, written
from pabal.tables._files.text_lines import READ_ERRORS, LineReader, Place
from pabal.tables._files.working_ahead import map_ahead

_BATCH_ROWS = 2000
_BATCH_BYTES = 1 << 19
# A spreadsheet may save empty columns after the last one. No other cell ends with these characters.
_EMPTY_END = b",null]"


def text_of(rows: Iterable[object]) -> bytes:
    """Return lines that are equal for the same rows, however these were saved."""
    return _joined(
        row.data.strip() if isinstance(row, BadRow) else to_json(row).encode().rstrip(_EMPTY_END)
        for row in rows
    )


def _joined(rows: Iterable[bytes]) -> bytes:
    return b"\n".join([*rows, b""])


class Batch:
    """Rows or bad rows, with the numbers of their last lines."""

    is_open = False  # Whether it is a last row without a line end.

    def __init__(self, table: FileRows, rows: list[Any], lines: Sequence[int], end: Place) -> None:
        self.table, self._rows, self.lines, self.end = table, rows, lines, end

    def rows(self) -> Iterator[Any]:
        """Yield the rows as `FileRows.rows` does."""
        return iter(self._rows)

    def text(self) -> bytes:
        """Return the `text_of` the rows."""
        return text_of(self.rows())

    def observe(self) -> None:
        """Make the table's types fit the rows."""
        self.table.observe([row for row in self.rows() if not isinstance(row, BadRow)])

    def records(
        self, types: Mapping[str, str], key: Sequence[str], bad: list[BadRow]
    ) -> list[list[bytes]]:
        """Return the values, and the keys if there is a key. Refused rows go to ``bad``."""
        writers = [self.table.writer(types), *([self.table.writer(types, key)] if key else ())]
        rows = list(zip(self.lines, self.rows(), strict=True))
        bad += [row for _, row in rows if isinstance(row, BadRow)]
        return written(writers, [one for one in rows if not isinstance(one[1], BadRow)], bad)


class _Block(Batch):
    """Rows that the core has read, and writes too unless one of them is refused."""

    def objects(self, types: Mapping[str, str], key: Sequence[str] = ()) -> list[bytes]:
        """Return the rows as JSON, or their keys with these columns."""
        raise NotImplementedError

    def records(
        self, types: Mapping[str, str], key: Sequence[str], bad: list[BadRow]
    ) -> list[list[bytes]]:
        with suppress(ValueError, KeyError):
            keys = [self.objects(types, key)] if key else []
            if not (keys and b'":null' in b"".join(keys[0])):
                return [self.objects(types), *keys]
        return super().records(types, key, bad)


class _JsonExamples(Batch):
    """Only those rows of a block that show its types."""

    def __init__(self, table: FileRows, text: bytes, start: Place, end: Place) -> None:
        count, examples = _core.json_examples(text) or (0, [])
        lines = _numbers(count, text, start.line, end.line, _no_quotes)
        super().__init__(table, list(map(from_json, examples)), lines, end)


class _JsonBlock(_Block):
    def __init__(self, table: FileRows, text: bytes, start: Place, end: Place) -> None:
        objects = _core.json_objects(text, []) or []
        lines = _numbers(len(objects), text, start.line, end.line, _no_quotes)
        super().__init__(table, objects, lines, end)

    def rows(self) -> Iterator[Any]:
        return map(from_json, self._rows)

    def text(self) -> bytes:
        return _joined(self._rows)

    def objects(self, types: Mapping[str, str], key: Sequence[str] = ()) -> list[Any]:
        labels = [f"{to_json(name)}:" for name in dict.fromkeys(key)]
        return (_core.json_members(self._rows, labels, False) or []) if key else self._rows


class _CsvBlock(_Block):
    table: CsvRows

    def __init__(self, table: CsvRows, text: bytes, start: Place, reader: LineReader) -> None:
        end, self._reader = reader.place, reader
        before = max(start.line, table.layout.last_header_line if table.layout else 0)
        if header_count := before - start.line:
            texts = text.splitlines(keepends=True)
            b"".join(texts[:header_count]).decode()  # Refuses another encoding.
            text = b"".join(texts[header_count:])
        self._block = split_block(table, text)
        self._cells = split_block(table, text, []) if table.null_values else self._block
        lines = _numbers(len(self._cells.column(0)), text, before, end.line, _quote_count)
        if len(lines) < end.line - before and len(text) > reader.max_line_bytes:
            raise ValueError("a row of several lines may be too long")
        super().__init__(table, [], lines, end)
        check_rows(table, reader, self._block)

    def rows(self) -> Iterator[Any]:
        columns = range(len(self.table.columns))
        return ([self._cells.cell(row, at) for at in columns] for row in range(len(self.lines)))

    def text(self) -> bytes:
        columns = range(len(self.table.columns))
        fields = [(at, "," if at else "[", _core.CellForm.TEXT, to_text) for at in columns]
        return _joined([row.rstrip(_EMPTY_END) for row in self._cells.json(list(fields), "")])

    def observe(self) -> None:
        observe_block(self.table, self._reader, self._block)

    def objects(self, types: Mapping[str, str], key: Sequence[str] = ()) -> list[bytes]:
        chosen = {name: types[name] for name in key or types}
        return self._block.json(block_fields(self.table, chosen), "}")


def _quote_count(text: bytes) -> int:
    return text.count(b'"')


def _no_quotes(_text: bytes) -> int:
    """No quote continues a row of JSON in the next line."""
    return 0


def _numbers(
    row_count: int, text: bytes, before: int, last: int, quote_count: Callable[[bytes], int]
) -> Sequence[int]:
    """Return the numbers of the lines that end rows, of which the last line has to be one."""
    numbers: Sequence[int] = range(before + 1, last + 1)
    if row_count != len(numbers):
        texts = text.splitlines()
        lines = zip(numbers, texts, accumulate(map(quote_count, texts)), strict=True)
        numbers = [number for number, line, quotes in lines if line.strip() and not quotes % 2]
    if not row_count or len(numbers) != row_count or numbers[-1] != last:
        raise ValueError("a line is not part of a row")
    return numbers


def batches_of(
    table: FileRows,
    reader: LineReader,
    *,
    is_complete: bool,
    end: float = math.inf,
    only_types: bool = False,
) -> Iterator[Batch]:
    """Yield the rows from the reader's place on, until one reaches the position ``end``.

    With ``only_types``, a batch may leave out the rows that `Batch.observe` does not need.
    """
    place, is_read = reader.place, False
    with suppress(ValueError, *READ_ERRORS):  # Reading by rows raises it after the earlier ones.
        for block in _blocks(table, reader, end, only_types):
            yield block
            place = block.end
        is_read = reader.place == place  # Then a compressed file need not be unpacked again.
    if place.position < end:
        if not is_read:
            reader.seek(place)
        yield from _row_batches(table, reader, is_complete, end)


def _blocks(table: FileRows, reader: LineReader, end: float, only_types: bool) -> Iterator[Batch]:
    if isinstance(table, CsvRows):  # Its checks use the reader, which therefore cannot read ahead.
        texts = _texts(reader, end, _quote_count)
        return (_CsvBlock(table, text, start, reader) for text, start, _ in texts)
    block = _JsonExamples if only_types else _JsonBlock
    return map_ahead(lambda part: block(table, *part), _texts(reader, end, _no_quotes))


def _texts(
    reader: LineReader, end: float, quote_count: Callable[[bytes], int]
) -> Iterator[tuple[bytes, Place, Place]]:
    """Yield the lines for each block, with the places before and after them."""
    parts = reader.joined_lines(is_complete=False)
    while (start := reader.place).position < end:
        texts, quotes = list[bytes](), 0
        for part in parts:
            texts.append(part)
            quotes += quote_count(part)
            may_end = not _ends_blank(part) and not quotes % 2
            most_bytes = _BATCH_BYTES * (1 if may_end else 8)
            if reader.place.position >= min(start.position + most_bytes, end):
                break
        if not texts or reader.place.position > end:
            return
        yield b"".join(texts), start, reader.place


def _ends_blank(text: bytes) -> bool:
    content = text.rstrip()
    return not content or len(text[len(content) :].splitlines()) > 1


def _row_batches(
    table: FileRows, reader: LineReader, is_complete: bool, end: float
) -> Iterator[Batch]:
    rows: list[Any] = []
    lines: list[int] = []
    start = place = reader.place
    is_open, fault = False, None
    try:
        for row in table.rows(reader, is_complete=is_complete):
            is_full = len(rows) >= _BATCH_ROWS or place.position - start.position > _BATCH_BYTES
            if rows and (is_full or reader.is_line_open):
                yield Batch(table, rows, lines, place)
                rows, lines, start = [], [], place
            place, is_open = reader.place, reader.is_line_open
            rows.append(row)
            lines.append(place.line)
            if place.position >= end:
                break
    except READ_ERRORS as error:
        fault = error
    if rows:
        last = Batch(table, rows, lines, place)
        last.is_open = is_open
        yield last
    if fault:
        raise fault
