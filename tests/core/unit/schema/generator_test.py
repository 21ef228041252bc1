"""The generator's output for a small message, and its errors for invalid tables.

`PABAL_REWRITE=1` updates the golden files.
"""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import configs
import cpp_messages
import errors
import grammar
import pytest
from text import TableError

HERE = Path(__file__).parent
GOLDEN = HERE / "golden"


def test_the_output_for_a_small_message() -> None:
    api = grammar.read_api(GOLDEN / "7_small.api")
    assert api.request and api.response
    sides = [api.request, api.response]
    for name, text in [
        ("small.h", cpp_messages.header(sides)),
        ("messages.cc", cpp_messages.source(sides)),
    ]:
        golden = GOLDEN / name
        if os.environ.get("PABAL_REWRITE"):
            golden.write_text(text, encoding="utf-8")
        assert text == golden.read_text(encoding="utf-8"), (
            "review the change, then run this with PABAL_REWRITE=1"
        )


def run_generator(schema: Path, out: Path) -> None:
    subprocess.run(
        [sys.executable, schema / "gen" / "generate.py", "--schema", schema, "--out", out],
        check=True,
    )


def test_only_changed_files_are_written(schema_dir: Path, tmp_path: Path) -> None:
    before = os.times().children_user
    run_generator(schema_dir, tmp_path)
    assert os.times().children_user - before < 10, "the generator is too slow to run in every build"
    files = [path for path in tmp_path.rglob("*") if path.is_file()]
    assert len(files) > 200
    for path in files:
        os.utime(path, (1, 1))
    victim = tmp_path / "wire" / "fetch.h"
    victim.write_text("something else")
    run_generator(schema_dir, tmp_path)
    assert victim.stat().st_mtime > 1 and victim.read_text() != "something else"
    assert all(path.stat().st_mtime == 1 for path in files if path != victim)


HEAD = "api 0 Name  versions 0-3  flexible 2+\nrequest\n"


@pytest.mark.parametrize(
    ("text", "line", "what"),
    [
        ("record 0 Name  versions 0\n", 1, "must begin with `api"),
        ("api 0 Name  versions 3-1\n", 1, "are not within"),
        ("api 0 Name  versions 0  to everyone\n", 1, "after `to`, not everyone"),
        (HEAD + "  a  int32  v2-9\nresponse\n", 3, "are not within 0-3"),
        (HEAD + "  a  int32\n  a  int32\nresponse\n", 4, "twice"),
        (HEAD + "  a  int32 : Offset\nresponse\n", 3, "Offset is a type for int64, not for int32"),
        (HEAD + "  a  int32 : Ofset\nresponse\n", 3, "unknown C++ type Ofset"),
        (HEAD + "  a  int32  optional\nresponse\n", 3, "unknown word `optional`"),
        (HEAD + "  a  int32\n    b  int32\nresponse\n", 4, "type int32, which has no fields"),
        (HEAD + "  a  Missing\nresponse\n", 4, "unknown type Missing"),
        (HEAD + "  a  int32\n", 3, "expected `response`"),
    ],
)
def test_an_invalid_message_is_reported_with_its_line(
    tmp_path: Path, text: str, line: int, what: str
) -> None:
    path = tmp_path / "wrong.api"
    path.write_text(text)
    with pytest.raises(TableError) as raised:
        grammar.read_api(path)
    assert f"{path}:{line}: " in str(raised.value)
    assert what in str(raised.value)


@pytest.mark.parametrize(
    ("text", "what"),
    [
        ('none  0  fatal  ""\n', "expected code -1, not 0"),
        ("none\n", "expected `name code"),
    ],
)
def test_an_invalid_error_is_reported_with_its_line(tmp_path: Path, text: str, what: str) -> None:
    path = tmp_path / "errors.table"
    path.write_text("# A comment.\n" + text)
    with pytest.raises(TableError) as raised:
        errors.read(path)
    assert f"{path}:2: " in str(raised.value)
    assert what in str(raised.value)


@pytest.mark.parametrize(
    ("text", "what"),
    [
        ("topic a.b  long  5\n", "a.b has no description"),
        ("topic a.b  long  5  from c.d\n  Does it.\n", "refers to c.d"),
        ("topic a.b  number  5\n  Does it.\n", "unknown type `number`"),
        ("topic a.b  long  5  sometimes\n  Does it.\n", "unknown word `sometimes`"),
        ("topic a.b  long  5\n  Does it.\nknown topic a.b\n", "twice"),
    ],
)
def test_an_invalid_setting_is_reported_with_its_name(tmp_path: Path, text: str, what: str) -> None:
    path = tmp_path / "configs.table"
    path.write_text(text)
    with pytest.raises(TableError) as raised:
        configs.read(path)
    assert what in str(raised.value)
