"""Records as lines: how ``pabal produce`` reads them and ``pabal consume`` prints them."""

from __future__ import annotations

import base64
import json
import re
from collections.abc import Iterator
from typing import Any

from pabal._base.arguments import whole
from pabal._cli.parser import did_you_mean
from pabal._protocol.records import json_of_bytes, json_of_record
from pabal.tables._files.file_rows import strict_json
from pabal._rows.json_values import to_json

__all__ = ["exact_dumps", "json_of_bytes", "json_of_record", "record_of"]

# The fields of `json_of_record`. Topic and offset are ignored when a record is sent.
_FIELDS = ("value", "key", "headers", "partition", "timestamp", "topic", "offset")
_SCALAR = re.compile(r'"[^"\\]*(?:\\.[^"\\]*)*"|[\w.+-]+')


def record_of(line: bytes) -> dict[str, Any]:
    """The arguments of `Producer.send` for a line in the format of `json_of_record`.

    Raises
    ------
    ValueError
        If any part of the line is not understood.

    Examples
    --------
    >>> record_of(b'{"key": "ann", "value": "tea", "headers": {"from": "till"}}')
    {'value': b'tea', 'key': b'ann', 'headers': [('from', b'till')]}
    """
    try:
        document = strict_json(line.decode())
    except UnicodeDecodeError as error:
        raise ValueError(f"byte {error.start + 1} is not UTF-8: save the file as UTF-8") from error
    _check_fields(document)
    record: dict[str, Any] = {"value": _bytes_of(document["value"])}
    if document.get("key") is not None:
        record["key"] = _bytes_of(document["key"])
    if document.get("headers") is not None:
        record["headers"] = _headers_of(document["headers"])
    for name in ("partition", "timestamp"):
        if document.get(name) not in (None, -1):  # Kafka writes -1 for none.
            record[name] = _number_of(document[name], name)
    return record


def _check_fields(document: object) -> None:
    if not isinstance(document, dict) or "value" not in document:
        raise ValueError(
            'no field "value": expected an object like {"key": "ann", "value": "tea"}; '
            "to send each line as it is, leave out --format json"
        )
    for name in document:
        if name not in _FIELDS:
            hint = did_you_mean(name.lower(), _FIELDS) or f": expected {', '.join(_FIELDS)}"
            raise ValueError(f'unknown field "{name}"{hint}')


def _headers_of(headers: object) -> list[tuple[str, bytes | None]]:
    if isinstance(headers, dict):
        return [(name, _bytes_of(value)) for name, value in headers.items()]
    if isinstance(headers, list) and all(
        isinstance(pair, list) and len(pair) == 2 and isinstance(pair[0], str) for pair in headers
    ):
        return [(name, _bytes_of(value)) for name, value in headers]
    raise ValueError('"headers" must be an object, or a list of [name, value]')


def _number_of(value: object, name: str) -> int:
    digits = str(value).removesuffix(".0")
    if not digits.isdecimal():
        raise ValueError(f'"{name}" must be a whole number, 0 or more, not {json.dumps(value)}')
    return whole(int(digits), name)


def _bytes_of(value: Any) -> bytes | None:
    """Text as UTF-8, ``{"base64": …}`` decoded, anything else as JSON."""
    if value is None:
        return None
    if isinstance(value, str):
        return value.encode()
    if isinstance(value, dict) and value.keys() == {"base64"}:
        try:
            return base64.b64decode(value["base64"], validate=True)
        except (TypeError, ValueError) as error:
            raise ValueError(f"invalid base64: {error}") from error
    return exact_dumps(value).encode()  # With other bytes, a key would change its partition.


def exact_dumps(value: object, indent: int | None = None) -> str:
    """Return what `json.dumps` does, but with each number as it was read.

    Examples
    --------
    >>> exact_dumps(strict_json('{"rate":0.12345678901234567890,"most":1E400}'))
    '{"rate": 0.12345678901234567890, "most": 1E400}'
    """
    exact: Iterator[str] = iter(_SCALAR.findall(to_json(value)))

    def respelled(match: re.Match[str]) -> str:
        token = next(exact)
        return match[0] if match[0].startswith('"') else token

    return _SCALAR.sub(respelled, json.dumps(value, indent=indent))
