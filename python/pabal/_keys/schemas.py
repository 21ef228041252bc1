"""Notices when the keys of a topic's change records stop having the same table, columns or types.

After a key has been widened, as from ``int`` to ``bigint``, old and new keys are equal by value.
After any other change, no reader can tell which new key replaces an old one.
"""

from collections import defaultdict
from contextlib import suppress
from dataclasses import dataclass, field

from pabal._rows.connect_json import field_types, has_schema, type_of
from pabal._rows.json_values import from_json


@dataclass(frozen=True)
class KeySchema:
    """What JsonConverter's envelope declares about a key. It is empty for other keys."""

    name: str = ""  # Debezium names it after the table.
    types: dict[str, str] = field(default_factory=dict)  # By column.

    @property
    def widest_types(self) -> dict[str, str]:
        """The types in which the values of each column are compared."""
        return {name: _widest(kind) for name, kind in self.types.items()}

    @staticmethod
    def of(key: bytes) -> KeySchema:
        """Return the schema within a key."""
        with suppress(ValueError, LookupError, TypeError, AttributeError):
            if has_schema(document := from_json(key)) and (schema := document["schema"]):
                if (kind := type_of(schema, reads_iso=True)) != "variant":  # A single value.
                    return KeySchema("", {"key": kind} if "name" in schema else {})
                return KeySchema(str(schema.get("name", "")), field_types(schema, reads_iso=True))
        return NO_SCHEMA


NO_SCHEMA = KeySchema()


class KeyHistory:
    """The schemas and columns that the keys of one topic have had."""

    def __init__(self) -> None:
        self._names: set[str] = set()
        self._columns: set[str] = set()
        self._types: defaultdict[str, set[str]] = defaultdict(set)

    def add(self, key: object, schema: KeySchema) -> None:
        """Note a parsed key."""
        if schema.name:
            self._names.add(schema.name)
        if isinstance(key, dict):
            self._columns.add(f"({', '.join(sorted(map(str, key)))})")
        for name, kind in schema.widest_types.items():
            self._types[name].add(kind)

    def doubt(self, topic: str, result: str) -> str:
        """Return why a reader's result may have outdated rows; empty if the keys are comparable."""
        aspects = {"schemas": self._names, "columns": self._columns}
        aspects |= {f"types of {name!r}": kinds for name, kinds in self._types.items()}
        differences = "; ".join(
            f"different {aspect}: {' and '.join(sorted(found))}"
            for aspect, found in aspects.items()
            if len(found) > 1
        )
        return differences and (
            f"the keys of {topic} have {differences}. If the table was altered, {result} may still "
            "have rows that were updated or deleted under their new key"
        )


def _widest(kind: str) -> str:
    if kind.startswith(("int", "decimal")) and not kind.endswith("[]"):
        return "decimal"
    return "timestamp" if kind == "date" else kind
