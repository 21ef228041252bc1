"""The type of an Avro schema, and the nodes by which the core turns its values into JSON."""

from collections.abc import Mapping, Set
from contextlib import suppress
from copy import deepcopy
from dataclasses import dataclass, field, replace
from functools import cached_property, reduce
from itertools import chain, repeat
from typing import Any
from uuid import UUID

from pabal import _core
from pabal._rows.avro import own_name
from pabal._rows.column_types import (
    NULL,
    TEXT,
    VARIANT,
    Field,
    Type,
    list_of,
    structure_of,
    type_named,
)
from pabal._rows.inference import widened
from pabal._rows.integer_encodings import DAY, decimal_text, iso_time
from pabal._rows.json_values import from_json, to_json


@dataclass(frozen=True)
class Default:
    """The type of a field, and the JSON of its default."""

    type: Type
    json: str

    @cached_property
    def value(self) -> object:
        """The default as a row shows it."""
        schema, text = (Field("value", self.type),), f'{{"value":{self.json}}}'
        with suppress(ValueError):  # Such as an empty text for a UUID.
            return _core.Frame.decode("json", schema, [text.encode()]).column("value")[0]
        return from_json(self.json)


Defaults = Mapping[str, Mapping[str, Default]]  # By the names of a record and of its field.

# The kind of node and the name of the type.
_PRIMITIVES = {
    "boolean": ("boolean", "boolean"),
    "int": ("integer", "int32"),
    "long": ("integer", "int64"),
    "float": ("float32", "float32"),
    "double": ("float64", "float64"),
    "string": ("text", "text"),
    "enum": ("symbol", "text"),
    "bytes": ("bytes", "bytes"),
    "fixed": ("bytes", "bytes"),
}
_UNITS = {"millis": 10**6, "micros": 10**3, "nanos": 1}
_COUNTED = {
    "date": ("date", DAY),
    **{f"time-{name}": ("time", unit) for name, unit in _UNITS.items()},
    **{f"timestamp-{name}": ("timestamptz", unit) for name, unit in _UNITS.items()},
    **{f"local-timestamp-{name}": ("timestamp", unit) for name, unit in _UNITS.items()},
}
_MOST_MEMBERS = 100_000  # Named types that use each other unfold exponentially.


@dataclass
class _Node:
    """An ``AvroNode`` of ``cpp/columns/avro_json.h``, with its type."""

    kind: str = "null"
    type: Type = VARIANT  # That of a record within itself.
    children: list[int] = field(default_factory=list)
    texts: list[str] = field(default_factory=list)
    size: int = -1
    scale: int = 0
    member_count: int = 1


