"""The records for a CSV or JSON file. Its syntax is checked before the first one is sent."""

from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from decimal import Decimal
from functools import cache
from itertools import chain
from pathlib import Path
from typing import Any

from pabal import _core
from pabal._base.arguments import INT64
from pabal._base.notices import warn
from pabal._rows.changes import Headers
from pabal._rows.column_types import BOOLEAN, INTEGER, TEXT, Columns, Field, type_named
from pabal._rows.inference import OF_CLASS
from pabal._rows.json_values import from_json, to_json
from pabal._rows.layout import Layout
from pabal.tables._files.csv_blocks import read_csv
from pabal.tables._files.csv_rows import CsvFormat
from pabal.tables._files.file_rows import JsonRows
from pabal.tables._files.json_documents import opens_document
from pabal.tables._files.text_lines import READ_ERRORS, LineReader, Place, check_encoding, unpacked
from pabal.tables._files.working_ahead import map_ahead
from pabal.tables._frame_marks import marked
from pabal.tables._writing.chunks import Chunk, Recipe, chunks_of_values, refusal

_MAX_ARRAY_BYTES = 1 << 30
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
        if reader.head.lstrip().startswith("["):  # A single line may have all rows of an array.
            reader.max_line_bytes = _MAX_ARRAY_BYTES
        first = next(filter(None, (reader.text(line).strip() for line in reader.lines())), "")
        reader.seek(Place())
        is_named_json = path.name.lower().removesuffix(".gz").endswith(_JSON_SUFFIXES)
        if not (is_named_json or first[:1] == "{" or opens_document(first)):
            yield from _chunks_of_csv(path, reader, form, recipe)
        elif others := options.keys() - {"encoding"}:
            raise TypeError(f"{min(others)} can only be given for a CSV file")
        elif first[:1] == "[" or opens_document(first):
            document = from_json(_whole_text(reader), "the file")
            rows = document if isinstance(document, list) else [document]
            yield from list(chunks_of_values(rows, recipe))
        else:
            yield from _chunks_of_json(path, reader, recipe)


def _whole_text(reader: LineReader) -> str:
    try:
        return b"".join(reader.texts()).decode()
    except ValueError:
        reader.seek(Place())
        return "".join(map(reader.text, reader.lines()))  # Its error names the line.


def _chunks_of_json(path: Path, reader: LineReader, recipe: Recipe) -> Iterator[Chunk]:
    count = None
    with suppress(ValueError):
        count = sum(map(len, _json_objects(reader, recipe, most=1)))
    if count is None:  # Python names the line, or reads what the core leaves to it.
        for index, row in enumerate(JsonRows({}).all_rows(reader)):
            recipe.check_metadata(row)
            try:
                recipe.check_fields(row)
            except ValueError as error:
                raise refusal(recipe, index, error) from None
        yield from chunks_of_values(JsonRows({}).all_rows(reader), recipe)
        return
    if not count:
        warn(f"{path} has no values")
    batches, start = _json_objects(reader, recipe), 0
    if recipe.value_serializer or callable(recipe.key):
        yield from chunks_of_values(map(from_json, chain.from_iterable(batches)), recipe)
        return
    for values in batches:
        keys = times = None
        if recipe.key_fields:
            keys = _listed(keys_of(values, recipe), recipe, start)
        if (name := recipe.timestamp) is not None:
            rows = from_json(b"[%b]" % b",".join(_with_only(values, [name])))
            times = _listed((recipe.time_of(row[name]) for row in rows), recipe, start)
        yield Chunk(values, keys, times, [])
        start += len(values)


def _json_objects(reader: LineReader, recipe: Recipe, most: int = INT64) -> Iterator[list[bytes]]:
    """Yield the lines as compact JSON, or raise a `ValueError` if the core refuses one.

    All lines are checked, but only the first ``most`` of each batch are yielded.
    """
    required = [name for name in (*recipe.key_fields, recipe.timestamp) if name is not None]
    reader.seek(Place())
    for objects in map_ahead(lambda text: _core.json_objects(text, required, most), reader.texts()):
        if objects is None:
            raise ValueError("a line is not a plain JSON object with the required fields")
        if objects:
            recipe.check_metadata(from_json(objects[0]))
            yield objects


