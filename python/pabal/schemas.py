"""Serializers for Avro, Protobuf and JSON Schema, with or without Confluent's wire format.

Each needs a library: ``fastavro``, ``protobuf`` or ``jsonschema``.
With a ``registry`` or a ``schema_id``, records are written in Confluent's wire format: a zero byte
and the schema's id come first. To read such records, a deserializer needs the ``registry``, or the
``schemas`` by id as a dict or a callable.

>>> from pabal.schemas import JsonSchemaDeserializer, JsonSchemaSerializer
>>> order = {"type": "object", "properties": {"cups": {"type": "integer"}}}
>>> JsonSchemaSerializer(order, schema_id=7)({"cups": 2})
b'\\x00\\x00\\x00\\x00\\x07{"cups":2}'
>>> JsonSchemaDeserializer(schemas={7: order})(b'\\x00\\x00\\x00\\x00\\x07{"cups":2}')
{'cups': 2}
"""

from pabal.registry._schemas.serializers import (
    AvroDeserializer,
    AvroSerializer,
    JsonSchemaDeserializer,
    JsonSchemaSerializer,
    ProtobufDeserializer,
    ProtobufSerializer,
)

__all__ = [
    "AvroDeserializer",
    "AvroSerializer",
    "JsonSchemaDeserializer",
    "JsonSchemaSerializer",
    "ProtobufDeserializer",
    "ProtobufSerializer",
]
