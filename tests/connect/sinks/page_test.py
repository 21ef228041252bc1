"""Runs the examples of docs/guides/sources-and-sinks.md."""

from __future__ import annotations

import re
from pathlib import Path

import duckdb
import pytest

from pabal import Cluster
from pabal.connect import ParquetSink, configured

PAGE = (Path(__file__).parents[3] / "docs/guides/sources-and-sinks.md").read_text(encoding="utf-8")
UPDATE_WITHOUT_NOTE = {"op": "update", "unchanged": '["note"]'}


def example(language: str) -> str:
    (text,) = re.findall(rf"```{language}\n(.*?)```", PAGE, re.DOTALL)
    return text


def test_the_query_reads_the_newest_row_of_a_key(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    with Cluster() as cluster, cluster.worker() as worker, cluster.producer() as producer:
        for number, value, headers in [
            (1, '{"id": 1, "item": "tea", "cups": 1, "note": "long"}', {"op": "insert"}),
            (1, '{"id": 1, "item": "coffee", "cups": null}', UPDATE_WITHOUT_NOTE),
            (2, '{"id": 2, "item": "tea"}', {"op": "insert"}),
            (2, None, {"op": "delete"}),
        ]:
            producer.send("orders", value, key=f'{{"id": {number}}}', headers=headers).result()
        worker.create("history", ParquetSink("lake"), topics=["orders"])
        worker.wait_until_caught_up()
    with duckdb.connect(config={"autoinstall_known_extensions": False}) as database:
        rows = database.sql(example("sql")).select("id, item, cups, note").fetchall()
    assert rows == [(1, "coffee", None, "long")]


def test_the_configurations_are_valid(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ARCHIVE_SECRET", "dummy-secret")
    tables = pytest.importorskip("tomllib").loads(example("toml"))["connectors"].values()
    assert [configured(table).is_local() for table in tables] == [False]
