"""The columns to try as keys: those that the user names, or the plausible ones."""

from collections import defaultdict
from itertools import chain, zip_longest
from typing import Any

from pabal._partitioning.dataset import Dataset, decoded, is_text
from pabal._rows.arrow_types import pa, pc
from pabal.explore._advising.arrivals import has_times
from pabal.explore._advising.results import Columns

_MOST_TRIED = 8
_LONGEST_KEY = 100  # Mean bytes. Longer texts are content.


def columns_of(key: object, data: Dataset, use: str) -> Columns:
    """Return the columns that an argument names, if each has single values."""
    names = tuple(key) if isinstance(key, list | tuple) else (key,)
    if not names or not all(isinstance(name, str) for name in names):
        raise TypeError(f"{use} must be the name of a column or a list of names, not {key!r:.60}")
    for name in names:
        data.check(name, use)
        if pa.types.is_nested(data.sampled(name).type):
            raise TypeError(
                f"cannot use {name!r} for {use}: it has lists or objects; "
                "make a column of the item that identifies a row"
            )
    return tuple(dict.fromkeys(names))


def plausible(data: Dataset, time: Columns) -> tuple[list[Columns], list[str]]:
    """Return the texts and the whole numbers with the most values, and notes on other columns."""
    omitted, texts, numbers = defaultdict(list), list[tuple[int, str]](), list[tuple[int, str]]()
    for name in data.sample.column_names:
        if name in time or (data.live and name in (data.live.key, data.live.timestamp)):
            continue
        column = decoded(data.sampled(name))
        if reason := "several types" if name in data.unusable else _objection(column):
            omitted[reason].append(name)
        else:
            (texts if is_text(column.type) else numbers).append((-len(column.unique()), name))
    names = [name for _, name in filter(None, chain(*zip_longest(sorted(texts), sorted(numbers))))]
    if names[_MOST_TRIED:]:
        omitted[f"beyond the {_MOST_TRIED} likeliest"] = names[_MOST_TRIED:]
    listed = "; ".join(f"{', '.join(some)} ({reason})" for reason, some in omitted.items())
    notes = [f"Not tried as keys: {listed}."] if omitted else []
    return [(name,) for name in names[:_MOST_TRIED]], notes


def spelling_notes(data: Dataset, keys: list[Columns]) -> list[str]:
    """Return a caution for each column of these keys whose text its values do not determine."""
    return [
        f"The fractions in {name} are hashed as a frame has them. A client that spells "
        "9.5 as 9.50 gets other partitions; to keep a spelling, read the column as text."
        for name in sorted({name for columns in keys for name in columns})
        if pa.types.is_floating(data.sampled(name).type) and _has_fractions(data.sampled(name))
    ]


def _has_fractions(numbers: Any) -> bool:
    return any(abs(number) % 1 > 0 for number in numbers.drop_null().to_pylist())


def _objection(column: Any) -> str:
    kind = column.type
    if pa.types.is_nested(kind):
        return "lists or objects"
    if 2 * column.null_count > len(column):
        return "mostly missing"
    if has_times(column) or pa.types.is_temporal(kind):
        return "times"
    if pa.types.is_boolean(kind) or pc.count_distinct(column).as_py() == 1:
        return "too few values"
    if is_text(kind):
        return "long texts" * bool(pc.mean(pc.binary_length(column)).as_py() > _LONGEST_KEY)
    is_number = pa.types.is_floating(kind) or pa.types.is_decimal(kind)
    return "fractions" if is_number and _has_fractions(column) else ""
