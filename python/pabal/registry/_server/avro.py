"""Avro schemas, compared by the rules of "Schema Resolution" in Avro's specification."""

from __future__ import annotations

import json
import re
from collections import Counter
from collections.abc import Iterable, Mapping
from typing import Any

from pabal._base.arguments import text, whole
from pabal._base.plurals import counted
from pabal.registry._server.comparison import Comparison, Incompatible

# The primitive types, with the Python types of their defaults.
_PRIMITIVES: dict[str, tuple[type, ...]] = {
    "null": (type(None),),
    "boolean": (bool,),
    "int": (int,),
    "long": (int,),
    "float": (int, float, str),  # NaN and infinity are strings.
    "double": (int, float, str),
    "bytes": (str,),
    "string": (str,),
}
_DEFAULTS = _PRIMITIVES | {
    "fixed": (str,),
    "enum": (str,),
    "array": (list,),
    "map": (dict,),
    "record": (dict,),
}
_PROMOTIONS = {
    "int": {"long", "float", "double"},
    "long": {"float", "double"},
    "float": {"double"},
    "string": {"bytes"},
    "bytes": {"string"},
}
_NAMED = ("record", "enum", "fixed")
_ELEMENTS = {"array": "items", "map": "values"}
_NO_BRANCH = "MISSING_UNION_BRANCH"


class AvroSchema:
    """A valid schema in normal form: a list is a union, a str a full name, any other a dict."""

    def __init__(self, source: str, imports: Mapping[str, str]) -> None:
        self._definitions: dict[str, dict[str, Any]] = {}
        self._imported: set[str] = set()  # Names that may be defined again.
        for imported in imports.values():
            self._normalize(json.loads(imported), "")
            self._imported.update(self._definitions)
        document = json.loads(source)
        self._root = self._normalize(document, "")
        self.text = json.dumps(document, separators=(",", ":"))
        self.canonical = json.dumps(self._root, sort_keys=True)

    def check_reads(self, writer: AvroSchema) -> None:
        """Raise `Incompatible` unless this schema reads all data of ``writer``."""
        path = "union" if isinstance(self._root, list) else _label(self.resolve(self._root))
        _Resolution(self, writer).check(self._root, writer._root, path)

    def resolve(self, node: Any) -> Any:
        """Return the definition of a name, and any other node as it is."""
        return self._definitions[node] if isinstance(node, str) else node

    def branches(self, node: Any) -> list[dict[str, Any]]:
        """Return the types of a union, or the one type of any other node."""
        return [self.resolve(one) for one in (node if isinstance(node, list) else [node])]

    def _normalize(self, node: Any, namespace: str) -> Any:
        if isinstance(node, list):
            union = [self._normalize(branch, namespace) for branch in node]
            if any(isinstance(branch, list) for branch in union):
                raise ValueError("a union cannot directly contain a union")
            _check_unique(map(_label, self.branches(union)), "a union")
            return union
        node = dict(node) if isinstance(node, dict) else {"type": node}
        kind = text(node.get("type"), "a type")
        if kind == "error":
            kind = node["type"] = "record"
        if kind in _NAMED:
            self._define(node, namespace)
        elif element := _ELEMENTS.get(kind):
            if element not in node:
                raise ValueError(f"type {kind} needs {element}")
            node[element] = self._normalize(node[element], namespace)
        elif kind not in _PRIMITIVES:
            for name in (_full_name(kind, namespace), kind):
                if name in self._definitions:
                    return name
            raise ValueError(f"unknown type {kind!r}: define it first, or add a reference")
        return node

    def _define(self, node: dict[str, Any], enclosing: str) -> None:
        given = node.pop("namespace", None)
        namespace = enclosing if given is None else text(given, "a namespace")
        name = _full_name(text(node.get("name"), f"the name of a {node['type']}"), namespace)
        namespace, _, short = name.rpartition(".")
        _identifier(short)
        if name in _PRIMITIVES or (name in self._definitions and name not in self._imported):
            raise ValueError(f"type {name} is defined twice")
        self._definitions[name] = node
        node["name"] = name
        node["aliases"] = sorted(_full_name(alias, namespace) for alias in _aliases(node))
        if node["type"] == "fixed":
            whole(node.get("size"), f"the size of {name}")
        elif node["type"] == "enum":
            _check_unique(map(_identifier, _list(node, "symbols")), name)
            if node.get("default") not in (None, *node["symbols"]):
                raise ValueError(f"the default of {name} is none of its symbols")
        else:
            node["fields"] = [self._field(one, namespace) for one in _list(node, "fields")]
            _check_unique((field["name"] for field in node["fields"]), name)

    def _field(self, field: Any, namespace: str) -> dict[str, Any]:
        if not isinstance(field, dict):
            raise TypeError("a field must be an object with a name and a type")
        name = _identifier(field.get("name"))
        try:
            kind = self._normalize(field.get("type"), namespace)
        except (TypeError, ValueError) as error:
            raise ValueError(f"field {name}: {error}") from None
        return {"order": "ascending", **field, "type": kind, "aliases": _aliases(field)}


