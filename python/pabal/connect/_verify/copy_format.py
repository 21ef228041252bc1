"""Turns the rows of other databases into lines of PostgreSQL's COPY, and lines into values.

Python takes several times longer for the values of a row than for its line. Lines lose nothing of
a value, so equal lines are equal rows. Where they differ, the values decide.
"""

import base64
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any

from pabal._rows.json_values import from_json
from pabal._rows.type_names import FLOATS, INTEGER_DIGITS
from pabal.connect._sources.rows import (
    Batch,
    CopyLines,
    JsonObject,
    ToJson,
    keys_and_values,
    to_json,
)

Columns = Sequence[Sequence[Any]]  # Some rows, as a sequence of values for each column.
Lines = Sequence[bytes]

# The text that `to_json` expects for a type. A column of a copy may hold any other.
_EXPECTED = {
    "boolean": re.compile("[tf]"),
    "bytes": re.compile(r"\\x(?:[0-9a-f]{2})*"),
    **dict.fromkeys((*INTEGER_DIGITS, *FLOATS), re.compile(r"-?(0|[1-9]\d*)(\.\d+)?(e[-+]?\d+)?")),
}
# Other databases write rows with these bytes, which UTF-8 never has: escapes are slow in SQL.
NULL, END_OF_FIELD, _END_OF_ROW = b"\xfd", b"\xfe", b"\xff"
_TO_LINES = {
    b"\\": rb"\\",
    b"\t": rb"\t",
    b"\n": rb"\n",
    b"\r": rb"\r",
    NULL: rb"\N",
    END_OF_FIELD: b"\t",
    _END_OF_ROW: b"\n",
}
PADDED = ("timestamp", "float")  # The types whose values `unpadded` may shorten.
_PADDING = re.compile(r"(?:\.0+|(\.\d*[1-9])0+)(?=(?:\+00|Z)?$)")


def unpadded(text: str) -> str:
    """Remove the zeros at the end of fractions, as PostgreSQL does in times and reals.

    Examples
    --------
    >>> unpadded("10.0"), unpadded("10:00:00.120000Z")
    ('10', '10:00:00.12Z')
    """
    return _PADDING.sub(r"\1", text) if text.endswith(("0", "Z")) else text


def lines_of(batch: Batch, kinds: Sequence[str]) -> Lines:
    r"""Return the lines for the rows of a snapshot.

    Examples
    --------
    >>> lines_of([["1.0", "2.5"], ["a\tb", None]], ["float64", "text"])
    [b'1\ta\\tb\n', b'2.5\t\\N\n']
    """
    if isinstance(batch, CopyLines):
        return batch.lines
    columns = []
    for values, kind in zip(batch, kinds, strict=True):
        texts = [one and unpadded(one) for one in values] if kind.startswith(PADDED) else values
        columns.append([NULL if text is None else text.encode() for text in texts])
    return escaped(map(END_OF_FIELD.join, zip(*columns, strict=True)))


def escaped(rows: Iterable[bytes]) -> Lines:
    """Return the lines for rows that are written with `NULL` and `END_OF_FIELD`."""
    data = _END_OF_ROW.join(rows) + _END_OF_ROW
    for old, new in _TO_LINES.items():
        data = data.replace(old, new)
    return data.splitlines(keepends=True)


def columns_of(
    lines: Lines, types: Mapping[str, str], form: Callable[[str], ToJson] = to_json
) -> Columns:
    """Return the values in lines as a change record has them, but bytes as they are."""
    row = JsonObject([(at, name, form(types[name])) for at, name in enumerate(types)])
    columns = json_columns(keys_and_values(CopyLines(tuple(lines)), None, row)[1], list(types))
    return [
        [base64.b64decode(one) if isinstance(one, str) else one for one in values]
        if kind == "bytes"
        else values
        for kind, values in zip(types.values(), columns, strict=True)
    ]


def columns_of_copy(lines: Lines, types: Mapping[str, str]) -> Columns:
    """Like `columns_of`, for lines whose values may have other types."""
    return columns_of(lines, types, _tolerant)


def _tolerant(kind: str) -> ToJson:
    form, as_text, expected = to_json(kind), to_json("text"), _EXPECTED.get(kind)
    if expected is None:
        return form
    if kind == "bytes":  # A string would be taken for base64.
        return lambda text: form(text) if expected.fullmatch(text) else f"[{as_text(text)}]"
    return lambda text: form(text) if expected.fullmatch(text) else as_text(text)


def json_columns(rows: Sequence[Any], columns: Sequence[str]) -> Columns:
    """Return some columns of rows that are JSON objects in bytes."""
    parsed = from_json(b"[%b]" % b",".join(rows))
    return [[row[name] for row in parsed] for name in columns]
