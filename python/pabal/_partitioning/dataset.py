"""The user's rows as columns, from whatever `pabal.Topic.write` takes."""

import os
from collections.abc import Iterable, Iterator, Mapping, Sequence, Sized
from dataclasses import dataclass, field
from functools import cached_property
from io import IOBase
from itertools import repeat
from pathlib import Path
from typing import Any, NamedTuple

from pabal._base.guesses import did_you_mean
from pabal._base.libraries import library
from pabal._base.notices import warn
from pabal._client.settings import PartitionerName
from pabal._keys.fields import column_in, column_of, selected
from pabal._rows.arrow_types import column_type, pa, pc
from pabal._rows.frames import library_of
from pabal.tables._core_columns import write_json
from pabal.tables._reading.frame_reading import FrameReader
from pabal.tables._reading.held_rows import HeldChunks
from pabal.tables._writing.chunks import Recipe
from pabal.tables._writing.frame_writing import batches_of, chunks_of_frame
from pabal.tables._writing.pandas_frames import from_pandas
from pabal.tables._writing.writing import chunks_of, is_frame, is_parquet

np = library("numpy", "numpy pyarrow")

_SAMPLE_ROWS = 5000
_BATCH_ROWS = 100_000


class Live(NamedTuple):
    """What a topic has beyond its rows."""

    name: str
    partitions: int
    partitioner: PartitionerName
    key: str  # The column with the bytes of the present keys.
    timestamp: str
    sizes: Any
    homes: Any  # The partition of each record.
    is_sampled: bool
    misplacement: str  # Why the present keys do not lie where the partitioner puts them, if so.


@dataclass
class Dataset:
    """A frame of Polars or Arrow. It is read in batches, so that no column is copied whole."""

    frame: Any
    notes: list[str] = field(default_factory=list)
    unusable: dict[str, str] = field(default_factory=dict)  # Columns, each with the reason.
    live: Live | None = None
    weights: Any = None  # Of each row, if the rows do not count alike.
    cautions: dict[str, str] = field(default_factory=dict)  # For a column of a file, if it is used.
    key: tuple[str, ...] = ()  # If the rows were made of counts, and so have nothing else.
    unread: str = ""  # Why a topic's values are missing, if they are.

    def __len__(self) -> int:
        return len(self.frame)

    @cached_property
    def sample(self) -> Any:
        """A table of random rows, which are the same in each run."""
        rows = np.random.default_rng(0).choice(len(self), min(len(self), _SAMPLE_ROWS), False)
        return self.take(rows)

    def check(self, name: str, use: str) -> None:
        """Raise a `ValueError` unless there is such a column. Warn if its cells were in doubt."""
        if caution := self.cautions.pop(name, ""):
            warn(caution)
        if name in self.unusable:
            raise ValueError(f"cannot use {name!r} for {use}: {self.unusable[name]}")
        if column_of(name, names := self.sample.column_names) not in names:
            if self.unread:
                raise ValueError(f"cannot use {name!r} for {use}: {self.unread}")
            way = did_you_mean(name, names) or f"; the columns are {', '.join(names)}"
            raise ValueError(f"there is no column {name!r} for {use}{way}")
        self.sampled(name)  # Raises if a nested field is missing.

    def sampled(self, name: str) -> Any:
        """Return a column or a nested field of the `sample`."""
        return column_in(self.sample, name)

    def batches(self, columns: Iterable[str]) -> Iterator[tuple[slice, Any]]:
        """Yield record batches of some columns, each with the rows that it has."""
        names, start = list(columns), 0
        for batch in batches_of(self._holding(names), _BATCH_ROWS):
            yield slice(start, start + len(batch)), selected(batch, names)
            start += len(batch)

    def take(self, rows: Any, columns: Sequence[str] | None = None) -> Any:
        """Return a table of these rows."""
        if not isinstance(self.frame, pa.Table):
            names = list(columns or self.frame.columns)
            return selected(pa.Table.from_batches(batches_of(self._holding(names)[rows])), names)
        order = np.argsort(rows)
        rising = np.asarray(rows, np.int64)[order]
        parts = [
            batch.take(rising[slice(*rising.searchsorted([at.start, at.stop]))] - at.start)
            for at, batch in self.batches(columns or self.frame.column_names)
        ]
        return pa.Table.from_batches(parts).take(np.argsort(order))

    def _holding(self, names: Sequence[str]) -> Any:
        """Return the columns that are these fields, or contain them."""
        frame, is_arrow = self.frame, isinstance(self.frame, pa.Table)
        own = set(frame.column_names if is_arrow else frame.columns)
        columns = list(dict.fromkeys(column_of(name, own) for name in names))
        return frame.select(columns) if is_arrow else frame[columns]

    def values(self) -> Iterator[bytes | None]:
        """Yield the value that `pabal.Topic.write` would make of each row."""
        added = (self.live.key, self.live.timestamp) if self.live else ()
        names = [name for name in self.sample.column_names if name not in added]
        if not names:
            yield from repeat(None, len(self))
        for _, batch in self.batches(names) if names else ():
            for chunk in chunks_of_frame(pa.Table.from_batches([batch]), Recipe("the rows")):
                yield from chunk.values

    def sizes(self) -> Any:
        """Return the bytes of each value. Texts and lists are measured, and the rest is sampled."""
        if self.live:
            return self.live.sizes
        varying = [one.name for one in self.sample.schema if _varies(one.type)]
        rest = sum(
            _json_sizes(batch).sum() - sum(_cell_sizes(batch[name]).sum() for name in varying)
            for batch in self.sample.to_batches()
        )
        sizes = np.full(len(self), max(0, round(rest / len(self.sample))), np.uint32)
        for at, batch in self.batches(varying) if varying else ():
            sizes[at] = sum(map(_cell_sizes, batch.columns), sizes[at])
        return sizes


