"""Counts the keys that columns of a frame, a file or a topic's values make."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from pabal._client.serializing.frame_values import is_instance
from pabal._client.serializing.serializers import Format, Serializer
from pabal._partitioning.count_tables import table_of
from pabal._partitioning.dataset import Dataset, dataset_of, decoded, distinct_rows, is_text, np
from pabal._partitioning.key_counts import Origin, Sends, Tally, merged
from pabal._partitioning.topic_counts import BYTES, key_values
from pabal._partitioning.topic_sample import sample_of
from pabal._rows.arrow_types import pa, pc
from pabal.tables._reading.scan import Scan
from pabal.tables._writing.chunks import Recipe
from pabal.tables._writing.frame_keys import key_column

__all__ = ["numbers_of", "tally_of_rows"]


def tally_of_rows(
    data: Any,
    columns: tuple[str, ...],
    measured: Mapping[str, str],
    key_serializer: Serializer | Format | None,
    topic: str,
) -> Tally:
    """Return the tally. ``measured`` has the column for each of its measures.

    The data may also be a `Dataset`. Without ``columns``, it is a topic and the keys are its own.
    """
    narrow = data
    if isinstance(data, Scan):
        data.locate()
        rows, topic = sample_of(data, len(data.ranges)), data.topic
    elif isinstance(data, Dataset):
        rows = data
    else:
        rows = dataset_of(narrow := _narrowed(data, [*columns, *measured.values()]), {}, columns)
    if not len(rows):
        origin = Origin(len(data.ranges), "java", [], False) if isinstance(data, Scan) else None
        empty: dict[str, list[float]] = {use: [] for use in measured}
        return Tally([], [], [], topic, lambda: Sends([], [], empty), None, empty, origin=origin)
    live, is_own = rows.live, not columns
    if live and is_own:
        columns, key_serializer = (live.key,), None
    for name in columns:
        rows.check(name, "the key")
    table = _table(rows, columns)
    recipe = Recipe(topic, columns, key_serializer=key_serializer)
    (batch,) = (table.append_column("\0", [live.homes]) if live else table).to_batches()
    distinct, codes = distinct_rows(batch)
    serialized = key_column(distinct, recipe).to_pylist()
    each = {use: numbers_of(rows, name, use) for use, name in measured.items()}
    if BYTES in measured.values() and BYTES not in rows.sample.column_names:
        lengths = np.array([len(key or b"") for key in serialized])[codes]
        each |= {use: each[use] + lengths for use, name in measured.items() if name == BYTES}

    def sends() -> Sends:
        whole = rows if narrow is data else dataset_of(data, {}, columns)
        numbers = {use: own.tolist() for use, own in each.items()}
        return Sends(codes.tolist(), whole.values(), numbers)

    kind = decoded(distinct[0]).type
    is_plain = not columns[1:] and (is_text(kind) or pa.types.is_integer(kind))
    keys = distinct[0].to_pylist() if is_plain else serialized
    sums = {use: np.bincount(codes, own).astype(own.dtype).tolist() for use, own in each.items()}
    found = Tally(keys, serialized, np.bincount(codes).tolist(), topic, sends, None, sums)
    if live:
        homes = distinct[-1].to_pylist()
        origin = Origin(live.partitions, live.partitioner, homes, live.is_sampled, is_own)
        return replace(found, keys=key_values(data, serialized), origin=origin)
    if key_serializer and not is_plain:
        return merged(replace(found, keys=_originals(distinct)))
    return found if is_plain and not key_serializer else merged(found)


def _narrowed(data: Any, names: list[str]) -> Any:
    """Leaves out the fields that are not needed, since each would be converted."""
    table, names = table_of(data), list(dict.fromkeys(names))
    if not table or not set(names) <= set(table.names):
        return data
    if isinstance(data, list | tuple):
        return [{name: row.get(name) for name in names} for row in data]
    if isinstance(data, Mapping):
        return {name: data[name] for name in names}
    if is_instance(data, "pandas", "DataFrame"):
        return data[names] if set(names) <= set(data.columns) else data
    return data.select(names)


def _table(rows: Dataset, columns: tuple[str, ...]) -> Any:
    batches = [batch for _, batch in rows.batches(columns)]
    return pa.Table.from_batches(batches).combine_chunks()


def _originals(batch: Any) -> list[Any]:
    return list(batch.to_pylist() if batch.num_columns > 1 else batch[0].to_pylist())


def numbers_of(rows: Dataset, name: str, use: str) -> Any:
    """Return the number of each row. A missing one counts as 0."""
    if name == BYTES and name not in rows.sample.column_names:
        return rows.sizes().astype(np.int64)
    rows.check(name, f"the {use}")
    column = decoded(_table(rows, (name,))[0])
    if pa.types.is_duration(column.type):
        column = pc.divide(column.cast(pa.duration("ns")).cast(pa.int64()), 1e9)
    kinds = (pa.types.is_integer, pa.types.is_floating, pa.types.is_decimal)
    if not any(is_kind(column.type) for is_kind in kinds):
        raise TypeError(f"cannot use {name!r} for the {use}: it has {column.type}, not numbers")
    kind = pa.int64() if pa.types.is_integer(column.type) else pa.float64()
    numbers = np.nan_to_num(column.cast(kind).fill_null(0).to_numpy(), posinf=-1)
    if numbers.min() < 0:
        raise ValueError(f"cannot use {name!r} for the {use}: it has a negative or infinite number")
    return numbers
