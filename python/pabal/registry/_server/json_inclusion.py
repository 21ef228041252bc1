"""Decides whether one JSON Schema accepts every document that another accepts.

What cannot be shown is refused: a changed ``pattern`` or ``if``, for example. Only simple patterns
are run, since others can take unbounded time. As in other registries, ``oneOf`` counts as
``anyOf``, ``format`` as a comment, and a reader may require a property that has a default.
"""

from __future__ import annotations

import json
import math
import re
from contextlib import suppress
from fractions import Fraction
from typing import Any, Literal

from pabal.registry._server.comparison import Comparison, Incompatible

Plain = dict[str, Any]  # A schema of one type, without combinations.
Split = tuple[Literal["all", "any", "plain"], list[Any]]

_TYPES = {
    type(None): "null",
    bool: "boolean",
    int: "integer",
    float: "number",
    str: "string",
    list: "array",
    dict: "object",
}
_SIZES = {"string": "Length", "array": "Items", "object": "Properties"}
_COMBINATIONS = ("$ref", "allOf", "anyOf", "oneOf")
# Keywords whose meaning depends on the rest of the schema, which therefore must not change.
_CONTEXTUAL = {"unevaluatedItems", "unevaluatedProperties", "$dynamicRef", "$recursiveRef"}
# Characters and classes with at most two repetitions, which mean the same in every language.
_ATOM = r"(?:[\w .:/@#-]|\\[dw.$-]|\[\^?[\w .-]+\])"
_SIMPLE_PATTERN = re.compile(rf"\^?{_ATOM}*(?:(?<=.)[*+?]{_ATOM}*){{0,2}}\$?", re.ASCII)
_LONGEST_MATCHED = 64


class Required(list[str]):
    """The value of ``required``, which also knows the properties that have a default."""

    def __init__(self, names: list[str], properties: dict[str, Any]) -> None:
        super().__init__(names)
        self.with_default = {
            name
            for name, schema in properties.items()
            if isinstance(schema, dict) and "default" in schema
        }


