"""Compares keys by their values.

Writers spell the same key in different ways: ``1`` or ``{"id":1}``, ``{"id":1,"shop":"a"}`` or
``[1,"a"]``. They cannot switch to one spelling, because the bytes of a key choose its partition. So
readers normalize keys with `_core.key_value`, which gives equal keys equal bytes.
"""

from collections import defaultdict
from contextlib import suppress
from dataclasses import replace
from typing import Any

from pabal import _core
from pabal._keys.schemas import NO_SCHEMA, KeySchema
from pabal._rows.changes import Headers
from pabal._rows.column_types import NULL, type_named
from pabal._rows.decoding import decode, key_text, unwrapped
from pabal._rows.inference import type_of
from pabal._rows.json_values import from_json, to_json
from pabal._rows.layout import Layout

Recipe = tuple[str, list[tuple[int, str]]]  # See cpp/bindings/streams/key_value.h.
_Names = tuple[str, ...]
_Shape = _Names | int  # The names of an object's fields, or the number of another key's fields.

_MEANINGS = {"decimal": "n", "real": "n", "duration": "n", "timestamp": "t", "time": "t"}
_TEXT = " "
_UNKNOWN = "?"  # The prefix of keys whose names are ambiguous.


def is_key(wanted: Any, key: Any, layout: Layout) -> bool:
    """Return whether the bytes of a key, or a deserialized key, have the ``wanted`` value.

    That is a single value, a dict of the key's fields, or a list of their values.

    Examples
    --------
    >>> is_key(1, b'{"id":1}', Layout()), is_key([1, "a"], b'{"id":1,"shop":"a"}', Layout())
    (True, True)
    """
    if key is None or isinstance(wanted, bytes):
        return bool(key == wanted)
    if isinstance(key, bytes):
        key = key_text(key)
    if type(key) is type(wanted) and key == wanted:
        return True
    names, values = _fields(key := parsed_key(key, keeps_quotes=isinstance(wanted, str)), layout)
    if isinstance(wanted, dict):
        sought = [wanted[name] for name in names] if wanted.keys() == set(names) else []
    else:
        is_spread = isinstance(wanted, list | tuple) and values != [list(wanted)]
        sought = list(wanted) if is_spread else [wanted]
    if len(sought) != len(values) or not values:
        return bool(wanted == key)
    # The text "7.0" is another key than the integer 7, but the same as the decimal.
    meanings = [
        _meaning(layout, name, *pair) or _TEXT
        for name, *pair in zip(names or [""] * len(values), sought, values, strict=True)
    ]
    recipe = "", [*enumerate(meanings)]
    try:
        return _value_of(sought, recipe) == _value_of(values, recipe)
    except ValueError, TypeError:  # A deserializer may return anything.
        return bool(wanted == key)


