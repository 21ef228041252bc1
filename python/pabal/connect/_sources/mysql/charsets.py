"""Makes text of the strings in the binary log, which have the character sets of their columns.

Most of Python's codecs differ from the server's in some characters. There the server converts each
character once, so that a string from the log equals that from a snapshot.
"""

import re
from collections.abc import Callable
from typing import NamedTuple

from pabal.connect._sources.mysql.connection import Connection
from pabal.connect._sources.mysql.values import decoder

_EXACT_IN_PYTHON = ("utf8", "utf8mb3", "utf8mb4", "ucs2", "utf16", "utf16le", "utf32", "latin1")
# The bytes of a character, in the sets where it may have several.
_CHARACTERS = {
    **dict.fromkeys(("sjis", "cp932"), rb"[\x81-\x9f\xe0-\xfc]?."),
    **dict.fromkeys(("ujis", "eucjpms"), rb"\x8f?[\x80-\xff]?."),
    **dict.fromkeys(("big5", "euckr", "gb2312", "gbk"), rb"[\x81-\xfe]?."),
    "gb18030": rb"(?:[\x81-\xfe][0-9])?[\x81-\xfe]?.",
}
_MAX_COLUMNS = 1000  # Of a query.


class Charset(NamedTuple):
    """A character set, and the function that makes text of its strings."""

    name: str
    decode: Callable[[bytes], str]


BINARY = Charset("binary", decoder("binary"))


def by_collation(connection: Connection) -> dict[int, Charset]:
    """Return the character set for the id of each collation."""
    # Since MariaDB 10.10, only the second table has all ids.
    has_ids = connection.query(
        "show columns from information_schema.collation_character_set_applicability like 'ID'"
    )
    table = "collation_character_set_applicability" if has_ids else "collations"
    rows = connection.query(f"select id, character_set_name from information_schema.{table}")
    sets = {name: _charset(connection, name) for name in {name for _, name in rows}}
    return {int(collation): sets[name] for collation, name in rows}


def _charset(connection: Connection, name: str) -> Charset:
    if name == BINARY.name:
        return BINARY
    if name in _EXACT_IN_PYTHON:
        return Charset(name, decoder(name))
    split = re.compile(_CHARACTERS.get(name, b"."), re.DOTALL).findall
    known: dict[bytes, str] = {}

    def decode(data: bytes) -> str:
        characters = split(data)
        new = list(set(characters).difference(known))
        for start in range(0, len(new), _MAX_COLUMNS):
            part = new[start : start + _MAX_COLUMNS]
            texts = (f"convert(convert(x'{one.hex()}' using {name}) using utf8mb4)" for one in part)
            (row,) = connection.query(f"select {', '.join(texts)}")
            known.update(zip(part, (text or "?" for text in row), strict=True))
        return "".join(map(known.__getitem__, characters))

    return Charset(name, decode)
