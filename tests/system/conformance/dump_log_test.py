"""`pabal kafka-dump-log` prints the bytes that were recorded from Kafka's tool."""

from __future__ import annotations

from pathlib import Path

import pytest

from pabal._cli.cli import main
from system.conformance.dump_log.cases import CASES, RECORDED, arguments_of, lay_out, transcript


@pytest.fixture(scope="module")
def files(tmp_path_factory: pytest.TempPathFactory) -> Path:
    directory = tmp_path_factory.mktemp("dumped")
    lay_out(directory)
    return directory


@pytest.mark.parametrize("case", CASES)
def test_the_output_is_that_of_kafkas_tool(
    case: str, files: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(files)
    status = main(["kafka-dump-log", *arguments_of(case)])
    printed = capsys.readouterr()
    assert transcript(status, *printed) == (RECORDED / f"{case}.txt").read_bytes().decode()
    assert status == 0 or printed.err.startswith("Error while executing kafka-dump-log")
