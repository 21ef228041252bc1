"""The columns to try as keys: those that the user names, or the plausible ones."""

from __future__ import annotations

import re
from collections import defaultdict
from typing import Any, NamedTuple

from pabal.explore.advising.arrivals import has_times
from pabal.explore.advising.dataset import Dataset, decoded, is_text
from pabal.explore.advising.results import Columns
from pabal.rows.arrow_types import pa, pc

_MOST_TRIED = 8
_LONGEST_KEY = 100  # Mean bytes. Longer texts are content.
LIKE_AN_ID = re.compile(
    r"(?i:(^|[^a-z])(id|key|no|nr)($|[^a-z])|(num|number|code|[ur]id)$)|[a-z]I[dD]$"
)


class Tried(NamedTuple):
    """The keys, those of them that may be measurements, and what was left out."""

    keys: list[Columns]
    doubtful: list[Columns]
    notes: list[str]


def columns_of(key: object, data: Dataset, use: str) -> Columns:
    """Return the columns that an argument names, if each can be a part of a key."""
    names = tuple(key) if isinstance(key, list | tuple) else (key,)
    if not names or not all(isinstance(name, str) for name in names):
        raise TypeError(f"{use} must be the name of a column or a list of names, not {key!r:.60}")
    for name in names:
        data.check(name, use)
        if pa.types.is_nested(data.sample[name].type):
            raise TypeError(
                f"cannot use {name!r} for {use}: it has lists or objects; "
                "make a column of the item that identifies a row"
            )
    return tuple(dict.fromkeys(names))


def plausible(data: Dataset, time: str | None) -> Tried:
    """Return the columns of texts and whole numbers that have the most different values."""
    sample, omitted = data.sample, defaultdict(list)
    ranks = {}
    for name in sample.column_names:
        if name == time or (data.live and name in (data.live.key, data.live.timestamp)):
            continue
        if reason := _objection(column := decoded(sample[name])):
            omitted[reason].append(name)
        else:
            is_doubtful = not is_text(column.type) and not LIKE_AN_ID.search(name)
            ranks[name] = is_doubtful, -len(column.unique())
    names = sorted(ranks, key=ranks.__getitem__)
    if names[_MOST_TRIED:]:
        omitted[f"beyond the {_MOST_TRIED} likeliest"] = names[_MOST_TRIED:]
    listed = "; ".join(f"{', '.join(some)} ({reason})" for reason, some in omitted.items())
    notes = [f"Not tried as keys: {listed}."] if omitted else []
    if doubtful := [name for name in names[:_MOST_TRIED] if ranks[name][0]]:
        notes.append(
            "Numbers that may be measurements rank lower, unless keys= names them: "
            f"{', '.join(doubtful)}."
        )
    return Tried([(name,) for name in names[:_MOST_TRIED]], [(name,) for name in doubtful], notes)


def spelling_notes(data: Dataset, keys: list[Columns]) -> list[str]:
    """Return a caution for each column of these keys whose text its values do not determine."""
    return [
        f"The fractions in {name} are hashed as a frame has them. A file or a client that spells "
        "9.5 as 9.50 gets other partitions; to keep a spelling, read the column as text."
        for name in sorted({name for columns in keys for name in columns})
        if pa.types.is_floating(data.sample[name].type) and _has_fractions(data.sample[name])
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
