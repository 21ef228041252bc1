"""Runs the examples of docs/ in a project of their own."""

from __future__ import annotations

import re
import runpy
import sqlite3
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pabal

DOCS = Path(__file__).parents[2] / "docs"


def test_the_shop_works_with_every_client() -> None:
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider"],
        cwd=DOCS / "examples" / "shop",
        capture_output=True,
        text=True,
        check=False,
        timeout=120,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    assert re.search(r"^4 passed", done.stdout, re.MULTILINE), done.stdout


def test_the_sink_goes_on_from_the_offsets_in_its_target(tmp_path: Path) -> None:
    journal = runpy.run_path(str(DOCS / "examples" / "exactly_once_sink.py"))["Journal"]
    with pabal.Cluster() as cluster, cluster.producer() as producer:
        for item in ("tea", "coffee"):
            producer.send("orders", item).result()
            with cluster.worker() as worker:
                worker.create("journal", journal(str(tmp_path / "db")), topics=["orders"])
                worker.wait_until_caught_up(retries=0)
            cluster.group("connect-journal").delete()  # Only the target knows the first record.
    with closing(sqlite3.connect(tmp_path / "db")) as db:
        assert db.execute("select * from journal").fetchall() == [(b"tea",), (b"coffee",)]
