"""Converts Kafka's messages to and from dicts, by the layouts in `record_layouts`."""

from __future__ import annotations

import struct
from collections.abc import Mapping
from itertools import chain, groupby, repeat
from typing import Any, NamedTuple

from pabal._base.arguments import MAX_STRING_BYTES
from pabal._base.guesses import did_you_mean
from pabal._base.plurals import counted
from pabal._protocol.record_layouts import Field, Layout
lazy from pabal._protocol.ids import id_bytes, id_text

__all__ = ["Cursor", "Malformed", "decode", "encode", "encode_pieces"]

_NUMBERS = {
    "int8": struct.Struct(">b"),
    "int16": struct.Struct(">h"),
    "uint16": struct.Struct(">H"),
    "int32": struct.Struct(">i"),
    "uint32": struct.Struct(">I"),
    "int64": struct.Struct(">q"),
    "float64": struct.Struct(">d"),
}
_FIXED = {"bool": "?", **{kind: form.format[1:] for kind, form in _NUMBERS.items()}}
_LARGE_BYTES = 64 << 10


class Malformed(ValueError):
    """The bytes do not match their layout."""


class Cursor:
    """A reader of bytes that checks every step against their end.

    Examples
    --------
    >>> cursor = Cursor(bytes([0, 7, 3]))
    >>> cursor.number(">h"), cursor.unsigned(), cursor.remaining()
    (7, 3, 0)
    """

    def __init__(self, content: bytes, at: int = 0) -> None:
        self._content = content
        self.at = at

    def remaining(self) -> int:
        """The number of bytes that were not read yet."""
        return len(self._content) - self.at

    def take(self, size: int) -> bytes:
        """The next bytes."""
        begin, end = self.at, self.at + size
        if size < 0 or end > len(self._content):
            raise Malformed(f"expected {counted(size, 'byte')}, got {self.remaining()}")
        self.at = end
        return self._content[begin:end]

    def optional_bytes(self, size: int) -> bytes | None:
        """The next bytes, or None for a negative size."""
        return None if size < 0 else self.take(size)

    def count(self, number: int, least: int) -> int:
        """``number``, if the rest can hold that many entries of at least ``least`` bytes."""
        if number < 0 or number * least > self.remaining():
            raise Malformed(
                f"{counted(number, 'entry does', 'entries do')} not fit in "
                f"{counted(self.remaining(), 'byte')}"
            )
        return number

    def number(self, form: str) -> int:
        """A number in a format of `struct`."""
        return int(struct.unpack(form, self.take(struct.calcsize(form)))[0])

    def unsigned(self) -> int:
        """An unsigned variable-length number: seven bits per byte, the lowest first."""
        content, at, value, shift = self._content, self.at, 0, 0
        while True:
            if at >= len(content):
                raise Malformed("variable-length number is truncated")
            byte = content[at]
            at += 1
            value |= (byte & 0x7F) << shift
            if byte < 0x80:
                self.at = at
                return value
            shift += 7
            if shift > 63:
                raise Malformed("variable-length number is longer than ten bytes")

    def varint(self) -> int:
        """A signed variable-length number, in zigzag encoding."""
        value = self.unsigned()
        return (value >> 1) ^ -(value & 1)


def decode(layout: Layout, version: int, cursor: Cursor) -> dict[str, Any]:
    """The fields of a message by Kafka's names.

    Tagged fields with their default values are left out. Uuids are text, as Kafka prints them.

    Raises
    ------
    Malformed
        If the bytes do not match the layout.

    Examples
    --------
    >>> from pabal._protocol.record_layouts import OFFSETS
    >>> key, _ = OFFSETS[2]
    >>> decode(key, 0, Cursor(b"\\0\\7readers"))
    {'group': 'readers'}
    """
    if not layout.low <= version <= layout.high:
        raise Malformed(
            f"{layout.name} version {version} is not supported: expected {layout.low} to "
            f"{layout.high}"
        )
    flexible = layout.flexible is not None and version >= layout.flexible
    return _fields(layout.fields, version, flexible, cursor)


class _Run(NamedTuple):
    """Neighbouring fields. If they are single numbers, ``form`` converts all of them at once."""

    fields: tuple[Field, ...]
    names: tuple[str, ...]
    defaults: tuple[Any, ...]
    form: struct.Struct | None


# By the identity of the fields, which are slow to hash. Each entry keeps its fields alive.
_runs_by_fields: dict[tuple[int, int], tuple[object, list[_Run]]] = {}


def _runs(fields: tuple[Field, ...], version: int) -> list[_Run]:
    """The fields of a version that are not tagged."""
    if known := _runs_by_fields.get((id(fields), version)):
        return known[1]
    present = [one for one in fields if one.low <= version <= one.high]
    runs = []
    for are_numbers, neighbours in groupby(
        (one for one in present if not _tagged(one, version)),
        lambda one: one.type in _FIXED and not one.array,
    ):
        run = tuple(neighbours)
        form = struct.Struct(">" + "".join(_FIXED[f.type] for f in run)) if are_numbers else None
        runs.append(_Run(run, tuple(f.name for f in run), tuple(f.default for f in run), form))
    _runs_by_fields[id(fields), version] = fields, runs
    return runs


