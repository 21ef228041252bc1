"""Keys and values as a page shows them. Nothing is converted: JSON is indented by its tokens."""

import json
import re
from collections.abc import Iterator
from dataclasses import dataclass, replace
from http import HTTPStatus
from itertools import groupby

from pabal._console.markup.elements import Child, Element, tag
from pabal._keys.binary_numbers import KINDS, number_in
from pabal._protocol.records import Record
from pabal.registry._client import RegistryError, RegistryUnavailableError
from pabal.tables._search.decoding import Part, RecordDecoder, framed

__all__ = ["FORMATS", "MOST_SHOWN", "View", "marked", "view_of", "view_of_bytes"]

FORMATS = {
    "": "Automatic",
    "text": "Text",
    "json": "JSON",
    "avro": "Avro",
    "protobuf": "Protobuf",
    "hex": "Hex",
}
MOST_SHOWN = 64 << 10  # Bytes.

_TOKEN = re.compile(r'"[^"\\]*(?:\\.[^"\\]*)*"(?:\s*:)?|\[\s*\]|\{\s*\}|[][{},]|[^][{},\s]+')
_ESCAPE = re.compile(r"\\\\|(?:\\u[dD][89abAB][0-9a-fA-F]{2})?\\u[0-9a-fA-F]{4}")
_MOST_INDENT = 32
_LARGEST_COUNT = 1 << 24  # From here on, eight bytes may be a schema's id and its data.
_HEX_COLUMNS = 16


@dataclass(frozen=True)
class View:
    """Bytes with the way to show them: as ``"json"``, ``"text"``, ``"number"`` or ``"hex"``."""

    data: bytes | None
    kind: str = "text"
    label: str = ""
    problem: str = ""  # Why they are not shown in the format that was expected.
    spelling: str = ""  # Of a form's field that takes the text that is shown, if that was decoded.
    lacks_registry: bool = False  # A registry that answers might decode them.

    def line(self, length: int, null: str = "null") -> Element:
        """Return the beginning, for a cell of a table."""
        if not self.data:
            return tag("code", tag("i", null if self.data is None else "empty"), class_="muted")
        if self.kind == "number":
            return tag("code", self.data.decode(), tag("small", f" {self.label}"))
        start = self.data[: 16 * length]
        text = start.hex(" ") if self.kind == "hex" else _text(start)
        if self.kind == "json":
            text = _one_line(text)
        is_cut = len(text) > length or len(self.data) > 16 * length
        return tag("code", marked(text[:length]), is_cut and "…")

    def one_line(self) -> str:
        """Return all of a JSON text, without line ends."""
        return _one_line(_text(self.data or b""))

    def block(self) -> Element:
        """Return the first 64 KiB."""
        data = (self.data or b"")[:MOST_SHOWN]
        if self.kind == "hex":
            return tag("pre", "\n".join(_hex_lines(data)), class_="hex", tabindex=0)
        if self.kind == "json" and self.data:
            return tag("pre", _indented(_text(self.data), len(_text(data))), tabindex=0)
        # A browser drops the first line end, and a person does not see the last.
        text = _text(data)
        lines = text.strip("\n")
        before, _, after = text.partition(lines) if lines else (text, "", "")
        return tag("pre", marked(before), marked(lines, keep="\n\t"), marked(after), tabindex=0)


def view_of(record: Record, part: Part, wanted: str, decoder: RecordDecoder | None) -> View:
    """Return a key or value in one of the `FORMATS`, or in another with the reason."""
    data = getattr(record, part)
    if data is None or wanted in ("text", "hex"):
        return View(data, wanted, FORMATS[wanted])
    problem, lacks_registry = "", False
    try:
        if decoder and (decoded := decoder.decode(record, part)):
            if wanted not in ("", "json", decoded.format.lower()):
                problem = f"It is {decoded.format}, not {FORMATS[wanted]}."
            kind = "json" if _is_json(decoded.json) else "text"
            spelling = f"schema {decoded.schema_id}" * isinstance(decoded.schema_id, int)
            if kind == "json" or number_in(data) is None:
                return View(decoded.json, kind, decoded.label, problem, spelling)
    except ValueError as error:
        problem = f"It cannot be decoded by its {error}"
        cause = error.__cause__
        is_refused = isinstance(cause, RegistryError) and cause.status != HTTPStatus.NOT_FOUND
        lacks_registry = is_refused or isinstance(cause, RegistryUnavailableError)
    view = view_of_bytes(data)
    frame = framed(record, part)
    if not wanted and (number := _number(data, part)) is not None:
        return replace(number, problem=problem * lacks_registry, lacks_registry=lacks_registry)
    if decoder is None and frame and (wanted or (part == "value" and frame[0] != 0)):
        problem = f"It may have schema {frame[0]}. To decode it, start the console with a registry."
        lacks_registry = True
    elif wanted and not problem and view.kind != wanted:
        reason = "is not valid JSON" if wanted == "json" else "does not start with a schema's id"
        problem = f"It {reason}."
    return View(data, view.kind, view.label, problem, lacks_registry=lacks_registry)


