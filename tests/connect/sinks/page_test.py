"""Runs the examples of docs/connect-sinks.md."""

from __future__ import annotations

import re
import runpy
from pathlib import Path

import duckdb
import pytest

from pabal.connect import configured

PAGE = (Path(__file__).parents[3] / "docs" / "connect-sinks.md").read_text(encoding="utf-8")


def example(language: str) -> str:
    (text,) = re.findall(rf"```{language}\n(.*?)```", PAGE, re.DOTALL)
    return text


def test_the_query_reads_what_the_script_wrote(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("example.py").write_text(example("python"), encoding="utf-8")
    runpy.run_path("example.py")
    with duckdb.connect(config={"autoinstall_known_extensions": False}) as database:
        assert database.sql(example("sql")).select("id, item").fetchall() == [(1, "coffee")]


def test_the_configurations_are_valid(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ARCHIVE_SECRET", "dummy-secret")
    tables = pytest.importorskip("tomllib").loads(example("toml"))["connectors"].values()
    assert [configured(table).is_local() for table in tables] == [False, True]
