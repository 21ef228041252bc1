"""Serializers turn objects into the bytes of keys and values; deserializers turn them back.

A serializer is any callable that takes an object and returns bytes, or None for a tombstone. A
deserializer takes bytes and returns an object. This module has Kafka's own, and JSON. If a
serializer has a method ``for_topic(data, topic, field)``, producers call that instead.

Every argument for a serializer or deserializer also takes the name of one in this module:
``"json"``, ``"string"``, ``"bytes"``, ``"short"``, ``"integer"``, ``"long"``, ``"double"`` or
``"uuid"``.

>>> long_serializer(7)
b'\\x00\\x00\\x00\\x00\\x00\\x00\\x00\\x07'
>>> json_deserializer(json_serializer({"id": 1}))
{'id': 1}
"""

from pabal._client.serializing.key_bytes import key_bytes
from pabal._client.serializing.serializers import (
    RegistryUnavailableError,
    SerializationError,
    bytes_deserializer,
    bytes_serializer,
    double_deserializer,
    double_serializer,
    integer_deserializer,
    integer_serializer,
    json_deserializer,
    json_serializer,
    long_deserializer,
    long_serializer,
    short_deserializer,
    short_serializer,
    string_deserializer,
    string_serializer,
    uuid_deserializer,
    uuid_serializer,
)
from pabal._keys.spelling import key_like

__all__ = [
    "RegistryUnavailableError",
    "SerializationError",
    "bytes_deserializer",
    "bytes_serializer",
    "double_deserializer",
    "double_serializer",
    "integer_deserializer",
    "integer_serializer",
    "json_deserializer",
    "json_serializer",
    "key_bytes",
    "key_like",
    "long_deserializer",
    "long_serializer",
    "short_deserializer",
    "short_serializer",
    "string_deserializer",
    "string_serializer",
    "uuid_deserializer",
    "uuid_serializer",
]
