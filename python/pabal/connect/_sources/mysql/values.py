"""The binary forms of MySQL's values, read into the text that `rows` describes."""

from __future__ import annotations

import io
import zlib
from array import array
from collections.abc import Callable
from datetime import datetime, timedelta

_BYTES_FOR_DIGITS = (0, 1, 1, 2, 2, 3, 3, 4, 4, 4)
_CODECS = {
    **dict.fromkeys(("utf8", "utf8mb3", "utf8mb4"), "utf-8"),
    **dict.fromkeys(("ucs2", "utf16"), "utf-16-be"),
    "utf16le": "utf-16-le",
    "utf32": "utf-32-be",
}
# MySQL's latin1 is cp1252, with the five unassigned bytes as control characters.
_LATIN1 = {byte: bytes([byte]).decode("cp1252", "ignore") or chr(byte) for byte in range(128, 160)}
_RAW_DEFLATE = 8  # A flag in the first byte of what MariaDB has compressed.


class Unreadable(Exception):
    """The log lacks some values of a table's rows, or has them in a form that cannot be read."""


class Reader(io.BytesIO):
    """The bytes of an event."""

    def integer(self, size: int) -> int:
        """Read an unsigned integer, least significant byte first."""
        return int.from_bytes(self.read(size), "little")

    def big_endian(self, size: int) -> int:
        """Read an unsigned integer, most significant byte first."""
        return int.from_bytes(self.read(size), "big")

    def packed(self) -> int:
        """Read an integer whose first byte says how long it is."""
        first = self.integer(1)
        return first if first < 251 else self.integer({252: 2, 253: 3, 254: 8}[first])

    def counted(self) -> bytes:
        """Read bytes that follow their packed length."""
        return self.read(self.packed())

    def has_more(self) -> bool:
        """Return whether bytes are left."""
        return self.tell() < len(self.getvalue())


def bytes_text(data: bytes) -> str:
    """Return the text of a binary value."""
    return f"\\x{data.hex()}"


def decoder(charset: str) -> Callable[[bytes], str]:
    """Return Python's decoder for a character set of MySQL for which it is exact."""
    if charset == "binary":
        return bytes_text
    if charset == "latin1":
        return lambda data: data.decode("latin-1").translate(_LATIN1)
    codec = _CODECS[charset]
    return bytes.decode if codec == "utf-8" else lambda data: data.decode(codec)


def decompressed(data: bytes) -> bytes:
    """Return the original of an event's body or a column's value that MariaDB has compressed."""
    if not data or not data[0]:
        return data[1:]
    bits = -zlib.MAX_WBITS if data[0] & _RAW_DEFLATE else zlib.MAX_WBITS
    return zlib.decompress(data[1 + (data[0] & 7) :], bits)  # After the original size.


def float32_text(value: float) -> str:
    """Return short text that stands for exactly this value of single precision.

    Examples
    --------
    >>> float32_text(0.10000000149011612)
    '0.1'
    """
    for digits in (6, 7, 8):
        short = float(f"{value:.{digits}g}")
        if array("f", [short])[0] == value:
            return repr(short)
    return repr(value)


def unless_zero(text: str) -> str | None:
    """Return a date, with or without a time, or None if it is MySQL's value for no date."""
    return text if text.strip("0-:.+ ") else None


def read_decimal(reader: Reader, precision: int, scale: int) -> str:
    """Read a DECIMAL: groups of nine digits from the point outwards, inverted if negative."""
    whole = precision - scale
    groups = [whole % 9, *[9] * (whole // 9 + scale // 9), scale % 9]
    data = bytearray(reader.read(sum(_BYTES_FOR_DIGITS[count] for count in groups)))
    data[0] ^= 0x80
    is_negative = data[0] >= 0x80
    packed = Reader(bytes(byte ^ 0xFF for byte in data) if is_negative else data)
    digits = "".join(f"{packed.big_endian(_BYTES_FOR_DIGITS[n]):0{n}}" for n in groups if n)
    text = f"{digits[:whole].lstrip('0') or 0}.{digits[whole:]}".removesuffix(".")
    return f"-{text}" if is_negative else text


def read_date(reader: Reader) -> str | None:
    """Read a DATE."""
    bits = reader.integer(3)
    return unless_zero(f"{bits >> 9:04}-{bits >> 5 & 15:02}-{bits & 31:02}")


def read_time(reader: Reader, precision: int) -> str:
    """Read a TIME, which is a duration of up to 838 hours."""
    return time_text(_read_packed(reader, 3, precision), precision)


def read_datetime(reader: Reader, precision: int) -> str | None:
    """Read a DATETIME."""
    return unless_zero(datetime_text(_read_packed(reader, 5, precision), precision))


def read_timestamp(reader: Reader, precision: int) -> str | None:
    """Read a TIMESTAMP."""
    seconds, size = reader.big_endian(4), (precision + 1) // 2
    microseconds = reader.big_endian(size) * 100 ** (3 - size)
    if not seconds and not microseconds:
        return None
    moment = datetime(1970, 1, 1) + timedelta(seconds=seconds)
    return f"{moment}{_fraction(microseconds, precision)}+00"


def _read_packed(reader: Reader, size: int, precision: int) -> int:
    """Return a time as a signed number whose lowest 24 bits are the microseconds."""
    extra = (precision + 1) // 2
    value = reader.big_endian(size + extra) - (1 << 8 * (size + extra) - 1)
    fields, fraction = divmod(abs(value), 1 << 8 * extra)
    packed: int = fields << 24 | fraction * 100 ** (3 - extra)
    return -packed if value < 0 else packed


def _fraction(microseconds: int, precision: int) -> str:
    return f".{microseconds:06}"[: precision + 1] if precision else ""


def time_text(packed: int, precision: int) -> str:
    """Return the text of a TIME that is packed into a number."""
    bits, microseconds = divmod(abs(packed), 1 << 24)
    text = f"{bits >> 12:02}:{bits >> 6 & 63:02}:{bits & 63:02}{_fraction(microseconds, precision)}"
    return f"-{text}" if packed < 0 else text


def datetime_text(packed: int, precision: int) -> str:
    """Return the text of a DATETIME that is packed into a number."""
    date, time = divmod(packed, 1 << 41)
    year, month = divmod(date >> 5, 13)
    return f"{year:04}-{month:02}-{date & 31:02} {time_text(time, precision)}"
