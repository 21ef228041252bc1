"""Reads and writes JSON. A number keeps every digit from reading to writing."""

import json
import re
from typing import Any

from pabal import _core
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


def from_json(data: bytes | str, what: str = "the value") -> Any:
    """Return the JSON document in ``data``, or raise a `ValueError` that names it ``what``."""
    try:
        encoded = data.encode(errors="surrogatepass") if isinstance(data, str) else data
        if (document := _core.decoded_json(encoded, ExactNumber)) is not None:
            return document
        # Python takes half surrogate pairs and deep documents too, and says what is wrong.
        text = data if isinstance(data, str) else data.decode()
        return _DECODER.decode(text.removeprefix("\N{BYTE ORDER MARK}"))
    except (ValueError, RecursionError) as error:
        hint = "; for Avro, set value_converter and registry" if data[:1] == b"\0" else ""
        raise ValueError(f"{what} is not JSON: {error}{hint}") from None
