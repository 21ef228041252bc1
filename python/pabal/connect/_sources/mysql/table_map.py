"""The event that describes a table before its rows, and the reading of those rows."""

from __future__ import annotations

import dataclasses
import ipaddress
import re
import struct
from collections.abc import Callable, Iterator, Mapping
from enum import IntEnum
from typing import TypeVar
from uuid import UUID

from pabal.connect._sources.mysql import binary_json, catalog, values
from pabal.connect._sources.mysql.charsets import BINARY, Charset
from pabal.connect._sources.mysql.values import Reader, Unreadable
from pabal.connect._sources.rows import Column, Row, Table

T = TypeVar("T")
ReadValue = Callable[[Reader], str | None]

# For the code of each type: its name, and the size of its parameters.
_TYPES = {
    1: ("tinyint", 0),
    2: ("smallint", 0),
    3: ("int", 0),
    4: ("float", 1),
    5: ("double", 1),
    8: ("bigint", 0),
    9: ("mediumint", 0),
    10: ("date", 0),
    13: ("year", 0),
    15: ("varchar", 2),
    16: ("bit", 2),
    17: ("timestamp", 1),
    18: ("datetime", 1),
    19: ("time", 1),
    140: ("text", 1),
    141: ("varchar", 2),
    242: ("vector", 1),
    245: ("json", 1),
    246: ("decimal", 2),
    247: ("enum", 2),
    248: ("set", 2),
    252: ("text", 1),
    254: ("char", 2),
    255: ("geometry", 1),
}
_COMPRESSED = {140, 141}
_INTEGER_SIZES = {"tinyint": 1, "smallint": 2, "mediumint": 3, "int": 4, "bigint": 8}
_NUMERIC = {*_INTEGER_SIZES, "float", "double", "decimal"}
_STRINGS = {"char", "varchar", "text", "vector"}
# Types of MariaDB that the log shows as BINARY, by name and size.
_DISGUISED: dict[tuple[str, int], Callable[[bytes], str]] = {
    ("uuid", 16): lambda data: str(UUID(bytes=data)),
    ("inet4", 4): lambda data: str(ipaddress.ip_address(data)),
    ("inet6", 16): lambda data: str(ipaddress.ip_address(data)),
}
_HIDDEN = re.compile(r"DB_ROW_HASH_\d+|!hidden!.*")  # Columns behind indexes. They come last.


class _Metadata(IntEnum):
    """The sections that binlog_row_metadata=FULL adds."""

    SIGNEDNESS = 1
    DEFAULT_CHARSET = 2  # The next number is the alternative: a character set for each column.
    NAMES = 4
    SET_LABELS = 5
    ENUM_LABELS = 6
    KEY = 8
    KEY_WITH_PREFIXES = 9
    LABEL_DEFAULT_CHARSET = 10


@dataclasses.dataclass
class Dialect:
    """What the log's events mean on one server."""

    charsets: Mapping[int, Charset]
    is_mariadb: bool
    version: tuple[int, ...]

    @property
    def ignores_accents(self) -> bool:
        """Whether names that differ only in their accents mean the same savepoint."""
        return not self.is_mariadb or self.version < (11, 5)


@dataclasses.dataclass
class _Field:
    name: str
    declared: str
    parameters: bytes
    is_compressed: bool
    unsigned: bool = False
    charset: Charset = BINARY
    labels: list[bytes] = dataclasses.field(default_factory=list)


def table_name(reader: Reader) -> tuple[str, str]:
    """Read the database and the name of a table map."""
    schema, name = (reader.read(reader.integer(1) + 1)[:-1].decode() for _ in range(2))
    return schema, name


