"""Which columns a record has, what its key holds, and what identifies its row.

Frames, filters, programs and sinks all learn this from `layout_of`.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property, lru_cache
from typing import Any, Final

from pabal import _core
from pabal._rows.arrow_names import spelling_of, type_spelled
from pabal._rows.column_types import NULL, TEXT, Columns, Type, structure_of
from pabal._rows.json_values import from_json, to_json

# The names of the headers. cpp/streams/change_records.cc writes them for the results of programs.
COLUMNS: Final = "columns"  # A JSON object of all columns, each with its `Type.name`.
TYPES: Final = "pabal.types"  # The types of some columns, in all detail; see `arrow_names`.
FRAME: Final = "pabal.frame"  # See `Layout.is_of_frame`, and tables/frame_marks.py.
PANDAS: Final = "pabal.pandas"  # The index and the dtypes of a pandas frame.
KEY: Final = "pabal.key"  # A JSON object of the key's fields, with null for a type as in the row.
KEY_COLUMNS: Final = "key_columns"  # A JSON array of the columns that the key of a table holds.
ROW_KEY: Final = "row_key"  # A JSON array of the columns that identify a row, if the key does not.
DESCRIBING: Final = frozenset(_core.LAYOUT_HEADERS)  # All of these.
IS_TEXT: Final = (TYPES, b'"string"')  # Of a plain text that would be taken for a number.

MAX_COLUMNS: Final = 1000  # Of a file, or of rows whose columns are found by reading them.

Header = tuple[str, bytes | None]


@dataclass(frozen=True)
class Layout:
    """What a record declares about its row. The values of other columns show their types."""

    columns: Mapping[str, Type] = field(default_factory=Columns)
    key: Mapping[str, Type] = field(default_factory=Columns)  # In order; null for an unknown type.
    # The columns that identify a row: none if each row stands for itself, None if the key does.
    row_key: tuple[str, ...] | None = None
    is_complete: bool = False  # The row has no other columns.
    is_table: bool = False  # A program has written the row as the only one with its key.
    is_of_frame: bool = False  # The rows that were written with it have the same fields and types.

    @cached_property
    def type_names(self) -> Mapping[str, str]:
        """The `Type.name` of each column whose type is known."""
        return {name: kind.name for name, kind in self.columns.items() if kind != NULL}

    @property
    def listed(self) -> Mapping[str, str]:
        """The `type_names` if the row has no other columns, and otherwise nothing."""
        return self.type_names if self.is_complete else {}

    def headers(self) -> list[Header]:
        """Return the headers from which `layout_of` reads this layout.

        Examples
        --------
        >>> Layout({"day": Type("date")}, key={"shop": NULL}).headers()
        [('pabal.types', b'{"day":"date32[day]"}'), ('pabal.key', b'{"shop":null}')]
        """
        detailed = {
            name: kind
            for name, kind in self.columns.items()
            if not self.is_complete or kind not in (NULL, _core.type_named(kind.name))
        }
        key = {name: None if kind == NULL else kind.name for name, kind in self.key.items()}
        values = {
            COLUMNS: self.type_names if self.is_complete else None,
            TYPES: spelling_of(structure_of(detailed)) or None,
            KEY: key or None,
            KEY_COLUMNS: list(key) if self.is_table else None,
            ROW_KEY: self.row_key,
        }
        headers: list[Header] = [
            (name, to_json(value).encode()) for name, value in values.items() if value is not None
        ]
        return [*headers, (FRAME, b"")] if self.is_of_frame else headers


def layout_of(
    headers: Iterable[Header] | dict[str, bytes | None], schema: Type | None = None
) -> Layout:
    """Return the layout of a record, or raise a `ValueError` if a header is malformed.

    ``schema`` is the type of a value in Avro, or in JsonConverter's envelope.

    Examples
    --------
    >>> layout = layout_of([("columns", b'{"day":"date"}'), ("key_columns", b'["day"]')])
    >>> layout.is_table, str(layout.key["day"])
    (True, 'date')
    """
    layout = _declared(*map(dict(headers).get, DESCRIBING))
    if schema is None or schema.kind != "structure" or layout.is_complete:
        return layout
    return replace(layout, columns=schema.columns, is_complete=True)


@lru_cache(maxsize=256)
def _declared(*values: bytes | None) -> Layout:
    describing = zip(DESCRIBING, values, strict=True)
    headers = dict(header for header in describing if header[1] is not None and header != IS_TEXT)
    columns = _types_in(headers, TYPES)
    listed = headers.get(COLUMNS) or b""
    if is_complete := listed.startswith(b"{"):  # Other producers have headers of this name too.
        names = from_json(listed, f"the header {COLUMNS}")
        columns = {name: _refined(kind, columns.get(name, NULL)) for name, kind in names.items()}
    of_key, key_columns = _types_in(headers, KEY), names_in(headers, KEY_COLUMNS)
    key = {
        name: columns.get(name, NULL) if of_key.get(name, NULL) == NULL else of_key[name]
        for name in key_columns or of_key
    }
    # A table's key identifies its rows, so its header ROW_KEY can only be that of its input.
    has_row_key = ROW_KEY in headers and not key_columns
    row_key = tuple(names_in(headers, ROW_KEY)) if has_row_key else None
    return Layout(columns, key, row_key, is_complete, bool(key_columns), FRAME in headers)


def _refined(name: object, detailed: Type) -> Type:
    """The header COLUMNS wins: up to format 7, results kept the header TYPES of their input."""
    if detailed != NULL and detailed.name == name:
        return detailed
    return _core.type_named(str(name)) or TEXT


def _types_in(headers: Mapping[str, bytes | None], header: str) -> Columns:
    try:
        spelled: Any = from_json(headers.get(header) or b"{}", "it")
        if not isinstance(spelled, dict):
            raise ValueError("it is not a JSON object")
        return type_spelled(spelled).columns
    except (ValueError, RecursionError) as error:
        raise ValueError(f"invalid header {header}: {error}") from None


def names_in(headers: Mapping[str, bytes | None], header: str) -> list[str]:
    """Return the columns that a header such as KEY_COLUMNS lists."""
    if not (value := headers.get(header)):
        return []
    names = from_json(value, f"the header {header}")
    if not (isinstance(names, list) and all(isinstance(name, str) for name in names)):
        raise ValueError(f"the header {header} is not a JSON array of names")
    return names
