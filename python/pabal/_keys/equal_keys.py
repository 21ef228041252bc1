"""Finds the keys that are equal by value among keys that are stored as text.

A key's *spelling* is all of its text except its values: its schema, or else its names, spaces and
kinds of values. Keys of one spelling are compared as text, so only the others have to be parsed.
"""

import re
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import lru_cache
from itertools import islice
from typing import NamedTuple

from pabal import _core
from pabal._keys.schemas import NO_SCHEMA, KeyHistory, KeySchema
from pabal._keys.values import KeyValues, Recipe, is_read_by_core, parsed_key
from pabal._rows.decoding import key_text
from pabal._rows.layout import Layout

__all__ = ["NOT_JSON", "EqualKeys", "has_two_spellings", "pattern_of"]

NOT_JSON = r"[^{\[](?s:.*)|"  # The spelling of a key that is neither an object nor an array.

_MOST_EXAMPLES = 16
_TEXT = r'"(?:[^"\\]|\\.)*"'
_REAL = r"-?[\d.]+[eE][-+]?\d+|-?\d+\.(?:\d*[1-9]|0)"
_PADDED = r"-?\d+\.(?P<fraction>\d+0)\b"  # Such a number is a decimal, and shows its scale.
_VALUES = {"text": _TEXT, "real": _REAL, "integer": r"-?\d+", "flag": "true|false"}
_GROUPS = "|".join(f"(?P<{kind}>{pattern})" for kind, pattern in _VALUES.items())
_TOKEN = re.compile(rf"{_TEXT}\s*:|{_PADDED}|{_GROUPS}|(?P<null>null)|(?s:.)", re.ASCII)
_escaped: Callable[[str], str] = lru_cache(maxsize=256)(re.escape)


def pattern_of(key: str) -> str:
    """Return a pattern, for Python and for Arrow, that matches the keys with this one's spelling.

    Examples
    --------
    >>> spelling = pattern_of('{"id":1}')
    >>> [bool(re.fullmatch(spelling, key)) for key in ('{"id":25}', '{"id": 1}', '{"id":1.0}')]
    [True, False, False]
    """
    if not key.startswith(("{", "[")):
        return NOT_JSON
    if key.startswith('{"schema"') and (end := key.find('"payload"')) > 0:
        return _escaped(key[:end]) + "(?s:.*)"
    if key.startswith('{"payload"') and (start := key.rfind('"schema"')) > 0:
        return "(?s:.*)" + _escaped(key[start:])
    return NOT_JSON if parsed_key(key) is key else _TOKEN.sub(_pattern_for, key)


def _pattern_for(token: re.Match[str]) -> str:
    if token.lastgroup is None:
        return _escaped(token[0])
    if fraction := token["fraction"]:
        return rf"(?:-?\d+\.\d{{{len(fraction)}}}|null)"
    # A null shows no kind.
    return f"(?:{_VALUES.get(token.lastgroup) or '|'.join(_VALUES.values())}|null)"


def has_two_spellings(keys: Sequence[bytes]) -> bool:
    """Return whether some keys show that their writers would give one key different bytes.

    Examples
    --------
    >>> has_two_spellings([b'{"id":1}', b"2"]), has_two_spellings([b'{"x":1}', b'{"x":1.5}'])
    (True, False)
    """
    examples = {pattern_of(key_text(key)): key for key in keys}.values()
    return any(_core.has_other_spelling(keys, key) for key in islice(examples, _MOST_EXAMPLES))


class _Example(NamedTuple):
    key: object  # It is parsed.
    schema: KeySchema
    is_read_by_core: bool


class EqualKeys:
    """Looks up some keys of one topic by their values, as `KeyValues` compares them.

    Examples
    --------
    >>> EqualKeys(['{"id":1}']).find(['{"id": 1.0}', '{"id":2}', "1"])
    {'{"id": 1.0}': '{"id":1}', '1': '{"id":1}'}
    """

    def __init__(self, keys: Sequence[str]) -> None:
        self.history = KeyHistory()  # Of the keys with a schema.
        self._values = KeyValues()
        self._examples: dict[str, _Example] = {}  # By spelling.
        self._recipes: dict[str, Recipe] = {}  # Of the spellings that the core can read.
        self._keys = {key: pattern_of(key) for key in keys}
        self._by_value: dict[bytes, str] = {}

    def find(self, others: Sequence[str]) -> dict[str, str]:
        """Return the first of the keys that has the same value, for each of ``others`` with one."""
        spellings = {key: pattern_of(key) for key in others}
        self._learn(spellings if self._examples else self._keys | spellings)
        found = {key: self._by_value.get(self._value(key, spellings[key])) for key in spellings}
        return {key: first for key, first in found.items() if first is not None}

    def _learn(self, spellings: dict[str, str]) -> None:
        known_count = len(self._examples)
        for key, spelling in spellings.items():
            if spelling not in self._examples:
                parsed, data = parsed_key(key, reads_iso=True), key.encode()
                example = _Example(parsed, KeySchema.of(data), is_read_by_core(parsed, data))
                self._examples[spelling] = example
                self._values.learn(parsed, Layout(), example.schema)
                if example.schema != NO_SCHEMA:
                    self.history.add(parsed, example.schema)
        if len(self._examples) == known_count:
            return
        self._values.revise()
        self._recipes = {
            spelling: self._values.recipe(example.key, example.schema)
            for spelling, example in self._examples.items()
            if example.is_read_by_core
        }
        self._by_value = {self._value(*pair): pair[0] for pair in reversed(self._keys.items())}

    def _value(self, key: str, spelling: str) -> bytes:
        if recipe := self._recipes.get(spelling):
            return _core.key_value(key.encode(), recipe)
        with suppress(ValueError):
            return self._values.of(parsed_key(key, reads_iso=True), self._examples[spelling].schema)
        return key.encode()
