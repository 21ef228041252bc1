"""Finds the rows in which a table and its copy differ, while both are in use.

One scan of each table gives the checksums of ranges of keys. In a range whose checksums differ,
those of the rows show which keys are suspect, and only their rows are kept in a second scan.

That scan reads the table, waits for the connectors, and reads the copy. A row of the copy is right
if it equals the table's, or one that the topic got meanwhile. Otherwise it is a difference, unless
the row has changed: then it is read again.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass, field
from itertools import islice
from typing import Any

from pabal._base.real_time import monotonic
from pabal._rows.changes import Change
from pabal._rows.json_values import from_json, to_json, to_text
from pabal.connect._verify.canonical_values import respelled
from pabal.connect._verify.checksums import Checksums
from pabal.connect._verify.data_path import Flow
from pabal.connect._verify.report import Difference
from pabal.connect._verify.row_pages import Page, Row
from pabal.connect._verify.table_pair import Pair

HELD_VALUES = 1_000_000  # About how many values of a table are compared one by one at a time.
_ROUNDS = 4  # How often a changing row is read.
_LOG_DELAY_SECONDS = 0.7  # With synchronous_commit off, PostgreSQL shows rows before it logs them.
_SHOWN_CHARACTERS = 100  # Of a value in a table without a key.

_Hashes = tuple[int, ...]  # Of the values of a row.


@dataclass
class Findings:
    """The differences of a pair, which are not all if there are very many."""

    rows: int
    differences: list[Difference] = field(default_factory=list)
    is_complete: bool = True


@dataclass(slots=True)
class _Held:
    """The rows of one table that have the same key."""

    key_hash: int  # As a scan has it.
    key: list[Any]  # As it was read.
    rows: list[_Hashes]


def compare(pair: Pair, flow: Flow) -> Findings:
    """Return the differences between a table and its copy."""
    limit = HELD_VALUES // max(len(pair.columns), 10)
    with closing(Checksums()) as original, closing(Checksums()) as copy:
        original.add(pair.scan_original())
        copy.add(pair.scan_copy())
        findings, suspects = Findings(original.rows), original.differences(copy)
        while some := set(islice(suspects, limit)):
            if len(findings.differences) >= limit // 2:
                findings.is_complete = False
                break
            if len(some) == limit and pair.has_lines:  # The copy may spell a column otherwise.
                return compare(pair.without_lines(), flow)
            findings.differences += _settle(pair, flow, some)
    return findings


def _settle(pair: Pair, flow: Flow, suspects: set[int]) -> Iterator[Difference]:
    """Yield the differences among the rows whose keys have these hashes."""
    changing: dict[int, Difference] = {}
    for _ in range(_ROUNDS):
        mark = flow.mark()
        original = _hold(pair, pair.scan_original(), suspects)
        logged_at = monotonic() + _LOG_DELAY_SECONDS
        flow.catch_up()
        copy = _hold(pair, pair.scan_copy(), suspects)
        found = {
            identity: difference
            for identity in original.keys() | copy.keys()
            if (difference := _difference(pair, original.get(identity), copy.get(identity)))
        }
        changing = {}
        for changes in flow.changes_since(mark, logged_at) if found else ():
            for identity, change in _identified(pair, changes):
                if identity in found:
                    changing[identity] = Difference("changing", found.pop(identity).key)
                ours, theirs = original.get(identity), copy.get(identity)
                if identity in changing and _is_result_of(pair, change, ours, theirs):
                    del changing[identity]
        yield from found.values()
        if not changing:
            return
        suspects = {
            held[one].key_hash for held in (original, copy) for one in changing if one in held
        }
    yield from changing.values()


def _hold(pair: Pair, pages: Iterable[Page], key_hashes: set[int]) -> dict[int, _Held]:
    """Return the rows with some keys, by their identity: the hash of the key's meaning."""
    held: dict[int, _Held] = {}
    for page in pages:
        chosen = {at: one for at, one in enumerate(page.key_hashes()) if one in key_hashes}
        if not chosen:
            continue
        some = page.select(list(chosen))
        rows = zip(chosen.values(), some.key_hashes(), some.rows(), strict=True)
        for at, (key_hash, identity, row) in enumerate(rows):
            if identity not in held:
                key = [some.columns[place][at] for place in pair.key_places]
                held[identity] = _Held(key_hash, key if pair.key else list(map(_shown, key)), [])
            held[identity].rows.append(_hashes(row) if pair.key else ())
    return held


def _hashes(row: Row) -> _Hashes:
    return tuple(map(hash, map(repr, row)))


def _shown(value: object) -> object:
    text = to_text(value)
    return value if len(text) <= _SHOWN_CHARACTERS else f"{text[:_SHOWN_CHARACTERS]}..."


def _identified(pair: Pair, changes: Sequence[Change]) -> Iterator[tuple[int, Change]]:
    """Yield the changes with the identities of their rows, and also of their old rows."""
    old = [Change(None, before=one.before) for one in changes if one.before and one.row]
    changes = [*changes, *old]
    page = pair.page_of([one.logged_row() | one.key_fields() for one in changes])
    return zip(page.key_hashes(), changes, strict=True)


def _is_result_of(pair: Pair, change: Change, original: _Held | None, copy: _Held | None) -> bool:
    """Return whether the copy has a row as a change has left it."""
    if not pair.key or change.operation is None:
        return False
    if change.row is None or copy is None:
        return change.row is None and copy is None
    sent = _hashes(pair.page_of([change.row]).rows()[0])
    kept = original.rows[0] if original else sent
    values = zip(pair.columns, sent, kept, strict=True)
    row = tuple(old if name in change.unchanged else new for name, new, old in values)
    return copy.rows == [row]


def _difference(pair: Pair, original: _Held | None, copy: _Held | None) -> Difference | None:
    ours, theirs = (held.rows if held else [] for held in (original, copy))
    if ours == theirs or not (held := original or copy):
        return None
    types, values = pair.original.types, zip(pair.key or pair.columns, held.key, strict=True)
    key = from_json(to_json({name: respelled(types[name], value) for name, value in values}))
    missing, extra = Counter(ours) - Counter(theirs), Counter(theirs) - Counter(ours)
    if missing and extra:
        hashes = zip(pair.columns, min(missing), min(extra), strict=True)
        return Difference("different", key, [name for name, a, b in hashes if a != b])
    if missing or extra:
        return Difference("missing" if missing else "extra", key, count=(missing + extra).total())
    return None
