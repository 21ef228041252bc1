"""Decodes the records of Kafka's internal topics: offsets, groups, transactions, metadata."""

from __future__ import annotations

import base64
import re
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

from pabal._protocol.record_codec import Cursor, Malformed, decode
from pabal._protocol.record_layouts import (
    DATA,
    METADATA,
    OFFSETS,
    SHARE_STATE,
    TRANSACTIONS,
    Layout,
)
lazy from pabal._protocol.data_files.batches import StoredRecord

__all__ = ["DECODERS", "Decoded", "UnknownType", "decoder_of", "plain", "type_name"]


class Decoded(NamedTuple):
    """A decoded record of an internal topic.

    Attributes
    ----------
    type : int
        The number of its type.
    version : int or None
        The version of its value, or None for a null value.
    key, value : dict or None
        Its fields by Kafka's names. A null value is a tombstone.
    """

    type: int
    version: int | None
    key: dict[str, Any] | None
    value: dict[str, Any] | None


def _coordinator(
    layouts: Mapping[int, tuple[Layout, Layout]],
) -> Callable[[StoredRecord], Decoded]:
    """The decoder of a coordinator's topic."""

    def decoded(record: StoredRecord) -> Decoded:
        if record.key is None:
            raise Malformed("the record has no key")
        cursor = Cursor(record.key)
        kind = cursor.number(">h")
        if kind not in layouts:
            raise UnknownType(kind)
        key_layout, value_layout = layouts[kind]
        key = decode(key_layout, key_layout.low, cursor)
        if record.value is None:
            return Decoded(kind, None, key, None)
        cursor = Cursor(record.value)
        version = cursor.number(">h")
        value = decode(value_layout, version, cursor)
        if value_layout.name == "GroupMetadataValue" and value["protocolType"] == "consumer":
            for member in value["members"]:
                _decode_field(member, "subscription", DATA["ConsumerProtocolSubscription"])
                _decode_field(member, "assignment", DATA["ConsumerProtocolAssignment"])
        return Decoded(kind, version, key, value)

    return decoded


def _decode_field(member: dict[str, Any], name: str, layout: Layout) -> None:
    """Decode a field that members write for each other; one in another format stays bytes."""
    cursor = Cursor(member[name])
    try:
        member[name] = decode(layout, cursor.number(">h"), cursor)
    except Malformed:
        pass


def _metadata(record: StoredRecord) -> Decoded:
    cursor = Cursor(record.value or b"")
    frame = cursor.unsigned()
    if frame != 1:
        raise Malformed(f"frame version {frame} is not supported, only version 1")
    kind, version = cursor.unsigned(), cursor.unsigned()
    if kind not in METADATA:
        raise UnknownType(kind)
    value = decode(METADATA[kind], version, cursor)
    if cursor.remaining():
        raise Malformed(f"{cursor.remaining()} unexpected bytes after the last field")
    return Decoded(kind, version, None, value)


class UnknownType(Malformed):
    """A record whose type is not in Kafka's schema."""

    def __init__(self, kind: int) -> None:
        super().__init__(f"unknown record type {kind}")
        self.kind = kind


#: The decoders by their names in ``pabal dump --decoder``.
DECODERS: dict[str, Callable[[StoredRecord], Decoded]] = {
    "offsets": _coordinator(OFFSETS),
    "transactions": _coordinator(TRANSACTIONS),
    "metadata": _metadata,
    "share-state": _coordinator(SHARE_STATE),
}

_TOPICS = {
    "__consumer_offsets": "offsets",
    "__transaction_state": "transactions",
    "__cluster_metadata": "metadata",
    "__share_group_state": "share-state",
}


def decoder_of(directory: str, file: str) -> str | None:
    """The name of the decoder for a file, or None if it belongs to a topic of users.

    Examples
    --------
    >>> decoder_of("__consumer_offsets-7", "00000000000000000000.log")
    'offsets'
    >>> decoder_of("orders-0", "00000000000000000000.log")
    """
    if file.endswith(".checkpoint"):
        return "metadata"
    return _TOPICS.get(directory.rpartition("-")[0])


def type_name(decoder: str, kind: int) -> str:
    """The name of a record type.

    Examples
    --------
    >>> type_name("metadata", 2), type_name("offsets", 1)
    ('TOPIC_RECORD', 'OFFSET_COMMIT')
    """
    layouts = {"offsets": OFFSETS, "transactions": TRANSACTIONS, "share-state": SHARE_STATE}
    if decoder == "metadata":
        name = METADATA[kind].name
    else:
        name = layouts[decoder][kind][1].name.removesuffix("Value")
    return re.sub(r"(?<=[a-z])(?=[A-Z])", "_", name).upper()


def plain(value: Any) -> Any:
    """``value`` for JSON, with bytes in base64.

    Examples
    --------
    >>> plain({"salt": b"abc", "ids": [1]})
    {'salt': 'YWJj', 'ids': [1]}
    """
    if isinstance(value, bytes):
        return base64.b64encode(value).decode()
    if isinstance(value, dict):
        return {name: plain(one) for name, one in value.items()}
    if isinstance(value, list):
        return [plain(one) for one in value]
    return value
