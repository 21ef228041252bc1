"""The fields of JSON objects as the columns of a list of records, spelled as they were written."""

import json
from collections.abc import Iterator, Mapping, Sequence
from itertools import islice
from typing import NamedTuple

from pabal._console.markup.record_views import MOST_SHOWN, View

__all__ = ["Fields", "columns_of", "fields_of"]

_MOST_COLUMNS = 40
_FEW_COLUMNS = 6  # So many are in sight without scrolling.
_KEPT_LETTERS = 200


class Fields(NamedTuple):
    """The beginnings of an object's fields, by names like ``customer.country``. Null is None."""

    texts: Mapping[str, str | None]
    is_whole: bool  # Whether they tell all that the value does.


class _Literal(str):
    """A number with its digits."""

    __slots__ = ()


class _Object(list[tuple[str, object]]):
    """The members of an object, among which a name may occur twice."""


def fields_of(value: View, wanted: Sequence[str], *, with_others: bool) -> Fields:
    """Return the ``wanted`` fields of a value, and perhaps its other ones.

    Examples
    --------
    >>> fields_of(View(b'{"a": {"b": 1.10}, "c": [1, "x"]}'), [], with_others=True)
    Fields(texts={'a.b': '1.10', 'c': '[1, "x"]'}, is_whole=True)
    """
    if not wanted and len(value.data or b"") > MOST_SHOWN:
        return Fields({}, is_whole=False)
    try:
        document = json.loads(
            (value.data or b"").decode("utf-8-sig"),  # As the filter reads it.
            parse_int=_Literal,
            parse_float=_Literal,
            parse_constant=_Literal,
            object_pairs_hook=_Object,
        )
        members = list(_members(document, ""))
        chosen = [(name, item) for name, item in members if name in wanted]
        leaves = [(name, item) for name, item in members if not (type(item) is _Object and item)]
        if is_table := with_others and 0 < len(dict(leaves)) == len(leaves):
            chosen += leaves[:_MOST_COLUMNS]
        texts = {name: _text(item) for name, item in chosen}
    except ValueError, RecursionError:
        return Fields({}, is_whole=value.data is None)
    return Fields(texts, is_table and len(leaves) <= _MOST_COLUMNS)


def columns_of(rows: Sequence[Fields], wanted: Sequence[str]) -> list[str]:
    """Return the names of the columns. Among many, those that never differ come last."""
    others = list(dict.fromkeys(name for row in rows for name in row.texts if name not in wanted))
    if len(others) > _FEW_COLUMNS:
        others.sort(key=lambda name: len({row.texts.get(name) for row in rows if row.texts}) == 1)
    return [*wanted, *others[:_MOST_COLUMNS]]


def _members(item: object, prefix: str) -> Iterator[tuple[str, object]]:
    for name, member in item if isinstance(item, _Object) else ():
        yield prefix + name, member
        yield from _members(member, f"{prefix}{name}.")


def _text(item: object) -> str | None:
    if item is None:
        return None
    text = item if isinstance(item, str) else "".join(islice(_tokens(item), _KEPT_LETTERS))
    return text[:_KEPT_LETTERS]


def _tokens(item: object) -> Iterator[str]:
    if isinstance(item, tuple):
        yield from (*_tokens(item[0]), ": ")
        yield from _tokens(item[1])
    elif isinstance(item, list):
        yield "{" if isinstance(item, _Object) else "["
        for at, inner in enumerate(item):
            yield ", " if at else ""
            yield from _tokens(inner)
        yield "}" if isinstance(item, _Object) else "]"
    else:
        yield item if isinstance(item, _Literal) else json.dumps(item, ensure_ascii=False)
