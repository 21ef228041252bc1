"""Makes the schema of a topic's keys or values, for Avro and for Kafka's JsonConverter.

A declared column gets the logical type that belongs to its `Type`, and other fields follow their
values. Every field is a union with null, which gains a branch for a value that no branch holds,
such as the date ``infinity``. So a new schema reads the records of the one before.
"""

import base64
import copy
import re
import reprlib
from collections.abc import Callable, Mapping
from typing import Any

from pabal._rows.avro import Schema, UnfitSchema, base_type, named_field, own_name
from pabal._rows.column_types import Type, type_named
from pabal._rows.connect_json import DECIMAL
from pabal._rows.integer_encodings import DAY, day_count, decimal_bytes, microsecond_count
from pabal._rows.json_values import ExactNumber, to_json, to_text
from pabal._rows.type_names import INT64, is_real

__all__ = ["GrowingSchema"]

Union = list[Any]
# A branch, and what it stores for a value. The function raises a ValueError if it cannot.
Choice = tuple[Any, Callable[[Any], Any]]


def _checked(value: Any, holds: bool) -> Any:
    if not holds:
        raise ValueError
    return value


def _int(value: Any) -> Any:
    return _checked(value, type(value) is int and -(2**31) <= value < 2**31)


def _long(value: Any) -> Any:
    return _checked(value, type(value) is int and value in INT64)


def _real(value: Any) -> float:
    is_number = isinstance(value, float) or (type(value) is int and is_real(value))
    return float(_checked(value, is_number or value in ("NaN", "Infinity", "-Infinity")))


def _exact_real(value: Any) -> float:
    return float(_checked(value, isinstance(value, float) and is_real(value)))


def _digits(value: Any) -> str:
    return to_text(_checked(value, isinstance(value, str | float) or type(value) is int))


def _day(text: str) -> int:
    return day_count(_checked(text, len(text) == 10))  # Few readers take years beyond 1 to 9999.


