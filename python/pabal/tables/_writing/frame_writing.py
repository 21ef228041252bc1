"""The records for a data frame or a Parquet file."""

from collections.abc import Iterable, Iterator
from contextlib import suppress
from decimal import Decimal
from itertools import chain
from pathlib import Path
from typing import Any

from pabal import _core
from pabal._base.libraries import library
from pabal._client.serializing.key_bytes import key_bytes
from pabal._rows.arrow_types import column_type, pa, pc
from pabal._rows.column_types import BYTES, REAL, Columns, Field
from pabal._rows.frames import library_of
from pabal._rows.inference import PLAIN
from pabal._rows.json_values import to_json
from pabal._rows.layout import PANDAS, Layout
from pabal._rows.pandas_columns import python_values
from pabal.tables._core_columns import write_json
from pabal.tables._frame_marks import marked
from pabal.tables._row import Row
from pabal.tables._writing.chunks import CHUNK_ROWS, Chunk, Recipe, chunks_of_values
from pabal.tables._writing.frame_keys import key_column
from pabal.tables._writing.pandas_frames import MOST_CATEGORY_LETTERS, from_pandas
from pabal.tables._writing.record_frames import without_metadata
from pabal.tables._writing.variants import check_no_variants

_CHUNK_BYTES = 16 << 20


def chunks_of_frame(frame: Any, recipe: Recipe) -> Iterator[Chunk]:
    """Yield a JSON object for each row. An empty frame has one chunk, with only its headers."""
    notes: dict[str, Any] = {}
    decimals: dict[str, Any] = {}
    if library_of(type(frame)) == "pandas":
        decimals = {} if recipe.key_serializer else _decimal_keys(frame, recipe.key_fields)
        frame, notes = from_pandas(frame)
    if recipe.value_serializer:
        rows = chain.from_iterable(_rows(batch, recipe) for batch in _checked_batches(frame))
        yield from chunks_of_values(rows, recipe)
    else:
        yield from marked(_typed_chunks(frame, recipe, notes, decimals))


def _checked_batches(frame: Any) -> Iterator[Any]:
    batches = batches_of(frame)
    first = next(batches)
    check_no_variants(frame, first.schema)
    return chain([first], batches)


def _rows(whole: Any, recipe: Recipe) -> Iterable[object]:
    batch, own = without_metadata(whole, recipe)
    values = python_values(batch.to_struct_array())
    if own is recipe:
        return values
    parts = zip(_timestamps(whole[2], recipe), python_values(whole[3]), values, strict=True)
    return (Row(recipe.topic, 0, 0, *record) for record in parts)


def _decimal_keys(frame: Any, names: list[str]) -> dict[str, Any]:
    """Return the texts of the decimals in pandas keys. Arrow would pad them to the longest one."""
    columns = {str(label): column for label, column in frame.items() if str(label) in names}
    return {
        name: pa.array(map(key_bytes, column), pa.string())
        for name, column in columns.items()
        if column.dtype == "object" and isinstance(next(iter(column.dropna()), None), Decimal)
    }


def _typed_chunks(
    frame: Any, recipe: Recipe, notes: dict[str, Any], decimals: dict[str, Any]
) -> Iterator[tuple[Chunk, Columns]]:
    start = 0
    for whole in chain.from_iterable(map(_bounded, _checked_batches(frame))):
        batch, own = without_metadata(whole, recipe)
        types = _types(batch)
        recipe.check_fields(whole.schema.names)
        recipe.check_metadata(types)
        _check_categories(types, recipe)
        hidden = {name: kind for name, kind in types.items() if not _shows(batch[name], kind)}
        headers = [
            *Layout(hidden, is_of_frame=True).headers(),
            *([(PANDAS, to_json(notes).encode())] if notes else []),
        ]
        times = None if own.timestamp is None else _timestamps(whole[own.timestamp], recipe)
        values = write_json(batch, types) if types else [b"{}"] * len(batch)
        keyed = whole
        for name, texts in decimals.items():
            at = keyed.schema.get_field_index(name)
            keyed = keyed.set_column(at, name, texts.slice(start, len(batch)))
        start += len(batch)
        yield Chunk(values, _keys(keyed, own), times, headers), types


