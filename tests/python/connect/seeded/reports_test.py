"""Many random reports equal their SQL in the test driver, where a report takes no cluster."""

from collections import Counter
from collections.abc import Iterator
from dataclasses import make_dataclass
from random import Random

import pytest

from pabal import streams
from python.connect.seeded.application import Application, Table
from python.connect.seeded.reports import Designer
from python.connect.seeded.sqlite import Sqlite, SqliteApplication
from support.seed import SEED

TABLES = (
    "ant (id integer primary key, bee integer, size integer, name text)",
    "bee (bee integer primary key, id integer, name text)",
    "cat (id integer, name text, size integer, primary key (id, name))",
)
VALUES = {"integer": [0, 1, 2, 5, 20], "text": ["tea", "jam", "", "team spirit"]}
CLASSES = {"integer": int | None, "text": str | None}


@pytest.fixture
def database() -> Iterator[Application]:
    with Sqlite() as folder, SqliteApplication(folder, is_rehearsal=True) as application:
        for table in TABLES:
            application.query(f"create table {table}")
        yield application


def source_of(program: streams.Streams, table: Table) -> streams.Table:
    kind = make_dataclass("Row", [(one.name, CLASSES[one.type]) for one in table.columns])
    return program.table(table.name, kind, key=[one.name for one in table.columns if one.is_key])


def change(database: Application, test: streams.TestDriver, table: Table, random: Random) -> None:
    row = {
        one.name: random.choice(VALUES[one.type] + [None] * (not one.is_key))
        for one in table.columns
    }
    key = {one.name: row[one.name] for one in table.columns if one.is_key}
    if is_deleted := random.random() < 0.2:
        condition = " and ".join(f"{name} = {value!r}" for name, value in key.items())
        database.query(f"delete from {table.name} where {condition}")
    else:
        values = ", ".join("null" if value is None else repr(value) for value in row.values())
        database.query(f"replace into {table.name} values ({values})")
    test.send(table.name, None if is_deleted else row, key=tuple(key.values()))


@pytest.mark.parametrize(
    "seed", [pytest.param(n, marks=pytest.mark.exhaustive if n >= 25 else ()) for n in range(600)]
)
def test_each_report_equals_its_query(database: Application, seed: int) -> None:
    random, program, tables = Random(f"{SEED} {seed}"), streams.Streams("shop"), database.tables()
    names = vars(streams) | {table.name: source_of(program, table) for table in tables}
    reports = {}
    for number in range(3):
        designer = Designer(database, tables, number, str(random.random()), str(random.random()))
        report = reports[f"out{number}"] = designer.report(is_grouped=False)
        print(report.python, report.query, sep="\n")
        eval(report.python, names).to(f"out{number}")
    test = streams.TestDriver(program, partitions=2, seed=seed, crashes=True)
    written = {topic: {} for topic in reports}
    for count in (0, 20, 2, 8, 8):
        for _ in range(count):
            change(database, test, random.choice(tables), random)
        for topic, report in reports.items():
            written[topic] |= {one.key: one.value for one in test.read_records(topic)}
            rows = [tuple(row.values()) for row in written[topic].values() if row is not None]
            assert Counter(rows) == Counter(database.query(report.query)), report.python
