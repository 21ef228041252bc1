"""Refuses columns of the type VARIANT, which Arrow shows as structures of their inner encoding."""

import re
from pathlib import Path
from typing import Any

from pabal._base.libraries import library
from pabal._rows.frames import library_of

_EXTENSION = "arrow.parquet.variant"


def check_no_variants(frame: Any, schema: Any) -> None:
    """Raise a `TypeError` for such a column. ``schema`` is that of the frame's record batches."""
    if isinstance(frame, Path):  # Only the text of Parquet's own schema keeps this type.
        layout = str(library("pyarrow.parquet", "pyarrow").read_metadata(frame).schema)
        names = re.findall(r"field_id=\S+ (.*) \(Variant\(\d+\)\) \{", layout)
    elif library_of(type(frame)) == "polars":
        kinds = frame.collect_schema().items()
        names = [name for name, kind in kinds if f"Extension('{_EXTENSION}'" in str(kind)]
    else:
        names = [field.name for field in schema if _has_variant(field)]
    if names:
        raise TypeError(
            f"column {names[0]}: the type VARIANT cannot be written: cast it to JSON, such as by "
            f"{names[0]}::JSON in DuckDB"
        )


def _has_variant(field: Any) -> bool:
    if (field.metadata or {}).get(b"ARROW:extension:name") == _EXTENSION.encode():
        return True
    return any(_has_variant(field.type.field(at)) for at in range(field.type.num_fields))
