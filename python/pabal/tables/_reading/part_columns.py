"""Turns the keys or the values of records into the columns of a frame."""

from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import replace
from functools import reduce
from itertools import chain
from operator import itemgetter
from types import SimpleNamespace
from typing import Any, Literal

from pabal._base.notices import warn
from pabal._client.serializing.object_contents import as_data
from pabal._rows.arrow_types import pa, pc
from pabal._rows.changes import Headers
from pabal._rows.column_types import (
    BOOLEAN,
    BYTES,
    INTEGER,
    NULL,
    REAL,
    TEXT,
    VARIANT,
    Columns,
    Field,
    Kind,
    Type,
    structure_of,
)
from pabal._rows.inference import MOST_DIGITS, type_of, widened, widened_columns
from pabal._rows.json_values import to_json
from pabal._rows.layout import COLUMNS, IS_TEXT
from pabal._rows.protobuf_types import message_fields, message_type
from pabal._rows.registry_formats import SCHEMA_IDS, Part
from pabal._rows.unwrapping import SCHEMA_START, with_declared_columns
from pabal.tables._core_columns import read_json
from pabal.tables._reading.declarations import (
    Lookalike,
    declarations_in,
    declaring_rows,
    frame_columns,
    frame_type,
    lookalikes,
    mixed_types,
    rows_with,
    unlimited_decimals,
)
from pabal.tables._reading.decoding import RowDecoder
from pabal.tables._reading.json_columns import JsonColumns, json_object, mask_of
from pabal.tables._reading.schema_texts import AvroTexts, Texts, protobuf_texts

# How keys or values are read: as one column, as JSON objects, or by a schema or deserializer.
Form = Literal["plain", "objects", "deserialized"]
_Failures = dict[int, str]  # Why a row cannot be read, by its index in the batch.
_Result = tuple[dict[str, Any], _Failures]  # With the Arrow array of each column.

# The types to try for a batch of plain values, by the type of the earlier batches.
_CANDIDATE_TYPES = {
    NULL: (INTEGER, REAL, BOOLEAN),
    INTEGER: (INTEGER, REAL),
    REAL: (REAL,),
    BOOLEAN: (BOOLEAN,),
}
_EVIDENT_TYPES = (BOOLEAN, INTEGER, TEXT)  # A JSON value shows these without a declaration.
_OBJECT_START = r"^(\xEF\xBB\xBF)?\s*\{"
# The registry's framing: a zero byte and an id that is not 0, or a byte 1 and a GUID.
_FRAMED = r"(?s)^(\x00([^\x00]...|.[^\x00]..|..[^\x00].|...[^\x00])|\x01.{16})"
_USUAL_ID = r"(?s)^\x00\x00.(.[^\x00]|[^\x00].)"  # Most ids are between 1 and 2**24.