def _fields(
    fields: tuple[Field, ...], version: int, flexible: bool, cursor: Cursor
) -> dict[str, Any]:
    found: dict[str, Any] = {}
    data = cursor._content
    for run, names, _, form in _runs(fields, version):
        if form and (at := cursor.at) + form.size <= len(data):
            cursor.at += form.size
            if len(names) == 1:
                (found[names[0]],) = form.unpack_from(data, at)
            else:
                found.update(zip(names, form.unpack_from(data, at)))  # noqa: B905 (it is slower)
            continue
        for field in run:
            if field.type == "string" and not field.array:
                found[field.name] = _bytes_or_text(field, version, flexible, cursor)
            else:
                found[field.name] = _value(field, version, flexible, cursor, tagged=False)
    if not flexible:
        return found
    if data[cursor.at : cursor.at + 1] == b"\0":  # There are no tagged fields.
        cursor.at += 1
        return found
    tags = {field.tag[0]: field for field in fields if field.tag and _tagged(field, version)}
    extra: dict[str, Any] = {}
    for _ in range(cursor.count(cursor.unsigned(), 2)):
        tag = cursor.unsigned()
        content = Cursor(cursor.take(cursor.unsigned()))
        if tag not in tags:
            continue
        field = tags[tag]
        value = _value(field, version, flexible, content, tagged=True)
        if content.remaining():
            raise Malformed(f"{field.name} has {content.remaining()} unexpected bytes")
        if value != (list(field.default) if isinstance(field.default, tuple) else field.default):
            extra[field.name] = value
    if not extra:
        return found
    found.update(extra)
    return {field.name: found[field.name] for field in fields if field.name in found}


def _rows(
    fields: tuple[Field, ...], version: int, flexible: bool, cursor: Cursor, count: int
) -> list[dict[str, Any]] | None:
    """Structs that consist of numbers, all at once; None for others, or if any has tags."""
    runs = _runs(fields, version)
    if len(runs) != 1 or runs[0].form is None:
        return None
    names, form = runs[0].names, runs[0].form.format + "x" * flexible
    size = runs[0].form.size + flexible
    data = cursor._content[cursor.at : cursor.at + count * size]
    if len(data) < count * size or (flexible and any(data[size - 1 :: size])):
        return None
    cursor.at += len(data)
    return list(map(dict, map(zip, repeat(names), struct.iter_unpack(form, data))))


def _tagged(field: Field, version: int) -> bool:
    return field.tag is not None and field.tag[1] <= version <= field.tag[2]


def _nullable(field: Field, version: int) -> bool:
    return field.nullable is not None and field.nullable[0] <= version <= field.nullable[1]


def _value(field: Field, version: int, flexible: bool, cursor: Cursor, *, tagged: bool) -> Any:
    if field.array:
        size = cursor.unsigned() - 1 if flexible else cursor.number(">i")
        if size < 0:
            return _null(field, version)
        count = cursor.count(size, 0 if field.type == "struct" else 1)
        if count > cursor.remaining() + 1:
            raise Malformed(f"{count} entries of {field.name} do not fit")
        if field.type == "struct":
            rows = _rows(field.fields, version, flexible, cursor, count) if count > 1 else None
            return rows or [_fields(field.fields, version, flexible, cursor) for _ in range(count)]
        return [_scalar(field, version, flexible, cursor) for _ in range(count)]
    if field.type == "struct" and _nullable(field, version):
        present = cursor.unsigned() if tagged else cursor.number(">b")
        if present < 0 or (tagged and present == 0):
            return None
    return _scalar(field, version, flexible, cursor)


def _scalar(field: Field, version: int, flexible: bool, cursor: Cursor) -> Any:
    kind = field.type
    if kind in _NUMBERS:
        form = _NUMBERS[kind]
        return form.unpack(cursor.take(form.size))[0]
    if kind == "struct":
        return _fields(field.fields, version, flexible, cursor)
    if kind == "bool":
        return cursor.take(1) != b"\0"
    if kind == "uuid":
        return id_text(cursor.take(16))
    return _bytes_or_text(field, version, flexible, cursor)


def _bytes_or_text(field: Field, version: int, flexible: bool, cursor: Cursor) -> Any:
    is_text = field.type == "string"
    size = cursor.unsigned() - 1 if flexible else cursor.number(">h" if is_text else ">i")
    if size < 0:
        return _null(field, version)
    content = cursor.take(size)
    if not is_text:
        return content
    try:
        return content.decode()
    except UnicodeDecodeError as error:
        raise Malformed(f"{field.name} is not UTF-8: {error}") from error


def _null(field: Field, version: int) -> None:
    if not _nullable(field, version):
        raise Malformed(f"{field.name} must not be null")


