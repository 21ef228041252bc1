"""A value whose whole Avro schema has the type ``bytes``, which has no length after a schema's id.

Confluent's clients write it so. Records of pabal up to 0.8 may have the length, as plain Avro does.
"""

from typing import Any

__all__ = ["as_plain_avro", "is_bytes", "is_plain_bytes", "varint", "without_length"]


def is_bytes(schema: Any) -> bool:
    """Return whether a parsed schema has the type ``bytes``, with or without a logical type."""
    return bool((schema["type"] if isinstance(schema, dict) else schema) == "bytes")


def is_plain_bytes(schema: Any) -> bool:
    """Return whether the values of a parsed schema are any bytes."""
    return is_bytes(schema) and not (isinstance(schema, dict) and "logicalType" in schema)


def as_plain_avro(schema: Any, data: bytes, have_length: bool | None) -> bytes:
    """Return what follows the id of a schema as Avro's readers expect it.

    Examples
    --------
    >>> as_plain_avro("bytes", b"hi", None), as_plain_avro("bytes", b"\\x04hi", True)
    (b'\\x04hi', b'\\x04hi')
    """
    if not is_bytes(schema):
        return data
    is_zero = data == b"\0" and not is_plain_bytes(schema)  # No decimal is empty.
    if have_length is False or is_zero or not _length_bytes(data):
        return varint(len(data)) + data
    if have_length is None:
        raise ValueError(
            "these Avro bytes begin with what may be their length. Confluent's clients write no "
            "length, but pabal did up to 0.8. Say whether the topic has one: pass "
            "bytes_have_length=False or True to an AvroDeserializer, or end the registry's URL "
            "with ?bytes_have_length=false or true"
        )
    return data


def without_length(encoded: bytes) -> bytes:
    """Return bytes in plain Avro as they follow the id of their schema."""
    return encoded[_length_bytes(encoded) :]


def _length_bytes(data: bytes) -> int:
    """Return the size of the start that is the length of the rest, or 0 if there is none."""
    sizes = range(1, min(len(data), 5) + 1)
    return next((size for size in sizes if data[:size] == varint(len(data) - size)), 0)


def varint(number: int) -> bytes:
    """Return the zigzag encoding of a number of up to 64 bits."""
    number = (number << 1) ^ (number >> 63)
    out = bytearray()
    while number > 0x7F:
        out.append(number & 0x7F | 0x80)
        number >>= 7
    out.append(number)
    return bytes(out)
