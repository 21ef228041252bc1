"""The records for a CSV or JSON file. Its syntax is checked before the first one is sent."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from itertools import islice
from pathlib import Path
from typing import Any

from pabal._base.notices import warn
from pabal._base.text_lines import READ_ERRORS, LineReader, UnreadableText, check_encoding, unpacked
from pabal.rows.column_types import BOOLEAN, INTEGER, TEXT, type_named
from pabal.rows.csv_rows import CsvFormat, CsvRows
from pabal.rows.file_rows import BadRow, FileRows, JsonRows, written
from pabal.rows.json_values import from_json
from pabal.rows.layout import Layout
from pabal.tables.chunks import CHUNK_ROWS, Chunk, Recipe, chunks_of_values

_JSON_SUFFIXES = (".json", ".jsonl", ".ndjson")


def chunks_of_file(path: Path, recipe: Recipe, options: Mapping[str, Any]) -> Iterator[Chunk]:
    """Yield a JSON object for each row. Whatever had to be guessed is a warning."""
    form = CsvFormat(**{name: one for name, one in options.items() if name != "encoding"})
    form.check_format()
    check_encoding(encoding := options.get("encoding"))
    with _opened(path, encoding) as reader:
        first = next(filter(None, (reader.text(line).strip() for line in reader.lines())), "")
    is_json = first[:1] == "{" or path.name.lower().removesuffix(".gz").endswith(_JSON_SUFFIXES)
    if is_json and (others := options.keys() - {"encoding"}):
        raise TypeError(f"{min(others)} can only be given for a CSV file")
    with _opened(path, encoding) as reader:
        if is_json and (first == "{" or first[:1] == "["):
            document = from_json("".join(map(reader.text, reader.lines())), "the file")
            rows = document if isinstance(document, list) else [document]
            yield from list(chunks_of_values(rows, recipe))
            return
        table = JsonRows({}) if is_json else CsvRows(reader, form)
        for numbered in _numbered_rows(table, reader):
            table.observe([row for _, row in numbered])
        for note in (*reader.notes(), *table.notes()):
            warn(f"{path}: {note}")
    if not any(table.kinds().values()):
        warn(f"{path} has no values")
    kinds = {name: kind or "text" for name, kind in table.kinds().items()}
    types = {} if is_json else {name: type_named(kind) for name, kind in kinds.items()}
    # A column of floats may have only whole numbers, so it is declared too.
    hidden = {name: one for name, one in types.items() if one not in (BOOLEAN, INTEGER, TEXT)}
    with _opened(path, encoding) as reader:
        objects = map(from_json, _texts(table, reader, kinds))
        yield from chunks_of_values(objects, recipe, Layout(hidden).headers())


@contextmanager
def _opened(path: Path, encoding: str | None) -> Iterator[LineReader]:
    with path.open("rb") as file:
        try:
            yield LineReader(unpacked(file), encoding)
        except (*READ_ERRORS, ValueError) as error:
            raise ValueError(f"{path}: {error}") from None


def _numbered_rows(table: FileRows, reader: LineReader) -> Iterator[list[tuple[int, Any]]]:
    rows = ((reader.line, row) for row in table.rows(reader, is_complete=True))
    while some := list(islice(rows, CHUNK_ROWS)):
        _refuse([row for _, row in some if isinstance(row, BadRow)])
        yield some


def _texts(table: FileRows, reader: LineReader, kinds: Mapping[str, str]) -> Iterator[bytes]:
    for numbered in _numbered_rows(table, reader):
        bad: list[BadRow] = []
        (texts,) = written([table.writer(kinds)], numbered, bad)
        _refuse(bad)
        yield from texts


def _refuse(rows: list[BadRow]) -> None:
    if rows:
        raise UnreadableText(f"line {rows[0].line}: {rows[0].reason}")
