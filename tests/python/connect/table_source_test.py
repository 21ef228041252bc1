"""`TableSource`, with the drivers of PostgreSQL, MariaDB and SQLite."""

from __future__ import annotations

import dataclasses
import json
import sqlite3
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from pabal.connect import ConfigError, TableSource
from pabal.connect._drivers import quoted
from pabal.connect._sources import table
from python.connect.databases import PASSWORD, Postgres
from python.connect.reading import ODD_NAME, Reader

NAME = quoted(ODD_NAME)


@dataclasses.dataclass
class Polled:
    cursor: Any
    reader: Reader

    def add(self, *ids: int) -> None:
        for each in ids:
            self.cursor.execute(f"insert into {NAME} values ({each}, '2026-01-31 12:00:00')")

    def ids(self, limit: int | None = None, **settings: object) -> list[int]:
        self.reader.source = dataclasses.replace(self.reader.source, **settings)
        return [record.key["id"] for record in self.reader.read(limit)]


@pytest.fixture(params=["sqlite3", "psycopg", "pymysql"])
def polled(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Polled]:
    if request.param == "sqlite3":
        settings: dict[str, Any] = {"dsn": str(tmp_path / "shop.db")}
        connection: Any = sqlite3.connect(settings["dsn"], isolation_level=None)
    else:
        server = request.getfixturevalue("postgres" if request.param == "psycopg" else "mariadb")
        name = server.create_database()
        connection, settings = server.connect(name), {"dsn": server.dsn(name)}
    if request.param == "pymysql":
        connection.query("set sql_mode = ansi_quotes")
        options = {"host": "127.0.0.1", "port": server.port, "user": "admin", "database": name}
        settings = {"options": options, "password": PASSWORD}
    with closing(connection):
        connection.cursor().execute(f"create table {NAME} (id integer primary key, at timestamp)")
        source = TableSource(request.param, tables=[ODD_NAME], column="id", delay=3600, **settings)
        yield Polled(connection.cursor(), Reader(source))


def test_a_lower_id_that_commits_later_is_sent_and_no_row_twice(polled: Polled) -> None:
    polled.add(1, 3)
    assert polled.ids() == [1, 3]
    polled.add(2)
    assert polled.ids() == [2]
    assert polled.ids(delay=0) == []
    offset = polled.reader.offset
    assert (offset["floor"], offset["sent"]) == ([["id", "int", "3"]], [])


def test_pages_may_end_among_equal_times(polled: Polled, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(table, "PAGE_ROWS", 2)
    polled.add(4)
    assert polled.ids(column="at") == [4]
    polled.add(1, 2, 3, 5)
    assert polled.ids(1, delay=0.01) == [1, 2]
    assert polled.ids() == [3, 5]
    polled.cursor.execute(f"update {NAME} set at = '2026-01-31 12:00:01' where id = 1")
    assert polled.ids() == [1]
    with pytest.raises(ConfigError, match="offset belongs to another column"):
        polled.ids(column="id")
    with pytest.raises(ConfigError, match=r"no column att \(did you mean at"):
        polled.ids(column="att")


def test_columns_are_declared(postgres: Postgres) -> None:
    name = postgres.create_database()
    with postgres.connect(name) as database:
        database.execute(
            "create table t as select 1 id, now() at, 1.5::numeric(8,2) price, 'x'::bytea raw,"
            " '::1'::inet ip, '[0.12345678901234567890]'::jsonb doc, null::date unknown"
        )
    source = TableSource("psycopg", postgres.dsn(name), tables=["t"], column="id", delay=0)
    (sent,) = Reader(source).read()
    kinds = ["int64", "timestamptz", "decimal(8,2)", "bytes", "text", "variant"]
    assert json.loads(sent.headers["columns"]) == dict(zip(sent.value, kinds))
    assert "[0.12345678901234567890]" in sent.raw_value


@pytest.mark.parametrize(
    ("driver", "message"), [("absent", "install it"), ("json", "not a driver")]
)
def test_a_wrong_driver_is_refused(driver: str, message: str) -> None:
    with pytest.raises(ConfigError, match=message):
        TableSource(driver, tables=["orders"]).check()


def test_a_table_that_is_made_anew_or_altered_is_read_again(polled: Polled) -> None:
    polled.add(5, 6)
    assert polled.ids(delay=0) == [5, 6]
    polled.cursor.execute(f"delete from {NAME}")
    polled.add(1)
    assert polled.ids() == [1]
    polled.cursor.execute(f"alter table {NAME} add cups integer default 2")
    assert [record.value["cups"] for record in polled.reader.read()] == [2]
    assert polled.ids() == []


def test_a_deleted_last_row_repeats_nothing_and_its_id_may_return(polled: Polled) -> None:
    polled.add(1, 2, 3)
    assert polled.ids(delay=0) == [1, 2, 3]
    polled.cursor.execute(f"delete from {NAME} where id = 3")
    assert polled.ids() == []
    polled.add(3)
    assert polled.ids() == [3]


def test_null_in_the_polled_column_is_a_problem(polled: Polled) -> None:
    polled.cursor.execute(f"alter table {NAME} add version integer")
    polled.cursor.execute(f"insert into {NAME} (id, version) values (1, null), (2, 1)")
    assert polled.ids(column="version") == [2]
    assert "null in version" in polled.reader.status["problems"][ODD_NAME]


def test_a_row_from_the_future_hides_no_later_change(
    polled: Polled, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    def add(number: int, year: int) -> None:
        polled.cursor.execute(f"insert into {NAME} values ({number}, '{year}-01-31 12:00:00')")

    monkeypatch.setattr(table, "PAGE_ROWS", 4)
    add(1, 2001)
    add(2, 2037)
    assert polled.ids(column="at", delay=0) == [1, 2]
    add(3, 2002)
    assert polled.ids() == [3]
    assert (polled.ids(), caplog.text) == ([], "")
    for number in range(4, 8):  # Too many to list.
        add(number, 2037)
    add(8, 2003)
    assert polled.ids() == [8]
    assert "5 rows have times in at that are ahead" in polled.reader.status["problems"][ODD_NAME]
    polled.cursor.execute(f"update {NAME} set at = '2004-01-31 12:00:00' where id between 4 and 7")
    assert polled.ids() == [4, 5, 6, 7]
    assert "problems" not in polled.reader.status


def test_a_source_needs_a_column_even_if_it_has_an_offset(polled: Polled) -> None:
    polled.add(1)
    with pytest.raises(ConfigError, match=r"set column .* would miss updates"):
        polled.ids(column=None)
    assert polled.ids(column="id") == [1]
    polled.add(2)
    with pytest.raises(ConfigError, match="set column='id'"):
        polled.ids(column=None)
    assert polled.ids(column="id") == [2]
