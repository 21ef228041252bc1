"""How ``pabal kafka-console-producer`` splits a line into headers, key and value."""

from __future__ import annotations

import re
from itertools import combinations
from typing import Any

from pabal._cli.kafka import java
from pabal._cli.kafka.tool import is_true
from pabal.errors import PabalError

__all__ = ["LineReader"]

_OF_HEADERS = {"headers.delimiter": "\t", "headers.separator": ",", "headers.key.separator": ":"}
_SEPARATORS = {**_OF_HEADERS, "key.separator": "\t"}


class LineReader:
    """Reads lines with the properties of Kafka's LineMessageReader.

    Examples
    --------
    >>> LineReader({"parse.key": "true", "key.separator": ":"}).record_of(b"ann:tea", 1)
    {'headers': None, 'key': b'ann', 'value': b'tea'}
    """

    def __init__(self, properties: dict[str, str]) -> None:
        self._properties = _SEPARATORS | properties
        self._has_headers = is_true(properties, "parse.headers")
        self._has_key = is_true(properties, "parse.key")
        self._ignores_errors = is_true(properties, "ignore.error")
        self._null = properties.get("null.marker")
        distinct = [*combinations(_OF_HEADERS, 2), *(("null.marker", one) for one in _SEPARATORS)]
        for first, second in distinct:
            if self._properties.get(first) == self._properties[second]:
                raise PabalError(f"{first} and {second} may not be equal")
        try:
            self._between_headers = re.compile(self._properties["headers.separator"])
        except re.error as error:
            raise PabalError(f"headers.separator is no regular expression: {error}") from error

    def record_of(self, line: bytes, number: int) -> dict[str, Any]:
        """The arguments of `Producer.send` for a line; its number is for error messages."""
        rest = line.decode(errors="surrogateescape")
        headers = key = None
        if self._has_headers:
            pairs, rest = self._cut(rest, "headers.delimiter", number)
            if pairs is not None and pairs != self._null:
                parts = java.split(self._between_headers, pairs)
                headers = [self._header(pair, number) for pair in parts]
        if self._has_key:
            key, rest = self._cut(rest, "key.separator", number)
        return {"headers": headers, "key": self._data(key), "value": self._data(rest)}

    def _cut(self, text: str, separator: str, number: int) -> tuple[str | None, str]:
        """What stands before and after a separator; None and all text if it may be missing."""
        wanted = self._properties[separator]
        at = text.find(wanted)
        if at >= 0:
            return text[:at], text[at + len(wanted) :]
        if self._ignores_errors:
            return None, text
        name = separator.replace(".", " ")
        raise PabalError(f"No {name} found on line number {number}: {text[:200]!r}")

    def _header(self, pair: str, number: int) -> tuple[str, bytes | None]:
        name, value = self._cut(pair, "headers.key.separator", number)
        if name is None:
            return pair, None
        if name == self._null:
            raise PabalError(f"The name of a header is the null marker on line number {number}")
        return name, self._data(value)

    def _data(self, text: str | None) -> bytes | None:
        return None if text is None or text == self._null else text.encode(errors="surrogateescape")
