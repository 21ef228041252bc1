"""Records that are ready to be sent together, and how Python's values become them."""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import is_dataclass
from datetime import date, datetime, time
from enum import Enum
from functools import cached_property, lru_cache, partial
from itertools import groupby
from operator import methodcaller
from typing import Any, NamedTuple

from pabal._base.arguments import text, timestamp
from pabal._base.notices import warn
from pabal._client.serializing.json_writing import ROW, Reader
from pabal._client.serializing.key_bytes import key_bytes
from pabal._client.serializing.object_contents import as_data, content_of
from pabal._client.serializing.serializers import Format, Serializer, serialized, serializer_of
from pabal._core import RowRecords
from pabal._keys.agreement import EXAMPLE_COUNT, given_keys
from pabal._keys.fields import column_of, field_in
from pabal._keys.spelling import BARE, Spelling
from pabal._protocol.positions import parse_time
from pabal._protocol.records import Record
from pabal._rows.changes import Headers
from pabal._rows.layout import TYPES
from pabal._rows.registry_formats import Part
from pabal.tables._row import Row
from pabal.tables._writing.copied_headers import copied_headers
from pabal.tables._writing.copied_places import NO_PARTITION, CopiedPlaces
from pabal.tables._writing.encoding import encoded, types_header
from pabal.tables._writing.exports import refuse_export
from pabal.tables._writing.topic_schemas import Registry, TopicSchemas
lazy from pabal.tables._writing.copied_parts import kept_parts

CHUNK_ROWS = 16_384
_TELLING_FIELDS = ("offset", "_offset")  # `Recipe.check_metadata` refuses only rows with one.
_COPIED = (Row, Record)

Key = str | Sequence[str] | Callable[[Any], object] | None


class Chunk(NamedTuple):
    """Consecutive records whose headers differ at most in the types that they declare."""

    values: Sequence[bytes | None]
    keys: Sequence[bytes | None] | None
    timestamps: Sequence[int] | None
    headers: Headers
    # Further records of this kind, whose rows an iterator has yet to yield. Those that nobody takes
    # from here come in the next chunks.
    rest: RowRecords | None = None
    # For each record, None or the headers to put in place of the header TYPES; see `headers_with`.
    other_types: list[Headers | None] | None = None
    partitions: list[int | None] | None = None  # Of the copied records that keep theirs.

    def headers_with(self, types: Headers | None) -> Headers:
        """Return the headers of a record that has this item in `other_types`."""
        if types is None:
            return self.headers
        return [*types, *(header for header in self.headers if header[0] != TYPES)]

    def taken(self, most: int) -> Chunk:
        """Remove and return the next records of the `rest`."""
        assert self.rest is not None
        values, keys, times, others, partitions = self.rest.take(most)
        return Chunk(values, keys, times, self.headers, None, others, partitions)

    def uniform_parts(self) -> Iterator[Chunk]:
        """Yield the records in chunks that have no `other_types`."""
        start = 0
        for types, run in groupby(self.other_types or [None] * len(self.values)):
            part = slice(start, start := start + len(list(run)))
            keys, times = self.keys and self.keys[part], self.timestamps and self.timestamps[part]
            headers, partitions = (
                self.headers_with(types),
                self.partitions and self.partitions[part],
            )
            yield Chunk(self.values[part], keys, times, headers, partitions=partitions)


