"""Which JSON Schemas are compatible."""

from __future__ import annotations

import itertools
import json
from typing import Any

import jsonschema
import pytest

from pabal.registry._server.json_schema import JsonSchema
from python.registry.server.samples import closed, verdict

INTEGER, NUMBER, STRING, NULL, OBJECT, ARRAY = (
    {"type": name} for name in ("integer", "number", "string", "null", "object", "array")
)
DRAFT_4 = {"$schema": "http://json-schema.org/draft-04/schema#"}
DRAFT_2020 = {"$schema": "https://json-schema.org/draft/2020-12/schema"}


def defined(schema: Any) -> dict[str, Any]:
    return closed(a={"$ref": "#/$defs/A"}) | {"$defs": {"A": schema}}


def sealed(**properties: Any) -> dict[str, Any]:
    return DRAFT_2020 | OBJECT | {"properties": properties, "unevaluatedProperties": False}


def tuple_of(*items: Any) -> dict[str, Any]:
    return DRAFT_2020 | ARRAY | {"prefixItems": items, "unevaluatedItems": False}


def containing(item: Any, **counts: int) -> dict[str, Any]:
    return DRAFT_2020 | ARRAY | {"contains": item, **counts}


# A schema, one that accepts less, and why the second cannot read data of the first.
NARROWINGS = [
    (NUMBER, INTEGER, "$: the reader does not allow the type number"),
    ({"type": ["string", "null"]}, STRING, "type null"),
    ({}, STRING, "type null"),
    (True, False, "no value"),
    (STRING, {"enum": ["a"]}, "limits the values"),
    ({"enum": ["a", "bb", 1]}, {"const": "a"}, "does not allow"),
    ({"enum": ["a", "bb"]}, STRING | {"enum": ["a"]}, 'the value "bb"'),
    (STRING | {"maxLength": 2}, STRING | {"maxLength": 1}, "maxLength"),
    (STRING, STRING | {"pattern": "^a"}, "pattern"),
    (STRING, STRING | {"not": {"const": "a"}}, '"not"'),
    (NUMBER | {"minimum": 1}, NUMBER | {"exclusiveMinimum": 1}, "minimum"),
    ({"maximum": 1}, DRAFT_4 | {"maximum": 1, "exclusiveMaximum": True}, "maximum"),
    (NUMBER | {"multipleOf": 0.5}, NUMBER | {"multipleOf": 2}, "multipleOf"),
    (closed(a=INTEGER, b=STRING), closed(a=INTEGER), "$.b: the reader allows no value"),
    (closed(a=INTEGER), closed(a=INTEGER) | {"required": ["a"]}, "$.a: only the reader requires"),
    (OBJECT, OBJECT | {"properties": {"a": INTEGER}}, '"additionalProperties": false'),
    (OBJECT, closed(), "$.additionalProperties"),
    (OBJECT, OBJECT | {"patternProperties": {"^a": INTEGER}}, "$./^a/"),
    (OBJECT, OBJECT | {"dependencies": {"a": ["b"]}}, "$.b: only the reader requires"),
    (OBJECT, DRAFT_2020 | {"allOf": [OBJECT], "unevaluatedProperties": False}, "cannot be checked"),
    (sealed(a=INTEGER, b=STRING), sealed(a=INTEGER), "$.b: the reader allows no value"),
    (closed(a=NUMBER), sealed(a=INTEGER), "$.a"),
    (tuple_of(NUMBER, NUMBER), tuple_of(NUMBER), "$[1]"),
    ({"not": INTEGER}, {"not": NUMBER}, '"not"'),
    ({"if": NUMBER, "then": {"minimum": 0}}, {"if": NUMBER, "then": {"minimum": 1}}, '"then"'),
    ({"if": NUMBER}, {"if": NUMBER, "else": STRING}, '"else"'),
    ({"propertyNames": {"enum": ["a", "b"]}}, {"propertyNames": {"const": "a"}}, "propertyNames"),
    (containing(NUMBER), containing(INTEGER), '"contains"'),
    (containing(NUMBER), containing(NUMBER, minContains=2), '"contains"'),
    (containing(NUMBER, maxContains=2), containing(NUMBER, maxContains=1), "maxContains"),
    (containing(INTEGER), containing(INTEGER, maxContains=1), "maxContains"),
    (OBJECT, DRAFT_2020 | OBJECT | {"dependentRequired": {"a": ["b"]}}, "$.b"),
    (ARRAY | {"items": NUMBER}, ARRAY | {"items": INTEGER}, "$[]"),
    (ARRAY | {"items": [NUMBER]}, DRAFT_2020 | ARRAY | {"prefixItems": [INTEGER]}, "$[0]"),
    (ARRAY, ARRAY | {"uniqueItems": True}, "uniqueItems"),
    (ARRAY, ARRAY | {"minItems": 1}, "minItems"),
    ({"oneOf": [NULL, closed(a=NUMBER)]}, {"oneOf": [closed(a=INTEGER), NULL]}, "$.a"),
    ({"allOf": [NUMBER, {"minimum": 0}]}, {"allOf": [NUMBER, {"minimum": 1}]}, "minimum"),
    (defined(NUMBER), defined(INTEGER), "$.a"),
    (DRAFT_2020 | defined(NUMBER), closed(a=INTEGER), "$.a"),
    (closed(b={"$ref": "#"}, a=NUMBER), closed(b={"$ref": "#"}, a=INTEGER), "$.a"),
]


