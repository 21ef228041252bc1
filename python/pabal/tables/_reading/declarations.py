"""What the headers of a batch of records say about their fields."""

from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial, reduce
from itertools import product
from typing import Any

from pabal._base.notices import warn
from pabal._rows.arrow_types import field_type, pa, pc
from pabal._rows.changes import UNCHANGED, Headers
from pabal._rows.column_types import NULL, TEXT, Columns, Type, structure_of
from pabal._rows.inference import MOST_DIGITS, USUAL_DIGITS
from pabal._rows.layout import COLUMNS, DESCRIBING, PANDAS, TYPES, Header, layout_of
from pabal._rows.registry_formats import SCHEMA_IDS
from pabal.tables._reading.json_columns import MAX_DEPTH, json_object, mask_of

Lookalike = tuple[tuple[str, ...], str]  # The path of a field, and "binary" or "duration".

_NAMES = (*DESCRIBING, *SCHEMA_IDS.values(), UNCHANGED)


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


def frame_columns(headers: Headers) -> Columns:
    """Return the columns of a frame for those that one record declares."""
    try:
        columns = layout_of(headers).columns.items()
        # The value of a deeper field is refused, with the position of its record.
        return {name: frame_type(kind) if _is_shallow(kind) else NULL for name, kind in columns}
    except ValueError as error:
        warn(f"the declared types of a record are ignored: {error}")
        return {}


def _is_shallow(kind: Type, depth: int = 1) -> bool:
    return depth <= MAX_DEPTH and all(_is_shallow(one.type, depth + 1) for one in kind.fields)


def frame_type(kind: Type) -> Type:
    """Return the type with which a frame starts for a declared one; null if the values decide."""
    if kind.form in ("uuid", "document"):
        return TEXT
    if _is_unlimited(kind):
        return Type("decimal", precision=USUAL_DIGITS)
    return NULL if kind.kind == "json" else kind.with_members(frame_type)


def unlimited_decimals(headers: Headers) -> set[str]:
    """Return the columns that a record declares with decimals of any length, which may be NaN."""
    with suppress(ValueError):
        columns = layout_of(headers).columns.items()
        return {name for name, kind in columns if any(map(_is_unlimited, kind.nested()))}
    return set()


def _is_unlimited(kind: Type) -> bool:
    return kind.kind == "decimal" and not 0 < kind.precision <= MOST_DIGITS


def declarations_in(batch: Any, headers: Headers) -> Iterator[tuple[Headers, Callable[[], Any]]]:
    """Yield the headers with types that occur together, and what finds the rows with them."""
    typed = [header for header in headers if header[0] in (COLUMNS, TYPES)]
    if len(dict(typed)) < 2:
        yield from (([header], partial(rows_with, batch, header)) for header in typed)
        return
    masks: dict[str, list[tuple[Headers, Any]]] = {}
    for name in (COLUMNS, TYPES):
        masks[name] = [([own], rows_with(batch, own)) for own in typed if own[0] == name]
        masks[name].append(([], pc.invert(reduce(pc.or_, (rows for _, rows in masks[name])))))
    for (columns, rows), (types, other_rows) in product(*masks.values()):
        if pc.and_(rows, other_rows).true_count:
            yield [*columns, *types], partial(pc.and_, rows, other_rows)


def rows_with(batch: Any, header: Header) -> Any:
    """Return which rows have a header, as truth values."""
    names, values = batch["headers"].flatten().flatten()
    is_header = pc.and_(pc.equal(names, header[0]), pc.equal(values, header[1]))
    return mask_of(pc.list_parent_indices(batch["headers"]).filter(is_header), len(batch))


def pandas_notes(headers: Headers) -> dict[str, Any]:
    """Return the index and dtypes of the last pandas frame that was written."""
    with suppress(ValueError):
        named = dict(headers)  # Up to format 7, results of programs kept the notes of their input.
        notes = {} if COLUMNS in named else json_object(named.get(PANDAS) or b"")
        return {name: note for name, note in notes.items() if isinstance(note, dict)}
    return {}


def lookalikes(kind: Type, path: tuple[str, ...] = ()) -> Iterator[Lookalike]:
    """Yield the fields with bytes, which look like text, or durations, which look like numbers.

    Examples
    --------
    >>> list(lookalikes(structure_of({"photo": Type("bytes"), "name": TEXT})))
    [(('photo',), 'binary')]
    """
    for field in kind.fields:
        yield from lookalikes(field.type, path if kind.kind == "list" else (*path, field.name))
    if kind.kind in ("bytes", "duration"):
        yield path, "binary" if kind.kind == "bytes" else "duration"


def declaring_rows(batch: Any, headers: Headers) -> dict[Lookalike, Any]:
    """Return which rows declare each of the `lookalikes` in a header, as truth values."""
    masks: dict[Lookalike, Any] = {}
    for own, find_rows in declarations_in(batch, headers):
        for field in lookalikes(structure_of(frame_columns(own))):
            masks[field] = pc.or_(find_rows(), masks.get(field, False))
    return masks


def mixed_types(columns: dict[str, Any], declaring: dict[Lookalike, Any]) -> dict[int, str]:
    """Return the rows that only seem to fit, because they disagree about the `lookalikes`."""
    types = {name: field_type(column.type) for name, column in columns.items()}
    present = [*lookalikes(structure_of(types))]
    reasons = {}
    for field in dict.fromkeys([*present, *declaring]):
        path, family = field
        if (column := columns.get(path[0])) is None:
            continue
        declares = declaring[field] if field in declaring else pa.repeat(False, len(column))
        differing = pc.indices_nonzero(pc.not_equal(declares, field in present))
        for row in _having(column, differing, path[1:]).to_pylist():
            reasons[row] = (
                f"does not fit the columns: only some records declare field '{'.'.join(path)}' "
                f"as {family}; schema={{name: type}} chooses its type"
            )
    return reasons


def _having(column: Any, rows: Any, path: tuple[str, ...]) -> Any:
    """Return those of the rows that have a value at a path, also within lists."""
    rows = rows.filter(column.is_valid().take(rows))
    if not len(rows) or not pa.types.is_nested(column.type):
        return rows
    column = column.take(rows)
    if pa.types.is_struct(column.type):
        if not path or column.type.get_field_index(path[0]) < 0:
            return rows
        return rows.take(_having(column.field(path[0]), pa.array(range(len(rows))), path[1:]))
    if pa.types.is_map(column.type):
        column = column.cast(pa.list_(column.type.field(0)))
    items = column.flatten()
    found = _having(items, pa.array(range(len(items)), pa.int64()), path)
    return rows.take(pc.list_parent_indices(column).take(found))
