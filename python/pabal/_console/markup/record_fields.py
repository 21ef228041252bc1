"""Keys, values and headers as the fields of a form, and back to exactly the same bytes."""

import re
from collections.abc import Iterable

from pabal._keys.binary_numbers import KINDS, forms_of, typed_key

__all__ = ["SPELLINGS", "bytes_of", "field_of", "has_damaged_name", "headers_of", "lines_of"]

SPELLINGS = {
    "text": "Text",
    "escapes": r"Text with \x00",
    "hex": "Hex",
    "int32": "Int32",
    "int64": "Int64",
    "uuid": "UUID in 16 bytes",
    "null": "Null",
}

Header = tuple[str, bytes | None]


def field_of(data: bytes | None, keep: str = "") -> tuple[str, str]:
    r"""Return a spelling that a browser will not change, and the text. It may hold ``keep``.

    Examples
    --------
    >>> field_of(b"tea"), field_of(b"a\r\n", keep="\n"), field_of(None)
    (('text', 'tea'), ('escapes', 'a\\x0d\n'), ('null', ''))
    """
    if data is None:
        return "null", ""
    text = data.decode(errors="surrogateescape")
    if text and all(letter.isprintable() or letter in keep for letter in text):
        return "text", text
    return "escapes", _escaped(data, keep)


def bytes_of(text: str, spelling: str, name: str) -> bytes | None:
    """Return the bytes that the field ``name`` stands for."""
    text = text.replace("\r\n", "\n")
    if spelling == "text":
        return text.encode()
    if spelling == "escapes":
        return _unescaped(text, name)
    if spelling == "hex":
        try:
            return bytes.fromhex(text)
        except ValueError:
            raise ValueError(f"the {name} is not hex: write pairs like 00 2a ff") from None
    if spelling in KINDS.values():
        number = typed_key(text.strip().lower())
        if isinstance(number, str) or spelling not in forms_of(number):
            raise ValueError(f"the {name} {text[:40]!r} is not a valid {spelling}")
        return forms_of(number)[spelling]
    if spelling != "null":
        raise ValueError(f"the {name} cannot be written as {spelling!r}")
    if text:
        raise ValueError(f"the {name} is set to Null, but is not empty: clear it, or choose Text")
    return None


def has_damaged_name(headers: Iterable[Header]) -> bool:
    """Return whether the consumer may have replaced bytes of a name that are not UTF-8."""
    return any("\N{REPLACEMENT CHARACTER}" in name for name, _ in headers)


def lines_of(headers: Iterable[Header]) -> str:
    """Return a line for each header: ``name: value``, or only the name if the value is null."""
    return "\n".join(
        re.sub("[: ={]", lambda match: f"\\x{ord(match[0]):02x}", _escaped(name.encode()))
        + ("" if value is None else f": {_escaped(value)}")
        for name, value in headers
    )


def headers_of(lines: str) -> list[Header]:
    """Return the headers that `lines_of` has written."""
    headers: list[Header] = []
    for line in filter(str.strip, lines.replace("\r\n", "\n").split("\n")):
        name, colon, value = line.partition(":")
        if re.search("[={]", name):  # Other tools take name=value, or JSON.
            raise ValueError(
                r"write each header as name: value; in a name, = is \x3d and { is \x7b"
            )
        data = _unescaped(value.removeprefix(" "), "header") if colon else None
        headers.append((_unescaped(name.strip(), "header").decode(), data))
    return headers


def _escaped(data: bytes, keep: str = "") -> str:
    return "".join(
        letter
        if letter.isprintable() or letter in keep
        else "".join(f"\\x{byte:02x}" for byte in letter.encode(errors="surrogateescape"))
        for letter in data.decode(errors="surrogateescape").replace("\\", "\\\\")
    )


def _unescaped(text: str, name: str) -> bytes:
    def byte_of(match: re.Match[bytes]) -> bytes:
        if match[1] is None:
            raise ValueError(rf"in the {name}, write a backslash as \\ and a byte like \x0a")
        return b"\\" if match[1] == b"\\" else bytes.fromhex(match[1][1:].decode())

    return re.sub(rb"\\(\\|x[0-9a-fA-F]{2})?", byte_of, text.encode())
