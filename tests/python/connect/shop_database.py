"""A database of PostgreSQL whose tables a worker copies into SQLite."""

import sqlite3
from collections import Counter
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

import pabal
from pabal.connect import ConnectorFailed
from python.connect.databases import Postgres
from python.connect.samples import records_of


class Shop:
    """The source is named shop and the sink copy. The table t has the rows 1 to 3."""

    def __init__(self, server: Postgres, cluster: pabal.Cluster, folder: Path) -> None:
        self.server, self.cluster, self.worker = server, cluster, cluster.worker()
        self.name = server.create_database()
        self.database = server.connect(self.name)
        self.source = {"class": "postgres", "dsn": server.dsn(self.name), "slot": self.name}
        self._copy = folder / "copy.db"
        self._seen: Counter[str] = Counter()
        self.run("create table t (id int primary key, n int)")
        self.run("insert into t values (1, 1), (2, 2), (3, 3)")

    def close(self) -> None:
        self.database.close()
        if "shop" in self.worker.statuses():
            self.worker.delete("shop", release=True)

    def run(self, statements: str) -> Any:
        return self.database.execute(statements)

    def connect(self) -> Any:
        return self.server.connect(self.name)

    def start(self, converters: dict[str, str] | None = None, **settings: Any) -> None:
        """Creates or replaces the connectors, and waits for the copy."""
        sink = {"class": "sqlite", "path": str(self._copy), "table": "{table}"}
        self.worker.create("shop", self.source | settings | (converters or {}))
        self.worker.create("copy", sink | (converters or {}), topics_pattern=r"shop\..*")
        self.worker.wait_until_caught_up()

    def copied(self, query: str = "select * from t") -> list[Any]:
        with closing(sqlite3.connect(self._copy)) as copy:
            return copy.execute(query).fetchall()

    def assert_equal(self, *queries: str) -> None:
        self.worker.wait_until_caught_up()
        for query in queries or ["select * from t"]:
            assert Counter(self.copied(query)) == Counter(self.run(query).fetchall()), query

    def problem(self) -> str:
        """Returns what is wrong after everything else is copied."""
        with pytest.raises(ConnectorFailed) as raised:
            self.worker.wait_until_caught_up()
        assert self.worker.status("shop").state == "RUNNING"
        return str(raised.value)

    def warning(self) -> str:
        return self.worker.status("shop").tasks[0].details.get("warning", "")

    def news(self, table: str = "t") -> list[tuple[str, str]]:
        """Returns the operation and the key of each record since the last call."""
        self.worker.wait_until_caught_up()
        records = records_of(self.cluster, f"shop.public.{table}")[self._seen[table] :]
        self._seen[table] += len(records)
        return [(dict(one.headers)["op"].decode(), (one.key or b"").decode()) for one in records]

    def expire(self, table: str = "t") -> None:
        """Does to a table's topic what retention does in time."""
        with self.cluster.admin() as admin:
            admin.delete_records(admin.list_offsets(f"shop.public.{table}"))
