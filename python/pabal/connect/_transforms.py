"""Transforms: functions that change, drop or multiply the records of a connector."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from pabal.connect._api import ConfigError, Headers, Rejected
from pabal._rows.changes import with_headers, with_types
from pabal._rows.connect_json import has_schema
from pabal._rows.json_values import from_json, to_json
from pabal._rows.layout import KEY, Layout, layout_of
from pabal._rows.type_names import type_for


@dataclass(frozen=True, slots=True)
class ConnectRecord:
    """A record as transforms see it, with the attributes of `pabal.Record`.

    A record of a source has no offset yet, and usually neither a partition nor a timestamp.

    Examples
    --------
    >>> record = ConnectRecord("orders", b'{"cups":2}')
    >>> record.replace(value={**record.json(), "paid": True}).value
    b'{"cups":2,"paid":true}'
    """

    topic: str
    value: bytes | None
    key: bytes | None = None
    headers: Sequence[tuple[str, bytes | None]] = ()
    timestamp: int | None = None
    partition: int | None = None
    offset: int | None = None
    timestamp_type: str | None = None
    leader_epoch: int | None = None

    def json(self) -> Any:
        """Return the parsed value; None for a tombstone. Invalid JSON is `Rejected`."""
        return parsed(self.value, "value")

    def replace(self, **changes: Any) -> ConnectRecord:
        """Return a copy with other attributes. Objects as key or value become JSON.

        The declared types follow a new value: they lose the columns that are gone, and a column
        whose type cannot hold its new value gets another.
        """
        for name in changes.keys() & {"key", "value"}:
            changes[name] = encoded(changes[name])
        if "headers" in changes:
            changes["headers"] = header_list(changes["headers"])
        result = dataclasses.replace(self, **changes)
        if "value" in changes and self.value and result.value:
            with suppress(ValueError):  # Only rows in JSON have columns.
                layout = layout_of(result.headers)
                if layout.columns and layout.columns == layout_of(self.headers).columns:
                    types = _revised(layout, self.value, result.value)
                    headers = with_types(result.headers, layout, types)
                    result = dataclasses.replace(result, headers=headers)
        if "key" in changes and KEY in dict(self.headers):
            result = dataclasses.replace(result, headers=with_headers(result.headers, {KEY: None}))
        return result


def _revised(layout: Layout, old_value: bytes, value: bytes) -> Mapping[str, str]:
    old, new = from_json(old_value), from_json(value)
    if not (isinstance(old, dict) and isinstance(new, dict)) or has_schema(old):
        return layout.type_names
    revised = {}
    for name, kind in layout.type_names.items():
        if name in new:
            is_same = type(new[name]) is type(old.get(name)) and new[name] == old.get(name)
            revised[name] = kind if is_same else type_for(kind, new[name])
        elif name not in old or (layout.is_table and name in layout.key):
            revised[name] = kind
    return revised


Transform = Callable[[ConnectRecord], ConnectRecord | Iterable[ConnectRecord] | None]


def transformed(record: ConnectRecord, transforms: Sequence[Transform]) -> list[ConnectRecord]:
    """Return what remains of a record after all transforms."""
    records = [record]
    for transform in transforms:
        results: list[ConnectRecord] = []
        for result in map(transform, records):
            if result is not None:
                results += result if isinstance(result, Iterable) else [result]
        if not all(isinstance(result, ConnectRecord) for result in results):
            raise ConfigError(
                f"transform {getattr(transform, '__name__', transform)} must return a record, "
                "several or None; change a value with record.replace(value=...)"
            )
        records = results
    return records


def parsed(data: bytes | None, field: str) -> Any:
    """Return a key or value as JSON reads it."""
    try:
        return None if data is None else from_json(data, f"the {field}")
    except ValueError as error:
        raise Rejected(None, str(error).replace("not JSON", "not valid JSON", 1)) from None


def encoded(data: object) -> bytes | None:
    """Return a key or value as it is stored: text as UTF-8, and other objects as JSON."""
    if isinstance(data, str):
        return data.encode()
    if data is None or isinstance(data, bytes):
        return data
    if isinstance(data, bytearray | memoryview):
        return bytes(data)
    return to_json(data).encode()


def header_list(headers: Headers | None) -> list[tuple[str, bytes | None]]:
    """Return headers as consumers return them."""
    pairs = headers.items() if isinstance(headers, Mapping) else headers or ()
    return [(name, encoded(value)) for name, value in pairs]
