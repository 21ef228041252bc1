"""A start names the columns that a program compares otherwise than their database does."""

import re
from dataclasses import dataclass

import pytest

from pabal.rows.announced_columns import Announcement
from pabal.streams import Streams, col
from pabal.streams.collations import collation_warnings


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
}
COUNT = col("id").len()
LOWER = col("city").str.to_lowercase()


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
def test_only_columns_that_are_compared_are_named(report, named):
    program = Streams("report")
    people = program.table("people", Person, key="id")
    report(people, program.table("cities", City, key="code")).to("out")
    warnings = "\n".join(collation_warnings(program._steps.ordered(), ANNOUNCED.get))
    found = re.findall(r"the column '(\w+)' of (\w+)", warnings)
    assert sorted(f"{topic}.{name}" for name, topic in found) == named


@pytest.mark.parametrize(("city", "count"), [(col("city"), 1), (col("city").str.strip_chars(), 0)])
def test_a_padded_column_is_named_unless_it_is_stripped(city, count):
    program, announced = Streams("report"), Announcement({}, [], collations={"city": "padded"})
    program.table("people", Person, key="id").filter(city == "Bonn").to("out")
    assert len(collation_warnings(program._steps.ordered(), lambda _: announced)) == count


def test_unreadable_collations_do_not_stop_a_program():
    def announced(_topic):
        raise TimeoutError("no leader")

    program = Streams("report")
    program.table("people", Person, key="id").group_by("city").agg(COUNT).to("out")
    warnings = collation_warnings(program._steps.ordered(), announced)
    assert warnings == ["cannot check the collations of people: no leader"]