class PartColumns:
    """Reads one part of the records, their keys or their values, batch by batch.

    The part is one plain column until a record shows that it has fields. Each batch may add columns
    or widen their types; `knowledge` tells the caller when earlier batches are out of date.
    """

    def __init__(self, part: Part, decoder: RowDecoder, fields: JsonColumns) -> None:
        self._part: Part = part
        self._decoder = decoder
        self._fields = fields
        self._form: Form = "deserialized" if decoder.has_deserializer(part) else "plain"
        self._plain_type = TEXT if part == "key" else NULL
        self._fallback_types: Columns = {}  # For the columns that have only nulls so far.
        self._merged: tuple[Columns, Columns, Columns] = {}, {}, {}  # See `types`.
        registry = None if decoder.has_deserializer(part) else decoder.registry
        wanted = decoder.fields if part == "value" else set()
        self._avro = None if registry is None else AvroTexts(part, registry, decoder.topic, wanted)
        self._unlimited_decimals: set[str] = set()  # The columns that declare no precision.
        self.most_digits = MOST_DIGITS  # With longer numbers, such a column is text.

    @property
    def is_deserialized(self) -> bool:
        """Whether the records have a schema or a deserializer."""
        return self._form == "deserialized"

    @property
    def types(self) -> Columns:
        """The columns that are known so far."""
        if self._form == "plain" and self._plain_type != NULL:
            return {self._part: self._plain_type}
        # Callers ask once for each column. Both dicts are replaced when they change.
        learned, fallbacks = self._fields.types, self._fallback_types
        if self._merged[0] is not learned or self._merged[1] is not fallbacks:
            types = {
                name: fallbacks.get(name, NULL) if kind == NULL else kind
                for name, kind in learned.items()
            }
            self._merged = learned, fallbacks, types
        return self._merged[2]

    @property
    def knowledge(self) -> object:
        """A value that changes whenever earlier records would now be read differently."""
        return self._form, self.types, self._avro and self._avro.defaults

    def read(self, batch: Any, headers: Headers) -> _Result:
        """Return the columns of a batch with these distinct headers, and the rows that failed."""
        if batch[self._part].null_count == len(batch):
            return {}, {}
        if self._part == "value" and not self._decoder.has_deserializer("value"):
            batch = _with_declared_columns(batch, headers)
        data = batch[self._part]
        self._form = self._form_for(data, headers)
        if self._form == "deserialized":
            return self._read_deserialized(batch, headers)
        if self._form == "objects":
            declared = self._declared_types(batch, headers)
            return self._read_objects(data, declared, declaring_rows(batch, headers))
        return {self._part: self._read_plain(data, headers)}, {}

    def _form_for(self, data: Any, headers: Headers) -> Form:
        """Return the form that fits this batch and all earlier ones."""
        if self.is_deserialized or (self._avro and self._has_schema_ids(data, headers)):
            return "deserialized"
        if self._part == "value" and self._decoder.value_format:
            return "deserialized"
        if self._form == "objects" or (self._part == "value" and _has_object(data)):
            return "objects"
        has_chosen_type = self._part in self._fields.chosen
        return "deserialized" if has_chosen_type else "plain"

    def _has_schema_ids(self, data: Any, headers: Headers) -> bool:
        if SCHEMA_IDS[self._part] in dict(headers):
            return True
        candidates = data.filter(pc.or_(pc.starts_with(data, "\0"), pc.starts_with(data, "\1")))
        return bool(pc.match_substring_regex(candidates, _FRAMED).true_count)

    def _declared_types(self, batch: Any, headers: Headers) -> Columns:
        """Return the types that the headers declare; NULL where the values are to decide."""
        declarations = []
        for declaration, _ in declarations_in(batch, headers):
            types = frame_columns(declaration)
            self._unlimited_decimals |= unlimited_decimals(declaration)
            if COLUMNS not in dict(declaration):
                types = {name: types[name] for name in self._possible_fields(batch, types)}
                # Topic.write declares an evident type only if the column had nothing but nulls.
                # The values of other records may therefore overrule it.
                evident = {name: kind for name, kind in types.items() if kind in _EVIDENT_TYPES}
                self._fallback_types = evident | self._fallback_types
                types |= dict.fromkeys(evident, NULL)
            declarations.append(types)
        first = batch[self._part].drop_null()[: int(self._form == "objects")]
        return self._fields.combined(declarations, first)

    def _possible_fields(self, batch: Any, declared: Columns) -> list[str]:
        """Leave out the fields that no value has, as after a stream program dropped them."""
        if self._form != "objects" or declared.keys() <= self._fields.types.keys():
            return list(declared)
        values, first = batch[self._part], {}
        with suppress(ValueError):  # The first value usually saves the search.
            first = json_object(values[0].as_py() or b"")
        return [
            name
            for name in declared
            if name in self._fields.types
            or name in first
            or not (name.isascii() and name.isprintable())  # Writers escape it in different ways.
            or pc.match_substring(values, to_json(name)).true_count
        ]

    def _read_objects(
        self, texts: Any, declared: Columns, declaring: dict[Lookalike, Any]
    ) -> _Result:
        """Parse JSON objects. ``declaring`` has the rows that declare bytes or durations."""
        columns, failures = self._fields.read(texts, declared)
        while self._turn_decimals_into_text(failures):
            columns, failures = self._fields.read(texts, declared)
        columns = {name: columns[name] for name in columns if self._fields.types[name] != NULL}
        learned = {name: columns[name] for name in self._learned_types(columns)}
        misfits = {row: f"does not fit the columns: {why}" for row, why in failures.items()}
        return columns, mixed_types(learned, declaring) | misfits

    def _learned_types(self, names: Iterable[str]) -> Columns:
        """Return the types of these columns that the records have decided, and not the caller."""
        types, is_learned = self._fields.types, self._fields.is_learned
        return {name: types[name] for name in names if name in types and is_learned(name)}

    def _turn_decimals_into_text(self, failures: _Failures) -> bool:
        """Make text of one column whose decimals are too long or NaN; False if there is none."""
        reasons = () if self._decoder.misfits.skips else set(failures.values())
        for name, kind in self._learned_types(sorted(self._unlimited_decimals)).items():
            digits = max(inner.precision for inner in kind.nested())
            if not digits:
                continue  # It is text already.
            is_text = digits > self.most_digits or name in map(self._fields.blamed, reasons)
            if is_text:
                self._fields.types = self._fields.types | {name: _replaced(kind, "decimal", TEXT)}
                return True
        return False

    def _read_deserialized(self, batch: Any, headers: Headers) -> _Result:
        """Turn the records into JSON objects, and read those with the types of their schemas."""
        # The core decodes whole groups, one for each schema. The other rows go one by one.
        groups: list[Texts] = []
        present = batch[self._part].is_valid()
        if self._avro:
            data = self._with_schema_ids(batch, headers)
            groups += self._avro.read(data)
            groups += protobuf_texts(data, _without(present, groups), self._part, self._decoder)
        texts, failures, rows_by_type = self._deserialize_rows(batch, _without(present, groups))
        for group in groups:
            if group.rows.false_count:
                texts = pc.replace_with_mask(texts, group.rows, group.objects)
            else:
                texts = group.objects
            failures |= group.failures

        types: Columns = {}
        for kind in [*(frame_type(group.type) for group in groups), *rows_by_type]:
            # With the 32 bits of a schema's integers, a sum in Polars would wrap around.
            types = widened_columns(types, _replaced(kind, "integer", INTEGER).columns)
        declared = self._declared_types(batch, headers) if self._part == "value" else {}
        declaring: dict[Lookalike, Any] = {}
        # The headers do not apply if a deserializer has returned entirely different fields.
        if declared.keys() & types:
            declaring = declaring_rows(batch, headers)
            binding = {name: kind for name, kind in declared.items() if kind != NULL}
            types = declared | types | binding  # In the declared order.
        for kind, rows in [*((group.type, group.rows) for group in groups), *rows_by_type.items()]:
            for field in lookalikes(kind):
                mask = mask_of(rows, len(batch)) if isinstance(rows, list) else rows
                declaring[field] = pc.or_(mask, declaring.get(field, False))

        columns, misfits = self._read_objects(texts, types, declaring)
        unreadable = {row: f"cannot be deserialized: {why}" for row, why in failures.items()}
        return columns, misfits | unreadable

    def _with_schema_ids(self, batch: Any, headers: Headers) -> Any:
        """Return the keys or values, with the id of the schema in front if a header has it."""
        data = batch[self._part]
        for name, prefix in headers:
            if name == SCHEMA_IDS[self._part]:
                prefixed = pc.binary_replace_slice(batch[self._part], 0, 0, prefix)
                data = pc.if_else(rows_with(batch, (name, prefix)), prefixed, data)
        return data

    def _deserialize_rows(
        self, batch: Any, mask: Any
    ) -> tuple[Any, _Failures, dict[Type, list[int]]]:
        """Return the rows of ``mask`` as JSON, those that failed, and the rows of each type."""
        if not mask.true_count:
            return pa.nulls(len(batch), pa.large_binary()), {}, {}
        texts: list[bytes | None] = [None] * len(batch)
        failures = {}
        rows_by_type: dict[Type, list[int]] = {}
        messages: dict[Any, dict[int, Any]] = {}  # By their descriptors and rows.
        part, deserialize = self._part, self._decoder.deserialize
        for row, record in _records(batch, part, mask):
            try:
                decoded = deserialize(record, part)
                descriptor = getattr(decoded, "DESCRIPTOR", None)
                data = message_fields(decoded, lists_entries=True)
                if descriptor is None and (data := as_data(data, keeps_nan=True)) is None:
                    continue
                if part == "key" or not isinstance(data, dict):
                    data = {part: data}
                texts[row] = to_json(data).encode()
                if descriptor:
                    messages.setdefault(descriptor, {})[row] = data
                else:
                    rows_by_type.setdefault(type_of(data), []).append(row)
            except (ValueError, TypeError) as error:
                failures[row] = str(error)
        for descriptor, rows in messages.items():
            declared = message_type(descriptor, lists_entries=True)
            if part == "key" or declared.kind != "structure":
                declared = structure_of({part: declared})
            rows_by_type.setdefault(_completed(declared, rows.values()), []).extend(rows)
        return pa.array(texts, pa.large_binary()), failures, rows_by_type

    def _read_plain(self, data: Any, headers: Headers) -> Any:
        """Return numbers or booleans if all values so far are such; otherwise text or bytes."""
        candidates = () if IS_TEXT in headers else _CANDIDATE_TYPES.get(self._plain_type, ())
        if candidates and (parsed := _parse_scalars(data, candidates)):
            self._plain_type, column = parsed
            return column
        if self._plain_type != BYTES:
            with suppress(ValueError):  # It is not UTF-8.
                if not pc.match_substring(data, "\0").true_count:
                    texts = data.cast(pa.string())
                    self._plain_type = TEXT
                    return texts
            if self._part == "value" and not pc.match_substring_regex(data, _USUAL_ID).false_count:
                warn(
                    "the values seem to be Avro or Protobuf: pass registry=URL to get their fields"
                )
        self._plain_type = BYTES
        return data.cast(pa.binary())