def encode(layout: Layout, version: int, message: Mapping[str, Any]) -> bytes:
    """The bytes of a message of numbers, strings, bytes and arrays.

    Tagged fields are written only if they differ from their defaults. Fields of other versions are
    left out.

    Raises
    ------
    ValueError
        If no version has one of the fields, or a string is too long for the protocol.

    Examples
    --------
    >>> from pabal._protocol.record_layouts import OFFSETS
    >>> key, _ = OFFSETS[2]
    >>> encode(key, 0, {"group": "readers"})
    b'\\x00\\x07readers'
    """
    return b"".join(encode_pieces(layout, version, message))


def encode_pieces(layout: Layout, version: int, message: Mapping[str, Any]) -> list[bytes]:
    """Like `encode`, but in several pieces if joining them would copy a large value.

    Examples
    --------
    >>> from pabal._protocol.record_layouts import OFFSETS
    >>> encode_pieces(OFFSETS[2][0], 0, {"group": "readers"})
    [b'\\x00\\x07readers']
    """
    _check_names(layout.name, layout.fields, [message])
    flexible = layout.flexible is not None and version >= layout.flexible
    parts: list[bytes] = []
    _encode(layout.fields, version, flexible, message, parts)
    return parts if max(map(len, parts), default=0) > _LARGE_BYTES else [b"".join(parts)]


def _check_names(path: str, fields: tuple[Field, ...], structs: list[Mapping[str, Any]]) -> None:
    """Checks all structs of a kind at once, since a request may have one for each partition."""
    given = set(chain.from_iterable(structs))
    known = [field.name for field in fields]
    if unknown := given.difference(known):
        name = min(unknown)
        raise ValueError(f"{path} has no field {name!r}{did_you_mean(name, known)}")
    for field in fields:
        if field.type == "struct" and field.name in given:
            values = [value for outer in structs if (value := outer.get(field.name))]
            inner = list(chain.from_iterable(values)) if field.array else values
            _check_names(f"{path}.{field.name}", field.fields, inner)


def _encode(
    fields: tuple[Field, ...],
    version: int,
    flexible: bool,
    message: Mapping[str, Any],
    parts: list[bytes],
) -> None:
    for run, names, defaults, form in _runs(fields, version):
        if form:
            parts.append(form.pack(*map(message.get, names, defaults)))
            continue
        for field in run:
            _encode_field(field, version, flexible, message.get(field.name, field.default), parts)
    if not flexible:
        return
    tagged: list[tuple[int, bytes]] = []
    for field in fields:
        if field.tag and _tagged(field, version):
            value = message.get(field.name, field.default)
            if value != field.default:
                pieces: list[bytes] = []
                _encode_field(field, version, flexible, value, pieces)
                tagged.append((field.tag[0], b"".join(pieces)))
    parts.append(_unsigned(len(tagged)))
    parts += [_unsigned(tag) + _unsigned(len(data)) + data for tag, data in sorted(tagged)]


def _encode_field(
    field: Field, version: int, flexible: bool, value: Any, parts: list[bytes]
) -> None:
    if field.array:
        parts.append(_length(-1 if value is None else len(value), ">i", flexible))
    elif field.type == "struct" and _nullable(field, version):
        parts.append(b"\xff" if value is None else b"\1")
        if value is None:
            return
    items: Any = (value or ()) if field.array else (value,)
    inner = _runs(field.fields, version) if field.array else ()
    if len(inner) == 1 and (row := inner[0]).form:
        pack, end = row.form.pack, b"\0" * flexible  # Each item ends with no tags.
        parts += [pack(*map(item.get, row.names, row.defaults)) + end for item in items]
        return
    for item in items:
        if field.type == "struct":
            _encode(field.fields, version, flexible, item, parts)
        elif field.type == "records":  # Too large for one more copy.
            parts += [_length(len(item), ">i", flexible), item]
        else:
            parts.append(_encoded_scalar(field.type, flexible, item))


def _encoded_scalar(kind: str, flexible: bool, value: Any) -> bytes:
    if kind == "uuid":
        return id_bytes(value)
    if kind not in ("string", "bytes"):
        return _NUMBERS["int8" if kind == "bool" else kind].pack(value)
    form = ">h" if kind == "string" else ">i"
    if value is None:
        return _length(-1, form, flexible)
    content: bytes = value.encode() if kind == "string" else value
    if kind == "string" and len(content) > MAX_STRING_BYTES:
        raise ValueError(f"{value[:20]!r}... is longer than {MAX_STRING_BYTES} bytes")
    return _length(len(content), form, flexible) + content


def _length(size: int, form: str, flexible: bool) -> bytes:
    if not flexible:
        return struct.pack(form, size)
    return _unsigned(size + 1)


def _unsigned(number: int) -> bytes:
    rest, groups = number, []
    while rest >= 0x80:
        groups.append(rest & 0x7F | 0x80)
        rest >>= 7
    return bytes([*groups, rest])
