"""Tells from some of a topic's records how its keys are written, and how a source can read them."""

import contextlib
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from pabal import _core
from pabal._client.serializing import serializers
from pabal._rows.changes import Message
from pabal._rows.column_types import Field, Schema, Type
from pabal._rows.json_values import from_json, to_json
from pabal._rows.layout import layout_of
from pabal._rows.registry_formats import has_schema_id
from pabal.registry._client import RegistryClient
from pabal.streams._building.sources import key_options
from pabal.streams._building.steps import Step
from pabal.streams._functions.translation import Translation

__all__ = ["Sample", "SampledKeys"]

_JAVA_NUMBERS = {
    2: serializers.short_deserializer,
    4: serializers.integer_deserializer,
    8: serializers.long_deserializer,
}
_JAVA_SIZES = {8, 16}  # A long or a UUID may begin like the id of a schema.
_TEXT_KEY = (Field("key", Type("text")),)


class Sample(NamedTuple):
    """What a topic shows of its keys."""

    records: Sequence[Message]
    types: Mapping[str, Type] | None = None  # As its source or the registry declares them.
    registry: str | RegistryClient | None = None  # The cluster's, if it has a schema of the keys.


class SampledKeys:
    """The keys of a source's sample."""

    def __init__(self, source: Step, sample: Sample) -> None:
        self.topic: str = source.options["topic"]
        self._columns = {field.name: field.type for field in source.shape.schema}
        self._sample = sample
        # An empty key does not show how keys are written.
        records = [(key, value, headers) for key, value, headers in sample.records if key]
        self._every_key = {key for key, _, _ in records}
        # A stray key must not decide how the others are read.
        usual = Counter(_look(key) for key, _, _ in records).most_common(1)
        self._records = [record for record in records if _look(record[0]) == usual[0][0]]
        self._raw = [key for key, _, _ in self._records]
        self._translation: Translation = source.options["key_translator"]
        values = [value for _, value, _ in self._records if value is not None]
        has_avro = (
            self._translation.registry
            or sample.registry
            or (values and all(map(has_schema_id, values)))
            or not {*map(len, self._raw)} <= _JAVA_SIZES
        )
        self._is_avro = bool(has_avro and self._raw) and all(map(has_schema_id, self._raw))
        if self._is_avro and self._translation.registry is None:
            # The keys have their schemas where the values have theirs.
            registry = source.options["registry_of_values"] or sample.registry
            self._translation = replace(self._translation, registry=registry)

    @property
    def declared_names(self) -> list[str]:
        """The fields of which the writer of the newest record has made its key, if it says so."""
        with contextlib.suppress(ValueError):  # That record will fail by itself.
            return list(layout_of(self._records[-1][2] if self._records else ()).key)
        return []

    @property
    def example(self) -> str:
        return repr(self._raw[0][:80]) if self._raw else f"({', '.join(self._sample.types or ())})"

    @property
    def spelling(self) -> object:
        """Equal for topics that spell equal keys alike; empty for text, None if it is unknown."""
        if self._translation.key_deserializer:
            return self._translation.key_deserializer
        if not self._raw:
            return ("object", *self._sample.types, False) if self._sample.types else None
        key = self._raw[-1]
        if self._is_avro:
            return key[:5]
        if (fields := _object_in(key)) is not None:
            is_envelope = fields.keys() == {"schema", "payload"}
            return to_json(fields["schema"]) if is_envelope else ("object", *fields, b'": ' in key)
        return len(key) if self._java_deserializer else '"' if key.startswith(b'"') else ""

    @property
    def _java_deserializer(self) -> serializers.Deserializer | None:
        sizes = set(map(len, self._raw))
        is_binary = len(sizes) == 1 and not self._is_avro and _look(self._raw[0]) == "binary"
        return _JAVA_NUMBERS.get(sizes.pop()) if is_binary else None

    @property
    def _may_be_text(self) -> bool:
        """Whether keys with a control character are text. Java's numbers begin with one."""
        return self._java_deserializer is not None and all(
            key[0] >= 9 and key.decode(errors="ignore").encode() == key for key in self._raw
        )

    def options_beside(self, others: Sequence[SampledKeys]) -> dict[str, Any]:
        """Like `options`, for a join with other keys that are bytes so far.

        They stay bytes if they are spelled alike, because state is stored by them.
        """
        known = [other for other in others if other.spelling is not None]
        if self.spelling is None:
            return {}
        is_alike = all(
            other.spelling == self.spelling or other._every_key & self._every_key for other in known
        )
        return {} if is_alike else self.options((), by_name=False)

    def options(self, wanted: Schema, *, by_name: bool) -> dict[str, Any]:
        """Return the options with which the source's keys can be compared with these columns."""
        kind = wanted[0].type.kind if len(wanted) == 1 else None
        if kind in ("bytes", "structure", "json") and wanted[0].type.form != "untyped":
            return {}  # The program spells the keys itself.
        if not self._raw and not self._sample.types and kind != "decimal":
            return {}
        translation = self._translation
        if kind == "text" and not translation.key_deserializer and self._may_be_text:
            return {}
        if self._is_avro and not (translation.registry or translation.key_deserializer):
            raise self._refusal(wanted, "they are in Avro, so give registry=")
        if not translation.key_deserializer and self._raw:
            if self._java_deserializer:
                translation = replace(translation, key_deserializer=self._java_deserializer)
            elif kind != "timestamp" and all(key.startswith(b'"') for key in self._raw):
                translation = replace(translation, key_deserializer=from_json)
        keys = self._translated(translation)
        fields = next(filter(None, map(_object_in, reversed(keys))), None)
        if fields is None and not keys and "" not in (self._sample.types or [""]):
            fields = dict.fromkeys(self._sample.types or ())
        if fields is not None:
            key = self._object_columns(fields, wanted, by_name)
            if kind == "text" and key[0].type.kind == "integer":
                raise self._refusal(wanted, "cast the other side to int")
        elif self._are_plain(keys, wanted) and keys == self._raw and kind != "decimal":
            return {}
        elif translation.key_deserializer in _JAVA_NUMBERS.values():
            key = (Field("key", Type("integer")),)
        else:
            names = ["key"] if kind else [f"key {index}" for index in range(len(wanted))]
            key = (
                tuple(map(Field, names, (field.type for field in wanted), strict=False))
                or _TEXT_KEY
            )
        options = key_options(key, fields is not None, translation)
        needs_all = translation.key_deserializer or translation.registry
        return options | ({"translation": "all"} if needs_all else {})

    def _translated(self, translation: Translation) -> list[bytes]:
        keys = []
        for key, _, headers in self._records:
            with contextlib.suppress(ValueError):  # That record will fail by itself.
                keys.append(translation.key(key, headers) or b"")
        return keys

    def _object_columns(self, fields: Mapping[str, Any], wanted: Schema, by_name: bool) -> Schema:
        names = list(fields)
        if by_name and sorted(names) == sorted(field.name for field in wanted):
            names = [field.name for field in wanted]
        guessed = {name: Type("integer" if type(fields[name]) is int else "text") for name in names}
        if len(wanted) == len(names):
            guessed = {name: field.type for name, field in zip(names, wanted, strict=True)}
        types = {**guessed, **(self._sample.types or {}), **self._columns}
        return tuple(Field(name, types[name]) for name in names)

    def _are_plain(self, keys: Sequence[bytes], wanted: Schema) -> bool:
        """Whether the keys are spelled like those of these columns. Raises if none can be read."""
        if not wanted or not self._raw:
            return True
        respelled = {key: _respelled(key, wanted) for key in keys}
        if all(new is None for new in respelled.values()):
            raise self._refusal(wanted, "say how they are written with key_deserializer=")
        return all(new in (None, key) for key, new in respelled.items())

    def _refusal(self, wanted: Schema, advice: str) -> ValueError:
        columns = ", ".join(f"{field.name}: {field.type}" for field in wanted)
        other = f"({columns})" if columns else "written like those of the other side"
        return ValueError(
            f"the join with {self.topic} can never match: its keys, such as {self.example}, are "
            f"not {other}; {advice}. To compare their bytes anyway, pass key=bytes"
        )


def _respelled(key: bytes, wanted: Schema) -> bytes | None:
    """Return the bytes that a program gives this key; None if it is not of these columns."""
    first, *others = wanted
    try:
        if others:
            parts = from_json(key)
            fits = isinstance(parts, list) and len(parts) == len(wanted)
            return to_json(parts).encode() if fits else None
        if key.startswith(b"Struct{"):  # What Kafka Connect's StringConverter makes of an object.
            return None
        frame = _core.Frame.decode("plain", (Field("key", first.type),), [key])
    except TypeError, ValueError:
        return None
    return _core.encode_keys(frame)[0]


def _object_in(key: bytes) -> dict[str, Any] | None:
    with contextlib.suppress(ValueError):
        return from_json(key) or None if key.startswith(b"{") else None
    return None


def _look(key: bytes) -> str:
    """Return what a key seems to be. Nearly all of Java's numbers have a control character."""
    if key.startswith(b"{"):
        return "object"
    return "binary" if key.startswith(b"\xff") or min(key, default=32) < 9 else "text"
