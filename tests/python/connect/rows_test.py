"""The native translation of PostgreSQL's rows into JSON, compared with Python's json module."""

from __future__ import annotations

import json
import random
import struct

import pytest

from pabal._core import pgoutput_row
from pabal.connect._sources.rows import CopyLines, JsonObject, Row, keys_and_values, to_json
from python.connect.reading import ODD_NAME, ODD_TEXT

ESCAPES = str.maketrans({a: f"\\{b}" for a, b in zip("\b\f\n\r\t\v\\", "bfnrtv\\", strict=True)})


def copy_line(row: Row) -> bytes:
    texts = ("\\N" if text is None else text.translate(ESCAPES) for text in row)
    return "\t".join(texts).encode() + b"\n"


def tuple_data(row: Row) -> bytes:
    data = struct.pack("!H", len(row))
    for text in row:
        data += (
            b"n" if text is None else struct.pack("!cI", b"t", len(text.encode())) + text.encode()
        )
    return data


def check(writer: JsonObject, row: Row, expected: str) -> None:
    for batch in (CopyLines((copy_line(row),) * 2), [[text] * 2 for text in row]):
        assert keys_and_values(batch, writer, writer) == ([expected.encode()] * 2,) * 2
    assert writer.of_row(pgoutput_row(tuple_data(row), 0)[0]) == expected


def test_text_has_the_bytes_of_the_json_module() -> None:
    names = [ODD_NAME, ODD_TEXT, ""]
    writer = JsonObject([(index, name, to_json("text")) for index, name in enumerate(names)])
    texts = [None, "", "\\N", "\\.", "\u2028", ODD_TEXT, ODD_TEXT * 2000, *map(chr, range(256))]
    rng = random.Random(1)
    for text in texts:
        row = rng.sample([text, *rng.choices(texts[:6], k=2)], 3)
        document = dict(zip(names, row, strict=True))
        check(writer, row, json.dumps(document, ensure_ascii=False, separators=(",", ":")))


@pytest.mark.parametrize(
    ("kind", "text", "expected"),
    [
        ("boolean", "f", "false"),
        ("int64", "-9223372036854775808", "-9223372036854775808"),
        ("float64", "1e+300", "1e+300"),
        ("float32", "-Infinity", '"-Infinity"'),
        ("timestamp", "-infinity", '"-infinity"'),
        ("timestamptz", "0044-03-15 12:00:00.5+00 BC", '"0044-03-15T12:00:00.5Z BC"'),
        ("float64", "-0", "-0.0"),
        ("bytes", "\\x", '""'),
        ("float64[]", "{NaN,NULL,1}", '["NaN",null,1]'),
    ],
)
def test_odd_values(kind: str, text: str, expected: str) -> None:
    check(JsonObject([(1, "a +00", to_json(kind))]), [None, text], f'{{"a +00":{expected}}}')


@pytest.mark.parametrize("line", [b"", b"1\ta", b"1\n", b"1\ta\\\n", b"1\t\\q\n"])
def test_a_damaged_line_is_refused(line: bytes) -> None:
    with pytest.raises(ValueError, match="a row"):
        keys_and_values(CopyLines((line,)), None, JsonObject([(1, "a", to_json("text"))]))


def test_a_truncated_message_is_refused() -> None:
    data = tuple_data(["tea", None, ""])
    for message, at in [(data, 2**64 - 1), *((data[:size], 0) for size in range(len(data)))]:
        with pytest.raises(ValueError, match="truncated"):
            pgoutput_row(message, at)