def _number(data: bytes, part: Part) -> View | None:
    """Among values, only the small integers of counts are told from other binary data."""
    number = number_in(data)
    if number is None or (part == "value" and abs(int(number)) >= _LARGEST_COUNT):
        return None
    kind = KINDS[len(data)]
    return View(str(number).encode(), "number", kind, spelling=kind)


def view_of_bytes(data: bytes | None) -> View:
    """Return bytes as JSON, as text if most of them are, and else in hexadecimal."""
    if data and _is_json(data):
        return View(data, "json", "JSON")
    start = _text((data or b"")[:1024])
    odd_count = sum(not (one.isprintable() or one.isspace()) for one in start)
    return View(data, "hex", "Binary") if 3 * odd_count > len(start) else View(data, "text", "Text")


def marked(text: str, keep: str = "") -> Child:
    """Return text whose invisible characters and invalid bytes are escapes that stand out."""
    if text.isprintable():
        return text
    return [
        "".join(run) if is_visible else tag("span", "".join(map(_escape, run)), class_="escape")
        for is_visible, run in groupby(text, lambda one: one.isprintable() or one in keep)
    ]


def _text(data: bytes) -> str:
    return data.decode(errors="surrogateescape")


def _one_line(text: str) -> str:
    """In JSON, line ends stand only between tokens."""
    return _unescaped(re.sub(r"\s*[\r\n]\s*", " ", text))


def _unescaped(text: str) -> str:
    """Returns JSON in which the letters beyond ASCII stand for themselves, if they are visible."""

    def letter_of(escape: re.Match[str]) -> str:
        letter: str = json.loads(f'"{escape[0]}"')
        return letter if letter.isprintable() and not letter.isascii() else escape[0]

    return _ESCAPE.sub(letter_of, text)


def _escape(letter: str) -> str:
    code = ord(letter)
    if 0xDC80 <= code <= 0xDCFF:
        return f"\\x{code & 0xFF:02x}"
    return f"\\u{code:04x}" if 0x80 <= code <= 0xFF else ascii(letter)[1:-1]


def _is_json(data: bytes) -> bool:
    try:
        json.loads(data.decode(), parse_int=len, parse_float=len, object_pairs_hook=len)
    except ValueError, RecursionError:
        return False
    return True


def _indented(text: str, most: int) -> Iterator[Child]:
    depth = 0
    for match in _TOKEN.finditer(text):
        if match.start() >= most:
            return
        token = match[0]
        depth += (token in "[{") - (token in "]}")
        new_line = "\n" + "  " * min(depth, _MOST_INDENT)
        if token in ("[", "{", ","):
            yield token + new_line
        elif token in ("]", "}"):
            yield new_line + token
        elif token[0] in "[{":
            yield token[0] + token[-1]
        elif token[-1] == ":":
            name = token[:-1].rstrip()[: most - match.start()]
            yield [tag("span", marked(_unescaped(name)), class_="name"), ": "]
        else:
            kind = "string" if token[0] == '"' else "literal"
            yield tag("span", marked(_unescaped(token[: most - match.start()])), class_=kind)


def _hex_lines(data: bytes) -> Iterator[str]:
    for start in range(0, len(data), _HEX_COLUMNS):
        row = data[start : start + _HEX_COLUMNS]
        letters = "".join(chr(byte) if 32 <= byte < 127 else "." for byte in row)
        yield f"{start:04x}  {row.hex(' '):{3 * _HEX_COLUMNS}} {letters}"
