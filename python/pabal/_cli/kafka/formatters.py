"""The formatters and deserializers of ``pabal kafka-console-consumer``, by Kafka's names."""

from __future__ import annotations

import json
import re
import struct
from collections.abc import Callable, Container, Mapping
from typing import Any

from pabal._cli.kafka import java
from pabal._cli.kafka.tool import class_named, is_true
from pabal._client.serializing import serializers
from pabal._protocol.data_files.internal_records import plain
from pabal._protocol.record_codec import Cursor, decode
from pabal._protocol.record_layouts import OFFSETS, SHARE_STATE, TRANSACTIONS, Layout
from pabal._protocol.records import Record
lazy from pabal._queues.job import Job

__all__ = ["formatter_named"]

# Raises ValueError for a record that it cannot read.
Formatter = Callable[["Record | Job"], bytes]

_TIMESTAMP_TYPES = {"create": b"CreateTime", "append": b"LogAppendTime"}
_TRANSACTION_STATES = dict(
    enumerate(
        (
            "Empty",
            "Ongoing",
            "PrepareCommit",
            "PrepareAbort",
            "CompleteCommit",
            "CompleteAbort",
            "Dead",
            "PrepareEpochFence",
        )
    )
)


def formatter_named(name: str, properties: dict[str, str]) -> Formatter:
    """The formatter that one of Kafka's classes stands for."""
    default = _default_formatter(properties)
    formatters: dict[str, Formatter] = {
        "DefaultMessageFormatter": default,
        "LoggingMessageFormatter": default,
        "NoOpMessageFormatter": lambda _: b"",
        "OffsetsMessageFormatter": _json_formatter(OFFSETS, (0, 1)),
        "GroupMetadataMessageFormatter": _json_formatter(OFFSETS, (2,)),
        "ShareGroupMessageFormatter": _json_formatter(OFFSETS, range(10, 16)),
        "ShareGroupStateMessageFormatter": _json_formatter(SHARE_STATE, SHARE_STATE),
        "TransactionLogMessageFormatter": _json_formatter(TRANSACTIONS, TRANSACTIONS),
    }
    return class_named(name, formatters)


def _default_formatter(properties: dict[str, str]) -> Formatter:
    key, value, header = (_printer(properties, field) for field in ("key", "value", "headers"))
    separator = properties.get("key.separator", "\t").encode()
    line_end = properties.get("line.separator", "\n").encode()
    header_separator = properties.get("headers.separator", ",").encode()

    def headers(record: Record | Job) -> bytes:
        pairs = (name.encode() + b":" + header(data) for name, data in record.headers)
        return header_separator.join(pairs) or b"NO_HEADERS"

    columns: dict[str, Formatter] = {
        "timestamp": _timestamp,
        "partition": lambda record: b"Partition:%d" % record.partition,
        "offset": lambda record: b"Offset:%d" % record.offset,
        "delivery": _delivery,
        # Kafka's console consumers do not pass this to their formatters.
        "epoch": lambda _: b"Epoch:NOT_PRESENT",
        "headers": headers,
        "key": lambda record: key(record.key),
        "value": lambda record: value(record.value),
    }
    wanted = {"print.value": "true", **properties}
    shown = [column for name, column in columns.items() if is_true(wanted, f"print.{name}")]
    if not shown:
        return lambda _: b""
    return lambda record: separator.join([column(record) for column in shown]) + line_end


def _timestamp(record: Record | Job) -> bytes:
    if record.timestamp < 0:
        return b"NO_TIMESTAMP"
    return b"%s:%d" % (_TIMESTAMP_TYPES[record.timestamp_type], record.timestamp)


def _delivery(record: Record | Job) -> bytes:
    if isinstance(record, Record):
        return b"Delivery:NOT_PRESENT"
    return b"Delivery:%d" % record.delivery_count


def _printer(properties: dict[str, str], field: str) -> Callable[[bytes | None], bytes]:
    """The function that prints keys, values or headers with their deserializer."""
    null = properties.get("null.literal", "null").encode()
    prefix = f"{field}.deserializer"
    name = properties.get(prefix) or "ByteArrayDeserializer"
    encoding = properties.get(f"{prefix}.deserializer.encoding", "utf-8")
    encoding = properties.get(f"{prefix}.{prefix}.encoding", encoding)
    deserializers: dict[str, Callable[[bytes], object]] = {
        "BooleanDeserializer": _boolean,
        "ByteArrayDeserializer": bytes,
        "BytesDeserializer": _escaped,
        "DoubleDeserializer": lambda data: java.float_text(data, ">d"),
        "FloatDeserializer": lambda data: java.float_text(data, ">f"),
        "IntegerDeserializer": serializers.integer_deserializer,
        "LongDeserializer": serializers.long_deserializer,
        "ShortDeserializer": serializers.short_deserializer,
        "StringDeserializer": lambda data: data.decode(encoding, "replace"),
        "UUIDDeserializer": serializers.uuid_deserializer,
    }
    deserialize = class_named(name, deserializers)

    def printed(data: bytes | None) -> bytes:
        try:
            value = null if data is None else deserialize(data)
        except (ValueError, LookupError, struct.error) as error:
            raise ValueError(f"{name} cannot read the {field}: {error}") from error
        return value if isinstance(value, bytes) else str(value).encode()

    return printed


def _boolean(data: bytes) -> str:
    if data not in (b"\0", b"\1"):
        raise ValueError("expected one byte, 0 or 1")
    return "true" if data[0] else "false"


def _escaped(data: bytes) -> bytes:
    return re.sub(rb"[^ -~]|\\", lambda match: b"\\x%02X" % ord(match[0]), data)


def _json_formatter(
    layouts: Mapping[int, tuple[Layout, Layout]], types: Container[int]
) -> Formatter:
    """Prints the records of these types in a coordinator's topic, with nothing between them."""

    def formatted(record: Record | Job) -> bytes:
        if record.key is None:
            return b""
        cursor = Cursor(record.key)
        kind = cursor.number(">h")
        if kind not in types:
            return b""
        key_layout, value_layout = layouts[kind]
        document = {
            "key": {"type": kind, "data": decode(key_layout, key_layout.low, cursor)},
            "value": None if record.value is None else _decoded_value(value_layout, record.value),
        }
        return json.dumps(plain(document), ensure_ascii=False, separators=(",", ":")).encode()

    return formatted


def _decoded_value(layout: Layout, value: bytes) -> dict[str, Any]:
    cursor = Cursor(value)
    version = cursor.number(">h")
    data = decode(layout, version, cursor)
    if (state := data.get("transactionStatus")) in _TRANSACTION_STATES:
        data["transactionStatus"] = _TRANSACTION_STATES[state]
    return {"version": version, "data": data}
