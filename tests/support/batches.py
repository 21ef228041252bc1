"""An encoder of record batches that shares no code with pabal."""

from __future__ import annotations

import struct
from collections.abc import Callable


def _crc32c_table() -> list[int]:
    table = []
    for byte in range(256):
        value = byte
        for _ in range(8):
            value = value >> 1 ^ (0x82F63B78 if value & 1 else 0)
        table.append(value)
    return table


_CRC32C = _crc32c_table()


def crc32c(data: bytes) -> int:
    """CRC-32C (Castagnoli)."""
    value = 0xFFFFFFFF
    for byte in data:
        value = value >> 8 ^ _CRC32C[(value ^ byte) & 0xFF]
    return value ^ 0xFFFFFFFF


def unsigned_varint(number: int) -> bytes:
    """Encodes a number as unsigned varint."""
    out = bytearray()
    while number & ~0x7F:
        out.append(number & 0x7F | 0x80)
        number >>= 7
    out.append(number)
    return bytes(out)


def varint(number: int) -> bytes:
    """Encodes a number as zigzag varint."""
    return unsigned_varint(number << 1 ^ number >> 63)


def record_batch(
    values: list[bytes],
    timestamp: int,
    *,
    key: bytes | None = None,
    producer_id: int = -1,
    producer_epoch: int = -1,
    sequence: int = -1,
    attributes: int = 0,
    compress: Callable[[bytes], bytes] = bytes,
    damage: bool = False,
) -> bytes:
    """A record batch of version 2; ``damage`` makes its checksum wrong."""
    records = bytearray()
    for index, value in enumerate(values):
        body = b"\0" + varint(index) + varint(index)
        body += varint(-1) if key is None else varint(len(key)) + key
        body += varint(len(value)) + value + varint(0)
        records += varint(len(body)) + body
    last = len(values) - 1
    checked = struct.pack(
        ">hiqqqhii",
        attributes,
        last,
        timestamp,
        timestamp + max(last, 0),
        producer_id,
        producer_epoch,
        sequence,
        len(values),
    ) + compress(bytes(records))
    checksum = crc32c(checked) ^ (1 if damage else 0)
    return struct.pack(">qiibI", 0, len(checked) + 9, -1, 2, checksum) + checked
