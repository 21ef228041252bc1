"""Reads JSON objects into columns, and learns the columns on the way.

The core reads every object. Python sees only those that it refuses, and widens the types for them.
"""

import math
import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from decimal import Decimal
from functools import reduce
from typing import Any

from pabal._base.notices import warn
from pabal._rows.arrow_types import arrow_type, pa, pc
from pabal._rows.column_types import ANY, NULL, Columns, Type, list_of, structure_of
from pabal._rows.inference import USUAL_DIGITS, type_of, widened, widened_columns
from pabal._rows.json_values import NUMBER, from_json, to_json, to_text
from pabal._rows.layout import MAX_COLUMNS
from pabal._rows.type_names import is_real
from pabal.tables._core_columns import read_json

MAX_DEPTH = 48  # Arrow allows 64.
_MANY_FIELDS = 200
_MANY_CELLS = 1_000_000  # About 10 MB.
_UNWANTED = Type("null", form="untyped")  # The core only checks the syntax of such a field.
_LOCAL = r"^\d{4}-\d\d-\d\d([Tt ][\d:.,]+)?$"


class JsonColumns:
    """The fields that have appeared so far, as `types`.

    ``chosen`` has the caller's types, which never change. Fields that are not ``wanted`` may hold
    anything. Unless the caller ``skips`` misfits, a row with too many fields ends a batch.
    """

    def __init__(
        self, chosen: Columns, wanted: Collection[str] | None, *, skips: bool = True
    ) -> None:
        self._skips = skips
        self.types: Columns = {}
        self.chosen = chosen
        self._wanted = wanted
        self._fitting: Counter[str] = Counter()  # The number of values in each column.
        self._refused: dict[str, Counter[Type]] = defaultdict(Counter)  # And of the others.
        self._outvoted: set[str] = set()
        self._names = _Names.of(self.types)
        self._row_count = 0
        self._examined_count = 0  # The rows that Python has seen, and the fields that they use.
        self._used_count = 0
        self._has_warned = False

    def select(self, wanted: Collection[str] | None) -> None:
        """Read only these of the wanted fields from now on."""
        self._wanted = wanted
        self.declare(self.types)

    def blamed(self, reason: str) -> str | None:
        """Return the field that a reason is about, if the records have decided its type."""
        path = found[1] if (found := re.search("field '(.*?)'[: ]", reason)) else None
        names = () if path is None else (path, re.split(r"[.\[]", path)[0])
        return next((name for name in names if name in self.types and self.is_learned(name)), None)

    def follow_majority(self) -> None:
        """Give a field the type of its refused values, if these outnumber the others."""
        for name, kinds in self._refused.items():
            if kinds.total() > self._fitting[name] and name not in self._outvoted:
                self.types = self.types | {name: reduce(widened, dict(kinds.most_common()))}
                self._outvoted.add(name)

    def is_learned(self, name: str) -> bool:
        """Return whether the records decide the type of a field."""
        return name not in self.chosen and self.types[name] != ANY

    def declare(self, types: Columns) -> None:
        """Make the columns fit these types too."""
        self.types = self.types | {name: self._wider(name, kind) for name, kind in types.items()}

    def combined(self, declarations: Sequence[Columns], first: Any) -> Columns:
        """Return what a batch with this ``first`` value declares, up to the limit of fields.

        The rows of the other declarations are then refused like rows that declare nothing.
        """
        if not declarations:
            return {}
        self._add_names(first)
        combined: Columns = {}
        paths = set(_paths(structure_of(self.types)))
        for given in declarations:
            types = {name: kind if self._is_open(name) else NULL for name, kind in given.items()}
            own = set(_paths(structure_of(types)))
            paths -= {path[:end] for path in own for end in range(len(path))}
            if own <= paths or len(paths) + len(own - paths) <= max(MAX_COLUMNS, 10 * len(own)):
                paths |= own
                combined = widened_columns(combined, types)
        return combined

    def _is_open(self, name: str) -> bool:
        return name not in self.chosen and (self._wanted is None or name in self._wanted)

    def read(self, values: Any, declared: Columns) -> tuple[dict[str, Any], dict[int, str]]:
        """Return the columns, and why some rows do not fit them. A null is a row of nulls."""
        present = values.drop_null()
        self._add_names(present[:1])  # So that the columns are in the order of the fields.
        self.declare(declared)
        values = values.fill_null(b"{}") if values.null_count else values
        if NULL in self.types.values() and len(present):
            with suppress(ValueError, RecursionError):  # Saves a pass in which every row fails.
                self._learn(present[0].as_py())
        examined: dict[int, str] = {}
        while True:
            unwanted = () if self._wanted is None else self.types.keys() - self._wanted
            columns, reasons = read_json(values, self.types | dict.fromkeys(unwanted, _UNWANTED))
            refused = sorted(reasons.keys() - examined.keys())[: 8 * (len(examined) + 1)]
            if not refused:
                break
            texts = values.take(refused).to_pylist()
            for at, row in enumerate(refused):
                try:
                    texts[at], examined[row] = self._learn(texts[at]), ""
                except (ValueError, RecursionError) as error:
                    examined[row] = str(error)
                    if isinstance(error, _TooManyFieldsError) and not self._skips:
                        return {}, {row: examined[row]}
            values = pc.replace_with_mask(values, mask_of(refused, len(values)), _array(texts))
        self._add_names(present[-1:])  # The core accepts an unknown field that is null.
        self._warn_if_sparse(len(present))
        self._fitting.update({name: len(at) - at.null_count for name, at in columns.items()})
        for row, reason in reasons.items():
            if not examined[row] and (name := self.blamed(reason)):
                self._refused[name][type_of(json_object(values[row].as_py()).get(name))] += 1
        hint = "; schema={name: type} chooses a field's type, and str takes every value"
        explained = {row: examined[row] or reason + hint for row, reason in reasons.items()}
        return columns, self._without_zone(values) | explained

    def _warn_if_sparse(self, row_count: int) -> None:
        """Warn once of columns that are mostly empty, before the next batches fill the memory."""
        self._row_count += row_count
        if self._has_warned or not self._examined_count:
            return
        counts = {n: _field_count(self.types[n]) for n in self.types if self.is_learned(n)}
        total, used = sum(counts.values()), self._used_count / self._examined_count
        if total > max(_MANY_FIELDS, 10 * used) and total * self._row_count > _MANY_CELLS:
            self._has_warned = True
            name = max(counts, key=counts.__getitem__)
            way = "columns=[...] chooses some of them, and read() returns dicts"
            if 2 * counts[name] > total:
                way = f"schema={{{name!r}: str}} keeps that object as text"
            warn(
                f"the records have {total:,} different fields, but each uses only a few, and a "
                f"frame takes memory for all of them in every row: {way}"
            )

    def _without_zone(self, values: Any) -> dict[int, str]:
        """Return the rows with a time that the core takes for UTC, against the caller's zone."""
        names = [name for name in self.types if self.chosen.get(name, NULL).zone]
        texts = read_json(values, dict.fromkeys(self.types, ANY))[0] if names else {}
        return {
            row: f"field '{name}' has no time zone: choose a type without one in schema"
            for name in names
            if self.types[name] != ANY
            for row in pc.indices_nonzero(pc.match_substring_regex(texts[name], _LOCAL)).to_pylist()
        }

    def _wider(self, name: str, kind: Type) -> Type:
        if self._wanted is not None and name not in self._wanted:
            return ANY
        return self.chosen.get(name) or widened(self.types.get(name, NULL), kind)

    def _add_names(self, values: Any) -> None:
        for text in values.to_pylist():
            with suppress(ValueError):
                self.declare(dict.fromkeys(json_object(text), NULL))

    def _learn(self, text: bytes) -> bytes:
        """Widen the types for an object, and return it with numbers that the core accepts."""
        row, types = json_object(text), dict(self.types)
        to_json(row).encode()  # Refuses half a surrogate pair.
        most = max(MAX_COLUMNS, 2 * len(row))  # It is meant for names that are data, such as ids.
        # This takes time only for the row's own fields, whereas widening takes it for all.
        new_counts = {name: self._new_count(name, value) for name, value in row.items()}
        if (new_count := sum(new_counts.values())) and self._names.count + new_count > most:
            raise _TooManyFieldsError(most)
        for name, value in row.items():
            old = types.get(name, NULL)
            new = old if old == ANY else self._wider(name, _type_in(old, value))
            row[name] = _respelled(value, new, may_round=name in self.chosen)
            if new_counts[name] or old in (NULL, new) or not _fits(row[name], old):
                types[name] = new
        if types != self.types:
            if (names := _Names.of(types)).count > most:
                raise _TooManyFieldsError(most)
            self.types, self._names = types, names
        self._examined_count += 1
        self._used_count += _value_count(row)
        return to_json(row).encode()

    def _new_count(self, name: str, value: object) -> int:
        """Return a number of fields that a member of a row adds at least."""
        if self._names.types is not self.types:
            self._names = _Names.of(self.types)
        return _unknown_count({name: value}, self._names.tree) if self._is_open(name) else 0


