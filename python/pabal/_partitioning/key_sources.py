"""Takes the data of `pabal.explore`: keys, counts, a frame, a file or a topic."""

import math
import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from io import IOBase
from numbers import Real
from pathlib import Path
from typing import Any, Literal, NamedTuple, TypeIs

from pabal._base.arguments import TopicName, text
from pabal._client.serializing.frame_values import column_items, is_instance
from pabal._client.serializing.serializers import Format, Serializer
from pabal._core import summed
from pabal._partitioning.count_tables import Table, check_whole_key, counts_of, table_of
from pabal._partitioning.counted_keys import counts_in
from pabal._partitioning.key_counts import Tally, tally, tally_of_counts
from pabal._partitioning.topic_counts import BYTES, LIMIT, tally_of_topic
from pabal.tables._reading.scan import Scan
from pabal.tables._writing.writing import is_frame

__all__ = ["Key", "Weight", "is_one", "listed_weights", "tally_of"]

Key = str | Sequence[str] | None
Weight = str | Iterable[float] | Literal[1] | None


def tally_of(
    data: Any,
    key: Key = None,
    weight: Weight = None,
    key_serializer: Serializer | Format | None = None,
    topic: TopicName = "topic",
    *,
    size: str | None = None,
    limit: int = LIMIT,
    options: Mapping[str, Any] = frozendict(),
) -> Tally:
    """Count the records of each key. `pabal.explore.spread` describes the arguments.

    A topic is given as its `Scan`. ``size`` is a column with the bytes of each record, or `BYTES`
    to measure them where the data has values. ``options`` are those of a file.
    """
    if options and not _is_file(data):
        raise TypeError(f"{', '.join(options)} can only be given for a file")
    named = {"weight": weight, "size": size}
    measured = {use: name for use, name in named.items() if isinstance(name, str)}
    request = _Request(
        _column_names(key), weight, measured, key_serializer, text(topic, "topic"), options
    )
    if isinstance(data, Iterator) and not isinstance(data, IOBase) and not is_frame(data):
        data = list(data)
    if not isinstance(data, Scan):
        found = request.of_data(data)
    elif request.columns or not set(measured.values()) <= {BYTES}:
        found = request.of_rows(data)
    else:
        found = tally_of_topic(data, limit, list(measured))
    if size not in (None, BYTES) and "size" not in found.measures:
        raise TypeError(f"record_size names the column {size!r}, so pass rows and their key=")
    if isinstance(weight, Iterable) and not isinstance(weight, str):
        return replace(_weighted(found, weight), unit="weight")
    return replace(found, unit="" if weight is None or is_one(weight) else weight)


def is_one(weight: object) -> TypeIs[int]:
    """Return whether a weight says that each row is one record. Any other number is refused."""
    if isinstance(weight, Real) and weight != 1:
        raise ValueError(f"weight must be a column, a number for each key, or 1; not {weight}")
    return isinstance(weight, Real)


