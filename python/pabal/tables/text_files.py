"""The records for a CSV or JSON file. Its syntax is checked before the first one is sent."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from decimal import Decimal
from itertools import chain, islice
from pathlib import Path
from typing import Any

from pabal import _core
from pabal._base.notices import warn
from pabal._base.text_lines import (
    READ_ERRORS,
    LineReader,
    Place,
    UnreadableText,
    check_encoding,
    unpacked,
)
from pabal.rows.changes import Headers
from pabal.rows.column_types import BOOLEAN, INTEGER, TEXT, Columns, Field, Type, type_named
from pabal.rows.csv_blocks import block_writer, blocks_of, observe_blocks
from pabal.rows.csv_rows import CsvFormat, CsvRows
from pabal.rows.file_rows import BadRow, FileRows, JsonRows, written
from pabal.rows.inference import OF_CLASS
from pabal.rows.json_values import from_json
from pabal.rows.layout import Layout
from pabal.tables.chunks import CHUNK_ROWS, Chunk, Recipe, chunks_of_values
from pabal.tables.frame_marks import marked

_CHUNK_BYTES = 16 << 20
_JSON_SUFFIXES = (".json", ".jsonl", ".ndjson")
_NAMES: dict[object, str] = {
    **{given: kind.name for given, kind in OF_CLASS.items()},
    Decimal: "decimal",
}


def chunks_of_file(path: Path, recipe: Recipe, options: Mapping[str, Any]) -> Iterator[Chunk]:
    """Yield a JSON object for each row. Whatever had to be guessed is a warning."""
    form = CsvFormat(**{name: one for name, one in options.items() if name != "encoding"})
    form.types = {name: _NAMES.get(kind, kind) for name, kind in form.types.items()}
    if isinstance(form.null_values, str):
        form.null_values = [form.null_values]
    form.check_format()
    check_encoding(encoding := options.get("encoding"))
    with _opened(path, encoding) as reader:
        first = next(filter(None, (reader.text(line).strip() for line in reader.lines())), "")
        reader.seek(Place())
        if first[:1] != "{" and not path.name.lower().removesuffix(".gz").endswith(_JSON_SUFFIXES):
            yield from _chunks_of_csv(path, reader, form, recipe)
        elif others := options.keys() - {"encoding"}:
            raise TypeError(f"{min(others)} can only be given for a CSV file")
        elif first == "{" or first[:1] == "[":
            document = from_json("".join(reader.texts()), "the file")
            rows = document if isinstance(document, list) else [document]
            yield from list(chunks_of_values(rows, recipe))
        else:
            _observe_rows(table := JsonRows({}), reader)
            recipe.check_metadata(table.kinds())
            texts = chain.from_iterable(_texts(table, reader, _kinds(path, table, reader)))
            yield from chunks_of_values(map(from_json, texts), recipe)


def _chunks_of_csv(
    path: Path, reader: LineReader, form: CsvFormat, recipe: Recipe
) -> Iterator[Chunk]:
    key_fields = recipe.csv_keys
    table = CsvRows(reader, form, key_fields)
    try:
        observe_blocks(table, reader)
        if form.types:  # Only these can refuse a cell.
            deque(map(block_writer(table, form.types), blocks_of(table, reader)), maxlen=0)
    except ValueError:
        reader.seek(Place())
        _observe_rows(table := CsvRows(reader, form, key_fields), reader)
        kinds = _kinds(path, table, reader)
        if form.types:
            deque(_texts(table, reader, form.types), maxlen=0)
        batches = _texts(table, reader, kinds)
    else:
        kinds = _kinds(path, table, reader)
        batches = map(block_writer(table, kinds), blocks_of(table, reader))
    types = {name: type_named(kind) for name, kind in kinds.items()}
    # A column of floats may have only whole numbers, so it is declared too.
    hidden = {name: kind for name, kind in types.items() if kind not in (BOOLEAN, INTEGER, TEXT)}
    headers = Layout(hidden, is_of_frame=True).headers()
    if recipe.value_serializer:
        rows = map(from_json, chain.from_iterable(batches))
        yield from chunks_of_values(rows, recipe, headers)
    else:
        chunks = (_chunk(values, types, recipe, headers) for values in batches if values)
        yield from marked((chunk, types) for chunk in chunks)


def _chunk(values: list[bytes], types: Columns, recipe: Recipe, headers: Headers) -> Chunk:
    recipe.check_fields(types)
    recipe.check_metadata(types)

    def column(name: str, kind: Type) -> _core.Frame:
        return _core.Frame.decode("json", (Field(name, kind),), values)

    keys = times = None
    match recipe.key_fields:
        case [name] if types[name] in (INTEGER, TEXT) and recipe.has_usual_keys(0, "0"):
            keys = column(name, types[name]).encode("plain")  # Without a call for each row.
        case _ if recipe.key is not None:
            rows = list(map(from_json, values))
            for name in () if recipe.key_serializer else recipe.key_fields:
                if types[name].kind == "timestamp":  # Its key must be that of the same in a frame.
                    for row, time in zip(rows, column(name, types[name]).column(name), strict=True):
                        row[name] = time
            keys = list(map(recipe.key_of, rows))
    if (field := recipe.timestamp) is not None:
        times = recipe.times_of(column(field, types[field]).column(field))
    return Chunk(values, keys, times, headers)


@contextmanager
def _opened(path: Path, encoding: str | None) -> Iterator[LineReader]:
    with path.open("rb") as file:
        try:
            yield LineReader(unpacked(file), encoding)
        except (*READ_ERRORS, ValueError) as error:
            raise ValueError(f"{path}: {error}") from None


def _kinds(path: Path, table: FileRows, reader: LineReader) -> dict[str, str]:
    """Return the types of a file that has been observed, and warn of what was guessed."""
    _report(path, table.notes())
    if not any(table.kinds().values()):
        warn(f"{path} has no values")
    return {name: kind or "text" for name, kind in table.kinds().items()}


def _report(path: Path, notes: list[str]) -> None:
    for note in notes:
        warn(f"{path}: {note}")


def _observe_rows(table: FileRows, reader: LineReader) -> None:
    for numbered in _numbered_rows(table, reader):
        table.observe([row for _, row in numbered])


def _numbered_rows(table: FileRows, reader: LineReader) -> Iterator[list[tuple[int, Any]]]:
    reader.seek(Place())
    rows = table.rows(reader, is_complete=True)
    while True:
        some, stop = [], reader.place.position + _CHUNK_BYTES
        for row in islice(rows, CHUNK_ROWS):
            some.append((reader.line, row))
            if reader.place.position > stop:
                break
        if not some:
            return
        _refuse([row for _, row in some if isinstance(row, BadRow)])
        yield some


def _texts(table: FileRows, reader: LineReader, kinds: Mapping[str, str]) -> Iterator[list[bytes]]:
    for numbered in _numbered_rows(table, reader):
        bad: list[BadRow] = []
        (texts,) = written([table.writer(kinds)], numbered, bad)
        _refuse(bad)
        yield texts


def _refuse(rows: list[BadRow]) -> None:
    if rows:
        raise UnreadableText(f"line {rows[0].line}: {rows[0].reason}")
