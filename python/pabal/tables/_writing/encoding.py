"""Turns Python's values into the keys and values of records."""

from typing import Any

from pabal._rows.changes import Headers
from pabal._rows.inference import shows_type, type_of
from pabal._rows.json_values import to_json, to_text
from pabal._rows.layout import IS_TEXT, Layout
from pabal.tables._reading.decoding import parsed

__all__ = ["encoded", "types_header"]


def encoded(data: Any) -> tuple[bytes | None, Headers]:
    """Return the value of a record for the result of `as_data`, and the header that it needs."""
    if isinstance(data, dict):
        return to_json(data).encode(), types_header(data)
    if isinstance(data, str):
        return data.encode(), [] if isinstance(parsed(data), str | dict | list) else [IS_TEXT]
    if isinstance(data, bytes | bytearray | memoryview):
        return bytes(data), []
    return None if data is None else to_text(data).encode(), []


def types_header(row: dict[Any, Any]) -> Headers:
    """Return the header with the types that the JSON of a row hides, if there are any."""
    hidden = {name: item for name, item in row.items() if not shows_type(item)}
    return Layout(type_of(hidden).columns).headers() if hidden else []