class TableMap:
    """A table as it was when rows were logged. ``reader`` stands after the table's name."""

    def __init__(self, reader: Reader, current: Table, dialect: Dialect) -> None:
        codes, parameters = reader.counted(), Reader(reader.counted())
        self._bitmap_size = (len(codes) + 7) // 8
        nullable = reader.integer(self._bitmap_size)
        sections = dict(_each(reader.read(), lambda part: (part.integer(1), part.counted())))
        if _Metadata.NAMES not in sections:
            raise Unreadable("a change was logged without binlog_row_metadata=FULL")
        names = [name.decode() for name in _each(sections[_Metadata.NAMES], Reader.counted)]
        fields = [_field(*pair, parameters) for pair in zip(names, codes, strict=True)]
        _apply(sections, fields, dialect)
        declared = {column.name: column.declared for column in current.columns}
        for field in fields:
            is_binary = field.declared == "char" and field.charset is BINARY
            if is_binary and (declared.get(field.name), field.parameters[1]) in _DISGUISED:
                field.declared = declared[field.name]
        self._readers = [_value_reader(field) for field in fields]
        self._documents = [index for index, field in enumerate(fields) if field.declared == "json"]
        columns = tuple(
            _column(field, bool(nullable >> index & 1))
            for index, field in enumerate(fields)
            if not _HIDDEN.fullmatch(field.name)
        )
        places = _each(sections.get(_Metadata.KEY, b""), Reader.packed)
        places += _each(sections.get(_Metadata.KEY_WITH_PREFIXES, b""), Reader.packed)[::2]
        key = tuple(names[place] for place in places)
        if set(key) == set(current.key):
            key = current.key
        self.table = Table(current.schema, current.name, columns, key)

    def read_row(self, reader: Reader) -> Row:
        """Read one row with all of its columns."""
        nulls = reader.integer(self._bitmap_size)
        return [None if nulls >> i & 1 else read(reader) for i, read in enumerate(self._readers)]

    def read_partial_update(self, reader: Reader) -> tuple[Row, Row]:
        """Read a row before and after an update that may have only the changes of its JSON."""
        old: dict[int, bytes] = {}

        def read_old(index: int, reader: Reader) -> str:
            old[index] = reader.read(reader.integer(4))
            return binary_json.text(old[index])

        def read_new(index: int, reader: Reader) -> str:
            return binary_json.changed_text(old[index], reader.read(reader.integer(4)))

        def read_with(read: Callable[[int, Reader], str], indexes: list[int]) -> Row:
            nulls = reader.integer(self._bitmap_size)
            return [
                None if nulls >> i & 1 else read(i, reader) if i in indexes else usual(reader)
                for i, usual in enumerate(self._readers)
            ]

        before = read_with(read_old, self._documents)
        partial = reader.integer((len(self._documents) + 7) // 8) if reader.packed() else 0
        indexes = [index for bit, index in enumerate(self._documents) if partial >> bit & 1]
        return before, read_with(read_new, indexes)


def _each(data: bytes, read: Callable[[Reader], T]) -> list[T]:
    reader, items = Reader(data), []
    while reader.has_more():
        items.append(read(reader))
    return items


def _field(name: str, code: int, parameters: Reader) -> _Field:
    if code not in _TYPES:
        raise Unreadable(f"column {name} was logged with the unknown type {code}")
    declared, size = _TYPES[code]
    own = parameters.read(size)
    if declared == "char":  # The real type shares a byte with two bits of the length.
        declared = _TYPES[own[0] | 0x30][0]
    return _Field(name, declared, own, code in _COMPRESSED)


def _apply(sections: Mapping[int, bytes], fields: list[_Field], dialect: Dialect) -> None:
    """Complete the fields. Each section lists only the columns of certain types."""

    def of_types(names: set[str]) -> Iterator[tuple[int, _Field]]:
        return enumerate(field for field in fields if field.declared in names)

    def read_labels(reader: Reader) -> list[bytes]:
        return [reader.counted() for _ in range(reader.packed())]

    year_has_sign = dialect.is_mariadb or dialect.version >= (8, 0, 22)
    for index, field in of_types(_NUMERIC | {"year"} if year_has_sign else _NUMERIC):
        field.unsigned = bool(sections[_Metadata.SIGNEDNESS][index // 8] << index % 8 & 0x80)
    for section, types in (
        (_Metadata.DEFAULT_CHARSET, _STRINGS | {"geometry"} if dialect.is_mariadb else _STRINGS),
        (_Metadata.LABEL_DEFAULT_CHARSET, {"enum", "set"}),
    ):
        default, *pairs = _each(sections.get(section, b"\0"), Reader.packed)
        collations = dict(zip(pairs[::2], pairs[1::2], strict=True))
        collations.update(enumerate(_each(sections.get(section + 1, b""), Reader.packed)))
        for index, field in of_types(types):
            field.charset = dialect.charsets[collations.get(index, default)]
    for section, name in ((_Metadata.ENUM_LABELS, "enum"), (_Metadata.SET_LABELS, "set")):
        labels = _each(sections.get(section, b""), read_labels)
        for index, field in of_types({name}):
            field.labels = labels[index]


def _column(field: _Field, nullable: bool) -> Column:
    first, second = field.parameters.ljust(2, b"\0")
    is_binary = field.declared in _STRINGS and field.charset is BINARY
    return catalog.column(
        field.name,
        "blob" if is_binary else field.declared,
        unsigned=field.unsigned,
        precision=first + 8 * second if field.declared == "bit" else first,
        scale=second,
        nullable=nullable,
    )


def _value_reader(field: _Field) -> ReadValue:
    first, second = field.parameters.ljust(2, b"\0")
    match field.declared:
        case name if name in _INTEGER_SIZES:
            size, signed = _INTEGER_SIZES[name], not field.unsigned
            return lambda reader: str(int.from_bytes(reader.read(size), "little", signed=signed))
        case "float":
            return lambda reader: values.float32_text(*struct.unpack("<f", reader.read(4)))
        case "double":
            return lambda reader: repr(*struct.unpack("<d", reader.read(8)))
        case "decimal":
            return lambda reader: values.read_decimal(reader, first, second)
        case "year":
            return lambda reader: str((year := reader.integer(1)) and 1900 + year)
        case "date":
            return values.read_date
        case "time":
            return lambda reader: values.read_time(reader, first)
        case "datetime":
            return lambda reader: values.read_datetime(reader, first)
        case "timestamp":
            return lambda reader: values.read_timestamp(reader, first)
        case "bit" if (first, second) == (1, 0):
            return lambda reader: "t" if reader.integer(1) else "f"
        case "bit":
            return lambda reader: values.bytes_text(reader.read(second + (first > 0)))
        case "enum" | "set":
            return _label_reader(field)
        case _:
            return _string_reader(field)


def _label_reader(field: _Field) -> ReadValue:
    labels, size = list(map(field.charset.decode, field.labels)), field.parameters[1]

    def read_enum(reader: Reader) -> str:
        number = reader.integer(size)
        return labels[number - 1] if number else ""

    def read_set(reader: Reader) -> str:
        bits = reader.integer(size)
        return ",".join(label for index, label in enumerate(labels) if bits >> index & 1)

    return read_enum if field.declared == "enum" else read_set


def _string_reader(field: _Field) -> ReadValue:
    first, second = field.parameters.ljust(2, b"\0")
    decode, width = field.charset.decode, 0
    if field.declared == "json":
        length_size, decode = first, binary_json.text
    elif len(field.parameters) == 1:
        length_size = first
    elif field.declared == "varchar":
        length_size = 2 if second else 1
    else:
        length_size = 2 if ~first & 0x30 else 1
        if field.charset is BINARY:  # The log omits the zeros at the end.
            decode, width = _DISGUISED.get((field.declared, second), decode), second
    if field.is_compressed:
        return lambda reader: decode(values.decompressed(reader.read(reader.integer(length_size))))
    return lambda reader: decode(reader.read(reader.integer(length_size)).ljust(width, b"\0"))