def dataset_of(data: Any, options: Mapping[str, Any], key_names: Iterable[str] = ()) -> Dataset:
    """Return the rows of a frame, a file or an iterable of dicts, with keys as `write` has them."""
    if is_file := isinstance(data, str | os.PathLike):
        if not (data := Path(data).expanduser()).is_file():
            raise FileNotFoundError(
                f"there is no file {str(data)!r}; for a topic, pass cluster.topic(name)"
            )
    elif isinstance(data, Mapping):
        data = _of_columns(data)
    if options or not (is_parquet(data) if is_file else is_frame(data)):
        name = data.name if is_file else "the rows"
        if isinstance(data, Iterable) and not isinstance(data, Sized | IOBase):
            data = list(data)  # Otherwise each row would be a chunk.
        recipe, cautions = Recipe(name), dict[str, str]()
        recipe.csv_keys, recipe.caution = list(key_names), cautions.__setitem__
        held = HeldChunks(name, chunks_of(data, recipe, options))
        reader = FrameReader(held, metadata=False)
        reader.takes_text = True
        reader.learn(held)
        return Dataset(reader.to_arrow(), unusable=mixed_fields(reader), cautions=cautions)
    if library_of(type(data)) == "polars":
        frame = data.lazy().collect()
        objects = [name for name, kind in frame.schema.items() if kind.is_object()]
        return Dataset(frame.drop(objects), unusable=dict.fromkeys(objects, "it has objects"))
    if library_of(type(data)) == "pandas":
        return _of_pandas(data)
    return Dataset(pa.Table.from_batches(map(_without_views, batches_of(data))))


def mixed_fields(reader: FrameReader) -> dict[str, str]:
    """Return the fields that a reader has taken as text, each with the reason not to use it."""
    return dict.fromkeys(reader.mixed, "its values have several types; convert them to one")


def _of_columns(columns: Mapping[str, Any]) -> Any:
    try:
        return pa.table(dict(columns))
    except pa.ArrowException:  # As rows, a column of several types harms no other.
        rows = zip(*columns.values(), strict=True)
        return [dict(zip(columns, row, strict=True)) for row in rows]


def is_text(kind: Any) -> bool:
    """Return whether a type of Arrow has texts or bytes of any length."""
    return kind in (pa.string(), pa.large_string(), pa.binary(), pa.large_binary())


def decoded(column: Any) -> Any:
    """Return the values of a column of categories, and any other column as it is."""
    return column.cast(column.type.value_type) if pa.types.is_dictionary(column.type) else column


def distinct_rows(batch: Any) -> tuple[Any, Any]:
    """Return the different rows, and for each row its index among them."""
    codes = _codes(batch[0])
    for column in batch.columns[1:]:
        codes = _codes(pa.array(_codes(column) * (codes.max() + 1) + codes))
    rows = np.full(codes.max() + 1, -1)
    rows[codes] = np.arange(len(batch))
    return batch.take(rows[rows >= 0]), ((rows >= 0).cumsum() - 1)[codes]


def _codes(column: Any) -> Any:
    """Return numbers below the column's length, which are equal where its values are."""
    if pa.types.is_signed_integer(column.type) and not column.null_count:
        numbers = column.to_numpy().astype(np.int64, copy=False)
        if int(numbers.max()) - (least := int(numbers.min())) < len(numbers):
            return numbers - least
    coded = decoded(column).dictionary_encode(null_encoding="encode")
    return coded.indices.fill_null(0).to_numpy().astype(np.int64)


def _of_pandas(frame: Any) -> Dataset:
    if frame.columns.has_duplicates:
        raise ValueError(
            f"two columns are named {frame.columns[frame.columns.duplicated()][0]}: rename one"
        )
    index, columns, unusable = frame.index, {}, {}
    levels = {
        name or "index": index.get_level_values(at).to_series()
        for at, name in enumerate(index.names)
        if name is not None or index.dtype.kind not in "iu"
    }
    for name, series in (levels | dict(frame.items())).items():
        try:
            columns[str(name)] = from_pandas(series.reset_index(drop=True).to_frame(str(name)))[0][
                0
            ]
        except TypeError as error:
            unusable[str(name)] = str(error)
    return Dataset(
        pa.table(columns), [f"Left out {reason}." for reason in unusable.values()], unusable
    )


def _without_views(batch: Any) -> Any:
    """Arrow cannot take rows from these types."""
    plain = {pa.string_view(): pa.large_string(), pa.binary_view(): pa.large_binary()}
    return batch.cast(
        pa.schema([one.with_type(plain.get(one.type, one.type)) for one in batch.schema])
    )


def _varies(kind: Any) -> bool:
    return is_text(kind.value_type if pa.types.is_dictionary(kind) else kind) or pa.types.is_nested(
        kind
    )


def _cell_sizes(column: Any) -> Any:
    if pa.types.is_nested(column.type):
        return _json_sizes(pa.record_batch({"_": column})) - len('{"_":}')
    return pc.binary_length(decoded(column)).fill_null(0).to_numpy()


def _json_sizes(batch: Any) -> Any:
    types = {name: column_type(batch[name]) for name in batch.schema.names}
    return np.array([len(value or b"") for value in write_json(batch, types)], np.int64)
