"""Tables and rows as a database's log has them, and their translation into change records.

A value is text in the form that PostgreSQL prints, whichever database it comes from: ``t`` for
true, ``\\x00ff`` for bytes, ``2026-01-31 12:30:00+00``. Going from that text straight to JSON is
exact, and several times faster than by way of Python's values.
"""

from __future__ import annotations

import json
import re
import zlib
from binascii import b2a_base64
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Protocol

from pabal._core import JsonForm, JsonWriter, copy_to_json
from pabal.connect._repair.table_topics import Origin
from pabal._rows import changes
from pabal._rows.announced_columns import Announcement, Collation

TableId = int | str
Row = list[str | None]
ToJson = Callable[[str], str]  # A `JsonForm` is applied without a call into Python.
HeaderList = list[tuple[str, bytes | str | None]]
Message = tuple[str | None, str | bytes | None, HeaderList | None]  # Key, value and headers.
# Keys, values and shared headers.
Messages = tuple[Sequence[str | bytes] | None, Sequence[str | bytes], HeaderList | None]


@dataclass(frozen=True)
class Column:
    """A column of a table."""

    name: str
    type: str  # The name of a `pabal._rows.column_types.Type`.
    declared: str = ""  # The database's own name of the type.
    precision: int = 6  # Digits after the seconds of a time.
    nullable: bool = True
    version: str = field(default="", compare=False)  # Changes with its values, as the table's does.
    # Most texts have one, so only a program that compares this column is refused.
    collation: Collation | None = field(default=None, compare=False)


@dataclass(frozen=True)
class Table:
    """A table, as it was at one place in the log."""

    schema: str
    name: str
    columns: tuple[Column, ...]
    key: tuple[str, ...]
    # Changes whenever the catalog shows that rows may have come or gone without the log.
    version: str = field(default="", compare=False)

    def __str__(self) -> str:
        return f"{self.schema}.{self.name}"

    @property
    def collations(self) -> dict[str, Collation]:
        """The collations of the columns that have one."""
        return {one.name: one.collation for one in self.columns if one.collation}


@dataclass(slots=True)
class Transaction:
    """The transaction or the snapshot that a row comes from."""

    position: str  # An LSN or a GTID.
    time: int  # Microseconds since 1970.
    details: Mapping[str, object]  # Further facts, by the names that Debezium gives them.


@dataclass(frozen=True)
class CopyLines:
    """Rows in the text format of PostgreSQL's COPY."""

    lines: tuple[bytes, ...]


Batch = CopyLines | Sequence[Row]  # A sequence has a list for each column.


class Encoder(Protocol):
    """The translation of one table's rows into records."""

    topic: str
    origin: Origin
    announcement: Announcement

    def snapshot(self, batch: Batch, transaction: Transaction) -> Messages:
        """Return the records for many rows."""
        ...

    def change(
        self,
        before: Row | None,
        after: Row | None,
        transaction: Transaction,
        unchanged: Sequence[int] = (),
    ) -> list[Message]:
        """Return the records for an insert (no ``before``), a delete (no ``after``) or an update.

        ``before`` is empty if the log lacks the old row, and ``unchanged`` are the indexes of the
        columns that it lacks of the new one.
        """
        ...


class JsonObject:
    """Writes some columns of a row as a JSON object.

    Examples
    --------
    >>> JsonObject([(1, "paid", to_json("boolean"))]).of_row(["7", "t"])
    '{"paid":true}'
    """

    def __init__(self, fields: Sequence[tuple[int, str, ToJson]]) -> None:
        self.fields = fields
        self.writer = JsonWriter(fields)
        self.of_row = self.writer.of_row


def keys_and_values(
    batch: Batch, key: JsonObject | None, value: JsonObject
) -> tuple[list[bytes] | None, list[bytes]]:
    """Return the JSON objects for many rows."""
    if isinstance(batch, CopyLines):
        return copy_to_json(batch.lines, key.writer if key else None, value.writer)
    rows = list(zip(*batch, strict=True))
    keys = [key.of_row(row).encode() for row in rows] if key else None
    return keys, [value.of_row(row).encode() for row in rows]


