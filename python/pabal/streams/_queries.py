"""Reads a table by key or as a whole, from whatever has its partitions."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from contextlib import suppress
from typing import Any, NamedTuple, Protocol, TypeVar
from uuid import UUID

from pabal import _core
from pabal._base.arguments import text, whole
from pabal._client.producing.partitioners import partition_for
from pabal._client.serializing.key_bytes import key_bytes, key_data
from pabal._keys.values import parsed_key
from pabal._rows.column_types import Field, Schema, Type
from pabal._rows.row_types import column_type, untyped
from pabal.streams._building.stored_keys import as_texts

__all__ = ["TableView"]

T = TypeVar("T")
Row = dict[str, Any]
# The encoded keys of some rows in their order, and the rows; see cpp/bindings/streams/table_page.h.
Page = tuple[list[bytes], "_core.Frame"]

PAGE_ROWS = 10_000


class TableLayout(NamedTuple):
    """Where a table is in a plan, and what its rows look like."""

    name: str
    store: int
    part: int
    partitions: int
    has_default_hash: bool  # Each key is in the partition that Kafka's default hash gives it.
    key: Schema  # Empty if it is the key of a record.
    page: Schema
    values: list[str]  # The names of the columns that are not part of the key.
    keeps_digits: bool = False  # Decimals in keys are compared as texts.


class ReadPage(Protocol):
    """Returns the row of ``key``, or with a ``limit`` the rows from ``key`` on."""

    def __call__(
        self, table: TableLayout, partition: int, key: bytes, limit: int | None, /
    ) -> Page: ...


def tables_of(layout: _core.Layout) -> dict[str, TableLayout]:
    """Return the tables that can be queried, by name."""
    plan = layout.plan
    nodes, parts, topics = plan.nodes, plan.parts, plan.topics
    tables = {}
    for index, store in enumerate(plan.stores):
        if not store.is_queryable:
            continue
        node = nodes[store.step]
        keys = {field.name for field in node.shape.key}
        inputs = [topics[topic] for topic in parts[node.part].topics]
        tables[store.name] = TableLayout(
            store.name,
            index,
            node.part,
            layout.tasks[node.part],
            all(topic.kind == "repartition" or topic.needs_default_hash for topic in inputs),
            *_core.table_schemas(plan, index),
            [field.name for field in node.shape.schema if field.name not in keys],
            node.shape.keeps_digits,
        )
    return tables


def find_table(tables: dict[str, TableLayout], name: str) -> TableLayout:
    """Return one of `tables_of`, or raise a `ValueError` that lists them."""
    if text(name, "name") not in tables:
        known = f"its tables are {', '.join(tables)}" if tables else 'name one with .table("name")'
        raise ValueError(f"the program has no table {name!r}; {known}")
    return tables[name]


class TableView:
    """The committed rows of a table, like a read-only dict from keys to rows.

    A key is a value such as a text or a time, or a tuple or dict for several columns; bytes are
    taken as the key of a record. A row is a dict without the columns of the key.

    Examples
    --------
    >>> import pabal
    >>> shop = pabal.Streams("shop")
    >>> _ = shop.table("prices", float)
    >>> _ = producer.send("prices", b"2.5", key=b"tea").result()
    >>> with shop.start(cluster) as running:
    ...     running.wait_until_caught_up()
    ...     prices = running.table("prices")
    ...     prices["tea"], "mate" in prices, prices.scan().to_pylist()
    ({'value': 2.5}, False, [{'key': 'tea', 'value': 2.5}])
    """

    # Python would otherwise iterate by asking for the keys 0, 1, 2...
    __iter__ = None

    def __init__(self, table: TableLayout, read: ReadPage) -> None:
        self._table = table
        self._read = read

    def __getitem__(self, key: object) -> Row:
        row = self.get(key)
        if row is None:
            raise KeyError(key)
        return row

    def __contains__(self, key: object) -> bool:
        return self.get(key) is not None

    def get(self, key: object, default: T | None = None) -> Row | T | None:
        """Return the row of a key, or ``default`` if there is none."""
        for spelling in self._spellings(key):
            if (found := self._find(spelling)) is not None:
                row = found.to_pylist()[0]
                return {name: row[name] for name in self._table.values}
        return default

    def scan(self, limit: int | None = None) -> _core.Frame:
        """Return all rows, or at most ``limit``, with the columns of their keys.

        Polars, pandas, pyarrow and DuckDB read the result as Arrow data, and ``to_pylist()`` gives
        dicts. The rows are read in pages while the program runs, so they are not from one commit.
        """
        most = sys.maxsize if limit is None else whole(limit, "limit", 1)
        return _core.Frame.concatenate(list(self._pages(most)))

    def __repr__(self) -> str:
        columns = ", ".join(f"{field.name}: {field.type}" for field in self._table.page)
        return f"<table {self._table.name}: {columns}>"

    def _pages(self, most: int) -> Iterator[_core.Frame]:
        for partition in range(self._table.partitions):
            start = b""
            while most > 0:
                limit = min(most, PAGE_ROWS)
                keys, rows = self._read(self._table, partition, start, limit)
                yield rows
                most -= len(keys)
                if len(keys) < limit:
                    break
                start = keys[-1] + b"\0"

    def _find(self, key: bytes | None) -> _core.Frame | None:
        if key is None:
            return None
        table = self._table
        partitions = [partition_for(key, table.partitions)]
        if not table.has_default_hash:
            partitions += [other for other in range(table.partitions) if other != partitions[0]]
        for partition in partitions:
            keys, rows = self._read(table, partition, key, None)
            if keys:
                return rows
        return None

    def _spellings(self, key: object) -> Iterator[bytes | None]:
        """Yield a key as a program spells it, and a record's key also as `Topic.write` does."""
        if self._table.key or key is None or isinstance(key, str | bytes):
            yield self._encoded(key)
            return
        own = None
        with suppress(TypeError):
            own = self._encoded(key)
        yield own
        if isinstance(key, tuple | dict):
            key = _as_fields(key, self._field_names()) or key
        if (written := key_bytes(key)) != own:
            yield written

    def _field_names(self) -> list[str]:
        """Return the fields of a stored key, if that is a JSON object."""
        for partition in range(self._table.partitions):
            for key in self._read(self._table, partition, b"{", 1)[0]:
                if isinstance(fields := parsed_key(key.decode(errors="replace")), dict):
                    return list(fields)
        return []

    def _encoded(self, key: object) -> bytes | None:
        if key is None:
            return _core.NULL_GROUP_KEY
        if isinstance(key, bytes):
            return key
        fields = _as_fields(key, [field.name for field in self._table.key])
        values = [*fields.values()] or (key if isinstance(key, tuple) else (key,))
        schema = self._table.key or tuple(
            Field(f"key {index}", column_type(type(value))) for index, value in enumerate(values)
        )
        try:
            parts = zip(schema, values, strict=True)
            row = {field.name: _for_column(value, field.type) for field, value in parts}
            frame = untyped(schema).frame([row])
            if self._table.keeps_digits:
                frame = _core.Frame.decode("json", as_texts(schema), frame.encode("json"))
            return _core.encode_keys(frame)[0]
        except (TypeError, ValueError):
            wanted = ", ".join(f"{field.name}: {field.type}" for field in schema)
            raise TypeError(f"a key of {self._table.name} is ({wanted}), not {key!r}") from None


def _as_fields(key: object, names: list[str]) -> Row:
    """Return a tuple or dict as these fields, in their order; nothing if it has others."""
    if isinstance(key, tuple) and len(key) == len(names):
        return dict(zip(names, key, strict=True))
    if isinstance(key, dict) and key.keys() == {*names}:
        return {name: key[name] for name in names}
    return {}


def _for_column(value: object, kind: Type) -> object:
    """Return an enum, a UUID or a scalar of NumPy as the value that `Topic.write` makes of it."""
    if kind.kind not in ("text", "integer", "date", "timestamp"):
        return value
    return str(value) if isinstance(value, UUID) else key_data(value)
