"""Runs the examples of the manual that need a database."""

from __future__ import annotations

import re
from pathlib import Path

import duckdb
import pytest

from pabal import Cluster
from pabal.connect import ParquetSink
from pabal.connect._config.definition import configured
from python.connect.databases import Postgres
from support.manual import blocks, read_page, run_page

PAGE = read_page("guides/files-and-lakes")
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
    tables = pytest.importorskip("tomllib").loads("\n".join(blocks(PAGE, "toml")))["connectors"]
    assert [configured(table).is_local() for table in tables.values()] == [True, False]


def test_the_guide_captures_changes_with_its_own_sql(postgres: Postgres, tmp_path: Path) -> None:
    page = read_page("guides/change-data-capture").replace("reader", "guide_reader")
    page = page.replace('"shop', '"guide').replace("pabal_shop", "pabal_guide")  # Names are shared.
    shop, reports = postgres.create_database(), postgres.create_database()
    with postgres.connect(shop) as connection:
        for statement in "".join(blocks(page, "sql")).split(";"):
            connection.execute(statement.encode())
        connection.execute("alter system reset all")
    dsn = f"postgresql://guide_reader:change-me@127.0.0.1:{postgres.port}/{shop}"
    run_page(page, tmp_path, SHOP_DSN=dsn, REPORTS_DSN=postgres.dsn(reports))


def test_the_guide_keeps_a_report_up_to_date(postgres: Postgres, tmp_path: Path) -> None:
    page, shop = read_page("guides/reports"), postgres.create_database()
    with postgres.connect(shop) as connection:
        connection.execute("".join(blocks(page, "sql")).encode())
    run_page(page, tmp_path, SHOP_DSN=postgres.dsn(shop))
