"""The columns for the keys of records, or for their values."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress
from dataclasses import replace
from functools import reduce
from types import SimpleNamespace
from typing import Any, Literal

from pabal._base.notices import warn
from pabal.rows.arrow_types import pa, pc
from pabal.rows.changes import Headers
from pabal.rows.column_types import (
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
)
from pabal.rows.inference import MOST_DIGITS, type_of, widened_columns
from pabal.rows.json_values import to_json
from pabal.rows.layout import COLUMNS, IS_TEXT
from pabal.rows.protobuf_types import message_fields, message_type
from pabal.rows.python_data import as_data
from pabal.rows.registry_formats import SCHEMA_IDS, Part
from pabal.rows.unwrapping import SCHEMA_START, with_declared_columns
from pabal.tables import ambiguities
from pabal.tables.avro_texts import AvroTexts
from pabal.tables.core_columns import read_json
from pabal.tables.declarations import (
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
from pabal.tables.decoding import RowDecoder
from pabal.tables.json_columns import JsonColumns, json_object, mask_of

Form = Literal["plain", "objects", "deserialized"]
_Result = tuple[dict[str, Any], dict[int, str]]

# The types to try for plain values, after those that had a type already.
_PLAIN_TYPES = {
    NULL: (INTEGER, REAL, BOOLEAN),
    INTEGER: (INTEGER, REAL),
    REAL: (REAL,),
    BOOLEAN: (BOOLEAN,),
}
_OBJECT_START = r"^(\xEF\xBB\xBF)?\s*\{"
_SCHEMA_ID = r"(?s)^\x00\x00.(.[^\x00]|[^\x00].)"  # Most ids are between 1 and 2**24.
_FRAMED = r"(?s)^(\x00([^\x00]...|.[^\x00]..|..[^\x00].|...[^\x00])|\x01.{16})"  # No id is 0.


class PartColumns:
    """One column of plain keys or values, until a record shows that they have fields."""

    def __init__(self, part: Part, decoder: RowDecoder, fields: JsonColumns) -> None:
        self._part: Part = part
        self._decoder = decoder
        self._fields = fields
        self._form: Form = "deserialized" if decoder.has_deserializer(part) else "plain"
        self._plain = TEXT if part == "key" else NULL
        self._of_empty: Columns = {}  # The types of columns for as long as they have no values.
        registry = None if decoder.has_deserializer(part) else decoder.registry
        asked = decoder.fields if part == "value" else set()
        self._avro = None if registry is None else AvroTexts(part, registry, decoder.topic, asked)
        self._unlimited: set[str] = set()  # The columns of decimals without a precision.
        self.most_digits = MOST_DIGITS  # With longer numbers, such a column is text.

    @property
    def is_deserialized(self) -> bool:
        """Whether the records have a schema or a deserializer."""
        return self._form == "deserialized"

    @property
    def types(self) -> Columns:
        """The columns that are known so far."""
        if self._form == "plain" and self._plain != NULL:
            return {self._part: self._plain}
        learned = self._fields.types.items()
        return {n: self._of_empty.get(n, kind) if kind == NULL else kind for n, kind in learned}

    @property
    def knowledge(self) -> object:
        """Changes whenever earlier records would now be read differently."""
        return self._form, self.types, self._avro and self._avro.defaults

    def read(self, batch: Any, headers: Headers) -> _Result:
        """Return the columns of a batch, and why some of its rows are of no use."""
        data = batch[self._part]
        if data.null_count == len(data):
            return {}, {}
        is_json = self._part == "value" and not self._decoder.has_deserializer("value")
        if is_json and COLUMNS in dict(headers) and pc.starts_with(data, SCHEMA_START).true_count:
            data = _with_declared_columns(batch)
            batch = batch.set_column(batch.schema.get_field_index("value"), "value", data)
        if self._form != "deserialized" and self._avro and self._has_schemas(data, headers):
            self._form = "deserialized"
        if self._form == "plain" and self._part == "value" and _has_object(data):
            self._form = "objects"
        if self._form == "plain" and self._part in self._fields.chosen:
            self._form = "deserialized"
        if self._form == "deserialized":
            return self._read_deserialized(batch, headers)
        if self._form == "objects":
            return self._read_objects(
                data, self._declared(batch, headers), declaring_rows(batch, headers)
            )
        return {self._part: self._read_plain(data, headers)}, {}

    def _declared(self, batch: Any, headers: Headers) -> Columns:
        """`pabal.Topic.write` declares a type that JSON shows only for a column without values."""
        declared: Columns = {}
        for own, _ in declarations_in(batch, headers):
            types = frame_columns(own)
            self._unlimited |= unlimited_decimals(own)
            if COLUMNS not in dict(own):
                types = {name: types[name] for name in types if self._may_occur(name, batch)}
                weak = {n: kind for n, kind in types.items() if kind in (BOOLEAN, INTEGER, TEXT)}
                self._of_empty = weak | self._of_empty
                types |= dict.fromkeys(weak, NULL)
            declared = widened_columns(declared, types)
        return declared

    def _may_occur(self, name: str, batch: Any) -> bool:
        """A function of a program may have dropped fields from a value that kept its headers."""
        if name in self._fields.types or self._form != "objects":
            return True
        if not (name.isascii() and name.isprintable()):  # Writers escape it in different ways.
            return True
        values, text = batch[self._part], to_json(name)
        return any(pc.match_substring(some, text).true_count for some in (values[:1], values))

    def _has_schemas(self, data: Any, headers: Headers) -> bool:
        if SCHEMA_IDS[self._part] in dict(headers):
            return True
        marked = data.filter(pc.or_(pc.starts_with(data, "\0"), pc.starts_with(data, "\1")))
        return bool(pc.match_substring_regex(marked, _FRAMED).true_count)

    def _read_objects(
        self, texts: Any, declared: Columns, declaring: dict[Lookalike, Any]
    ) -> _Result:
        columns, reasons = self._fields.read(texts, declared)
        while self._take_decimals_as_text(reasons):
            columns, reasons = self._fields.read(texts, declared)
        columns = {name: columns[name] for name in columns if self._fields.types[name] != NULL}
        learned = {name: one for name, one in columns.items() if self._fields.is_learned(name)}
        misfits = {row: f"does not fit the columns: {why}" for row, why in reasons.items()}
        return columns, mixed_types(learned, declaring) | misfits

    def _learned(self, names: Iterable[str]) -> Columns:
        """Return those of the columns that are read, and whose types the caller has not chosen."""
        fields = self._fields
        return {n: fields.types[n] for n in names if n in fields.types and fields.is_learned(n)}

    def _take_decimals_as_text(self, reasons: dict[int, str]) -> bool:
        """Change one column of decimals without a precision that no decimal type holds, if any."""
        refusals = () if self._decoder.misfits.skips else set(reasons.values())
        for name, kind in self._learned(sorted(self._unlimited)).items():
            if digits := max(inner.precision for inner in kind.nested()):
                is_text = digits > self.most_digits or name in map(self._fields.blamed, refusals)
                ambiguities.log_decimals(self._decoder.topic, name, is_text=is_text)
                if is_text:
                    self._fields.types = self._fields.types | {name: _with(kind, "decimal", TEXT)}
                    return True
        return False

    def _read_deserialized(self, batch: Any, headers: Headers) -> _Result:
        groups = list(self._avro.read(self._with_ids(batch, headers))) if self._avro else []
        rest = reduce(pc.and_not, (group.rows for group in groups), batch[self._part].is_valid())
        texts, failures, shown = self._decode_each(batch, rest)
        for group in groups:
            is_all = not group.rows.false_count
            texts = (
                group.objects if is_all else pc.replace_with_mask(texts, group.rows, group.objects)
            )
            failures |= group.failures
        types: Columns = {}
        declaring: dict[Lookalike, Any] = {}
        # With the 32 bits of a schema's integers, a sum in Polars would wrap around.
        for kind in [*(frame_type(group.type) for group in groups), *shown]:
            types = widened_columns(types, _with(kind, "integer", INTEGER).columns)
        declared = self._declared(batch, headers) if self._part == "value" else {}
        if declared.keys() & types:  # Otherwise the deserializer has made something else of them.
            declaring = declaring_rows(batch, headers)
            types = declared | types | {n: kind for n, kind in declared.items() if kind != NULL}
        for kind, rows in [*((group.type, group.rows) for group in groups), *shown.items()]:
            for field in lookalikes(kind):
                mask = mask_of(rows, len(batch)) if isinstance(rows, list) else rows
                declaring[field] = pc.or_(mask, declaring.get(field, False))
        columns, reasons = self._read_objects(texts, types, declaring)
        ambiguities.log_schema_types(self._decoder.topic, self._learned(types.keys() - declared))
        return columns, reasons | {
            r: f"cannot be deserialized: {why}" for r, why in failures.items()
        }

    def _with_ids(self, batch: Any, headers: Headers) -> Any:
        """Return the keys or values, with the id of the schema in front if a header has it."""
        data = batch[self._part]
        for name, prefix in headers:
            if name == SCHEMA_IDS[self._part]:
                prefixed = pc.binary_replace_slice(batch[self._part], 0, 0, prefix)
                data = pc.if_else(rows_with(batch, (name, prefix)), prefixed, data)
        return data

    def _decode_each(
        self, batch: Any, mask: Any
    ) -> tuple[Any, dict[int, str], dict[Type, list[int]]]:
        """Return the JSON objects of some rows, why others failed, and the rows of each type."""
        if not mask.true_count:
            return pa.nulls(len(batch), pa.large_binary()), {}, {}
        texts: list[bytes | None] = [None] * len(batch)
        failures = {}
        found: dict[tuple[Type, Any], list[int]] = {}
        records = batch.select([self._part, "headers"]).filter(mask).to_pylist()
        for row, fields in zip(pc.indices_nonzero(mask).to_pylist(), records, strict=True):
            fields["headers"] = [(one["key"], one["value"]) for one in fields["headers"]]
            record: Any = SimpleNamespace(**fields)
            try:
                decoded = self._decoder.deserialize(record, self._part)
                descriptor = getattr(decoded, "DESCRIPTOR", None)
                data = as_data(message_fields(decoded, lists_entries=True), keeps_nan=True)
                if data is None:
                    continue
                if self._part == "key" or not isinstance(data, dict):
                    data, descriptor = {self._part: data}, None
                texts[row] = to_json(data).encode()
                found.setdefault((type_of(data), descriptor), []).append(row)
            except (ValueError, TypeError) as error:
                failures[row] = str(error)
        rows_of: dict[Type, list[int]] = {}
        for (shown, descriptor), rows in found.items():
            declared = message_type(descriptor, lists_entries=True) if descriptor else VARIANT
            rows_of.setdefault(_completed(declared, shown), []).extend(rows)
        return pa.array(texts, pa.large_binary()), failures, rows_of

    def _read_plain(self, data: Any, headers: Headers) -> Any:
        if kinds := () if IS_TEXT in headers else _PLAIN_TYPES.get(self._plain, ()):
            start, end, nothing = (pa.scalar(one, data.type) for one in (b'{"v":', b"}", b""))
            objects = pc.binary_join_element_wise(start, data.fill_null(b"null"), end, nothing)
            has_point = pc.match_substring(data, ".").true_count
            for kind in kinds:
                columns, reasons = read_json(objects, {"v": kind})
                is_whole = not reasons and columns["v"].null_count == data.null_count
                if is_whole and not (kind == INTEGER and has_point):
                    self._plain = kind
                    return columns["v"]
        if self._plain != BYTES:
            with suppress(ValueError):
                if not pc.match_substring(data, "\0").true_count:
                    texts, self._plain = data.cast(pa.string()), TEXT
                    return texts
            if self._part == "value" and not pc.match_substring_regex(data, _SCHEMA_ID).false_count:
                warn(
                    "the values seem to be Avro or Protobuf: pass registry=URL to get their fields"
                )
        self._plain = BYTES
        return data.cast(pa.binary())


def _with_declared_columns(batch: Any) -> Any:
    records = zip(batch["value"].to_pylist(), batch["headers"].to_pylist(), strict=True)
    values = [
        with_declared_columns(value, [(header["key"], header["value"]) for header in headers])
        for value, headers in records
    ]
    return pa.array(values, pa.large_binary())


def _with(whole: Type, kind: Kind, new: Type) -> Type:
    """Return a type with ``new`` in the place of each type of a kind."""
    return new if whole.kind == kind else whole.with_members(lambda inner: _with(inner, kind, new))


def _completed(declared: Type, shown: Type) -> Type:
    """Return the type of a message, with what only its values show."""
    if declared == VARIANT:
        return shown
    if declared.kind == "timestamp" and shown == TEXT:
        return replace(declared, storage="ns")
    inner = shown.columns
    fields = (Field(f.name, _completed(f.type, inner.get(f.name, NULL))) for f in declared.fields)
    return replace(declared, fields=tuple(fields))


def _has_object(data: Any) -> bool:
    for text in data.filter(pc.match_substring_regex(data, _OBJECT_START)):
        with suppress(ValueError):
            json_object(text.as_py())
            return True
    return False
