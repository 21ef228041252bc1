"""Turns the arguments of `Streams.stream` and `Streams.table` into the options of a source."""

import dataclasses
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, NamedTuple

from pabal._base.arguments import TopicName, topic_name
from pabal._base.guesses import did_you_mean
from pabal._client.serializing.serializers import Deserializer, deserializer_of
from pabal._rows.class_fields import class_fields
from pabal._rows.column_types import NULL, VARIANT, Field, Schema, Type, structure_of
from pabal._rows.inference import OF_CLASS
from pabal._rows.row_types import RowType, column_type, row_type, untyped
from pabal._rows.topic_types import TopicTypes
from pabal.registry._schemas.schema_ids import registry_of
from pabal.streams._building.steps import Step
from pabal.streams._building.used_columns import ROW, whole
from pabal.streams._functions.known_columns import KnownColumns
from pabal.streams._functions.source_table import SourceTable
from pabal.streams._functions.translation import Translation
lazy from pabal.registry._client import RegistryClient

Key = str | Sequence[str] | Mapping[str, Any] | type
# Looks at a source's topic: at its newest records, or those before some offsets.
Describe = Callable[[Step, Mapping[int, int] | None], TopicTypes]

OPAQUE_KEY = (Field("key", Type("bytes")),)
# The members of Debezium's and JsonConverter's envelopes, besides "before" and "after".
_ENVELOPE = {"schema", "payload", "op", "source", "ts_ms", "ts_us", "ts_ns", "transaction"}
# A program spells keys of these kinds as `Topic.write` does, so they keep their bytes.
_SPELLED_ALIKE = ("integer", "text", "date", "boolean")


class Inferred(NamedTuple):
    """The rows of a source without a class, where the header ``columns`` does not tell them."""

    topic_id: str
    type: Type  # A structure, or the type of plain values.
    key: tuple[str, ...] = ()  # The columns that the keys hold.