class _Resolution(Comparison[Any]):
    def __init__(self, reader: AvroSchema, writer: AvroSchema) -> None:
        super().__init__()
        self._reader = reader
        self._writer = writer

    def compare(self, reader: Any, writer: Any, path: str) -> None:
        if not (isinstance(reader, dict) and isinstance(writer, dict) and _match(reader, writer)):
            self._compare_branches(reader, writer, path)
        elif element := _ELEMENTS.get(reader["type"]):
            self.check(reader[element], writer[element], f"{path}[]")
        elif reader["type"] == "record":
            self._compare_fields(reader, writer, path)
        elif reader["type"] == "enum":
            missing = sorted(set(writer["symbols"]) - set(reader["symbols"]))
            if missing and reader.get("default") is None:
                reason = f"the reader lacks {', '.join(missing)}, and a default"
                raise Incompatible(path, f"{reason} (MISSING_ENUM_SYMBOLS)")
        elif reader["type"] == "fixed" and reader["size"] != writer["size"]:
            size = counted(writer["size"], "byte")
            reason = f"{size} cannot be read as {reader['size']}"
            raise Incompatible(path, f"{reason} (FIXED_SIZE_MISMATCH)")
        elif reader.get("logicalType") == writer.get("logicalType") == "decimal":
            written, read = writer.get("scale", 0), reader.get("scale", 0)
            if written != read:
                raise Incompatible(path, f"a decimal of scale {written} cannot be read with {read}")

    def _compare_branches(self, reader: Any, writer: Any, path: str) -> None:
        choices = self._reader.branches(reader)
        for written in self._writer.branches(writer):
            self.count_steps(len(choices))
            pairs = [(choice, written) for choice in choices if _match(choice, written)]
            if not pairs:
                expected = " or ".join(map(_label, choices))
                reason = f"{_label(written)} cannot be read as {expected}"
                name = _mismatch_name(self._reader.resolve(reader), written)
                raise Incompatible(path, f"{reason} ({name})")
            # A reader takes the branch of the same name if there is one, even if that then fails.
            exact = [pair for pair in pairs if _label(pair[0]) == _label(written)]
            try:
                self.check_any(exact or pairs, path)
            except Incompatible as failure:
                # Avro reports only the union, and not what is wrong within its branch.
                if isinstance(reader, list) and _NO_BRANCH not in str(failure):
                    failure.args = (f"{failure} ({_NO_BRANCH})",)
                raise

    def _compare_fields(self, reader: Any, writer: Any, path: str) -> None:
        written = {field["name"]: field["type"] for field in writer["fields"]}
        for field in reader["fields"]:
            place = f"{path}.{field['name']}"
            if names := [name for name in (field["name"], *field["aliases"]) if name in written]:
                self.check(field["type"], written[names[0]], place)
            elif "default" not in field:
                reason = "the writer lacks this field, and it has no default"
                raise Incompatible(place, f"{reason} (READER_FIELD_MISSING_DEFAULT_VALUE)")
            elif not any(
                type(field["default"]) in _DEFAULTS[branch["type"]]
                for branch in self._reader.branches(field["type"])
            ):
                raise Incompatible(place, "the default does not have the field's type")


def _match(reader: dict[str, Any], writer: dict[str, Any]) -> bool:
    if reader["type"] != writer["type"]:
        return reader["type"] in _PROMOTIONS.get(writer["type"], ())
    return (
        reader["type"] not in _NAMED
        or reader["name"].rpartition(".")[2] == writer["name"].rpartition(".")[2]
        or writer["name"] in reader["aliases"]
    )


def _mismatch_name(reader: Any, written: dict[str, Any]) -> str:
    """Avro's name of the incompatibility, which clients of Confluent's registry look for."""
    if isinstance(reader, list):
        return _NO_BRANCH
    return "NAME_MISMATCH" if reader["type"] == written["type"] else "TYPE_MISMATCH"


def _label(node: dict[str, Any]) -> str:
    return str(node["name" if node["type"] in _NAMED else "type"])


def _full_name(name: str, namespace: str) -> str:
    return (name if "." in name else f"{namespace}.{name}").removeprefix(".")


def _identifier(name: object) -> str:
    if not isinstance(name, str) or not re.fullmatch(r"(?!\d)\w+", name):
        raise ValueError(f"invalid name {name!r}: use letters, digits and _, but no digit first")
    return name


def _list(node: dict[str, Any], key: str) -> list[Any]:
    if not isinstance(values := node.get(key), list):
        raise TypeError(f"{node['name']} needs a list of {key}")
    return values


def _aliases(node: dict[str, Any]) -> list[str]:
    aliases = _list(node, "aliases") if node.get("aliases") else []
    return sorted(text(alias, "an alias") for alias in aliases)


def _check_unique(names: Iterable[str], owner: str) -> None:
    for name, count in Counter(names).items():
        if count > 1:
            raise ValueError(f"{owner} contains {name} twice")
