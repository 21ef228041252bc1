"""Finds the rows in which a table and its copy differ, while both are in use.

Keys are divided into ranges by their hash, because two databases may order them differently. One
scan of each table gives the checksums of all ranges. Those that differ are read again, row by row.
A row's difference counts if the topic got no record for it from before that scan of the table
until after that of the copy, and the connectors caught up in between.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from typing import Any

from pabal.connect.verify.pages import Page
from pabal.connect.verify.pair import Pair
from pabal.connect.verify.pipeline import Pipeline
from pabal.connect.verify.report import Difference
from pabal.rows.json_values import from_json, to_json, to_text

RANGE_COUNT = 1 << 18
HELD_VALUES = 1_000_000  # About how many values of a table are compared one by one at a time.
_ROUNDS = 4  # How often a row may change before it is given up.
_SHOWN_CHARACTERS = 100  # Of a value in a table without a key.


@dataclass
class Findings:
    """The differences of a pair, which are not all if many ranges differ."""

    rows: int
    differences: list[Difference] = field(default_factory=list)
    is_complete: bool = True


@dataclass(slots=True)
class _Held:
    """The rows of one table that have the same key."""

    range: int
    key: list[Any]  # As it was read.
    hashes: list[tuple[int, ...]]  # Of the values of each row.


def compare(pair: Pair, pipeline: Pipeline) -> Findings:
    """Return the differences between a table and its copy."""
    sums = [0] * RANGE_COUNT
    findings = Findings(_add_checksums(pair.scan_original(), sums, 1))
    pipeline.catch_up()
    copied = _add_checksums(pair.scan_copy(), sums, -1)
    ranges = [number for number, total in enumerate(sums) if total]
    # A range that differs has a row, even if most ranges have none.
    rows_per_range = max(findings.rows, copied) // RANGE_COUNT + 1
    step = max(1, HELD_VALUES // (rows_per_range * max(len(pair.columns), 10)))
    for start in range(0, len(ranges), step):
        if len(findings.differences) >= step // 2:
            findings.is_complete = False
            break
        findings.differences += _settle(pair, pipeline, set(ranges[start : start + step]))
    return findings


def _add_checksums(pages: Iterable[Page], sums: list[int], sign: int) -> int:
    """Add or subtract the checksums of a table, and return how many rows it has."""
    count = 0
    for page in pages:
        key_hashes = page.key_hashes()
        count += len(key_hashes)
        for key_hash, checksum in zip(key_hashes, page.checksums(), strict=True):
            sums[key_hash % RANGE_COUNT] += sign * checksum
    return count


def _settle(pair: Pair, pipeline: Pipeline, ranges: set[int]) -> Iterator[Difference]:
    """Yield the differences in some ranges, after giving changing rows some chances to rest."""
    changing: dict[int, Difference] = {}
    for _ in range(_ROUNDS):
        mark = pipeline.mark()
        original = _hold(pair, pair.scan_original(), ranges)
        pipeline.catch_up()
        copy = _hold(pair, pair.scan_copy(), ranges)
        found = {
            identity: difference
            for identity in changing.keys() or original.keys() | copy.keys()
            if (difference := _difference(pair, original.get(identity), copy.get(identity)))
        }
        changing = {}
        for rows in pipeline.rows_since(mark) if found else ():
            for identity in found.keys() & pair.page_of(rows).key_hashes():
                changing[identity] = Difference("changing", found.pop(identity).key)
        yield from found.values()
        if not changing:
            return
        ranges = {held[one].range for held in (original, copy) for one in changing if one in held}
    yield from changing.values()


def _hold(pair: Pair, pages: Iterable[Page], ranges: set[int]) -> dict[int, _Held]:
    """Return the rows in some ranges, by the hash of their key's meaning."""
    held: dict[int, _Held] = {}
    for page in pages:
        numbers = [key_hash % RANGE_COUNT for key_hash in page.key_hashes()]
        if not (indexes := [at for at, number in enumerate(numbers) if number in ranges]):
            continue
        some = page.select(indexes)
        for at, (identity, row) in enumerate(zip(some.key_hashes(), some.rows(), strict=True)):
            if identity not in held:
                values = [column[at] for column in some.columns]
                key = values[: len(pair.key)] or list(map(_shown, values))
                held[identity] = _Held(numbers[indexes[at]], key, [])
            held[identity].hashes.append(tuple(map(hash, map(repr, row))) if pair.key else ())
    return held


def _shown(value: object) -> object:
    text = to_text(value)
    return value if len(text) <= _SHOWN_CHARACTERS else f"{text[:_SHOWN_CHARACTERS]}..."


def _difference(pair: Pair, original: _Held | None, copy: _Held | None) -> Difference | None:
    ours, theirs = (held.hashes if held else [] for held in (original, copy))
    if ours == theirs or not (held := original or copy):
        return None
    # The key's values are spelled as in a change record.
    key = from_json(to_json(dict(zip(pair.key or pair.columns, held.key, strict=True))))
    missing, extra = Counter(ours) - Counter(theirs), Counter(theirs) - Counter(ours)
    if missing and extra:
        values = zip(pair.columns, min(missing), min(extra), strict=True)
        return Difference("different", key, [name for name, a, b in values if a != b])
    if missing or extra:
        return Difference("missing" if missing else "extra", key, count=(missing + extra).total())
    return None
