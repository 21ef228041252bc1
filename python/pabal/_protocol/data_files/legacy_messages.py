"""Messages of format versions 0 and 1, which Kafka wrote before release 0.11 (KIP-31, KIP-32).

A message's *body* is everything after its offset and its length.
"""

from __future__ import annotations

import struct
import zlib
from typing import NamedTuple

from pabal._protocol.record_codec import Cursor, Malformed

_OFFSET_AND_LENGTH = struct.Struct(">qi")


class Header(NamedTuple):
    """The fields before the key. `valid` tells whether the checksum matches the body."""

    crc: int
    valid: bool
    magic: int
    attributes: int
    timestamp: int
    size: int


class Message(NamedTuple):
    """One message. The value of a compressed one holds further messages."""

    offset: int
    header: Header
    key: bytes | None
    value: bytes | None


def read_header(body: bytes) -> Header:
    """The header of a message, whose key and value may be damaged."""
    cursor = Cursor(body)
    crc = cursor.number(">I")
    valid = zlib.crc32(body[cursor.at :]) == crc
    magic, attributes = cursor.take(2)
    timestamp = cursor.number(">q") if magic > 0 else -1
    return Header(crc, valid, magic, attributes, timestamp, cursor.at)


def read_message(offset: int, body: bytes) -> Message:
    """The message with this body."""
    header = read_header(body)
    cursor = Cursor(body, header.size)
    key = cursor.optional_bytes(cursor.number(">i"))
    value = cursor.optional_bytes(cursor.number(">i"))
    return Message(offset, header, key, value)


def wrapped_messages(wrapper: Message, content: bytes) -> list[Message]:
    """The messages in the decompressed value of `wrapper`, with their offsets in the log."""
    cursor = Cursor(content)
    messages = []
    while cursor.remaining() >= _OFFSET_AND_LENGTH.size:
        offset, length = _OFFSET_AND_LENGTH.unpack(cursor.take(_OFFSET_AND_LENGTH.size))
        if length > cursor.remaining():
            break  # Kafka ignores a truncated message at the end, too.
        messages.append(read_message(offset, cursor.take(length)))
    if not messages:
        raise Malformed("the compressed message contains no messages")
    if wrapper.header.magic == 0:
        return messages
    # In version 1 the offsets are relative, and the wrapper has that of the last message.
    base = wrapper.offset - messages[-1].offset
    return [message._replace(offset=base + message.offset) for message in messages]
