"""Says once that a call meant something else in the first release, and how to spell each meaning.

These are log lines, because a warning would fail the strict tests of programs that are right.
"""

from __future__ import annotations

from pabal._base.notices import log_once
from pabal.rows.column_types import Columns


def log_time_keys(topic: str) -> None:
    """For keys that are times of NumPy."""
    log_once(
        f"NumPy times as keys of {topic} are spelled as in a frame, and may get other partitions "
        "than in pabal 0.1: pass datetime objects for that, or str(time) for the old keys"
    )


def log_csv_time_keys(topic: str, name: str) -> None:
    """For keys from a CSV file that are times with a fraction of a second."""
    log_once(
        f"the times in {name!r} as keys of {topic} are spelled as in a frame, and may get other "
        "partitions than in pabal 0.1: write a frame for that, or pass a function such as "
        f"key=lambda row: row[{name!r}] for the old keys"
    )


def log_copy(topic: str, part: str, *, is_as_stored: bool) -> None:
    """For copied rows that show their keys or values in another format than the stored one."""
    form = "they are stored" if is_as_stored else "their deserializer returns them"
    log_once(
        f"{part}s are copied to {topic} as {form}: to copy the stored bytes, read with "
        f'{part}_deserializer="bytes"; to write text and JSON, pass rows.values with keys=rows.keys'
    )


def log_categories(name: object) -> None:
    """For a pandas category whose list is not written."""
    log_once(
        f"column {name!r} loses the order of its categories and the unused ones, since their list "
        "is long: keep them with .cat.as_ordered(), or drop them with .astype(str)"
    )


def log_maps_in_pandas(topic: str, types: Columns) -> None:
    """For the columns of a pandas frame that was written with Arrow's types."""
    for name, kind in types.items():
        if any(inner.storage == "map" for inner in kind.nested()):
            log_once(
                f"the maps in column {name!r} of {topic} are dicts, as by to_arrow().to_pandas("
                'maps_as_pydicts="strict"): for lists of pairs, call to_arrow().to_pandas()'
            )


def log_schema_types(topic: str, types: Columns) -> None:
    """For the columns whose types a schema of Avro or Protobuf decides."""
    for name, kind in types.items():
        if any(inner.storage == "map" or inner.form == "float32" for inner in kind.nested()):
            log_once(
                f"column {name!r} of {topic} has its schema's 32-bit floats or maps: choose with "
                f"schema={{{name!r}: type}} between pyarrow's float32() or map_(), and float64() "
                "or struct() as in pabal 0.1"
            )


def log_decimals(topic: str, name: str, *, is_text: bool) -> None:
    """For a column of decimals without a precision."""
    form = "text, since one is NaN, infinite or too long" if is_text else "decimals"
    log_once(
        f"the numbers in column {name!r} of {topic} have no precision, and are read as {form}: "
        f"choose with schema={{{name!r}: str}} or schema={{{name!r}: pyarrow.decimal128(38, 9)}}"
    )
