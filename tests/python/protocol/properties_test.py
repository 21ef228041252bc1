"""Properties files are read as Java reads them."""

from __future__ import annotations

from pathlib import Path

import pytest

from pabal._protocol.properties import read_properties


@pytest.mark.parametrize(
    ("data", "expected"),
    [
        (b"acks=all\nlinger.ms=5", {"acks": "all", "linger.ms": "5"}),
        (b"  acks = all \r\n\r\nlinger.ms:5\r\n", {"acks": "all ", "linger.ms": "5"}),
        (b"acks all\nclient.id", {"acks": "all", "client.id": ""}),
        (b"# a=1\n  ! b=2\n# ends with \\\nc=3\n", {"c": "3"}),
        (b"a=1,\\\n   2,\\\r\n\t3\nb=4", {"a": "1,2,3", "b": "4"}),
        (b"key.separator=\\t\nname=\\u00e4\\=\\\\", {"key.separator": "\t", "name": "ä=\\"}),
        (b"a\\ b\\=c=d=e", {"a b=c": "d=e"}),
        (b"a=1\na=2", {"a": "2"}),
        (b"\xef\xbb\xbfa=\xc3\xa4", {"a": "ä"}),
        (b"a=\xe4", {"a": "ä"}),
        (b"a=\\ud83c\\udf75", {"a": "\N{TEACUP WITHOUT HANDLE}"}),
        (b"\n \n", {}),
        (b"", {}),
        (b"a=1\rb=2\r", {"a": "1", "b": "2"}),
        (b"a=1\\\n\nb=2\\", {"a": "1", "b": "2"}),
        (b"a=\\\n  #1\n\\\n#b=2", {"a": "#1"}),
        (b"a \\\n  = \\\n  1", {"a": "1"}),
        (b"a=\\u00\\\n  e4", {"a": "ä"}),
        (b"a = = 1\n=2\nb\f:\\ 3\\ ", {"a": "= 1", "": "2", "b": " 3 "}),
        (b"a=\\\\u00e4\\\xc3\xa4\\u20AC", {"a": "\\u00e4ä€"}),
        (b"AAA\\u\\\r\n0050=B\\\\\\\r\nC", {"AAAP": "B\\C"}),
        (b"\xef\xbb\xbf# a=1", {}),
        (b"# \xe4\na=\xc3\xa4", {"a": "ä"}),
    ],
)
def test_a_properties_file(data: bytes, expected: dict[str, str], tmp_path: Path) -> None:
    file = tmp_path / "client.properties"
    file.write_bytes(data)
    assert read_properties(file) == expected


def test_a_malformed_escape_is_refused(tmp_path: Path) -> None:
    file = tmp_path / "client.properties"
    file.write_bytes(b"folder=C:\\users")
    with pytest.raises(ValueError, match="folder has a malformed"):
        read_properties(file)


@pytest.mark.parametrize(
    ("data", "message"),
    [
        (b"a=\\u12", "line 1: a has a malformed"),
        (b"a=1,\\\n2\n\\u+123=b", "line 3: the name has a malformed"),
        (b"a=\\ud83c", "a has a malformed"),
        (b"a=\\udf75\\ud83c", "a has a malformed"),
        ("a=1".encode("utf-16"), "line 1: not text, or in UTF-16"),
        ("a=1".encode("utf-32"), "not text"),
        (bytes(64), "not text"),
    ],
)
def test_a_refusal_names_the_file_and_the_cause(data: bytes, message: str, tmp_path: Path) -> None:
    file = tmp_path / "client.properties"
    file.write_bytes(data)
    with pytest.raises(ValueError, match=f"client.properties: .*{message}"):
        read_properties(file)
