"""What the core needs to know about a record to compare its fields by their types."""

import struct
from contextlib import suppress
from dataclasses import replace

from pabal import _core
from pabal._protocol.records import Record
from pabal._rows.column_types import NULL, TEXT, Field, Type, structure_of
from pabal._rows.json_values import from_json, to_json
from pabal._rows.layout import DESCRIBING, Layout, layout_of
from pabal._rows.protobuf_types import message_type
from pabal._rows.registry_formats import SCHEMA_IDS, Decoder, framed
from pabal.tables._search.decoding import RecordDecoder
from pabal.tables._search.known_fields import KnownFields
from pabal.tables._search.terms import VALUE, FilterError, Term, parsed, walk
lazy from pabal._rows.avro_defaults import AvroDefaults

HEADERS = [*DESCRIBING, SCHEMA_IDS["value"]]


def layout_if_valid(record: Record, schema: Type | None = None) -> Layout:
    """Return what a record declares. With a malformed header, its values have to show it."""
    try:
        return layout_of(record.headers, schema)
    except ValueError:
        return layout_of((), schema)


class Declarations:
    """Describes records for the ``terms`` of a condition."""

    def __init__(
        self, terms: list[Term], topic: str, decoder: RecordDecoder | None, is_deserialized: bool
    ) -> None:
        self._is_deserialized = is_deserialized
        self._read = _names(terms, "member")
        self._watched = _names(terms, "if_field")
        self._outer_fields = _outer_fields(terms)
        self._unquoted = _unquoted_fields(terms)
        self._numbers = _compared_numbers(terms)
        self._subject = f"{topic}-value"
        is_needed = self._read or self._watched
        self._decoder = decoder if isinstance(decoder, Decoder) and is_needed else None
        self.known_fields = KnownFields(self._decoder, self._subject)

    def __call__(self, record: Record) -> tuple[Type, _core.AvroJson | None, int]:
        """Return the type of the value, its reader if it is Avro, and the bytes of its id.

        The result holds for all records with the same `HEADERS` and schema.
        """
        schema, avro, id_bytes = None, None, 0
        with suppress(ValueError):  # The sieve counts such records if it needs their values.
            schema, avro, id_bytes = self._of_schema(record)
        layout = layout_if_valid(record, schema)
        self.known_fields.add_type(structure_of(layout.columns))
        # A frame declares every type that JSON spells as a string, except text.
        texts = dict.fromkeys(self._read - self._watched if layout.is_of_frame else (), TEXT)
        return self._pruned(structure_of({**texts, **layout.columns})), avro, id_bytes

    def _of_schema(self, record: Record) -> tuple[Type | None, _core.AvroJson | None, int]:
        decoder, frame = self._decoder, framed(record, "value")
        if not (decoder and frame and (decoded := decoder.decode(record, "value"))):
            return None, None, 0
        if decoded.format == "Protobuf":
            return message_type(getattr(decoded.source, "DESCRIPTOR", None)), None, 0
        if decoded.format != "Avro":
            self.known_fields.add_json_schema(frame[0])
            fields = from_json(decoded.json)
            names = fields if isinstance(fields, dict) else ()
            return structure_of(dict.fromkeys(names, NULL)), None, 0
        schema_id, data, prefix_bytes = frame
        plan = AvroDefaults(decoder.registry, self._subject, self._read).plan(schema_id)
        is_computed = self._is_deserialized and self._outer_fields - plan.type.columns.keys()
        of_rows = self._read & plan.substitute_names() or self._unquoted & plan.unconverted_names()
        if not self._read or is_computed or of_rows or plan.type.kind == "bytes":
            return plan.type, None, 0  # Python decodes the fields that only rows have.
        id_bytes = prefix_bytes if data == record.value else 0  # Else the id is in a header.
        return plan.type, plan.json_of_fields(self._outer_fields), id_bytes

    def _pruned(self, whole: Type) -> Type:
        for name, kind in whole.columns.items():
            scalar = kind.item if kind.kind == "list" else kind
            for number in self._numbers.get(name, ()) if scalar.storage == "halffloat" else ():
                near = struct.unpack("e", struct.pack("e", number))[0]
                if near != number:
                    raise FilterError(
                        f"{name!r} has 16-bit floats, of which none is {number}; write {near}"
                    )
        fields = (
            Field(name, self._pruned(kind), choices=tuple(map(to_json, kind.categories or ())))
            for name, kind in whole.columns.items()
            if name in self._read or name in self._watched or whole.kind == "list"
        )
        return replace(whole, fields=tuple(fields))


def _outer_fields(terms: list[Term]) -> set[str]:
    """Return the fields of the value that the terms read; none if they need it as a whole."""
    document = parsed(VALUE)
    wholes = document, *document._arguments
    readers = [
        term
        for term in terms
        if term != document and any(operand in wholes for operand in term._arguments)
    ]
    are_fields = all(term._function == "member" for term in readers)
    return _names(readers, "member") if are_fields else set()


def _unquoted_fields(terms: list[Term]) -> set[str]:
    """Return the fields that the terms compare with a number or with bytes."""
    found: set[str] = set()
    for term in terms:
        operands = list(term._arguments)
        if term._function == "bytes" or _names(operands, "number"):
            found |= _names(operands, "member")
    return found


def _compared_numbers(terms: list[Term]) -> dict[str, list[float]]:
    """Return for each field the numbers beside it that are within the range of 16-bit floats."""
    found: dict[str, list[float]] = {}
    for term in terms:
        numbers = map(float, _names(list(term._arguments), "number"))
        if small := [number for number in numbers if abs(number) <= 65504]:
            for name in _names(list(walk(term)), "member"):
                found.setdefault(name, []).extend(small)
    return found


def _names(terms: list[Term], *functions: str) -> set[str]:
    values = (term._value for term in terms if term._function in functions)
    return {value if isinstance(value, str) else value.decode() for value in values}
