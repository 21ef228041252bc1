"""Gives the fields of old Avro schemas the names that they have in a subject's latest schema."""

import json
from collections.abc import Mapping
from contextlib import suppress
from functools import cached_property
from typing import Any

from pabal.registry._client import RegistryClient, RegistryError, latest_schema

__all__ = ["Aliases"]


class Aliases:
    """The renamed fields of one subject. Avro's data has no names, so only the schemas change."""

    def __init__(self, registry: RegistryClient, subject: str) -> None:
        self._registry = registry
        self._subject = subject

    def applied(self, schema: str, imports: Mapping[str, str]) -> tuple[str, Mapping[str, str]]:
        """Return the texts of a writer's schema and of those that it imports, with new names."""
        if not self._new_names:
            return schema, imports
        return self._renamed(schema), {name: self._renamed(imports[name]) for name in imports}

    def _renamed(self, text: str) -> str:
        def rename(node: dict[str, Any]) -> dict[str, Any]:
            taken = {field["name"] for field in _fields(node)}
            for field in _fields(node):
                new = self._new_names.get((_short(node["name"]), field["name"]))
                if new and new not in taken:
                    field["name"] = new
                    taken.add(new)
            return node

        return json.dumps(json.loads(text, object_hook=rename))

    @cached_property
    def _new_names(self) -> dict[tuple[str, str], str]:
        """By the name of a record and the old name of its field."""
        found: dict[tuple[str, str], str] = {}

        def collect(node: dict[str, Any]) -> dict[str, Any]:
            names = {field["name"] for field in _fields(node)}
            for field in _fields(node):
                for old in set(field.get("aliases", ())) - names:
                    for record in (node["name"], *node.get("aliases", ())):
                        found[_short(record), old] = field["name"]
            return node

        with suppress(RegistryError):  # The user may have the right to look up ids only.
            latest = latest_schema(self._registry, self._subject)
            if latest and latest.schema_type == "AVRO":
                for text in (latest.text, *self._registry.imports(latest.references).values()):
                    json.loads(text, object_hook=collect)
        return found


def _fields(node: dict[str, Any]) -> list[dict[str, Any]]:
    return list(node.get("fields", ())) if node.get("type") == "record" else []


def _short(name: str) -> str:
    return name.rpartition(".")[2]
