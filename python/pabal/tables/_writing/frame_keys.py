"""The keys of a frame's rows: the bytes of `key_bytes`, mostly without a call for each row."""

from contextlib import suppress
from typing import Any

from pabal._client.serializing.key_bytes import key_bytes
from pabal._keys.fields import selected
from pabal._rows.arrow_types import column_type, pa
from pabal._rows.column_types import TEXT
from pabal.tables._core_columns import write_json
from pabal.tables._writing.chunks import Recipe


def key_column(batch: Any, recipe: Recipe) -> Any:
    """Return the key of each row of a record batch, as an array of ``large_binary``."""
    if recipe.key_fields:
        batch = selected(batch, list(dict.fromkeys(recipe.key_fields)))
    if recipe.key_fields and not recipe.key_serializer:
        columns = dict(zip(batch.schema.names, map(_plain, batch.columns), strict=True))
        types = {name: column_type(column) for name, column in columns.items()}
        first, *others = columns.values()
        if first.type == pa.large_binary() and not others:
            return first
        example = {name: "0" if kind == TEXT else 0 for name, kind in types.items()}
        is_usual = recipe.has_usual_keys(example if others else example[recipe.key_fields[0]])
        if is_usual and all(kind == TEXT or kind.kind == "integer" for kind in types.values()):
            if others:
                return pa.array(write_json(pa.record_batch(columns), types), pa.large_binary())
            return first.cast(pa.large_string()).cast(pa.large_binary())
    return pa.array(list(map(recipe.key_of, batch.to_pylist())), pa.large_binary())


def _plain(column: Any) -> Any:
    """Return integers or texts that give the same keys, or else the column as it is."""
    kind = column.type
    if pa.types.is_dictionary(kind):
        return _plain(column.dictionary).take(column.indices)
    if pa.types.is_string_view(kind):
        return column.cast(pa.large_string())
    if pa.types.is_timestamp(kind) or pa.types.is_date(kind):
        coded = column.dictionary_encode()
        texts = list(map(key_bytes, coded.dictionary.to_pylist()))
        return pa.array(texts, pa.string()).take(coded.indices)
    if pa.types.is_float64(kind):
        with suppress(ValueError):  # A fraction, or NaN.
            return column.cast(pa.int64())
    return column
