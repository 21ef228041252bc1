"""Tells a JSON document of several lines from JSON lines, and from other text."""

import json

_LONGEST = 1 << 20  # Characters of a line that is parsed.


def opens_document(line: str) -> bool:
    """Return whether a line begins a JSON object or array that goes on in the next line.

    Examples
    --------
    >>> [opens_document(line) for line in ("{", '[{"id": 1},', '{"id": 1}', "[INFO] sent {")]
    [True, True, False, False]
    """
    text = line.strip()
    if text.startswith(("{", "[")) and text.endswith(("{", "[", ",")) and len(text) < _LONGEST:
        try:
            json.loads(text)
        except json.JSONDecodeError as error:
            return error.pos == len(text)
        except RecursionError, ValueError:
            return False
    return False
