"""A program of format 8 keeps its columns."""

from dataclasses import dataclass
from uuid import uuid4

import pytest

import pabal
from pabal.streams import IncompatibleProgramError
from python.streams.live import BROKERS


@dataclass
class Person:
    id: int
    boss: int


@dataclass
class Desk:
    id: int
    floor: int


@pytest.fixture(scope="module")
def cluster():
    with pabal.Cluster(config=BROKERS) as started:
        started.create_topic("staff").write([Person(1, 1), Person(2, 1)], key="id")
        started.create_topic("desks").write([Desk(2, 5)], key="id")
        yield started


def rows_of(cluster, define, *, is_earlier):
    name = uuid4().hex
    if is_earlier:
        listing = cluster.create_topic(f"{name}-program", partitions=2, compact=True)
        listing.write([{"by_key": []}], keys=["joins"], partition=0)
    program = cluster.streams(name, application_server="off")
    define(program).to(name)
    program.run(until="end")
    return cluster.topic(name).read(latest=True).values


def with_desks(program):
    return program.table("staff", Person).join(program.table("desks", Desk), on="id")


@pytest.mark.parametrize("is_earlier", [False, True])
def test_only_an_earlier_program_writes_the_copy_of_a_compared_column(cluster, is_earlier):
    copy = {"id_right": 2} if is_earlier else {}
    rows = rows_of(cluster, lambda firm: with_desks(firm).drop("boss"), is_earlier=is_earlier)
    assert rows == [{"id": 2, "floor": 5, **copy}]
    rows = rows_of(cluster, lambda firm: with_desks(firm).select("id_right"), is_earlier=is_earlier)
    assert rows == [{"id_right": 2}]


@pytest.mark.parametrize("is_earlier", [False, True])
def test_no_program_takes_a_column_for_the_key(cluster, is_earlier):
    def bosses(program):
        staff = program.table("staff", Person, key="id", history=None)
        return staff.to_stream().join(staff, on="boss")

    with pytest.raises((ValueError, IncompatibleProgramError), match="left_on='boss'"):
        rows_of(cluster, bosses, is_earlier=is_earlier)
