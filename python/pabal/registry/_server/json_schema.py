"""JSON Schemas, from draft 4 to 2020-12: validation, and the resolution of ``$ref``."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any, NoReturn

from pabal._base.libraries import library
from pabal.registry._schemas.schema_imports import json_dialect, json_resources
from pabal.registry._server.json_inclusion import Inclusion, Required

# Keywords that validators evaluate as a part of another.
_MODIFIERS = {"then", "else", "minContains", "maxContains", "exclusiveMinimum", "exclusiveMaximum"}
# Keywords whose schemas evaluate properties or items of the same value, for ``unevaluated…``.
_EVALUATING = {"$ref", "$dynamicRef", "$recursiveRef", "allOf", "anyOf", "oneOf", "if"}
_EVALUATING |= {"dependentSchemas", "contains"}


class JsonSchema:
    """A valid schema. Without ``$schema`` it is of draft 7, as in other registries."""

    def __init__(self, source: str, imports: Mapping[str, str]) -> None:
        document = json.loads(source, parse_constant=_refuse_constant)
        self.text = json.dumps(document, separators=(",", ":"))
        self.canonical = json.dumps(document, sort_keys=True)
        draft = _validate(document, library("jsonschema", "jsonschema").Draft7Validator)
        documents = {name: json.loads(text) for name, text in imports.items()}
        root, resources = json_resources(document, documents, draft)
        self._linked: dict[int, dict[str, Any]] = {}  # By the id of the original.
        self._root = self._link(document, resources.resolver_with_root(root), draft)

    def check_reads(self, writer: JsonSchema) -> None:
        """Raise `Incompatible` unless this schema accepts all that ``writer`` accepts."""
        Inclusion().check(self._root, writer._root, "$")

    def _link(self, node: Any, resolver: Any, draft: Any) -> Any:
        """Return a copy with only the keywords that count, in which a ``$ref`` is its target."""
        if isinstance(node, bool) or id(node) in self._linked:
            return self._linked.get(id(node), node)
        linked = self._linked[id(node)] = {}
        if "$ref" in node:
            linked["$ref"] = self._follow(node["$ref"], resolver, draft)
            if "dependentSchemas" not in draft.VALIDATORS:  # Before 2019-09, nothing else counts.
                return linked
        dialect = json_dialect(draft)
        parts = {id(part) for part in dialect.subresources_of(node)}
        if "dependencies" in draft.VALIDATORS:  # The dialect misses schemas that follow a list.
            parts.update(map(id, node.get("dependencies", {}).values()))

        def copy(value: Any) -> Any:
            if isinstance(value, dict) and id(value) in parts:
                inner = resolver.in_subresource(dialect.create_resource(value))
                return self._link(value, inner, draft)
            if isinstance(value, dict):
                return {key: copy(one) for key, one in value.items()}
            return [copy(one) for one in value] if isinstance(value, list) else value

        for key, value in node.items():
            if key in ("$dynamicRef", "$recursiveRef"):  # Any change could affect their target.
                linked[key] = self.canonical
            elif key != "$ref" and (key in draft.VALIDATORS or key in _MODIFIERS):
                linked[key] = copy(value)
        if "required" in linked:
            linked["required"] = Required(node["required"], node.get("properties", {}))
        if _EVALUATING.isdisjoint(linked):
            _replace_unevaluated(linked)
        return linked

    def _follow(self, reference: Any, resolver: Any, draft: Any) -> Any:
        unresolvable = library("referencing.exceptions", "jsonschema").Unresolvable
        try:
            target = resolver.lookup(reference)
        except (unresolvable, AttributeError):
            raise ValueError(
                f"$ref {reference!r} is neither in the schema nor in its references; "
                "URLs are not fetched"
            ) from None
        if id(target.contents) not in self._linked:  # It may be where validation did not look.
            draft = _validate(target.contents, draft)
        return self._link(target.contents, target.resolver, draft)


def _replace_unevaluated(schema: dict[str, Any]) -> None:
    """Use the keywords that mean the same in a schema which evaluates everything itself."""
    rest_of_items = "additionalItems" if isinstance(schema.get("items"), list) else "items"
    plain = {"unevaluatedProperties": "additionalProperties", "unevaluatedItems": rest_of_items}
    for keyword in plain.keys() & schema.keys():
        schema.setdefault(plain[keyword], schema.pop(keyword))


def _validate(document: Any, default_draft: Any) -> Any:
    """Check a schema against its draft, and return the draft's validator class."""
    jsonschema = library("jsonschema", "jsonschema")
    if not isinstance(document, dict | bool):
        raise TypeError("a schema must be an object, true or false")
    if isinstance(document, dict) and not isinstance(document.get("$schema", ""), str):
        raise TypeError("$schema must be a string")
    draft = jsonschema.validators.validator_for(document, default=default_draft)
    if draft is jsonschema.Draft3Validator:
        raise ValueError("draft 3 is not supported")
    try:
        draft.check_schema(document, format_checker=None)  # Patterns need not be Python's.
    except jsonschema.SchemaError as error:
        raise ValueError(f"{error.json_path}: {error.message}") from None
    return draft


def _refuse_constant(name: str) -> NoReturn:
    raise ValueError(f"{name} is not valid JSON")