class RowEncoder:
    """The `Encoder` for pabal's own format, which `changes` describes."""

    def __init__(
        self, topic: str, table: Table, selected: Iterable[Column], connector: str = ""
    ) -> None:
        self.topic = topic
        self.origin = Origin(str(table), topic)
        self._signature = signature(connector, topic) if connector else []
        fields = {c.name: (i, c.name, to_json(c.type)) for i, c in enumerate(table.columns)}
        wanted = {column.name for column in selected} | set(table.key)
        types = {column.name: column.type for column in table.columns if column.name in wanted}
        self._value = JsonObject([fields[name] for name in types])
        self._key = JsonObject(sorted(fields[name] for name in table.key)) if table.key else None
        self.announcement = Announcement(types, [name for name in types if name in table.key])
        self._table_header = (changes.TABLE, str(table).encode())
        self._columns_header = (changes.COLUMNS, changes.encode_columns(types))
        self._milliseconds, self._time_header = 0, (changes.TIME, b"0")  # Of the last record.

    def snapshot(self, batch: Batch, transaction: Transaction) -> Messages:
        keys, values = keys_and_values(batch, self._key, self._value)
        return keys, values, self._headers(changes.SNAPSHOT, transaction)

    def change(
        self,
        before: Row | None,
        after: Row | None,
        transaction: Transaction,
        unchanged: Sequence[int] = (),
    ) -> list[Message]:
        key = self._key.of_row(after) if self._key and after else None
        if after and not before and not unchanged:  # The usual case, which is worth a shortcut.
            operation = changes.INSERT if before is None else changes.UPDATE
            return [(key, self._value.of_row(after), self._headers(operation, transaction))]
        messages: list[Message] = []
        if before:
            old_key = self._key.of_row(before) if self._key else None
            if old_key is None or old_key != key:
                headers = self._headers(changes.DELETE, transaction)
                if old_key is None:
                    headers.append((changes.BEFORE, self._value.of_row(before)))
                messages.append((old_key, None, headers))
        if after is not None:
            is_new = before is None or messages
            headers = self._headers(changes.INSERT if is_new else changes.UPDATE, transaction)
            value = self._value
            if unchanged:
                names = [name for index, name, _ in value.fields if index in unchanged]
                headers.append((changes.UNCHANGED, json.dumps(names)))
                value = JsonObject([field for field in value.fields if field[0] not in unchanged])
            messages.append((key, value.of_row(after), headers))
        return messages

    def _headers(self, operation: bytes, transaction: Transaction) -> HeaderList:
        if (milliseconds := transaction.time // 1000) != self._milliseconds:
            self._milliseconds = milliseconds
            self._time_header = (changes.TIME, b"%d" % milliseconds)
        return [
            (changes.OPERATION, operation),
            self._table_header,
            self._columns_header,
            (changes.POSITION, transaction.position),
            self._time_header,
            *self._signature,
        ]


def signature(connector: str, topic: str) -> HeaderList:
    """Return the header that tells a connector's records from those of another in its topic."""
    return [] if topic.startswith(f"{connector}.") else [(changes.CONNECTOR, connector.encode())]


def in_key_order(names: Mapping[int, str]) -> tuple[str, ...]:
    """Return the columns of a key, which are given by their place in it."""
    return tuple(names[place] for place in sorted(names))


def legal_topic(name: str) -> str:
    """Return ``name`` with an underscore for each character that a topic's name cannot have."""
    return re.sub(r"[^A-Za-z0-9._-]", "_", name)


def topic_name(*parts: str) -> str:
    """Return a table's topic. A checksum tells names apart that had illegal characters.

    Examples
    --------
    >>> topic_name("shop", "orders"), topic_name("shop", "a b") == topic_name("shop", "a/b")
    ('shop.orders', False)
    """
    name = ".".join(parts)
    legal = legal_topic(name)[:240]
    return name if legal == name else f"{legal}-{zlib.crc32(name.encode()):08x}"


def base64_json(data: bytes) -> str:
    """Return bytes as a JSON string."""
    return f'"{b2a_base64(data, newline=False).decode()}"'


_TO_JSON: dict[str, ToJson] = {
    "boolean": JsonForm.BOOLEAN,
    **dict.fromkeys(("int16", "int32", "int64", "float32", "float64"), JsonForm.NUMBER),
    "bytes": lambda text: base64_json(bytes.fromhex(text[2:])),
    "timestamp": JsonForm.TIMESTAMP,
    "timestamptz": JsonForm.TIMESTAMP,
}
_ARRAY_TOKEN = re.compile(r'"((?:[^"\\]|\\.)*)"|[{}]|[^{},]+', re.DOTALL)
_ARRAY_WORDS = {"{": "[", "}": "]", "NULL": "null"}


def to_json(column_type: str) -> ToJson:
    """Return the function that writes values of a type as JSON.

    Examples
    --------
    >>> to_json("text[]")('{{a,NULL},{"NULL","b,c"}}')
    '[["a",null],["NULL","b,c"]]'
    """
    if column_type.endswith("[]"):
        return array_of(to_json(column_type[:-2]))
    return _TO_JSON.get(column_type, JsonForm.STRING)


def array_of(element: ToJson) -> ToJson:
    """Return the function that writes arrays as JSON, given the one for their elements."""

    def token(match: re.Match[str]) -> str:
        if match[1] is not None:
            return element(re.sub(r"\\(.)", r"\1", match[1]))
        return _ARRAY_WORDS.get(match[0]) or element(match[0])

    # An array that does not start at index 1 has its bounds before the brace.
    return lambda text: _ARRAY_TOKEN.sub(token, text[text.index("{") :])
