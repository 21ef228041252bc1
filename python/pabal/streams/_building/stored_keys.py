"""Finds out whether a program spells keys as its stored state has them.

A decimal, date, time or UUID in a key has one spelling, but a text has the one that was sent, and
format 1 kept all of these as texts. Stored keys cannot be rewritten, because their bytes choose
their partition. So decimals go on with their digits, and the other types need keys that happen to
have the usual spelling.
"""

import json
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from typing import Any

from pabal import _core
from pabal._rows.column_types import Field, Schema, Type

Entry = tuple[bytes, bool]  # The key of a changelog's record, and whether it has a value.

_USUAL = {
    "date": re.compile(r"\d{4}-\d\d-\d\d"),
    "time": re.compile(r"\d\d:\d\d:\d\d(\.(?!0{6})\d{6})?"),
    "uuid": re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}"),
}
_WINDOW_PREFIX_BYTES = 17


def spellings(keys: Iterable[Schema], *, keeps_digits: bool = False) -> list[str]:
    """Return how each part of the keys is spelled that is stored as a text.

    Examples
    --------
    >>> key = Field("shop", Type("text")), Field("n", Type("integer")), Field("at", Type("time"))
    >>> spellings([key])
    ['text', 'time']
    """
    found = [spelling for key in keys for _, spelling in _parts(key)]
    return ["text" if keeps_digits and one == "decimal" else one for one in found]


def had_digits(keys: Iterable[Schema], earlier: Sequence[str] | None) -> bool:
    """Return whether a decimal in these keys was stored as a text."""
    return ("text", "decimal") in _pairs(earlier, spellings(keys))


def as_texts(schema: Schema) -> Schema:
    """Return a schema with texts in the place of decimals."""
    return tuple(
        Field(one.name, Type("text"))
        if one.type.kind == "decimal"
        else Field(one.name, replace(one.type, fields=as_texts(one.type.fields)))
        for one in schema
    )


def conflict(
    plan: _core.Plan,
    store: _core.PlanStore,
    earlier: Sequence[str] | None,
    now: Sequence[str],
    read_changelog: Callable[[str], Iterable[Entry]],
) -> str:
    """Return why new rows would not find the stored ones, or nothing if they would."""
    changed = [(old, new) for old, new in _pairs(earlier, now) if old != new]
    for old, new in changed:
        if old != "text":
            return f"its key had a {old} where it now has a {new}, which is spelled differently"
    if not changed or store.changelog is None:
        return ""
    unusual: dict[bytes, str] = {}
    for entry, exists in read_changelog(plan.topics[store.changelog].name):
        if not exists:
            unusual.pop(entry, None)
        elif found := next(_unusual_in_entry(entry, store.keys), ""):
            unusual[entry] = found
    return next(iter(unusual.values()), "")


def _spelling(kind: Type) -> str | None:
    if kind.form == "uuid":
        return "uuid"
    return kind.kind if kind.kind in ("text", "decimal", "date", "time") else None


def _parts(schema: Schema) -> Iterator[tuple[str, str]]:
    for one in schema:
        if spelling := _spelling(one.type):
            yield one.name, spelling
        yield from ((one.name, nested) for _, nested in _parts(one.type.fields))


def _pairs(earlier: Sequence[str] | None, now: Sequence[str]) -> list[tuple[str, str]]:
    return list(zip(["text"] * len(now) if earlier is None else earlier, now, strict=False))


def _unusual_in_entry(entry: bytes, keys: Sequence[Schema]) -> Iterator[str]:
    """The files in cpp/streams/stages describe these entries."""
    space, schema = entry[:1], keys[-1 if entry.startswith(b"b") else 0]
    if space in (b"r", b"w"):
        key = entry[1 if space == b"r" else _WINDOW_PREFIX_BYTES :]
    elif space in (b"a", b"b"):
        size = at = 0
        while entry[1 + at] & 0x80:
            size, at = size | (entry[1 + at] & 0x7F) << 7 * at, at + 1
        key = entry[2 + at :][: size | entry[1 + at] << 7 * at]
    else:
        return
    if not any(_parts(schema)):
        return
    is_bare = len(schema) == 1 and _spelling(schema[0].type)
    data = key.decode(errors="replace") if is_bare else json.loads(key)
    for one, value in zip(schema, [data] if len(schema) == 1 else data, strict=True):
        yield from _unusual(one.name, one.type, value)


def _unusual(name: str, kind: Type, data: Any) -> Iterator[str]:
    if data is None:
        return
    spelling = _spelling(kind) or ""
    if spelling in _USUAL and not _USUAL[spelling].fullmatch(data):
        yield (
            f"its key {name} was a text and is now a {spelling}, so no row would find the stored "
            f"key {data!r} (declare the field as str to go on with it)"
        )
    elif kind.kind == "list":
        for item in data:
            yield from _unusual(name, kind.fields[0].type, item)
    else:
        for one in kind.fields:
            yield from _unusual(name, one.type, data.get(one.name))