def _listed[Item](parts: Iterable[Item], recipe: Recipe, start: int) -> list[Item]:
    """Return the keys or times of the rows from an index on, or name the row that has none."""
    found: list[Item] = []
    try:
        found += parts
    except (TypeError, ValueError) as error:
        raise refusal(recipe, start + len(found), error) from error
    return found


def keys_of(objects: list[bytes], recipe: Recipe) -> Iterable[bytes | None]:
    """Return the keys of compact JSON objects, which have the key's fields."""
    if not (names := list(dict.fromkeys(recipe.key_fields))):
        return map(recipe.key_of, map(from_json, objects))
    examples = (dict.fromkeys(names, one) if names[1:] else one for one in (0, "0"))
    if recipe.has_usual_keys(*examples) and (
        keys := _core.json_members(objects, _labels(names), True)
    ):
        return keys
    return map(cache(lambda text: recipe.key_of(from_json(text))), _with_only(objects, names))


def _with_only(objects: list[bytes], names: list[str]) -> list[Any]:
    return _core.json_members(objects, _labels(names), False) or []


def _labels(names: list[str]) -> list[str]:
    return [f"{to_json(name)}:" for name in names]


def _chunks_of_csv(
    path: Path, reader: LineReader, form: CsvFormat, recipe: Recipe
) -> Iterator[Chunk]:
    table, kinds, batches = read_csv(reader, form, recipe.csv_keys)
    for note in table.file_notes():
        warn(f"{path}: {note}")
    for name, note in table.column_notes().items():
        recipe.caution(name, f"{path}: {note}")
    recipe.note_padded(name for name, column in table.columns.items() if column.is_padded_key)
    if not any(table.kinds().values()):
        warn(f"{path} has no values")
    types = {name: type_named(kind) for name, kind in kinds.items()}
    # A column of floats may have only whole numbers, so it is declared too.
    hidden = {name: kind for name, kind in types.items() if kind not in (BOOLEAN, INTEGER, TEXT)}
    headers = Layout(hidden, is_of_frame=True).headers()
    if recipe.value_serializer:
        rows = map(from_json, chain.from_iterable(batches))
        yield from chunks_of_values(rows, recipe, headers)
    else:
        yield from marked((_chunk(values, types, recipe, headers), types) for values in batches)


def _chunk(values: list[bytes], types: Columns, recipe: Recipe, headers: Headers) -> Chunk:
    recipe.check_fields(types, are_flat=True)
    recipe.check_metadata(types)
    keys = None if recipe.key is None else csv_keys(values, types, recipe)
    field = recipe.timestamp
    times = None if field is None else recipe.times_of(_column(values, field, types))
    return Chunk(values, keys, times, headers)


def csv_keys(values: list[bytes], types: Columns, recipe: Recipe) -> list[bytes | None]:
    """Return the keys for rows of `read_csv`. That of a time is the same as in a frame."""
    moments = [name for name in recipe.key_fields if types[name].kind == "timestamp"]
    if not moments or recipe.key_serializer:
        return list(keys_of(values, recipe))
    rows = list(map(from_json, _with_only(values, recipe.key_fields)))
    for name in moments:
        for row, time in zip(rows, _column(values, name, types), strict=True):
            row[name] = time
    return list(map(recipe.key_of, rows))


def _column(values: list[bytes], name: str, types: Columns) -> list[Any]:
    return _core.Frame.decode("json", (Field(name, types[name]),), values).column(name)


@contextmanager
def _opened(path: Path, encoding: str | None) -> Iterator[LineReader]:
    with path.open("rb") as file:
        try:
            yield LineReader(unpacked(file), encoding)
        except (*READ_ERRORS, ValueError) as error:
            raise ValueError(f"{path}: {error}") from None
