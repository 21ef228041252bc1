"""`LinesSource` on files that grow, are rotated and are truncated."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from pabal.connect import ConfigError, LinesSource
from pabal.connect._config.definition import configured
from python.connect.reading import Reader


@pytest.fixture
def path(tmp_path: Path) -> Path:
    return tmp_path / "access.log"


def lines(reader: Reader) -> list[bytes]:
    return [record.raw_value for record in reader.read()]


def test_a_line_is_sent_once_when_it_is_complete(path: Path) -> None:
    reader = Reader(LinesSource(path, "visits"))
    path.write_bytes(b"a\r\n\n\xff\nhal")
    assert lines(reader) == [b"a", b"", b"\xff"]
    with path.open("ab") as file:
        file.write(b"f\n" + b"x" * 500_000 + b"\n")
    assert lines(reader) == [b"half", b"x" * 500_000]


@pytest.mark.parametrize("new", [b"a", b"a longer line"])
def test_a_file_that_is_rewritten_after_its_end_is_read_from_its_start(
    path: Path, new: bytes
) -> None:
    path.write_bytes(b"first\n")
    items = Reader(LinesSource(path, "visits")).instance().read(None)
    assert (next(items).values, next(items)) == ([b"first"], None)
    path.write_bytes(new + b"\n")
    assert (next(items).offset, next(items).values) == ({"position": 0}, [new])
    items.close()


@pytest.mark.parametrize("name", ["access.log.1.gz", "access.2026-01-31.log", "access.log.1"])
def test_a_source_waits_for_an_unfinished_file_that_it_cannot_find_or_read(
    path: Path, name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(*_):
        raise PermissionError

    reader = Reader(LinesSource(path, "visits"))
    path.write_bytes(b"a\n")
    assert lines(reader) == [b"a"]
    (old := path.with_name(name)).write_bytes(b"a\nb\n")
    path.write_bytes(b"c\n")
    with monkeypatch.context() as patch:
        patch.setattr(Path, "open", refuse)  # Root could read any file.
        assert lines(reader) == []
    assert "after byte 2, cannot be found or read" in reader.status["problems"][str(path)]
    old.rename(path.with_name("access.log.1"))
    assert lines(reader) == [b"b", b"c"]
    assert "problems" not in reader.status


def test_a_rotated_file_is_read_to_its_end_first(path: Path) -> None:
    path.write_bytes(b"a\n")
    items = Reader(LinesSource(path, "visits")).items()
    next(items)
    path.rename(path.with_suffix(".1")).write_bytes(b"a\nb\nunfinished")
    path.write_bytes(b"c\n")
    assert [r.raw_value for rest in items for r in rest] == [b"b", b"unfinished", b"c"]


def write_beside(path: Path, files: dict[str, bytes]) -> None:
    for suffix, data in files.items():
        path.with_name(path.name + suffix).write_bytes(data)


def rest_of(items) -> list[bytes]:
    return [record.raw_value for records in items for record in records]


@pytest.mark.parametrize("new", [b"", b"e\n"])
@pytest.mark.parametrize(
    "suffixes",
    [".11 .10 .9", "-20251231 -20260101 -20260102", ".2026-01-31_9 .2026-01-31_10 .2026-02-01_0"],
)
def test_rotations_during_a_stop_lose_no_line(path: Path, suffixes: str, new: bytes) -> None:
    reader = Reader(LinesSource(path, "visits"))
    path.write_bytes(b"a\n")
    assert lines(reader) == [b"a"]
    earlier, unfinished, later = suffixes.split()
    write_beside(path, {later: b"c\nd\n", unfinished: b"a\nb\nhalf", earlier: b"too old\n"})
    write_beside(path, dict.fromkeys((".0.gz", ".bak", "_2"), b"no line of the log\n") | {"": new})
    path.with_name(path.name + ".0").mkdir()
    sent = [record.raw_value for record in reader.read_singly()]
    assert sent == [b"b", b"half", b"c", b"d", *new.split()]


def test_a_rotation_while_the_source_catches_up_loses_no_line(path: Path) -> None:
    reader = Reader(LinesSource(path, "visits"))
    path.write_bytes(b"a\n")
    assert lines(reader) == [b"a"]
    write_beside(path, {".1": b"a\nb\n", "": b"c\n"})
    next(items := reader.items())
    for old, new in ((".1", ".2"), ("", ".1")):
        path.with_name(path.name + old).rename(path.with_name(path.name + new))
    path.write_bytes(b"d\n")
    assert rest_of(items) == [b"c", b"d"]


def test_the_rest_of_a_truncated_file_is_read_from_its_copy(path: Path) -> None:
    path.write_bytes(b"a\n")
    next(items := Reader(LinesSource(path, "visits")).items())
    write_beside(path, {".1": b"a\nb\n", "": b"c\n"})
    assert rest_of(items) == [b"b", b"c"]


def test_a_rotated_file_waits_at_a_line_in_another_encoding(path: Path) -> None:
    reader = Reader(LinesSource(path, "visits", encoding="cp1252"))
    path.write_bytes(b"a\n")
    assert lines(reader) == [b"a"]
    write_beside(path, {".1": b"a\n\x81\nb\n", "": b"c\n"})
    assert lines(reader) == []
    assert "line 2" in reader.status["problems"][str(path)]


def test_an_older_file_with_the_same_header_is_not_sent(path: Path) -> None:
    write_beside(path, {".1": b"header\nyesterday\n", "": b"header\n"})
    os.utime(path.with_name(path.name + ".1"), (0, 0))
    next(items := Reader(LinesSource(path, "visits")).items())
    path.unlink()
    path.write_bytes(b"header\ntoday\n")
    assert rest_of(items) == [b"header", b"today"]


def test_configuration_and_offset_of_kafka_connect_are_taken_over(path: Path) -> None:
    path.write_bytes(b"a\nb\n")
    config = {"connector.class": "FileStreamSource", "file": str(path), "topic": "visits"}
    reader = Reader(configured(config))
    reader.offset = {"position": 2}
    assert lines(reader) == [b"b"]


def test_a_missing_file_is_retried_and_an_unreadable_one_refused(path: Path) -> None:
    reader = Reader(LinesSource(path, "visits", max_line_bytes=4))
    with pytest.raises(FileNotFoundError):
        reader.read()
    path.write_bytes(b"four\nlonger\n")
    with pytest.raises(ConfigError, match="line at byte 5 .* more than 4 bytes"):
        reader.read()
    with pytest.raises(ConfigError, match="not a regular file"):
        LinesSource(path.parent, "visits").check()


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "utf-16-be"])
def test_any_line_end_and_mark_give_the_same_lines(path: Path, encoding: str) -> None:
    data = "Käse\rb\nc\r\nd\n".encode(encoding)
    half = len("Käse\rb\nc\r".encode(encoding))
    reader = Reader(LinesSource(path, "visits", encoding=encoding))
    path.write_bytes(data[:half])
    assert lines(reader) == ["Käse".encode(), b"b", b"c"]
    path.write_bytes(data)
    assert lines(reader) == [b"d"]


@pytest.mark.parametrize(
    ("data", "encoding", "line"),
    [("tea\nmilk\n".encode("utf-16-le"), None, 1), (b"tea\nmilk\n\x81\n", "cp1252", 3)],
)
def test_a_file_waits_at_a_line_in_another_encoding(path: Path, data, encoding, line) -> None:
    path.write_bytes(data)
    reader = Reader(LinesSource(path, "visits", encoding=encoding))
    assert len(lines(reader)) == line - 1
    assert f"line {line} is not" in reader.status["problems"][str(path)]


def test_a_last_line_without_an_end_is_named_or_sent(path: Path) -> None:
    path.write_bytes(b"a\nb")
    reader = Reader(LinesSource(path, "visits"))
    assert lines(reader) == [b"a"]
    assert "held back" in reader.status["warning"]
    assert lines(Reader(LinesSource(path, "visits", settle_seconds=0))) == [b"a", b"b"]