class _TooManyFieldsError(ValueError):
    def __init__(self, most: int) -> None:
        super().__init__(
            f"the records have more than {most} different fields; "
            "schema={name: str} keeps an object as text"
        )


@dataclass(frozen=True)
class _Names:
    """The names of all fields in ``types``, as nested dicts and lists, and their `_field_count`."""

    types: Columns
    tree: dict[str, Any]
    count: int

    @staticmethod
    def of(types: Columns) -> _Names:
        count = _field_count(row := structure_of(types))
        return _Names(types, _tree_of(row), count)


def _paths(kind: Type, path: tuple[str, ...] = ()) -> Iterator[tuple[str, ...]]:
    """Yield the paths of the fields that `_field_count` counts."""
    for field in kind.fields:
        yield from _paths(field.type, (*path, field.name))
    if not kind.fields:
        yield path


def _tree_of(kind: Type) -> Any:
    if kind.kind == "list":
        return [_tree_of(kind.item)]
    return {field.name: field.type.fields and _tree_of(field.type) for field in kind.fields}


def _unknown_count(value: object, tree: Any) -> int:
    """Return how many names with a value a row adds at least, to objects that have fields."""
    match value, tree:
        case dict() as members, dict() if tree:
            return sum(
                _unknown_count(member, tree[name]) if name in tree else member is not None
                for name, member in members.items()
            )
        case list() as items, [inner]:
            return max((_unknown_count(item, inner) for item in items), default=0)
    return 0


