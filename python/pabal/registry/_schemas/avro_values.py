"""Writes values by an Avro schema, and refuses those that writing would alter.

fastavro's writer takes 3.5 for the long 3 and NaN for true, and does not know how data frames mark
missing values. Checking a value for it takes as long as writing it here. So fastavro only converts
logical types, and chooses the branch of a union where several may fit.
"""

import io
import struct
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from datetime import date, datetime, time
from decimal import Decimal
from functools import cache
from numbers import Real
from typing import Any, NamedTuple

from pabal._base.libraries import library
from pabal._client.serializing.frame_values import is_instance, is_missing, python_value
from pabal.registry._schemas.avro_bytes import varint

__all__ = ["AvroWriter", "inlined"]

_Write = Callable[[Any], bytes]

_SMALL = [varint(number) for number in range(8192)]  # Those of one or two bytes.
_NUMERIC = ("boolean", "int", "long", "float", "double")
# The types that may take the values of a class in a union.
_TAKERS = {
    bool: ("boolean",),
    int: ("int", "long", "float", "double"),
    float: ("float", "double"),
    str: ("string", "enum"),
    bytes: ("bytes", "fixed", "array"),
    list: ("array",),
    dict: ("record", "error", "map"),
}


class _Branch(NamedTuple):
    index_bytes: bytes
    schema: Mapping[str, Any]
    write: _Write


class AvroWriter:
    """Encodes the values of a parsed schema, with one function for each of its types.

    Examples
    --------
    >>> [AvroWriter(["null", "long"], {}).encoded(cups) for cups in (3.0, float("nan"))]
    [b'\\x02\\x06', b'\\x00']
    >>> AvroWriter({"type": "array", "items": "long"}, {}).encoded([3.5])
    Traceback (most recent call last):
    ValueError: $[0]: 3.5 does not fit the Avro type long
    """

    def __init__(self, schema: Any, named: Mapping[str, Any]) -> None:
        self._avro = library("fastavro", "fastavro")
        self._named = named
        self._records: dict[str, _Write] = {}  # By name, since a record may contain itself.
        self._write = self._of(schema)

    def encoded(self, value: Any) -> bytes:
        """Return the bytes of ``value``, or raise a `ValueError` with the path of a misfit."""
        try:
            return self._write(value)
        except _MisfitError as misfit:
            raise ValueError(f"${misfit}") from None

    def _resolved(self, schema: Any) -> Any:
        return self._named.get(schema, {"type": schema}) if isinstance(schema, str) else schema

    def _of(self, schema: Any) -> _Write:
        if isinstance(schema := self._resolved(schema), list):
            return self._of_union(schema)
        match kind := schema["type"]:
            case "record" | "error":
                write = self._records.get(schema["name"]) or self._of_record(schema)
            case "array":
                write = _of_array(self._of(schema["items"]))
            case "map":
                write = _of_map(self._of(schema["values"]))
            case "enum":
                write = _of_enum(schema["symbols"])
            case "bytes" | "fixed":
                write = _of_bytes(kind, schema.get("size"))
            case _:
                write = _SCALARS[kind]
        converters = _CONVERTERS | self._avro.write.LOGICAL_WRITERS
        convert = converters.get(f"{kind}-{schema.get('logicalType')}")
        return _of_logical(schema, convert, write) if convert else write

    def _of_record(self, schema: Any) -> _Write:
        fields: list[tuple[str, _Write]] = []
        names = {field["name"] for field in schema["fields"]}
        optional = [field for field in schema["fields"] if "default" in field]

        def completed(value: Any) -> dict[str, Any]:
            if not hasattr(value, "keys"):
                raise _misfit(value, "record")
            record = dict(value)
            # With this key, fastavro's users name the branch of a union.
            if record.pop("-type", schema["name"]) != schema["name"]:
                raise _misfit(value, schema["name"])
            for field in optional:
                if field["name"] not in record:
                    record[field["name"]] = _default(field["default"], field["type"], self._named)
            if unknown := record.keys() - names:
                known = ", ".join(name for name, _ in fields)
                raise _MisfitError(f" has no field {min(unknown, key=str)!r}; it has {known}")
            if len(record) < len(names):
                raise _MisfitError(f".{min(names - record.keys())} is missing")
            return record

        def write(value: Any) -> bytes:
            if type(value) is not dict or value.keys() != names:
                value = completed(value)
            parts = []
            try:
                for name, write_field in fields:
                    parts.append(write_field(value[name]))
            except _MisfitError as misfit:
                raise _MisfitError(f".{name}{misfit}") from None
            return b"".join(parts)

        self._records[schema["name"]] = write
        fields += ((field["name"], self._of(field["type"])) for field in schema["fields"])
        return write

    def _of_union(self, union: list[Any]) -> _Write:
        branches = [
            _Branch(varint(index), self._resolved(one), self._of(one))
            for index, one in enumerate(union)
        ]
        null = next((one.index_bytes for one in branches if one.schema["type"] == "null"), None)
        classes = (*_TAKERS, date, datetime, time, Decimal, None)
        takers = {cls: [one for one in branches if _may_take(one, cls)] for cls in classes}
        by_name = {one.schema.get("name", one.schema["type"]): one for one in branches}
        chosen = self._chosen_among(union, " or ".join(by_name))

        def write(value: Any) -> bytes:
            if value is None and null:
                return null
            cls: type | None = type(value)
            if cls not in takers or (cls is float and not takers[float]):
                if isinstance(value, tuple):  # It names its branch.
                    if len(value) != 2 or not (branch := by_name.get(str(value[0]))):
                        return chosen(value)
                    return branch.index_bytes + branch.write(value[1])
                value = python_value(value)
                if not (isinstance(value, float) and takers[float]):
                    if null and is_missing(value):
                        return null
                    if isinstance(value, float) and value.is_integer():
                        value = int(value)  # pandas turns integers into floats if one is missing.
                bases = (base for base in _TAKERS if isinstance(value, base))
                cls = next(bases, dict if isinstance(value, Mapping) else None)
            found = takers[cls]
            if len(found) > 1 and cls is dict and "-type" not in value:
                found = [one for one in found if _has_keys(one.schema, value.keys())]
            if len(found) != 1:
                return chosen(value)
            return found[0].index_bytes + found[0].write(value)

        return write

    def _chosen_among(self, union: list[Any], names: str) -> _Write:
        @cache
        def wrapper() -> Any:  # fastavro would parse any other schema than a record at each call.
            fields = [{"name": "value", "type": inlined(union, dict(self._named))}]
            return self._avro.parse_schema({"type": "record", "name": "_Union", "fields": fields})

        def write(value: Any) -> bytes:
            out = io.BytesIO()
            try:
                self._avro.schemaless_writer(out, wrapper(), {"value": value}, strict=True)
            except (TypeError, ValueError) as error:
                raise _misfit(value, names) from error
            return out.getvalue()

        return write