def _parse_scalars(data: Any, candidates: Iterable[Type]) -> tuple[Type, Any] | None:
    """Return the first type that fits all values, with their column."""
    # The core parses only objects, so each value becomes a field.
    start, end, separator = (pa.scalar(text, data.type) for text in (b'{"v":', b"}", b""))
    objects = pc.binary_join_element_wise(start, data.fill_null(b"null"), end, separator)
    has_point = pc.match_substring(data, ".").true_count
    for kind in candidates:
        if kind == INTEGER and has_point:
            continue
        columns, failures = read_json(objects, {"v": kind})
        if not failures and columns["v"].null_count == data.null_count:
            return kind, columns["v"]
    return None


def _without(rows: Any, groups: list[Texts]) -> Any:
    return reduce(pc.and_not, (group.rows for group in groups), rows)


def _records(batch: Any, part: Part, mask: Any) -> Iterator[tuple[int, Any]]:
    """Yield the index of each row of ``mask``, and a record that is valid until the next one."""
    data, headers = batch[part].filter(mask), batch["headers"].filter(mask)
    has_headers = len(pc.list_flatten(headers))
    pairs = map(_header_pairs, headers.to_pylist()) if has_headers else [()] * len(data)
    record, rows = SimpleNamespace(), pc.indices_nonzero(mask).to_pylist()
    for row, content, record.headers in zip(rows, data.to_pylist(), pairs, strict=True):
        setattr(record, part, content)
        yield row, record


