"""A program goes on with the state of a release in which ``on`` could mean a table's key."""

from dataclasses import dataclass
from uuid import uuid4

import pytest

import pabal
from pabal.streams import col
from streams.live import BROKERS


@dataclass
class Person:
    id: int
    boss: int


@pytest.fixture(scope="module")
def cluster():
    with pabal.Cluster(config=BROKERS) as started:
        yield started


class Firm:
    """Two people with the same boss, and versions of a program that joins them."""

    def __init__(self, cluster):
        self.cluster, self.id = cluster, uuid4().hex
        self.staff = cluster.create_topic(f"{self.id}.staff", compact=True)
        self.staff.write([{"id": 1, "boss": 1}, {"id": 2, "boss": 1}], key="id")

    def pairs(self, join, **on):
        program = self.cluster.streams(self.id)
        joined = join(program.table(self.staff.name, Person, key="id"), **on)
        joined.select("id", "id_right").to(f"{self.id}.out")
        program.run(until="end")
        rows = self.cluster.topic(f"{self.id}.out").read(latest=True).values
        return {(row["id"], row["id_right"]) for row in rows}

    def run_as_earlier_release(self, join):
        """Leaves the same stores, and no list of joins."""
        self.pairs(join, left_on="boss")
        with self.cluster.producer() as producer:
            producer.send(f"{self.id}-program", None, key=b"joins", partition=0)


def with_itself(staff, **on):
    return staff.join(staff, **on)


def with_computed(staff, **on):
    return staff.join(staff.with_columns(col("boss") + 0), **on)


def with_computed_as_stream(staff, **on):
    return with_computed(staff, **on).to_stream()


def looking_up(staff, **on):
    return staff.to_stream().join(staff, **on)


COLLEAGUES = {(1, 1), (1, 2), (2, 1), (2, 2)}


@pytest.mark.parametrize("join", [with_itself, with_computed_as_stream, looking_up])
def test_a_join_goes_on_by_the_key_with_a_warning(cluster, join, caplog):
    firm = Firm(cluster)
    firm.run_as_earlier_release(join)
    for number in (3, 4):
        caplog.clear()
        firm.staff.write({"id": number, "boss": number - 1}, key="id")
        assert (number, number - 1) in firm.pairs(join, on="boss")
        assert "write left_on='boss'" in caplog.text


def test_no_state_starts_empty_where_only_a_stream_shows_the_join(cluster):
    def join(staff, **on):
        return staff.join(staff.select("id", boss=col("id") + 0), **on).to_stream()

    firm = Firm(cluster)
    firm.run_as_earlier_release(join)
    firm.staff.write({"id": 3, "boss": 2}, key="id")
    assert (3, 2) in firm.pairs(join, on="boss")


def test_wrong_pairs_are_computed_again(cluster):
    firm = Firm(cluster)
    firm.run_as_earlier_release(with_computed)
    assert firm.pairs(with_computed, on="boss") == COLLEAGUES


def test_an_edit_is_not_taken_for_an_earlier_release(cluster):
    firm = Firm(cluster)
    firm.pairs(with_itself, left_on="boss")
    assert firm.pairs(with_itself, on="boss") == COLLEAGUES
