"""Reads the values of an Avro schema as fastavro does, in the core wherever that is possible."""

import io
from collections.abc import Sequence
from functools import cached_property
from typing import Any, NamedTuple

from pabal._base.libraries import library
from pabal._base.plurals import counted
from pabal._core import AvroObjects

__all__ = ["ParsedAvro"]

# The ``AvroKind`` of ``cpp/columns/avro_json.h`` for each of Avro's types.
_KINDS = {
    "null": "null",
    "boolean": "boolean",
    "int": "integer",
    "long": "integer",
    "float": "float32",
    "double": "float64",
    "string": "text",
    "bytes": "bytes",
    "fixed": "bytes",
    "enum": "symbol",
    "record": "record",
    "error": "record",
    "array": "array",
    "map": "map",
}
_PRIMITIVES = _KINDS.keys() - {"fixed", "enum", "record", "error", "array", "map"}


class _Node(NamedTuple):
    """An ``AvroObjects::Node`` of ``cpp/bindings/avro_objects.h``."""

    kind: str
    children: Sequence[int] = ()
    names: Sequence[str] = ()
    size: int = -1
    logical_type: str | None = None
    schema: object = None


class ParsedAvro:
    """A writer's ``schema``, which fastavro has parsed.

    Examples
    --------
    >>> ParsedAvro({"type": "array", "items": "long"}).read(bytes([2, 14, 0]))
    [7]
    """

    def __init__(self, schema: Any) -> None:
        self.schema = schema
        self._avro = library("fastavro", "fastavro")

    def __reduce__(self) -> tuple[type, tuple[object]]:
        return ParsedAvro, (self.schema,)

    def read(self, data: bytes, reader_schema: Any = None) -> Any:
        """Return the value in plain Avro. fastavro resolves schemas, and words the errors."""
        if type(data) is bytes and (reader_schema is None or reader_schema == self.schema):
            try:
                return self.objects.of_value(data)
            except ValueError:
                pass
        value = self._avro.schemaless_reader(source := io.BytesIO(data), self.schema, reader_schema)
        if source.tell() != len(data):
            rest = counted(len(data) - source.tell(), "byte")
            raise ValueError(f"the value is followed by {rest}")
        return value

    @cached_property
    def objects(self) -> AvroObjects:
        """The core's reader."""
        named: dict[str, Any] = {}
        schemas = [self._avro.parse_schema(self.schema, named)]  # It grows while they are planned.
        indexes: dict[int, int] = {}

        def index_of(schema: Any) -> int:
            if isinstance(schema, str) and schema not in _PRIMITIVES:
                schema = named[schema]
            if (index := indexes.setdefault(id(schema), len(schemas))) == len(schemas):
                schemas.append(schema)
            return index

        def node_of(schema: Any) -> _Node:
            if isinstance(schema, list):
                return _Node("choice", list(map(index_of, schema)))
            if isinstance(schema, str):
                return _Node(_KINDS[schema])
            name, logical = schema["type"], schema.get("logicalType")
            node = _Node(_KINDS[name], logical_type=f"{name}-{logical}" if logical else None)
            match name:
                case "record" | "error":
                    children = [index_of(field["type"]) for field in schema["fields"]]
                    names = [field["name"] for field in schema["fields"]]
                    node = node._replace(children=children, names=names)
                case "array" | "map":
                    items = schema["items" if name == "array" else "values"]
                    node = node._replace(children=[index_of(items)])
                case "enum":
                    node = node._replace(names=list(schema["symbols"]))
                case "fixed":
                    node = node._replace(size=schema["size"])
            return node._replace(schema=schema)

        return AvroObjects(list(map(node_of, schemas)), self._avro.read.LOGICAL_READERS)
