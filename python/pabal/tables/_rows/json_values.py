"""Reads and writes JSON in Python. A number keeps every digit from reading to writing."""

from __future__ import annotations

import json
import re
from typing import Any

from pabal._client.serializing.json_writing import (
    MAX_SCALE,
    ExactNumber,
    number_of,
    spelled,
    to_json,
    to_text,
)

__all__ = ["MAX_SCALE", "ExactNumber", "from_json", "spelled", "to_json", "to_text"]

NUMBER = re.compile(r"-?(0|[1-9][0-9]*)(\.[0-9]+)?([eE][+-]?[0-9]+)?")

_DECODER = json.JSONDecoder(parse_float=number_of)
_scan = _DECODER.scan_once  # type: ignore[attr-defined]


def from_json(data: bytes | str, what: str = "the value") -> Any:
    """Return the JSON document in ``data``, or raise a `ValueError` that names it ``what``."""
    try:
        text = data if isinstance(data, str) else data.decode()
        try:
            document, end = _scan(text, 0)  # Twice as fast as `decode` for a small document.
            if end == len(text):
                return document
        except StopIteration:
            pass
        return _DECODER.decode(text.removeprefix("\N{BYTE ORDER MARK}"))
    except (ValueError, RecursionError) as error:
        hint = "; for Avro, set value_converter and registry" if data[:1] == b"\0" else ""
        raise ValueError(f"{what} is not JSON: {error}{hint}") from None