@dataclass(frozen=True)
class Reading:
    """How a source reads its records."""

    topic: str
    kind: object
    key: Key | None
    deserializer: Deserializer | None
    key_deserializer: Deserializer | None
    registry: "str | RegistryClient | None"
    # For a source without a class, what the topic declares and what its records show.
    found: TopicTypes = dataclasses.field(default_factory=TopicTypes)
    inferred: Inferred | None = None

    @classmethod
    def of(
        cls,
        topic: TopicName,
        kind: object,
        key: Key | None,
        of_values: Deserializer | str | None,
        of_keys: Deserializer | str | None,
        registry: str | RegistryClient | None,
    ) -> Reading:
        """Return the reading that the arguments of a source name."""
        if isinstance(of_values, str):  # The engine infers the type of JSON by itself.
            is_inferred = of_values == "json" and kind is None
            of_values = None if is_inferred else deserializer_of(of_values, "value_deserializer")
        if isinstance(of_keys, str):
            of_keys = deserializer_of(of_keys, "key_deserializer")
        return cls(topic_name(topic), kind, key, of_values, of_keys, registry)

    def resolved(self, *, is_table: bool) -> tuple[RowType, dict[str, Any]]:
        """Return the type of the rows, and the options of the step that follow from it."""
        for name in ("deserializer", "key_deserializer"):
            if not (getattr(self, name) is None or callable(getattr(self, name))):
                raise TypeError(f"{name} must be a function, not {getattr(self, name)!r}")
        if self.kind is not None:
            return self._with_key(row_type(self.kind), TopicTypes())
        if self.deserializer is not None:
            raise TypeError(f"say which type the deserializer of {self.topic} returns")
        found, inferred = self.found, self.inferred
        if not (found.columns or inferred):
            cause, remedy = "it has no values", "write to it or start its source first"
            if found.needs_translation:
                cause, remedy = "its values are not JSON objects", "give registry= for Avro"
            raise ValueError(
                f"the columns of {self.topic} are not known, because {cause}; pass a class after "
                f"the topic, or {remedy}"
            )
        if is_table and _is_keyless(found):
            raise ValueError(
                f"{self.topic} cannot be read as a table, because its records have no keys; write "
                "them with key=, give the database's table a primary key, or read the topic as a "
                "stream"
            )
        if found.columns or inferred is None:
            return self._with_key(untyped(_fields(found.columns or {})), found)
        if inferred.type.kind != "structure":
            plain = next(cls for cls, kind in OF_CLASS.items() if kind == inferred.type)
            return self._with_key(row_type(plain), found)
        row = _open(inferred.type.plain)
        key = {name: row.columns.get(name, NULL) for name in inferred.key}
        # The key of a stream only chooses the partition, and the next write may choose another.
        if is_table and key and all(map(_is_read_from_key, key.values())):
            keys = (record.key or b"" for record in found.sample)
            is_object = found.needs_translation and any(data[:1] in (b"{", b"\0") for data in keys)
            is_bare = len(key) == 1 and not is_object
            found = replace(found, key=key, is_key_bare=is_bare)
        return self._with_key(untyped(row.fields), found)

    def _with_key(self, rows: RowType, found: TopicTypes) -> tuple[RowType, dict[str, Any]]:
        key, names_key = self._key_columns(rows, found)
        is_foreign = self.registry is not None or found.needs_translation
        known = KnownColumns(
            self.topic,
            {field.name: field.type for field in rows.schema},
            frozenset(field.name for field in key),
            not is_foreign,
            dict.fromkeys(found.ends, -1) | {one.partition: one.offset for one in found.sample},
        )
        reads_values = rows.format == "json" and self.deserializer is None
        translation = Translation(
            self.topic,
            reads_values and (self.kind is None or is_foreign or not _is_envelope(rows.schema)),
            self.registry,
            self.key_deserializer,
            known if found.columns else None,
            _class_fields(self.kind),
            is_key_given=self.key is not None,
            row_fields=rows.schema,
        )
        which = "new_columns" if translation.reads_values else "foreign"
        return rows, {
            **key_options(key, names_key, translation),
            "translation": "all" if is_foreign or self.key_deserializer else which,
            "is_key_declared": self.key is not None or bool(found.key),
            "inferred": self.inferred,
            "unused_times": (),
            "exact_columns": (),
            "registry_of_values": registry_of(self.deserializer),
        }

    def _key_columns(self, rows: RowType, found: TopicTypes) -> tuple[Schema, bool]:
        """Return the columns of the key, and whether the records' keys name them."""
        key = self.key
        if key is None and found.key:
            return _fields(found.key), "" not in found.key and not found.is_key_bare
        if key is None or key is bytes:
            return OPAQUE_KEY if self.key_deserializer else (), False
        if isinstance(key, Mapping):
            return _fields({name: column_type(kind) for name, kind in key.items()}), True
        if isinstance(key, str | list | tuple):
            types = {field.name: field.type for field in rows.schema} | (found.key or {})
            names = [key] if isinstance(key, str) else key
            if not names or not types.keys() >= set(names):
                raise ValueError(
                    f"key={key!r} must name columns of {self.topic}, which has "
                    f"{', '.join(types)}; for others, give their types: key={{'id': int}}"
                )
            return _fields({name: types[name] for name in names}), True
        declared = row_type(key)
        if declared.kinds is not None:
            raise TypeError(f"key= takes one class, not the union {declared.name}")
        if declared.format == "json":
            return _fields({field.name: field.type for field in declared.schema}), True
        return _fields({"": declared.schema[0].type}), False


def _is_read_from_key(kind: Type) -> bool:
    """The decimals of dicts have no fixed scale, so their bytes would keep 9.5 and 9.50 apart."""
    return kind.kind in _SPELLED_ALIKE or kind == Type("decimal")


def _open(kind: Type) -> Type:
    """Return a type that takes any JSON where no record has shown a value."""
    return VARIANT if kind in (NULL, structure_of({})) else kind.with_members(_open)


