"""Finds a few records that have all columns of a scan, without parsing the values of the others."""

from collections import defaultdict
from contextlib import closing

from pabal._core import RecordExamples
from pabal._protocol.records import Record
from pabal._rows.column_types import ANY, NULL, VARIANT, Type, structure_of
from pabal._rows.registry_formats import framed
from pabal.tables._frame_marks import checksum_in
from pabal.tables._reading.json_columns import json_object
from pabal.tables._reading.scan import Scan
from pabal.tables._search.declarations import HEADERS, layout_if_valid

_OF_A_KIND = 32
_MOST_EXAMPLES = 10_000


def examples_of(scan: Scan) -> list[Record] | None:
    """Return records that fix all columns; None if a few cannot."""
    if scan.options.get("value_deserializer"):
        return None
    examples = _of_each_kind(scan)
    return examples if examples and _show_plain_types(examples) else None


def _of_each_kind(scan: Scan) -> list[Record]:
    """Return some records of each layout and schema, and all that have neither, if they are few."""
    picker = RecordExamples(
        HEADERS, lambda record: _OF_A_KIND if _declares_all(record, scan) else _MOST_EXAMPLES
    )
    examples: list[Record] = []
    with closing(scan.lists()) as lists:
        for records in lists:
            examples += picker.among(records)
            if len(examples) >= _MOST_EXAMPLES:
                return []
    return examples


def is_fixed(kind: Type) -> bool:
    """Return whether a column has the same type in a frame, whatever its values are."""
    is_open = kind in (NULL, VARIANT, Type("decimal"))
    return not is_open and all(is_fixed(field.type) for field in kind.fields)


def _declares_all(record: Record, scan: Scan) -> bool:
    if record.value is None:
        return True
    if (layout := layout_if_valid(record)).is_complete or checksum_in(record.headers):
        return ANY not in layout.columns.values() and is_fixed(structure_of(layout.columns))
    if not (scan.options.get("registry") and (frame := framed(record, "value"))):
        return False
    _, data, prefix_bytes = frame
    return not data.startswith(b"{", prefix_bytes)  # A JSON Schema allows further fields.


def _show_plain_types(examples: list[Record]) -> bool:
    """A frame does not declare the types that JSON shows, so each such column needs a value."""
    is_known: defaultdict[tuple[bytes, str], bool] = defaultdict(bool)
    for record in examples:
        if record.value and (checksum := checksum_in(record.headers)):
            try:
                row, declared = json_object(record.value), layout_if_valid(record).columns
            except ValueError:
                return False
            for name, value in row.items():
                is_known[checksum, name] |= value is not None or name in declared
    return all(is_known.values())
