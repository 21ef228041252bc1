"""Spells new keys as the stored keys of a topic are spelled.

Writers spell one key in different ways, such as ``1``, ``{"id":1}`` and ``{"id": 1}``. The bytes of
a key choose its partition, and compaction compares them, so a later writer has to follow.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Any, Literal

from pabal._client.serializing.json_writing import to_json
from pabal._client.serializing.key_bytes import key_bytes, key_data, whole_number
from pabal._protocol.records import Record
from pabal._rows.json_values import from_json
from pabal._rows.layout import layout_of

_INTEGER = re.compile(r"0|-?[1-9][0-9]{0,18}")
_STRINGS = re.compile(r'"(?:[^"\\]|\\.)*"')
_TOKENS = re.compile(rf"{_STRINGS.pattern}|[,:]")


@dataclass(frozen=True)
class Spelling:
    """How all keys of a topic are written.

    Examples
    --------
    >>> Spelling("object", ("id", "shop"), (int, str), is_spaced=True).bytes_of(("7", "a"))
    b'{"id": 7, "shop": "a"}'
    """

    form: Literal["bare", "quoted", "array", "object", "binary"]
    names: tuple[str, ...] = ()  # Of the key's fields, if they are known.
    kinds: tuple[type | None, ...] = (None,)  # For each field, int or str if all keys have that.
    is_spaced: bool = False  # A space follows each comma and colon, as after `json.dumps`.
    around: tuple[str, str] = ("", "")  # The envelope of JsonConverter.
    size_bytes: int = 0  # Of a binary number.

    def fits(self, names: Sequence[str]) -> bool:
        """Return whether a key of these fields is one of the topic's keys."""
        return {*names} == {*self.names} if self.names else len(names) == len(self.kinds)

    def bytes_of(self, key: object) -> bytes | None:
        """Return a key in this spelling, or its `key_bytes` if it has other fields."""
        values = self._values_of(key_data(key))
        if values is None:
            return key_bytes(key)
        values = list(map(_as_kind, values, self.kinds, strict=False))
        if self.form == "binary" and isinstance(number := values[0], int):
            with suppress(OverflowError):  # No other writer can have such a key.
                return number.to_bytes(self.size_bytes, "big", signed=True)
        if self.form in ("bare", "binary"):
            return key_bytes(values[0])
        if self.form == "object":
            text = to_json(dict(zip(self.names, values, strict=True)))
        else:
            text = to_json(values if self.form == "array" else values[0])
        if self.is_spaced:
            text = _TOKENS.sub(lambda found: found[0] + " " * (found[0] in ",:"), text)
        return text.join(self.around).encode()

    def _values_of(self, key: Any) -> list[Any] | None:
        if isinstance(key, dict):
            # Without its name, {"user":1} would become the same key as {"order":1}.
            is_known = bool(self.names or len(key) > 1) and self.fits(list(key))
            return [key[name] for name in self.names or key] if is_known else None
        if isinstance(key, list):
            is_spread = len(key) == len(self.kinds) and (len(key) > 1 or self.form == "array")
            return key if is_spread else None
        # The caller has spelled these, for example by reading them from the topic.
        is_spelled = isinstance(key, bytes | bytearray | memoryview) or (
            isinstance(key, str) and key.startswith(("{", "[", '"'))
        )
        is_other = self.kinds == (int,) and type(_as_kind(key, int)) is not int
        return None if key is None or is_spelled or is_other or len(self.kinds) > 1 else [key]


def _as_kind(value: object, kind: type | None) -> object:
    value = whole_number(value)
    if kind is int and isinstance(value, str) and _INTEGER.fullmatch(value):
        return int(value)
    return str(value) if kind is str and type(value) is int else value


def spelling_in(records: Sequence[Record]) -> Spelling | None:
    """Return the spelling that the keys of these records have, unless they have several."""
    keys = {record.key for record in records if record.key}
    if not keys:
        return None
    found = _of_binary_numbers(keys) or _of_texts(keys)
    declared = {_declared_names(record) for record in records if record.key} - {()}
    if found and not found.names and [*map(len, declared)] == [len(found.kinds)]:
        return replace(found, names=declared.pop())
    return found


def _declared_names(record: Record) -> tuple[str, ...]:
    with suppress(ValueError):
        return tuple(layout_of(record.headers).key)
    return ()


def _of_binary_numbers(keys: set[bytes]) -> Spelling | None:
    """Recognize Java's integers and longs, nearly all of which have a byte that no text has."""
    size, *other_sizes = set(map(len, keys))
    if other_sizes or size not in (4, 8) or not all(key[0] in (0, 255) for key in keys):
        return None
    first, *others = {key[:5] for key in keys}
    has_schema_id = size == 8 and not others and first[:3] == bytes(3) and any(first)
    return None if has_schema_id else Spelling("binary", kinds=(int,), size_bytes=size)


def _of_texts(keys: set[bytes]) -> Spelling | None:
    try:
        examples = [_example(key.decode()) for key in keys]
    except UnicodeDecodeError:
        return None
    spellings = {spelling for spelling, _ in examples}
    if len(spellings) > 1 or (spelling := spellings.pop()).form == "bare":
        return None if spellings else spelling
    columns = zip(*(values for _, values in examples), strict=True)
    seen = [{type(value) for value in column if value is not None} for column in columns]
    return replace(spelling, kinds=tuple(one.pop() if len(one) == 1 else None for one in seen))


def _example(text: str) -> tuple[Spelling, list[Any]]:
    """Return the spelling of one key, without the kinds, and its values."""
    try:
        key = from_json(text) if text.startswith(("{", "[", '"')) else None
    except ValueError:
        key = None
    if not key:
        return Spelling("bare"), [text]
    is_spaced, around = " " in _STRINGS.sub("", text), ("", "")
    if isinstance(key, dict) and list(key) == ["schema", "payload"]:
        start = text.rfind(payload := '"payload":' + " " * is_spaced) + len(payload)
        key, around = key["payload"], (text[:start], "}")
    if isinstance(key, dict):
        spelling, values = Spelling("object", tuple(key)), list(key.values())
    elif isinstance(key, list):
        spelling, values = Spelling("array"), key
    else:
        spelling, values = Spelling("quoted"), [key]
    return replace(
        spelling, kinds=(None,) * len(values), is_spaced=is_spaced, around=around
    ), values