class Inclusion(Comparison[Any]):
    """A comparison of two schemas as `JsonSchema` has linked them."""

    def __init__(self) -> None:
        super().__init__()
        self._splits: dict[int, tuple[Any, Split]] = {}  # With the schema, to keep its id unique.

    def compare(self, reader: Any, writer: Any, path: str) -> None:
        """Take combinations apart, until two plain schemas are left."""
        if reader is True or self._are_equal(reader, writer):
            return
        (reads, readers), (writes, writers) = self._split(reader), self._split(writer)
        if writes == "any":
            for part in writers:
                self.check(reader, part, path)
        elif reader and (contextual := _CONTEXTUAL & reader.keys()):
            raise Incompatible(path, f"changes beside {min(contextual)} cannot be checked")
        elif reads == "all":
            for part in readers:
                self.check(part, writer, path)
        elif reads == writes == "plain":
            self._compare_plain(reader, writer, path)
        else:
            pairs = [(part, writer) for part in readers] + [(reader, part) for part in writers]
            self.check_any(pairs, path)

    def _are_equal(self, first: Any, second: Any) -> bool:
        pending, seen = [(first, second)], set()
        while pending:
            self.count_steps(1)
            one, other = pending.pop()
            if (id(one), id(other)) in seen:
                continue
            seen.add((id(one), id(other)))
            if isinstance(one, dict) and isinstance(other, dict) and one.keys() == other.keys():
                pending += [(one[key], other[key]) for key in one]
            elif isinstance(one, list) and isinstance(other, list) and len(one) == len(other):
                pending += zip(one, other, strict=True)
            elif isinstance(one, dict | list) or type(one) is not type(other) or one != other:
                return False
        return True

    def _split(self, schema: Any) -> Split:
        if id(schema) not in self._splits:
            self._splits[id(schema)] = (schema, self._parts(schema))
        return self._splits[id(schema)][1]

    def _parts(self, schema: Any) -> Split:
        if isinstance(schema, bool):
            return "any", [{}] if schema else []
        if any(key in schema for key in _COMBINATIONS):
            unions = [schema[key] for key in ("anyOf", "oneOf") if key in schema]
            parts = list(schema.get("allOf", ()))
            if "$ref" in schema:
                parts.append(schema["$ref"])
            if rest := schema.keys() - _COMBINATIONS:
                parts.append({key: schema[key] for key in sorted(rest)})
            if len(unions) + len(parts) == 1:
                return "any", parts or unions[0]
            return "all", parts + [{"anyOf": union} for union in unions]
        if isinstance(schema.get("type"), str):
            return "plain", []
        values = _values(schema)
        possible = _TYPES.values() if values is None else sorted(set(map(_type_of, values)))
        return "any", [{**schema, "type": kind} for kind in schema.get("type", possible)]

    def _compare_plain(self, reader: Plain, writer: Plain, path: str) -> None:
        kind = writer["type"]
        if not _is_subtype(kind, reader["type"]):
            raise Incompatible(path, f"the reader does not allow the type {kind}", is_mismatch=True)
        _compare_values(reader, writer, path)
        self._compare_conditions(reader, writer, path)
        if size := _SIZES.get(kind):
            if reader.get(f"min{size}", 0) > writer.get(f"min{size}", 0):
                raise _stricter(path, f"min{size}")
            if reader.get(f"max{size}", math.inf) < writer.get(f"max{size}", math.inf):
                raise _stricter(path, f"max{size}")
        if kind == "object":
            self._compare_properties(reader, writer, path)
            self._compare_dependencies(reader, writer, path)
            self._check_keyword("propertyNames", reader, writer, path)
        elif kind == "array":
            self._compare_items(reader, writer, path)
            self._compare_contains(reader, writer, path)
        elif kind in ("integer", "number"):
            _compare_numbers(reader, writer, path)
        elif kind == "string" and reader.get("pattern") not in (None, writer.get("pattern")):
            raise _stricter(path, "pattern")

    def _check_keyword(self, keyword: str, reader: Plain, writer: Plain, path: str) -> None:
        """Check that the reader's schema under a keyword accepts all that the writer's accepts."""
        wide, narrow = (writer, reader) if keyword == "not" else (reader, writer)
        absent = keyword != "not"  # The schema that has the same effect as none.
        try:
            self.check(wide.get(keyword, absent), narrow.get(keyword, absent), path)
        except Incompatible:
            raise _stricter(path, keyword) from None

    def _compare_conditions(self, reader: Plain, writer: Plain, path: str) -> None:
        if "not" in reader:
            self._check_keyword("not", reader, writer, path)
        if "if" in reader:
            if not self._are_equal(reader["if"], writer.get("if")):
                raise _stricter(path, "if")
            for keyword in ("then", "else"):
                self._check_keyword(keyword, reader, writer, path)

    def _compare_contains(self, reader: Plain, writer: Plain, path: str) -> None:
        if "contains" not in reader:
            return
        if "contains" not in writer or reader.get("minContains", 1) > writer.get("minContains", 1):
            raise _stricter(path, "contains")
        self._check_keyword("contains", reader, writer, path)
        if "maxContains" in reader:  # A wider schema may count more items.
            is_same = self._are_equal(reader["contains"], writer["contains"])
            if not is_same or reader["maxContains"] < writer.get("maxContains", math.inf):
                raise _stricter(path, "maxContains")

    def _compare_properties(self, reader: Plain, writer: Plain, path: str) -> None:
        read, read_patterns, read_rest = _properties(reader)
        written, written_patterns, written_rest = _properties(writer)
        required = reader.get("required", ())
        with_default = required.with_default if isinstance(required, Required) else set()
        if optional := set(required) - with_default - set(writer.get("required", ())):
            reason = "only the reader requires this property, and gives it no default"
            raise Incompatible(f"{path}.{min(optional)}", reason)
        for name, schema in written.items():
            if name in read or not any(self._matches(one, name) for one in read_patterns):
                self.check(read.get(name, read_rest), schema, f"{path}.{name}")
        unnamed = [written_rest, *written_patterns.values()]
        for name in sorted(read.keys() - written.keys()):
            matches = [(self._matches(key, name), one) for key, one in written_patterns.items()]
            possible = [one for is_match, one in matches if is_match is not False]
            if not any(is_match for is_match, _ in matches):
                possible.append(written_rest)
            try:
                self.check(read[name], {"anyOf": possible}, f"{path}.{name}")
            except Incompatible:
                raise Incompatible(
                    f"{path}.{name}",
                    "the writer lacks this property, but allows other values under its name; "
                    'schemas with "additionalProperties": false can gain properties',
                ) from None
        for pattern, schema in written_patterns.items():
            self.check(read_patterns.get(pattern, read_rest), schema, f"{path}./{pattern}/")
        for pattern in sorted(read_patterns.keys() - written_patterns.keys()):
            named = [written[key] for key in written if self._matches(pattern, key) is not False]
            self.check(read_patterns[pattern], {"anyOf": unnamed + named}, f"{path}./{pattern}/")
        self.check(read_rest, written_rest, f"{path}.additionalProperties")

    def _matches(self, pattern: str, name: str) -> bool | None:
        """Return whether a pattern covers a property; None if that is not known."""
        is_short = max(len(pattern), len(name)) <= _LONGEST_MATCHED
        is_plain = name.isascii() and name.isprintable()
        if is_short and is_plain and _SIMPLE_PATTERN.fullmatch(pattern):
            self.count_steps(len(name))
            with suppress(re.error):
                return bool(re.search(pattern, name, re.ASCII))
        return None

    def _compare_dependencies(self, reader: Plain, writer: Plain, path: str) -> None:
        for keyword in ("dependencies", "dependentRequired", "dependentSchemas"):
            for name, needed in reader.get(keyword, {}).items():
                given = writer.get(keyword, {}).get(name, True)
                read, written = (
                    {"required": one} if isinstance(one, list) else one for one in (needed, given)
                )
                self.check(read, written, path)

    def _compare_items(self, reader: Plain, writer: Plain, path: str) -> None:
        if reader.get("uniqueItems") and not writer.get("uniqueItems"):
            raise _stricter(path, "uniqueItems")
        (read, read_rest), (written, written_rest) = _items(reader), _items(writer)
        for index in range(max(len(read), len(written))):
            self.check(
                read[index] if index < len(read) else read_rest,
                written[index] if index < len(written) else written_rest,
                f"{path}[{index}]",
            )
        self.check(read_rest, written_rest, f"{path}[]")


