"""A start refuses to compare a column otherwise than its database does."""

import re
from dataclasses import dataclass

import pytest

import pabal
from pabal._rows import announced_columns
from pabal._rows.announced_columns import Announcement
from pabal.streams import Streams, col
from pabal.streams._building.collations import check_comparisons
from pabal.streams._live.clients import Clients
from python.streams.live import BROKERS


@dataclass
class Person:
    id: int
    city: str
    name: str
    note: str


@dataclass
class City:
    code: str
    name: str


ANNOUNCED = {
    "people": Announcement({}, [], collations={"city": "loose", "name": "sorting"}),
    "cities": Announcement({}, [], collations={"code": "loose", "name": "loose"}),
    "codes": Announcement({}, [], collations={"city": "padded"}),
}
COUNT = col("id").len()
LOWER = col("city").str.to_lowercase()


@pytest.fixture(scope="module")
def clients():
    with pabal.Cluster(config=BROKERS) as cluster, Clients(cluster, {}) as made:
        announced_columns.write(made, ANNOUNCED)
        yield made


def refused_column(program, clients):
    try:
        check_comparisons(program._steps.ordered(), clients)
    except ValueError as error:
        return "{1}.{0}".format(*re.search(r"the column '(\w+)' of (\w+)", str(error)).groups())
    return None


@pytest.mark.parametrize(
    ("report", "named"),
    [
        (lambda p, _: p.select("city", "name"), []),
        (lambda p, _: p.group_by("city").agg(COUNT), ["people.city"]),
        (lambda p, _: p.group_by("name", "note").agg(COUNT), []),
        (lambda p, _: p.with_columns(LOWER).group_by("city").agg(COUNT), []),
        (lambda p, _: p.select("id", to="city").group_by("to").agg(COUNT), ["people.city"]),
        (lambda p, _: p.filter(col("city").fill_null("") == "bonn"), ["people.city"]),
        (lambda p, _: p.filter(col("name") == "ann", col("city").str.len_chars() > 1), []),
        (lambda p, _: p.filter(col("name") < "b"), ["people.name"]),
        (lambda p, _: p.group_by("note").agg(col("name").max()), ["people.name"]),
        (lambda p, _: p.group_by("note").agg(col("name").max_by("id")), []),
        (lambda p, _: p.group_by("note").agg(col("id").max_by("name")), ["people.name"]),
        (lambda p, _: p.group_by("note").agg(col("city").n_unique()), ["people.city"]),
        (lambda p, c: p.join(c, on="city"), ["cities.code", "people.city"]),
        (
            lambda p, c: p.join(c, left_on="note").group_by("name_right").agg(COUNT),
            ["cities.code", "cities.name"],
        ),
        (
            lambda p, c: p.join(c, left_on="note", right_on="name").group_by("city").agg(COUNT),
            ["cities.name", "people.city"],
        ),
    ],
)
def test_only_columns_that_are_compared_are_refused(clients, report, named):
    program = Streams("report")
    people = program.table("people", Person, key="id")
    report(people, program.table("cities", City, key="code")).to("out")
    assert refused_column(program, clients) in (named or [None])


@pytest.mark.parametrize(
    ("city", "named"), [(col("city"), "codes.city"), (col("city").str.strip_chars(), None)]
)
def test_a_padded_column_is_refused_unless_it_is_stripped(clients, city, named):
    program = Streams("report")
    program.table("codes", Person, key="id").filter(city == "Bonn").to("out")
    assert refused_column(program, clients) == named


def test_a_program_starts_once_it_says_that_it_compares_bytes(cluster):
    with Clients(cluster, {}) as clients:
        announced_columns.write(clients, ANNOUNCED)
    rows = [Person(1, "Bonn", "", ""), Person(2, "bonn", "", "")]
    cluster.create_topic("people").write(rows, key="id")
    program = cluster.streams("report", application_server="off")
    program.table("people", Person, key="id").group_by("city").agg(COUNT).to("out")
    with pytest.raises(ValueError, match=r'its collation in the database .* collation="binary"'):
        program.run(until="end")
    program.run(until="end", collation="binary")
    assert len(cluster.topic("out").read(latest=True)) == 2
