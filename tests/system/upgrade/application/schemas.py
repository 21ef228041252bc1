"""The schemas of the stored application."""

from typing import Any

from pabal.registry_client import RegistryClient

AVRO_ITEM = {"type": "record", "name": "Item", "fields": [{"name": "name", "type": "string"}]}
AVRO_REFERENCES = {"Item": ("item", 1)}
PROTOBUF_ITEM = 'syntax = "proto3";\nmessage Item {\n  string name = 1;\n}\n'
PROTOBUF_REFERENCES = {"item.proto": ("item.proto", 1)}


def avro_sale(*more: dict[str, Any]) -> dict[str, Any]:
    return {"type": "record", "name": "Sale", "fields": [{"name": "item", "type": "Item"}, *more]}


def json_visit(**more: dict[str, Any]) -> dict[str, Any]:
    properties = {"name": {"type": "string"}, **more}
    return {"type": "object", "properties": properties, "additionalProperties": False}


def protobuf_refund(more: str = "") -> str:
    return f'syntax = "proto3";\nimport "item.proto";\nmessage Refund {{ Item item = 1; {more} }}\n'


CUPS = {"name": "cups", "type": "int", "default": 1}
# Subject, type, schema and references, in the order of their ids.
REGISTERED: list[tuple[str, Any, Any, dict[str, tuple[str, int]]]] = [
    ("item", "AVRO", AVRO_ITEM, {}),
    ("sales-value", "AVRO", avro_sale(), AVRO_REFERENCES),
    ("sales-value", "AVRO", avro_sale(CUPS), AVRO_REFERENCES),
    ("guests-value", "JSON", json_visit(), {}),
    ("guests-value", "JSON", json_visit(age={"type": "integer"}), {}),
    ("item.proto", "PROTOBUF", PROTOBUF_ITEM, {}),
    ("refunds-value", "PROTOBUF", protobuf_refund(), PROTOBUF_REFERENCES),
    ("refunds-value", "PROTOBUF", protobuf_refund("int32 cups = 2;"), PROTOBUF_REFERENCES),
    ("drafts", "AVRO", "long", {}),
]


def versions(client: RegistryClient) -> list[list[Any]]:
    """Returns all versions with their ids, GUIDs and texts, also those that are soft-deleted."""
    names = ("subject", "version", "id", "guid", "schemaType", "schema", "references")
    listed = client.request("GET", "/schemas?deleted=true")
    return [[version.get(name) for name in names] for version in listed]