def _compare_values(reader: Plain, writer: Plain, path: str) -> None:
    read, written = _values(reader), _values(writer)
    if read is None:
        return
    if written is None:
        raise Incompatible(path, "only the reader limits the values to a list")
    allowed = {json.dumps(value, sort_keys=True) for value in read}
    for value in written:
        shown = json.dumps(value, sort_keys=True)
        if _is_subtype(_type_of(value), writer["type"]) and shown not in allowed:
            raise Incompatible(path, f"the reader does not allow the value {shown}")


def _compare_numbers(reader: Plain, writer: Plain, path: str) -> None:
    for keyword, sign in (("minimum", 1), ("maximum", -1)):
        if _strictness(reader, keyword, sign) > _strictness(writer, keyword, sign):
            raise _stricter(path, keyword)
    if "multipleOf" in reader:
        step = writer.get("multipleOf", 1 if writer["type"] == "integer" else None)
        if step is None or Fraction(str(step)) % Fraction(str(reader["multipleOf"])):
            raise _stricter(path, "multipleOf")


def _strictness(schema: Plain, keyword: str, sign: int) -> tuple[float, bool]:
    """Return a bound and whether it is exclusive, such that stricter bounds compare higher."""
    exclusive = schema.get(f"exclusive{keyword.title()}", False)  # A boolean in draft 4.
    bound = (sign * schema[keyword], exclusive is True) if keyword in schema else (-math.inf, False)
    return bound if isinstance(exclusive, bool) else max(bound, (sign * exclusive, True))


def _stricter(path: str, keyword: str) -> Incompatible:
    return Incompatible(path, f'the reader\'s "{keyword}" may refuse what the writer allows')


def _values(schema: Plain) -> list[Any] | None:
    if "const" in schema:
        return [schema["const"]] if schema["const"] in schema.get("enum", [schema["const"]]) else []
    return schema.get("enum")


def _type_of(value: object) -> str:
    return "integer" if isinstance(value, float) and value.is_integer() else _TYPES[type(value)]


def _is_subtype(kind: str, of: str) -> bool:
    return kind == of or (kind, of) == ("integer", "number")


def _properties(schema: Plain) -> tuple[dict[str, Any], dict[str, Any], Any]:
    """Return the schemas of properties by name, by pattern, and that of all others."""
    rest = schema.get("additionalProperties", True)
    return schema.get("properties", {}), schema.get("patternProperties", {}), rest


def _items(schema: Plain) -> tuple[list[Any], Any]:
    """Return the schemas of the first items, and that of all others."""
    if isinstance(schema.get("items"), list):  # Before 2020-12.
        return schema["items"], schema.get("additionalItems", True)
    return schema.get("prefixItems", []), schema.get("items", True)
