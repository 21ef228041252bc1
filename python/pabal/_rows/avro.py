"""Kafka Connect's schemas as Avro schemas, and back.

What Avro has no word for, such as the name of a logical type, is kept in the attributes
``connect.*``, where Kafka Connect's Avro converter has it. A name that Avro does not allow is kept
in the attribute ``pabal.name``.
"""

from __future__ import annotations

import base64
import re
from collections.abc import Iterable
from typing import Any

from pabal._rows.connect_json import DECIMAL

Schema = dict[str, Any]

_AVRO_TYPES = {"int8": "int", "int16": "int", "int32": "int", "int64": "long"}
_CONNECT_TYPES = {"int": "int32", "long": "int64", "enum": "string", "fixed": "bytes"}
_KEPT = ("name", "version", "parameters")
_UNNAMED = ("null", "boolean", "int", "long", "float", "double", "bytes", "string", "array", "map")
_OWN_NAME = "pabal.name"


class UnfitSchema(ValueError):
    """A format cannot describe the columns of a topic."""


def field_name(name: str) -> str:
    """Return a name that Avro allows for a field. It does not depend on the other fields.

    Examples
    --------
    >>> field_name("unit_price"), field_name("unit price")
    ('unit_price', 'unit_u0020price')
    """
    return re.sub(r"^\d|\W", escaped, name, flags=re.ASCII) or "_u"


def escaped(character: re.Match[str]) -> str:
    """Return a character as Debezium's ``avro_unicode`` writes it."""
    units = character[0].encode("utf-16-be", "surrogatepass")
    return "_u" + units.hex(" ", 2).replace(" ", "_u")


def named_field(name: str, others: Iterable[Schema]) -> Schema:
    """Return the attributes that name a new field of a record."""
    legal = field_name(name)
    for other in others:
        if other["name"] == legal:
            raise UnfitSchema(
                f"Avro has one name for {name!r} and {own_name(other)!r}: rename one, or use JSON"
            )
    return {"name": name} if legal == name else {"name": legal, _OWN_NAME: name}


def own_name(field: Schema) -> str:
    """Undo `named_field`."""
    return str(field.get(_OWN_NAME, field["name"]))


def to_avro(schema: Schema, path: str, defined: set[str]) -> Any:
    """Return the Avro schema. ``path`` names a nameless record; ``defined`` collects all names.

    Examples
    --------
    >>> to_avro({"type": "int64", "optional": True}, "value", set())
    ['null', 'long']
    """
    kind = schema["type"]
    avro: Schema = {"type": _AVRO_TYPES.get(kind, kind)}
    avro |= {f"connect.{key}": schema[key] for key in _KEPT if key in schema}
    if kind in ("int8", "int16"):
        avro["connect.type"] = kind
    elif kind in ("array", "map"):
        inner = "items" if kind == "array" else "values"
        avro[inner] = to_avro(schema[inner], f"{path}_{inner}", defined)
    elif kind == "struct":
        name = re.sub(r"[^\w.]|\b(?=\d)", "_", schema.get("name") or path, flags=re.ASCII)
        if name in defined:
            avro = {"type": name}
        else:
            defined.add(name)
            fields: list[Schema] = []
            for field in schema["fields"]:
                fields.append(_avro_field(field, fields, path, defined))
            avro |= {"type": "record", "name": name, "fields": fields}
    elif schema.get("name") == DECIMAL:
        scale = int(schema["parameters"]["scale"])
        precision = int(schema["parameters"].get("connect.decimal.precision", 64))
        if 0 <= scale <= precision:
            avro |= {"logicalType": "decimal", "precision": precision, "scale": scale}
    shortest = avro if len(avro) > 1 else avro["type"]
    return ["null", shortest] if schema.get("optional") else shortest


def _avro_field(field: Schema, others: list[Schema], path: str, defined: set[str]) -> Schema:
    names = named_field(field["field"], others)
    default = {"default": None} if field.get("optional") else {}
    return {**names, "type": to_avro(field, f"{path}_{names['name']}", defined), **default}


def reading_also(avro: Any, earlier: Any) -> Any:
    """Return a schema that also reads what an earlier one wrote. Its own types come first.

    Examples
    --------
    >>> reading_also("string", ["null", "int"])
    ['null', 'string', 'int']
    """
    new, old = (one if isinstance(one, list) else [one] for one in (avro, earlier))
    by_type = {base_type(branch): branch for branch in old}
    branches = [_with_earlier(branch, by_type.pop(base_type(branch), None)) for branch in new]
    # A named type may be defined elsewhere in the earlier schema.
    branches += [one for kind, one in by_type.items() if kind in _UNNAMED]
    branches.sort(key=lambda branch: branch != "null")
    return branches if len(branches) > 1 else branches[0]


def _with_earlier(branch: Any, earlier: Any) -> Any:
    if not isinstance(earlier, dict) or not isinstance(branch, dict):
        return branch
    if "fields" not in branch:
        inner = branch.keys() & {"items", "values"}
        return branch | {key: reading_also(branch[key], earlier[key]) for key in inner}
    types = {field["name"]: field["type"] for field in earlier["fields"]}
    fields = []
    for field in branch["fields"]:
        kind = reading_also(field["type"], types.get(field["name"], "null"))
        default = {"default": None} if isinstance(kind, list) and kind[0] == "null" else {}
        fields.append(field | {"type": kind} | default)
    return branch | {"fields": fields}


def base_type(branch: Any) -> Any:
    """Return the type of a branch, of which a union has at most one."""
    return branch["type"] if isinstance(branch, dict) else branch


def avro_value(payload: Any, schema: Schema) -> Any:
    """Return the payload of Kafka's JsonConverter as an Avro writer takes it."""
    if payload is None:
        return None
    match schema["type"]:
        case "struct":
            return {
                field_name(field["field"]): avro_value(payload.get(field["field"]), field)
                for field in schema["fields"]
            }
        case "array":
            return [avro_value(item, schema["items"]) for item in payload]
        case "map":
            return {key: avro_value(item, schema["values"]) for key, item in payload.items()}
        case "bytes":
            return base64.b64decode(payload)
        case "float" | "double":
            return float(payload)
    return payload


def from_avro(avro: Any, records: dict[str, Schema]) -> Schema:
    """Undo `to_avro`; ``records`` collects the named types.

    Examples
    --------
    >>> from_avro(["null", "long"], {})
    {'type': 'int64', 'optional': True}
    """
    if isinstance(avro, list):
        member = next(member for member in avro if member != "null")
        return {**from_avro(member, records), "optional": "null" in avro}
    if isinstance(avro, str):
        return records.get(avro) or {"type": _CONNECT_TYPES.get(avro, avro)}
    kind = avro["type"]
    schema: Schema = {"type": avro.get("connect.type") or _CONNECT_TYPES.get(kind, kind)}
    schema |= {key: avro[f"connect.{key}"] for key in _KEPT if f"connect.{key}" in avro}
    schema |= {key: from_avro(avro[key], records) for key in ("items", "values") if key in avro}
    if kind == "map":
        schema["keys"] = {"type": "string"}
    elif kind == "record":
        schema["type"] = "struct"
        schema["fields"] = [
            {**from_avro(field["type"], records), "field": own_name(field)}
            for field in avro["fields"]
        ]
        name = avro["name"]
        for alias in (name, name.rpartition(".")[2], f"{avro.get('namespace')}.{name}"):
            records[alias] = schema
    return schema