class AvroPlan:
    """How to read the values of a schema that fastavro has parsed.

    A plan ``for_frames`` has the types that only frames hold: maps as lists of entries,
    nanoseconds, and one structure for a union of records. ``added`` has the `defaults` of other
    versions of the schema, for the fields that this one lacks.

    Examples
    --------
    >>> plan = AvroPlan({"type": "int", "logicalType": "date"})
    >>> plan.type.name, plan.json.of_value(bytes([2]))
    ('date', b'"1970-01-02"')
    """

    def __init__(
        self, schema: Any, *, for_frames: bool = False, added: Defaults | None = None
    ) -> None:
        self._for_frames = for_frames
        self._added = added or {}
        self._nodes: list[_Node] = []
        self._named: dict[str, int] = {}
        self._records: dict[int, Any] = {}
        self.type = self._nodes[self._add(schema)].type
        self.json = _core.AvroJson(self._nodes)

    def json_of_fields(self, names: Set[str]) -> _core.AvroJson:
        """Return a `json` that leaves out other fields, if the schema is a record with these."""
        root, *others = self._nodes
        written = list(root.type.columns)[: len(root.children)]
        is_recursive = any(0 in node.children for node in self._nodes)
        if root.kind != "record" or is_recursive or not names or names - set(written):
            return self.json
        joints = chain("{", repeat(","))
        texts = [f"{next(joints)}{to_json(name)}:" if name in names else "" for name in written]
        return _core.AvroJson([replace(root, texts=[*texts, "}"]), *others])

    def defaults(self) -> Defaults:
        """Return the defaults other than null. Avro's readers ignore invalid ones."""
        found: dict[str, dict[str, Default]] = {}
        for index, record in self._records.items():
            for member, child in zip(record["fields"], self._nodes[index].children, strict=True):
                with suppress(TypeError, ValueError, AttributeError, OverflowError, RecursionError):
                    if (value := self._default(member.get("default"), child)) is not None:
                        default = Default(self._nodes[child].type, to_json(value))
                        found.setdefault(record["name"], {})[own_name(member)] = default
        return found

    def substitute_names(self) -> set[str]:
        """Return the names that only rows show, of columns whose own names Avro forbids."""
        members = [member for record in self._records.values() for member in record["fields"]]
        return {member["name"] for member in members} - set(map(own_name, members))

    def unconverted_names(self) -> set[str]:
        """Return the fields that `json` has as text, but rows as numbers or bytes."""

        def is_unconverted(node: _Node) -> bool:
            if node.kind == "choice":
                return any(is_unconverted(self._nodes[child]) for child in node.children)
            return node.kind in ("uuid", "period") or ("time" in node.kind and node.scale == 1)

        return {
            member["name"]
            for index, record in self._records.items()
            for member, child in zip(record["fields"], self._nodes[index].children, strict=True)
            if is_unconverted(self._nodes[child])
        }

    def add_defaults(self, value: Any, index: int = 0) -> None:
        """Give the ``added`` fields to a value that fastavro has read."""
        node = self._nodes[index]
        match node.kind, value:
            case "choice", _:
                for child in node.children:
                    self.add_defaults(value, child)
            case ("array", list()) | ("map", dict()):
                for item in value.values() if isinstance(value, dict) else value:
                    self.add_defaults(item, node.children[0])
            case "record", dict():
                record = self._records[index]
                if list(value) == [member["name"] for member in record["fields"]]:
                    for item, child in zip(value.values(), node.children, strict=True):
                        self.add_defaults(item, child)
                    for name in list(node.type.columns)[len(value) :]:
                        default = self._added[record["name"]][name]
                        value[name] = deepcopy(default.value)

    def _add(self, avro: Any) -> int:
        """Add the nodes of a schema, and return the index of the first."""
        if not isinstance(avro, dict):
            avro = {"type": "choice", "of": avro} if isinstance(avro, list) else {"type": avro}
        kind, index = avro["type"], len(self._nodes)
        if kind in self._named and "of" not in avro:
            return self._named[kind]
        self._nodes.append(_Node())
        if kind in ("record", "error", "enum", "fixed"):
            self._named[avro["name"]] = index
        match kind:
            case "null":
                node = _Node(type=NULL)
            case "choice":
                node = self._union(list(map(self._add, avro["of"])))
            case "array" | "map":
                node = self._items(kind, self._add(avro["items" if kind == "array" else "values"]))
            case "record" | "error":
                self._records[index] = avro
                node = self._record(avro)
            case _:
                node = _scalar(avro, has_nanoseconds=self._for_frames)
        node.member_count += sum(self._nodes[child].member_count for child in node.children)
        if node.member_count > _MOST_MEMBERS:
            node.type, node.member_count = VARIANT, 1
        self._nodes[index] = node
        return index

    def _items(self, kind: str, child: int) -> _Node:
        item = self._nodes[child].type
        if kind == "map" and self._for_frames:
            entries = list_of(structure_of({"key": TEXT, "value": item}))
            return _Node("entries", replace(entries, storage="map"), [child])
        return _Node(kind, list_of(item) if kind == "array" else VARIANT, [child])

    def _record(self, avro: Any) -> _Node:
        children = {own_name(member): self._add(member["type"]) for member in avro["fields"]}
        defaults = self._added.get(avro["name"], {})
        added = {name: defaults[name] for name in defaults if name not in children}
        members = [f"{to_json(name)}:" for name in children]
        members += [f"{to_json(name)}:{default.json}" for name, default in added.items()]
        texts = list(map(str.__add__, chain("{", repeat(",")), members, strict=False)) or ["{"]
        texts[len(children) :] = ["".join(texts[len(children) :]) + "}"]
        types = {name: self._nodes[child].type for name, child in children.items()}
        kind = structure_of(types | {name: default.type for name, default in added.items()})
        return _Node("record", kind, list(children.values()), texts)

    def _union(self, children: list[int]) -> _Node:
        types = [kind for child in children if (kind := self._nodes[child].type) != NULL]
        kinds = {kind.kind for kind in types}
        are_alike = kinds <= {"integer", "real"} or (self._for_frames and kinds == {"structure"})
        common = reduce(widened, types, NULL) if are_alike or len(types) == 1 else VARIANT
        return _Node("choice", common, children)

    def _default(self, value: Any, index: int) -> object:
        node = self._nodes[index]
        match None if value is None else node.kind:
            case "choice":
                first = next((c for c in node.children if self._nodes[c].type != NULL), None)
                return None if first is None else self._default(value, first)
            case "record":
                members = zip(self._records[index]["fields"], node.children, strict=True)
                return {
                    own_name(field): self._default(
                        value.get(field["name"], field.get("default")), child
                    )
                    for field, child in members
                }
            case "array":
                return [self._default(item, node.children[0]) for item in value]
            case "entries":
                child = node.children[0]
                return [{"key": key, "value": self._default(value[key], child)} for key in value]
            case "date" | "time" | "timestamp" | "timestamptz":
                value = iso_time(int(value), node.kind, node.scale)
            case "decimal":
                value = decimal_text(value.encode("latin-1"), node.scale)
            case "uuid":
                value = UUID(bytes=value.encode("latin-1"))
            case "bytes":
                value = value.encode("latin-1")
        return value


def _scalar(avro: Mapping[str, Any], *, has_nanoseconds: bool) -> _Node:
    """Avro's readers ignore an invalid logical type."""
    kind, name = _PRIMITIVES[avro["type"]]
    size, scale = avro["size"] if avro["type"] == "fixed" else -1, 0
    match kind, avro.get("logicalType"), size:
        case "integer", str(logical), _ if logical in _COUNTED:
            kind, scale = _COUNTED[logical]
            unit = "ns" if scale == 1 and has_nanoseconds else ""
            return _Node(kind, replace(type_named(kind), storage=unit), scale=scale)
        case "integer", _, _ if avro.get("connect.type") in ("int8", "int16"):
            name = "int16"
        case "bytes", "decimal", _:
            kind, scale = "decimal", avro.get("scale", 0)
            name = f"decimal({avro.get('precision')},{scale})"
        case "bytes", "big-decimal", -1:
            kind, name = "big_decimal", "decimal"
        case "bytes", "uuid", 16:
            kind = name = "uuid"
        case "bytes", "duration", 12:  # It may count months, so it is no number of seconds.
            kind, name = "period", "text"
        case "text", "uuid", _:
            name = "uuid"
    symbols = list(map(to_json, avro["symbols"])) if kind == "symbol" else []
    return _Node(kind, _core.type_named(name) or Type("decimal"), [], symbols, size, scale)
