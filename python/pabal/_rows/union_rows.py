"""Converts rows of several classes, by sorting a batch by class and converting each part."""

import enum
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Any

from pabal import _core
from pabal._rows.checks import record_reader
from pabal._rows.column_types import Field, Schema
from pabal._rows.json_values import from_json, to_json
from pabal._rows.value_types import ValueType, codec

__all__ = ["Errors", "Kinds", "with_types"]

# The row, field and exception of each row that failed, as `_core.RowCodec` reports them.
Errors = list[tuple[int, str, Exception]]
_Part = tuple[Sequence[int], _core.Frame]  # Some rows of a batch, and their values.


@dataclass(frozen=True, eq=False)
class Kinds:
    """The classes of a union; see `pabal._rows.unions`. It stands in for a `_core.RowCodec`.

    Only its own class ever reads or writes a row, so a row has the defaults and passes the checks
    that it would in a topic of that class alone.

    Examples
    --------
    >>> from typing import Literal, TypedDict
    >>> from pabal._rows.unions import kinds_of
    >>> On = TypedDict("On", {"type": Literal["on"], "watts": int})
    >>> Off = TypedDict("Off", {"type": Literal["off"]})
    >>> frame, errors = kinds_of(On | Off).frame([{"type": "off"}])
    >>> frame.to_pylist()
    [{'type': 'off', 'watts': None}]
    """

    classes: tuple[type, ...]
    values: tuple[ValueType, ...]  # One for each class.
    tag: str  # The column that says of which class a row is.
    schema: Schema  # The columns of all classes. One on whose type they differ holds JSON.

    @property
    def name(self) -> str:
        """The union, for errors."""
        return " | ".join(each.name for each in self.values)

    def tags(self, index: int) -> list[Any]:
        """Return the values that the tag has in one of the classes."""
        return [tag for tag, found in self._by_tag.items() if found == index]

    def only(self, classes: Iterable[type]) -> Kinds:
        """Return the kinds for which the rows of all other classes fail."""
        kept = tuple(classes)
        values = tuple(self.values[self.classes.index(each)] for each in kept)
        return replace(self, classes=kept, values=values)

    def objects(self, frame: _core.Frame) -> tuple[list[Any], Errors]:
        """Return an object for each row, or None if it failed."""
        objects: list[Any] = [None] * len(frame)
        errors: Errors = []
        for index, rows in self._sorted(range(len(frame)), frame.column(self.tag), errors):
            value = self.values[index]
            own_rows, own = with_types(value.type.fields, rows, frame.take(rows), errors)
            made, failed = codec(value, False).objects(own)
            errors += [(own_rows[at], field, error) for at, field, error in failed]
            for row, each in zip(own_rows, made, strict=True):
                objects[row] = each
        return objects, _in_order(errors)

    def frame(self, objects: Iterable[object]) -> tuple[_core.Frame, Errors]:
        """Return a row for each object or dict, also for those that failed."""
        listed = list(objects)
        errors: Errors = []
        parts = [
            self._written(index, rows, [listed[row] for row in rows], errors)
            for index, rows in self._sorted(range(len(listed)), map(self._tag_of, listed), errors)
        ]
        failed = [row for row, _, _ in errors]
        return self._merged([*parts, (failed, self._nulls(len(failed)))])[1], _in_order(errors)

    def read(self, records: Sequence[bytes | None]) -> tuple[list[int], _core.Frame, Errors]:
        """Return which records are valid, their rows, and the failures of the others."""
        errors: Errors = []
        tag = Field(self.tag, self._tag_field.type, True, None, self._tag_field.choices)
        tagged, tags = _decoded((tag,), range(len(records)), records, errors)
        parts = []
        for index, rows in self._sorted(tagged, tags.column(self.tag), errors):
            value, reader = self.values[index], self._readers[index]
            if reader is None:
                own = [records[row] for row in rows]
                parts.append(_decoded(value.type.fields, rows, own, errors, f"{value.name}: "))
                continue
            made = {}
            for row in rows:
                try:
                    made[row] = reader(self._own_members(value, records[row] or b""))
                except Exception as error:  # It costs this row only.
                    errors.append((row, "", error))
            parts.append(self._written(index, list(made), made.values(), errors))
        return *self._merged(parts), _in_order(errors)

    @cached_property
    def _tag_field(self) -> Field:
        return next(each for each in self.schema if each.name == self.tag)

    @cached_property
    def _by_tag(self) -> dict[object, int]:
        return {
            from_json(choice): index
            for index, value in enumerate(self.values)
            for member in value.members
            if member.column == self.tag
            for choice in member.value.choices
        }

    @cached_property
    def _attribute(self) -> str:
        return next(each.attribute for each in self.values[0].members if each.column == self.tag)

    @cached_property
    def _readers(self) -> list[Callable[[bytes], object] | None]:
        return [record_reader(each, "json") for each in self.values]

    def __reduce__(self) -> tuple[type, tuple[object, ...]]:
        return Kinds, (self.classes, self.values, self.tag, self.schema)  # Without the readers.

    def _tag_of(self, value: object) -> object:
        if type(value) in self.classes:  # Its class fails it if its tag is that of another.
            return self._first_tags[type(value)]
        if isinstance(value, dict):
            tag = value.get(self.tag)
        else:
            tag = getattr(value, self._attribute, None)
        return tag.value if isinstance(tag, enum.Enum) else tag

    @cached_property
    def _first_tags(self) -> dict[type, object]:
        return {cls: self.tags(index)[0] for index, cls in enumerate(self.classes)}

    def _sorted(
        self, rows: Iterable[int], tags: Iterable[object], errors: Errors
    ) -> list[tuple[int, list[int]]]:
        """Return the index and the rows of each class that has any."""
        groups: list[list[int]] = [[] for _ in self.values]
        by_tag = {tag: groups[index] for tag, index in self._by_tag.items()}
        for row, tag in zip(rows, tags, strict=True):
            try:
                by_tag[tag].append(row)
            except KeyError, TypeError:
                known = ", ".join(map(repr, by_tag))
                reason = f"expected {self.name}, whose {self.tag} is one of {known}, got {tag!r}"
                errors.append((row, self.tag, TypeError(reason)))
        return [(index, group) for index, group in enumerate(groups) if group]

    def _own_members(self, value: ValueType, record: bytes) -> bytes:
        """A sink writes nulls for the columns of other classes, which a model may forbid."""
        cls = value.validator and value.validator.annotation
        config = getattr(cls, "model_config", None) or getattr(cls, "__pydantic_config__", {})
        if config.get("extra") != "forbid":
            return record
        others = {each.name for each in self.schema} - {each.column for each in value.members}
        members = from_json(record).items()
        return to_json({k: v for k, v in members if v is not None or k not in others}).encode()

    def _written(
        self, index: int, rows: Sequence[int], objects: Iterable[object], errors: Errors
    ) -> _Part:
        frame, failed = codec(self.values[index], False).frame(objects)
        if not failed:
            return rows, frame
        errors += [(rows[at], field, error) for at, field, error in failed]
        kept = sorted(set(range(len(rows))) - {at for at, _, _ in failed})
        return [rows[at] for at in kept], frame.take(kept)

    def _nulls(self, count: int) -> _core.Frame:
        schema = tuple(Field(each.name, each.type) for each in self.schema)
        return _core.Frame.decode("json", schema, [b"{}"]).take([0] * count)

    def _merged(self, parts: Iterable[_Part]) -> tuple[list[int], _core.Frame]:
        """Return the rows of all parts in their order, with the columns of all classes."""
        types = {each.name: each.type for each in self.schema}
        rows: list[int] = []
        frames = [self._nulls(0)]
        for own_rows, own in parts:
            wide = self._nulls(len(own)).with_columns(own)
            differing = [each.name for each in own.schema if each.type != types[each.name]]
            if differing:
                as_json = tuple(Field(name, types[name]) for name in differing)
                wide = wide.with_columns(_core.Frame.decode("json", as_json, own.encode("json")))
            rows += own_rows
            frames.append(wide)
        order = sorted(range(len(rows)), key=rows.__getitem__)
        return sorted(rows), _core.Frame.concatenate(frames).take(order)


