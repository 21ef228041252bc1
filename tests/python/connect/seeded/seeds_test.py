"""A few seeds on each server. Run as a program, this package tries more and shortens failures."""

from collections import Counter
from collections.abc import Iterator
from contextlib import closing

import pytest

from python.connect.databases import Postgres
from python.connect.seeded.analyst import EQUAL, SAID
from python.connect.seeded.comparison import compare
from python.connect.seeded.postgres import PostgresApplication
from python.connect.seeded.script import Fault, Script
from python.connect.seeded.sqlite import Sqlite
from python.connect.seeded.trial import run, script_of

SEEDS = {"postgres": [1, 2, 3], "mariadb": [1, 2, 3], "sqlite": [1, 2]}
CASES = [
    pytest.param(kind, seed, marks=pytest.mark.exhaustive if seed > 1 else ())
    for kind in SEEDS
    for seed in SEEDS[kind]
]

REPORT_SEEDS = {"postgres": 181, "mariadb": 140, "sqlite": 220}


@pytest.fixture
def sqlite() -> Iterator[Sqlite]:
    with Sqlite() as folder:
        yield folder


@pytest.mark.slow
@pytest.mark.parametrize(("kind", "seed"), CASES)
def test_each_copy_is_equal_or_reported(
    kind: str, seed: int, request: pytest.FixtureRequest
) -> None:
    server = request.getfixturevalue(kind)
    script = script_of(server, seed)
    fault = run(server, script)
    assert fault is None, f"{fault}\nafter {fault.step_count} steps of\n{script}\n{fault.log}"


@pytest.mark.slow
@pytest.mark.parametrize(("kind", "seed"), REPORT_SEEDS.items())
def test_each_report_is_equal_or_pabal_says_why_not(
    kind: str, seed: int, request: pytest.FixtureRequest
) -> None:
    server, tally = request.getfixturevalue(kind), Counter[str]()
    script = script_of(server, seed, length=40, has_reports=True)
    fault = run(server, script, tally)
    assert fault is None, f"{fault}\nafter {fault.step_count} steps of\n{script}\n{fault.log}"
    print(*(f"{count:6} {outcome}" for outcome, count in sorted(tally.items())), sep="\n")
    said = sum(count for outcome, count in tally.items() if outcome.startswith(SAID))
    assert tally[EQUAL] > 2 * said, tally


@pytest.mark.parametrize("has_reports", [False, True])
def test_a_seed_gives_the_same_script_again(sqlite: Sqlite, has_reports: bool) -> None:
    first, second = (script_of(sqlite, 7, has_reports=has_reports) for _ in range(2))
    assert Script.parse(str(first)) == second


def test_a_difference_and_a_report_without_a_reason_are_faults(postgres: Postgres) -> None:
    with PostgresApplication(postgres, is_rehearsal=True) as application, Sqlite() as folder:
        application.query("create table ant (id integer primary key); insert into ant values (1)")
        with closing(folder.connect(folder.create_database())) as copy:
            copy.executescript("create table ant (id); insert into ant values (1)")
            compare(application, copy, {})
            with pytest.raises(Fault, match="a sound table is not copied"):
                compare(application, copy, {"ant": "something may be wrong"})
            copy.execute("insert into ant values (1)")
            with pytest.raises(Fault, match="a copy differs"):
                compare(application, copy, {})
            application.query("alter table ant set unlogged")
            compare(application, copy, {"ant": "it is unlogged"})