class _Request(NamedTuple):
    """The arguments that say how data becomes keys."""

    columns: tuple[str, ...]
    weight: Weight
    measured: Mapping[str, str]  # The column for each measure.
    key_serializer: Serializer | Format | None
    topic: str
    options: Mapping[str, Any]

    def of_data(self, data: Any) -> Tally:
        """Return the tally of anything but a topic."""
        if hasattr(data, "to_frame") and self.columns == (getattr(data, "name", None),):
            data = data.to_frame()
        elif is_instance(data, "pandas", "DataFrame") and data.shape[1] == 1 and not self.columns:
            data = data.iloc[:, 0]
        if table := table_of(data):
            return self._of_table(table, data)
        if (pairs := counts_in(data)) is not None:
            found = self._of_counts(pairs)
            return replace(found, columns=self.columns or _index_names(data))
        if self.columns or _is_file(data) or is_frame(data):
            return self._of_unread(data)
        name = getattr(data, "name", None)
        return replace(self._of_keys(data), columns=(name,) if name and type(name) is str else ())

    def of_rows(self, data: Any) -> Tally:
        """Return the tally of a topic, or of a table in which each row is a record."""
        from pabal._partitioning.row_counts import tally_of_rows  # It needs pyarrow.

        found = tally_of_rows(data, self.columns, self.measured, self.key_serializer, self.topic)
        return replace(found, columns=self.columns)

    def _of_table(self, table: Table, data: Any) -> Tally:
        may_be_counts = self.weight is None or not (self.columns or self._has_named_weight)
        if may_be_counts and (counts := counts_of(table, self.columns)):
            pairs = list(zip(table.keys(counts.key), counts.records, strict=True))
            return replace(self._of_counts(pairs), columns=counts.key)
        if self.columns:
            return self.of_rows(data)
        if not self._has_named_weight:
            check_whole_key(table, table.names)
        return replace(self._of_keys(data), columns=tuple(table.names))

    def _of_unread(self, data: Any) -> Tally:
        """Returns the tally of a file, a lazy frame, or rows that are objects."""
        from pabal._partitioning.dataset import dataset_of  # It needs pyarrow.

        rows = dataset_of(data, self.options, self.columns)
        table = table_of(rows.frame)
        if self.columns or not table:
            return self._of_table(table, rows) if table else self.of_rows(rows)
        counts = counts_of(table, ()) if self.weight is None else None
        if not counts and table.names[1:]:
            raise TypeError(
                f"name the column that is the key as key=; the columns are {', '.join(table.names)}"
            )
        # The cells of a file's key keep their spelling, so it is read again.
        keyed = self._replace(columns=counts.key if counts else tuple(table.names))
        return keyed.of_data(data if _is_file(data) else rows.frame)

    def _of_counts(self, pairs: list[tuple[Any, int]]) -> Tally:
        if self.weight is not None:
            raise TypeError("counted keys take no weight: multiply each count by its key's weight")
        return tally_of_counts(pairs, self.key_serializer, self.topic)

    def _of_keys(self, keys: Any) -> Tally:
        if isinstance(self.weight, str):
            raise TypeError(
                f"weight names the column {self.weight!r}, so pass rows and their key=; with a "
                "list of keys, weight takes a number for each"
            )
        if isinstance(keys, Mapping):
            raise TypeError(
                "a dict has the number of records for each key; for a dict of columns, name one "
                "as key="
            )
        return tally(keys, self.key_serializer, self.topic)

    @property
    def _has_named_weight(self) -> bool:
        return isinstance(self.weight, str) or is_one(self.weight)


def _is_file(data: object) -> bool:
    return isinstance(data, os.PathLike) or (
        isinstance(data, str) and bool(Path(data).suffix or os.path.isfile(data))
    )


def _index_names(counts: Any) -> tuple[str, ...]:
    names = counts.index.names if is_instance(counts, "pandas", "Series") else ()
    return tuple(map(str, names)) if all(names) else ()


def _column_names(key: Key) -> tuple[str, ...]:
    names = () if key is None else tuple(key) if isinstance(key, list | tuple) else (key,)
    if (key is not None and not names) or not all(isinstance(name, str) for name in names):
        raise TypeError(f"key must be the name of a column or a list of names, not {key!r:.60}")
    return tuple(dict.fromkeys(map(str, names)))


def listed_weights(given: Iterable[float], count: int, *, is_topic: bool) -> list[float]:
    """Return the weights of ``count`` records. A missing one counts as 0."""
    weights = [0 if one is None else one for one in column_items(given, "weight")]
    if is_topic or len(weights) != count:
        raise ValueError(
            f"weight must name a column, or have a number for each of the {count:,} "
            f"keys in a list; it has {len(weights):,}"
        )
    are_numbers = all(issubclass(kind, Real) for kind in set(map(type, weights)))
    if not are_numbers or not all(0 <= one < math.inf for one in weights):
        raise ValueError("each weight must be a number of 0 or more")
    return weights


def _weighted(found: Tally, given: Iterable[float]) -> Tally:
    sends = found.sends()
    weights = listed_weights(given, len(sends.rows), is_topic=found.origin is not None)
    each = {**sends.measures, "weight": weights}
    return replace(
        found,
        sends=lambda: found.sends()._replace(measures=each),
        measures={**found.measures, "weight": summed(sends.rows, weights, len(found.keys))},
    )
