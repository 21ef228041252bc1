"""MySQL's binary JSON, and the changes that it logs in place of a whole document."""

import base64
import json
import re
import struct
from decimal import Decimal
from json.encoder import encode_basestring as json_string

from pabal.connect._sources.mysql import values
from pabal.connect._sources.mysql.values import Reader, Unreadable

Document = dict[str, "Document"] | list["Document"] | str  # A scalar is its text in JSON.

# The tags of values.
_SMALL_OBJECT, _LARGE_OBJECT, _SMALL_ARRAY, _LARGE_ARRAY, _LITERAL = range(5)
_INTEGERS = {5: "<h", 6: "<H", 7: "<i", 8: "<I", 9: "<q", 10: "<Q"}
_DOUBLE, _STRING = 11, 12
# The types of SQL that a document can hold.
_TIMESTAMP, _DATE, _TIME, _DATETIME, _DECIMAL = 7, 10, 11, 12, 246
_REPLACE, _INSERT, _REMOVE = range(3)
_STEP = re.compile(r'\.("(?:[^"\\]|\\.)*"|[^.\[]+)|\[(last)?(-?\d+)?\]')  # Of a path.


def text(data: bytes) -> str:
    """Return a document as the server prints it."""
    return _printed(_parsed(data))


def changed_text(data: bytes, changes: bytes) -> str:
    """Return a document as the server prints it after the changes of a partial update."""
    document, reader = _parsed(data), Reader(changes)
    while reader.has_more():
        operation, path = reader.integer(1), reader.counted().decode()
        value = "" if operation == _REMOVE else _parsed(reader.counted())
        try:
            document = _changed(document, _STEP.findall(path), operation, value)
        except LookupError:
            raise Unreadable(f"a partial update of JSON has the unknown path {path}") from None
    return _printed(document)


def _changed(
    document: Document, steps: list[tuple[str, str, str]], operation: int, value: Document
) -> Document:
    if not steps:
        return value
    (name, last, number), *rest = steps
    if isinstance(document, dict) and name:
        key = json.loads(name) if name.startswith('"') else name
        if rest:
            document[key] = _changed(document[key], rest, operation, value)
        elif operation == _REMOVE:
            del document[key]
        else:
            document[key] = value
        return dict(sorted(document.items(), key=lambda item: (len(item[0].encode()), item[0])))
    if isinstance(document, list) and not name:
        index = int(number or 0) + (len(document) - 1 if last else 0)
        if rest or operation == _REPLACE:
            document[index] = _changed(document[index], rest, operation, value)
        elif operation == _REMOVE:
            del document[index]
        else:
            document.insert(max(index, 0), value)
        return document
    if name or int(number or 0) or not (rest or operation == _REPLACE):
        raise LookupError
    return _changed(document, rest, operation, value)  # Any other value is its own element 0.


def _printed(document: Document) -> str:
    if isinstance(document, str):
        return document
    if isinstance(document, list):
        return f"[{', '.join(map(_printed, document))}]"
    members = (f"{json_string(key)}: {_printed(value)}" for key, value in document.items())
    return f"{{{', '.join(members)}}}"


def _parsed(data: bytes) -> Document:
    return _value(data, data[0], 1) if data else "null"


def _value(data: bytes, tag: int, at: int) -> Document:
    if tag < _LITERAL:
        return _container(data, tag, at)
    if tag == _LITERAL:
        return ("null", "true", "false")[data[at]]
    if tag in _INTEGERS:
        return str(struct.unpack_from(_INTEGERS[tag], data, at)[0])
    if tag == _DOUBLE:
        return _double(struct.unpack_from("<d", data, at)[0])
    if tag == _STRING:
        return json_string(_bytes(data, at).decode())
    return _opaque(data[at], _bytes(data, at + 1))


def _container(data: bytes, tag: int, start: int) -> Document:
    width = 4 if tag in (_LARGE_OBJECT, _LARGE_ARRAY) else 2
    is_object = tag in (_SMALL_OBJECT, _LARGE_OBJECT)
    reader = Reader(data)
    reader.seek(start)
    count, _ = reader.integer(width), reader.integer(width)
    keys, items = [], []
    for _ in range(count if is_object else 0):
        at = start + reader.integer(width)
        keys.append(data[at : at + reader.integer(2)].decode())
    for _ in range(count):
        item, here, offset = reader.integer(1), reader.tell(), reader.integer(width)
        fits = item == _LITERAL or (item in _INTEGERS and struct.calcsize(_INTEGERS[item]) <= width)
        items.append(_value(data, item, here if fits else start + offset))
    return dict(zip(keys, items, strict=True)) if is_object else items


def _double(value: float) -> str:
    """Return the shortest digits, with an exponent where the server has one.

    Examples
    --------
    >>> _double(1e15), _double(1e14), _double(1.5e-7), _double(-1.5e-16)
    ('1e15', '100000000000000.0', '0.00000015', '-1.5e-16')
    """
    number = Decimal(repr(value).removesuffix(".0"))
    if number.adjusted() < -15 or (number.adjusted() >= 15 and value.is_integer()):
        digits, exponent = f"{number:e}".split("e")
        return f"{digits.rstrip('0').rstrip('.')}e{int(exponent)}"
    return f"{number:f}.0" if value.is_integer() else f"{number:f}"


def _bytes(data: bytes, at: int) -> bytes:
    size = shift = 0
    while data[at] & 0x80:
        size |= (data[at] & 0x7F) << shift
        at, shift = at + 1, shift + 7
    return data[at + 1 : at + 1 + (size | data[at] << shift)]


def _opaque(kind: int, data: bytes) -> str:
    if kind == _DECIMAL:
        return values.read_decimal(Reader(data[2:]), data[0], data[1])
    if kind not in (_TIMESTAMP, _DATE, _TIME, _DATETIME):
        return json_string(f"base64:type{kind}:{base64.encodebytes(data).decode().rstrip()}")
    packed = int.from_bytes(data, "little", signed=True)
    moment = values.time_text(packed, 6) if kind == _TIME else values.datetime_text(packed, 6)
    return f'"{moment[:10] if kind == _DATE else moment}"'