class Recipe:
    """How a row becomes a record: the arguments of `pabal.Topic.write` with these names."""

    def __init__(
        self,
        topic: str,
        key: Key = None,
        timestamp: str | None = None,
        key_serializer: Serializer | Format | None = None,
        value_serializer: Serializer | Format | None = None,
        schemas: TopicSchemas | None = None,
    ) -> None:
        self.topic = topic
        self.schemas = schemas or TopicSchemas(topic)
        self.source_registry: Registry | None = None  # That of a topic whose records are copied.
        self.copies_bytes = False  # All rows are undecoded records, and no registry is involved.
        self.detects_exports = schemas is not None and value_serializer is None
        self._notices: set[str] = set()
        self.key = key
        self.timestamp = (
            None if timestamp is None else text(timestamp, "timestamp, a field's name,")
        )
        self.key_serializer = serializer_of(key_serializer, "key_serializer")
        self.value_serializer = serializer_of(value_serializer, "value_serializer")
        self.key_serializer = self.key_serializer or self.schemas.serializer("key")
        self.value_serializer = self.value_serializer or self.schemas.serializer("value")
        # These serializers leave keys as text or JSON, so the fast paths and the header stay.
        spelling = BARE if self.key_serializer is key_bytes else self.key_serializer
        self.spelling = spelling if isinstance(spelling, Spelling) else None
        if self.spelling:
            self.key_serializer = None
        self.places = CopiedPlaces()
        self.padded_fields: list[str] = []  # See `Intent`.
        self._first_keys: dict[bytes, object] = {}  # As they were given, by their bytes.
        self._has_nested_key = False
        self.has_numeric_times = False  # The time's field has had a number.
        self.key_fields: list[str] = []
        if key is not None and not callable(key):
            names = key if isinstance(key, list | tuple) else [key]
            if not names or not all(isinstance(name, str) for name in names):
                raise TypeError(f"key must name a field, not {key!r}: keys=[...] takes the keys")
            self.key_fields = list(map(str, names))
        # The columns of a CSV file that are read as keys; None if any may be one.
        self.csv_keys = None if callable(key) else self.key_fields
        # Gets a column's name and a doubt about its cells. A caller may not use every column.
        self.caution: Callable[[str, str], None] = lambda _column, message: warn(message)

    def warn_once(self, message: str) -> None:
        """Warn of something that may hold for every row."""
        if message not in self._notices:
            self._notices.add(message)
            warn(message)

    @cached_property
    def reads_values(self) -> bool:
        """Whether a key, a time or a serializer depends on what the values contain."""
        return any(one is not None for one in (self.key, self.timestamp, self.value_serializer))

    def check_fields(self, names: Collection[str], *, are_flat: bool = False) -> None:
        """Raise a `ValueError` unless the fields for the key and the timestamp are among these."""
        for name in (*self.key_fields, self.timestamp):
            if name is not None and name not in names:
                use = "timestamp" if name == self.timestamp else "key"
                if use == "key" and not are_flat and column_of(name, names) in names:
                    self._has_nested_key = True
                    continue
                known = ", ".join(map(str, names)) or "none"
                hint = f"; keys=[{name!r}, ...] takes the keys themselves"
                hint *= use == "key" and "." not in name
                raise ValueError(
                    f"there is no field {name!r} for the {use} (fields: {known}){hint}"
                )

    def check_metadata(self, names: Collection[str]) -> None:
        """Refuse a row that has the columns which reading or exporting a topic adds."""
        if self.detects_exports:
            refuse_export(self.topic, names)

    def note_padded(self, columns: Iterable[str]) -> None:
        """Note the columns of a CSV file that stay text because of a key such as ``250.0``."""
        if not self.key_serializer:
            self.padded_fields = [name for name in columns if name in self.key_fields]

    def has_usual_keys(self, *examples: object) -> bool:
        """Return whether keys like these are just their `key_bytes`, which the core can write."""
        spelled = self.spelling or key_bytes
        return not self.key_serializer and all(spelled(key) == key_bytes(key) for key in examples)

    def declared_key(self) -> Sequence[str]:
        """Return the columns that the keys hold as text or JSON, in their order."""
        spelling = self.spelling or BARE
        if self.key_serializer or self._has_nested_key or spelling.form in ("quoted", "binary"):
            return ()
        names = spelling.names or self.key_fields
        return names if {*names} == {*self.key_fields} else ()

    def time_of(self, moment: object) -> int:
        """Return the `milliseconds` of a value of the time's field."""
        if not isinstance(moment, date | str):
            self.has_numeric_times = True
        return milliseconds(moment)

    def times_of(self, moments: Iterable[object]) -> list[int]:
        """Return the same for a column."""
        try:
            return list(map(self.time_of, moments))
        except (TypeError, ValueError) as error:
            raise ValueError(f"column {self.timestamp}: {error}") from None

    def key_of(self, row: Any) -> bytes | None:
        """Return the key of a row. That of several fields is a JSON object."""
        if callable(self.key):
            return self.encode_key(self.key(row))
        key = {name: field_in(row, name) for name in self.key_fields}
        return self.encode_key(key if len(key) > 1 else next(iter(key.values()), None))

    def key_among(self, row: object, fields: Mapping[str, Any]) -> bytes | None:
        """Like `key_of`, for a row whose ``fields`` may hold any objects."""
        if callable(self.key):
            return self.encode_key(self.key(row))
        if len(names := self.key_fields) == 1:
            return self.encode_key(as_data(field_in(fields, names[0])))
        return self.key_of({name: as_data(field_in(fields, name)) for name in names})

    def encode_key(self, key: object) -> bytes | None:
        """Return the bytes of a key."""
        if self.key_serializer and key is not None:
            return serialized(self.key_serializer, key, self.topic, "key")
        if self.spelling:
            return self.spelling(key)
        data = key_bytes(key)
        if data and len(self._first_keys) < EXAMPLE_COUNT:
            self._first_keys[data] = key
        return data

    def unsettled_keys(self, keys: Sequence[bytes | None]) -> dict[bytes, object]:
        """Return the first of these keys as they were given; none if they have a serializer."""
        is_settled = self.key_serializer or self.spelling
        return {} if is_settled else given_keys(keys, self.key_fields, self._first_keys)


