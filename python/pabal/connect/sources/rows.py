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
from dataclasses import dataclass
from json.encoder import encode_basestring as json_string
from typing import Protocol, cast

from pabal.connect.sources import changes

Row = list[str | None]
ToJson = Callable[[str], str]
HeaderList = list[tuple[str, bytes | str | None]]
Message = tuple[str | None, str | bytes | None, HeaderList | None]  # Key, value and headers.
Messages = tuple[list[str] | None, list[str], HeaderList | None]  # Keys, values and shared headers.


@dataclass(frozen=True)
class Column:
    """A column of a table."""

    name: str
    type: str  # One of `changes.TYPES`.
    declared: str = ""  # The database's own name of the type.
    precision: int = 6  # Digits after the seconds of a time.
    nullable: bool = True


@dataclass(frozen=True)
class Table:
    """A table, as it was at one place in the log."""

    schema: str
    name: str
    columns: tuple[Column, ...]
    key: tuple[str, ...]

    def __str__(self) -> str:
        return f"{self.schema}.{self.name}"


@dataclass(slots=True)
class Transaction:
    """The transaction or the snapshot that a row comes from."""

    position: str  # An LSN or a GTID.
    time: int  # Microseconds since 1970.
    details: Mapping[str, object]  # Further facts, by the names that Debezium gives them.


class Encoder(Protocol):
    """The translation of one table's rows into records."""

    topic: str

    def snapshot(self, columns: Sequence[Row], transaction: Transaction) -> Messages:
        """Return the records for many rows, which are given column by column."""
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
        self._converters = [(index, convert) for index, _, convert in fields]
        names = (json_string(name).replace("%", "%%") for _, name, _ in fields)
        self._template = "{" + ",".join(f"{name}:%s" for name in names) + "}"

    def of_row(self, row: Row) -> str:
        """Return the object for one row."""
        values = []
        for index, convert in self._converters:
            text = row[index]
            values.append("null" if text is None else convert(text))
        return self._template % tuple(values)

    def of_columns(self, columns: Sequence[Row]) -> list[str]:
        """Return the objects for many rows, which are given column by column."""
        converted: list[Iterable[str | None]] = []
        for index, convert in self._converters:
            texts = columns[index]
            if all(texts):  # Without nulls, no loop has to run in Python.
                converted.append(texts if convert is str else map(convert, cast(list[str], texts)))
            else:
                converted.append(["null" if text is None else convert(text) for text in texts])
        template = self._template
        return [template % values for values in zip(*converted)] or ["{}"] * len(columns[0])


class RowEncoder:
    """The `Encoder` for pabal's own format, which `changes` describes."""

    def __init__(self, topic: str, table: Table, selected: Iterable[Column]) -> None:
        self.topic = topic
        fields = {c.name: (i, c.name, to_json(c.type)) for i, c in enumerate(table.columns)}
        wanted = {column.name for column in selected} | set(table.key)
        types = {column.name: column.type for column in table.columns if column.name in wanted}
        self._value = JsonObject([fields[name] for name in types])
        self._key = JsonObject(sorted(fields[name] for name in table.key)) if table.key else None
        self._table_header = (changes.TABLE, str(table).encode())
        self._columns_header = (changes.COLUMNS, changes.encode_columns(types))

    def snapshot(self, columns: Sequence[Row], transaction: Transaction) -> Messages:
        keys = self._key.of_columns(columns) if self._key else None
        return keys, self._value.of_columns(columns), self._headers(changes.SNAPSHOT, transaction)

    def change(
        self,
        before: Row | None,
        after: Row | None,
        transaction: Transaction,
        unchanged: Sequence[int] = (),
    ) -> list[Message]:
        messages: list[Message] = []
        key = self._key.of_row(after) if self._key and after else None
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
        return [
            (changes.OPERATION, operation),
            self._table_header,
            self._columns_header,
            (changes.POSITION, transaction.position),
            (changes.TIME, str(transaction.time // 1000)),
        ]


def in_key_order(names: Mapping[int, str]) -> tuple[str, ...]:
    """Return the columns of a key, which are given by their place in it."""
    return tuple(names[place] for place in sorted(names))


def quoted(*names: str, mark: str = '"') -> str:
    """Return a name for use in SQL; several names are joined by dots."""
    return ".".join(mark + name.replace(mark, 2 * mark) + mark for name in names)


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


def _float(text: str) -> str:
    return text if text[-1].isdigit() else f'"{text}"'


_TO_JSON: dict[str, ToJson] = {
    "boolean": {"t": "true", "f": "false"}.__getitem__,
    "int16": str,
    "int32": str,
    "int64": str,
    "float32": _float,
    "float64": _float,
    "bytes": lambda text: base64_json(bytes.fromhex(text[2:])),
    "timestamp": lambda text: f'"{text.replace(" ", "T", 1)}"',
    "timestamptz": lambda text: f'"{text.replace(" ", "T", 1).replace("+00", "Z")}"',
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
    return _TO_JSON.get(column_type, json_string)


def array_of(element: ToJson) -> ToJson:
    """Return the function that writes arrays as JSON, given the one for their elements."""

    def token(match: re.Match[str]) -> str:
        if match[1] is not None:
            return element(re.sub(r"\\(.)", r"\1", match[1]))
        return _ARRAY_WORDS.get(match[0]) or element(match[0])

    # An array that does not start at index 1 has its bounds before the brace.
    return lambda text: _ARRAY_TOKEN.sub(token, text[text.index("{") :])
