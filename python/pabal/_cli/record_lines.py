"""Turns the option ``--format`` of ``pabal consume`` into the fields that the core writes."""

import json
import re
from collections.abc import Callable
from functools import partial
from string import Formatter

from pabal import _core
from pabal.errors import PabalError
lazy from pabal._protocol.records import Record, json_of_bytes, json_of_record

__all__ = ["Shown", "formatter"]

Shown = tuple[bytes | None, bytes | None]  # What is printed as a record's key and value.

_ESCAPES = {"0": "\0", "n": "\n", "r": "\r", "t": "\t", "\\": "\\"}
# With an example of each, on which a template is tried.
_FIELDS = {
    "topic": "",
    "partition": 0,
    "offset": 0,
    "timestamp": 0,
    "key": "",
    "value": "",
    "headers": "",
}
# The fields that the core writes itself, in its order. The conversion !j is `json.dumps`.
_NATIVE = (*list(_FIELDS)[:6], "key!j", "value!j", "headers!j")
# The `json.dumps` of `json_of_record`.
_JSON = (
    '{{"topic": "{topic}", "partition": {partition}, "offset": {offset}, "timestamp": {timestamp}, '
    '"key": {key!j}, "value": {value!j}, "headers": {headers!j}}}'
)


def formatter(
    form: str | None,
) -> Callable[[list[Record] | _core.RecordList, list[Shown] | None], list[bytes]]:
    """Return what makes the lines of records. Keys and values keep their bytes."""
    template = "{value}" if form is None else _JSON if form == "json" else _checked(form)
    fields: list[tuple[bytes, int, Callable[[Record, bytes | None, bytes | None], bytes]]] = []
    text = b""
    for literal, name, spec, conversion in Formatter().parse(template):
        text += literal.encode(errors="surrogateescape")
        if name is not None:
            field = name + (f"!{conversion}" if conversion else "") + (f":{spec}" if spec else "")
            number = _NATIVE.index(field) if field in _NATIVE else -1
            fields.append((text, number, partial(_field, field)))
            text = b""
    return lambda records, shown: _core.record_lines(records, fields, text + b"\n", shown)


def _checked(form: str) -> str:
    template = re.sub(r"\\([0nrt\\])", lambda match: _ESCAPES[match[1]], form)
    expected = f"expected json, or a template with {', '.join(f'{{{name}}}' for name in _FIELDS)}"
    try:
        template.format(**_FIELDS)
    except (KeyError, IndexError, ValueError, AttributeError, TypeError) as error:
        raise PabalError(f"invalid --format {form!r} ({error}): {expected}") from error
    if "{" not in template:
        raise PabalError(f"invalid --format {form!r}: {expected}")
    return template


def _field(field: str, record: Record, key: bytes | None, value: bytes | None) -> bytes:
    """Return a field with a format of its own, or the JSON of bytes that are not text."""
    parts = {"key": key, "value": value}
    if field.endswith("!j"):
        name = field.removesuffix("!j")
        found = json_of_bytes(parts[name]) if name in parts else json_of_record(record)[name]
        return json.dumps(found).encode()
    fields = {name: getattr(record, name) for name in _NATIVE[:4] if name in field}
    if "headers" in field:
        fields = json_of_record(record)
    for name, data in parts.items():
        if name in field:
            fields[name] = (data or b"").decode(errors="surrogateescape")
    return f"{{{field}}}".format_map(fields).encode(errors="surrogateescape")
