"""Reads the lines of a file with any line end, in UTF-8 or in a marked or named encoding.

The file may be huge, a pipe, or still growing, so a reader knows its position in bytes.
"""

import codecs
import gzip
import re
import zlib
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from copy import copy
from functools import partial
from io import BufferedIOBase, BufferedReader
from itertools import chain
from typing import NamedTuple

__all__ = [
    "READ_ERRORS",
    "LineReader",
    "Place",
    "UnreadableText",
    "WrongEncoding",
    "check_encoding",
    "unpacked",
]

_MAX_LINE_BYTES = 128 << 20
_HEAD_BYTES = 4096
_BLOCK_BYTES = 128 << 10
_TEXT_BYTES = 512 << 10  # The memory for larger ones would not be used again, but mapped anew.
_GZIP = b"\x1f\x8b\x08"
_WIDE = ("utf-32-le", "utf-32-be", "utf-16-le", "utf-16-be")
# Files that are said to be in EUC-KR have the further syllables of Windows too.
_CODECS = {"euc_kr": "cp949", "utf-16": "utf-16-le", "utf-32": "utf-32-le"}
# The lines of UTF-16 cannot even be split as those of UTF-8, although each byte may be valid there.
_WIDE_START = re.compile(rb"(\xff\xfe|\xfe\xff|\0\0\xfe\xff)[^\0]*\0|\0?([\t-\xff]\0){4}")
_CONVERT = "not text: load it as a data frame, or convert it to CSV"
# Patterns for the start of a file. A text may start with ORC or Obj too, and Hive separates its
# fields with \x01.
_NOT_TEXT = {
    rb"PK(\x03\x04|\x05\x06)": (
        "a spreadsheet (.xlsx, .ods) or a ZIP archive: save it as CSV, or unpack it"
    ),
    rb"\xd0\xcf\x11\xe0": "a spreadsheet (.xls): save it as CSV",
    rb"PAR1\x15": "a Parquet file, not text",
    rb"(?s)Obj\x01.*avro\.": f"in Avro format, {_CONVERT}",
    rb"(?s)ORC.{0,30}[\0\x02-\x08]": f"in ORC format, {_CONVERT}",
    rb"(?s)ARROW1\0|FEA1\0|\xff{4}..\0\0": f"in Arrow (Feather) format, {_CONVERT}",
    rb"SQLite format 3\0": f"a SQLite database, {_CONVERT}",
    _GZIP: "compressed with gzip: unpack it",
    rb"\x28\xb5\x2f\xfd": "compressed with zstd: unpack it",
    rb"\xfd7zXZ\0": "compressed with xz: unpack it",
    rb"BZh\d1AY&SY": "compressed with bzip2: unpack it",
}


class UnreadableText(ValueError):
    """The rest of a file cannot be read."""


class WrongEncoding(UnreadableText):
    """A line has bytes that its encoding does not allow."""

    def __init__(self, line: int, encoding: str) -> None:
        super().__init__(line, encoding)
        self.encoding = encoding

    def __str__(self) -> str:
        return (
            f"line {self.args[0]} is not {self.encoding.upper()}: save the file as UTF-8, or set "
            'encoding, as in encoding="cp1252", "cp949" or "utf-16"'
        )


# What reading a file can raise, also a compressed one.
READ_ERRORS = (UnreadableText, OSError, EOFError, zlib.error)


class Place(NamedTuple):
    """A place between two lines."""

    position: int = 0  # In bytes.
    line: int = 0  # The number of the line before it.
    checksum: int = 0  # Of all bytes before it.


def unpacked(file: BufferedReader) -> BufferedIOBase:
    """Return a file, or its content if it is compressed with gzip."""
    is_packed = hasattr(file, "peek") and file.peek(3).startswith(_GZIP)
    return gzip.GzipFile(fileobj=file, mode="rb") if is_packed else file


def check_encoding(name: str | None) -> None:
    """Raise a `ValueError` unless the lines of an encoding can be read one by one."""
    try:
        is_narrow = name and not codecs.lookup(name).name.startswith(("utf-16", "utf-32"))
        if name and is_narrow and b"\r\n".decode(name) != "\r\n":
            raise LookupError
    except LookupError, UnicodeError:
        raise ValueError(f"unknown encoding {name!r}: expected e.g. utf-8 or cp1252") from None