def milliseconds(moment: object) -> int:
    """Return a record's timestamp for a time, a date, their text, or milliseconds since 1970."""
    if isinstance(moment, str):
        moment = parse_time(moment)
    if isinstance(moment, date) and not isinstance(moment, datetime):
        moment = datetime.combine(moment, time())
    return timestamp(moment, "a record's timestamp")


def chunks_of_values(
    values: Iterable[object], recipe: Recipe, declared: Headers = ()
) -> Iterator[Chunk]:
    """Yield the records for dicts, plain values and records, with the ``declared`` types if any."""
    records = _row_records(values, recipe)
    while (headers := records.begin_run(CHUNK_ROWS)) is not None:
        contents, keys, times, others, partitions = records.take(CHUNK_ROWS)
        others = None if declared else others
        yield Chunk(contents, keys, times, declared or headers, None, others, partitions)


def chunks_of_stream(values: Iterable[object], recipe: Recipe) -> Iterator[Chunk]:
    """Yield the same without reading ahead: each chunk has one record, and the `Chunk.rest`."""
    records = _row_records(values, recipe)
    while (headers := records.begin_run(CHUNK_ROWS)) is not None:
        contents, keys, times, _, partitions = records.take(1)
        yield Chunk(contents, keys, times, headers, records, None, partitions)


def _row_records(values: Iterable[object], recipe: Recipe) -> RowRecords:
    has_plain_key = len(recipe.key_fields) == 1 and recipe.has_usual_keys(0, "0")
    return RowRecords(
        values,
        record_of=partial(_unchanged_record if recipe.copies_bytes else _record, recipe),
        refuse=partial(_refuse, recipe),
        key_and_time_of=partial(_key_and_time, recipe),
        fields_for=None if recipe.value_serializer else _fields_for,
        hook=ROW,
        has_key=recipe.key is not None,
        key_field=recipe.key_fields[0] if has_plain_key else None,
        time_field=recipe.timestamp,
        telling_fields=_TELLING_FIELDS,
    )


@lru_cache(maxsize=256)
def _fields_for(kind: type) -> Reader | None:
    """Return how the core reads the fields of a row; None for plain values and copied records."""
    if issubclass(kind, Row | Record | Enum | str | int | float):
        return None
    if is_dataclass(kind) and isinstance(names := ROW(kind), tuple):
        return names
    if issubclass(kind, Mapping) or hasattr(kind, "_asdict"):
        return content_of
    # pydantic is slow to refuse the attributes for which `content_of` would ask first.
    return methodcaller("model_dump") if hasattr(kind, "model_dump") else None


