"""Finds a few records that have all columns of a scan, without parsing the values of the others."""

from __future__ import annotations

from collections import defaultdict
from contextlib import closing

from pabal._core import RecordExamples
from pabal.records import Record
from pabal.rows.column_types import ANY, BYTES, NULL, VARIANT, Type, structure_of
from pabal.rows.registry_formats import framed
from pabal.search.declarations import HEADERS, layout_if_valid
from pabal.tables.frame_marks import checksum_in, is_one_frame
from pabal.tables.json_columns import json_object
from pabal.tables.scan import Scan

_OF_A_KIND = 32
_MOST_EXAMPLES = 10_000


def examples_of(scan: Scan) -> list[Record] | None:
    """Return some records of each layout and schema; None unless these fix all columns."""
    if scan.options.get("value_deserializer"):
        return None
    examples: list[Record] = []
    for end in (slice(_OF_A_KIND), slice(-_OF_A_KIND, None)):
        ranges = {partition: span[end] for partition, span in scan.ranges.items()}
        examples += (record for records in scan.within(ranges).lists() for record in records)
    if not all(_declares_all(record, scan) for record in examples):
        return None
    # Keys of bytes are text in a frame, until one is not.
    has_bytes = any(BYTES in layout_if_valid(record).key.values() for record in examples)
    if has_bytes or not is_one_frame(examples, sum(map(len, scan.ranges.values()))):
        picker, examples = RecordExamples(HEADERS, _OF_A_KIND), []
        with closing(scan.lists()) as lists:
            for record in (record for records in lists for record in picker.among(records)):
                if len(examples) == _MOST_EXAMPLES or not _declares_all(record, scan):
                    return None
                examples.append(record)
    return examples if _show_plain_types(examples) else None


def is_fixed(kind: Type) -> bool:
    """Return whether a column has the same type in a frame, whatever its values are."""
    is_open = kind in (NULL, VARIANT, Type("decimal"))
    return not is_open and all(is_fixed(field.type) for field in kind.fields)


def _declares_all(record: Record, scan: Scan) -> bool:
    if record.value is None:
        return True
    if (layout := layout_if_valid(record)).is_complete or checksum_in(record):
        return ANY not in layout.columns.values() and is_fixed(structure_of(layout.columns))
    if not (scan.options.get("registry") and (frame := framed(record, "value"))):
        return False
    _, data, prefix_bytes = frame
    return not data.startswith(b"{", prefix_bytes)  # A JSON Schema allows further fields.


def _show_plain_types(examples: list[Record]) -> bool:
    """A frame does not declare the types that JSON shows, so each such column needs a value."""
    is_known: defaultdict[tuple[bytes, str], bool] = defaultdict(bool)
    for record in examples:
        if record.value and (checksum := checksum_in(record)):
            try:
                row, declared = json_object(record.value), layout_if_valid(record).columns
            except ValueError:
                return False
            for name, value in row.items():
                is_known[checksum, name] |= value is not None or name in declared
    return all(is_known.values())
