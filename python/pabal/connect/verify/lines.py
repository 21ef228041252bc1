"""Rows as lines of PostgreSQL's COPY: how other databases write them, and how they are read.

Python takes several times longer for the values of a row than for its line. Lines lose nothing of
a value, so equal lines are equal rows. Where they differ, the values decide.
"""

from __future__ import annotations

import base64
import re
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from pabal.connect.sources.rows import (
    Batch,
    CopyLines,
    JsonObject,
    ToJson,
    keys_and_values,
    to_json,
)
from pabal.rows.json_values import from_json
from pabal.rows.type_names import FLOATS, INTEGER_DIGITS

Columns = Sequence[Sequence[Any]]  # Some rows, as a sequence of values for each column.
Lines = Sequence[bytes]

# The text that `to_json` expects for a type. A column of a copy may hold any other.
_EXPECTED = {
    "boolean": re.compile("[tf]"),
    "bytes": re.compile(r"\\x(?:[0-9a-f]{2})*"),
    **dict.fromkeys((*INTEGER_DIGITS, *FLOATS), re.compile(r"-?(0|[1-9]\d*)(\.\d+)?(e[-+]?\d+)?")),
}
_ESCAPES = {"\\": r"\\", "\t": r"\t", "\n": r"\n", "\r": r"\r"}
_TRANSLATION = str.maketrans(_ESCAPES)
_NULL = r"\N"
_NEEDS_ESCAPE = re.compile(r"[\\\t\n\r]")
_PADDING = re.compile(r"(?:\.0+|(\.\d*[1-9])0+)(?=(?:\+00|Z)?$)", re.MULTILINE)


def unpadded(text: str) -> str:
    """Remove the zeros at the end of fractions, as PostgreSQL does in times and reals.

    Examples
    --------
    >>> unpadded("10.0"), unpadded("10:00:00.120000Z")
    ('10', '10:00:00.12Z')
    """
    return _PADDING.sub(r"\1", text)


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
        if _NEEDS_ESCAPE.search("".join(filter(None, values))):
            texts = [_NULL if one is None else one.translate(_TRANSLATION) for one in values]
        else:
            texts = [_NULL if one is None else one for one in values]
        if kind.startswith(("timestamp", "float")):
            texts = unpadded("\n".join(texts)).split("\n")
        columns.append(texts)
    text = "\n".join(map("\t".join, zip(*columns, strict=True))) + "\n"
    return text.encode().splitlines(keepends=True)


def field_in_sql(text: str, kind: str, *, is_plain: bool) -> str:
    """Return SQL for a field of a line, given SQL for the text of a value and its source's type.

    ``is_plain`` says that the text has nothing to escape.
    """
    if kind == "boolean":
        cases = "when '1' then 't' when '0' then 'f' when 'true' then 't' when 'false' then 'f'"
        text = f"case {text} {cases} else {text} end"
    elif kind.startswith("timestamp") and not is_plain:
        text = f"replace(replace({text}, 'T', ' '), 'Z', '+00')"
    for old, new in () if is_plain else _ESCAPES.items():
        text = f"replace({text}, '{old}', '{new}')"
    return f"coalesce({text}, '{_NULL}')"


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