def _refuse(recipe: Recipe, index: int, error: BaseException) -> None:
    if isinstance(error, TypeError | ValueError | RecursionError):
        raise refusal(recipe, index, error) from error


def _record(
    recipe: Recipe, index: int, item: object, content: object, json: bytes | None
) -> tuple[bytes | None, bytes | None, int, int, Headers]:
    """Return the value, the key, the time or -1, the partition and the headers of a row's record.

    If the core has read the row's fields, they are the ``content``, and ``json`` is their text.
    """
    try:
        key, moment, partition = None, -1, NO_PARTITION
        own: Headers = []
        kept: dict[Part, bytes | None] = {}
        if is_record := isinstance(item, _COPIED):
            kept, own = kept_parts(item, recipe.schemas, recipe.source_registry)
            if recipe.key is None:
                key = kept["key"] if "key" in kept else _copied_key(recipe, item)
            partition = recipe.places.partition_of(item, key)
            moment, item, content = item.timestamp, item.value, item.value
            if type(item) is bytes and not recipe.reads_values:
                return kept.get("value", item), key, moment, partition, own
        elif json is None:
            content = item
        # A serializer gets the row itself, so only the fields of the key and the time are read.
        is_opaque = type(content) is dict or hasattr(content, "DESCRIPTOR")
        is_kept = recipe.value_serializer and is_opaque and not own
        data: Any = content if is_kept else as_data(content)
        fields = data if isinstance(data, dict) else ()
        recipe.check_fields(fields)
        if not is_record:
            recipe.check_metadata(fields)
        if recipe.key is not None:
            key = recipe.key_among(item, data)
        if recipe.timestamp is not None:
            moment = recipe.time_of(as_data(data[recipe.timestamp]))
        if "value" in kept:
            return kept["value"], key, moment, partition, own
        if recipe.value_serializer and item is not None:
            value = serialized(recipe.value_serializer, item, recipe.topic, "value")
            return value, key, moment, partition, copied_headers(own, data) if own else ()
        if data is None and content is not None and as_data(content, keeps_nan=True) is not None:
            raise ValueError(
                "NaN would be a tombstone, which deletes its key: pass None for that, or leave "
                "the value out"
            )
        value, headers = encoded(data) if json is None else (json, types_header(data))
        return value, key, moment, partition, copied_headers(own, data, headers)
    except (TypeError, ValueError, RecursionError) as error:
        raise refusal(recipe, index, error) from error


def _unchanged_record(
    recipe: Recipe, _index: int, record: Record, _content: None, _json: None
) -> tuple[bytes | None, bytes | None, int, int, Headers]:
    """Return those of `_record`, for a recipe that `copies_bytes`."""
    partition = recipe.places.partition_of(record, key := record.key)
    return record.value, key, record.timestamp, partition, record.headers


def _copied_key(recipe: Recipe, record: Row | Record) -> bytes | None:
    """The keys of a whole topic are bytes only because they need no decoding, not by choice."""
    is_undecoded = recipe.places.source and not isinstance(record, Row)
    return (
        record.key if is_undecoded and not recipe.key_serializer else recipe.encode_key(record.key)
    )


def _key_and_time(
    recipe: Recipe, index: int, item: object, fields: dict[str, Any]
) -> tuple[bytes | None, int]:
    """Return those of `_record`, for a row whose value the core has written."""
    try:
        recipe.check_fields(fields)
        key, name = recipe.key_among(item, fields), recipe.timestamp
        return key, -1 if name is None else recipe.time_of(as_data(fields[name]))
    except (TypeError, ValueError, RecursionError) as error:
        raise refusal(recipe, index, error) from error


def refusal(recipe: Recipe, index: int, error: Exception) -> Exception:
    """Return the error for a row that cannot be written."""
    kind = TypeError if isinstance(error, TypeError) else ValueError
    return kind(f"cannot write the row at index {index} to {recipe.topic}: {error}")
