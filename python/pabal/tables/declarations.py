"""What the headers of a batch of records say about their fields."""

from __future__ import annotations

from contextlib import suppress
from itertools import product
from typing import Any

from pabal._base.notices import warn
from pabal.rows import changes
from pabal.rows.changes import Headers
from pabal.tables.arrow_types import pa, pc
from pabal.tables.core_columns import core_type, nulls
from pabal.tables.field_types import IS_TEXT, PANDAS, TYPES, FieldTypes, of_change_record, widened
from pabal.tables.json_columns import json_object, mask_of

SCHEMA_IDS = {"key": "__key_schema_id", "value": "__value_schema_id"}
_NAMES = (TYPES, PANDAS, changes.COLUMNS, *SCHEMA_IDS.values())


def distinct_headers(batch: Any) -> Headers:
    """Return each header that matters for decoding once."""
    names, values = batch["headers"].flatten().flatten()
    found = []
    for name in (present := _distinct(names)):
        if name in _NAMES:
            own = values if len(present) == 1 else values.filter(pc.equal(names, name))
            found += [(name, value) for value in _distinct(own)]
    return found


def _distinct(column: Any) -> list[Any]:
    runs = pc.run_end_encode(column)  # Cheaper than hashing every value.
    return list(runs.values.unique().drop_null().to_pylist())


def declared_types(headers: Headers) -> FieldTypes:
    """Return the types that `pabal.Topic.write` or a source connector has declared."""
    types: FieldTypes = {}
    for name, text in headers:
        if name == changes.COLUMNS:
            with suppress(ValueError):  # Other producers have headers of this name too.
                named = json_object(text or b"").items()
                types = widened(types, {one: of_change_record(str(kind)) for one, kind in named})
        elif name == TYPES and (name, text) != IS_TEXT:
            try:
                core_type(declared := json_object(text or b""))
                for kind in declared.values():
                    nulls(0, kind)
                types = widened(types, declared)
            except (ValueError, TypeError, LookupError, OverflowError, RecursionError) as error:
                warn(f"an invalid header {TYPES} is ignored: {error}")
    return types


def pandas_notes(headers: Headers) -> dict[str, Any]:
    """Return the index and dtypes of the last pandas frame that was written."""
    with suppress(ValueError):
        notes = json_object(dict(headers).get(PANDAS) or b"")
        return {name: note for name, note in notes.items() if isinstance(note, dict)}
    return {}


def mixed_types(batch: Any, headers: Headers, columns: dict[str, Any]) -> dict[int, str]:
    """Return the rows that only seem to fit: bytes look like text, and durations like numbers."""
    declarations = {text: declared_types([(name, text)]) for name, text in headers}
    reasons = {}
    for (name, column), family in product(columns.items(), ("binary", "duration")):
        texts = [
            one for one, types in declarations.items() if str(types.get(name)).startswith(family)
        ]
        is_of_family = str(column.type).startswith(family)
        if not (texts or is_of_family):
            continue
        values = batch["headers"].flatten().flatten()[1]
        rows = pc.list_parent_indices(batch["headers"]).filter(
            pc.is_in(values, pa.array(texts, values.type))
        )
        differs = pc.not_equal(mask_of(rows.to_pylist(), len(batch)), is_of_family)
        for row in pc.indices_nonzero(pc.and_(differs, column.is_valid())).to_pylist():
            reasons[row] = (
                f"does not fit the columns: only some records declare field '{name}' as {family}; "
                "schema={name: type} chooses its type"
            )
    return reasons
