"""Takes the data of `pabal.explore`: keys, counts, a frame, a file or a topic."""

from __future__ import annotations

import math
import os
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from numbers import Real
from pathlib import Path
from typing import Any

from pabal._base.arguments import TopicName, text
from pabal._client.serializing.frame_values import column_items
from pabal._client.serializing.serializers import Format, Serializer
from pabal._core import summed
from pabal._partitioning.counted_keys import counts_in
from pabal._partitioning.key_counts import Tally, tally, tally_of_counts
from pabal._partitioning.topic_counts import BYTES, LIMIT, tally_of_topic
from pabal.tables._reading.scan import Scan

__all__ = ["Key", "Weight", "listed_weights", "tally_of"]

Key = str | Sequence[str] | None
Weight = str | Iterable[float] | None


def tally_of(
    data: Any,
    key: Key = None,
    weight: Weight = None,
    key_serializer: Serializer | Format | None = None,
    topic: TopicName = "topic",
    *,
    size: str | None = None,
    limit: int = LIMIT,
) -> Tally:
    """Count the records of each key. `pabal.explore.spread` describes the arguments.

    A topic is given as its `Scan`. ``size`` is a column with the bytes of each record, or `BYTES`
    to measure them where the data has values.
    """
    topic, columns = text(topic, "topic"), _column_names(key)
    named = {"weight": weight, "size": size}
    measured = {use: name for use, name in named.items() if isinstance(name, str)}
    if isinstance(data, Scan) and not columns and set(measured.values()) <= {BYTES}:
        found = tally_of_topic(data, limit, list(measured))
    elif weight is None and (pairs := counts_in(data, columns)) is not None:
        found = tally_of_counts(pairs, key_serializer, topic)
    elif columns or isinstance(data, Scan):
        from pabal._partitioning.row_counts import tally_of_rows  # It needs pyarrow.

        found = tally_of_rows(data, columns, measured, key_serializer, topic)
    else:
        _check_keys(data, weight)
        found = tally(data, key_serializer, topic)
    if size not in (None, BYTES) and "size" not in found.measures:
        raise TypeError(f"record_size names the column {size!r}, so pass rows and their key=")
    if weight is None or isinstance(weight, str):
        return replace(found, unit=weight or "")
    return replace(_weighted(found, weight), unit="weight")


def _column_names(key: Key) -> tuple[str, ...]:
    names = () if key is None else tuple(key) if isinstance(key, list | tuple) else (key,)
    if (key is not None and not names) or not all(isinstance(name, str) for name in names):
        raise TypeError(f"key must be the name of a column or a list of names, not {key!r:.60}")
    return tuple(dict.fromkeys(map(str, names)))


def _check_keys(data: object, weight: Weight) -> None:
    if isinstance(data, os.PathLike) or (isinstance(data, str) and Path(data).suffix):
        raise TypeError(f"name the column of {data} that is the key, as in key='customer'")
    if isinstance(weight, str):
        raise TypeError(
            f"weight names the column {weight!r}, so pass rows and their key=; with a list of "
            "keys, weight takes a number for each"
        )
    if weight is not None and counts_in(data) is not None:
        raise TypeError("counted keys take no weight: multiply each count by its key's weight")
    if isinstance(data, Mapping):
        raise TypeError(
            "a dict has the number of records for each key; for a dict of columns, name one as key="
        )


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