def inlined(node: Any, unused: dict[str, Any]) -> Any:
    """Define each named type where it is first used: fastavro resolves names only in records."""
    if isinstance(node, list):
        return [inlined(branch, unused) for branch in node]
    if isinstance(node, str):
        return inlined(unused[node], unused) if node in unused else node
    if node["type"] in ("record", "enum", "fixed") and unused.pop(node["name"], None) is None:
        return node["name"]
    copy = {key: value for key, value in node.items() if not key.startswith("__")}
    for key in copy.keys() & {"items", "values"}:
        copy[key] = inlined(node[key], unused)
    if "fields" in node:
        copy["fields"] = [{**one, "type": inlined(one["type"], unused)} for one in node["fields"]]
    return copy


class _MisfitError(Exception):
    """Its text is a path and the reason. Each enclosing value adds to the path."""


def _misfit(value: object, kind: str) -> _MisfitError:
    return _MisfitError(f": {value!r:.60} does not fit the Avro type {kind}")


def _may_take(branch: _Branch, cls: type | None) -> bool:
    """Return whether a branch may take the values of a class; None stands for any other."""
    if "logicalType" in branch.schema and cls not in (bool, float):
        return True
    kind = branch.schema["type"]
    return kind in _TAKERS[cls] if cls in _TAKERS else kind not in (*_NUMERIC, "null")


def _has_keys(schema: Mapping[str, Any], keys: Any) -> bool:
    if "fields" not in schema:
        return bool(schema["type"] == "map")
    names = {field["name"] for field in schema["fields"]}
    return bool({one["name"] for one in schema["fields"] if "default" not in one} <= keys <= names)


def _of_array(write_item: _Write) -> _Write:
    def write(value: Any) -> bytes:
        if type(value) is not list:
            value = python_value(value)
            if not isinstance(value, Collection) or isinstance(value, str | Mapping):
                raise _misfit(value, "array")
        parts: list[bytes] = []
        try:
            parts.extend(map(write_item, value))
        except _MisfitError as misfit:
            raise _MisfitError(f"[{len(parts)}]{misfit}") from None
        return _block(parts)

    return write


def _of_map(write_item: _Write) -> _Write:
    def write(value: Any) -> bytes:
        if not hasattr(value, "items"):
            raise _misfit(value, "map")
        parts = []
        try:
            for key, item in value.items():
                parts.append(_string(key) + write_item(item))
        except _MisfitError as misfit:
            raise _MisfitError(f".{key}{misfit}") from None
        return _block(parts)

    return write


