"""The columns for the keys of records, or for their values."""

from __future__ import annotations

from contextlib import suppress
from types import SimpleNamespace
from typing import Any, Literal

from pabal._base.notices import warn
from pabal.rows.arrow_types import pa, pc
from pabal.rows.changes import Headers
from pabal.rows.column_types import BOOLEAN, BYTES, INTEGER, NULL, REAL, TEXT, Columns
from pabal.rows.inference import type_of, widened_columns
from pabal.rows.json_values import to_json
from pabal.rows.layout import IS_TEXT
from pabal.search.decoding import Part
from pabal.tables.core_columns import read_json
from pabal.tables.declarations import (
    SCHEMA_IDS,
    Lookalike,
    declared_types,
    declaring_rows,
    lookalikes,
    mixed_types,
)
from pabal.tables.decoding import RowDecoder
from pabal.tables.encoding import as_data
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

    @property
    def types(self) -> Columns:
        """The columns that are known so far."""
        is_plain = self._form == "plain" and self._plain != NULL
        return {self._part: self._plain} if is_plain else self._fields.types

    @property
    def knowledge(self) -> object:
        """Changes whenever earlier records would now be read differently."""
        return self._form, self.types

    def read(self, batch: Any, headers: Headers) -> _Result:
        """Return the columns of a batch, and why some of its rows are of no use."""
        data = batch[self._part]
        if data.null_count == len(data):
            return {}, {}
        if self._decoder.has_registry and self._has_schemas(data, headers):
            self._form = "deserialized"
        if self._form == "plain" and self._part == "value" and _has_object(data):
            self._form = "objects"
        if self._form == "plain" and self._part in self._fields.chosen:
            self._form = "deserialized"
        if self._form == "deserialized":
            return self._read_deserialized(batch, headers)
        if self._form == "objects":
            return self._read_objects(
                data, declared_types(batch, headers), declaring_rows(batch, headers)
            )
        return {self._part: self._read_plain(data, headers)}, {}

    def _has_schemas(self, data: Any, headers: Headers) -> bool:
        if SCHEMA_IDS[self._part] in dict(headers):
            return True
        marked = data.filter(pc.or_(pc.starts_with(data, "\0"), pc.starts_with(data, "\1")))
        return bool(pc.match_substring_regex(marked, _FRAMED).true_count)

    def _read_objects(
        self, texts: Any, declared: Columns, declaring: dict[Lookalike, Any]
    ) -> _Result:
        columns, reasons = self._fields.read(texts, declared)
        learned = {name: one for name, one in columns.items() if self._fields.is_learned(name)}
        misfits = {row: f"does not fit the columns: {why}" for row, why in reasons.items()}
        return columns, mixed_types(learned, declaring) | misfits

    def _read_deserialized(self, batch: Any, headers: Headers) -> _Result:
        declared = declared_types(batch, headers) if self._part == "value" else {}
        inferred: Columns = {}
        texts: list[bytes | None] = [None] * len(batch)
        failures = {}
        decoded_as: dict[Lookalike, list[int]] = {}
        for row, fields in enumerate(batch.select([self._part, "headers"]).to_pylist()):
            fields["headers"] = [(one["key"], one["value"]) for one in fields["headers"]]
            record: Any = SimpleNamespace(**fields)
            try:
                decoded = self._decoder.decode(record, self._part)
                if (data := as_data(decoded, keeps_nan=True)) is None:
                    continue
                if self._part == "key" or not isinstance(data, dict):
                    data, declared = {self._part: data}, {}
                texts[row] = to_json(data).encode()
                inferred = widened_columns(inferred, (kind := type_of(data)).columns)
                for field in lookalikes(kind):
                    decoded_as.setdefault(field, []).append(row)
            except (ValueError, TypeError) as error:
                failures[row] = f"cannot be deserialized: {error}"
        declaring = {field: mask_of(rows, len(batch)) for field, rows in decoded_as.items()}
        for field, mask in (declaring_rows(batch, headers) if declared else {}).items():
            declaring[field] = pc.or_(mask, declaring.get(field, False))
        columns, reasons = self._read_objects(
            pa.array(texts, pa.large_binary()), inferred | declared, declaring
        )
        return columns, reasons | failures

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


def _has_object(data: Any) -> bool:
    for text in data.filter(pc.match_substring_regex(data, _OBJECT_START)):
        with suppress(ValueError):
            json_object(text.as_py())
            return True
    return False