def _bounded(batch: Any) -> list[Any]:
    """Return a batch of large rows in parts, so that the JSON of each takes little memory."""
    step = max(1, len(batch) * _CHUNK_BYTES // max(batch.nbytes, _CHUNK_BYTES))
    return [batch.slice(start, step) for start in range(0, len(batch), step)] or [batch]


def batches_of(frame: Any, most_rows: int = CHUNK_ROWS) -> Iterator[Any]:
    """Yield the rows in at least one record batch."""
    if isinstance(frame, Path):
        try:
            file = library("pyarrow.parquet", "pyarrow").ParquetFile(frame)
        except ValueError as error:
            raise ValueError(f"{frame}: {error}") from None
        groups = [file.metadata.row_group(at) for at in range(file.num_row_groups)]
        sizes = [group.total_byte_size // group.num_rows for group in groups if group.num_rows]
        most_rows = min(most_rows, 1 + _CHUNK_BYTES // max([1, *sizes]))
        schema, batches = file.schema_arrow, file.iter_batches(most_rows)
    elif library_of(type(frame)) == "polars":  # Its own stream would first copy the whole frame.
        frame = frame.lazy().collect()
        for name, kind in frame.schema.items():
            if str(kind) in ("Object", "Int128", "UInt128"):
                raise TypeError(f"column {name}: cast the type {kind} to a decimal or a text")
        parts = frame.iter_slices(most_rows) if len(frame) else [frame]
        for part in parts:
            yield pa.record_batch([one.rechunk().to_arrow() for one in part], frame.columns)
        return
    else:
        batches = pa.RecordBatchReader.from_stream(frame)
        schema = batches.schema
    is_duckdb = "duckdb" in type(frame).__module__
    sums = [
        at for at, kind in enumerate(frame.types if is_duckdb else ()) if str(kind) == "HUGEINT"
    ]
    is_empty = True
    for batch in batches:
        for start in range(0, len(batch), most_rows):
            is_empty = False
            yield _simplified(batch.slice(start, most_rows), sums)
    if is_empty:
        yield _simplified(
            pa.record_batch([pa.nulls(0, f.type) for f in schema], schema.names), sums
        )


def _simplified(batch: Any, sums: list[int]) -> Any:
    """Make UUIDs text, and DuckDB's sums of integers, which arrive as decimals, integers again."""
    for index, field in enumerate(batch.schema):
        if index in sums:
            with suppress(ValueError):  # A sum beyond 64 bits stays a decimal.
                batch = batch.set_column(index, field.name, batch[index].cast(pa.int64()))
        elif getattr(field.type, "extension_name", "") == "arrow.uuid":
            texts = [value and str(value) for value in batch[index].to_pylist()]
            batch = batch.set_column(index, field.name, pa.array(texts, pa.string()))
    return batch


def _check_categories(types: Columns, recipe: Recipe) -> None:
    for name, kind in types.items():
        if kind.categories and len(to_json(kind.categories)) > MOST_CATEGORY_LETTERS:
            recipe.warn_once(
                f"each record lists all {len(kind.categories):,} ordered categories of column "
                f"{name}, also the unused ones: cast it to text, unless readers need their order"
            )


def _types(batch: Any) -> Columns:
    types: Columns = {}
    for name, column in zip(batch.schema.names, batch.columns, strict=True):
        if name in types:
            raise ValueError(f"two columns are named {name}: rename one")
        try:
            types[name] = column_type(column)
        except TypeError as error:
            raise TypeError(f"column {name}: {error}") from None
    return types


def _shows(column: Any, kind: object) -> bool:
    """Return whether a reader infers the type from the JSON alone."""
    if kind not in PLAIN.values() or column.null_count == len(column):
        return False
    return kind != REAL or not pc.is_finite(column).false_count


def _keys(batch: Any, recipe: Recipe) -> list[bytes | None] | None:
    if recipe.key is None:
        return None
    keys = pa.record_batch({"key": key_column(batch, recipe)})
    return _core.Frame.from_arrow(keys, (Field("key", BYTES),)).encode("plain")


def _timestamps(column: Any, recipe: Recipe) -> list[int]:
    if not pa.types.is_timestamp(column.type):
        return recipe.times_of(column.to_pylist())
    column = column.cast(pa.timestamp("ms", column.type.tz), safe=False)
    if column.type.tz and not column.null_count:
        times: list[int] = column.view(pa.int64()).to_pylist()
        if min(times, default=0) >= 0:
            return times
    return recipe.times_of(column.to_pylist())