def _block(parts: list[bytes]) -> bytes:
    return _long(len(parts)) + b"".join(parts) + b"\0" if parts else b"\0"


def _of_logical(schema: Mapping[str, Any], convert: Any, write_plain: _Write) -> _Write:
    def write(value: Any) -> bytes:
        try:
            plain = convert(value, schema)
        except (TypeError, ValueError, ArithmeticError) as error:
            raise _misfit(value, f"{schema['logicalType']}: {error}") from None
        return write_plain(plain)

    return write


def _nanoseconds(value: Any, _schema: Any) -> Any:
    is_exact = is_instance(value, "numpy", "datetime64") and value.dtype == "datetime64[ns]"
    return value.item() if is_exact else value


# fastavro does not know these logical types.
_CONVERTERS = dict.fromkeys(("long-timestamp-nanos", "long-local-timestamp-nanos"), _nanoseconds)


def _of_enum(symbols: list[str]) -> _Write:
    indexes = {symbol: varint(index) for index, symbol in enumerate(symbols)}

    def write(value: Any) -> bytes:
        if isinstance(value, str) and (index := indexes.get(str.__str__(value))):
            return index
        raise _misfit(value, "enum")

    return write


def _of_bytes(kind: str, size: int | None) -> _Write:
    def write(value: Any) -> bytes:
        if isinstance(value, (bytes, bytearray, memoryview)) or _has_bytes(value):
            data = bytes(value)
            if kind == "bytes":
                return _long(len(data)) + data
            if len(data) == size:
                return data
        raise _misfit(value, kind)

    return write


def _has_bytes(value: Any) -> bool:
    """Return whether a value is an array of bytes, such as NumPy's."""
    with suppress(TypeError, ValueError):
        return memoryview(value).format == "B" and isinstance(value, Collection)
    return False


def _of_integer(kind: str, limit: int) -> _Write:
    def write(value: Any) -> bytes:
        if type(value) is not int:
            number: Any = python_value(value)
            with suppress(TypeError, ArithmeticError):
                is_number = isinstance(number, (int, float, Real, Decimal))
                if is_number and -limit <= number < limit and number % 1 == 0:
                    return write(int(number))
        elif 0 <= value < 8192:
            return _SMALL[value]
        elif -limit <= value < limit:
            return varint(value)
        raise _misfit(value, kind)

    return write


def _of_real(kind: str, pack: _Write) -> _Write:
    def write(value: Any) -> bytes:
        try:
            if type(value) is float:
                return pack(value)
            number = python_value(value)
            if kind == "float" or not isinstance(number, int) or float(number) == number:
                return pack(float(number))
        except TypeError, ValueError, OverflowError:
            pass
        raise _misfit(value, kind)

    return write


def _string(value: Any) -> bytes:
    try:
        data = str.encode(value)
    except TypeError, ValueError:
        raise _misfit(value, "string") from None
    return _long(len(data)) + data


def _boolean(value: Any) -> bytes:
    number = value if type(value) is bool else python_value(value)
    if isinstance(number, (int, float)) and number in (0, 1):
        return b"\1" if number else b"\0"
    raise _misfit(value, "boolean")


def _null(value: Any) -> bytes:
    if is_missing(python_value(value)):
        return b""
    raise _misfit(value, "null")


_long = _of_integer("long", 2**63)
_SCALARS: dict[str, _Write] = {
    "null": _null,
    "boolean": _boolean,
    "int": _of_integer("int", 2**31),
    "long": _long,
    "float": _of_real("float", struct.Struct("<f").pack),
    "double": _of_real("double", struct.Struct("<d").pack),
    "string": _string,
}


def _default(given: Any, schema: Any, named: Mapping[str, Any]) -> Any:
    """Return a field's default as a value. A schema has bytes as text, one character for each."""
    if isinstance(schema, list):
        return None if given is None else _default(given, schema[schema[0] == "null"], named)
    schema = named.get(schema, {"type": schema}) if isinstance(schema, str) else schema
    match schema["type"]:
        case "bytes" | "fixed":
            return given.encode("latin-1")
        case "array":
            return [_default(item, schema["items"], named) for item in given]
        case "map":
            return {key: _default(item, schema["values"], named) for key, item in given.items()}
        case "record":
            values = {one["name"]: one.get("default") for one in schema["fields"]} | given
            types = {one["name"]: one["type"] for one in schema["fields"]}
            return {name: _default(values[name], kind, named) for name, kind in types.items()}
    return given