def _value_count(value: object) -> int:
    """Return how many of the `_field_count` a value uses. Of a list, its first item counts."""
    if isinstance(value, dict):
        return sum(map(_value_count, value.values()))
    return _value_count(value[0]) if isinstance(value, list) and value else 1


def json_object(text: bytes) -> dict[str, Any]:
    """Return a JSON object, or raise a `ValueError`."""
    with suppress(ValueError):
        if isinstance(row := from_json(text), dict):
            return row
    way = "; unwrap=True reads that as a delete" if text == b"null" else ""
    raise ValueError(f"expected a JSON object, found {text[:40]!r}{way}")


def mask_of(rows: Collection[int], count: int) -> Any:
    """Return ``count`` truth values, of which those at these indexes are true."""
    indexes = rows if isinstance(rows, pa.Array) else pa.array(list(rows), "int64")
    return pc.is_in(pc.cumulative_sum(pa.repeat(1, count), start=-1), indexes)


def _array(texts: list[bytes]) -> Any:
    return pa.array(texts, pa.large_binary())


def _fits(value: object, kind: Type) -> bool:
    return not read_json(_array([to_json({"value": value}).encode()]), {"value": kind})[1]


def _type_in(column: Type, value: Any) -> Type:
    """Return the type of a JSON value. A decimal without a limit takes the scale of its values."""
    match value, column.kind:
        case dict(), "structure":
            known = column.columns
            return structure_of({n: _type_in(known.get(n, NULL), v) for n, v in value.items()})
        case list(), "list":
            return list_of(reduce(widened, (_type_in(column.item, item) for item in value), NULL))
        case str() | float(), "decimal" if column.precision >= USUAL_DIGITS:
            with suppress(ArithmeticError):
                return type_of(Decimal(to_text(value)))
    return type_of(value)


def _respelled(value: Any, kind: Type, *, may_round: bool) -> object:
    """Return floats in their shortest form. Programs in C write 0.1 as 0.10000000000000001."""
    match value, kind.kind:
        case dict(), "structure":
            known = kind.columns
            return {
                name: _respelled(member, known.get(name, NULL), may_round=may_round)
                for name, member in value.items()
            }
        case list(), "list":
            return [_respelled(item, kind.item, may_round=may_round) for item in value]
        case list(), "structure" if may_round and all(map(_is_entry, value)):  # A map.
            fields = {to_text(entry["key"]): entry["value"] for entry in value}
            return _respelled(fields, kind, may_round=True)
        case float(), "text" if not math.isfinite(value):  # `to_json` would make it a text.
            raise ValueError(f"expected a text, found {value}; schema={{name: str}} accepts it")
        case str(), "integer" | "real" if may_round and NUMBER.fullmatch(value):
            return _respelled(from_json(value), kind, may_round=True)
        case int() | float(), "real" if not (isinstance(value, bool) or kind.storage):
            if may_round or is_real(value, kind.name):
                return pa.scalar(float(to_text(value)), arrow_type(kind.values)).as_py()
    return value


def _is_entry(item: object) -> bool:
    return isinstance(item, dict) and item.keys() == {"key", "value"}


def _field_count(kind: Type, depth: int = 0) -> int:
    if depth > MAX_DEPTH:
        raise ValueError("a field is nested too deeply; schema={name: str} keeps it as text")
    return sum(_field_count(field.type, depth + 1) for field in kind.fields) or 1