def _is_keyless(found: TopicTypes) -> bool:
    if found.key or not found.sample:
        return False
    lacks_key = [record.key is None for record in found.sample]
    # A database's table may have had a key earlier.
    return any(lacks_key) if found.is_repaired else all(lacks_key)


def key_options(key: Schema, names_key: bool, translation: Translation) -> dict[str, Any]:
    """Return the options of a source whose records have keys with these columns."""
    translation = replace(translation, key_fields=key)
    is_used = bool(key) or translation.reads_values
    return {
        "key": key,
        "names_key": names_key,
        "translator": translation if is_used else None,
        "key_translator": translation,
    }


def following_its_table(step: Step, used: frozenset[str], describe: Describe | None) -> Step:
    """Return a step as it is, but a source with what it needs to notice changes of its table.

    ``used`` are the columns on which results depend.
    """
    if step.kind == "source" and step.shape.is_table:
        step = replace(step, options={**step.options, "unused_times": _unused_times(step, used)})
    translation: Translation | None = step.options.get("translator")
    if (inferred := step.options.get("inferred")) and inferred.type.kind == "structure":
        names = (field.name for field in step.options["schema"])
        exact = {
            "exact_columns": [index for index, name in enumerate(names) if whole(name) in used],
            # Of records that list their columns, `KnownColumns` tells new ones from dropped ones.
            "needs_all_members": ROW in used and not (translation and translation.known_columns),
        }
        step = replace(step, options={**step.options, **exact})
    if translation is None or not translation.reads_values:
        return step
    translation = replace(translation, is_table=step.shape.is_table, used=used)
    if translation.known_columns is not None:
        known = replace(translation.known_columns, used=used)
        translation = replace(translation, known_columns=known)
    if describe is not None:
        table = _source_table(step, translation, used, describe)
        translation = replace(translation, source_table=table)
    return replace(step, options={**step.options, "translator": translation})


def _unused_times(source: Step, used: frozenset[str]) -> list[int]:
    return [
        index
        for index, field in enumerate(source.options["schema"])
        if field.name not in used and any(part.kind == "timestamp" for part in field.type.nested())
    ]


def _source_table(
    source: Step, translation: Translation, used: frozenset[str], describe: Describe
) -> SourceTable:
    options, is_table = source.options, source.shape.is_table
    has_named_key = options["names_key"] and translation.key_deserializer is None
    key = tuple(field.name for field in options["key"]) if has_named_key else ()
    required = {field.name for field in source.shape.schema if field.is_required}
    # A table stores all its columns, so a row fails if it lacks a required one.
    fields = {
        name: has_default
        for name, has_default in (translation.class_fields or {}).items()
        if name in used or (is_table and name in required and not has_default)
    }
    topic, is_key_given = options["topic"], translation.is_key_given
    return SourceTable(
        topic, is_table, key, is_key_given, fields, required, partial(describe, source)
    )


def _class_fields(kind: object) -> dict[str, bool] | None:
    """Return for each column of a class whether a record may lack it; None for other types."""
    if (found := class_fields(kind)) is None:
        return None
    return {one.column: one.may_be_absent or one.make_default is not None for one in found.fields}


def _is_envelope(schema: Schema) -> bool:
    """Whether a class describes an envelope instead of the row in it."""
    kinds = {field.name: field.type.kind for field in schema}
    has_row = "before" in kinds or "after" in kinds or kinds.get("payload") in ("structure", "json")
    return has_row or _ENVELOPE.issuperset(kinds)


def _fields(types: Mapping[str, Type]) -> Schema:
    return tuple(Field(name or "key", kind.plain) for name, kind in types.items())


def require_prefix(topic: str, existing: Collection[str]) -> None:
    """Raise an error if the topic is missing, but one has its name after a connector's prefix."""
    prefixed = [name for name in existing if name.endswith(f".{topic}")]
    if topic not in existing and (way := did_you_mean(topic, prefixed, 0)):
        raise ValueError(f"the columns of {topic} are not known: there is no such topic{way}")