def with_types(fields: Schema, rows: Sequence[int], frame: _core.Frame, errors: Errors) -> _Part:
    """Convert columns to the types of ``fields``. A row that does not fit goes to ``errors``.

    Examples
    --------
    >>> from pabal._rows.column_types import Type
    >>> frame = _core.Frame.decode("json", (Field("id", Type("json")),), [b'{"id": 7}'])
    >>> with_types((Field("id", Type("integer")),), [0], frame, [])
    ([0], <pabal.Frame of 1 row {id: int}>)
    """
    types = {each.name: each.type for each in frame.schema}
    differing = tuple(each for each in fields if each.type != types[each.name])
    if not differing:
        return rows, frame
    failed: Errors = []
    kept, converted = _decoded(differing, range(len(rows)), frame.encode("json"), failed)
    errors += [(rows[at], field, error) for at, field, error in failed]
    return [rows[at] for at in kept], frame.take(kept).with_columns(converted)


def _decoded(
    schema: Schema,
    rows: Sequence[int],
    records: Sequence[bytes | None],
    errors: Errors,
    prefix: str = "",
) -> _Part:
    """Decode the valid records. The engine reports one error only, so halving finds the others."""
    try:
        return rows, _core.Frame.decode("json", schema, records)
    except ValueError as error:
        if len(rows) == 1:
            reason = str(error).removeprefix("a value cannot be decoded: ")
            errors.append((rows[0], "", ValueError(prefix + reason)))
            return [], _core.Frame.decode("json", schema, [])
    middle = len(rows) // 2
    first_rows, first = _decoded(schema, rows[:middle], records[:middle], errors, prefix)
    last_rows, last = _decoded(schema, rows[middle:], records[middle:], errors, prefix)
    return [*first_rows, *last_rows], _core.Frame.concatenate([first, last])


def _in_order(errors: Errors) -> Errors:
    return sorted(errors, key=lambda each: each[0])