def _time(text: str) -> Any:
    count = microsecond_count(text)
    return _checked(count, 0 <= count < DAY // 1000)


def _timestamp(text: str) -> Any:
    return _day(text[:10]) * (DAY // 1000) + _time(text[11:])


def _decimal(column: Type) -> Choice:
    whole = column.precision - column.scale
    digits = re.compile(rf"(-?(?:0|\d{{0,{whole}}}))(?:\.(\d{{0,{column.scale}}})0*)?", re.ASCII)

    def unscaled(text: str) -> bytes:
        if not (match := digits.fullmatch(text)):
            raise ValueError
        return decimal_bytes(match[1] + (match[2] or "").ljust(column.scale, "0"))

    return _logical("bytes", "decimal", precision=column.precision, scale=column.scale), unscaled


def _logical(kind: str, name: str, **more: int) -> Schema:
    return {"type": kind, "logicalType": name, **more}


_STRING: Choice = ("string", lambda value: _checked(value, type(value) is str))
_UNDECLARED: list[Choice] = [
    ("boolean", lambda value: _checked(value, type(value) is bool)),
    ("long", _long),
    ("double", _exact_real),
    _STRING,
]
# For each type, the choices before those above. The first one is the usual one.
_DECLARED: dict[str, list[Choice]] = {
    "boolean": _UNDECLARED[:1],
    "int16": [({"type": "int", "connect.type": "int16"}, _int)],
    "int32": [("int", _int)],
    "int64": [("long", _long)],
    "float32": [("float", _real), ("double", _real)],
    "float64": [("double", _real)],
    "decimal": [("string", _digits)],
    "duration": [("double", lambda seconds: _exact_real(ExactNumber(to_json(seconds))))],
    "bytes": [("bytes", lambda text: base64.b64decode(text, validate=True))],
    "date": [(_logical("int", "date"), _day)],
    "time": [(_logical("long", "time-micros"), _time)],
    "timestamp": [(_logical("long", "local-timestamp-micros"), _timestamp)],
    "timestamptz": [
        (
            _logical("long", "timestamp-micros"),
            lambda text: _timestamp(_checked(text[:-1], text[-1:] == "Z")),
        )
    ],
    "uuid": [(_logical("string", "uuid"), _STRING[1])],
    "variant": [("string", to_json)],
}
# JsonConverter's schemas for Avro's types and logical types.
_CONNECT: dict[str, Schema] = {
    "int": {"type": "int32"},
    "long": {"type": "int64"},
    "date": {"type": "int32", "name": "org.apache.kafka.connect.data.Date"},
    "time-micros": {"type": "int64", "name": "io.debezium.time.MicroTime"},
    "local-timestamp-micros": {"type": "int64", "name": "io.debezium.time.MicroTimestamp"},
    "uuid": {"type": "string", "name": "io.debezium.data.Uuid"},
}
# The types that are text for JsonConverter, which has no instants in microseconds.
_CONNECT_TEXTS = {
    "timestamptz": "io.debezium.time.ZonedTimestamp",
    "json": "io.debezium.data.Json",
    "variant": "io.debezium.data.Json",
}


class GrowingSchema:
    """The schema of a topic's keys or values, while the declared columns stay the same.

    Parameters
    ----------
    side : {"key", "value"}
    columns : mapping of str to str
        The declared types.
    latest : object, optional
        The subject's latest Avro schema. Declared columns keep the branches that they have there,
        because its readers expect them.

    Examples
    --------
    >>> schema = GrowingSchema("value", {"day": "date"}, is_avro=False)
    >>> schema.fit({"day": "1970-01-08"}), schema.connect()["fields"][0]["type"]
    ({'day': 7}, 'int32')
    """

    def __init__(
        self, side: str, columns: Mapping[str, str], *, is_avro: bool, latest: Any = None
    ) -> None:
        self.version = 0  # Grows with the schema.
        self.columns = columns
        self._side = side
        self._is_avro = is_avro
        self._root: Union = []
        is_own = isinstance(latest, dict) and _is_named(latest, f"{side}.Record")
        self._latest = {own_name(one): one["type"] for one in latest["fields"]} if is_own else {}
        self._choices = {"": _UNDECLARED}
        for kind in columns.values():
            item = kind.replace("[]", "")
            self._choices[item] = [*self._first_choices(item), *_UNDECLARED]

    def fit(self, document: object) -> Any:
        """Grow to hold a document, and return it as the format's writer takes it."""
        version = self.version
        datum = self._fit(document, self._root, "", self._side)
        if self.version != version:  # The first items of a list may lack the fields of later ones.
            datum = self._fit(document, self._root, "", self._side)
        return datum[1] if self._is_avro and len(self._root) == 1 else datum

    def avro(self) -> Any:
        """Return the schema for Avro."""
        return self._root[0] if len(self._root) == 1 else self._root

    def connect(self) -> Schema:
        """Return the schema for JsonConverter, which has no unions."""
        return self._connect(self._root, "", f"the {self._side}")

    def _first_choices(self, kind: str) -> list[Choice]:
        if not self._is_avro and kind == "timestamptz":
            return [_STRING]
        column = type_named(kind)
        return [_decimal(column)] if column.precision else _DECLARED.get(kind, [_STRING])

    def _fit(self, value: Any, union: Union, kind: str, path: str) -> Any:
        if value is None:
            return None
        item = kind.replace("[]", "")
        if isinstance(value, list) and kind != "variant":  # PostgreSQL's may have more dimensions.
            branch = self._branch(union, {"type": "array", "items": ["null"]})
            inner, place = kind.removesuffix("[]"), f"{path}.item"
            name, datum = "array", [self._fit(one, branch["items"], inner, place) for one in value]
        elif isinstance(value, dict) and kind != "variant":
            name = f"{path}.Record"
            branch = self._branch(union, {"type": "record", "name": name, "fields": []})
            datum = self._fit_record(value, branch["fields"], union is self._root, path)
        else:
            branch, datum = self._fit_scalar(value, union, self._choices[item], path)
            name = base_type(branch)
        return (name, datum) if self._is_avro else datum

    def _fit_record(self, row: Any, fields: list[Schema], is_root: bool, path: str) -> Any:
        kinds = self.columns if is_root else {}
        datum, known = {}, set()
        for field in fields:
            name, label = own_name(field), field["name"]
            place = f"{path}.{label}"
            datum[label] = self._fit(row.get(name), field["type"], kinds.get(name, ""), place)
            known.add(name)
        for name in row if not row.keys() <= known else ():
            if name not in known and (name in kinds or row[name] is not None):
                names = named_field(name, fields) if self._is_avro else {"name": name}
                union = self._declared(kinds[name], self._latest.get(name)) if name in kinds else []
                union = ["null", *union]
                self._fit(row[name], union, kinds.get(name, ""), f"{path}.{names['name']}")
                fields.append({**names, "type": union, "default": None})
                self.version += 1
        return datum

    def _fit_scalar(self, value: Any, union: Union, choices: list[Choice], path: str) -> Any:
        for may_grow in (False, True):
            for branch, convert in choices:
                if may_grow or branch in union:
                    try:
                        datum = convert(value)
                    except ValueError, TypeError, ArithmeticError:
                        continue
                    if not may_grow or self._branch(union, branch) == branch:
                        return branch, datum
        shown = reprlib.repr(getattr(value, "text", value))
        raise ValueError(
            f"the schema has no type that holds {shown} in {path}: declare its column, write it "
            "as text, or use the converter json"
        )

    def _branch(self, union: Union, wanted: Any) -> Any:
        """Return the branch of this Avro type, of which a union has at most one; add it if not."""
        for branch in union:
            if base_type(branch) == base_type(wanted):
                return branch
        union.append(wanted)
        self.version += 1
        return wanted

    def _declared(self, kind: str, latest: object) -> Union:
        """Return the branches with which a declared column starts."""
        old = [one for one in latest if one != "null"] if isinstance(latest, list) else []
        if kind.endswith("[]"):
            items = next((one["items"] for one in old if base_type(one) == "array"), None)
            array = {"type": "array", "items": ["null", *self._declared(kind[:-2], items)]}
            return [*(one for one in old if base_type(one) != "array"), array]
        usual = self._choices[kind][0][0]
        if old:
            followed = [_followed(branch, usual) for branch in old]
            return list({base_type(branch): branch for branch in followed}.values())
        if kind == "any":
            return ["long", "double", "string"] if self._is_avro else ["string"]
        # The id of the schema is part of a key, so a key's schema must not grow later.
        is_open = self._is_avro and self._side == "key" and "logicalType" in usual
        return [usual, "string"] if is_open and base_type(usual) != "string" else [usual]

    def _connect(self, union: Union, kind: str, name: str) -> Schema:
        branches = [one for one in union if one != "null"] or ["string"]
        if "double" in branches and "long" in branches:
            branches.remove("long")
        if len(branches) > 1:
            raise UnfitSchema(f"{name} has values of several types: use the converter json or avro")
        avro = branches[0] if isinstance(branches[0], dict) else {"type": branches[0]}
        schema = {"type": avro["type"], "optional": True}
        schema |= _CONNECT.get(avro.get("logicalType") or avro["type"], {})
        if "connect.type" in avro:
            schema["type"] = avro["connect.type"]
        elif "scale" in avro:
            digits = {"scale": avro["scale"], "connect.decimal.precision": avro["precision"]}
            schema |= {"name": DECIMAL, "parameters": {key: str(digits[key]) for key in digits}}
        elif "items" in avro:
            schema["items"] = self._connect(avro["items"], kind.removesuffix("[]"), name)
        elif "fields" in avro:
            kinds = self.columns if union is self._root else {}
            schema["type"] = "struct"
            schema["fields"] = [
                self._connect(field["type"], kinds.get(key, ""), key) | {"field": key}
                for field in avro["fields"]
                for key in [field["name"]]
            ]
        elif kind in _CONNECT_TEXTS and avro["type"] == "string":
            schema["name"] = _CONNECT_TEXTS[kind]
        return schema | ({"version": 1} if "name" in schema else {})


def _is_named(record: Schema, name: str) -> bool:
    return name in (record.get("name"), f"{record.get('namespace')}.{record.get('name')}")


def _followed(old: Any, usual: Any) -> Any:
    """Return a branch of the latest schema, or the usual one if a column's type has changed."""
    if old == "string":
        return old
    if isinstance(old, dict) and "scale" in old and base_type(usual) == "bytes":
        return usual if "scale" in usual and usual["scale"] == old["scale"] else old
    is_promoted = (base_type(old), usual) in (("int", "long"), ("float", "double"))
    return usual if is_promoted or base_type(old) == base_type(usual) else copy.deepcopy(old)