def parsed(schema: Any) -> JsonSchema:
    return JsonSchema(json.dumps(schema), {})


@pytest.mark.parametrize(("wide", "narrow", "reason"), NARROWINGS)
def test_only_the_wider_schema_reads_the_other(wide: Any, narrow: Any, reason: str) -> None:
    assert verdict(parsed(wide), parsed(narrow)) == "compatible"
    assert reason in verdict(parsed(narrow), parsed(wide))


@pytest.mark.parametrize("old", [closed(), closed(size=STRING)], ids=["new", "optional"])
@pytest.mark.parametrize(
    "size",
    [
        STRING | {"default": "small"},
        {"type": ["string", "null"], "default": None},
        {"$ref": "#/$defs/Size", "default": "small"},
    ],
)
def test_a_reader_may_require_a_property_with_a_default(old: Any, size: dict[str, Any]) -> None:
    def verdict_with(size: Any) -> str:
        reader = closed(order=closed(size=size) | {"required": ["size"]})
        return verdict(parsed(reader | {"$defs": {"Size": STRING}}), parsed(closed(order=old)))

    assert verdict_with(size) == "compatible"
    bare = {key: value for key, value in size.items() if key != "default"}
    assert "$.order.size: only the reader requires" in verdict_with(bare)


def test_a_description_changes_nothing() -> None:
    schema = DRAFT_2020 | {"not": STRING, "unevaluatedProperties": False}
    described = schema | {"not": STRING | {"description": "A name."}}
    assert verdict(parsed(described), parsed(schema)) == "compatible"


def test_a_compatible_reader_accepts_the_documents_of_the_writer() -> None:
    documents: list[Any] = [None, True, -1, 0, 0.5, 0.7, 1, 2, "a", "bb", "ccc", [], {}]
    for one in list(documents):
        documents += [[one], [1, one], {"a": one}, {"a": 1, "b": one}, {"b": {"a": one}}]

    def accepted(schema: Any) -> set[str]:
        draft = jsonschema.validators.validator_for(schema, default=jsonschema.Draft7Validator)
        return {json.dumps(one) for one in filter(draft(schema).is_valid, documents)}

    schemas = [schema for *pair, _ in NARROWINGS for schema in pair]
    schemas += [ARRAY | {"prefixItems": [INTEGER]}, DRAFT_4 | {"const": "a"}]  # Of later drafts.
    cases = [(parsed(schema), accepted(schema)) for schema in schemas]
    for (reader, read), (writer, written) in itertools.product(cases, repeat=2):
        if verdict(reader, writer) == "compatible":
            assert written <= read, (reader.text, writer.text)


@pytest.mark.parametrize(
    ("pattern", "is_compatible"),
    [("^x_", True), ("^[a-z]+_[a-z]*$", True), ("^y_", False), ("^(x+)+_", False)],
)
def test_a_property_may_move_under_a_simple_pattern(pattern: str, is_compatible: bool) -> None:
    reader = closed() | {"patternProperties": {pattern: INTEGER}}
    assert (verdict(parsed(reader), parsed(closed(x_a=INTEGER))) == "compatible") == is_compatible
    assert verdict(parsed(reader), parsed(closed(x_a=STRING))) != "compatible"