class KeyValues:
    """Normalizes the keys of one topic, so that equal keys have equal bytes.

    A key without field names or types, such as ``1``, takes them from the topic's other keys.
    Keys whose schemas have different names belong to different tables, and are never equal.

    Keys with equal bytes are always the same key, as they are for compaction. So if writers
    disagree about a name or a type, it is ignored.

    Examples
    --------
    >>> values = KeyValues()
    >>> values.of({"id": 2.0, "shop": "b"}) == values.of([2, "b"])
    True
    """

    def __init__(self) -> None:
        self._orders: dict[frozenset[str], _Names] = {}  # Of all names, as they first came.
        self._declared: defaultdict[int, set[_Names]] = defaultdict(set)  # For other than objects.
        self._meanings: defaultdict[str, set[str]] = defaultdict(set)
        self._recipes: dict[_Shape, Recipe] = {}
        self._prefixes: dict[str, str] = {}  # For each name of a key's schema.

    def learn(self, key: Any, layout: Layout, schema: KeySchema = NO_SCHEMA) -> None:
        """Note the names and types of a `parsed_key`."""
        types = {name: type_named(kind) for name, kind in schema.widest_types.items()}
        layout = replace(layout, key=layout.key or types)
        if schema.name:  # Keys without a schema belong to the first table.
            self._prefixes.setdefault(schema.name, ascii(schema.name) if self._prefixes else "")
        names, values = _fields(key, layout)
        if names:
            self._orders.setdefault(frozenset(names), names)
        if names and not isinstance(key, dict):
            self._declared[len(names)].add(names)
        for name, value in zip(names, values, strict=False):
            if meaning := _meaning(layout, name, value):
                self._meanings[name].add(meaning)
            elif layout.key and isinstance(value, str) and _kind_in(layout, name) != "integer":
                self._meanings[name].add(_TEXT)  # Its writer would have declared another type.

    def recipe(self, key: Any, schema: KeySchema = NO_SCHEMA) -> Recipe:
        """Return how to compare all keys with the fields of this one, until `revise` is called."""
        names, values = _fields(key, Layout())
        if (shape := names or len(values)) not in self._recipes:
            self._recipes[shape] = self._recipe(shape)
        prefix, fields = self._recipes[shape]
        return self._prefixes.get(schema.name, "") + prefix, fields

    def of(self, key: Any, schema: KeySchema = NO_SCHEMA) -> bytes:
        """Return the normalized bytes of a key."""
        return _value_of(_fields(key, Layout())[1], self.recipe(key, schema))

    def revise(self) -> bool:
        """Apply all that was learned, and return whether that changes a recipe."""
        old, self._recipes = self._recipes, {shape: self._recipe(shape) for shape in self._recipes}
        return old != self._recipes

    @property
    def is_ambiguous(self) -> bool:
        """Whether keys without names were kept apart from objects, since several names fit them."""
        counts = (len(shape) for shape in self._recipes if not isinstance(shape, int))
        return any(
            self._recipes[count][0] == _UNKNOWN for count in counts if count in self._recipes
        )

    def _recipe(self, shape: _Shape) -> Recipe:
        if isinstance(shape, int):
            known = self._declared[shape] or {n for n in self._orders.values() if len(n) == shape}
            if len(known) != 1:
                return _UNKNOWN if known else "", [(index, _TEXT) for index in range(shape)]
            (shape,) = known
        order = self._orders.setdefault(frozenset(shape), shape)
        meanings = (self._meanings[name] for name in order)
        agreed = [min(given) if len(given) == 1 else _TEXT for given in meanings]
        # The first names need no prefix, so that learning them seldom changes a recipe.
        prefix = "" if order == next(iter(self._orders.values())) else ascii(order)
        return prefix, list(zip(map(shape.index, order), agreed, strict=True))


def parsed_key(key: Any, *, keeps_quotes: bool = True, reads_iso: bool = False) -> Any:
    """Return the JSON in a text, without JsonConverter's schema. Quotes may belong to the text."""
    if isinstance(key, str) and key.startswith(("{", "[") if keeps_quotes else ("{", "[", '"')):
        with suppress(ValueError, LookupError, TypeError, AttributeError, ArithmeticError):
            return unwrapped(from_json(key), reads_iso)[0]
    return key


def is_read_by_core(parsed: object, key: bytes) -> bool:
    """Return whether ``KeyReader`` in key_value.cc finds the fields of a parsed key in its JSON."""
    try:
        document = from_json(key)
    except ValueError:
        return False
    match document:
        case {"schema": dict(), "payload": dict(payload), **others} if not others:
            document = payload
    return isinstance(parsed, dict | list) and repr(parsed) == repr(document)  # NaN equals nothing.


def _fields(key: Any, layout: Layout) -> tuple[_Names, list[Any]]:
    """Return the names of a key's fields, if they are known, and their values."""
    if isinstance(key, dict):
        return tuple(key), list(key.values())
    values = key if isinstance(key, list) and key[1:] else [key]
    return tuple(layout.key) if len(layout.key) == len(values) else (), values


def _kind_in(layout: Layout, name: str) -> str:
    return (layout.key.get(name) or layout.columns.get(name, NULL)).kind


def _meaning(layout: Layout, name: str, *values: object) -> str | None:
    """Return how to interpret a text in this field, if its type or a value shows that.

    Floats are ignored: JSON writes them as numbers, so they say nothing about texts.
    """
    shown = (type_of(value).kind for value in values if not isinstance(value, float))
    kinds = (_kind_in(layout, name), *shown)
    return next(filter(None, map(_MEANINGS.get, kinds)), None)


def _value_of(fields: list[Any], recipe: Recipe) -> bytes:
    key = {str(index): value for index, value in enumerate(fields)}
    return _core.key_value(to_json(key).encode(), recipe)


def row_identity(key: bytes | None, value: bytes | None, headers: Headers) -> bytes | None:
    """Return the bytes that all versions of a row share; None if no other record replaces it.

    Raises a `ValueError` if the record does not identify its row.
    """
    change = decode(key, value, headers, lazy_key=True)
    if change.layout.row_key is not None and change.row is None and not change.row_key:
        raise ValueError(
            "the key of the tombstone does not tell which row to delete; for sessions, keep the "
            "columns of their key and window_start, or use emit='final'"
        )
    if (names := change.row_key) is None:
        return key
    row = change.logged_row()
    return to_json({name: row[name] for name in names}).encode() if names else None