def _encoding_of(head: bytes, named: str | None) -> tuple[str, bytes]:
    """Return the codec for the lines of a file, and the file's byte order mark."""
    name = codecs.lookup(named or "utf-8").name.removesuffix("-sig")
    is_wide = _WIDE_START.match(head)
    for marked in (
        "utf-8",
        *(one for one in _WIDE if one.startswith(name) or (is_wide and not named)),
    ):
        if head.startswith(mark := "\N{BYTE ORDER MARK}".encode(marked)):
            return marked, mark
    name = _CODECS.get(name, name)
    if name not in _WIDE and is_wide:
        raise WrongEncoding(1, name)
    return name, b""


def _line_count(text: bytes) -> int:
    bare_returns = text.count(b"\r") - text.count(b"\r\n") if b"\r" in text else 0
    return text.count(b"\n") + bare_returns + (not text.endswith((b"\n", b"\r")))


class LineReader:
    """Splits a file at LF, CRLF and CR, and knows the place after the last line that it gave.

    Parameters
    ----------
    file : binary file
        At its start.
    encoding : str, optional
        By default UTF-8, unless a byte order mark shows UTF-16 or UTF-32.
    max_line_bytes : int, optional
        The user's setting of this name; by default 128 MiB. A longer line raises `UnreadableText`
        before the rest of it is read.

    Attributes
    ----------
    head : str
        The text with which the file starts; up to 4 KiB of it.

    Examples
    --------
    >>> from io import BytesIO
    >>> reader = LineReader(BytesIO("tea\\rKäse".encode("utf-16")), "utf-16")
    >>> [reader.value(line).decode() for line in reader.lines()]
    ['tea', 'Käse']
    """

    def __init__(
        self, file: BufferedIOBase, encoding: str | None = None, max_line_bytes: int | None = None
    ) -> None:
        head = b""
        while len(head) < 4 and b"\n" not in head and (more := file.read1(_HEAD_BYTES)):
            head += more
        for signature, what in _NOT_TEXT.items():
            if re.match(signature, head):
                raise UnreadableText(f"the file is {what}")
        self.encoding, mark = _encoding_of(head, encoding)
        self.head = head[len(mark) :].decode(self.encoding, "ignore")
        self.max_line_bytes = max_line_bytes or _MAX_LINE_BYTES
        self._way_out = ": raise max_line_bytes" if max_line_bytes else ""
        self.is_line_open = False  # Whether the last line that was given has no line end.
        self._file = file
        self._read = file.read if file.seekable() else file.read1  # That does not wait for more.
        self._rest = head[len(mark) :]
        self._start = Place(len(mark), 0, zlib.crc32(mark))
        self._position, self.line, self._checksum = self._start
        wide = self.encoding if self.encoding in _WIDE else "ascii"
        self._cr, self._lf = "\r".encode(wide), "\n".encode(wide)
        ends = b"%b%b|%b|%b" % (self._cr, self._lf, self._cr, self._lf)
        self._wide_line = re.compile(b"(?s)(?:.{%d})*?(?:%b)|.+" % (len(self._lf), ends))

    @property
    def place(self) -> Place:
        """The place after the last line."""
        return Place(self._position, self.line, self._checksum)

    @property
    def has_rest(self) -> bool:
        """Whether `lines` has held back a line without an end."""
        return bool(self._rest)

    def seek(self, place: Place) -> bool:
        """Go on at a place; return False if the line before it has become longer since."""
        place, width = max(place, self._start), len(self._lf)
        self._position, self.line, self._checksum = place
        self._rest, self.is_line_open = b"", False
        self._file.seek(max(place.position - width, self._start.position))
        if place == self._start or (last := self._file.read(width)) == self._lf:
            return True
        # The line was given before its end, or the second half of CRLF, was written.
        after = self._rest = self._file.read(2 * width)
        for end in (self._lf,) if last == self._cr else (self._cr + self._lf, self._cr, self._lf):
            if after.startswith(end):
                self._rest = after[len(end) :]
                self._position += len(end)
                self._checksum = zlib.crc32(end, self._checksum)
                return True
        return last == self._cr or len(after) < width

    @contextmanager
    def again(self) -> Iterator[LineReader]:
        """Lend the file to another reader, which starts at the first line."""
        position = self._file.tell()
        try:
            (other := copy(self)).seek(Place())
            yield other
        finally:
            self._file.seek(position)

    def lines(self, *, is_complete: bool = True) -> Iterator[bytes]:
        """Yield the lines with their ends; one without an end only if the file is complete."""
        for block in self._blocks(is_complete):
            for line in block:
                self._position += len(line)
                self.line += 1
                self._checksum = zlib.crc32(line, self._checksum)
                yield line

    def texts(self, scale: int = 1) -> Iterator[bytes]:
        """Yield many whole lines at a time, unchanged or converted to UTF-8. Then `seek` again.

        The first are few, and the others ``scale`` times as many as usual. It counts no lines, so a
        `ValueError` does not say where; `lines` can find that out.
        """
        parts: Iterable[bytes] = iter(partial(self._file.read, scale * _TEXT_BYTES), b"")
        parts = chain([self._rest + self._file.read(_TEXT_BYTES // 4)], parts)
        if self.encoding != "utf-8":
            parts = map(str.encode, codecs.iterdecode(parts, self.encoding))
        held: list[memoryview] = []
        for part in parts:
            if end := max(part.rfind(b"\n"), part.rfind(b"\r")) + 1:
                yield b"".join([*held, memoryview(part)[:end]])
                held.clear()
            held.append(memoryview(part)[end:])
            if sum(map(len, held)) > self.max_line_bytes:
                raise UnreadableText("a line is too long")
        if any(held):
            yield b"".join(held)

    def values(self, *, is_complete: bool = True) -> Iterator[list[bytes]]:
        """Yield the `value` of as many lines as have arrived, which is faster than one by one."""
        return map(bytes.splitlines, self.joined_lines(is_complete=is_complete))

    def joined_lines(self, *, is_complete: bool = True) -> Iterator[bytes]:
        """Yield the same lines with their ends, as one text."""
        for block in self._blocks(is_complete, is_joined=self.encoding == "utf-8"):
            if self.encoding == "utf-8":
                text = data = b"".join(block)
                count = _line_count(text)
            else:
                lines: list[bytes] = []
                with suppress(WrongEncoding):  # The lines before it come first.
                    lines += (self.text(one).encode() for one in block)
                text, data, count = b"".join(lines), b"".join(block[: len(lines)]), len(lines)
            self._position += len(data)
            self.line += count
            self._checksum = zlib.crc32(data, self._checksum)
            if count:
                yield text
            if count < len(block):
                raise WrongEncoding(self.line + 1, self.encoding)

    def _blocks(self, is_complete: bool, *, is_joined: bool = False) -> Iterator[list[bytes]]:
        """Yield lists of one line or more. With ``is_joined``, an item may have several lines."""
        ends, has_more = (self._lf, self._cr), True
        while True:
            data = self._rest
            end = data.rfind(b"\n") + 1 if is_joined and len(data) <= self.max_line_bytes else 0
            lines = [data[:end]] if end else []
            lines += (
                data[end:].splitlines(True) if len(self._lf) == 1 else self._wide_line.findall(data)
            )
            last = lines[-1] if lines else b""
            is_whole = not len(last) % len(self._lf) and last.endswith(ends[: 2 - has_more])
            self._rest = b"" if is_whole or not lines else lines.pop()
            suspects = lines if len(data) > self.max_line_bytes else []
            if long := next(filter(self._is_long, suspects), b""):
                lines, self._rest = lines[: lines.index(long)], long
            if lines:
                yield lines
            if self._is_long(self._rest):
                raise UnreadableText(
                    f"the line at byte {self._position} is too long, with more than "
                    f"{self.max_line_bytes} bytes{self._way_out}"
                )
            if not has_more:
                break
            room = self.max_line_bytes - len(self._rest)
            block = self._read(_BLOCK_BYTES + max(0, min(len(self._rest), room)))
            self._rest, has_more = self._rest + block, bool(block)
        if is_complete and self._rest:
            line, self._rest, self.is_line_open = self._rest, b"", True
            yield [line]

    def _is_long(self, line: bytes) -> bool:
        return len(line.removesuffix(self._lf).removesuffix(self._cr)) > self.max_line_bytes

    def text(self, line: bytes) -> str:
        """Decode the current line, or raise `WrongEncoding`."""
        try:
            return line.decode(self.encoding)
        except UnicodeDecodeError:
            raise WrongEncoding(self.line, self.encoding) from None

    def value(self, line: bytes) -> bytes:
        """Return a line without its end: unchanged, or converted from another encoding to UTF-8."""
        if self.encoding != "utf-8":
            line = self.text(line).encode()
        return line.rstrip(b"\r\n")
