"""Infers the type of a topic's rows from some of its records, for readers that need it ahead."""

from collections.abc import Iterable
from contextlib import suppress
from typing import NamedTuple

from pabal._rows.changes import OPERATION, Message
from pabal._rows.column_types import BYTES, NULL, TEXT, VARIANT, Columns, Type, structure_of
from pabal._rows.inference import PLAIN, USUAL_DIGITS, type_of, widened, widened_columns
from pabal._rows.json_values import from_json
from pabal._rows.layout import IS_TEXT, MAX_COLUMNS, Layout, layout_of

# A structure with more fields has data as their names, such as ids. It is kept as JSON.
_MOST_FIELDS = 100
_MOST_LEVELS = 16  # So is a value that is nested more deeply.


class SampledRows(NamedTuple):
    """What the records of a sample have in common."""

    type: Type  # A structure, or the type of plain values; null if no record has a value.
    key: tuple[str, ...] = ()  # The columns that all keys hold.


def sampled_rows(messages: Iterable[Message]) -> SampledRows:
    """Return the columns that the records declare or show.

    Examples
    --------
    >>> print(sampled_rows([(None, b'{"n":1}', ()), (None, b'{"n":2.5,"ok":true}', ())]).type)
    {n: float, ok: bool}
    """
    declared, shown, plain = Columns(), Columns(), NULL
    keys: set[tuple[str, ...]] = set()
    outlines: set[object] = set()
    latest = None
    for key, value, headers in messages:
        if value is None:
            continue
        row: object = value
        with suppress(ValueError, RecursionError):  # Such a record fails when it is read.
            row = from_json(value)
            if isinstance(row, dict):
                if (layout := layout_of(headers)) is not latest:
                    declared, latest = widened_columns(declared, _declared(layout)), layout
                if key is not None:
                    is_change = key.startswith(b"{") and OPERATION in dict(headers)
                    keys.add(tuple(from_json(key) if is_change else layout.key))
                row |= dict.fromkeys(row.keys() & layout.type_names.keys())
                if (outline := _outline(row)) not in outlines:
                    outlines.add(outline)
                    shown = widened_columns(shown, type_of(row).columns)
                    shown = {name: _bounded(kind) for name, kind in shown.items()}
        if not isinstance(row, dict):
            kind = _plain_type(value, value if IS_TEXT in headers else row)
            plain = widened(plain, kind, lambda *both: BYTES if BYTES in both else TEXT)
        elif len(shown) > max(MAX_COLUMNS, 2 * len(row)):
            raise ValueError(f"its records have more than {MAX_COLUMNS} different fields")
    columns = {name: _chosen(declared.get(name, NULL), kind) for name, kind in shown.items()}
    names = keys.pop() if len(keys) == 1 else ()
    return SampledRows(structure_of(columns), names) if columns else SampledRows(plain)


def _outline(value: object) -> object:
    """Return what is equal in JSON values of one type. That is cheaper than finding the type."""
    if isinstance(value, dict):
        return *value, *map(_outline, value.values())
    if isinstance(value, list):
        return frozenset(map(_outline, value))
    return value if isinstance(value, int) and value.bit_length() > 63 else type(value)


def _declared(layout: Layout) -> Columns:
    """A dict declares the scale of its own decimals, which the next one may exceed."""

    def of_any_scale(kind: Type) -> Type:
        is_open = kind.precision >= USUAL_DIGITS and not layout.is_of_frame
        return Type("decimal") if is_open else kind.with_members(of_any_scale)

    return {name: of_any_scale(kind) for name, kind in layout.columns.items()}


def _chosen(declared: Type, shown: Type) -> Type:
    """A plain type is declared for a column without values, so it yields to those of others."""
    return widened(shown, declared) if declared in PLAIN.values() else widened(declared, shown)


def _bounded(kind: Type, level: int = 0) -> Type:
    if len(kind.fields) > _MOST_FIELDS or level == _MOST_LEVELS:
        return VARIANT
    return kind.with_members(lambda member: _bounded(member, level + 1))


def _plain_type(data: bytes, parsed: object) -> Type:
    if isinstance(parsed, int | float) and (kind := type_of(parsed)) in PLAIN.values():
        return kind
    return TEXT if 0 not in data and data.decode(errors="ignore").encode() == data else BYTES
