"""A value whose whole Avro schema is ``"bytes"``, which has no length after a schema's id.

Confluent's clients write it so. Records of pabal up to 0.7 have the length, as plain Avro does.
"""

from __future__ import annotations

from typing import Any

__all__ = ["as_plain_avro", "is_bytes", "varint", "without_length"]


def is_bytes(schema: Any) -> bool:
    """Return whether a parsed schema is that of plain bytes."""
    if isinstance(schema, dict) and "logicalType" not in schema:
        schema = schema["type"]
    return bool(schema == "bytes")


def as_plain_avro(schema: Any, data: bytes) -> bytes:
    """Return what follows the id of a schema as Avro's readers expect it.

    Examples
    --------
    >>> as_plain_avro("bytes", b"hi"), as_plain_avro("bytes", b"\\x04hi")
    (b'\\x04hi', b'\\x04hi')
    """
    return varint(len(data)) + data if is_bytes(schema) and not _has_length(data) else data


def without_length(value: bytes) -> bytes:
    """Return what follows the id. A value that seems to start with its length gets the real one."""
    return varint(len(value)) + value if _has_length(value) else value


def _has_length(data: bytes) -> bool:
    sizes = range(1, min(len(data), 5) + 1)
    return any(data[:size] == varint(len(data) - size) for size in sizes)


def varint(number: int) -> bytes:
    """Return the zigzag encoding of a number of up to 64 bits."""
    number = (number << 1) ^ (number >> 63)
    out = bytearray()
    while number > 0x7F:
        out.append(number & 0x7F | 0x80)
        number >>= 7
    out.append(number)
    return bytes(out)