def _header_pairs(headers: list[dict[str, Any]]) -> Headers:
    return [(header["key"], header["value"]) for header in headers]


def _with_declared_columns(batch: Any, headers: Headers) -> Any:
    """Return the batch with the declared columns copied out of JsonConverter's envelopes."""
    if COLUMNS not in dict(headers) or not pc.starts_with(batch["value"], SCHEMA_START).true_count:
        return batch
    records = zip(batch["value"].to_pylist(), batch["headers"].to_pylist(), strict=True)
    values = [with_declared_columns(value, _header_pairs(own)) for value, own in records]
    index = batch.schema.get_field_index("value")
    return batch.set_column(index, "value", pa.array(values, pa.large_binary()))


def _replaced(outer: Type, old: Kind, new: Type) -> Type:
    """Return a type in which ``new`` replaces each type of the kind ``old``, at any depth."""
    if outer.kind == old:
        return new
    return outer.with_members(lambda inner: _replaced(inner, old, new))


def _completed(declared: Type, values: Iterable[Any]) -> Type:
    """Return a Protobuf message's type, with that of its values where its schema allows any."""
    if declared == VARIANT:
        return reduce(widened, map(type_of, values), NULL)
    if declared.kind == "timestamp" and str in map(type, values):
        return replace(declared, storage="ns")  # A datetime cannot hold nanoseconds.
    present = [value for value in values if value] if declared.fields else []
    if declared.kind == "list":
        return declared.with_members(lambda item: _completed(item, chain.from_iterable(present)))
    fields = (
        Field(field.name, _completed(field.type, map(itemgetter(field.name), present)))
        for field in declared.fields
    )
    return replace(declared, fields=tuple(fields))


def _has_object(data: Any) -> bool:
    for text in data.filter(pc.match_substring_regex(data, _OBJECT_START)):
        with suppress(ValueError):
            json_object(text.as_py())
            return True
    return False
